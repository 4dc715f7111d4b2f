//! Looks up the topics that an operation names, and explains what fails for one of them.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{
    Client, ClientError, Env, ErrorCode, Uuid, check,
    messages::{ApiKey, generated::metadata::MetadataResponse},
};
use ottla_core::types::is_internal;

use super::requests::{Outcome, about};
use crate::{
    operation::{Error, Step},
    words::counted,
};

/// The topics of an operation, as they were when it was planned.
#[derive(Clone)]
pub(super) struct Found {
    /// Without repetitions.
    pub(super) names: Vec<String>,
    pub(super) metadata: MetadataResponse,
}

impl Found {
    /// Fails if a topic does not exist. One that the user may not describe passes, and the change itself decides.
    pub(super) async fn ask<E: Env>(client: &Client<E>, names: &[String]) -> Result<Found, Error> {
        let names = distinct(names);
        let request = about(&names);
        let metadata: MetadataResponse = client.call(ApiKey::Metadata, &request).await?;
        for topic in &metadata.topics {
            let code = ErrorCode::from_code(topic.error_code);
            if matches!(code, ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException) {
                let name = topic.name.as_deref().unwrap_or_default();
                check(topic.error_code, None).map_err(|error| explained(name, error))?;
            }
        }
        Ok(Found { names, metadata })
    }

    /// The names with their ids, which are zero if they are not known.
    pub(super) fn ids(&self) -> Vec<(String, Uuid)> {
        let mut ids = BTreeMap::new();
        for topic in &self.metadata.topics {
            ids.insert(topic.name.as_deref().unwrap_or_default(), topic.topic_id);
        }
        let id = |name: &str| ids.get(name).copied().unwrap_or(Uuid::ZERO);
        self.names.iter().map(|name| (name.clone(), id(name))).collect()
    }

    /// Looks again, and fails if a name belongs to another topic by now.
    pub(super) async fn again<E: Env>(&self, client: &Client<E>) -> Result<Found, Error> {
        let current = Found::ask(client, &self.names).await?;
        for ((name, before), (_, after)) in self.ids().into_iter().zip(current.ids()) {
            if before != after && before != Uuid::ZERO && after != Uuid::ZERO {
                return Err(Error::stale(format!("{name} was deleted and created again")));
            }
        }
        Ok(current)
    }
}

/// The names in their order, each once.
pub(super) fn distinct(names: &[String]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    names.iter().filter(|name| seen.insert(name.as_str())).cloned().collect()
}

/// The topics in the form of the audit log.
pub(super) fn resource(names: &[String]) -> String {
    format!("Topic:{}", names.join(","))
}

/// The topics in a sentence.
pub(super) fn in_words(names: &[String]) -> String {
    match names {
        [name] => format!("the topic {name}"),
        _ => counted(names.len(), "topic"),
    }
}

/// Names a topic that does not exist, or cannot.
pub fn missing(name: &str, error: ClientError) -> String {
    match error {
        ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _) => {
            format!("there is no topic {name}: see `ottla topic list`")
        }
        // Brokers refuse changes of their own topics with the same code.
        ClientError::Broker(ErrorCode::InvalidTopicException, _) if !is_internal(name) => format!(
            "'{name}' is not a valid topic name: use letters, digits, '.', '_' and '-', at most 249 characters"
        ),
        ClientError::Broker(ErrorCode::CorruptMessage, _) => format!(
            "{error}: {name} has damaged data. If another replica is in sync, the broker rebuilds this one \
             from it: try again in a few minutes. Otherwise see the broker's log"
        ),
        error => error.to_string(),
    }
}

/// The failure of a change, in the words of [`missing`].
pub(super) fn explained(name: &str, error: ClientError) -> Error {
    if matches!(error, ClientError::Broker(ErrorCode::UnknownTopicId, _)) {
        return Error::missing(format!("the topic {name} was deleted in the meantime"));
    }
    Error::from(error.clone()).worded(missing(name, error))
}

/// A step for each topic that has succeeded. If any has failed, they are part of the first one's error.
pub(super) fn steps(
    verb: &'static str,
    names: &[String],
    outcomes: Vec<Outcome>,
) -> Result<Vec<Step>, Error> {
    gathered(names.iter().zip(outcomes).map(|(name, outcome)| match outcome {
        Ok(()) => Ok(Step { verb, name: name.clone() }),
        Err(error) => Err(explained(name, error)),
    }))
}

/// The steps, or the first failure with all the steps.
pub(super) fn gathered(results: impl Iterator<Item = Result<Step, Error>>) -> Result<Vec<Step>, Error> {
    let mut steps = Vec::new();
    let mut failure: Option<Error> = None;
    for result in results {
        match result {
            Ok(step) => steps.push(step),
            Err(error) => failure = failure.or(Some(error)),
        }
    }
    match failure {
        Some(error) => Err(error.after(steps)),
        None => Ok(steps),
    }
}

/// The first refusal of a validation.
pub(super) fn accepted(names: &[String], outcomes: Vec<Outcome>) -> Result<(), Error> {
    names.iter().zip(outcomes).try_for_each(|(name, outcome)| outcome.map_err(|error| explained(name, error)))
}
