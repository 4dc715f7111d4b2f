//! How the text in a table's cell becomes the value of a field.

use ottla_schema::json::Json;

use super::input::parse_json;

#[derive(Clone, Copy)]
pub(crate) struct Column {
    /// The field can be a string, so a cell is not read as a number.
    pub(crate) is_text: bool,
    /// The empty string is a value of the field. It is not one of an enum or a decimal.
    pub(super) can_be_empty: bool,
    pub(super) is_nullable: bool,
    /// The column has another name of a field, such as an Avro alias.
    pub(crate) is_alias: bool,
}

impl Column {
    /// Returns false if the field is to be left out, so that its default applies.
    pub(crate) fn convert(&self, cell: &mut Json) -> bool {
        match cell.as_str() {
            Some("") if self.is_nullable || !self.can_be_empty => *cell = Json::Null,
            Some(text) if !self.is_text => *cell = literal(text.trim()),
            _ => {}
        }
        self.is_nullable || *cell != Json::Null
    }

    /// Like [`convert`](Self::convert), but overwrites `cell` and reuses its memory. A cell without a column stays as it is.
    pub(crate) fn read(column: Option<Column>, text: Option<&str>, cell: &mut Json) -> bool {
        let previous = std::mem::replace(cell, Json::Null);
        if let Some(text) = text {
            let mut buffer = match previous {
                Json::Number(buffer) | Json::String(buffer) => buffer,
                _ => String::new(),
            };
            buffer.clear();
            buffer.push_str(text);
            let is_number = column.is_some_and(|column| !column.is_text) && is_plain_number(text);
            *cell = if is_number { Json::Number(buffer) } else { Json::String(buffer) };
        }
        column.is_none_or(|column| column.convert(cell))
    }
}

/// Whether a text is a number of JSON without an exponent.
fn is_plain_number(text: &str) -> bool {
    let unsigned = text.strip_prefix('-').unwrap_or(text).as_bytes();
    let (whole, rest) = unsigned.split_at(unsigned.iter().take_while(|byte| byte.is_ascii_digit()).count());
    matches!(whole, [b'0'] | [b'1'..=b'9', ..])
        && (rest.is_empty() || matches!(rest, [b'.', _, ..]) && rest[1..].iter().all(u8::is_ascii_digit))
}

/// Text that is no other value stays text: it may be a date, and otherwise the encoder reports it.
fn literal(text: &str) -> Json {
    if text.is_empty() {
        return Json::Null;
    }
    number(text)
        .or_else(|| parse_json(text.as_bytes()).ok())
        .or_else(|| text.to_ascii_lowercase().parse().ok().map(Json::Bool))
        .unwrap_or_else(|| text.into())
}

/// Spells a number as JSON requires. Tables also have forms such as `+5`, `007`, `.5` and `5.`.
fn number(text: &str) -> Option<Json> {
    text.parse::<f64>().ok().filter(|_| text.contains(|c: char| c.is_ascii_digit()))?;
    let (sign, unsigned) =
        (if text.starts_with('-') { "-" } else { "" }, text.trim_start_matches(['+', '-']));
    let (mantissa, exponent) = unsigned.split_at(unsigned.find(['e', 'E']).unwrap_or(unsigned.len()));
    let mantissa = mantissa.trim_start_matches('0');
    let before = if mantissa.is_empty() || mantissa.starts_with('.') { "0" } else { "" };
    let after = if mantissa.ends_with('.') { "0" } else { "" };
    Some(Json::Number([sign, before, mantissa, after, exponent].concat()))
}
