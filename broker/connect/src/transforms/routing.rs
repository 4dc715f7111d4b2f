//! Predicates, and the transforms that look only at a record's topic and headers.

use fancy_regex::Regex;

use super::{class, object::names};
use crate::{
    Error, Plugins, Result, Setting, Type,
    converters::{Converter, header::HeaderConverter},
    data::{Bytes, Str},
    settings::whole_match,
};

/// Java ends the number of a group at the first other character, so `$1_x` is not a group's name.
fn replacement(java: &str) -> String {
    let (mut out, mut chars) = (String::new(), java.chars().peekable());
    while let Some(c) = chars.next() {
        match c {
            '\\' => out.extend(chars.next().map(|c| if c == '$' { "$$".into() } else { c.to_string() })),
            '$' if chars.peek().is_some_and(char::is_ascii_digit) => {
                let number: String = std::iter::from_fn(|| chars.next_if(char::is_ascii_digit)).collect();
                out += &format!("${{{number}}}");
            }
            c => out.push(c),
        }
    }
    out
}

/// Replaces whole names that match a regular expression.
pub(super) struct Renamer {
    regex: Regex,
    replacement: String,
    /// Most records have the name of the one before.
    last: Option<(Str, Option<Str>)>,
}

impl Renamer {
    pub(super) fn new(regex: &str, java_replacement: &str) -> Result<Renamer> {
        Ok(Renamer { regex: whole_match(regex)?, replacement: replacement(java_replacement), last: None })
    }

    /// Returns `None` for a name that does not match.
    pub(super) fn rename(&mut self, name: &Str) -> Result<Option<Str>> {
        if let Some((_, renamed)) = self.last.as_ref().filter(|(last, _)| last == name) {
            return Ok(renamed.clone());
        }
        let renamed = match self.regex.is_match(&**name).map_err(Error::task)? {
            true => {
                Some(Str::from(&*self.regex.try_replacen(name, 1, &*self.replacement).map_err(Error::task)?))
            }
            false => None,
        };
        self.last = Some((name.clone(), renamed.clone()));
        Ok(renamed)
    }
}

pub(super) fn register(plugins: &mut Plugins) {
    let text = |name, documentation| Setting::new(name, Type::String, documentation).required();
    plugins.add_transform(&class("Filter"), Vec::new(), |_| Ok(Box::new(|_| Ok(None))));
    plugins.add_transform(
        &class("DropHeaders"),
        vec![Setting::new("headers", Type::List, "The headers to remove.").required()],
        |config| {
            let names = names(config, "headers");
            Ok(Box::new(move |mut record| {
                record.headers.retain(|(name, _)| !names.contains(name));
                Ok(Some(record))
            }))
        },
    );
    plugins.add_transform(
        &class("InsertHeader"),
        vec![text("header", "The header's name."), text("value.literal", "Its value.")],
        |config| {
            let value =
                HeaderConverter::default().decode(&Bytes::from(config.text("value.literal").to_owned()))?;
            let header = (Str::from(config.text("header")), value);
            Ok(Box::new(move |mut record| {
                record.headers.push(header.clone());
                Ok(Some(record))
            }))
        },
    );
    let settings = [
        text("regex", "What the whole name of the topic must match.").pattern(),
        text("replacement", "The new name, with `$1` for a group."),
    ];
    plugins.add_transform(
        &class("RegexRouter"),
        settings.map(|setting| setting.importance("HIGH")).into(),
        |config| {
            let mut renamer = Renamer::new(config.text("regex"), config.text("replacement"))?;
            Ok(Box::new(move |mut record| {
                record.topic = renamer.rename(&record.topic)?.unwrap_or(record.topic);
                Ok(Some(record))
            }))
        },
    );

    plugins.add_predicate(&class("predicates.RecordIsTombstone"), Vec::new(), |_| {
        Ok(Box::new(|record| record.value.is_null()))
    });
    plugins.add_predicate(
        &class("predicates.HasHeaderKey"),
        vec![text("name", "The header's name.")],
        |config| {
            let wanted = Str::from(config.text("name"));
            Ok(Box::new(move |record| record.headers.iter().any(|(name, _)| *name == wanted)))
        },
    );
    plugins.add_predicate(
        &class("predicates.TopicNameMatches"),
        vec![text("pattern", "What the whole name of the topic must match.").pattern()],
        |config| {
            let regex = whole_match(config.text("pattern"))?;
            Ok(Box::new(move |record| regex.is_match(&*record.topic).unwrap_or(false)))
        },
    );
}
