//! Settings of one listener: `listener.name.<listener>.[<mechanism>.]<key>` overrides `<key>`.

use std::collections::BTreeMap;

use super::{BrokerConfig, Kind, Setting, broker_setting};
use crate::collect::CollectTree;

/// The prefix of a listener's settings.
pub(super) const PREFIX: &str = "listener.name.";

/// The parts of the name of a listener's setting.
pub struct Override<'a> {
    /// The listener's name, followed by a SASL mechanism if the setting has one.
    pub scope: &'a str,
    /// The setting that is overridden.
    pub setting: &'static Setting,
}

impl Override<'_> {
    /// Splits a name, if it is a listener's setting.
    pub fn parse(name: &str) -> Option<Override<'_>> {
        let rest = name.strip_prefix(PREFIX)?;
        rest.match_indices('.').find_map(|(at, _)| {
            Some(Override { scope: &rest[..at], setting: broker_setting(&rest[at + 1..])? })
        })
    }

    /// Whether this is a setting of `scope`. Environment variables cannot distinguish `_`, `-` and `.`, so neither does this.
    pub fn is_for(&self, scope: &str) -> bool {
        let plain = |name: &str| name.replace(['_', '-'], ".").to_lowercase();
        plain(self.scope) == plain(scope)
    }

    /// Whether a listener can have its own value of this setting.
    pub(super) fn has_effect(&self) -> bool {
        let name = self.setting.name;
        let is_per_listener = name.starts_with("ssl.")
            || name.starts_with("sasl.") && !name.starts_with("sasl.mechanism.")
            || matches!(
                name,
                "connections.max.reauth.ms" | "max.connections" | "max.connection.creation.rate"
            );
        is_per_listener && self.setting.effect().is_some()
    }
}

/// The definition of a broker's setting, with or without a listener's prefix.
pub(super) fn definition(name: &str) -> Option<&'static Setting> {
    broker_setting(name).or_else(|| Some(Override::parse(name)?.setting))
}

/// Whether a setting without a prefix names a key store or a trust store, or opens one.
pub(super) fn is_store(name: &str) -> bool {
    name == "ssl.key.password" || name.starts_with("ssl.keystore.") || name.starts_with("ssl.truststore.")
}

/// Whether a name is a setting of one listener's key store or trust store. These can change while a broker runs.
pub fn is_listener_store(name: &str) -> bool {
    Override::parse(name).is_some_and(|found| is_store(found.setting.name))
}

/// The value of a setting as it may be printed. Passwords are hidden, and so are values of an unknown kind.
pub fn printable<'a>(name: &str, value: &'a str) -> &'a str {
    let is_secret =
        definition(name).map_or(name != super::ZOOKEEPER, |setting| setting.kind == Kind::Password);
    if is_secret && !value.is_empty() { "[hidden]" } else { value }
}

impl BrokerConfig {
    /// The settings that are given for exactly this listener, or for `<listener>.<mechanism>`, without their prefix.
    pub fn overrides(&self, scope: &str) -> BTreeMap<&str, &str> {
        let own = |(name, value)| {
            Some((Override::parse(name).filter(|found| found.is_for(scope))?.setting.name, value))
        };
        self.all_given().filter_map(own).collect_tree()
    }
}
