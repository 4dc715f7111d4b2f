//! The default values of fields.

use super::{Avro, Kind, TypeId};
use crate::{
    Result, abridged, invalid,
    json::{Json, Object, java_double},
    limits::Budget,
};

impl Avro {
    pub(crate) fn check_defaults(&self) -> Result<()> {
        let mut budget = Budget::default();
        for record in &self.types[self.first_own.0..] {
            for field in record.fields() {
                if let Some(default) = &field.default
                    && !self.fits(default, field.of, &mut budget)?
                {
                    let remedy = if *default == Json::Null {
                        "make the type a union with \"null\""
                    } else {
                        "change one of them"
                    };
                    let (default, kind) = (abridged(&default.to_string(), 100), self[field.of].label());
                    return Err(invalid!(
                        "the default {default} of the field '{}.{}' does not fit its type {kind}: {remedy}",
                        record.label(),
                        field.name
                    ));
                }
            }
        }
        Ok(())
    }

    fn fits(&self, value: &Json, of: TypeId, budget: &mut Budget) -> Result<bool> {
        budget.spend(1 + self[of].fields().len())?;
        Ok(match (&self[of].kind, value) {
            (Kind::Null, Json::Null)
            | (Kind::Boolean, Json::Bool(_))
            | (Kind::Float | Kind::Double, Json::Number(_)) => true,
            (Kind::String | Kind::Bytes | Kind::Fixed(_) | Kind::Enum { .. }, Json::String(_)) => true,
            (Kind::Float | Kind::Double, Json::String(text)) => {
                matches!(&**text, "NaN" | "Infinity" | "-Infinity")
            }
            (Kind::Int, _) => value.number::<i32>().is_some(),
            (Kind::Long, _) => value.number::<i64>().is_some(),
            (Kind::Array(of), Json::Array(items)) => {
                items.iter().try_fold(true, |all, item| Ok(all && self.fits(item, *of, budget)?))?
            }
            (Kind::Map(of), Json::Object(members)) => {
                members.values().try_fold(true, |all, item| Ok(all && self.fits(item, *of, budget)?))?
            }
            (Kind::Union(branches), _) => {
                branches.iter().try_fold(false, |any, of| Ok(any || self.fits(value, *of, budget)?))?
            }
            (Kind::Record { fields, .. }, Json::Object(members)) => {
                fields.iter().try_fold(true, |all, field| match members.get(&field.name) {
                    Some(item) => Ok(all && self.fits(item, field.of, budget)?),
                    None => Ok(all && field.default.is_some()),
                })?
            }
            _ => false,
        })
    }

    /// A default as Confluent normalizes it. It reads the value by a union's first branch, and drops one that does not fit.
    /// Doing better here would give the same schema a second id in a topic that Confluent has written.
    pub(super) fn normalized_default(
        &self,
        value: &Json,
        of: TypeId,
        budget: &mut Budget,
    ) -> Result<Option<Json>> {
        budget.spend(1 + self[of].fields().len() * value.as_object().map_or(0, Object::len))?;
        let mut inner = |value: &Json, of| {
            Ok(self.normalized_default(value, of, budget)?.unwrap_or_else(|| value.clone()))
        };
        Ok(match (&self[of].kind, value) {
            (Kind::Union(branches), _) if !branches.is_empty() => {
                self.normalized_default(value, branches[0], budget)?
            }
            (Kind::Float | Kind::Double, Json::Number(_)) => {
                value.number().and_then(java_double).map(Json::Number)
            }
            (Kind::Bytes | Kind::Fixed(_), Json::String(text)) => {
                Some(Json::String(text.replace(|c| '\u{ff}' < c, "?")))
            }
            (Kind::Array(of), Json::Array(items)) => {
                Some(Json::Array(items.iter().map(|item| inner(item, *of)).collect::<Result<_>>()?))
            }
            (kind @ (Kind::Map(_) | Kind::Record { .. }), Json::Object(members)) => {
                let member = |(key, item): (&String, &Json)| {
                    let field =
                        || self[of].fields().iter().find(|field| field.name == *key).map(|field| field.of);
                    let of = if let Kind::Map(values) = kind { Some(*values) } else { field() };
                    Ok((
                        key.clone(),
                        inner(
                            item,
                            of.ok_or_else(|| invalid!("a default has the unknown field '{key}': remove it"))?,
                        )?,
                    ))
                };
                Some(members.iter().map(member).collect::<Result<Object>>()?.into())
            }
            (_, Json::Null | Json::Bool(_)) => Some(value.clone()),
            _ => self.fits(value, of, budget)?.then(|| value.clone()),
        })
    }
}
