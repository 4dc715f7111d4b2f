//! Shows, changes and resets the offsets of a connector.

use std::collections::BTreeMap;

use ottla_base::{collect::CollectTree, env::Env};
use ottla_client::{ClientError, ErrorCode, producer::ProducerConfig, transaction::TransactionalProducer};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{
    Api,
    reply::{Call, Refusal, Reply, ok},
};
use crate::tasks::instances;
use crate::{
    Config, Connector, Error, Partition,
    secrets::Secrets,
    store::{
        configs::{Entry, Target},
        offsets::Offsets,
    },
    tasks::{group_of, producer_client},
};

#[derive(Deserialize)]
struct Alteration {
    #[serde(default)]
    offsets: Vec<Given>,
}

#[derive(Deserialize)]
struct Given {
    partition: Json,
    /// Null removes it.
    offset: Json,
}

impl Given {
    fn of_sink(&self) -> Result<(Partition, Option<i64>), Refusal> {
        let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), String::from);
        let partition = self.partition["kafka_topic"]
            .as_str()
            .map(String::from)
            .zip(text(&self.partition["kafka_partition"]).parse().ok());
        let partition = partition.ok_or_else(|| Refusal::new(400, "The partition for a sink connector offset must contain the keys 'kafka_topic' and 'kafka_partition'"))?;
        match (&self.offset, text(&self.offset["kafka_offset"])) {
            (Json::Null, _) => Ok((partition, None)),
            (_, offset) if let Ok(offset @ 0..) = offset.parse() => Ok((partition, Some(offset))),
            (_, offset) => Err(Refusal::new(
                400,
                format_args!(
                    "Failed to parse the following Kafka offset value in the provided offsets: '{offset}'. Offset values for sink connectors need to be integers."
                ),
            )),
        }
    }
}

pub(super) fn scrub(value: &mut Json, secrets: &Secrets) {
    match value {
        Json::String(text) => *text = secrets.scrub(text),
        Json::Array(items) => items.iter_mut().for_each(|item| scrub(item, secrets)),
        Json::Object(members) => members.values_mut().for_each(|member| scrub(member, secrets)),
        _ => {}
    }
}

impl<E: Env> Api<E> {
    /// An error of a connector's clients may quote its settings.
    pub(super) fn scrubbed(&self, name: &str, refusal: Refusal) -> Refusal {
        match self.find(name).ok().and_then(|(config, _)| self.worker.resolved(&config).ok()) {
            Some((_, secrets)) => Refusal::new(refusal.status, secrets.scrub(&refusal.message)),
            None => refusal,
        }
    }

    pub(super) async fn offsets(&self, name: &str) -> Reply {
        let (config, secrets) = self.worker.resolved(&self.find(name)?.0)?;
        let mut offsets: Json = if self.worker.connector(&config).is_none_or(Connector::is_source) {
            let entry = |(partition, offset): (String, Json)| json!({"partition": partition.parse::<Json>().ok(), "offset": offset});
            instances::source_offsets(&self.worker, name, &config).await?.into_iter().map(entry).collect()
        } else {
            let (client, _, group) = group_of(&self.worker, name, 0, &config)?;
            let entry = |((topic, index), offset)| json!({"partition": {"kafka_topic": topic, "kafka_partition": index}, "offset": {"kafka_offset": offset}});
            client.committed(&group).await?.into_iter().map(entry).collect()
        };
        scrub(&mut offsets, &secrets);
        ok(json!({"offsets": offsets}))
    }

    /// Without a request's body, all offsets are removed.
    pub(super) async fn alter_offsets(&self, name: &str, call: Option<&Call<'_>>) -> Reply {
        let given = call.map(Call::body::<Alteration>).transpose()?.map(|body| body.offsets);
        if given.as_ref().is_some_and(Vec::is_empty) {
            return Err(Refusal::new(
                400,
                "Partitions / offsets need to be provided for an alter offsets request",
            ));
        }
        let entry = self.stopped(name)?;
        let stored = entry.config.clone().unwrap_or_default();
        let (connector, (config, _)) = (self.connector_of(&stored)?, self.worker.resolved(&stored)?);
        let has_value = |name: &&str| {
            config.get(name).is_some()
                || connector.settings.iter().any(|setting| setting.name == *name && setting.default.is_some())
        };
        if let Some(setting) = connector.offsets_setting.filter(has_value) {
            return Err(Refusal::new(
                400,
                format_args!("This connector stores its offsets where its {setting} says: change them there"),
            ));
        }
        if connector.is_source() {
            let check = |Given { partition, offset }| {
                (connector.check_offset)(&partition, &offset).map(|()| (partition.to_string(), offset))
            };
            let offsets = given
                .map(|all| all.into_iter().map(check).collect())
                .transpose()
                .map_err(|why| Refusal::new(400, why))?;
            self.fence(name, &stored, &entry).await?;
            Box::pin(self.alter_source(name, &config, offsets)).await?;
        } else {
            let offsets: Option<BTreeMap<_, _>> =
                given.map(|all| all.iter().map(Given::of_sink).collect()).transpose()?;
            let notes = self.worker.notes(name);
            for (topic, index) in
                offsets.iter().flat_map(BTreeMap::keys).filter(|_| connector.offsets_setting.is_some())
            {
                notes.set(&format!("{topic}-{index}"), Some(&crate::comparison::AlteredOffset {}));
            }
            Box::pin(self.alter_sink(name, &config, offsets)).await?;
            notes.flush().await?;
            if call.is_none() {
                notes.remove(|_| true).await?;
            }
        }
        ok(
            json!({"message": format!("The offsets for this connector have been {} successfully", if call.is_some() { "altered" } else { "reset" })}),
        )
    }

    fn stopped(&self, name: &str) -> Result<Entry, Refusal> {
        match self.find(name)? {
            (_, entry) if entry.target == Target::Stopped => Ok(entry),
            _ => Err(Refusal::new(
                400,
                format_args!(
                    "Connectors must be in the STOPPED state before their offsets can be modified. This can be done for the specified connector by issuing a 'PUT' request to the '/connectors/{name}/stop' endpoint"
                ),
            )),
        }
    }

    /// It writes with the id of the first task, so a connector that is resumed meanwhile fences it.
    async fn alter_source(
        &self,
        name: &str,
        config: &Config,
        offsets: Option<Offsets>,
    ) -> Result<(), Refusal> {
        let (client, _) = producer_client(&self.worker, name, 0, config)?;
        let mut producer = TransactionalProducer::create(
            client,
            &self.worker.transactional_id(name, 0),
            ProducerConfig::default(),
        )
        .await?;
        self.worker.configs.refresh().await?;
        self.stopped(name)?;
        // Reading them also shows which partitions of the topic have each.
        let mut stored = instances::source_offsets(&self.worker, name, config).await?;
        let survives = self.connector_of(config)?.survives_reset;
        stored.retain(|partition, _| !survives(&partition.parse().unwrap_or_default()));
        let offsets = offsets
            .unwrap_or_else(|| stored.into_keys().map(|partition| (partition, Json::Null)).collect_tree());
        // A reader of the store waits for open transactions, so nothing here may wait for it within this one.
        let mut records = Vec::new();
        for store in self.worker.offset_stores(config).await? {
            for (partition, offset) in &offsets {
                records.extend(match offset {
                    Json::Null => store.tombstones(name, partition).await,
                    offset => vec![store.record(name, partition, offset)],
                });
            }
        }
        producer.begin()?;
        for record in records {
            producer.send(record).await.map_err(Error::from)?;
        }
        Ok(producer.commit().await.map_err(Error::from)?)
    }

    async fn alter_sink(
        &self,
        name: &str,
        config: &Config,
        offsets: Option<BTreeMap<Partition, Option<i64>>>,
    ) -> Result<(), Refusal> {
        let (client, _, group) = group_of(&self.worker, name, 0, config)?;
        // The tasks of a connector that was just stopped may still be leaving the group.
        while client.describe_group(&group).await.is_ok_and(|group| !group.members.is_empty()) {
            self.worker.env.sleep(std::time::Duration::from_millis(200)).await;
        }
        let removed = match offsets {
            None => client.delete_group(&group).await,
            Some(offsets) => {
                let set: BTreeMap<_, _> = offsets
                    .iter()
                    .filter_map(|(partition, offset)| Some((partition.clone(), (*offset)?)))
                    .collect_tree();
                if !set.is_empty() {
                    client.commit_for(&group, &set).await?;
                }
                client
                    .delete_offsets(
                        &group,
                        &offsets
                            .into_keys()
                            .filter(|partition| !set.contains_key(partition))
                            .collect::<Vec<_>>(),
                    )
                    .await
            }
        };
        match removed {
            Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => Ok(()),
            removed => Ok(removed.map_err(|e| Error::from(e).within(format_args!("group {group}")))?),
        }
    }
}
