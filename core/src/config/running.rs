//! Settings of a broker that change while it runs.

use std::collections::BTreeMap;

use super::{
    ALL_TOPICS, BrokerConfig, ConfigError, Scope, broker_setting,
    listener::{definition, is_listener_store, is_store},
};

/// Whether a setting of a broker may change while it runs.
pub fn changes_at_run_time(name: &str) -> bool {
    if is_listener_store(name) {
        return true;
    }
    // The other settings of TLS and SASL would be ignored until a restart, so only those without any effect may change.
    if let Some(setting) =
        definition(name).filter(|own| own.name.starts_with("ssl.") || own.name.starts_with("sasl."))
    {
        return setting.dynamic && setting.effect().is_none();
    }
    let name = super::Override::parse(name)
        .filter(|found| found.has_effect())
        .map_or(name, |found| found.setting.name);
    let is_read_at_start = Scope::Broker.key(name).is_some_and(|key| key.is_read_at_start);
    broker_setting(name).is_some_and(|setting| setting.dynamic) && !is_read_at_start
        || super::share::DYNAMIC_BOUNDS.contains(&name)
}

/// Whether a dynamic setting of a broker is part of the settings of its partitions: it is a default of topics, or decides which
/// of them are uploaded.
pub fn is_inherited_by_topics(name: &str) -> bool {
    name == ALL_TOPICS || Scope::Topic.keys().any(|key| key.setting.synonyms.contains(&name))
}

/// Checks a value for a broker that runs.
///
/// # Errors
/// There is no such setting, it is read at the start, or it cannot have that value.
pub fn check_running(name: &str, value: &str) -> Result<(), ConfigError> {
    let own = definition(name).map_or(name, |setting| setting.name);
    if matches!(own, "max.connections" | "max.connections.per.ip" | "max.connection.creation.rate")
        && value.trim() == "0"
    {
        let why = "0 would block all connections, including the one needed to undo it: use 1 or more";
        return Err(ConfigError { name: name.into(), why: why.into() });
    }
    let mut alone = BrokerConfig::default();
    alone.set(name, value)?;
    if let Some(why) = alone.unprotected().pop() {
        let why = why.strip_prefix(&format!("{name}: ")).unwrap_or(&why).to_owned();
        return Err(ConfigError { name: name.into(), why });
    }
    if is_store(name) {
        let why = "Cannot update these configs dynamically for all listeners: put listener.name.LISTENER. before the name";
        return Err(ConfigError { name: name.into(), why: why.into() });
    }
    if !changes_at_run_time(name) {
        let in_ms = name
            .rsplit_once('.')
            .filter(|(_, unit)| matches!(*unit, "hours" | "minutes"))
            .map(|(stem, _)| format!("{stem}.ms"));
        if let Some(other) = in_ms.filter(|other| changes_at_run_time(other)) {
            let why = format!("Cannot update these configs dynamically: set {other} instead");
            return Err(ConfigError { name: name.into(), why });
        }
        let why = "Cannot update these configs dynamically: set it in the broker's settings file and \
             restart the broker";
        return Err(ConfigError { name: name.into(), why: why.into() });
    }
    Ok(())
}

impl BrokerConfig {
    /// Returns these settings with those that were given at run time: the later ones win; and a sentence for each that this release
    /// does not take.
    pub fn changed<'a>(
        &self,
        later: impl IntoIterator<Item = &'a BTreeMap<String, String>>,
    ) -> (BrokerConfig, Vec<String>) {
        let (mut changed, mut mistakes) = (self.clone(), Vec::new());
        for (name, value) in later.into_iter().flatten() {
            match check_running(name, value) {
                // This also replaces a listener's setting that the file spells differently.
                Ok(()) => drop(changed.set(name, value.trim())),
                Err(mistake) => mistakes.push(mistake.to_string()),
            }
        }
        (changed, mistakes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_given_at_run_time_wins_and_what_is_unknown_is_told() {
        let mut file = BrokerConfig::default();
        file.set("log.retention.hours", "2").expect("it is legal");
        let pairs = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let all: BTreeMap<_, _> = pairs(&[("log.retention.ms", "5000"), ("log.segment.bytes", "2000000")]);
        let own = pairs(&[("log.retention.ms", "7000"), ("broker.rack", "a"), ("log.roll.ms", "x")]);
        let (changed, mistakes) = file.changed([&all, &own]);
        assert_eq!(changed.log_config(&BTreeMap::new()).retention_ms, Some(7_000));
        assert_eq!(changed.number("log.segment.bytes"), 2_000_000);
        assert_eq!(mistakes.len(), 2, "{mistakes:?}");
        assert_eq!(file.log_config(&BTreeMap::new()).retention_ms, Some(7_200_000));
    }

    #[test]
    fn only_stores_and_security_settings_without_effect_change() {
        for (name, value, is_accepted) in [
            ("listener.name.a.ssl.keystore.location", "a.jks", true),
            ("listener.name.a.ssl.truststore.password", "secret", true),
            ("sasl.kerberos.min.time.before.relogin", "1", true),
            ("listener.name.a.sasl.kerberos.principal.to.local.rules", "DEFAULT", false),
            ("ssl.keystore.location", "a.jks", false),
            ("listener.name.a.ssl.client.auth", "required", false),
            ("listener.name.a.plain.sasl.jaas.config", "a", false),
            ("ssl.engine.factory.class", "a.B", false),
        ] {
            assert_eq!(check_running(name, value).is_ok(), is_accepted, "{name}");
        }
    }

    #[test]
    fn what_could_not_be_taken_back_is_refused() {
        for (name, value) in [
            ("max.connections", "0"),
            ("max.connections.per.ip", " 0 "),
            ("max.connection.creation.rate", "0"),
            ("leader.replication.throttled.rate", "-5"),
            ("log.cleaner.min.cleanable.ratio", "1.5"),
            ("log.roll.ms", "-1"),
        ] {
            assert!(check_running(name, value).is_err(), "{name}");
        }
        assert_eq!(check_running("max.connections", "1"), Ok(()));
    }
}
