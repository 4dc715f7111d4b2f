//! Reads the words, numbers, strings and punctuation of a `.proto` file.

use std::fmt::Display;

use crate::{
    Invalid, Result, abridged, invalid,
    limits::{self, MESSAGE_DEPTH_MAX},
};

#[derive(Clone, Copy)]
pub(super) struct Tokens<'a> {
    text: &'a str,
    /// Begins with the next token.
    rest: &'a str,
    /// How many values of options have been read, weighted by their depth, which decides their printed size.
    pub(super) values: usize,
}

fn is_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

impl<'a> Tokens<'a> {
    pub(super) fn new(text: &'a str) -> Tokens<'a> {
        let mut tokens = Tokens { text, rest: text, values: 0 };
        tokens.advance(0);
        tokens
    }

    /// Takes some bytes, and skips the white space and comments after them.
    fn advance(&mut self, bytes: usize) -> &'a str {
        let (taken, mut rest) = self.rest.split_at(bytes);
        loop {
            self.rest = rest.trim_start();
            rest = match self.rest.split_at_checked(2) {
                Some(("//", comment)) => comment.split_once(['\n', '\r']).map_or("", |(_, after)| after),
                Some(("/*", comment)) if let Some((_, after)) = comment.split_once("*/") => after,
                _ => return taken,
            };
        }
    }

    /// The next word or character. Empty at the end.
    pub(super) fn peek(&self) -> &'a str {
        let word = self.rest.find(|c| !is_word(c)).unwrap_or(self.rest.len());
        &self.rest[..word.max(self.rest.ceil_char_boundary(1))]
    }

    pub(super) fn peek_second(mut self) -> &'a str {
        self.advance(self.peek().len());
        self.peek()
    }

    pub(super) fn error(&self, why: impl Display) -> Invalid {
        invalid!("line {}: {why}", 1 + self.text[..self.text.len() - self.rest.len()].matches('\n').count())
    }

    pub(super) fn expected(&self, what: impl Display) -> Invalid {
        match self.peek() {
            "" => self.error(format_args!("expected {what}, but the file ends")),
            found => self.error(format_args!("expected {what}, but found '{}'", abridged(found, 40))),
        }
    }

    pub(super) fn eat(&mut self, token: &str) -> bool {
        self.peek() == token && !self.advance(token.len()).is_empty()
    }

    pub(super) fn expect(&mut self, token: &str) -> Result<()> {
        if self.eat(token) { Ok(()) } else { Err(self.expected(format_args!("'{token}'"))) }
    }

    pub(super) fn name(&mut self) -> Result<String> {
        if !self.rest.starts_with(|c: char| is_word(c) && !c.is_ascii_digit()) {
            return Err(self.expected("a name"));
        }
        limits::check_name(self.peek()).map(|()| self.advance(self.peek().len()).into())
    }

    /// Names with dots between them, and possibly before them.
    pub(super) fn path(&mut self) -> Result<String> {
        let mut parts = if self.peek() == "." { vec![String::new()] } else { vec![self.name()?] };
        while self.eat(".") {
            parts.push(self.name()?);
            limits::check_depth(parts.len(), 2 * MESSAGE_DEPTH_MAX)?;
        }
        Ok(parts.join("."))
    }

    pub(super) fn integer(&mut self) -> Result<i32> {
        let (sign, word) = (if self.eat("-") { -1 } else { 1 }, self.peek());
        let (digits, radix) = match word.split_at_checked(2) {
            Some(("0x" | "0X", digits)) => (digits, 16),
            _ => (word, if word.starts_with('0') { 8 } else { 10 }),
        };
        let value =
            i64::from_str_radix(digits, radix).ok().and_then(|value| i32::try_from(sign * value).ok());
        let value = value.ok_or_else(|| self.expected("an integer of 32 bits"))?;
        self.advance(word.len());
        Ok(value)
    }

    /// A number or a name, as the value of an option.
    pub(super) fn constant(&mut self) -> Result<String> {
        match self.rest.find(|c| !is_word(c) && !"+-.".contains(c)).unwrap_or(self.rest.len()) {
            0 => Err(self.expected("a value")),
            end => limits::check_name(&self.rest[..end]).map(|()| self.advance(end).into()),
        }
    }

    pub(super) fn is_at_string(&self) -> bool {
        self.rest.starts_with(['"', '\''])
    }

    pub(super) fn string(&mut self) -> Result<String> {
        String::from_utf8(self.bytes()?).map_err(|_| self.error("the string is not UTF-8"))
    }

    /// One string, or several adjacent ones.
    pub(super) fn bytes(&mut self) -> Result<Vec<u8>> {
        if !self.is_at_string() {
            return Err(self.expected("a string in quotes"));
        }
        let mut bytes = Vec::new();
        while self.is_at_string() {
            let after = unquote(self.rest, &mut bytes)
                .ok_or_else(|| self.error("a string lacks its closing quote, or has an invalid escape"))?;
            self.advance(self.rest.len() - after.len());
        }
        Ok(bytes)
    }
}

/// Decodes the string at the start of `text`, and returns what follows it.
fn unquote<'a>(text: &'a str, bytes: &mut Vec<u8>) -> Option<&'a str> {
    let (quote, mut rest) = (text.chars().next()?, &text[1..]);
    loop {
        let (plain, special) = rest.split_at(rest.find([quote, '\\'])?);
        bytes.extend(plain.bytes());
        let Some(escape) = special.strip_prefix('\\') else { return Some(&special[1..]) };
        let (digits, radix, most) = match escape.chars().next()? {
            '0'..='7' => (escape, 8, 3),
            'x' | 'X' => (&escape[1..], 16, 2),
            'u' => (&escape[1..], 16, 4),
            'U' => (&escape[1..], 16, 8),
            other => {
                let meant = "abtnvfr".find(other).map_or(other, |at| char::from(7 + at as u8));
                bytes.extend(meant.to_string().bytes());
                rest = &escape[other.len_utf8()..];
                continue;
            }
        };
        let count = digits.chars().take(most).take_while(|c| c.is_digit(radix)).count();
        match u32::from_str_radix(&digits[..count], radix).ok()? {
            byte if most < 4 => bytes.push(byte.try_into().ok()?),
            code => bytes.extend(char::from_u32(code)?.to_string().bytes()),
        }
        rest = &digits[count..];
    }
}
