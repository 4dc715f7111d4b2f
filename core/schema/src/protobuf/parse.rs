//! The grammar of proto2 and proto3.

use super::{
    syntax::{
        Enum, Field, File, Message, Method, Oneof, Options, Reserved, Service, Target, TypeName, Value,
    },
    tokens::Tokens,
};
use crate::{
    Result,
    limits::{self, MESSAGE_DEPTH_MAX, check_depth},
};

pub(super) const FIELD_NUMBER_MAX: i32 = (1 << 29) - 1;

pub(super) fn file(text: &str) -> Result<File> {
    let (mut tokens, mut file) = (Tokens::new(text), File::default());
    while !tokens.peek().is_empty() {
        if tokens.eat("syntax") {
            tokens.expect("=")?;
            if !["proto2", "proto3"].contains(&&**file.syntax.insert(tokens.string()?)) {
                return Err(tokens.error("the syntax must be \"proto2\" or \"proto3\""));
            }
        } else if file.top.name.is_empty() && tokens.eat("package") {
            file.top.name = tokens.path()?.trim_start_matches('.').into();
            limits::check_name(&file.top.name)?;
        } else if tokens.eat("import") {
            file.imports.push((!tokens.eat("weak") && tokens.eat("public"), tokens.string()?));
        } else if tokens.eat("service") {
            file.services.push(tokens.service()?);
            continue;
        } else if tokens.peek() == "edition" {
            return Err(tokens.error("editions are not supported: use syntax = \"proto3\" or \"proto2\""));
        } else if tokens.declaration(&mut file.top, 0)? {
            continue;
        } else if tokens.peek() != ";" {
            return Err(tokens.expected("a Protobuf declaration such as 'message'"));
        }
        tokens.expect(";")?;
    }
    Ok(file)
}

impl Tokens<'_> {
    /// Statements in braces.
    fn block(&mut self, mut statement: impl FnMut(&mut Self) -> Result<()>) -> Result<()> {
        self.expect("{")?;
        while !self.eat("}") {
            if !self.eat(";") {
                statement(self)?;
            }
        }
        Ok(())
    }

    /// The same, and returns the options among them.
    fn block_with_options(&mut self, mut statement: impl FnMut(&mut Self) -> Result<()>) -> Result<Options> {
        let mut options = Options::new();
        self.block(|tokens| if tokens.option_statement(&mut options)? { Ok(()) } else { statement(tokens) })?;
        Ok(options)
    }

    fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.eat(",") && self.peek() != "]" {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Takes a keyword, unless it is the first part of a type's name, or the name of an enum value.
    fn keyword(&mut self, word: &str) -> bool {
        self.peek() == word && !matches!(self.peek_second(), "." | "=") && self.eat(word)
    }

    /// Reads a statement that both files and messages may have, and returns whether there was one.
    fn declaration(&mut self, into: &mut Message, depth: usize) -> Result<bool> {
        if self.keyword("message") {
            into.messages.push(self.name().and_then(|name| self.message(name, depth + 1))?);
        } else if self.keyword("enum") {
            into.enums.push(self.enumeration()?);
        } else if self.eat("extend") {
            let (extended, mut fields) = (self.type_name()?, Vec::new());
            self.block(|tokens| tokens.field(depth).map(|field| fields.push(field)))?;
            into.extends.push((extended, fields));
        } else {
            return self.option_statement(&mut into.options);
        }
        Ok(true)
    }

    fn message(&mut self, name: String, depth: usize) -> Result<Message> {
        check_depth(depth, MESSAGE_DEPTH_MAX)?;
        let mut message = Message { name, ..Message::default() };
        self.block(|tokens| {
            if tokens.keyword("reserved") {
                message.reserved.push(tokens.list(Self::reserved)?);
                tokens.expect(";")?;
            } else if tokens.keyword("extensions") {
                message.extensions.push((tokens.list(Self::reserved)?, tokens.bracketed_options()?));
                tokens.expect(";")?;
            } else if tokens.keyword("oneof") {
                let (name, mut fields) = (tokens.name()?, Vec::new());
                let options = tokens
                    .block_with_options(|tokens| tokens.field(depth).map(|field| fields.push(field)))?;
                message.oneofs.push(Oneof { name, options, fields });
            } else if !tokens.declaration(&mut message, depth)? {
                message.fields.push(tokens.field(depth)?);
            }
            Ok(())
        })?;
        Ok(message)
    }

    fn type_name(&mut self) -> Result<TypeName> {
        Ok(self.path()?.as_str().into())
    }

    fn field(&mut self, depth: usize) -> Result<Field> {
        let label = ["optional", "required", "repeated"]
            .into_iter()
            .find(|label| self.eat(label))
            .unwrap_or_default();
        let mut field = Field { label, of: self.type_name()?, ..Field::default() };
        if field.of.written == "map" && label.is_empty() && self.eat("<") {
            if field.key.insert(self.type_name()?).target == Target::Unknown {
                return Err(self.error("the keys of a map must be integers or strings"));
            }
            self.expect(",")?;
            field.of = self.type_name()?;
            self.expect(">")?;
        }
        field.name = self.name()?;
        self.expect("=")?;
        field.number = self.integer()?;
        if !(1..=FIELD_NUMBER_MAX).contains(&field.number) {
            return Err(
                self.error(format_args!("the number of a field must be between 1 and {FIELD_NUMBER_MAX}"))
            );
        }
        field.options = self.bracketed_options()?;
        if field.of.written == "group" && field.key.is_none() && self.peek() == "{" {
            (field.of, field.group) =
                (field.name.as_str().into(), Some(self.message(field.name.clone(), depth + 1)?.into()));
            return Ok(field);
        }
        self.expect(";").map(|()| field)
    }

    fn reserved(&mut self) -> Result<Reserved> {
        if self.is_at_string() {
            return self.string().map(Reserved::Name);
        }
        let first = self.integer()?;
        let last = match self.eat("to") {
            true if self.eat("max") => i32::MAX,
            true => self.integer()?,
            false => first,
        };
        Ok(Reserved::Range(first, last))
    }

    fn enumeration(&mut self) -> Result<Enum> {
        let (name, mut reserved, mut values) = (self.name()?, Vec::new(), Vec::new());
        let options = self.block_with_options(|tokens| {
            if tokens.keyword("reserved") {
                reserved.push(tokens.list(Self::reserved)?);
            } else {
                values.push((
                    tokens.name()?,
                    tokens.expect("=").and_then(|()| tokens.integer())?,
                    tokens.bracketed_options()?,
                ));
            }
            tokens.expect(";")
        })?;
        Ok(Enum { name, reserved, options, values })
    }

    fn service(&mut self) -> Result<Service> {
        let (name, mut methods) = (self.name()?, Vec::new());
        let options = self.block_with_options(|tokens| tokens.method().map(|method| methods.push(method)))?;
        Ok(Service { name, options, methods })
    }

    fn method(&mut self) -> Result<Method> {
        self.expect("rpc")?;
        let (name, request) = (self.name()?, self.argument()?);
        self.expect("returns")?;
        let messages = [request, self.argument()?];
        let options = if self.eat(";") {
            Options::new()
        } else {
            self.block_with_options(|tokens| Err(tokens.expected("an option")))?
        };
        Ok(Method { name, messages, options })
    }

    fn argument(&mut self) -> Result<(bool, TypeName)> {
        self.expect("(")?;
        let argument = (self.peek_second() != ")" && self.eat("stream"), self.type_name()?);
        self.expect(")").map(|()| argument)
    }

    fn option_statement(&mut self, options: &mut Options) -> Result<bool> {
        if !self.keyword("option") {
            return Ok(false);
        }
        options.push(self.option()?);
        self.expect(";").map(|()| true)
    }

    fn bracketed_options(&mut self) -> Result<Options> {
        if !self.eat("[") {
            return Ok(Options::new());
        }
        let options = self.list(Self::option)?;
        self.expect("]").map(|()| options)
    }

    /// A name, or that of an extension between brackets.
    fn option_name(&mut self, open: &str, close: &str) -> Result<String> {
        if !self.eat(open) {
            return self.name();
        }
        let path = self.path()?;
        self.expect(close).map(|()| format!("{open}{path}{close}"))
    }

    fn option(&mut self) -> Result<(String, Value)> {
        let mut parts = vec![self.option_name("(", ")")?];
        while self.eat(".") {
            parts.push(self.option_name("(", ")")?);
        }
        self.expect("=")?;
        Ok((parts.join("."), self.value(parts.len())?))
    }

    fn value(&mut self, depth: usize) -> Result<Value> {
        check_depth(depth, MESSAGE_DEPTH_MAX)?;
        self.values += depth;
        if limits::ELEMENTS_MAX < self.values {
            return Err(self.error("the options have too many values"));
        }
        if self.eat("[") {
            let items =
                if self.peek() == "]" { Vec::new() } else { self.list(|tokens| tokens.value(depth + 1))? };
            return self.expect("]").map(|()| Value::List(items));
        }
        let Some((_, close)) = [("{", "}"), ("<", ">")].into_iter().find(|(open, _)| self.eat(open)) else {
            return if self.is_at_string() {
                self.bytes().map(Value::Text)
            } else {
                self.constant().map(Value::Word)
            };
        };
        let mut members = Options::new();
        while !self.eat(close) {
            let name = self.option_name("[", "]")?;
            self.eat(":");
            members.push((name, self.value(depth + 1)?));
            while self.eat(",") || self.eat(";") {}
        }
        Ok(Value::Message(members))
    }
}
