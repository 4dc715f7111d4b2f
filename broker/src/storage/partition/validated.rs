//! Tracks which record fields have their schema ids validated. The log does not use these settings.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use ottla_core::{config::canonical_topic_value, controller::TopicImage};

const SETTINGS: [&str; 2] = ["confluent.key.schema.validation", "confluent.value.schema.validation"];

/// The validation flags for keys and values. They are lock-free because they are read for every produced
/// batch.
#[derive(Default)]
pub(crate) struct ValidatedFields([AtomicBool; 2]);

impl ValidatedFields {
    pub(crate) fn configure(&self, topic: &TopicImage) {
        for (field, name) in self.0.iter().zip(SETTINGS) {
            let value = topic.configs.get(name);
            field.store(value.is_some_and(|value| canonical_topic_value(name, value) == "true"), Relaxed);
        }
    }

    /// Whether keys are validated, and whether values are.
    #[inline]
    pub(crate) fn get(&self) -> [bool; 2] {
        self.0.each_ref().map(|field| field.load(Relaxed))
    }
}
