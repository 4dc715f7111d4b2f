//! A struct or a map, taken apart so that one transform serves both.

use std::sync::Arc;

use crate::{
    Config, Error, Result, Setting, Type,
    data::{Data, Field, Kind, Schema, Str, Value},
};

pub(super) struct Object {
    /// The schema of the struct, without its fields. `None` for a map.
    schema: Option<Schema>,
    pub(super) fields: Vec<(Str, Data)>,
}

/// The setting that [`Object::of`] heeds.
pub(super) fn null_setting() -> Setting {
    Setting::new(
        "replace.null.with.default",
        Type::Boolean,
        "Whether the default of a field stands in for null.",
    )
    .default("false")
}

pub(super) fn replaces_null(config: &Config) -> bool {
    config.flag("replace.null.with.default")
}

impl Object {
    pub(super) fn new(has_schema: bool, fields: Vec<(Str, Data)>) -> Object {
        Object { schema: has_schema.then(|| Schema::new(Kind::Struct(Vec::new()))), fields }
    }

    pub(super) fn of(data: &Data, replaces_null: bool) -> Result<Object> {
        let is_struct = matches!(data.value, Value::Struct(_));
        let Some(mut fields) = data.fields().filter(|_| is_struct == data.schema.is_some()) else {
            return Err(Error::record(format_args!(
                "it needs a struct or a JSON object, but got {}: check the converter, or wrap the value with HoistField",
                data.value.describe()
            )));
        };
        for (_, field) in fields.iter_mut().filter(|(_, field)| replaces_null && field.is_null()) {
            field.value = field.schema.as_ref().and_then(|schema| schema.default.clone()).unwrap_or_default();
        }
        let bare = |own: &Schema| Schema {
            name: own.name.clone(),
            version: own.version,
            doc: own.doc.clone(),
            parameters: own.parameters.clone(),
            is_optional: own.is_optional,
            ..Schema::new(Kind::Boolean)
        };
        Ok(Object { schema: data.schema.as_deref().map(bare), fields })
    }

    pub(super) fn has_schema(&self) -> bool {
        self.schema.is_some()
    }

    /// A field that is missing is null in a map, and an error in a struct.
    pub(super) fn get(&self, name: &str) -> Result<Data> {
        match self.fields.iter().find(|(own, _)| own == name) {
            Some((_, data)) => Ok(data.clone()),
            None if self.schema.is_none() => Ok(Data::default()),
            None => Err(Error::record(format_args!("the record has no field '{name}'"))),
        }
    }

    /// Replaces or adds a field.
    pub(super) fn set(&mut self, name: &Str, data: Data) {
        match self.fields.iter_mut().find(|(own, _)| own == name) {
            Some((_, own)) => *own = data,
            None => self.fields.push((name.clone(), data)),
        }
    }

    pub(super) fn into_data(self) -> Result<Data> {
        let mut names: Vec<&Str> = self.fields.iter().map(|(name, _)| name).collect();
        names.sort();
        if let Some(pair) = names.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(Error::record(format_args!("two fields would be named '{}'", pair[0])));
        }
        let Some(schema) = self.schema else {
            return Ok(Data::schemaless(Value::Map(
                self.fields.into_iter().map(|(name, data)| (Value::String(name), data.value)).collect(),
            )));
        };
        let split = |(name, data): (Str, Data)| match data.schema {
            Some(schema) => Ok((Field { name, schema }, data.value)),
            None => Err(Error::record(format_args!("the field '{name}' has no schema"))),
        };
        let (fields, values) = self.fields.into_iter().map(split).collect::<Result<_>>()?;
        Ok(Data {
            schema: Some(Arc::new(Schema { kind: Kind::Struct(fields), ..schema })),
            value: Value::Struct(values),
        })
    }
}

/// Wraps a change of an object's fields. Null passes unchanged.
pub(super) fn editing(
    config: &Config,
    mut change: impl FnMut(&mut Object, &mut crate::data::Record) -> Result<()> + Send + 'static,
) -> Result<super::PartTransform> {
    let replaces_null = replaces_null(config);
    Ok(Box::new(move |data, record| {
        if data.is_null() {
            return Ok(data);
        }
        let mut object = Object::of(&data, replaces_null)?;
        change(&mut object, record)?;
        object.into_data()
    }))
}

/// The items of a list setting.
pub(super) fn names(config: &Config, setting: &str) -> Vec<Str> {
    config.list(setting).into_iter().map(Str::from).collect()
}
