//! Builds the catalog of a restore point from the metadata and the schema registry's topic.

use std::collections::BTreeMap;

use ottla_client::batches::visible;
use ottla_core::{
    collect::CollectTree,
    config::{BrokerConfig, has_effect},
    types::NodeId,
};
use ottla_core::{
    config::{Kind, keys::Scope},
    controller::{
        Image,
        records::{Record, StoreRecord},
    },
    env::Env,
    limits::DECOMPRESSED_SIZE_MAX_BYTES,
    record::{
        batch::{batches, records},
        compression::decompress,
    },
    types::Offset,
};

use super::point::{Catalog, SchemaRecord};
use crate::{
    controller::Common,
    schema_ids::source::{Leader, Source},
};

/// The beginnings of the names of settings that decide about data, access and what clients may do, and not about one machine.
const KEPT_SETTINGS: &[&str] = &[
    "allow.everyone.",
    "authorizer.",
    "auto.create.",
    "auto.leader.",
    "connections.max.",
    "controller.quota.",
    "default.replication.",
    "delete.topic.",
    "errors.deadletterqueue.",
    "fetch.max.bytes",
    "group.",
    "log.cleaner.enable",
    "max.decompressed.",
    "max.request.",
    "num.partitions",
    "offset.metadata.",
    "offsets.retention.",
    "ottla.balancer.enable",
    "ottla.demotion.",
    "ottla.groups.",
    "ottla.remote.backup.",
    "ottla.remote.upload.",
    "ottla.validate.",
    "producer.id.",
    "quota.",
    "replica.lag.",
    "replica.selector.",
    "schema.registry.compatibility.",
    "schema.registry.topic",
    "socket.request.",
    "super.users",
    "transaction.max.",
    "transaction.partition.",
    "transaction.two.",
    "transactional.id.",
];

/// The records of the registry's topic, which is read again only when it has changed.
#[derive(Default)]
pub(super) struct Schemas {
    /// The leader and the end of the log that `records` come from.
    read_at: Option<(Leader, Offset)>,
    topic: String,
    records: Vec<SchemaRecord>,
}

impl Schemas {
    /// Returns whether anything has changed.
    pub(super) async fn refresh<E: Env>(&mut self, common: &Common<E>) -> Result<bool, String> {
        let source = Source::find(common)?;
        let Some(leader) = source.leader else { return Ok(std::mem::take(self).read_at.is_some()) };
        let end = source.end(common, leader).await?;
        if self.read_at == Some((leader, end)) {
            return Ok(false);
        }
        let records = latest_records(common, &source, leader, end).await?;
        *self = Schemas { read_at: Some((leader, end)), topic: source.topic.to_string(), records };
        Ok(true)
    }
}

async fn latest_records<E: Env>(
    common: &Common<E>,
    source: &Source,
    leader: Leader,
    end: Offset,
) -> Result<Vec<SchemaRecord>, String> {
    let (mut latest, mut position) = (BTreeMap::new(), Offset(0));
    while position < end {
        let chunk = source.read(common, leader, position).await?;
        position = position.max(chunk.log_start);
        let next = batches(&chunk.records).last().map_or(position, |(_, batch)| batch.last_offset() + 1);
        if next <= position && position < end {
            return Err(source.unreadable(format_args!("nothing follows offset {position}")));
        }
        for (batch, _) in visible(&chunk.records, chunk.aborted) {
            let corrupt =
                || source.unreadable(format_args!("the batch at offset {} is corrupt", batch.base_offset()));
            let codec = batch.codec().filter(|_| batch.is_intact()).ok_or_else(corrupt)?;
            let plain =
                decompress(codec, batch.payload(), DECOMPRESSED_SIZE_MAX_BYTES).map_err(|_| corrupt())?;
            for record in records(&plain) {
                let offset = batch.base_offset() + record.offset_delta;
                if let Some(key) = record.key.filter(|_| position <= offset) {
                    let stored = (offset, record.value.map(<[u8]>::to_vec), batch.max_timestamp());
                    latest.insert(key.to_vec(), stored);
                }
            }
        }
        position = position.max(next);
        common.env.yield_now().await;
    }
    let mut latest: Vec<_> = latest.into_iter().collect();
    latest.sort_unstable_by_key(|(_, (offset, ..))| *offset);
    Ok(latest
        .into_iter()
        .map(|(key, (_, value, timestamp))| SchemaRecord { key, value, timestamp })
        .collect())
}

/// Leaves out what a new cluster must not use, and every secret that is stored in the clear.
pub(super) fn build(image: &Image, schemas: &Schemas, config: &BrokerConfig, voters: &[NodeId]) -> Catalog {
    let mut catalog = Catalog {
        controllers: voters.iter().filter(|node| image.broker(**node).is_none()).map(|node| node.0).collect(),
        brokers: image.brokers().map(|broker| broker.node.0).collect(),
        settings: settings(config),
        links: image.links().all().keys().cloned().collect(),
        schemas_topic: schemas.topic.clone(),
        schemas: schemas.records.clone(),
        ..Catalog::default()
    };
    for record in image.snapshot() {
        match &record {
            Record::RegisterBroker(_) | Record::Link(_) | Record::Health(_) => {}
            Record::Store(store) if !store.is_backed_up() => {}
            // A later release has added this field, and it may hold only for this cluster.
            Record::Config(config) if config.resource_type == StoreRecord::RESOURCE => {}
            Record::Config(config) if is_password(&config.name) => {
                catalog.passwords.push(config.name.clone())
            }
            _ => catalog.metadata.push(record.encode()),
        }
    }
    // Positions that were stored before a switch name the source's topics.
    catalog.metadata.extend(image.links().origins().map(|record| record.encode()));
    catalog
}

/// Whether a setting holds a password, also with the prefix of a listener.
fn is_password(name: &str) -> bool {
    let mut passwords = Scope::Broker.keys().filter(|key| key.setting.kind == Kind::Password);
    passwords.any(|key| name.ends_with(key.setting.name))
}

/// The defaults of topics, each under the name that can change at run time, and the given settings of [`KEPT_SETTINGS`].
fn settings(config: &BrokerConfig) -> BTreeMap<String, String> {
    let is_kept = |name: &str| {
        KEPT_SETTINGS.iter().any(|prefix| name.starts_with(prefix)) && has_effect(name) && !is_password(name)
    };
    let kept = config
        .all_given()
        .filter(|(name, _)| is_kept(name))
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    let defaults = Scope::Topic.keys().filter_map(|key| {
        let (value, source) = config.topic_default(&key.setting);
        config.given(source?)?;
        Some((key.setting.synonyms[0].to_owned(), value))
    });
    kept.chain(defaults).collect_tree()
}

#[cfg(test)]
mod tests {
    use ottla_core::controller::records::Config;

    use super::*;

    #[test]
    fn passwords_stay_out_of_the_bucket() {
        let mut image = Image::default();
        let password = "listener.name.secure.ssl.keystore.password";
        for name in [password, "log.retention.ms"] {
            let (resource, name, value) = (String::new(), name.to_owned(), Some("12345".to_owned()));
            image.replay(&Record::Config(Config { resource_type: 4, resource, name, value }));
        }
        let catalog = build(&image, &Schemas::default(), &BrokerConfig::default(), &[]);
        assert_eq!(catalog.passwords, [password]);
        let names: Vec<_> = (catalog.image().unwrap().snapshot().into_iter())
            .filter_map(|record| if let Record::Config(config) = record { Some(config.name) } else { None })
            .collect();
        assert_eq!(names, ["log.retention.ms"]);
    }
}
