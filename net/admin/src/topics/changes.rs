//! Creates topics, changes their settings and adds partitions.

use ottla_client::{Client, ClientError, Env, ErrorCode};

use super::{
    lookup::{Found, accepted, distinct, gathered, in_words, resource, steps},
    propagation::await_brokers,
    requests::{self, NewTopic, Outcome},
    risks::{self, without_topics},
};
use crate::{
    configuration::entries_of_topics,
    fallback::Subject,
    operation::{Error, Plan, Report, Step},
    settings::{Assessment, Edits, Values},
};

/// What new topics are like.
#[derive(Clone, Debug)]
pub struct Creation {
    /// The number of partitions, or -1 for the broker's default.
    pub partitions: i32,
    /// The replication factor, or -1 for the broker's default.
    pub replicas: i16,
    /// Their own settings.
    pub settings: Edits,
    /// Leaves a topic that exists as it is, instead of failing.
    pub if_not_exists: bool,
}

impl Creation {
    /// The steps, or the first failure with the steps of the other topics.
    fn conclude(&self, names: &[String], outcomes: Vec<Outcome>) -> Result<Vec<Step>, Error> {
        gathered(names.iter().cloned().zip(outcomes).map(|(name, outcome)| match outcome {
            Ok(()) => Ok(Step { verb: "created", name }),
            Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) if self.if_not_exists => {
                Ok(Step { verb: "exists", name })
            }
            Err(ClientError::Broker(ErrorCode::InvalidReplicationFactor, why)) if self.replicas < 0 => {
                let help = "Use --replication-factor, or change default.replication.factor";
                Err(Error::invalid(format!("{why} {help}")))
            }
            Err(error) => Err(Error::from(error)),
        }))
    }
}

/// Plans to create topics. The steps are `created` and `exists`.
///
/// # Errors
/// The cluster would refuse one of them, or does not respond.
pub async fn create<E: Env>(client: &Client<E>, names: &[String], creation: Creation) -> Result<Plan, Error> {
    let names = distinct(names);
    let mut topics = Vec::new();
    for name in &names {
        topics.push(NewTopic {
            name: name.clone(),
            partitions: creation.partitions,
            replicas: creation.replicas,
            settings: creation.settings.pairs(),
        });
    }
    let validated = requests::create(client, &topics, true).await;
    creation.conclude(&names, validated).map_err(|error| error.after(Vec::new()))?;
    let client = client.clone();
    let notes = creation.settings.notes.clone();
    let plan = Plan::new(resource(&names), async move {
        let outcomes = requests::create(&client, &topics, false).await;
        let steps = creation.conclude(&names, outcomes)?;
        await_brokers(&client, &names, 1..=usize::MAX).await;
        Ok(Report { summary: format!("Created {}", in_words(&names)), steps })
    });
    Ok(plan.with_notes(notes))
}

/// Plans to change the settings of topics, and then to raise their number of `partitions`. The steps are `altered`.
///
/// # Errors
/// A topic does not exist, or the cluster would refuse a change or does not respond.
pub async fn alter<E: Env>(
    client: &Client<E>,
    names: &[String],
    edits: &Edits,
    partitions: Option<i32>,
) -> Result<Plan, Error> {
    let found = Found::ask(client, names).await?;
    let mut settings: Vec<(String, Values)> = Vec::new();
    let mut counts: Vec<(String, i32)> = Vec::new();
    for name in &found.names {
        if !edits.values.is_empty() {
            settings.push((name.clone(), edits.values.clone()));
        }
        counts.extend(partitions.map(|count| (name.clone(), count)));
    }
    accepted(&found.names, requests::configure(client, &settings, true).await)?;
    accepted(&found.names, requests::add_partitions(client, &counts, true).await)?;

    let shown = assess(client, &found.names, edits, partitions.is_some()).await?;
    let current = {
        let client = client.clone();
        let found = found.clone();
        let edits = edits.clone();
        async move {
            // A topic that is gone would pass for one whose settings cannot be read.
            found.again(&client).await?;
            assess(&client, &found.names, &edits, partitions.is_some()).await
        }
    };
    let topics = in_words(&found.names);
    let growth = partitions.map(|count| {
        let from = match found.metadata.topics.as_slice() {
            [topic] => format!(" from {}", topic.partitions.len()),
            _ => String::new(),
        };
        format!(
            "this grows {topics}{from} to {count} partitions. A key's new records may go to another partition than its old ones"
        )
    });
    let summary = match partitions {
        Some(count) => format!("Raised the number of partitions of {topics} to {count}"),
        None => edits.summary(),
    };

    let client = client.clone();
    let mut plan = Plan::new(resource(&found.names), async move {
        found.again(&client).await?;
        let names = &found.names;
        let configured = steps("altered", names, requests::configure(&client, &settings, false).await);
        let Some(count) = partitions else { return Ok(Report { summary, steps: configured? }) };
        if let Err(error) = configured {
            let message = format!("no partitions were added, because a setting was not changed: {error}");
            return Err(error.worded(message));
        }
        let done = match steps("altered", names, requests::add_partitions(&client, &counts, false).await) {
            Err(error) if !settings.is_empty() => {
                let message = format!("the settings were changed, but partitions were not added: {error}");
                return Err(error.worded(message));
            }
            result => result?,
        };
        await_brokers(&client, names, count as usize..=usize::MAX).await;
        Ok(Report { summary, steps: done })
    });
    plan.is_irreversible = partitions.is_some();
    Ok(shown.attach_to(edits.described(plan, growth), current))
}

async fn assess<E: Env>(
    client: &Client<E>,
    names: &[String],
    edits: &Edits,
    grows: bool,
) -> Result<Assessment, Error> {
    let keys: Vec<String> = edits.values.keys().cloned().collect();
    let current = entries_of_topics(client, names, &keys, true).await?;
    let mut assessment = Assessment::default();
    if risks::enables_retention(&edits.values) {
        assessment.risks = without_topics(risks::of_retention(client, names).await);
    }
    for name in names {
        for entry in current.get(name).into_iter().flatten() {
            assessment.add(edits, Subject::Topic(name), entry)?;
        }
    }
    if grows {
        assessment.risks.extend(without_topics(risks::of_growth(client, names).await?));
    }
    Ok(assessment)
}
