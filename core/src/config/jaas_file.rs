//! Turns the JAAS file that `KAFKA_OPTS` names into `sasl.jaas.config` settings, so that nothing else has to know of it.

use ottla_base::jaas::{File, VARIABLE};

use super::BrokerConfig;
use crate::env::{ReadFile, net::split_listener};

const JAAS: &str = "sasl.jaas.config";

impl BrokerConfig {
    /// Sets `listener.name.<listener>.<mechanism>.sasl.jaas.config` where it is not given, and returns these names. As in
    /// Kafka, the file wins over a `sasl.jaas.config` without a mechanism. It is not read if no listener needs it.
    pub(super) fn read_jaas_file(
        &mut self,
        jvm_options: &str,
        files: ReadFile<'_>,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<String>, String> {
        let mut needed = self.sasl_mechanisms();
        needed.retain(|(listener, mechanism)| {
            !self.overrides(&format!("{listener}.{mechanism}")).contains_key(JAAS)
        });
        if needed.is_empty() {
            return Ok(Vec::new());
        }
        let has_fallback = needed
            .iter()
            .all(|(listener, _)| self.given(JAAS).is_some() || self.overrides(listener).contains_key(JAAS));
        let file = match File::named_in(jvm_options, files) {
            Ok(Some(file)) => file,
            Ok(None) => return Ok(Vec::new()),
            Err(why) if has_fallback => {
                warnings.push(format!("{why}; using {JAAS} instead"));
                return Ok(Vec::new());
            }
            Err(why) => return Err(why),
        };
        let mut names = Vec::new();
        for (listener, mechanism) in needed {
            let module = file.server(&listener, &mechanism).filter(|module| !module.options.is_empty());
            let Some(module) = module else { continue };
            let name = format!("listener.name.{listener}.{mechanism}.{JAAS}").to_lowercase();
            if self.given(JAAS).is_some() || self.overrides(&listener).contains_key(JAAS) {
                warnings.push(format!(
                    "the JAAS file in {VARIABLE} overrides {JAAS} for {mechanism} on {listener}: remove one of them, or set {name}"
                ));
            }
            self.set(&name, module.to_setting().expose()).map_err(|e| e.to_string())?;
            names.push(name);
        }
        Ok(names)
    }

    /// Each SASL listener that this node serves or connects to, with each mechanism that it may use there.
    fn sasl_mechanisms(&self) -> Vec<(String, String)> {
        let served = self.list("listeners");
        let served = served.iter().filter_map(|listener| Some((split_listener(listener)?.0, None)));
        let controllers = self.list("controller.listener.names");
        let of_controllers =
            controllers.iter().map(|name| (name.as_str(), self.get("sasl.mechanism.controller.protocol")));
        let inter_broker =
            self.get("inter.broker.listener.name").or(self.get("security.inter.broker.protocol"));
        let of_brokers = inter_broker.map(|name| (name, self.get("sasl.mechanism.inter.broker.protocol")));
        let protocols = self.list("listener.security.protocol.map");
        let has_sasl = |listener: &str| {
            protocols.iter().filter_map(|entry| entry.split_once(':')).any(|(name, protocol)| {
                name.trim().eq_ignore_ascii_case(listener) && protocol.to_uppercase().contains("SASL")
            })
        };
        let mut found = Vec::new();
        for (listener, own) in
            served.chain(of_controllers).chain(of_brokers).filter(|(name, _)| has_sasl(name))
        {
            let enabled = self.overrides(listener).get("sasl.enabled.mechanisms").copied();
            let mechanisms = own.or(enabled).or(self.get("sasl.enabled.mechanisms")).unwrap_or_default();
            found.extend(
                mechanisms
                    .split(',')
                    .map(|mechanism| (listener.to_uppercase(), mechanism.trim().to_uppercase())),
            );
        }
        // GSSAPI is also the default for connections that a node may never make.
        let is_named = self
            .all_given()
            .any(|(name, value)| name.contains("sasl.kerberos.") || value.to_uppercase().contains("GSSAPI"));
        if !is_named && self.all_given().any(|(name, _)| name.ends_with("sasl.enabled.mechanisms")) {
            found.retain(|(_, mechanism)| mechanism != "GSSAPI");
        }
        found.sort();
        found.dedup();
        found
    }
}

#[cfg(test)]
mod tests {
    use super::{super::Read, *};

    const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

    fn read(settings: &str, jaas: Option<&str>) -> Read {
        let listeners = "listeners=A://:1,B://:2,C://:3,D://:4\nsasl.enabled.mechanisms=PLAIN\n\
            listener.security.protocol.map=A:SASL_SSL,B:SASL_PLAINTEXT,C:SASL_SSL,D:SSL\n";
        BrokerConfig::read(
            Some(("f", format!("{listeners}{settings}").as_bytes())),
            [(VARIABLE.to_owned(), "-Djava.security.auth.login.config=jaas".to_owned())],
            &[],
            &|_| jaas.map(Vec::from).ok_or(std::io::ErrorKind::NotFound.into()),
        )
    }

    #[test]
    fn a_setting_wins_over_the_listeners_entry_and_that_over_the_common_one() {
        let jaas = format!("KafkaServer {{ {PLAIN} user_all=x; }}; b.KafkaServer {{ {PLAIN} user_own=x; }};");
        let read = read(&format!("listener.name.c.plain.{JAAS}={PLAIN} user_set=x;"), Some(&jaas));
        assert_eq!((read.mistakes, read.warnings), (vec![], vec![]));
        for (scope, user) in [("a.plain", "user_all"), ("b.plain", "user_own"), ("c.plain", "user_set")] {
            assert!(read.config.overrides(scope)[JAAS].contains(user), "{scope}");
        }
        assert!(read.config.overrides("d.plain").is_empty());
        assert!(read.origins["listener.name.a.plain.sasl.jaas.config"].contains(VARIABLE));
    }

    #[test]
    fn a_missing_file_stops_the_start_only_if_it_is_needed() {
        assert!(read("", None).mistakes[0].starts_with("KAFKA_OPTS: the JAAS file jaas: "));
        for settings in [format!("{JAAS}={PLAIN} user_a=x;"), "listeners=D://:4".to_owned()] {
            assert_eq!(read(&settings, None).mistakes, [""; 0]);
        }
    }
}
