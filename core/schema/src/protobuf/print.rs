//! Prints a file in the layout that Confluent stores. The guid of a schema depends on every byte.

use super::syntax::{Enum, Field, File, Message, Method, Options, Reserved, Value};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Style {
    Stored,
    /// Nested messages come before fields. The entries of maps then follow them in a descriptor, so that a message has the
    /// same index there as in the stored text.
    ForCompiler,
}

fn all<T>(items: impl IntoIterator<Item = T>, print: impl FnMut(T) -> String) -> String {
    items.into_iter().map(print).collect()
}

fn indented(text: &str) -> String {
    text.lines().flat_map(|line| ["  ", line, "\n"]).collect()
}

/// Groups of lines in braces, with blank lines between them.
fn block(head: &str, groups: &[String]) -> String {
    let body = all(groups.iter().filter(|group| !group.is_empty()), |group| format!("\n{}", indented(group)));
    format!("{head} {{{body}}}\n")
}

/// One item a line.
fn bracketed(open: char, items: impl Iterator<Item = String>, close: char) -> String {
    format!("{open}\n{}{close}", indented(&items.collect::<Vec<_>>().join(",\n")))
}

fn quoted(bytes: impl AsRef<[u8]>) -> String {
    let mut text = String::from('"');
    for chunk in bytes.as_ref().utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                '"' | '\\' | '\n' | '\r' | '\t' => text.extend(c.escape_default()),
                ..' ' => text += &format!("\\{:03o}", c as u8),
                _ => text.push(c),
            }
        }
        text += &all(chunk.invalid(), |byte| format!("\\{byte:03o}"));
    }
    text + "\""
}

fn value(given: &Value) -> String {
    match given {
        Value::Word(word) => word.clone(),
        Value::Text(bytes) => quoted(bytes),
        Value::List(items) => bracketed('[', items.iter().map(value), ']'),
        Value::Message(members) => {
            bracketed('{', members.iter().map(|(name, inner)| format!("{name}: {}", value(inner))), '}')
        }
    }
}

fn options(options: &Options) -> String {
    all(options, |(name, given)| format!("option {name} = {};\n", value(given)))
}

fn trailing_options(options: &Options) -> String {
    let mut sorted: Vec<_> = options.iter().collect();
    sorted.sort_by_key(|(name, _)| ["default", "json_name"].iter().position(|last| last == name));
    let items = sorted.iter().map(|(name, given)| format!("{name} = {}", value(given)));
    match options.len() {
        0 => String::new(),
        1 => format!(" [{}]", items.collect::<String>()),
        _ => format!(" {}", bracketed('[', items, ']')),
    }
}

fn ranges(items: &[Reserved]) -> String {
    let one = |item: &Reserved| match item {
        Reserved::Name(name) => quoted(name),
        Reserved::Range(first, last) if first == last => first.to_string(),
        Reserved::Range(first, i32::MAX) => format!("{first} to max"),
        Reserved::Range(first, last) => format!("{first} to {last}"),
    };
    items.iter().map(one).collect::<Vec<_>>().join(", ")
}

fn reserved(statements: &[Vec<Reserved>]) -> String {
    all(statements, |items| format!("reserved {};\n", ranges(items)))
}

fn enumeration(own: &Enum) -> String {
    let values = all(&own.values, |(name, number, options)| {
        format!("{name} = {number}{};\n", trailing_options(options))
    });
    block(&format!("enum {}", own.name), &[reserved(&own.reserved) + &options(&own.options) + &values])
}

fn method(own: &Method) -> String {
    let [request, response] = own
        .messages
        .each_ref()
        .map(|(is_stream, of)| format!("{}{}", if *is_stream { "stream " } else { "" }, of.written));
    let head = format!("rpc {} ({request}) returns ({response})", own.name);
    format!(
        "{};\n",
        if own.options.is_empty() { head } else { block(&head, &[options(&own.options)]) }.trim_end()
    )
}

impl Style {
    fn field(self, own: &Field) -> String {
        let of = match (&own.key, &own.group) {
            (Some(key), _) => &format!("map<{}, {}>", key.written, own.of.written),
            (_, Some(_)) => "group",
            _ => &own.of.written,
        };
        let head =
            format!("{} {of} {} = {}{}", own.label, own.name, own.number, trailing_options(&own.options));
        own.group
            .as_ref()
            .map_or_else(|| format!("{};\n", head.trim_start()), |body| self.message(head.trim_start(), body))
    }

    fn fields(self, fields: &[Field], are_groups: bool) -> String {
        all(fields.iter().filter(|field| field.group.is_some() == are_groups), |field| self.field(field))
    }

    fn types(self, of: &Message) -> String {
        all(&of.messages, |inner| self.message(&format!("message {}", inner.name), inner))
            + &all(&of.enums, enumeration)
    }

    fn extends(self, of: &Message) -> String {
        all(&of.extends, |(extended, fields)| {
            block(&format!("extend {}", extended.written), &[all(fields, |field| self.field(field))])
        })
    }

    fn message(self, head: &str, own: &Message) -> String {
        let mut groups = [
            reserved(&own.reserved),
            options(&own.options),
            self.fields(&own.fields, false),
            all(&own.oneofs, |oneof| {
                block(
                    &format!("oneof {}", oneof.name),
                    &[
                        options(&oneof.options),
                        self.fields(&oneof.fields, false),
                        self.fields(&oneof.fields, true),
                    ],
                )
            }),
            self.fields(&own.fields, true),
            all(&own.extensions, |(items, options)| {
                format!("extensions {}{};\n", ranges(items), trailing_options(options))
            }),
            self.extends(own),
            self.types(own),
        ];
        groups.rotate_right(usize::from(self == Style::ForCompiler));
        block(head, &groups)
    }
}

pub(super) fn file(file: &File, style: Style) -> String {
    let mut imports: Vec<_> = file.imports.iter().collect();
    imports.sort_by_key(|(is_public, _)| is_public);
    let groups = [
        all(imports, |(is_public, path)| {
            format!("import {}{};\n", if *is_public { "public " } else { "" }, quoted(path))
        }),
        options(&file.top.options),
        style.types(&file.top),
        style.extends(&file.top),
        all(&file.services, |service| {
            block(
                &format!("service {}", service.name),
                &[options(&service.options), all(&service.methods, method)],
            )
        }),
    ];
    all(&file.syntax, |syntax| format!("syntax = {};\n", quoted(syntax)))
        + &all(Some(&file.top.name).filter(|name| !name.is_empty()), |package| {
            format!("package {package};\n")
        })
        + &all(groups.iter().filter(|group| !group.is_empty()), |group| format!("\n{group}"))
}
