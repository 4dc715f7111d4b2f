//! The names of tables and columns in the target.

use ottla_connect::{
    Error, Result,
    data::{Data, Record},
};

use super::options::{Class, Options};
use crate::quoted;

/// PostgreSQL would silently shorten a longer name.
const NAME_MAX_BYTES: usize = 63;

pub(super) fn identifier(name: &str) -> Result<String> {
    match name.len() {
        1..=NAME_MAX_BYTES if !name.contains('\0') => Ok(quoted(name)),
        _ => Err(Error::record(format_args!(
            "'{}' cannot be a name in PostgreSQL, which allows 1 to {NAME_MAX_BYTES} bytes: rename it with a transform",
            name.chars().take(80).collect::<String>()
        ))),
    }
}

/// A field's name after the converters for Avro and Protobuf.
pub(super) fn in_avro(name: &str) -> String {
    let plain = name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    if plain.starts_with(|c: char| c.is_ascii_digit()) { format!("_{plain}") } else { plain }
}

/// Whether another sink or another converter would have written the field to this column.
pub(super) fn is_alias(field: &str, column: &str) -> bool {
    let folded = field.to_ascii_lowercase();
    folded == column
        || in_avro(column) == field
        || [field, &folded].iter().any(|name| in_avro(name) == column)
}

/// The quoted name of a record's table. The format is split at its dot before anything from the record is put in, and that is
/// never read as a placeholder. Only Confluent's sink lets a topic name its schema.
pub(super) fn table(options: &Options, record: &Record, source: Option<&Data>) -> Result<String> {
    let (mut parts, mut rest) = (vec![String::new()], &*options.table_format);
    while let Some(c) = rest.chars().next() {
        let part = parts.last_mut().expect("there is a first part");
        let Some((placeholder, after)) = rest.strip_prefix("${").and_then(|inside| inside.split_once('}'))
        else {
            if c == '.' {
                parts.push(String::new())
            } else {
                part.push(c)
            }
            rest = &rest[c.len_utf8()..];
            continue;
        };
        match placeholder.strip_prefix("source.").map(|name| source.and_then(|source| source.field(name))) {
            Some(Some(found)) => *part += &found.to_string(),
            Some(None) => {
                return Err(Error::record(format_args!(
                    "only a change event has {placeholder}: change table.name.format"
                )));
            }
            None if options.class == Class::Confluent => {
                let mut names = record.topic.split('.');
                *part += names.next().unwrap_or_default();
                parts.extend(names.map(String::from));
            }
            None => *part += &record.topic.replace('.', "_"),
        }
        rest = after;
    }
    if 3 < parts.len() {
        return Err(Error::record(
            "its topic has too many dots for the name of a table: rename it with RegexRouter",
        ));
    }
    if options.folds_names {
        parts.iter_mut().for_each(|part| part.make_ascii_lowercase());
    }
    Ok(parts.iter().map(|part| identifier(part)).collect::<Result<Vec<_>>>()?.join("."))
}

#[cfg(test)]
mod tests {
    use ottla_connect::{Config, data::Value};

    use super::{super::settings, *};

    fn name(class: Class, format: &str) -> Result<String> {
        let config = Config::from_iter([("table.name.format", format)]).with_defaults(&settings::all(class));
        let source =
            Data::schemaless(Value::Map(vec![(Value::text("table"), Value::text("a\".b; ${topic}"))]));
        table(&Options::new(class, &config), &Record::new("x.Y", Data::default()), Some(&source))
    }

    #[test]
    fn a_record_cannot_choose_the_schema_or_end_the_name() {
        assert_eq!(name(Class::Own, "copy.${source.table}").unwrap(), r#""copy"."a"".b; ${topic}""#);
        assert!(name(Class::Own, &"${topic}".repeat(22)).is_err());
    }

    #[test]
    fn each_class_has_its_rule() {
        assert_eq!(
            Class::ALL.map(|class| name(class, "${topic}").unwrap()),
            [r#""x_Y""#, r#""x_y""#, r#""x"."Y""#]
        );
    }
}
