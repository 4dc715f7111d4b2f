//! What becomes of a bad record: it fails the task, is skipped, or goes to the dead-letter topic.

use ottla_base::env::Env;
use ottla_client::{Client, producer::ProducerRecord};

use super::{Attempt, pipeline::Fault};
use crate::{Error, Result, common_settings::DEAD_LETTERS, error::shown, store::topics};

impl<E: Env> Attempt<'_, E> {
    pub(super) fn tolerates(&self) -> bool {
        self.config.is("errors.tolerance", "all")
    }

    pub(super) async fn create_dead_letter_topic(&self, client: &Client<E>) -> Result<()> {
        let Some(topic) = self.config.get(DEAD_LETTERS) else { return Ok(()) };
        let factor = self
            .config
            .get("errors.deadletterqueue.topic.replication.factor")
            .map(|factor| ("replication.factor", factor));
        topics::ensure(client, topic, &factor.into_iter().chain([("partitions", "1")]).collect()).await
    }

    /// Returns the dead letter, if there is a topic for it. `offset` is that of a sink's record.
    ///
    /// # Errors
    /// The fault is not tolerated.
    pub(super) fn tolerate(
        &self,
        fault: Fault,
        original: ProducerRecord,
        offset: Option<i64>,
    ) -> Result<Option<ProducerRecord>> {
        let place = match original.partition.zip(offset) {
            Some((partition, offset)) => {
                format!("the record at offset {offset} of {}-{partition}", original.topic)
            }
            None => format!("a record for {}", original.topic),
        };
        let why = match fault.error {
            Error::Record(why) if self.tolerates() => self.report.scrub(&why),
            Error::Record(why) => {
                return Err(Error::task(format_args!(
                    "{place}: {why}. To go on without such records, set errors.tolerance=all and {DEAD_LETTERS}"
                )));
            }
            error => return Err(error),
        };
        let (name, task, topic) = (&self.spec.name, self.spec.task, self.config.get(DEAD_LETTERS));
        self.report.skipped(
            &topic.map_or("skipped".into(), |topic| format!("sent to {topic}")),
            &format!("{place}: {why}"),
        );
        if self.config.flag("errors.log.enable") {
            let value = original.value.as_ref().filter(|_| self.config.flag("errors.log.include.messages"));
            tracing::warn!(
                value = value.map(|value| shown(&String::from_utf8_lossy(value))),
                "task {name}-{task} skips {place}: {why}"
            );
        }
        let Some(topic) = topic else { return Ok(None) };
        let context = [
            ("topic", Some(original.topic.clone())),
            ("partition", original.partition.map(|index| index.to_string())),
            ("offset", offset.map(|offset| offset.to_string())),
            ("connector.name", Some(name.clone())),
            ("task.id", Some(task.to_string())),
            ("stage", Some(fault.stage.into())),
            ("class.name", Some(fault.class)),
            ("exception.message", Some(why)),
        ];
        let mut letter = ProducerRecord { topic: topic.into(), partition: None, ..original };
        if self.config.flag("errors.deadletterqueue.context.headers.enable") {
            letter.headers.extend(context.into_iter().filter_map(|(name, value)| {
                Some((format!("__connect.errors.{name}").into(), Some(value?.into())))
            }));
        }
        Ok(Some(letter))
    }
}
