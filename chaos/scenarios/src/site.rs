//! A cluster beside the plan's, which may lose what the invariants of that one forbid, and its bucket.

use std::{sync::Arc, time::Duration};

use ottla_admin::{
    links::{self, Cutover},
    nodes::Nodes,
    status::Status,
    store, tiers,
};
use ottla_broker::restore::from_bucket::{Options, Report};
use ottla_chaos_run::{
    restore_directory, restore_from_bucket,
    run::scenario::{Brokers, Control},
    start_broker,
};
use ottla_client::{
    Client,
    link::{Link, settings},
};
use ottla_core::{
    config::BrokerConfig,
    env::{Env, objects::StoreConfig},
};
use ottla_sim::{Crash, SimEnv, disk::DiskFaults, objects::SimBucket};
use parking_lot::Mutex;

use crate::cluster::{client_at, eventually};

const URL: &str = "file:///site";
/// The host on which a restore writes all directories.
const WORKBENCH: &str = "workbench";
pub(crate) const BACKUP_RETENTION: Duration = Duration::from_secs(20);
pub(crate) const SCRUB_INTERVAL: Duration = Duration::from_secs(8);

const BACKUP_SETTINGS: &[(&str, &str)] = &[
    ("remote.log.storage.system.enable", "true"),
    ("ottla.remote.storage.url", URL),
    ("ottla.remote.backup.all.topics", "true"),
    ("ottla.remote.upload.max.delay.ms", "1000"),
    ("ottla.remote.backup.interval.ms", "1000"),
];
const SETTINGS: &[(&str, &str)] = &[
    ("log.retention.ms", "-1"),
    ("log.retention.check.interval.ms", "1000"),
    ("log.segment.delete.delay.ms", "100"),
    ("log.cleaner.backoff.ms", "500"),
    ("auto.create.topics.enable", "false"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("transaction.state.log.min.isr", "1"),
    ("broker.session.timeout.ms", "2000"),
    ("broker.heartbeat.interval.ms", "500"),
    ("replica.lag.time.max.ms", "3000"),
    ("leader.imbalance.check.interval.seconds", "2"),
    ("ottla.journal.bytes", "262144"),
    ("ottla.journal.buffer.bytes", "262144"),
    ("ottla.http.listener", ""),
];

pub(crate) struct Site {
    run: Control,
    name: &'static str,
    settings: Vec<(&'static str, &'static str)>,
    pub(crate) bucket: SimBucket,
    /// The first is also the only controller.
    pub(crate) nodes: Vec<usize>,
    pub(crate) brokers: Brokers,
}

fn dir(node: usize) -> String {
    format!("data{node}")
}

impl Site {
    /// A cluster that backs up all its topics.
    pub(crate) fn new(run: &Control, name: &'static str, brokers: usize) -> Site {
        let settings = [BACKUP_SETTINGS, SETTINGS].concat();
        Site {
            run: run.clone(),
            name,
            settings,
            bucket: run.world().bucket(URL),
            nodes: (1..=brokers).collect(),
            brokers: Brokers::default(),
        }
    }

    pub(crate) fn with(self, more: &[(&'static str, &'static str)], is_backed_up: bool) -> Site {
        Site { settings: [if is_backed_up { BACKUP_SETTINGS } else { &[] }, SETTINGS, more].concat(), ..self }
    }

    pub(crate) fn host(&self, node: usize) -> String {
        format!("{}{node}", self.name)
    }

    pub(crate) fn bootstrap(&self) -> String {
        Vec::from_iter(self.nodes.iter().map(|node| format!("{}:9092", self.host(*node)))).join(",")
    }

    /// A new client, since the cluster may have another id or older metadata than before.
    pub(crate) fn client(&self) -> Client<SimEnv> {
        client_at(self.run.env(), &self.bootstrap(), Default::default())
    }

    fn config(&self, node: usize) -> BrokerConfig {
        let controller = format!("{}:9093", self.host(self.nodes[0]));
        let clients = format!("PLAINTEXT://{}:9092", self.host(node));
        let (roles, listeners) = if node == self.nodes[0] {
            ("broker,controller", format!("{clients},CONTROLLER://{controller}"))
        } else {
            ("broker", clients)
        };
        let own = [
            ("node.id", node.to_string()),
            ("log.dirs", dir(node)),
            ("process.roles", roles.into()),
            ("listeners", listeners),
            ("controller.quorum.bootstrap.servers", controller),
            ("transaction.state.log.replication.factor", self.nodes.len().to_string()),
            ("offsets.topic.replication.factor", self.nodes.len().to_string()),
            ("share.coordinator.state.topic.replication.factor", self.nodes.len().to_string()),
            ("ottla.remote.backup.retention.ms", BACKUP_RETENTION.as_millis().to_string()),
            ("ottla.remote.scrub.interval.ms", SCRUB_INTERVAL.as_millis().to_string()),
        ];
        let mut config = BrokerConfig::default();
        for (name, value) in
            self.settings.iter().copied().chain(own.iter().map(|(name, value)| (*name, value.as_str())))
        {
            config.set(name, value).expect("the settings are valid");
        }
        config
    }

    pub(crate) fn boot(&self, node: usize) {
        let starting = start_broker(self.run.world().boot(&self.host(node)), self.config(node));
        let (run, brokers) = (self.run.clone(), self.brokers.clone());
        self.run.world().spawn(&self.host(node), async move {
            match starting.await {
                Ok(running) => brokers.add(node, running),
                Err(e) => run.fail(format!("BACKUP-4: broker {node} does not start: {e}")),
            }
        });
    }

    pub(crate) fn boot_all(&self) {
        self.nodes.iter().for_each(|node| self.boot(*node));
    }

    pub(crate) async fn crash(&self, node: usize) {
        self.end(node, Crash::Power).await;
    }

    async fn end(&self, node: usize, how: Crash) {
        let _running = self.brokers.remove(node);
        self.run.world().crash(&self.host(node), how).await;
    }

    /// Gives one broker a fault for up to four seconds, and waits until the cluster is whole again.
    pub(crate) async fn disturb(&self) -> Result<(), String> {
        let (world, below) = (self.run.world(), |bound: u64| self.run.env().random_u64() % bound);
        let node = self.nodes[below(self.nodes.len() as u64) as usize];
        let (host, time, kind) = (self.host(node), Duration::from_millis(below(4_000)), below(12));
        let set_network = |is_faulty: bool| {
            for other in world.nodes().iter().filter(|other| **other != host) {
                match kind {
                    5 => world.set_loss(&host, other, if is_faulty { 100_000 } else { 0 }),
                    6 => world.block(&host, other, is_faulty),
                    _ => [(&host, other), (other, &host)]
                        .iter()
                        .for_each(|(from, to)| world.block(from, to, is_faulty)),
                }
            }
        };
        match kind {
            0..3 => {
                self.end(node, if kind == 0 { Crash::Process } else { Crash::Power }).await;
                world.sleep(time).await;
                self.boot(node);
            }
            3 => world.pause(&host, time).await,
            4 => world.reset_connections(&host),
            5..8 => {
                set_network(true);
                world.sleep(time).await;
                set_network(false);
            }
            // The only controller has no other copy of its log.
            8 if node != self.nodes[0] => {
                self.replicated().await?;
                self.crash(node).await;
                world.lose_disks(&host);
                world.sleep(time).await;
                self.boot(node);
            }
            _ => self.disturb_disk(node, time).await,
        }
        self.replicated().await.map(drop)
    }

    /// Makes a broker's disk slow, hang or fail for a while. After failures, the broker is restarted.
    async fn disturb_disk(&self, node: usize, time: Duration) {
        let (world, host, normal) = (self.run.world(), self.host(node), DiskFaults::default());
        let kind = self.run.env().random_u64() % 4;
        let faults = match kind {
            0 => DiskFaults { sync_max_us: 400_000, ..normal },
            1 => DiskFaults { syncs_from_ns: (world.elapsed() + time).as_nanos() as u64, ..normal },
            2 => DiskFaults { sync_fails: 100_000, ..normal },
            _ => DiskFaults { write_fails: 100_000, ..normal },
        };
        world.set_disk_faults(&host, faults);
        world.sleep(time).await;
        world.set_disk_faults(&host, normal);
        if kind >= 2 {
            self.crash(node).await;
            self.boot(node);
        }
    }

    pub(crate) async fn crash_all(&self) {
        for node in &self.nodes {
            self.crash(*node).await;
        }
    }

    /// Waits until all replicas are in sync.
    pub(crate) async fn replicated(&self) -> Result<Status, String> {
        eventually(self.run.env(), async || {
            let (status, _) = Status::ask(&self.client()).await.map_err(|e| e.to_string())?;
            let is_whole = status.responding().len() == self.nodes.len()
                && status.under_replicated + status.offline + status.without_leader.len() == 0;
            if is_whole {
                Ok(status)
            } else {
                Err(format!("the cluster is not whole: {:?}", status.gravest()))
            }
        })
        .await
    }

    /// Waits until health has no complaint about the store, and says that the present state can be restored.
    pub(crate) async fn backed_up(&self) -> Result<(), String> {
        let brokers = self.replicated().await?.responding();
        // The next point may have begun already. Its time is by a broker's clock, which may be ahead.
        let points = self.bucket.objects("backup/points/");
        let newest_ms = points.iter().filter_map(|(key, _)| key.split('-').nth(1)?.parse::<i64>().ok()).max();
        let now_ms = (self.run.world().true_wall_ms() + 200).max(newest_ms.unwrap_or(0) + 1_500);
        eventually(self.run.env(), async || {
            let nodes = Nodes::new(&self.client());
            match tiers::check(&nodes, &brokers).await {
                Some(problem) => Err(problem),
                None if store::restorable(&nodes, &brokers).await.map(|(ms, _)| ms) > Some(now_ms) => Ok(()),
                None => Err("no new state can be restored".into()),
            }
        })
        .await
    }

    /// Replaces all disks of the stopped cluster with a restore from the bucket.
    pub(crate) async fn restore(&self) -> Result<Report, String> {
        let world = self.run.world();
        self.brokers.forget();
        let mut options = Options::new(StoreConfig::new(URL)?, self.nodes.iter().copied().map(dir).collect());
        (options.accepts_loss, options.takes_over) = (true, true);
        let restored = self
            .run_on(WORKBENCH, restore_from_bucket(world.boot(WORKBENCH), BrokerConfig::default(), options))
            .await?;
        for node in &self.nodes {
            world.replace_disk(
                &self.host(*node),
                &dir(*node),
                Some(world.replace_disk(WORKBENCH, &dir(*node), None)),
            );
        }
        restored.map_err(|e| format!("BACKUP-4: the restore is refused: {e}"))
    }

    /// Makes a cluster of the stopped cluster's last broker alone.
    pub(crate) async fn restore_last_broker(&mut self) -> Result<(), String> {
        let node = self.nodes[self.nodes.len() - 1];
        self.nodes = vec![node];
        self.brokers.forget();
        let restoring =
            restore_directory(self.run.world().boot(&self.host(node)), self.config(node), dir(node));
        self.run_on(&self.host(node), restoring)
            .await?
            .map(drop)
            .map_err(|e| format!("BACKUP-4: the restore is refused: {e}"))
    }

    /// Runs a command on a host, which then loses power.
    async fn run_on<T: Send + 'static>(
        &self,
        host: &str,
        command: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, String> {
        let result = Arc::new(Mutex::new(None));
        let slot = result.clone();
        self.run.world().spawn(host, async move {
            let done = command.await;
            *slot.lock() = Some(done);
        });
        let done = eventually(self.run.env(), async || {
            result.lock().take().ok_or("the restore does not end".into())
        })
        .await;
        self.run.world().crash(host, Crash::Power).await;
        done
    }
}

const LINK: &str = "switch";

/// Has a cluster follow topics of `source`.
pub(crate) async fn follow(
    target: &Client<SimEnv>,
    source: &str,
    topics: &str,
) -> Result<Link<SimEnv>, String> {
    let link = Link::new(target.clone(), LINK);
    let given: settings::Settings = [(settings::SOURCE, source), (settings::TOPICS, topics)]
        .map(|(name, value)| (name.into(), value.into()))
        .into();
    // The response to an attempt may be lost.
    let create =
        || async { if link.status().await.is_ok() { Ok(()) } else { link.create(&given).await.map(drop) } };
    eventually(target.env(), async || create().await.map_err(|e| format!("creating a link: {e}"))).await?;
    Ok(link)
}

/// Copies topics from `source` over a link, and promotes them as `ottla link promote` does.
pub(crate) async fn switch(target: &Client<SimEnv>, source: &str, topics: &str) -> Result<(), String> {
    let link = follow(target, source, topics).await?;
    eventually(target.env(), async || {
        let plan = links::promote(target, LINK, &[], Cutover::default(), Duration::from_secs(20), |_| {});
        let promoted = async { Box::pin(plan).await?.apply().await };
        promoted.await.map_err(|e| format!("promoting: {e}"))
    })
    .await?;
    unlink(target, &link).await
}

/// Removes a link. That promotes its topics as they are.
pub(crate) async fn unlink(target: &Client<SimEnv>, link: &Link<SimEnv>) -> Result<(), String> {
    eventually(target.env(), async || {
        link.remove().await.ok();
        if target.links().await.is_ok_and(|links| links.is_empty()) {
            Ok(())
        } else {
            Err("the link stays".into())
        }
    })
    .await
}
