//! Finds the message or enum that each type name stands for.

use std::{collections::BTreeMap, sync::Arc};

use super::{
    Protobuf,
    syntax::{Target, TypeName},
};
use crate::{
    Result, invalid,
    limits::{self, Budget},
};

#[derive(Default)]
struct Symbols {
    by_name: BTreeMap<Arc<str>, Target>,
    budget: Budget,
}

impl Symbols {
    fn define(&mut self, name: &str, target: fn(Arc<str>) -> Target) -> Result<()> {
        limits::check_name(name)?;
        self.budget.spend(name.len() / 4)?;
        let name: Arc<str> = name.into();
        self.by_name.insert(name.clone(), target(name));
        Ok(())
    }

    /// Searches from the innermost scope outwards.
    fn find(&mut self, scope: &str, name: &mut TypeName) -> Result<()> {
        let (mut scope, path) =
            name.written.strip_prefix('.').map_or((Some(scope), &*name.written), |path| (Some(""), path));
        while let (Target::Unknown, Some(outer)) = (&name.target, scope) {
            self.budget.spend(1 + (outer.len() + path.len()) / 4)?;
            name.target = self.by_name.get(&*format!("{outer}.{path}")).cloned().unwrap_or_default();
            scope = outer.rsplit_once('.').map(|(outer, _)| outer);
        }
        Ok(())
    }
}

impl Protobuf {
    pub(super) fn resolve(&mut self) -> Result<()> {
        let (mut symbols, mut result) = (Symbols::default(), Ok(()));
        for file in self.imports.values().chain([&self.file]) {
            file.top.walk("", &mut |scope, message| {
                let own = (!std::ptr::eq(message, &file.top)).then_some(scope);
                if result.is_ok() {
                    result =
                        own.map_or(Ok(()), |name| symbols.define(name, Target::Message)).and_then(|()| {
                            message.enums.iter().try_for_each(|inner| {
                                symbols.define(&format!("{scope}.{}", inner.name), Target::Enum)
                            })
                        });
                }
            });
        }
        for file in self.imports.values_mut().chain([&mut self.file]) {
            file.each_type(|scope, name| {
                if result.is_ok() {
                    result = symbols.find(scope, name);
                }
            });
        }
        result
    }

    pub(crate) fn check_types(&self) -> Result<()> {
        if self.text().is_empty() {
            return Err(invalid!("the schema is empty"));
        }
        let mut unknown = None;
        self.file.clone().each_type(|scope, name| {
            if name.target == Target::Unknown {
                unknown.get_or_insert_with(|| {
                    format!("the type '{}' in '{}' is unknown", name.written, scope.trim_start_matches('.'))
                });
            }
        });
        match (unknown, self.file.imports.iter().find(|(_, path)| !self.imports.contains_key(path))) {
            (None, _) => Ok(()),
            (Some(why), Some((_, path))) => {
                Err(invalid!("{why}: register {path}, and add a reference with that name"))
            }
            (Some(why), None) => Err(invalid!("{why}: define it, or import its file")),
        }
    }
}
