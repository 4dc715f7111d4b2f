//! Creates the topics of a source by its `topic.creation.*` settings.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{
    env::Env,
    types::{Mono, TopicName},
};
use ottla_client::Client;

use super::{Attempt, topic_info::look_up};
use crate::{Config, Error, Result, connector::Topics, data::Str, store::topics};

/// How often the topics are looked up again while a task writes.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// The topics that a task has written to.
#[derive(Default)]
pub(super) struct KnownTopics {
    /// For each, the size of a value that is known to fit.
    fitting: BTreeMap<Str, usize>,
    /// What the source sees of them.
    pub(super) shared: Topics,
    look_at: Mono,
}

impl KnownTopics {
    /// Brings the source's view up to date, if that is due. A failure only delays it.
    pub(super) async fn refresh<E: Env>(&mut self, client: &Client<E>) {
        let now = client.env().now();
        if self.look_at <= now {
            self.look_at = now + LOOK_EVERY;
            let names = Vec::from_iter(self.fitting.keys().map(|name| &**name));
            let found = look_up(client, &names).await.unwrap_or_default();
            self.shared.lock().extend(found);
        }
    }

    pub(super) fn contains(&self, topic: &Str) -> bool {
        self.fitting.contains_key(topic)
    }

    /// Returns the topic's `max.message.bytes` if a value of this size is certain to exceed it.
    pub(super) async fn exceeded_limit<E: Env>(
        &mut self,
        client: &Client<E>,
        topic: &str,
        size: usize,
    ) -> Option<usize> {
        const BATCH_HEADER_BYTES: usize = 61;
        let fits = self.fitting.get_mut(&Str::from(topic)).filter(|fits| **fits < size)?;
        let configs = client.topic_configs(topic).await.ok()?;
        let limit: usize =
            configs.iter().find(|config| config.name == "max.message.bytes")?.value.as_ref()?.parse().ok()?;
        *fits = limit.saturating_sub(BATCH_HEADER_BYTES);
        (*fits < size).then_some(limit)
    }

    /// Without settings, the broker creates the topic or refuses it.
    pub(super) async fn prepare<E: Env>(
        &mut self,
        attempt: &Attempt<'_, E>,
        client: &Client<E>,
        topic: &Str,
    ) -> Result<()> {
        let worker = &attempt.worker.config;
        // A transform may have taken the name from the record.
        TopicName::new(topic).map_err(Error::record)?;
        if worker.is_internal(topic) || attempt.config.text("offsets.storage.topic") == &**topic {
            return Err(Error::task(format_args!(
                "a source cannot write to the internal topic {topic}: choose another name"
            )));
        }
        if let Some(settings) =
            settings_of(&attempt.config, topic)?.filter(|_| worker.all.flag("topic.creation.enable"))
        {
            topics::ensure(client, topic, &settings).await?;
        }
        self.fitting.insert(topic.clone(), 0);
        self.look_at = Mono::default();
        Ok(())
    }
}

/// The default settings, with those of the first group that includes the topic.
fn settings_of(config: &Config, topic: &str) -> Result<Option<Config>> {
    let mut settings = config.under("topic.creation.default.");
    for group in config
        .list("topic.creation.groups")
        .iter()
        .map(|alias| config.under(&format!("topic.creation.{alias}.")))
    {
        let matches = |list| {
            Ok::<_, Error>(
                group.patterns(list)?.iter().any(|pattern| pattern.is_match(topic).unwrap_or(false)),
            )
        };
        if matches("include")? && !matches("exclude")? {
            settings.0.extend(group.0);
            break;
        }
    }
    Ok((!settings.0.is_empty()).then_some(settings))
}
