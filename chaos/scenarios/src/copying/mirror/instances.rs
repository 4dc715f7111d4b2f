//! The simulated instances of a mirror from `A` to `B`, and the remedies that their status names.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_core::collect::CollectTree;
use ottla_mirror::{Config, FlowStatus, Mirror, flows_into};
use ottla_sim::{Crash, SimEnv};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::{
    cluster::insist,
    copying::{
        groups, has_step,
        ledger::{SELECTED_GROUPS, TABLE},
        operator::Copier,
        pair::{Pair, Rule},
    },
    features::Features,
};

pub(super) const RESUME: &str = "ottla.resume.topics";
pub(super) const REPAIR: &str = "ottla.repair.topics";

type File = BTreeMap<String, String>;

fn file(pair: &Pair, is_way_back: bool) -> File {
    let plan = pair.run.plan();
    let (sources, targets) = (pair.source.bootstrap(), pair.target.bootstrap());
    let replicas = if is_way_back { pair.target.nodes.len().min(3) } else { plan.replicas() }.to_string();
    let topics = pair.ledger.borrow().selection();
    let mut file = vec![
        ("clusters", "A,B"),
        ("A.bootstrap.servers", &sources),
        ("B.bootstrap.servers", &targets),
        ("A->B.enabled", "true"),
        ("A->B.topics", &topics),
        ("A->B.replication.factor", &replicas),
        ("groups", SELECTED_GROUPS),
        ("sync.group.offsets.enabled", "true"),
        ("emit.heartbeats.enabled", "false"),
        ("refresh.topics.interval.seconds", "2"),
        ("sync.group.offsets.interval.seconds", "2"),
        ("sync.topic.configs.interval.seconds", "5"),
        ("sync.topic.acls.interval.seconds", "3"),
        ("offset.lag.max", plan.word("offset_lag")),
        ("offset-syncs.topic.location", plan.word("syncs")),
        ("session.timeout.ms", "2000"),
        ("request.timeout.ms", "3000"),
    ];
    let optional = [
        (pair.promise.prefix.is_empty(), ("replication.policy.class", "IdentityReplicationPolicy")),
        (is_way_back, ("ottla.start.at", "target.end")),
        (plan.word("delivery") == "at-least-once", ("exactly.once.source.support", "disabled")),
        (pair.promise.copies_aborted, ("consumer.isolation.level", "read_uncommitted")),
        // This flow selects the copies, which must not go back.
        (plan.word("copies") == "both-ways", ("B->A.enabled", "true")),
        (plan.word("copies") == "both-ways", ("B->A.topics", r"A\..*")),
        // A copy would keep a short retention until the next round, and delete more than its source.
        (
            has_step(plan, "expire"),
            (
                "config.properties.exclude",
                "retention.ms, message.timestamp.type, min.insync.replicas, unclean.*",
            ),
        ),
    ];
    file.extend(optional.into_iter().filter(|(is_set, _)| *is_set).map(|(_, setting)| setting));
    file.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect_tree()
}

async fn instance(env: SimEnv, file: File, stopping: CancellationToken) -> Result<(), String> {
    let config = Config::read(&file, &|_| Ok(Vec::new()))?;
    Mirror::new(&env, config, &[])?.run(&stopping).await
}

pub(super) struct Instances {
    file: File,
    is_way_back: bool,
    /// Stops the running instances as SIGTERM does.
    stopping: Arc<Mutex<CancellationToken>>,
    /// The settings and topics of `--resume` and `--repair`, until the copy is right.
    options: RefCell<BTreeSet<(&'static str, String)>>,
    /// The topics that were created again and have got their remedy. The status may name them for a while.
    recreated: RefCell<BTreeSet<String>>,
}

impl Instances {
    pub(super) fn start(pair: &Pair, is_way_back: bool) -> Instances {
        let (stopping, options, recreated) = Default::default();
        let instances =
            Instances { file: file(pair, is_way_back), is_way_back, stopping, options, recreated };
        instances.restart(pair);
        instances
    }

    fn restart(&self, pair: &Pair) {
        let (mut file, options) = (self.file.clone(), self.options.borrow());
        for setting in [RESUME, REPAIR] {
            let topics =
                Vec::from_iter(options.iter().filter(|(of, _)| *of == setting).map(|(_, topic)| &**topic));
            file.extend((!topics.is_empty()).then(|| (setting.to_owned(), topics.join(","))));
        }
        pair.note(format_args!("starts the mirror with the options {:?}", *options));
        for node in pair.run.processes() {
            let (file, stopping) = (file.clone(), self.stopping.clone());
            pair.run.start(node, move |env| instance(env, file.clone(), stopping.lock().clone()));
        }
    }

    async fn status(&self, pair: &Pair) -> Result<FlowStatus, String> {
        let flows = flows_into(&pair.target.client).await;
        let mut flows = flows.map_err(|e| format!("STUCK: the mirror's status cannot be read: {e}"))?;
        flows.pop().ok_or_else(|| "STUCK: the mirror has no status".to_owned())
    }

    /// Handles a problem that ends with `--resume TOPIC`.
    async fn remedy(&self, pair: &Pair, why: &str, topic: &str) -> Result<(), String> {
        let places = pair.places_of(topic);
        let (may_stop, was_trimmed) = {
            let ledger = pair.ledger.borrow();
            (ledger.may_stop.contains(topic), places.iter().any(|place| ledger.deletable.contains_key(place)))
        };
        let has_cause = if why.contains("--repair") {
            // The mirror asks if a copy was not empty at its start, which an aborted transaction can cause.
            topic == TABLE
        } else if why.contains("has deleted offsets") {
            was_trimmed && (!self.is_way_back || groups::misses_records(pair, &places).await?)
        } else {
            may_stop
        };
        if !has_cause {
            return Err(pair.violation(Rule::Stops, format!("the mirror has stopped without a cause: {why}")));
        }
        pair.ledger.borrow_mut().must_stop.remove(topic);
        if why.contains("created again") {
            if !self.recreated.borrow_mut().insert(topic.to_owned()) {
                return Ok(());
            }
            if self.is_way_back || pair.draw(2) == 0 {
                pair.note(format_args!("is told: {why}"));
                pair.run.count("copies that were deleted as a remedy", 1);
                return pair.delete_copy(topic).await;
            }
            let mut ledger = pair.ledger.borrow_mut();
            ledger.kept_below = if topic == TABLE { ledger.records.len() } else { ledger.kept_below };
        }
        let (setting, count) =
            if why.contains("--repair") { (REPAIR, "repairs") } else { (RESUME, "resumptions") };
        if self.options.borrow_mut().insert((setting, topic.to_owned())) {
            pair.note(format_args!("is told: {why}"));
            pair.run.count(count, 1);
            self.restart(pair);
        }
        Ok(())
    }
}

impl Copier for Instances {
    const LOOK_EVERY: Duration = Duration::from_secs(1);
    /// A status counts as fresh for 15 s, and is written every 5 s.
    const OUTDATED_FOR: Duration = Duration::from_secs(25);

    async fn interrupt(&self, pair: &Pair, is_interrupted: bool) {
        pair.note(format_args!("{} the mirror", if is_interrupted { "stops" } else { "starts" }));
        if is_interrupted && pair.draw(3) == 0 {
            std::mem::take(&mut *self.stopping.lock()).cancel();
            pair.run.count("orderly stops", 1);
            pair.sleep_ms(100).await;
        }
        for node in pair.run.processes() {
            if is_interrupted {
                pair.run.crash(node, Crash::Process).await
            } else {
                pair.run.boot(node).await
            }
        }
    }

    async fn inspect(&self, pair: &Pair) -> Result<(), String> {
        let flow = self.status(pair).await?;
        for why in &flow.problems {
            if let Some((_, topic)) = why.rsplit_once("--resume ") {
                self.remedy(pair, why, topic).await?;
            } else if let Some((topic, _)) =
                why.split_once(" is not copied, because the target would replace")
                && self.is_way_back
                && pair.run.plan().word("timestamps") == "LogAppendTime"
            {
                pair.target.configure(topic, "message.timestamp.type", Some("CreateTime")).await?;
            }
        }
        let is_complete = flow.partitions == pair.places().len() && flow.lag_records == 0;
        if is_complete && flow.problems.is_empty() && flow.lag_seconds == 0.0 {
            Ok(())
        } else {
            Err(format!("STUCK: the mirror's status is {flow:?}"))
        }
    }

    async fn shows_outage(&self, pair: &Pair, lasted: Duration) -> Result<(), String> {
        let flow = self.status(pair).await?;
        let is_old = flow.offsets_age_seconds.is_none_or(|age| lasted.as_secs_f64() < age + 3.0);
        if !flow.problems.is_empty() && is_old {
            return Ok(());
        }
        Err(pair.violation(
            Rule::Status,
            format!("the source has been down for {lasted:?}, but the status is {flow:?}"),
        ))
    }

    /// Ends the options, and looks for copies of copies.
    async fn conclude(&self, pair: &Pair) -> Result<(), String> {
        self.recreated.borrow_mut().clear();
        if !self.options.take().is_empty() {
            // Without transactions, the positions follow the records.
            pair.sleep_ms(500).await;
            self.restart(pair);
        }
        let listed =
            insist(pair.env(), "listing topics", || pair.source.client.describe_topics(None)).await?;
        match listed
            .topics
            .iter()
            .filter_map(|topic| topic.name.as_ref())
            .find(|name| name.starts_with("B.A."))
        {
            Some(name) => Err(pair.violation(Rule::Settings, format!("a copy was copied back, as {name}"))),
            None => Ok(()),
        }
    }
}
