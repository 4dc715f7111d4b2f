//! Changes the set of brokers that hold a cluster's replicas.
//!
//! Each round looks at the cluster and takes the next step. Nothing is stored elsewhere, so an interrupted run can be repeated.

mod decide;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_client::{Client, ClientError, Env, ErrorCode, cluster_admin::Place};
use ottla_core::collect::CollectTree;

use crate::{
    configuration,
    log_dirs::{ALL_DIRS, CORDONED},
    membership,
    nodes::{Nodes, active_brokers, client_at},
    operation::Error,
    reassign::{
        Plan, leftover_on_disks,
        progress::{self, Progress},
        submit, survey, throttle,
    },
    sizes::readable,
    words::partitions_that,
};

const ROUND_EVERY: Duration = Duration::from_secs(1);

/// The brokers that a cluster is to have, and how to get there.
#[derive(Clone, Debug)]
pub struct Scaling {
    /// The ids of the brokers that are to hold all replicas.
    pub brokers: BTreeSet<i32>,
    /// Only empties the other brokers: does not wait for new ones, balance or unregister.
    pub is_drain_only: bool,
    /// Limits the copying, in bytes per second and broker.
    pub throttle: Option<u64>,
    /// When to give up. Reassignments that have begun go on.
    pub timeout: Duration,
}

impl Scaling {
    /// Scales to these brokers within an hour, without a throttle.
    pub fn to(brokers: BTreeSet<i32>) -> Scaling {
        Scaling { brokers, is_drain_only: false, throttle: None, timeout: Duration::from_secs(3_600) }
    }
}

/// What a run has changed.
#[derive(Clone, Debug, Default)]
pub struct Scaled {
    /// The partitions whose reassignment it has started.
    pub reassigned: BTreeSet<Place>,
    /// The brokers that are empty, cordoned and still registered.
    pub drained: BTreeSet<i32>,
    /// The brokers that it has unregistered.
    pub unregistered: BTreeSet<i32>,
}

/// Why a round has not finished the work.
enum Unfinished {
    /// A later round may get further. The text says what is missing.
    Waiting(String),
    Failed(String),
}

impl From<ClientError> for Unfinished {
    fn from(error: ClientError) -> Unfinished {
        let unfinished = if error.is_retriable() { Unfinished::Waiting } else { Unfinished::Failed };
        unfinished(error.to_string())
    }
}

impl From<Error> for Unfinished {
    fn from(error: Error) -> Unfinished {
        // Without a cause, the cluster has changed since the round looked at it.
        let is_final = cause(&error).is_some_and(|cause| !cause.is_retriable());
        if is_final { Unfinished::Failed(error.message) } else { Unfinished::Waiting(error.message) }
    }
}

fn cause(error: &Error) -> Option<&ClientError> {
    std::error::Error::source(error)?.downcast_ref()
}

/// Makes exactly the given brokers hold the replicas. `report` gets what each round is waiting for.
///
/// # Errors
/// The brokers cannot hold the replicas, one that is to go is a voter, the cluster refuses a request, or the time is up.
pub async fn scale<E: Env>(
    client: &Client<E>,
    scaling: &Scaling,
    mut report: impl FnMut(&str),
) -> Result<Scaled, String> {
    let (env, began) = (client.env(), client.env().now());
    let mut run = Run {
        nodes: Nodes::new(client),
        scaling,
        scaled: Scaled::default(),
        is_balanced: scaling.is_drain_only,
        has_copied: false,
        has_throttled: false,
    };
    loop {
        match run.round().await {
            Ok(()) => return Ok(run.scaled),
            Err(Unfinished::Failed(why)) => return Err(why),
            Err(Unfinished::Waiting(why)) if scaling.timeout <= env.now().since(began) => {
                return Err(format!(
                    "not done after {} s: {why}. The same command resumes",
                    scaling.timeout.as_secs()
                ));
            }
            Err(Unfinished::Waiting(why)) => report(&why),
        }
        env.sleep(ROUND_EVERY).await;
    }
}

/// The first of these partitions that has no leader.
async fn first_leaderless<E: Env>(
    client: &Client<E>,
    places: BTreeSet<Place>,
) -> Result<Option<Place>, ClientError> {
    for topic in client.describe_topics(None).await?.topics {
        for partition in topic.partitions.iter().filter(|partition| partition.leader_id < 0) {
            let place = (topic.name.as_deref().unwrap_or_default().to_owned(), partition.partition_index);
            if places.contains(&place) {
                return Ok(Some(place));
            }
        }
    }
    Ok(None)
}

struct Run<'a, E: Env> {
    nodes: Nodes<E>,
    scaling: &'a Scaling,
    scaled: Scaled,
    /// The shares have been decided. Sizes keep changing, so deciding again might never end.
    is_balanced: bool,
    /// Reassignments were under way, and the preferred leaders have not been elected since.
    has_copied: bool,
    /// This run's throttle has replaced that of an earlier run.
    has_throttled: bool,
}

impl<E: Env> Run<'_, E> {
    async fn round(&mut self) -> Result<(), Unfinished> {
        let (client, wanted) = (&self.nodes.client.clone(), &self.scaling.brokers);
        let mut plan = survey(client).await?;
        let leaving = decide::leaving(&plan, wanted);
        if self.scaling.is_drain_only && leaving.is_empty() {
            return Ok(());
        }
        let quorum = client.describe_quorum().await?;
        let voters = quorum.topics[0].partitions[0].current_voters.iter().map(|voter| voter.replica_id);
        decide::check(&plan, wanted, &voters.collect_tree()).map_err(Unfinished::Failed)?;
        // A drain waits for the registered ones too, or their racks would get no replicas.
        let is_needed = |broker: &&i32| !self.scaling.is_drain_only || plan.racks.contains_key(broker);
        if let Some(broker) = wanted.iter().filter(is_needed).find(|broker| !plan.active.contains(broker)) {
            return Err(Unfinished::Waiting(format!("broker {broker} is not active")));
        }
        let active = active_brokers(client).await?;
        self.cordon(&active).await?;

        decide::drain(&mut plan, wanted).map_err(Unfinished::Waiting)?;
        if !self.is_balanced {
            decide::share(&mut plan);
        }
        self.start(&plan).await?;
        self.is_balanced = true;
        self.await_copying().await?;

        for (broker, address) in active.iter().filter(|(broker, _)| leaving.contains(broker)) {
            if let Some(why) = leftover_on_disks(&self.nodes, *broker, address).await? {
                return Err(Unfinished::Waiting(why));
            }
        }
        // Only a plan without changes shows that no partition names a leaving broker any more.
        if plan.changes().next().is_some() {
            return Err(Unfinished::Waiting("the last reassignments are being confirmed".to_owned()));
        }
        if self.scaling.is_drain_only {
            self.scaled.drained = leaving;
            return Ok(());
        }
        // One that is held back must not stop the others, since it may be their settings that differ.
        let mut outcome = Ok(());
        for broker in &leaving {
            if !active.contains_key(broker) && !self.scaled.unregistered.contains(broker) {
                outcome = outcome.and(self.unregister(*broker).await);
            }
        }
        match leaving.iter().find(|broker| active.contains_key(broker)) {
            Some(broker) => {
                self.scaled.unregistered.remove(broker);
                Err(Unfinished::Waiting(format!("broker {broker} is drained and still running: stop it")))
            }
            None => outcome,
        }
    }

    /// Waits while the plan has a risk: brokers may differ in their retention only until a rolling restart ends.
    async fn unregister(&mut self, broker: i32) -> Result<(), Unfinished> {
        let plan = membership::unregister(&self.nodes.client, broker).await?;
        if let Some(risk) = plan.risks.first() {
            return Err(Unfinished::Waiting(format!(
                "broker {broker} stays registered, because {}. Give all brokers the same retention with \
                 `ottla cluster alter`, or run `ottla cluster unregister {broker} --yes`",
                risk.harm
            )));
        }
        if let Err(error) = plan.apply().await
            && !matches!(cause(&error), Some(ClientError::Broker(ErrorCode::BrokerIdNotRegistered, _)))
        {
            return Err(error.into());
        }
        self.scaled.unregistered.insert(broker);
        Ok(())
    }

    /// Cordons the brokers that go, and uncordons those that stay: a cordon can outlast a broker's registration.
    async fn cordon(&self, active: &BTreeMap<i32, String>) -> Result<(), ClientError> {
        for (broker, address) in active {
            let entry = configuration::of_node(&self.nodes, (*broker, address), CORDONED).await?;
            let is_cordoned = entry.and_then(|entry| entry.value).is_some_and(|dirs| dirs.trim() == ALL_DIRS);
            let is_leaving = !self.scaling.brokers.contains(broker);
            if is_cordoned != is_leaving {
                client_at(&self.nodes.client, address)
                    .alter_broker_configs(Some(*broker), &[(CORDONED, is_leaving.then_some(ALL_DIRS))])
                    .await?;
            }
        }
        Ok(())
    }

    async fn start(&mut self, plan: &Plan) -> Result<(), ClientError> {
        let (client, moves) = (&self.nodes.client, plan.moves());
        if moves.is_empty() {
            return Ok(());
        }
        self.has_copied = true;
        let outcomes = submit(client, &moves, self.scaling.throttle).await?;
        self.has_throttled = true;
        for (place, outcome) in outcomes {
            // A topic that was deleted meanwhile gives a retriable error, and is not in the next plan.
            outcome?;
            self.scaled.reassigned.insert(place);
        }
        Ok(())
    }

    /// Passes when no reassignment is left, and cleans up after them.
    async fn await_copying(&mut self) -> Result<(), Unfinished> {
        let client = &self.nodes.client;
        let ongoing = progress::list(client).await?;
        if let Some(Progress { place: (topic, index), .. }) = ongoing.first() {
            self.has_copied = true;
            if !self.has_throttled {
                throttle::extend(client, Vec::new(), self.scaling.throttle).await?;
                self.has_throttled = true;
            }
            let places = ongoing.iter().map(|one| one.place.clone()).collect_tree();
            if let Some((topic, index)) = first_leaderless(client, places).await? {
                return Err(Unfinished::Waiting(format!(
                    "{topic}-{index} has no leader, so it cannot be copied. Start its brokers or, if its records are lost, \
                     run `ottla elect --unclean {topic}-{index}`"
                )));
            }
            return Err(Unfinished::Waiting(format!(
                "{} being reassigned, such as {topic}-{index}, with {} left to copy",
                partitions_that(ongoing.len(), ["is", "are"]),
                progress::total_left(&ongoing).map_or("an unknown amount".to_owned(), readable)
            )));
        }
        if self.has_copied {
            progress::conclude(client).await?;
            self.has_copied = false;
        } else if self.scaling.throttle.is_some() {
            // An interrupted run may have left its throttle.
            throttle::remove(client).await?;
        }
        Ok(())
    }
}
