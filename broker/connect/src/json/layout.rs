//! Writes structs with the names of their fields encoded once. In a change event, most strings are such
//! names.

use super::{Dialect, write::put};
use crate::{
    Result,
    data::{Kind, Schema, Value},
};

/// For each field of a struct, the text before its value, and its own layout. Other types have none.
pub(crate) struct Layout(Vec<(Vec<u8>, Layout)>);

impl Layout {
    pub(crate) fn of(schema: &Schema) -> Layout {
        let Kind::Struct(fields) = &schema.kind else { return Layout(Vec::new()) };
        let members = fields.iter().enumerate().map(|(at, field)| {
            let mut before = vec![if at == 0 { b'{' } else { b',' }];
            put(&mut before, &*field.name);
            before.push(b':');
            (before, Layout::of(&field.schema))
        });
        Layout(members.collect())
    }

    /// Writes what [`Dialect::write`] would, for the schema of this layout.
    pub(crate) fn write(
        &self,
        dialect: Dialect,
        schema: &Schema,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let (fields, values) = match (&schema.kind, value) {
            (Kind::Struct(fields), Value::Struct(values))
                if !fields.is_empty() && fields.len() == values.len() =>
            {
                (fields, values)
            }
            _ => return dialect.write(Some(schema), value, out),
        };
        for ((field, value), (before, layout)) in fields.iter().zip(values).zip(&self.0) {
            out.extend_from_slice(before);
            match (value, &field.schema.kind) {
                (Value::Int(number), kind) if kind.holds(*number) => put(out, number),
                (Value::String(text), Kind::String) => put(out, &**text),
                _ => layout
                    .write(dialect, &field.schema, value, out)
                    .map_err(|e| e.within(format_args!("field '{}'", field.name)))?,
            }
        }
        out.push(b'}');
        Ok(())
    }
}
