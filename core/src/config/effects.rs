//! The effect of each setting, for `ottla serve --check` and the manual.

use std::collections::BTreeMap;

use super::{BrokerConfig, HONOURED, OTTLA_BROKER, Scope, Setting, print_property};

impl Setting {
    /// The effect in this release, if the setting has one.
    pub fn effect(&self) -> Option<&'static str> {
        let mut all = [Scope::Broker, Scope::Topic, Scope::Group].into_iter().flat_map(Scope::keys);
        all.find(|key| key.setting == *self)?.effect.map(|(_, description)| description)
    }

    /// The unit of the value, if it has one.
    pub fn unit(&self) -> Option<&'static str> {
        if self.name.ends_with(".throttled.rate") || self.name.ends_with(".per.second") {
            return Some("bytes/s");
        }
        let named = ["ms", "seconds", "minutes", "hours", "bytes"]
            .into_iter()
            .find(|unit| self.name.split('.').any(|word| word == *unit));
        named.or(self.name.ends_with(".buffer.size").then_some("bytes"))
    }
}

impl BrokerConfig {
    /// These settings as a file: the defaults in comments, then each given one below its origin and its effect.
    pub fn listed(&self, origins: &BTreeMap<String, String>) -> String {
        let effect = |name: &str| {
            let effect = super::listener::definition(name)
                .and_then(Setting::effect)
                .filter(|_| !self.ignored().any(|idle| idle == name));
            effect.unwrap_or("no effect in this release")
        };
        let names = HONOURED.iter().copied().chain(OTTLA_BROKER.iter().map(|setting| setting.name));
        let default =
            |name| format!("# {name}={}  (default: {})\n", self.get(name).unwrap_or_default(), effect(name));
        let given = |(name, value)| {
            let origin = origins.get(name).map_or("other settings", String::as_str).escape_debug();
            format!(
                "# from {origin}: {}\n{}",
                effect(name),
                print_property(name, super::printable(name, value))
            )
        };
        names
            .filter(|name| self.given(name).is_none())
            .map(default)
            .chain(self.all_given().map(given))
            .collect()
    }
}
