//! Validates changes of a listener's stores and of cordoned directories before the controller sees them. Only the broker that
//! they are for has the files.

use std::collections::BTreeMap;

use ottla_core::{
    acl::Operation, collect::CollectTree, config::is_listener_store, env::Env, errors::ErrorCode,
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        alter_configs::AlterConfigsRequest, incremental_alter_configs::IncrementalAlterConfigsRequest,
    },
};
use tokio::sync::oneshot;

use super::{BROKER, DELETE};
use crate::{
    broker::Broker,
    handlers::{caller::Caller, request::Request},
};

/// The changes that a request asks for one broker, or for all. `None` deletes a setting.
struct Asked {
    broker: String,
    changes: Vec<(String, Option<String>)>,
    /// Settings that are not named are deleted.
    replaces_all: bool,
    validate_only: bool,
}

/// A request that cannot be decoded is left to its handler.
fn asked(request: &Request) -> Option<Vec<Asked>> {
    let owned = |value: Option<&str>| value.map(str::to_owned);
    if request.key == ApiKey::AlterConfigs {
        let AlterConfigsRequest { resources, validate_only } = request.unguarded().ok()?;
        let all =
            resources.iter().filter(|resource| resource.resource_type == BROKER).map(|resource| Asked {
                broker: resource.resource_name.to_string(),
                changes: resource
                    .configs
                    .iter()
                    .map(|c| (c.name.to_string(), owned(c.value.as_deref())))
                    .collect(),
                replaces_all: true,
                validate_only,
            });
        return Some(all.collect());
    }
    let IncrementalAlterConfigsRequest { resources, validate_only } = request.unguarded().ok()?;
    let all = resources.iter().filter(|resource| resource.resource_type == BROKER).map(|resource| Asked {
        broker: resource.resource_name.to_string(),
        changes: resource
            .configs
            .iter()
            .map(|c| (c.name.to_string(), owned(c.value.as_deref().filter(|_| c.config_operation != DELETE))))
            .collect(),
        replaces_all: false,
        validate_only,
    });
    Some(all.collect())
}

/// Returns why an AlterConfigs or IncrementalAlterConfigs request is refused as a whole.
pub(in crate::handlers) async fn check<E: Env>(
    broker: &Broker<E>,
    caller: &Caller<'_>,
    request: &Request,
) -> Result<(), String> {
    // Others must not make the node read files. The controller denies their request.
    if !caller.may_on_cluster(Operation::AlterConfigs) {
        return Ok(());
    }
    for asked in asked(request).unwrap_or_default() {
        check_cordon(broker, &asked)?;
        let names: Vec<String> = asked
            .changes
            .iter()
            .map(|(name, _)| name)
            .filter(|name| is_listener_store(name))
            .cloned()
            .collect();
        if names.is_empty() {
            continue;
        }
        let detail = names.join(" ");
        check_one(broker, &asked, names).await.inspect_err(|_| {
            if !asked.validate_only {
                caller.changed("Broker", &asked.broker, &detail, ErrorCode::InvalidRequest.code());
            }
        })?;
    }
    Ok(())
}

/// Refuses a path that would protect nothing. One that is cordoned already may belong to a disk that has been removed.
fn check_cordon<E: Env>(broker: &Broker<E>, asked: &Asked) -> Result<(), String> {
    let values = asked
        .changes
        .iter()
        .filter(|(name, _)| name == "cordoned.log.dirs" && asked.broker.parse() == Ok(broker.node.0));
    let settings = broker.settings.latest();
    let is_known = |path: &str| {
        ["", "*"].contains(&path)
            || settings.disks.cordoned.iter().any(|known| known == path)
            || broker.replicas.dirs.iter().any(|dir| dir.is_at(path))
    };
    let mut paths = values.flat_map(|(_, value)| value).flat_map(|value| value.split(',')).map(str::trim);
    paths
        .find(|path| !is_known(path))
        .map_or(Ok(()), |path| Err(format!("cordoned.log.dirs: {path} is not in this broker's log.dirs")))
}

async fn check_one<E: Env>(broker: &Broker<E>, asked: &Asked, names: Vec<String>) -> Result<(), String> {
    if asked.broker.parse() != Ok(broker.node.0) {
        // Deleting needs no files, so it also works while that broker is down.
        let set = asked.changes.iter().find(|(name, value)| value.is_some() && is_listener_store(name));
        return set.map_or(Ok(()), |(name, _)| {
            Err(match &*asked.broker {
                "" => format!(
                    "{name}: Cannot update these configs dynamically for all brokers: name one broker"
                ),
                other => format!("{name}: send the request to broker {other}, which checks its own files"),
            })
        });
    }
    let settings = broker.settings.latest();
    // The settings in force may lag behind a change that was just committed.
    let mut own = match asked.replaces_all {
        true => BTreeMap::new(),
        false => broker.quorum.image().broker_configs(Some(broker.node)).clone(),
    };
    for (name, value) in &asked.changes {
        match value {
            Some(value) => own.insert(name.clone(), value.clone()),
            None => own.remove(name),
        };
    }
    let (config, _) = settings.given.changed([&own]);
    let (security, env, (sender, checked)) =
        (broker.security.clone(), broker.env.clone(), oneshot::channel());
    // A file may be on a slow mount, and opening a PKCS#12 store is slow by design.
    broker.env.spawn_beside("check-stores", async move {
        // The stores of a listener are checked once, however many of its settings change.
        let by_listener: BTreeMap<&str, &String> =
            names.iter().map(|name| (name.rsplit_once(".ssl.").unwrap_or_default().0, name)).collect_tree();
        let check = |name: &&String| {
            security.check_stores(&config, name, &|path| env.read_config_file(path), env.wall())
        };
        let _ = sender.send(by_listener.values().try_for_each(check));
    });
    checked.await.unwrap_or_else(|_| Err("the broker is stopping".into()))?;
    // Naming the same file again changes no metadata, but asks for a reload.
    if !asked.validate_only {
        broker.security.reload_now.notify_one();
    }
    Ok(())
}
