//! `Cast`: changes the type of fields, or of the whole.

use super::{
    PartTransform, add_for_parts,
    object::{editing, null_setting},
};
use crate::{
    Config, Error, Plugins, Result, Setting, Type,
    data::{Data, Kind, Schema, Str, Value},
    error::shown,
};

pub(super) fn register(plugins: &mut Plugins) {
    let spec = Setting::new("spec", Type::List, "Pairs such as `id:string`, or one type for the whole.");
    add_for_parts(plugins, "Cast", vec![spec.required(), null_setting()], make);
}

/// A fraction is dropped. A number that is too large is an error.
pub(super) fn cast(data: &Data, to: &Kind) -> Result<Value> {
    let scale = data.schema.as_ref().and_then(|schema| schema.scale());
    let text = match &data.value {
        Value::Null => return Ok(Value::Null),
        Value::Array(_) | Value::Map(_) | Value::Struct(_) => None,
        _ if *to == Kind::String => return Ok(Value::text(data.to_string())),
        Value::Bool(value) => Some(u8::from(*value).to_string()),
        Value::Int(number) => Some(number.to_string()),
        Value::Float(number) => Some(number.to_string()),
        Value::String(text) => Some(text.trim().to_lowercase()),
        Value::Bytes(_) => scale.map(|_| data.to_string()),
    };
    let convert = |text: &str| match to {
        Kind::Boolean => {
            text.parse().ok().or_else(|| Some(text.parse::<f64>().ok()? != 0.0)).map(Value::Bool)
        }
        Kind::Float32 => text.parse::<f32>().ok().map(|number| Value::Float(number.into())),
        Kind::Float64 => text.parse().ok().map(Value::Float),
        _ => {
            let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
            whole
                .parse()
                .ok()
                .filter(|number| to.holds(*number) && fraction.bytes().all(|digit| digit.is_ascii_digit()))
                .map(Value::Int)
        }
    };
    text.as_deref().and_then(convert).ok_or_else(|| {
        Error::record(format_args!("'{}' cannot be cast to {}", shown(&data.to_string()), to.name()))
    })
}

fn with_schema(data: &Data, to: &Kind) -> Result<Data> {
    let schema = |old: &Schema| {
        let default = old
            .default
            .clone()
            .map(|value| cast(&Data { value, schema: data.schema.clone() }, to))
            .transpose()?;
        Ok::<_, Error>(Schema { is_optional: old.is_optional, default, ..Schema::new(to.clone()) }.into())
    };
    Ok(Data { value: cast(data, to)?, schema: data.schema.as_deref().map(schema).transpose()? })
}

fn make(config: &Config) -> Result<PartTransform> {
    let kind = |name: &str| {
        let known = Kind::primitive(&name.trim().to_lowercase()).filter(|kind| *kind != Kind::Bytes);
        known.ok_or_else(|| {
            format!(
                "spec: '{name}' is not one of int8, int16, int32, int64, float32, float64, boolean, string"
            )
        })
    };
    let spec = config.list("spec");
    if let [whole] = spec[..]
        && !whole.contains(':')
    {
        let to = kind(whole)?;
        return Ok(Box::new(move |data, _| if data.is_null() { Ok(data) } else { with_schema(&data, &to) }));
    }
    let pair = |item: &&str| {
        let (name, to) =
            item.rsplit_once(':').ok_or_else(|| format!("spec: write field:type, not {item}"))?;
        Ok((Str::from(name.trim()), kind(to)?))
    };
    let pairs: Vec<_> = spec.iter().map(pair).collect::<Result<_>>()?;
    editing(config, move |object, _| {
        for (name, data) in &mut object.fields {
            if let Some((_, to)) = pairs.iter().find(|(own, _)| own == name) {
                *data = with_schema(data, to).map_err(|e| e.within(format_args!("field '{name}'")))?;
            }
        }
        Ok(())
    })
}
