//! The settings that a plugin defines, and the values that it gets.

use std::{collections::BTreeMap, fmt, str::FromStr, time::Duration};

use fancy_regex::{Regex, RegexBuilder};
use ottla_base::collect::CollectTree;
use serde_json::{Value, json};

use crate::{Error, Result};

/// The type of a setting, as the REST API reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
#[non_exhaustive]
pub enum Type {
    Boolean,
    String,
    Short,
    Int,
    Long,
    List,
    Class,
    /// Text that no response shows.
    Password,
}

impl Type {
    fn name(self) -> String {
        format!("{self:?}").to_uppercase()
    }
}

#[derive(Clone, Copy, Debug)]
enum Rule {
    Any,
    AtLeast(i64),
    OneOf(&'static [&'static str]),
    Pattern,
}

/// Where a form shows a setting.
#[derive(Clone, Copy, Debug)]
struct Display {
    name: &'static str,
    group: &'static str,
    order: i32,
    width: &'static str,
}

/// The definition of a setting. The worker validates configurations by it.
#[derive(Clone, Debug)]
pub struct Setting {
    pub(crate) name: String,
    pub(crate) kind: Type,
    pub(crate) default: Option<&'static str>,
    is_required: bool,
    rule: Rule,
    documentation: &'static str,
    importance: &'static str,
    display: Option<Display>,
    pub(crate) former_name: Option<&'static str>,
}

impl Setting {
    /// An optional setting without a default.
    pub fn new(name: &str, kind: Type, documentation: &'static str) -> Setting {
        Setting {
            name: name.into(),
            kind,
            default: None,
            is_required: false,
            rule: Rule::Any,
            documentation,
            importance: "MEDIUM",
            display: None,
            former_name: None,
        }
    }

    /// A setting with a few values, in any case. The first is its default.
    pub fn choice(name: &str, values: &'static [&'static str], documentation: &'static str) -> Setting {
        Setting {
            rule: Rule::OneOf(values),
            default: values.first().copied(),
            ..Setting::new(name, Type::String, documentation)
        }
    }

    /// Makes it mandatory.
    pub fn required(self) -> Setting {
        Setting { is_required: true, default: None, ..self }
    }

    /// Gives it a default.
    pub fn default(self, value: &'static str) -> Setting {
        Setting { default: Some(value), ..self }
    }

    /// Removes the default of a choice, so that a plugin can tell whether it was given.
    pub fn without_default(self) -> Setting {
        Setting { default: None, ..self }
    }

    /// Accepts an earlier name for a connector's setting, in a configuration that lacks the present one.
    pub fn formerly(self, name: &'static str) -> Setting {
        Setting { former_name: Some(name), ..self }
    }

    /// Gives a number its minimum.
    pub fn at_least(self, minimum: i64) -> Setting {
        Setting { rule: Rule::AtLeast(minimum), ..self }
    }

    /// Says that the text, or each item of the list, is a regular expression.
    pub fn pattern(self) -> Setting {
        Setting { rule: Rule::Pattern, ..self }
    }

    /// Sets `HIGH`, `MEDIUM` or `LOW`.
    pub fn importance(self, importance: &'static str) -> Setting {
        Setting { importance, ..self }
    }

    pub(crate) fn shown_as(
        self,
        name: &'static str,
        group: &'static str,
        order: i32,
        width: &'static str,
    ) -> Setting {
        Setting { display: Some(Display { name, group, order, width }), ..self }
    }

    pub(crate) fn prefixed(&self, prefix: &str) -> Setting {
        Setting { name: format!("{prefix}{}", self.name), ..self.clone() }
    }

    pub(crate) fn group(&self) -> Option<&'static str> {
        self.display.map(|display| display.group)
    }

    /// Why a value is not acceptable, in Kafka's words.
    pub(crate) fn check(&self, value: Option<&str>) -> Option<String> {
        let Some(value) = value.map(str::trim) else {
            return self.is_required.then(|| {
                format!("Missing required configuration \"{}\" which has no default value.", self.name)
            });
        };
        let number = value.parse::<i64>().ok().filter(|number| match self.kind {
            Type::Short => i16::try_from(*number).is_ok(),
            Type::Int => i32::try_from(*number).is_ok(),
            _ => true,
        });
        let why = match (self.kind, self.rule) {
            (Type::Boolean, _) if !["true", "false"].contains(&&*value.to_lowercase()) => {
                "Expected value to be either true or false".into()
            }
            (Type::Short | Type::Int | Type::Long, _) if number.is_none() => {
                format!("Not a number of type {}", self.kind.name())
            }
            (Type::String | Type::List, _) if self.is_required && value.is_empty() => {
                "String may not be empty".into()
            }
            (_, Rule::AtLeast(minimum)) if number? < minimum => format!("Value must be at least {minimum}"),
            (_, Rule::OneOf(values)) if !values.iter().any(|one| one.eq_ignore_ascii_case(value)) => {
                format!("String must be one of: {}", values.join(", "))
            }
            (Type::List, Rule::Pattern) => items(value).find_map(|item| whole_match(item).err())?.to_string(),
            (_, Rule::Pattern) => whole_match(value).err()?.to_string(),
            _ => return None,
        };
        Some(invalid(&self.name, value, why))
    }

    /// The definition as the REST API reports it.
    pub fn definition(&self) -> Value {
        let documentation = match self.rule {
            Rule::OneOf(values) => format!("{} Values: {}.", self.documentation, values.join(", ")),
            _ => self.documentation.into(),
        };
        json!({
            "name": self.name,
            "type": self.kind.name(),
            "required": self.is_required,
            "default_value": self.default,
            "importance": self.importance,
            "documentation": documentation,
            "group": self.group(),
            "order_in_group": self.display.map_or(-1, |display| display.order),
            "width": self.display.map_or("NONE", |display| display.width),
            "display_name": self.display.map_or(&*self.name, |display| display.name),
            "dependents": [],
        })
    }
}

pub(crate) fn invalid(name: &str, value: &str, why: impl fmt::Display) -> String {
    format!("Invalid value {value} for configuration {name}: {why}")
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// Compiles a regular expression that has to match a whole text.
pub(crate) fn whole_match(pattern: &str) -> Result<Regex> {
    Regex::new(pattern)
        .and_then(|_| RegexBuilder::new(&format!("^(?:{pattern})$")).backtrack_limit(100_000).build())
        .map_err(|e| Error::task(format_args!("Invalid regex: {e}")))
}

/// Values by name. Those that a plugin gets have been validated, have their defaults, and have their references resolved.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Config(pub(crate) BTreeMap<String, String>);

impl<K: Into<String>, V: Into<String>> FromIterator<(K, V)> for Config {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Config {
        Config(pairs.into_iter().map(|(name, value)| (name.into(), value.into())).collect_tree())
    }
}

impl Config {
    /// A value exactly as it was given.
    pub fn given(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// A value without surrounding spaces, unless it is empty.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.given(name).map(str::trim).filter(|value| !value.is_empty())
    }

    /// The same, with an empty text for a missing value.
    pub fn text(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default()
    }

    /// Whether a setting has this value, in any case.
    pub fn is(&self, name: &str, value: &str) -> bool {
        self.text(name).eq_ignore_ascii_case(value)
    }

    /// Whether a setting is `true`.
    pub fn flag(&self, name: &str) -> bool {
        self.is(name, "true")
    }

    /// The comma-separated items of a value.
    pub fn list(&self, name: &str) -> Vec<&str> {
        items(self.text(name)).collect()
    }

    /// A number, if the setting is present.
    pub fn optional<T: FromStr>(&self, name: &str) -> Result<Option<T>> {
        let parse = |text: &str| {
            text.parse().map_err(|_| invalid(name, text, "Not a number in the allowed range").into())
        };
        self.get(name).map(parse).transpose()
    }

    /// A number that is required or has a default.
    pub fn number<T: FromStr>(&self, name: &str) -> Result<T> {
        self.optional(name)?.ok_or_else(|| Error::task(format_args!("{name} has no value")))
    }

    /// A time that is given in milliseconds.
    pub fn millis(&self, name: &str) -> Result<Duration> {
        self.number(name).map(Duration::from_millis)
    }

    /// A list of regular expressions, each of which has to match a whole name.
    pub fn patterns(&self, name: &str) -> Result<Vec<Regex>> {
        self.list(name).into_iter().map(|pattern| whole_match(pattern).map_err(|e| e.within(name))).collect()
    }

    /// All names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (&**name, &**value))
    }

    /// The settings that begin with `prefix`, without it.
    pub fn under(&self, prefix: &str) -> Config {
        self.iter().filter_map(|(name, value)| Some((name.strip_prefix(prefix)?, value))).collect()
    }

    /// Replaces the [former](Setting::formerly) names.
    pub(crate) fn with_current_names(mut self, settings: &[Setting]) -> Config {
        for setting in settings {
            if let Some(former) = setting.former_name
                && (self.get(&setting.name).is_none() || self.get(&setting.name) == self.get(former))
                && let Some(value) = self.0.remove(former)
            {
                self.0.insert(setting.name.clone(), value);
            }
        }
        self
    }

    /// Adds the defaults that are missing.
    pub fn with_defaults(mut self, settings: &[Setting]) -> Config {
        for (name, default) in settings.iter().filter_map(|setting| Some((&setting.name, setting.default?))) {
            self.0.entry(name.clone()).or_insert_with(|| default.into());
        }
        self
    }

    /// Validates the values, and adds the defaults.
    pub fn checked(mut self, settings: &[Setting]) -> Result<Config> {
        self = self.with_current_names(settings);
        match settings.iter().find_map(|setting| setting.check(self.given(&setting.name))) {
            Some(why) => Err(why.into()),
            None => Ok(self.with_defaults(settings)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_name_counts_unless_the_present_one_is_given() {
        let settings = [Setting::new("new", Type::String, "").required().formerly("old")];
        let read =
            |pairs: &[(&str, &str)]| Config::from_iter(pairs.iter().copied()).checked(&settings).unwrap();
        assert_eq!(read(&[("old", "1")]).text("new"), "1");
        assert_eq!(read(&[("old", "1"), ("new", "2")]).text("new"), "2");
    }
}
