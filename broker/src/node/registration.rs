//! A broker in its cluster: it registers, sends heartbeats, and stops without leaving anybody waiting.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use ottla_core::{
    controller::{
        BrokerImage, Image, PartitionImage,
        brokers::{Heartbeat, HeartbeatReply, Registration},
        records::{Endpoint, NEWEST_KIND},
    },
    env::{Env, disk::replace_file, until},
    errors::ErrorCode,
    types::{BrokerEpoch, Offset, PartitionIndex, Uuid},
};

use crate::{
    broker::Broker,
    common::{StartError, error::with_room, files::EPOCH_FILE},
    node::directory::read_epoch,
    storage::replicas::Doubted,
};

/// The pause between two questions to a controller that is not there.
const BACKOFF: Duration = Duration::from_millis(50);
/// After how long a broker says what it waits for.
const SAID_AFTER: Duration = Duration::from_secs(1);
/// After how long a registration that keeps timing out moves to a new connection. A controller refuses requests on a connection
/// that is older than the broker's latest, and it may have accepted an abandoned connection last.
const RECONNECT_AFTER: Duration = Duration::from_secs(10);

/// The identity with which a broker registers.
pub(crate) struct Identity {
    pub(crate) incarnation: Uuid,
    pub(crate) endpoints: Vec<Endpoint>,
    pub(crate) directory: Uuid,
    /// Partitions whose copy it does not trust, by topic; known once it has opened them.
    pub(crate) in_doubt: BTreeMap<Uuid, Doubted>,
}

impl<E: Env> Broker<E> {
    /// The broker epoch that the directory was served in last.
    pub(crate) fn last_epoch(&self) -> Result<BrokerEpoch, StartError> {
        read_epoch(&self.disk)
    }

    /// Registers, again and again until the controller lets it in, and waits until that is known here. Who is registered
    /// already says only what it doubts.
    ///
    /// # Errors
    /// The cluster is another, or another process has this node's id.
    pub(crate) async fn register(&self, identity: &Identity) -> Result<(), StartError> {
        let in_doubt = identity.in_doubt.iter();
        // A report of damage must not depend on the disk that has just failed.
        let previous_epoch = match self.channel.epoch() {
            BrokerEpoch::NONE => self.last_epoch()?,
            registered => registered,
        };
        let mut registration = Registration {
            node: self.node.0,
            incarnation: identity.incarnation,
            endpoints: identity.endpoints.clone(),
            rack: self.settings.latest().rack.clone(),
            directories: vec![identity.directory],
            previous_epoch,
            in_doubt: in_doubt.clone().map(|(id, doubted)| (*id, doubted.partitions.clone())).collect(),
            damaged: in_doubt.map(|(id, doubted)| (*id, doubted.damaged.clone())).collect(),
            connection: 0,
            newest_kind: NEWEST_KIND,
        };
        let (mut said, began) = (ErrorCode::None, self.env.now());
        let mut reconnect_at = began + RECONNECT_AFTER;
        let epoch = loop {
            if self.quorum.leader().1.is_some() {
                self.registers.store(true, Ordering::Relaxed);
            }
            match self.channel.register(&registration).await {
                Ok(epoch) => break epoch,
                // A node that has never been in a cluster has no id to differ by.
                Err(ErrorCode::InconsistentClusterId) if self.quorum.cluster_id().is_none() => {
                    return Err(StartError::Refused(
                        "controller.quorum.voters or .bootstrap.servers: the controllers there reject this \
                         node, as Apache Kafka's would: list Ottla controllers ('Move from Apache Kafka' \
                         in docs/operations/migration.md)"
                            .into(),
                    ));
                }
                Err(ErrorCode::InconsistentClusterId) => {
                    return Err(StartError::Refused(format!(
                        "controller.quorum.voters: the cluster there is not {}, to which log.dirs belongs: \
                         specify the voters of that cluster, or an empty directory if this one's records \
                         are not needed. If the nodes there started without their disks, stop all of them \
                         first",
                        self.quorum.served_cluster_id()
                    )));
                }
                Err(ErrorCode::UnsupportedVersion) => {
                    let why = "this release does not support the cluster's ottla.version: start one that \
                         does (docs/operations/upgrade.md)";
                    return Err(StartError::Refused(why.into()));
                }
                Err(ErrorCode::DuplicateBrokerRegistration) => return Err(self.duplicate(identity.directory)),
                Err(code) => {
                    if code == ErrorCode::RequestTimedOut && reconnect_at <= self.env.now() {
                        reconnect_at = self.env.now() + RECONNECT_AFTER;
                        self.channel.reconnect();
                    }
                    // A new controller takes a moment.
                    let is_long = began + SAID_AFTER <= self.env.now();
                    if is_long && std::mem::replace(&mut said, code) != code {
                        tracing::info!("waiting to register with the controller: {code}");
                    }
                }
            }
            if self.stopping.is_cancelled() {
                return Err(StartError::Refused("shutdown was requested before it could register".into()));
            }
            // A node that is set to send quick heartbeats also notices a new controller quickly.
            let pause = BACKOFF.min(self.settings.latest().intervals.heartbeat / 5);
            self.env.sleep(pause).await;
            self.forget_mended(&mut registration);
        };
        // Before it serves anything: what it holds from now on is of this epoch.
        if epoch != self.channel.epoch() {
            let write = || replace_file(&self.disk, EPOCH_FILE, format!("{}\n", epoch.0).into());
            with_room(&self.env, "writing broker-epoch", write).await?;
        }
        self.registers.store(false, Ordering::Relaxed);
        self.channel.set_epoch(epoch);
        let registered = async { self.quorum.wait_applied(Offset(epoch.0 + 1)).await };
        self.stopping.run_until_cancelled(registered).await;
        Ok(())
    }

    /// Takes back what a registration says of copies that were begun from scratch since its last try: as damaged ones they would never
    /// be in sync again.
    fn forget_mended(&self, registration: &mut Registration) {
        let is_mended = |id: Uuid, index: i32| {
            self.replicas
                .find_by_id(id, PartitionIndex(index))
                .is_some_and(|partition| !partition.is_damaged())
        };
        for ((id, doubted), (_, damaged)) in registration.in_doubt.iter_mut().zip(&mut registration.damaged) {
            let mended: Vec<i32> = damaged.extract_if(.., |index| is_mended(*id, *index)).collect();
            doubted.retain(|index| !mended.contains(index));
        }
    }

    /// Why this broker is not let in beside another process with its id.
    fn duplicate(&self, directory: Uuid) -> StartError {
        let (node, image) = (self.node, self.quorum.image());
        let other = image.broker(node);
        let place = self.channel.address_of(node).map_or(String::new(), |address| format!(" at {address}"));
        StartError::Refused(if other.is_some_and(|b| b.directories.contains(&directory)) {
            format!(
                "log.dirs: node {node} of this cluster is running{place} with a copy of this log \
                 directory: stop it first, or turn this copy into a new cluster with `ottla restore` \
                 (docs/operations/backup.md)"
            )
        } else {
            format!(
                "node.id: another broker with id {node} is running{place} with another log directory: stop \
                 it, or give this one a unique id"
            )
        })
    }

    /// Tells the controller that this broker is there, once.
    pub(crate) async fn heartbeat(
        &self,
        wants_fence: bool,
        wants_shutdown: bool,
    ) -> Result<HeartbeatReply, ErrorCode> {
        let (wall, now) = (self.env.wall(), self.env.now());
        let beat = Heartbeat {
            node: self.node,
            epoch: self.channel.epoch(),
            // The last record that is applied here.
            metadata_offset: self.quorum.applied().0 - 1,
            wants_fence,
            wants_shutdown,
            is_disk_full: self.replicas.is_full(),
            wall: Some(wall),
            doubted_ms: self.clock.doubted_ms(),
            round_trip: self.channel.round_trip(),
            newest_kind: NEWEST_KIND,
            connection: 0,
        };
        let reply = self.channel.heartbeat(&beat).await?;
        // A new controller has not heard from the peers yet: its first answers take nothing back.
        let is_peer = |b: &BrokerImage| b.node != self.node && b.is_active();
        let is_news = reply.clock_skew_ms.is_some() || self.clock.skew_ms(&self.env).is_none();
        if is_news || !self.quorum.image().brokers().any(is_peer) {
            self.clock.hear_skew(wall, now, reply.clock_skew_ms);
        }
        self.clock.hear_doubted(reply.doubted_ms);
        self.channel.reach.record_heartbeat_response(self.env.now());
        Ok(reply)
    }

    pub(super) fn is_one_of_many(&self) -> bool {
        1 < self.quorum.image().brokers().count()
    }

    /// A broker whose primary disk has failed to write leads nothing, until an operator has restarted it; one that could not open a
    /// copy, until it can; one whose disk is stuck, until that answers.
    fn wants_fence(&self) -> bool {
        // This node knows by the metadata who leads.
        let is_stuck = || self.channel.reach.is_stuck() || self.quorum.partition().lacks_space();
        self.is_one_of_many() && (is_stuck() || self.failing().is_some())
    }

    /// The failure of the primary disk for which this broker gives up leadership. An unopened sole replica does not count.
    fn failing(&self) -> Option<String> {
        let image = self.quorum.image();
        self.replicas.offline().into_iter().find_map(|partition| {
            let offline = partition.failing().filter(|_| self.replicas.primary().holds(&partition))?;
            let placed = image.partition(partition.topic_id, partition.index);
            // Root may own the files on all nodes. The broker then stays fenced only while another copy can be elected.
            let has_others = placed.is_some_and(|placed| {
                let may_lead = |node: &i32| {
                    image.is_active(*node)
                        && (placed.in_sync.contains(node) || placed.eligible.contains(node))
                };
                let mut others = placed.replicas.iter().filter(|node| **node != self.node.0);
                others.any(|node| !offline.stays_forbidden() || may_lead(node))
            });
            let is_due = !offline.may_open || has_others;
            let advice = if offline.may_open { "" } else { ". Repair the disk, then restart this broker" };
            is_due.then(|| format!("{}-{}: {}{advice}", partition.topic, partition.index, offline.why))
        })
    }

    /// Waits until the controller lets this broker serve, unless its disk fails.
    ///
    /// # Errors
    /// The controller no longer knows this registration.
    pub(crate) async fn wait_until_active(&self) -> Result<(), StartError> {
        while !self.stopping.is_cancelled() {
            let wants_fence = self.wants_fence();
            match self.heartbeat(wants_fence, false).await {
                Ok(response) if wants_fence || !response.is_fenced => return Ok(()),
                Err(ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered) => {
                    let why = "the controller unregistered it, or registered another broker with its \
                         node.id: restart it";
                    let doing = format!("registering broker {}", self.node);
                    return Err(StartError::Failed { doing, source: std::io::Error::other(why) });
                }
                _ => self.env.sleep(BACKOFF / 5).await,
            }
        }
        Ok(())
    }

    /// Warns if this broker's `min.insync.replicas` is not the controllers': theirs counts.
    pub(crate) fn name_idle_minimum(&self) {
        const SETTING: &str = "min.insync.replicas";
        let settings = self.settings.latest();
        let (counts, own) = (self.quorum.image().default_min_in_sync(), settings.quorum.min_in_sync);
        if let Some(own) = own.filter(|own| i64::from(*own) != counts as i64) {
            tracing::warn!(
                "{SETTING}: the effective value is {counts}, not this broker's {own}: set it on the \
                 controllers or on each topic"
            );
        }
    }

    /// Names partitions of this broker that nobody can lead, and what to bring back: the log directory that a broker was
    /// started without, if one has everything.
    pub(crate) fn name_stranded(&self) {
        let image = self.quorum.image();
        let own = image.broker(self.node);
        let (mut lost, mut absent) = (Vec::new(), BTreeMap::<_, Vec<String>>::new());
        let is_damaged =
            |id, index| self.replicas.find_by_id(id, index).is_some_and(|partition| partition.is_damaged());
        for topic in image.topics() {
            let is_stranded = |p: &PartitionImage| {
                let leads_soon = own.is_some_and(|broker| p.returned(broker).is_some());
                p.leader.is_none()
                    && p.in_sync.is_empty()
                    && p.eligible.is_empty()
                    && p.has_replica(self.node.0)
                    && !leads_soon
            };
            for (index, partition) in topic.partitions.iter().enumerate().filter(|(_, p)| is_stranded(p)) {
                let name = format!("{}-{index}", topic.name);
                match partition.absent.first() {
                    Some(directory) => {
                        let place = (directory.node, directory.directory.clone());
                        absent.entry(place).or_default().push(name);
                    }
                    // Its own line tells the way out.
                    None if is_damaged(topic.id, PartitionIndex(index as i32)) => {}
                    None => lost.push(name),
                }
            }
        }
        for ((node, directory), partitions) in &absent {
            // A restored directory gets its id at its first start.
            let Ok(id) = directory[..].try_into().map(Uuid) else {
                tracing::info!(
                    "{} partitions are waiting for broker {node} with its restored directory",
                    partitions.len()
                );
                continue;
            };
            tracing::warn!(
                "{} partitions have no leader, {} among them: broker {node} runs without the log directory \
                 that has their acknowledged records. Start broker {node} with that directory: its \
                 meta.properties says directory.id={id}, and so does that of each older copy. Before you copy \
                 single partitions out of it, run `ottla restore --journal-only` on it. If the \
                 directory is lost, `ottla elect --unclean` elects another replica, and those records are \
                 lost",
                partitions.len(),
                partitions[0]
            );
        }
        if let Some(first) = lost.first() {
            tracing::warn!(
                "{} partitions have no leader, {first} among them: no replica is known to have all \
                 acknowledged records. If this log directory has the latest replica, elect it with `ottla \
                 elect --unclean`",
                lost.len()
            );
        }
    }

    /// Ends what this process does if another one has registered with this node's id since: the controller lets that
    /// happen only after this one was silent. Both would take themselves for the leader of the same partitions.
    pub(crate) fn gives_way(&self, image: &Image) -> bool {
        let is_later =
            |b: &&BrokerImage| self.channel.epoch() < b.epoch && b.incarnation != self.quorum.incarnation();
        if self.channel.epoch() == BrokerEpoch::NONE
            || !image.broker(self.node).as_ref().is_some_and(is_later)
        {
            return false;
        }
        let place = self.channel.address_of(self.node);
        self.quorum.exit_as_duplicate(&format!(
            "node.id: another process has replaced node {} in the cluster while this one could not be \
             reached: it runs at {}. Stop one of them permanently and restart the other",
            self.node,
            place.unwrap_or_default()
        ));
        self.stopping.cancel();
        self.fetchers.stop();
        self.channel.close();
        true
    }

    /// Returns when another process has taken this node's place in the cluster.
    pub async fn displaced(&self) {
        self.quorum.displaced.cancelled().await;
    }

    /// Says which process that is.
    pub fn why_displaced(&self) -> StartError {
        StartError::Refused(self.quorum.why_ended())
    }

    /// Sends heartbeats for as long as the broker serves: at once where the controller is another, or the disk is full or has room again,
    /// and again at each interval.
    pub(crate) async fn run_heartbeats(self: Arc<Self>) {
        let interval = self.settings.latest().intervals.heartbeat;
        let (room, mut was_fenced) = (self.replicas.primary().room(), false);
        while !self.stopping.is_cancelled() {
            let (was_full, wants_fence) = (room.is_full(), self.wants_fence());
            if wants_fence != std::mem::replace(&mut was_fenced, wants_fence) {
                match self.failing() {
                    Some(why) => {
                        let label = &self.replicas.primary().label;
                        tracing::error!(
                            name: "disk-failing",
                            "giving up leadership because the disk of {label} is failing: {why}"
                        )
                    }
                    None if !wants_fence => {
                        tracing::warn!("this broker can lead again: its disk has recovered")
                    }
                    None => {}
                }
            }
            let beat = self.heartbeat(wants_fence, self.is_leaving.load(Ordering::Relaxed)).await;
            let was_heard = beat.is_ok();
            let pause = match beat {
                Ok(_) => interval,
                Err(ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered) => {
                    let why = "this broker is no longer registered with the controller: restart it";
                    self.metrics.warn_once(why, self.env.now());
                    interval
                }
                Err(_) => BACKOFF,
            };
            // A new controller gets a heartbeat at once, and so does one whose connection was lost since.
            let disconnected = async {
                if was_heard { self.channel.disconnected().await } else { std::future::pending().await }
            };
            let changed =
                until(disconnected, until(self.quorum.leader_changed(), room.changed_from(was_full)));
            until(self.env.next_tick(pause), until(self.wake_heartbeats.notified(), changed)).await;
        }
    }

    /// Gives up what it leads, and waits until everybody knows; for at most `within`.
    pub(crate) async fn leave_cluster(&self, within: Duration) {
        if self.quorum.displaced.is_cancelled() {
            return;
        }
        self.is_leaving.store(true, Ordering::Relaxed);
        let left = async {
            loop {
                match self.heartbeat(false, true).await {
                    Ok(response) if response.should_shut_down => return,
                    Err(ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered) => return,
                    _ => self.env.sleep(BACKOFF / 10).await,
                }
            }
        };
        if until(self.env.sleep(within), left).await.is_none() {
            tracing::warn!("controlled shutdown timed out: stopping anyway");
        }
    }
}
