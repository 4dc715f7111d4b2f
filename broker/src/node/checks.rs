//! Whether the settings of a node fit together. Nothing is opened, and all mistakes are told at once.

use ottla_core::{config::BrokerConfig, group::consumer::Migration};

use crate::{
    common::{StartError, error::Mistakes, topology::Topology},
    links::credentials,
    node::{
        directory::{check_alone, check_path},
        survey::{Configured, configured},
    },
    server::listener::http_address,
};

/// Returns the node's place and its log directories. `is_new` tells whether a directory has yet to be formatted: more is
/// checked then.
///
/// # Errors
/// A line for each mistake.
pub(crate) fn check(
    config: &BrokerConfig,
    is_new: &dyn Fn(&str) -> bool,
) -> Result<(Topology, Vec<Configured>), StartError> {
    let mut mistakes = Mistakes::default();
    let topology = Topology::read(config, &mut mistakes);
    mistakes.take(http_address(config));
    if let Some(topology) = topology.as_ref().filter(|topology| topology.is_broker) {
        let ports: Vec<u16> = topology.listeners.iter().map(|listener| listener.port).collect();
        mistakes.take(topology.endpoints(config, &ports));
    }
    let dirs = mistakes.take(configured(config));
    let names = || dirs.iter().flatten().map(|dir| &dir.name);
    for new in names().filter(|dir| is_new(dir)) {
        mistakes.take(check_path(new));
    }
    if let Some(first) = names().next().filter(|_| names().all(|dir| is_new(dir))) {
        mistakes.take(topology.as_ref().map_or(Ok(()), |topology| check_alone(config, topology, first)));
    }
    mistakes.take(check_groups(config));
    mistakes.take(credentials::check_secrets(config).map_err(StartError::Refused));
    if topology.as_ref().is_some_and(|topology| !topology.is_standalone) {
        mistakes.take(check_session(config));
    }
    mistakes.end()?;
    Ok(topology.zip(dirs).expect("nothing was wrong"))
}

/// The session of groups of the consumer protocol lies between its bounds, and there is such a policy of migration.
fn check_groups(config: &BrokerConfig) -> Result<(), StartError> {
    let policy = config.get("group.consumer.migration.policy").unwrap_or_default();
    if Migration::of(policy).is_none() {
        return Err(StartError::Refused(format!(
            "group.consumer.migration.policy: '{policy}' is invalid: use bidirectional, upgrade, downgrade \
             or disabled"
        )));
    }
    let [min, max, session] = ["min.session", "max.session", "session"]
        .map(|name| config.number(&format!("group.consumer.{name}.timeout.ms")));
    if (min..=max).contains(&session) {
        return Ok(());
    }
    Err(StartError::Refused(format!(
        "group.consumer.session.timeout.ms: {session} is not between group.consumer.min.session.timeout.ms, {min}, \
         and group.consumer.max.session.timeout.ms, {max}: change one of them"
    )))
}

/// In a cluster, a broker whose heartbeats are rarer than its session lasts is fenced again and again.
fn check_session(config: &BrokerConfig) -> Result<(), StartError> {
    let [session, interval] =
        ["broker.session.timeout.ms", "broker.heartbeat.interval.ms"].map(|name| config.number(name));
    if interval < session {
        return Ok(());
    }
    Err(StartError::Refused(format!(
        "broker.session.timeout.ms: {session} is not above broker.heartbeat.interval.ms, {interval}: \
         brokers would lose their partitions between two heartbeats. Set the timeout to several times the \
         interval"
    )))
}
