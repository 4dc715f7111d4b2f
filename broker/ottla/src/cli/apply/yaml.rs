//! Reads YAML, and so JSON, into a tree that knows its lines.
//!
//! A scalar stays text until its field asks for a type, so `no` and `0123` never turn into other values.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    rc::Rc,
};

use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};

/// With `ANCHORS_MAX`, this bounds the depth of a tree, which is built and dropped recursively.
const DEPTH_MAX: usize = 8;
const ANCHORS_MAX: usize = 500;
/// Keys and values, with every alias expanded. The export of a cluster at all its limits has about 8 million.
const VALUES_MAX: usize = 10_000_000;
/// A text counts once more for every so many bytes.
const BYTES_PER_VALUE: usize = 64;

#[derive(Clone)]
pub(super) struct Node {
    pub(super) line: usize,
    value: Value,
}

#[derive(Clone)]
enum Value {
    Null,
    Text(Rc<str>),
    List(Rc<[Node]>),
    Map(Rc<[(String, Node)]>),
}

/// Reads the only document of a text. A text without one is null.
pub(super) fn parse(text: &str) -> Result<Node, String> {
    // The parser would take it for the end of the text.
    if let Some((before, _)) = text.split_once('\0') {
        return Err(format!("line {}: a NUL character: is this a text file?", before.split('\n').count()));
    }
    // Without this marker, all of a JSON text could be a key, and the parser would hold its tokens until the end.
    let marker = if text.starts_with(['{', '[']) { "--- " } else { "" };
    let text = [marker, text].concat();
    let parser = Parser::new_from_str(&text);
    let mut reader = Reader { parser, marker, anchors: BTreeMap::new(), values: 0 };
    let mut root: Option<Node> = None;
    loop {
        match reader.event()? {
            (Event::StreamEnd, line) => {
                return Ok(root.unwrap_or(Node { line, value: Value::Null }));
            }
            (Event::Nothing | Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd, _) => {}
            (event, line) => match reader.node(event, line, 0)? {
                node if node.is_null() => {}
                node if root.is_some() => return Err(node.error("a second document: join the two")),
                node => root = Some(node),
            },
        }
    }
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// What precedes the first line.
    marker: &'a str,
    /// Each with the number of values in it.
    anchors: BTreeMap<usize, (Value, usize)>,
    values: usize,
}

impl<'a> Reader<'a> {
    fn event(&mut self) -> Result<(Event<'a>, usize), String> {
        match self.parser.next_event() {
            Some(Ok((event, span))) => Ok((event, span.start.line())),
            Some(Err(e)) => {
                let is_alias = e.info().contains("anchor");
                let advice = if is_alias { ". Put a name that starts with * or & in quotes" } else { "" };
                let line = e.marker().line();
                let column =
                    e.marker().col().saturating_sub(if line == 1 { self.marker.len() } else { 0 }) + 1;
                Err(format!("line {line}, column {column}: invalid YAML: {}{advice}", e.info()))
            }
            None => Err("the file ends too early".into()),
        }
    }

    fn node(&mut self, event: Event<'a>, line: usize, depth: usize) -> Result<Node, String> {
        let error = |why: &str| format!("line {line}: {why}");
        let before = self.values;
        self.values += 1;
        let (value, anchor) = match event {
            _ if DEPTH_MAX < depth => return Err(error("this is nested too deeply")),
            Event::Scalar(_, _, _, Some(_))
            | Event::SequenceStart(_, Some(_))
            | Event::MappingStart(_, Some(_)) => {
                return Err(error("tags are not supported: put a value that starts with ! in quotes"));
            }
            Event::Alias(anchor) => {
                let (value, count) =
                    self.anchors.get(&anchor).cloned().ok_or_else(|| error("an alias of its own parent"))?;
                self.values = before + count;
                (value, 0)
            }
            Event::Scalar(text, style, anchor, None) => {
                let is_null =
                    style == ScalarStyle::Plain && ["", "~", "null", "Null", "NULL"].contains(&&*text);
                self.values += text.len() / BYTES_PER_VALUE;
                (if is_null { Value::Null } else { Value::Text(Rc::from(&*text)) }, anchor)
            }
            Event::SequenceStart(anchor, None) => (Value::List(self.items(depth + 1)?.into()), anchor),
            Event::MappingStart(anchor, None) => (Value::Map(self.entries(depth + 1)?.into()), anchor),
            _ => return Err(error("expected a value")),
        };
        if self.values > VALUES_MAX {
            return Err(error(&format!(
                "a file can have at most {VALUES_MAX} keys and values, with its aliases expanded"
            )));
        }
        if anchor != 0 {
            self.anchors.insert(anchor, (value.clone(), self.values - before));
        }
        if ANCHORS_MAX < self.anchors.len() {
            return Err(error(&format!("a file can have at most {ANCHORS_MAX} anchors")));
        }
        Ok(Node { line, value })
    }

    fn items(&mut self, depth: usize) -> Result<Vec<Node>, String> {
        let mut items = Vec::new();
        loop {
            match self.event()? {
                (Event::SequenceEnd, _) => return Ok(items),
                (event, line) => items.push(self.node(event, line, depth)?),
            }
        }
    }

    /// Each value gets the line of its key.
    fn entries(&mut self, depth: usize) -> Result<Vec<(String, Node)>, String> {
        let (mut entries, mut keys) = (Vec::new(), BTreeSet::new());
        loop {
            let key = match self.event()? {
                (Event::MappingEnd, _) => return Ok(entries),
                (event, line) => self.node(event, line, depth)?,
            };
            let name = key.text()?.to_owned();
            if name == "<<" {
                return Err(key.error("merge keys are not supported: use an alias for the whole value"));
            }
            if !keys.insert(name.clone()) {
                return Err(key.error(format_args!("the key {name} is given twice: remove one")));
            }
            let (event, line) = self.event()?;
            entries.push((name, Node { line: key.line, value: self.node(event, line, depth)?.value }));
        }
    }
}

impl Node {
    pub(super) fn error(&self, why: impl Display) -> String {
        format!("line {}: {why}", self.line)
    }

    pub(super) fn is_null(&self) -> bool {
        matches!(self.value, Value::Null)
    }

    pub(super) fn text(&self) -> Result<&str, String> {
        match &self.value {
            Value::Text(text) => Ok(text),
            Value::Null => {
                Err(self.error("a value is missing. Put it in quotes if it is empty or the word null"))
            }
            Value::List(_) | Value::Map(_) => {
                Err(self.error("expected a single value, not a list or a mapping"))
            }
        }
    }

    /// A text that is not empty and has no control characters.
    pub(super) fn name(&self) -> Result<&str, String> {
        match self.text()? {
            "" => Err(self.error("the name is empty")),
            name if name.chars().any(char::is_control) => {
                Err(self.error("the name has a line break or another control character"))
            }
            name => Ok(name),
        }
    }

    /// The text of a number. Versions of YAML disagree about leading zeros, so they are refused.
    pub(super) fn number(&self) -> Result<&str, String> {
        let text = self.text()?;
        match text.trim_start_matches(['+', '-']).as_bytes() {
            [b'0', b'0'..=b'9', ..] => {
                Err(self.error(format_args!("{text} could be octal: remove the leading 0")))
            }
            _ => Ok(text),
        }
    }

    pub(super) fn integer(&self) -> Result<i64, String> {
        let text = self.number()?;
        text.parse()
            .map_err(|_| self.error(format_args!("'{text}' is not a whole number: write it in digits")))
    }

    pub(super) fn boolean(&self) -> Result<bool, String> {
        let text = self.text()?;
        text.to_ascii_lowercase()
            .parse()
            .map_err(|_| self.error(format_args!("'{text}': write true or false")))
    }

    /// Null is an empty list.
    pub(super) fn list(&self) -> Result<&[Node], String> {
        match &self.value {
            Value::Null => Ok(&[]),
            Value::List(items) => Ok(items),
            _ => Err(self.error("expected a list: write [a, b], or start each item with '- '")),
        }
    }

    /// Null is an empty mapping.
    pub(super) fn entries(&self) -> Result<&[(String, Node)], String> {
        match &self.value {
            Value::Null => Ok(&[]),
            Value::Map(entries) => Ok(entries),
            _ => Err(self.error("expected a mapping: write 'key: value', with a space after the colon")),
        }
    }

    /// Fails unless this is a mapping whose keys are all `known`.
    pub(super) fn check_keys(&self, known: &[&str]) -> Result<(), String> {
        let Some((key, node)) = self.entries()?.iter().find(|(key, _)| !known.contains(&key.as_str())) else {
            return Ok(());
        };
        Err(match nearest(key, known.iter().copied()) {
            Some(meant) => node.error(format_args!("unknown key {key}: did you mean {meant}?")),
            None => node.error(format_args!("unknown key {key}: use {}", known.join(", "))),
        })
    }

    pub(super) fn get(&self, key: &str) -> Option<&Node> {
        self.entries().ok()?.iter().find(|(name, _)| name == key).map(|(_, node)| node)
    }

    pub(super) fn require(&self, key: &str) -> Result<&Node, String> {
        self.get(key).ok_or_else(|| self.error(format_args!("the key {key} is missing")))
    }

    /// The items of an optional list in this mapping.
    pub(super) fn list_at(&self, key: &str) -> Result<&[Node], String> {
        Ok(self.get(key).map(Node::list).transpose()?.unwrap_or_default())
    }

    /// An optional boolean in this mapping.
    pub(super) fn flag(&self, key: &str) -> Result<bool, String> {
        self.get(key).map_or(Ok(false), Node::boolean)
    }
}

/// The candidate of which `word` is most likely a misspelling.
pub(super) fn nearest<'a>(word: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let word: String = word.to_lowercase().chars().take(100).collect();
    let distances = candidates.map(|name| (strsim::damerau_levenshtein(&word, &name.to_lowercase()), name));
    distances.min().filter(|(distance, name)| *distance <= (name.len() / 3).max(1)).map(|(_, name)| name)
}
