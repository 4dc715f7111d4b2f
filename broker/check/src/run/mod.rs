//! A check of a running cluster: it creates topics, runs clients on them, reads everything back, and judges the history.
//!
//! All clients are futures of one task, so the lines of the history are in the order in which things happened.

mod consumers;
mod coverage;
mod producers;
mod progress;
mod recorder;
mod resources;
mod scan;
mod startup;

use std::{cell::RefCell, collections::BTreeMap, io::Write, time::Duration};

use futures_util::future::{join, join3};
use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
};
use ottla_client::{Client, ClientConfig, Uuid, group::Commits};
use tokio_util::sync::CancellationToken;

use self::{progress::Progress, recorder::Recorder, resources::Resources, startup::Startup};
use crate::{
    judge::{Criteria, judge},
    report::{Report, Verdict},
};

/// How long the clients get to finish their requests once they are told to stop.
const STOP_WITHIN: Duration = Duration::from_secs(10);
/// How long to wait for the ids of the topics.
const DESCRIBE_WITHIN: Duration = Duration::from_secs(15);
/// The pause after a failure.
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// How often the history is flushed to its file, and the start of the clients is looked at.
const TICK: Duration = Duration::from_millis(100);

/// The settings of a check.
#[derive(Clone, Debug)]
pub struct Config {
    /// The start of the names of its topics, its group and its transactional id. Default: `ottla-check`.
    pub prefix: String,
    /// The number of partitions of each topic. From the default of 3 on, it is raised so that each broker
    /// leads one.
    pub partitions: u16,
    /// The number of replicas. Default: 3, or the number of brokers if that is lower.
    pub replication_factor: Option<i16>,
    /// The settings of the topics.
    pub topic_settings: Vec<(String, String)>,
    /// The `acks` of the producer without idempotence: 1, or -1 for all. The other producers need -1, the default.
    pub acks: i16,
    /// About how many records to send each second. Default: 500.
    pub rate: u32,
    /// Whether to run transactions. Default: true.
    pub transactions: bool,
    /// How long the clients run once all of them work. Default: until [`Operator::stop`].
    pub duration: Option<Duration>,
    /// How long to wait for the cluster to serve, at the start and again at the end. Default: 2 minutes.
    pub wait: Duration,
    /// Whether to keep the topics and the group even if they hold no evidence.
    pub keep: bool,
    /// The options that make an `ottla` command reach this cluster, quoted for a shell. The advice on cleaning up has them.
    pub cluster_options: Vec<String>,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            prefix: "ottla-check".into(),
            partitions: 3,
            replication_factor: None,
            topic_settings: Vec::new(),
            acks: -1,
            rate: 500,
            transactions: true,
            duration: None,
            wait: Duration::from_secs(120),
            keep: false,
            cluster_options: Vec::new(),
        }
    }
}

impl Config {
    fn check(&self) -> Result<(), String> {
        let compacts =
            |(name, value): &(String, String)| name == "cleanup.policy" && value.contains("compact");
        if self.topic_settings.iter().any(compacts) {
            return Err(
                "cleanup.policy must be delete: a record that compaction removes would count as lost".into(),
            );
        }
        if !matches!(self.acks, 1 | -1) {
            return Err("acks must be 1 or all: without acknowledgements there is nothing to check".into());
        }
        if self.partitions == 0 || self.rate == 0 {
            return Err("the number of partitions and the rate must be at least 1".into());
        }
        Ok(())
    }
}

/// The person who runs a check: what they are told, and how they end it.
pub struct Operator {
    /// Cancel this to stop the producers. The check goes on to read the records back. It cancels this itself when the duration is over.
    pub stop: CancellationToken,
    /// Cancel this after `stop` to wait no longer for the cluster.
    pub give_up: CancellationToken,
    notify: Box<dyn Fn(&str)>,
}

impl Operator {
    /// An operator who gets messages about the progress through `notify`.
    pub fn new(notify: Box<dyn Fn(&str)>) -> Operator {
        Operator { stop: CancellationToken::new(), give_up: CancellationToken::new(), notify }
    }

    fn notify(&self, message: &str) {
        (self.notify)(message);
    }
}

/// What the clients of a check share.
struct Run<'a, E: Env> {
    client: Client<E>,
    config: &'a Config,
    operator: &'a Operator,
    resources: &'a Resources,
    recorder: Recorder<E>,
    startup: Startup,
    /// Tells the producers to finish their requests and end.
    stop: CancellationToken,
    /// Tells the consumers the same.
    stop_consumers: CancellationToken,
    /// The offsets of the group's latest acknowledged commits, or higher ones that were fetched since.
    committed: RefCell<Commits>,
    group_progress: Progress,
    reader_progress: Progress,
    /// The ids that the topics had when all clients worked.
    topic_ids: RefCell<BTreeMap<String, Uuid>>,
}

/// Checks a cluster. The history is written to `file` as it grows.
///
/// # Errors
/// The configuration is invalid, or the topics cannot be created. Later failures are part of the report.
pub async fn run<E: Env>(
    client: &Client<E>,
    config: &Config,
    criteria: &Criteria,
    operator: &Operator,
    file: Option<Box<dyn Write>>,
) -> Result<Report, String> {
    config.check()?;
    let mut resources = Resources::new(config, client.env().random_u64());
    let brokers = resources.create(client, config, operator).await?;
    // The broker that was named may be the one that fails.
    let mut bootstrap = client.config().bootstrap.clone();
    bootstrap.extend(brokers.into_iter().filter(|broker| !client.config().bootstrap.contains(broker)));
    // A long backoff would lengthen the periods without service.
    let retry_backoff_max = RETRY_AFTER;
    let run = Run {
        client: client.reconfigured(ClientConfig { bootstrap, retry_backoff_max, ..client.config().clone() }),
        config,
        operator,
        resources: &resources,
        recorder: Recorder::new(client.env().clone(), file),
        startup: Startup::default(),
        stop: operator.stop.clone(),
        stop_consumers: CancellationToken::new(),
        committed: RefCell::default(),
        group_progress: Progress::default(),
        reader_progress: Progress::default(),
        topic_ids: RefCell::default(),
    };
    let error = run.run_clients().await;
    let note = coverage::gaps(&run).await;
    let client = run.new_client();
    let report = judge(&run.recorder.finish(error, note.as_deref()), criteria);
    match (report.verdict(), config.keep) {
        (Verdict::Failed, _) => {
            operator.notify(&format!("the topics are kept as evidence. {}", resources.removal_advice()))
        }
        (_, true) => operator.notify(&format!("the topics are kept. {}", resources.removal_advice())),
        (_, false) => resources.remove(&client, operator).await,
    }
    Ok(report)
}

impl<E: Env> Run<'_, E> {
    fn env(&self) -> &E {
        self.client.env()
    }

    /// A client with connections of its own. A broker serves the requests of a connection in order, so one that waits holds up the others.
    fn new_client(&self) -> Client<E> {
        self.client.reconfigured(self.client.config().clone())
    }

    /// Waits for `time`, or until the producers must stop.
    async fn pause(&self, time: Duration) {
        until(self.stop.cancelled(), self.env().sleep(time)).await;
    }

    /// Runs the clients until they are stopped, and reads everything back. Returns why the check is incomplete.
    async fn run_clients(&self) -> Option<String> {
        let producers = until(self.overdue(&self.stop), producers::run(self));
        let consumers = until(self.overdue(&self.stop_consumers), consumers::run(self));
        let work = async {
            // The clients are polled first, so they have registered with `startup` when it is looked at.
            let (_, at_start, ()) = join3(producers, self.supervise(), self.flush_history()).await;
            self.recorder.abandon_requests(false);
            let (scans, at_end) = scan::read_back(self, at_start.is_none()).await;
            self.stop_consumers.cancel();
            (scans, at_start.or(at_end))
        };
        let (_, (scans, error)) = join(consumers, work).await;
        self.recorder.abandon_requests(true);
        scans.into_iter().for_each(|scan| scan.record(&self.recorder));
        error
    }

    /// Completes when clients that were told to `stop` have had their time for it.
    async fn overdue(&self, stop: &CancellationToken) {
        stop.cancelled().await;
        until(self.operator.give_up.cancelled(), self.env().sleep(STOP_WITHIN)).await;
    }

    /// The ids of the topics, as far as the cluster tells them soon.
    async fn fetch_topic_ids(&self) -> BTreeMap<String, Uuid> {
        let (client, topics) = (self.new_client(), self.resources.topics());
        let asked = until(self.env().sleep(DESCRIBE_WITHIN), client.describe_topics(Some(&topics[..])));
        let Some(Some(Ok(metadata))) = until(self.operator.give_up.cancelled(), asked).await else {
            return BTreeMap::new();
        };
        let known = metadata.topics.into_iter().filter(|topic| topic.topic_id != Uuid::ZERO);
        known.filter_map(|topic| Some((topic.name?.to_string(), topic.topic_id))).collect_tree()
    }

    /// Finds a topic that was deleted and created again, as the producers do if the cluster creates topics on first use.
    async fn find_replaced_topic(&self) -> Option<String> {
        let now = self.fetch_topic_ids().await;
        let before = self.topic_ids.borrow();
        now.into_iter()
            .find(|(topic, id)| before.get(topic).is_some_and(|old| old != id))
            .map(|(topic, _)| topic)
    }

    /// Waits until all clients work, and stops them after the duration.
    async fn supervise(&self) -> Option<String> {
        let deadline = self.env().now() + self.config.wait;
        while self.startup.is_pending() && self.env().now() < deadline && !self.stop.is_cancelled() {
            self.pause(TICK).await;
        }
        let error = self.startup.failure();
        if error.is_none() {
            let topic_ids = self.fetch_topic_ids().await;
            self.topic_ids.replace(topic_ids);
            let time = self.config.duration.map_or("until Ctrl-C".to_owned(), |duration| {
                format!("for {}", humantime::format_duration(duration))
            });
            self.operator.notify(&format!("all clients work, and run {time}: break the cluster now"));
            match self.config.duration {
                Some(duration) => self.pause(duration).await,
                None => self.stop.cancelled().await,
            }
        }
        self.stop.cancel();
        error
    }

    async fn flush_history(&self) {
        while !self.stop.is_cancelled() {
            self.pause(TICK).await;
            if !self.recorder.flush() {
                self.stop.cancel();
            }
        }
    }
}
