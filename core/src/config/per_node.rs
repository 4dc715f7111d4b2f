//! Settings whose meaning depends on the node's id, so that all nodes of a cluster can share one file.

use super::BrokerConfig;
use crate::env::net::split_listener;

const ROLES: &str = "process.roles";
const VOTERS: &str = "controller.quorum.voters";
const ADVERTISED: &str = "advertised.listeners";
const ADVERTISED_BY_NODE: &str = "ottla.node.advertised.listeners";

/// Splits an item of the form `id@rest`.
fn split_id(item: &str) -> Option<(i64, &str)> {
    let (id, rest) = item.split_once('@')?;
    Some((id.parse().ok()?, rest))
}

impl BrokerConfig {
    pub(super) fn has_automatic_roles(&self) -> bool {
        self.list(ROLES).iter().any(|role| role == "auto")
    }

    /// Replaces `process.roles=auto` with this node's roles. A node that is only a broker drops its controller listener.
    pub(super) fn resolve_roles(&mut self) -> Result<(), String> {
        if !self.has_automatic_roles() {
            return Ok(());
        }
        let (roles, voters, node) = (self.list(ROLES), self.list(VOTERS), self.number("node.id"));
        // Also after a mistake, so that later checks do not report its consequences.
        self.0.insert(ROLES.into(), "broker,controller".into());
        if 1 < roles.len() {
            return Err(format!("{ROLES}: auto cannot be combined with other roles: remove them"));
        }
        if voters.is_empty() {
            return Err(format!("{ROLES}: auto needs {VOTERS}: list the voters as ID@HOST:PORT"));
        }
        if voters.iter().filter_map(|voter| split_id(voter)).any(|(id, _)| id == node) {
            return Ok(());
        }
        self.0.insert(ROLES.into(), "broker".into());
        let names = self.list("controller.listener.names");
        for setting in ["listeners", ADVERTISED] {
            let mut listeners = self.list(setting);
            listeners.retain(|listener| {
                let own = split_listener(listener).map_or("", |(name, _)| name);
                !names.iter().any(|name| name.eq_ignore_ascii_case(own))
            });
            if let Some(given) = self.0.get_mut(setting) {
                *given = listeners.join(",");
            }
        }
        Ok(())
    }

    /// Appends this broker's entries of `ottla.node.advertised.listeners` to `advertised.listeners`.
    pub(super) fn resolve_advertised(&mut self) -> Result<(), String> {
        let (entries, node) = (self.list(ADVERTISED_BY_NODE), self.number("node.id"));
        if entries.is_empty() || self.list(ROLES) == ["controller"] {
            return Ok(());
        }
        let (mut advertised, mut has_entry) = (self.list(ADVERTISED), false);
        for entry in &entries {
            let (id, listener, name) = split_id(entry)
                .and_then(|(id, listener)| Some((id, listener, split_listener(listener)?.0)))
                .ok_or_else(|| {
                    format!("{ADVERTISED_BY_NODE}: '{entry}' is not of the form ID@NAME://host:port")
                })?;
            if id != node {
                continue;
            }
            let is_same =
                |other: &String| split_listener(other).is_some_and(|(own, _)| own.eq_ignore_ascii_case(name));
            if advertised.iter().any(is_same) {
                return Err(format!(
                    "{ADVERTISED_BY_NODE}: node {node} would advertise two addresses for {name}: remove one, here \
                     or in {ADVERTISED}"
                ));
            }
            advertised.push(listener.to_owned());
            has_entry = true;
        }
        if !has_entry {
            return Err(format!(
                "{ADVERTISED_BY_NODE}: node {node} has no entry: add {node}@NAME://host:port"
            ));
        }
        self.0.insert(ADVERTISED.into(), advertised.join(","));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{BrokerConfig, Read};

    const SHARED: &str = "process.roles=auto\n\
        controller.quorum.voters=0@a:9093,1@b:9093,10@c:9093\n\
        listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n\
        advertised.listeners=PLAINTEXT://x:9092,controller://x:9093\n";

    fn read(flags: &[&str]) -> Read {
        let flags: Vec<String> = flags.iter().map(|flag| (*flag).to_owned()).collect();
        let file = Some(("f", SHARED.as_bytes()));
        BrokerConfig::read(file, [], &flags, &|_| Err(std::io::ErrorKind::Unsupported.into()))
    }

    #[test]
    fn only_the_voters_are_controllers() {
        let values = |id: &str| {
            let Read { config, mistakes, .. } = read(&[id]);
            assert!(mistakes.is_empty(), "{mistakes:?}");
            ["process.roles", "listeners", "advertised.listeners"].map(|name| config.list(name).join(","))
        };
        assert_eq!(values("node.id=0")[..2], ["broker,controller", "PLAINTEXT://:9092,CONTROLLER://:9093"]);
        assert_eq!(values("node.id=100"), ["broker", "PLAINTEXT://:9092", "PLAINTEXT://x:9092"]);
    }

    #[test]
    fn a_broker_advertises_its_own_entries() {
        let entries = "ottla.node.advertised.listeners=3@OUT://d:1,4@OUT://e:1";
        let advertised = read(&["node.id=4", entries]).config.list("advertised.listeners");
        assert_eq!(advertised, ["PLAINTEXT://x:9092", "OUT://e:1"]);
    }

    #[test]
    fn mistakes_are_explained() {
        for (flag, expected) in [
            ("process.roles=auto,broker", "cannot be combined"),
            ("controller.quorum.voters=", "auto needs controller.quorum.voters"),
            ("ottla.node.advertised.listeners=0@OUT://d:1", "node 1 has no entry"),
            ("ottla.node.advertised.listeners=OUT://d:1", "is not of the form"),
            ("ottla.node.advertised.listeners=1@plaintext://d:1", "two addresses"),
        ] {
            let mistakes = read(&["node.id=1", flag]).mistakes;
            assert!(mistakes.len() == 1 && mistakes[0].contains(expected), "{flag}: {mistakes:?}");
        }
    }
}
