//! Creates the topics of a source by its `topic.creation.*` settings.

use std::collections::BTreeSet;

use ottla_base::{env::Env, types::TopicName};
use ottla_client::Client;

use super::Attempt;
use crate::{Config, Error, Result, data::Str, store::topics};

/// The topics that a task has written to.
#[derive(Default)]
pub(super) struct KnownTopics(BTreeSet<Str>);

impl KnownTopics {
    pub(super) fn contains(&self, topic: &Str) -> bool {
        self.0.contains(topic)
    }

    /// Without settings, the broker creates the topic or refuses it.
    pub(super) async fn prepare<E: Env>(
        &mut self,
        attempt: &Attempt<'_, E>,
        client: &Client<E>,
        topic: &Str,
    ) -> Result<()> {
        let worker = &attempt.worker.config;
        TopicName::new(topic)?;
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
        self.0.insert(topic.clone());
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
