//! The operator's steps, each as the manual describes it.

use std::{collections::BTreeSet, time::Duration};

use ottla_admin::{
    health::{self, Severity},
    store::{self, Attach},
};
use ottla_chaos_run::run::scenario::{Control, TopicChecks};
use ottla_client::{
    Client, ClientConfig, ClientError,
    offsets::{EARLIEST, LATEST},
    producer::{Producer, ProducerConfig},
    transaction::{TransactionError, TransactionalProducer},
};
use ottla_core::health::Condition;
use ottla_core::{collect::FromItems, env::Env};
use ottla_sim::{
    SimEnv,
    objects::{Outage, StoreFaults},
};

use super::model::{LAST, LOGS, Model, PLAIN, Place, TABLE, TIERED, Write};
use crate::{
    cluster::{client_of, create_topic, eventually, insist},
    features::Features,
    site::{BACKUP_RETENTION, SCRUB_INTERVAL, Site, switch},
};

/// Objects of an S3 sink, whose topic's name is also a valid topic id.
const FOREIGN_KEYS: [&str; 2] =
    ["topics/clickstream-events-raw/partition=0/a.json", "topics/clickstream-events-raw/0/data/a.json"];
/// The losses that a partition may report when its last replica was lost or put back.
const ROLLBACKS: [&str; 6] = [
    "replica-outdated",
    "metadata-outdated",
    "unclean-election",
    "partition-abandoned",
    "unsynced-records",
    "log-truncated",
];
const REMOTE: [(&str, &str); 2] = [("remote.storage.enable", "true"), ("local.retention.ms", "1500")];
const COMPACTED: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("min.cleanable.dirty.ratio", "0.01"),
    ("delete.retention.ms", "1000"),
    ("segment.ms", "500"),
];

pub(super) struct Operator {
    run: Control,
    pub(super) site: Site,
    model: Model,
    /// The number of the last write.
    number: u64,
}

impl Operator {
    pub(super) async fn start(run: &Control) -> Result<Operator, String> {
        let site = Site::new(run, "site", run.plan().number("brokers") as usize);
        FOREIGN_KEYS.iter().for_each(|key| site.bucket.overwrite(key, "of another program".into()));
        site.boot_all();
        site.replicated().await?;
        let all = (1, site.nodes.len());
        for (topic, shape, configs) in [
            (TIERED.0, all, &REMOTE[..]),
            (PLAIN.0, all, &[]),
            (TABLE.0, all, &COMPACTED),
            ("sole", (2, 1), &REMOTE),
            ("single", (2, 1), &[]),
        ] {
            create_topic(&site.client(), topic, shape, configs).await?;
        }
        run.check_topic(TIERED.0, TopicChecks::None);
        Ok(Operator { run: run.clone(), site, model: Model::default(), number: 0 })
    }

    /// Writes under faults, takes a step, and compares the cluster with the model.
    pub(super) async fn take(&mut self, action: &str) -> Result<(), String> {
        if self.run.plan().is_on("store_faults") {
            let mut faults = StoreFaults::each(self.below(20_000));
            faults.late_max = Duration::from_secs(5);
            self.site.bucket.set_faults(faults);
        }
        self.write().await?;
        self.crash_one().await?;
        self.write().await?;
        self.site.bucket.heal();
        self.site.backed_up().await?;
        let mut attached = None;
        match action {
            "outage" => self.outage().await?,
            "lose-objects" => self.lose_objects().await?,
            "restore" | "sudden-restore" => self.restore(action != "restore").await?,
            "undo-trim" | "undo-retention" => self.undo_trim(action == "undo-retention").await?,
            "undo-deletion" => attached = Some(self.undo_deletion().await?),
            "fail-back" => self.fail_back().await?,
            "none" => {}
            disaster => self.lose_hardware(disaster).await?,
        }
        self.crash_one().await?;
        self.model.check(&self.site.client()).await?;
        if let Some(key) = FOREIGN_KEYS.iter().find(|key| self.site.bucket.object(key).is_none()) {
            return Err(format!("BACKUP-1: a broker has deleted {key}"));
        }
        self.run.count("steps", 1);
        self.acknowledge(|loss| self.explains(action, attached, loss), action == "old-image").await
    }

    /// Whether the cluster has reason to report this loss after `action`, although the model finds every record.
    fn explains(&self, action: &str, attached: Option<&str>, loss: &Condition) -> bool {
        let is_of = |topic: &str| loss.subject.starts_with(&format!("partition {topic}-"));
        let had_one_replica = self.site.nodes.len() == 1 || is_of("sole") || is_of("single");
        match (action, loss.id.as_str()) {
            // A crash during the download leaves a replica that looks like an old one.
            ("undo-deletion", "replica-outdated") => {
                self.run.plan().is_on("crashes") && attached.is_some_and(is_of)
            }
            ("old-image" | "lose-controller", id) => ROLLBACKS.contains(&id),
            ("lose-disk" | "old-replica", id) => had_one_replica && ROLLBACKS.contains(&id),
            _ => false,
        }
    }

    /// BACKUP-3: health reports a start from old disks, and reports no loss where there was none.
    async fn acknowledge(
        &self,
        is_explained: impl Fn(&Condition) -> bool,
        must_report: bool,
    ) -> Result<(), String> {
        self.site.backed_up().await?;
        let conditions = self.site.replicated().await?.conditions();
        let losses = Vec::from_iter(conditions.iter().filter(|found| found.severity() == Severity::Loss));
        if let Some(loss) = losses.iter().find(|loss| !is_explained(loss)) {
            return Err(format!("BACKUP-3: health reports {}: {}", loss.id, loss.cause));
        }
        if losses.is_empty() && must_report {
            return Err("BACKUP-3: health does not report the old disks".into());
        }
        let client = self.site.client();
        for id in BTreeSet::from_items(losses.iter().map(|loss| &loss.id)) {
            insist(self.run.env(), "acknowledging", || health::acknowledge(&client, id, None)).await?;
        }
        Ok(())
    }

    fn below(&self, bound: u64) -> u64 {
        self.run.env().random_u64() % bound
    }

    pub(super) fn pick<T: Copy>(&self, all: &[T]) -> T {
        all[self.below(all.len() as u64) as usize]
    }

    pub(super) async fn pause(&self, most_ms: u64) {
        self.run.env().sleep(Duration::from_millis(self.below(most_ms))).await;
    }

    async fn append(&mut self, client: &Client<SimEnv>, place: Place) -> Result<(), String> {
        self.number += 1;
        let write = Write { place, number: self.number, key: 1, is_tombstone: false };
        let sent = async {
            Producer::create(client.clone(), ProducerConfig::default())?.deliver(write.record()).await
        };
        sent.await.map_err(|e| format!("STUCK: writing to {}: {e}", place.0))?;
        self.model.writes.push(write);
        Ok(())
    }

    /// Writes for about two seconds: single records, and transactions over a tiered, a plain and a compacted topic.
    pub(super) async fn write(&mut self) -> Result<(), String> {
        let client = self.site.client();
        let create = || TransactionalProducer::create(client.clone(), "writer", ProducerConfig::default());
        let mut producer = insist(self.run.env(), "creating a producer", create).await?;
        for place in LOGS {
            self.append(&client, place).await?;
            self.number += 1;
            let write = |place, key, is_tombstone| Write { place, number: self.number, key, is_tombstone };
            // Most keys are written once and deleted once, so a missed tombstone is not covered up.
            let old_key = self.pick(&self.model.writes).key.max(1);
            let writes = [
                write(TIERED, 1, false),
                write(TABLE, self.number, false),
                write(PLAIN, 1, false),
                write(TABLE, old_key, true),
                write(TABLE, LAST, false),
            ];
            let commits = self.below(5) > 0;
            let transaction = async {
                producer.begin().map_err(TransactionError::End)?;
                for write in &writes {
                    producer.send(write.record()).await?;
                    self.pause(120).await;
                }
                if commits { producer.commit().await } else { producer.abort().await }
            };
            transaction.await.map_err(|e| format!("STUCK: a transaction fails: {e}"))?;
            self.model.writes.extend(writes.into_iter().filter(|_| commits));
        }
        Ok(())
    }

    async fn crash_one(&self) -> Result<(), String> {
        if self.run.plan().is_on("crashes") && self.below(2) == 0 {
            let node = self.pick(&self.site.nodes);
            self.pause(500).await;
            self.site.crash(node).await;
            self.pause(4_000).await;
            self.site.boot(node);
        }
        self.site.replicated().await.map(drop)
    }

    async fn configure(&self, name: &str, value: &str) -> Result<(), String> {
        let client = self.site.client();
        let change = [(name, Some(value))];
        insist(self.run.env(), name, || client.alter_topic_configs(TIERED.0, &change)).await
    }

    /// The outage is longer than the local retention, the tombstones' and the backup's.
    async fn outage(&mut self) -> Result<(), String> {
        self.site.bucket.set_outage(Some(self.pick(&[Outage::Refused, Outage::Denied, Outage::Throttled])));
        for _ in 0..4 {
            self.write().await?;
            self.run.env().sleep(BACKUP_RETENTION / 4).await;
        }
        self.site.bucket.set_outage(None);
        Ok(())
    }

    /// Objects vanish while the disks still have their records, and local retention then wants to delete those.
    async fn lose_objects(&mut self) -> Result<(), String> {
        let bucket = self.site.bucket.clone();
        let client = self.site.client();
        let keys = || BTreeSet::from_items(bucket.objects("topics/").into_iter().map(|(key, _)| key));
        self.configure("local.retention.ms", "-1").await?;
        let before = keys();
        self.write().await?;
        self.site.backed_up().await?;
        let topics =
            insist(self.run.env(), "describing", || client.describe_topics(Some(&["sole"]))).await?.topics;
        let is_local = |key: &&String| {
            !key.contains(&topics[0].topic_id.to_string())
                && (key.ends_with(".log") || key.ends_with(".index"))
        };
        for key in keys().difference(&before).filter(is_local).filter(|_| self.below(2) == 0) {
            bucket.remove(key);
            self.run.count("lost objects", 1);
        }
        self.configure(REMOTE[1].0, REMOTE[1].1).await?;
        self.run.env().sleep(SCRUB_INTERVAL + Duration::from_secs(3)).await;
        Ok(())
    }

    async fn lose_hardware(&mut self, disaster: &str) -> Result<(), String> {
        let world = self.run.world().clone();
        let mut victims = self.site.nodes.clone();
        if disaster != "old-image" && victims.len() > 1 {
            victims = vec![self.pick(&victims[1..])];
        }
        let images = Vec::from_iter(victims.iter().map(|node| {
            if disaster == "old-image" {
                world.copy_disks(&self.site.host(*node))
            } else {
                world.copy_files(&self.site.host(*node))
            }
        }));
        for _ in 0..3 {
            self.write().await?;
        }
        self.site.backed_up().await?;
        if disaster == "lose-controller" || disaster == "lose-disk" && self.site.nodes.len() == 1 {
            self.site.crash_all().await;
            if let ([node], Some(backup)) = (&self.site.nodes[..], images.into_iter().next()) {
                world.put_disks(&self.site.host(*node), backup);
            }
            self.site.restore_last_broker().await?;
            self.site.boot_all();
        } else {
            for node in &victims {
                self.site.crash(*node).await;
            }
            world.sleep(Duration::from_secs(3)).await;
            for (node, image) in victims.into_iter().zip(images) {
                if disaster == "lose-disk" {
                    world.lose_disks(&self.site.host(node))
                } else {
                    world.put_disks(&self.site.host(node), image)
                }
                self.site.boot(node);
            }
        }
        world.sleep(Duration::from_secs(8)).await;
        let client = self.site.client();
        insist(self.run.env(), "electing", || client.elect(None, true)).await?;
        self.site.backed_up().await
    }

    /// All disks are lost, and a new cluster is restored from the bucket.
    async fn restore(&mut self, is_sudden: bool) -> Result<(), String> {
        let safe = self.number;
        if is_sudden {
            self.write().await?;
            self.write().await?;
            self.pause(1_000).await;
        }
        self.site.crash_all().await;
        // A write that is under way would look like a running cluster.
        self.run.env().sleep(Duration::from_secs(5)).await;
        let report = self.site.restore().await?;
        if let Some(loss) = report.losses.first().filter(|_| !is_sudden) {
            return Err(format!("BACKUP-3: the restore of an idle cluster names a loss: {loss}"));
        }
        self.run.count("named losses", report.losses.len() as u64);
        self.site.boot_all();
        self.site.replicated().await?;
        self.model.accept_restore(&self.site.client(), safe).await
    }

    async fn undo_trim(&mut self, by_retention: bool) -> Result<(), String> {
        self.write().await?;
        let env = self.run.env();
        let client = self.site.client();
        let end = insist(env, "asking for the end", || client.list_offset(TIERED.0, 0, LATEST)).await?;
        if by_retention {
            self.configure("retention.ms", "1500").await?;
            let has_expired = || async {
                if client.list_offset(TIERED.0, 0, EARLIEST).await? > 0 {
                    Ok(())
                } else {
                    Err(ClientError::Timeout)
                }
            };
            insist(env, "waiting for retention", has_expired).await?;
            self.pause(3_000).await;
            self.configure("retention.ms", "-1").await?;
        } else {
            let to = end.min(1 + self.below(2 * end as u64) as i64);
            insist(env, "trimming", || client.delete_records(TIERED.0, 0, to)).await?;
        }
        if self.below(2) == 0 {
            self.write().await?;
        }
        self.attach(TIERED.0).await?;
        // The followers need a moment. One that led before would show the higher start until it has read the manifest.
        self.site.backed_up().await
    }

    async fn undo_deletion(&mut self) -> Result<&'static str, String> {
        self.write().await?;
        // The markers of the last transaction follow its acknowledgement.
        self.run.env().sleep(Duration::from_millis(200)).await;
        let topic = self.pick(&[TIERED.0, PLAIN.0, TABLE.0, "sole"]);
        let client = self.site.client();
        let patient = client.reconfigured(ClientConfig {
            request_timeout: Duration::from_secs(30),
            ..client.config().clone()
        });
        insist(self.run.env(), "deleting", || patient.delete_topic(topic)).await?;
        self.pause(15_000).await;
        self.attach(topic).await.map(|()| topic)
    }

    async fn attach(&self, topic: &str) -> Result<(), String> {
        self.run.env().sleep(Duration::from_millis(600)).await;
        eventually(self.run.env(), async || {
            let attached = store::attach(&self.site.client(), &Attach { topic, ..Attach::default() })
                .await
                .map_err(|e| e.to_string())?;
            attached
                .into_iter()
                .find_map(|partition| partition.problem)
                .map_or(Ok(()), |why| Err(why.to_string()))
        })
        .await
    }

    /// The tiered topic switches to the standby, gets records there, and switches back.
    async fn fail_back(&mut self) -> Result<(), String> {
        let standby = client_of(&self.run, self.run.env(), self.run.brokers());
        switch(&standby, &self.site.bootstrap(), TIERED.0).await?;
        for _ in 0..3 {
            self.append(&standby, TIERED).await?;
        }
        switch(&self.site.client(), &self.run.bootstrap(self.run.brokers()), TIERED.0).await?;
        insist(self.run.env(), "deleting", || standby.delete_topic(TIERED.0)).await
    }
}
