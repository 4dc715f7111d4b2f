//! Validation of schema ids, for topics with `confluent.key.schema.validation` or `confluent.value.schema.validation`.
//!
//! The broker reads the schema registry's topic itself, so it needs no running registry, and it parses no schema. It reads in
//! *rounds*, each of which catches up with the end of that topic. Only produced batches start rounds, and all that wait share
//! the next one. An id is rejected only after a round that began after its batch had arrived.

mod catalog;
mod follower;
mod guid;
mod id;
mod records;
pub(crate) mod source;
mod validator;

use std::{sync::Arc, time::Duration};

use ottla_core::{
    config::{BrokerConfig, canonical_topic_value, keys::CONFLUENT_TOPIC},
    controller::{self, refuse},
    env::{Env, until},
    errors::ErrorCode,
    types::Mono,
};
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;

pub(crate) use self::validator::{Lookup, Rejection, Verdict};
use self::{
    follower::{Follower, Snapshot},
    id::Field,
    validator::Validator,
};
use crate::{common::metrics::Refusal, controller::Common};

/// A batch starts a round in the background if the ids are older than this.
const REFRESH_AFTER: Duration = Duration::from_secs(1);
/// Older ids are not used. This bounds how long a deleted schema is accepted.
const AGE_MAX: Duration = Duration::from_secs(10);
/// How long a request waits for a round.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The pause after a round, which bounds the work that unregistered ids can cause.
const ROUND_PAUSE: Duration = Duration::from_millis(5);

/// Refuses a topic's setting that turns validation on, if a node with this configuration cannot validate.
pub(crate) fn check_setting(
    config: &BrokerConfig,
    topic: &str,
    name: &str,
    value: &str,
) -> Result<(), controller::Refusal> {
    if CONFLUENT_TOPIC.iter().any(|setting| setting.name == name)
        && canonical_topic_value(name, value) == "true"
    {
        if config.get("schema.registry.topic") == Some(topic) {
            return refuse(
                ErrorCode::InvalidConfig,
                format!("{name}: {topic} stores the schemas, and its own records have no schema id."),
            );
        }
        source::check_registry(config)
            .or_else(|why| refuse(ErrorCode::InvalidConfig, format!("{name}: {why}.")))?;
    }
    Ok(())
}

/// The schedule of rounds.
#[derive(Default)]
struct Rounds {
    /// The number of the latest round that has begun.
    begun: u64,
    /// No background round begins before this time.
    refresh_at: Mono,
    /// A request waits for the next round.
    is_awaited: bool,
    /// The follower, while no task runs rounds with it.
    idle: Option<Follower>,
}

/// The registered schema ids, as far as this broker has read them.
pub(crate) struct SchemaIds<E: Env> {
    common: Common<E>,
    snapshot: RwLock<Snapshot>,
    rounds: Mutex<Rounds>,
    /// The number and outcome of the latest round that was awaited.
    finished: watch::Sender<(u64, Lookup)>,
}

impl<E: Env> SchemaIds<E> {
    pub(crate) fn new(common: &Common<E>) -> Arc<SchemaIds<E>> {
        Arc::new(SchemaIds {
            common: common.clone(),
            snapshot: RwLock::default(),
            rounds: Mutex::new(Rounds { idle: Some(Follower::default()), ..Rounds::default() }),
            finished: watch::Sender::new((0, Ok(()))),
        })
    }

    /// Returns the validator for one batch of a topic, which checks its keys, its values or both.
    pub(crate) fn validator<'a>(
        self: &Arc<Self>,
        topic: &'a str,
        [keys, values]: [bool; 2],
        now: Mono,
    ) -> Validator<'a> {
        let snapshot = self.snapshot.read();
        let age = snapshot.current_at.map_or(Duration::MAX, |at| now.since(at));
        let mut validator = Validator::new(topic, age < AGE_MAX);
        for (field, is_on) in [(Field::Key, keys), (Field::Value, values)] {
            if is_on {
                validator.require(field, snapshot.catalog.subject_of(topic, field));
            }
        }
        drop(snapshot);
        if (REFRESH_AFTER..AGE_MAX).contains(&age) {
            let mut rounds = self.rounds.lock();
            if rounds.refresh_at <= now {
                self.start(&mut rounds);
            }
        }
        validator
    }

    /// Catches up with everything that was registered before this call.
    pub(crate) async fn look_up(self: &Arc<Self>) -> Lookup {
        let mut finished = self.finished.subscribe();
        let next = {
            let mut rounds = self.rounds.lock();
            rounds.is_awaited = true;
            self.start(&mut rounds);
            rounds.begun + 1
        };
        let ended =
            async { finished.wait_for(|round| next <= round.0).await.ok().map(|round| round.1.clone()) };
        let Common { env, stopping, .. } = &self.common;
        let lookup = until(env.sleep(WAIT_MAX), stopping.run_until_cancelled(ended)).await;
        lookup
            .flatten()
            .flatten()
            .unwrap_or_else(|| Err("it has not finished reading the registry's topic".into()))
    }

    /// Counts a rejected batch, and logs it unless the topic's last one is recent.
    pub(crate) fn note_rejected(&self, topic: &str, why: &Rejection, now: Mono) {
        let refusal = match why {
            Rejection::Invalid { .. } => Refusal::SchemaId,
            Rejection::Unavailable(_) => Refusal::SchemasUnavailable,
        };
        self.common.metrics.refused(refusal, 1);
        if self.common.metrics.may_log(topic, now) {
            tracing::warn!(topic, reason = refusal.reason(), "refused a batch: {why}");
        }
    }

    /// Starts the task that runs rounds, unless it is running.
    fn start(self: &Arc<Self>, rounds: &mut Rounds) {
        let Some(follower) = rounds.idle.take() else { return };
        let own = self.clone();
        self.common.env.spawn("schema-ids", async move {
            own.common.stopping.run_until_cancelled(own.run(follower)).await;
        });
    }

    /// Runs rounds until no request waits for another.
    async fn run(&self, mut follower: Follower) {
        let env = &self.common.env;
        loop {
            let (number, is_awaited) = {
                let mut rounds = self.rounds.lock();
                rounds.begun += 1;
                rounds.refresh_at = env.now() + REFRESH_AFTER;
                (rounds.begun, std::mem::take(&mut rounds.is_awaited))
            };
            let read = follower.catch_up(&self.common, &self.snapshot).await;
            if is_awaited {
                let lookup = match read {
                    Ok(source) => source.confirm(&self.common).await,
                    Err(why) => Err(why),
                };
                self.finished.send_modify(|round| *round = (number, lookup.map_err(Arc::from)));
            }
            env.sleep(ROUND_PAUSE).await;
            let mut rounds = self.rounds.lock();
            if !rounds.is_awaited {
                rounds.idle = Some(follower);
                return;
            }
        }
    }
}
