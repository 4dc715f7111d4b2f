//! Starts and stops the applications, writes their input, and judges their results.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_chaos_run::run::scenario::Control;
use ottla_client::{
    Client, ClientConfig,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::env::Env;
use ottla_sim::{Crash, SimEnv};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{
    inputs::Inputs,
    process::{Outside, Process},
    queue, streams,
    workload::Workload,
};
use crate::{
    cluster::{client_at, create_topic, eventually},
    features::Features,
    site::Site,
};

/// The client id of the operator, which has no quota.
pub(super) const OPERATOR: &str = "operator";
/// What the message of a stop says after a loss of records.
pub(super) const LOSSES: &[&str] = &["lost", "later commits", "forced promotion"];
/// The remedy of a stop that is not final.
const RESTART: &str = "start the instance again";
const VALUE_BYTES: usize = 600;
const SETTINGS: &[(&str, &str)] = &[
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("allow.everyone.if.no.acl.found", "true"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.min.session.timeout.ms", "1000"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.streams.min.heartbeat.interval.ms", "500"),
    ("group.streams.heartbeat.interval.ms", "1000"),
    ("group.streams.min.session.timeout.ms", "6000"),
    ("group.streams.session.timeout.ms", "6000"),
    ("group.share.min.record.lock.duration.ms", "1000"),
    ("group.share.min.heartbeat.interval.ms", "500"),
    ("group.share.heartbeat.interval.ms", "1000"),
    ("group.share.min.session.timeout.ms", "6000"),
    ("group.share.session.timeout.ms", "6000"),
    ("group.share.assignment.interval.ms", "0"),
    ("share.coordinator.state.topic.num.partitions", "1"),
];

struct Application {
    workload: Workload,
    outside: Arc<Mutex<Outside>>,
    /// While its process runs: its stop signal, and a token that is cancelled when it has ended.
    process: Option<[CancellationToken; 2]>,
}

pub(super) struct Operator {
    pub(super) run: Control,
    /// The cluster that the applications use.
    pub(super) site: Site,
    applications: Vec<Application>,
    /// The number of the last record.
    pub(super) number: u64,
    pub(super) inputs: Inputs,
    /// The words of which a stop must have one. It is empty unless the event gives an application reason to stop.
    pub(super) causes: &'static [&'static str],
    /// How often the jobs had run whose end no event may undo.
    finished: BTreeMap<u64, u32>,
    /// Whether jobs that are finished from now on count among those.
    pub(super) is_durable: bool,
}

pub(super) fn new_site(run: &Control, name: &'static str) -> Site {
    let event = run.plan().word("event");
    let brokers = if event == "unclean" || run.plan().is_on("faults") { 3 } else { 1 };
    let site = Site::new(run, name, brokers).with(SETTINGS, event == "restore" && name == "east");
    site.brokers.check_throughout(run, name);
    site
}

impl Operator {
    pub(super) async fn start(run: &Control) -> Result<Operator, String> {
        let application = |workload| Application { workload, outside: Arc::default(), process: None };
        let mut operator = Operator {
            run: run.clone(),
            site: new_site(run, "east"),
            applications: Workload::of(run.plan()).into_iter().map(application).collect(),
            number: 0,
            inputs: Inputs::default(),
            causes: &[],
            finished: BTreeMap::new(),
            is_durable: true,
        };
        operator.site.boot_all();
        operator.site.replicated().await?;
        create_topic(&operator.client(), streams::OUTPUT, (1, operator.site.nodes.len()), &[]).await?;
        operator.create_inputs().await?;
        operator.start_applications();
        Ok(operator)
    }

    pub(super) fn workloads(&self) -> Vec<Workload> {
        Workload::of(self.run.plan())
    }

    /// Each command has a client of its own.
    pub(super) fn client(&self) -> Client<SimEnv> {
        let client = self.site.client();
        client.reconfigured(ClientConfig { client_id: OPERATOR.into(), ..client.config().clone() })
    }

    pub(super) async fn create_inputs(&self) -> Result<(), String> {
        let (client, replicas) = (self.client(), self.site.nodes.len());
        for workload in self.workloads() {
            match workload {
                Workload::Queue => Box::pin(queue::create(&client, workload.name(), replicas)).await?,
                Workload::Table => {
                    create_topic(&client, workload.name(), (2, replicas), &[("cleanup.policy", "compact")])
                        .await?
                }
                _ => create_topic(&client, workload.name(), (2, replicas), &[]).await?,
            }
        }
        Ok(())
    }

    pub(super) fn below(&self, bound: u64) -> u64 {
        self.run.env().random_u64() % bound
    }

    pub(super) async fn sleep_ms(&self, ms: u64) {
        self.run.env().sleep(Duration::from_millis(ms)).await;
    }

    /// Starts those that do not run, unless they have stopped for a cause.
    pub(super) fn start_applications(&mut self) {
        let world = self.run.world();
        for application in self
            .applications
            .iter_mut()
            .filter(|own| own.process.is_none() && own.outside.lock().stop.is_none())
        {
            let (workload, [stopping, ended]) =
                (application.workload, [(); 2].map(|()| CancellationToken::new()));
            application.process = Some([stopping.clone(), ended.clone()]);
            let client = client_at(&world.boot(workload.name()), &self.site.bootstrap(), Default::default());
            let process = Process {
                client,
                input: application.workload.name(),
                outside: application.outside.clone(),
                stopping,
            };
            world.spawn(workload.name(), async move {
                if let Err(cause) = workload.run(process.clone()).await {
                    process.outside.lock().stop = Some(cause);
                }
                ended.cancel();
            });
        }
    }

    /// Tells the applications to stop, and waits for that.
    pub(super) async fn stop_applications(&mut self) -> Result<(), String> {
        for application in &mut self.applications {
            let Some([stopping, ended]) = application.process.take() else { continue };
            stopping.cancel();
            let name = application.workload.name();
            eventually(self.run.env(), async || {
                ended.is_cancelled().then_some(()).ok_or(format!("the {name} does not stop"))
            })
            .await?;
            self.run.world().crash(name, Crash::Process).await;
        }
        Ok(())
    }

    pub(super) async fn crash_applications(&mut self) {
        for application in &mut self.applications {
            if application.process.take().is_some() {
                self.run.world().crash(application.workload.name(), Crash::Power).await;
            }
        }
    }

    /// Forgets the stops that have one of these words, since their cause has been removed.
    pub(super) fn forget_stops(&self, words: &[&str]) {
        for application in &self.applications {
            application.outside.lock().stop.take_if(|cause| words.iter().any(|word| cause.contains(word)));
        }
    }

    /// The groups of the applications that have stopped for a cause.
    pub(super) fn abandoned_groups(&self) -> Vec<&'static str> {
        let stopped = self.applications.iter().filter(|own| own.outside.lock().stop.is_some());
        stopped.filter_map(|own| own.workload.group()).collect()
    }

    /// Counts the rejected jobs as finished whose dead letters the link had not copied when its source was lost.
    pub(super) async fn excuse_letters(&self) -> Result<(), String> {
        let Some(workers) = self.applications.iter().find(|own| own.workload == Workload::Queue) else {
            return Ok(());
        };
        let client = self.client();
        let offsets = eventually(client.env(), async || queue::offsets_with_letters(&client).await).await?;
        let copied = Vec::from_iter(offsets.into_iter().filter_map(|offset| self.inputs.job_at(offset)));
        let Outside { rejected, runs, .. } = &mut *workers.outside.lock();
        rejected.iter().filter(|job| !copied.contains(job)).for_each(|job| _ = runs.entry(*job).or_default());
        Ok(())
    }

    /// Writes some records to each input, in about two seconds.
    pub(super) async fn write(&mut self) -> Result<(), String> {
        let failed = |e| format!("STUCK: the input cannot be written: {e}");
        let producer = Producer::create(self.client(), ProducerConfig::default()).map_err(failed)?;
        let mut receipts = Vec::new();
        for _ in 0..10 + self.below(40) {
            self.number += 1;
            for workload in self.workloads() {
                let record = ProducerRecord::new(workload.name(), format!("{:<VALUE_BYTES$}", self.number));
                let key = if workload == Workload::Queue { self.number % queue::KEYS } else { self.number };
                let receipt = producer.post(record.with_key(key.to_string())).await;
                receipts.push((workload, self.number, receipt));
            }
            self.sleep_ms(self.below(100)).await;
        }
        if self.run.plan().is_on("faults") && self.is_durable {
            self.disturb().await?;
        }
        for (workload, number, receipt) in receipts {
            let written = receipt.await.map_err(failed)?;
            self.inputs.acknowledge(workload, number, written.partition, written.offset);
        }
        Ok(())
    }

    async fn disturb(&mut self) -> Result<(), String> {
        let at = self.below(self.applications.len() as u64) as usize;
        if self.below(3) > 0 {
            self.site.disturb().await?;
        } else if self.applications[at].process.take().is_some() {
            self.run.world().crash(self.applications[at].workload.name(), Crash::Power).await;
            self.start_applications();
        }
        Ok(())
    }

    /// APP-1: each application gets the batch result, or stops and names the cause. APP-2: no finished job runs again.
    pub(super) async fn settle(&mut self) -> Result<(), String> {
        let judged = self.judge().await;
        if self.causes.is_empty() || !judged.as_ref().is_err_and(|why| why.contains(RESTART)) {
            return judged;
        }
        self.stop_applications().await?;
        self.forget_stops(&[RESTART]);
        self.start_applications();
        self.judge().await
    }

    async fn judge(&mut self) -> Result<(), String> {
        for Application { workload, outside, .. } in &self.applications {
            let (name, mut equal) = (workload.name(), 0);
            let checked = eventually(self.run.env(), async || {
                self.inputs.check(&self.client(), *workload, outside).await
            });
            Box::pin(checked).await.map_err(|why| {
                format!("APP-3: the input of the {name} {}", why.trim_start_matches("STUCK: "))
            })?;
            // A result that is right only for a moment does not count.
            let settled = eventually(self.run.env(), async || {
                if outside.lock().stop.is_some() {
                    return Ok(());
                }
                let count = std::mem::take(&mut equal);
                if *workload == Workload::Queue {
                    queue::send_letters_back(&self.client()).await?;
                }
                workload.compare(&self.client(), outside).await?;
                equal = count + 1;
                if equal < 3 { Err("does not keep its result".into()) } else { Ok(()) }
            });
            let settled = Box::pin(settled).await;
            let outside = outside.lock();
            match (&outside.stop, settled) {
                (Some(cause), _) if !self.causes.iter().any(|word| cause.contains(word)) => {
                    return Err(format!("APP-1: the {name} has stopped without reason: {cause}"));
                }
                (None, Err(why)) => {
                    return Err(format!("APP-1: the {name} {}", why.trim_start_matches("STUCK: ")));
                }
                _ => {}
            }
            if *workload == Workload::Queue {
                if let Some(job) = self.finished.iter().find(|(job, runs)| outside.runs[job] > **runs) {
                    return Err(format!("APP-2: job {} has run again", job.0));
                } else if self.is_durable {
                    self.finished.clone_from(&outside.runs);
                }
            }
        }
        Ok(())
    }

    pub(super) async fn finish(self) {
        for application in &self.applications {
            self.run.count("stops with a cause", application.outside.lock().stop.is_some().into());
            self.run.world().crash(application.workload.name(), Crash::Process).await;
        }
        self.site.crash_all().await;
    }
}
