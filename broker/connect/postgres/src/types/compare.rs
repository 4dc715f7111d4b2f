//! Compares the text of a value with that of its copy, which may have another type.

use ottla_connect::data::BigDecimal;
use serde_json::Value as Json;

use super::{
    Form,
    read::{hstore, items},
    time,
};

fn are_equal<T: PartialEq>(texts: [&str; 2], parse: impl Fn(&str) -> Option<T>) -> bool {
    matches!(texts.map(parse), [Some(original), Some(copy)] if original == copy)
}

/// `form` is that of the original. Nothing is rounded, so a difference in an event's precision counts.
pub(crate) fn is_same(form: &Form, original: &str, copy: &str) -> bool {
    let both = [original, copy];
    original == copy
        || match form {
            Form::Bool => are_equal(both, |text| {
                [["f", "0", "false"], ["t", "1", "true"]].iter().position(|names| names.contains(&text))
            }),
            // The copy's column stays a boolean when the source's becomes an integer.
            Form::Int if matches!(both, ["0", "f"] | ["1", "t"]) => true,
            Form::Int
            | Form::Float32
            | Form::Float64
            | Form::Decimal { .. }
            | Form::VariableDecimal
            | Form::DecimalText
            | Form::Money(..) => {
                are_equal(both, |text| text.replace(['$', ','], "").parse::<BigDecimal>().ok())
            }
            Form::Padded => are_equal(both, |text| Some(text.trim_end_matches(' ').to_owned())),
            Form::Date | Form::Timestamp { .. } | Form::ZonedTimestamp { .. } => {
                are_equal(both, |text| time::timestamp(&text.replace('T', " ").replace('Z', "")))
            }
            Form::Raw => copy == format!("\\x{}", hex::encode(original)),
            Form::Hstore => hstore(original).is_some_and(|json| {
                are_equal([json.as_str().unwrap_or_default(), copy], |text| text.parse::<Json>().ok())
            }),
            Form::Array(of) => match both.map(items) {
                [Some((originals, frame)), Some((copies, other))] if frame == other => {
                    originals.len() == copies.len()
                        && originals.iter().zip(&copies).all(|pair| match pair {
                            (Some(original), Some(copy)) => is_same(of, original, copy),
                            (original, copy) => original == copy,
                        })
                }
                _ => false,
            },
            _ => false,
        }
}
