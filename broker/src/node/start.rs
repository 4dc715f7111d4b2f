//! Starting a node: what happens in which order.

use std::{
    collections::BTreeMap,
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use ottla_core::{
    config::BrokerConfig,
    controller::restore::PRODUCER_IDS_BETWEEN,
    controller::store,
    controller::{records::Feature, version::SERVED_MIN},
    env::{Disk, Env, OpenMode, disk::replace_file, until},
    health::Condition,
    log::unsynced::cache_id,
    types::{BrokerEpoch, ProducerId, Uuid},
};
use ottla_security::{Protocol, sasl::random_text};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{catch_up::StoreCatchUp, withdrawal::Withdrawals};
use crate::{
    broker::{self, Broker, lifecycle::Identity},
    common::{
        StartError,
        error::with_room,
        files::{EPOCH_FILE, LOCK_FILE, META_FILE, read_epoch},
        published::Published,
        settings::Settings,
        topology::{ListenerSpec, ListenerType, Topology, address},
    },
    coordinators::groups::GroupStats,
    health::Monitor,
    node::{
        balancing,
        checks::check,
        compaction::Cleaner,
        directory::{
            Directory, adopt_restored, check_alone, find_directory, format_directory, given_cluster, lock,
            may_have_partitions, meta_properties,
        },
        missing, probing,
        retention::KeptClock,
        scrub,
        secondary::{Dirs, Primary},
        survey::{Survey, survey},
    },
    quorum::{self, Driver, Quorum},
    security::setup::{NodeSecurity, initial_users},
    server::listener::{ListenerOf, listen, listen_http, turn_away},
    storage::{
        log_dir::{self, LogDir},
        original,
        partition::{Partition, shared::NodeWide},
        placement::{PRIMARY, Placement},
        replicas::{self, Checkpoints, ReplicaManager, remove_marker},
        sync_state::SyncState,
    },
};

/// A running broker.
pub struct Running<E: Env> {
    /// The broker.
    pub broker: Arc<Broker<E>>,
    /// Where it listens: host and port of each listener, those for clients first.
    pub addresses: Vec<String>,
    /// The host and port of the HTTP server, if it runs.
    pub http_address: Option<(String, u16)>,
    /// Clients can use it; else it is a controller alone.
    pub is_broker: bool,
    /// For what this start formatted the log directory, if it did.
    pub formatted: Option<&'static str>,
    /// The directory has partitions that a crash has left, and this node has not recovered them: it is no broker.
    leaves_unrecovered: bool,
    protocol: Protocol,
    /// Has a receiver for each open connection.
    connections: watch::Sender<()>,
}

/// A node on its way up: what it has opened so far.
struct Opened<E: Env> {
    config: Arc<BrokerConfig>,
    topology: Topology,
    security: Arc<NodeSecurity>,
    directory: Directory,
    formatted: Option<&'static str>,
    listening: Listening<E>,
    dirs: Dirs<E>,
    placement: Placement,
    metadata: Arc<Partition<E>>,
    found: quorum::snapshots::Found,
    state: Option<ottla_core::raft::ElectionState>,
}

/// Where a node listens: for clients and nodes, with the real ports, and for the operator.
struct Listening<E: Env> {
    listeners: Vec<ListenerOf<E>>,
    ports: Vec<u16>,
    http: Option<(ListenerOf<E>, String)>,
}

/// Where clients are let in once the node can serve them.
struct Entrance<'a, E: Env> {
    /// The ports of all listeners.
    ports: &'a [u16],
    /// Those that are not for controllers.
    listeners: Vec<(ListenerOf<E>, &'a ListenerSpec)>,
    connections: &'a watch::Sender<()>,
}

/// Checks the settings, listens, opens the directory and the metadata log. Until nothing is left that could refuse this
/// start, nothing is changed on the disk.
async fn open<E: Env>(env: &E, config: BrokerConfig) -> Result<Opened<E>, StartError> {
    let config = Arc::new(config);
    // Whether the directory is new shows once it is open.
    let (mut topology, dirs) = check(&config, &|_| false)?;
    let mut security = NodeSecurity::load(&config, &topology, &|path| env.read_config_file(path))?;
    security.confine_controller_listener(&config, &mut topology);
    let security = Arc::new(security);
    security.exposures.iter().for_each(|exposure| tracing::warn!("{exposure}"));
    security.fetch_keys(env).await?;
    let hung = probing::find_hung(env, dirs.iter().map(|dir| dir.name.clone()).collect()).await;
    let Survey { primary, others } = survey(env, &config, &topology, dirs, &hung)?;
    let dir = &*primary.name;
    let disk = env.open_disk(dir).map_err(|e| StartError::disk(&format!("opening log.dirs {dir}"), e))?;
    if find_directory(&disk, &topology, &config, dir)?.is_none() {
        check_alone(&config, &topology, dir)?;
    }
    // An existing lock is taken first: the process that holds it may have the ports too, and the message names it.
    let was_used = disk.open(LOCK_FILE, OpenMode::Existing).is_ok();
    if was_used {
        lock(&disk, dir)?;
    }
    let (listeners, ports) = listen(env, &topology).await?;
    let http = listen_http(env, &config).await?;
    if topology.is_broker {
        topology.endpoints(&config, &ports)?;
    }
    if !was_used {
        lock(&disk, dir)?;
    }
    // Another process may have used it until it was locked.
    let (directory, formatted) = match find_directory(&disk, &topology, &config, dir)? {
        Some(found) if found.is_restored => (adopt_restored(env, &disk, topology.node, found).await?, None),
        Some(directory) => (directory, None),
        None => {
            let what = if topology.is_standalone { "a new cluster" } else { "a new node" };
            tracing::warn!("log.dirs: {dir} has no data: formatting it for {what}");
            (format_directory(env, &disk, &topology, given_cluster(&config)).await?, Some(what))
        }
    };
    let placement = Placement::read(&disk)?;
    let (sync_state, believed) =
        SyncState::open(&disk).map_err(|e| StartError::disk("opening the sync state", e))?;
    let checkpoints = Checkpoints::read(&disk, !believed, cache_id(env, &disk), was_used)?;
    if checkpoints.is_clean_copy || checkpoints.is_copy {
        // `cp` and `rsync` sync nothing, and the original may be deleted once this node serves.
        disk.sync_foreign().map_err(|e| StartError::disk("syncing the copy of a log directory", e))?;
    }
    // A moved directory keeps its marker while it waits for the other controllers: without it, it would lose its vote.
    if !checkpoints.is_clean_copy {
        remove_marker(&disk, &checkpoints, sync_state.sync(&[], &[""])).await?;
    }
    if !checkpoints.is_copy && !checkpoints.is_clean_copy {
        original::mark(&disk).await?;
    }
    let node_wide = NodeWide::new(env.clone(), &config, !others.is_empty());
    let parts = log_dir::Parts {
        index: 0,
        id: PRIMARY,
        name: primary.name,
        takes_replicas: primary.takes_replicas,
        has_siblings: !others.is_empty(),
        is_copy: checkpoints.is_copy,
        disk: disk.clone(),
        sync_state,
    };
    let first = LogDir::start(env, &node_wide, parts);
    let state = quorum::election_state::<E>(&disk)?;
    let (metadata, found) =
        quorum::opening::open_metadata(env, &disk, &first.flusher, &config, &topology, &checkpoints).await?;
    let mut dirs =
        Dirs { open: vec![first], checkpoints: vec![checkpoints], unusable: Vec::new(), owners: Vec::new() };
    if topology.is_broker && !others.is_empty() {
        let (node, epoch) = (topology.node, read_epoch(&disk)?);
        let primary = Primary {
            env,
            config: &config,
            node,
            directory: &directory,
            epoch,
            placement: &placement,
            node_wide: &node_wide,
        };
        for (dir, contents) in others {
            dirs.add(&primary, dir, contents).await?;
        }
    }
    let listening = Listening { listeners, ports, http };
    Ok(Opened {
        config,
        topology,
        security,
        directory,
        formatted,
        listening,
        dirs,
        placement,
        metadata,
        found,
        state,
    })
}

/// Looks for the original of a copied directory. The cluster may know this node's own listener by another name.
async fn refuse_copy<E: Env>(
    env: &E,
    quorum: &Quorum<E>,
    topology: &Topology,
    listeners: &mut [ListenerOf<E>],
) -> Result<(), StartError> {
    let own = topology.listeners.iter().position(|spec| spec.listener_type == ListenerType::Controllers);
    let turned_away = turn_away(env, own.map(|at| &mut listeners[at]));
    until(turned_away, quorum.refuse_copy()).await.expect("connections are turned away for ever")
}

impl<E: Env> Broker<E> {
    /// Opens the data directory, recovers it, joins the quorum and the cluster, and listens. In a cluster it waits
    /// for a majority of the voters.
    ///
    /// # Errors
    /// The directory belongs to another process, node or cluster; a setting cannot be; the disk or the
    /// network refuses.
    pub async fn start(env: E, config: BrokerConfig) -> Result<Running<E>, StartError> {
        let started = Broker::start_unless(env, config, &CancellationToken::new()).await?;
        Ok(started.expect("nobody tells it to stop"))
    }

    /// Starts as [`start`](Broker::start) does, unless it is told to stop before: then the logs are left as they were found.
    ///
    /// # Errors
    /// The same as those of [`start`](Broker::start).
    pub async fn start_unless(
        env: E,
        config: BrokerConfig,
        told: &CancellationToken,
    ) -> Result<Option<Running<E>>, StartError> {
        let Some(opened) = told.run_until_cancelled(open(&env, config)).await else { return Ok(None) };
        let opened = opened?;
        let Opened {
            config,
            topology,
            security,
            mut directory,
            formatted,
            listening: Listening { mut listeners, ports, http },
            dirs: Dirs { open: dirs, mut checkpoints, unusable, owners },
            placement,
            metadata,
            found,
            state,
        } = opened;
        let disk = dirs[0].disk.clone();
        let (stopping, settings) =
            (CancellationToken::new(), Arc::new(Published::new(Settings::read(config))));
        let parts = quorum::Parts {
            env: env.clone(),
            disk: disk.clone(),
            topology: &topology,
            security: security.to_controllers.clone(),
            initial_users: initial_users(&settings.latest().config, || random_text(|| env.random_u64()))?,
            directory: directory.id,
            cluster_id: directory.cluster.clone(),
            founder: directory.founder,
            partition: metadata.clone(),
            flusher: dirs[0].flusher.clone(),
            found,
            state,
            stopping: stopping.clone(),
        };
        let mut quorum = Quorum::new(parts, &settings.latest())?;
        if !checkpoints[0].is_copy {
            quorum.refuse_without_vote()?;
        } else if !topology.is_standalone {
            refuse_copy(&env, &quorum, &topology, &mut listeners).await?;
            Self::disown_copy(&env, &disk, &topology, &mut directory, &mut quorum).await?;
        }
        let parts = replicas::Parts {
            env: env.clone(),
            node: topology.node,
            dirs,
            unusable,
            placement,
            image: quorum.published().clone(),
            settings: settings.clone(),
            metadata,
        };
        let replicas = ReplicaManager::new(parts, &checkpoints);
        let broker = Broker::new(broker::Parts {
            env: env.clone(),
            disk,
            settings,
            node: topology.node,
            inter_broker: topology.inter_broker.clone(),
            security,
            quorum,
            replicas,
            stopping,
        });
        broker.security.spawn_refresh(&env, &broker.replicas.node_wide().conditions, &broker.stopping);
        let this = Arc::downgrade(&broker);
        broker.fetchers.set_rebuild_replica(move |damaged, leader| {
            let broker = this.upgrade();
            Box::pin(async move {
                match broker {
                    Some(broker) => broker.rebuild_replica(&damaged, leader).await,
                    None => false,
                }
            })
        });
        let http_address =
            http.as_ref().map(|(listener, host)| (host.clone(), ottla_core::env::Listener::port(listener)));
        if let Some((listener, host)) = http {
            env.spawn("accept-http", broker.clone().accept_http(listener, host));
        }
        let connections = watch::Sender::new(());
        let mut for_clients = Vec::new();
        for (listener, spec) in listeners.into_iter().zip(&topology.listeners) {
            if spec.listener_type == ListenerType::Controllers {
                broker.spawn_accept(listener, spec, true, &connections);
            } else {
                for_clients.push((listener, spec));
            }
        }
        let entrance = Entrance { ports: &ports, listeners: for_clients, connections: &connections };
        let clock = KeptClock::open(&env, &broker.disk).await;
        let served = broker.serve(&topology, &directory, entrance, &mut checkpoints, &owners);
        let served = told.run_until_cancelled(served).await;
        if !matches!(served, Some(Ok(()))) {
            // End the tasks that this start has begun.
            broker.end();
            // A moved directory has kept its marker, or was found to be old.
            for (dir, _) in broker
                .replicas
                .dirs
                .iter()
                .zip(&checkpoints)
                .filter(|(_, found)| found.clean && !found.is_clean_copy)
            {
                broker.leave_clean(dir, true).await;
            }
            return served.unwrap_or(Ok(())).map(|()| None);
        }
        broker.is_ready.store(true, Ordering::Relaxed);
        broker.spawn_housekeeping(clock);
        let (for_controllers, others): (Vec<_>, Vec<_>) = topology
            .listeners
            .iter()
            .zip(&ports)
            .partition(|(s, _)| s.listener_type == ListenerType::Controllers);
        let is_named = broker.settings.latest().config.given("inter.broker.listener.name").is_some();
        let (for_brokers, for_clients): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|(s, _)| is_named && s.name == topology.inter_broker);
        let all = for_clients.into_iter().chain(for_brokers).chain(for_controllers);
        let protocol = all.clone().next().map(|(spec, _)| spec.protocol).unwrap_or_default();
        let addresses = all.map(|(s, port)| address(&s.host, *port)).collect();
        let is_broker = topology.is_broker;
        let leaves_unrecovered = !is_broker && !checkpoints[0].clean && may_have_partitions(&broker.disk);
        Ok(Some(Running {
            broker,
            addresses,
            http_address,
            is_broker,
            formatted,
            leaves_unrecovered,
            protocol,
            connections,
        }))
    }

    /// Takes the original's vote and broker epoch from a copy of a running node's directory.
    async fn disown_copy(
        env: &E,
        disk: &E::Disk,
        topology: &Topology,
        directory: &mut Directory,
        quorum: &mut Arc<Quorum<E>>,
    ) -> Result<(), StartError> {
        let voters = &quorum.members().voters;
        // The only voter keeps its vote: no other node has the metadata that it has committed.
        if voters.len() == 1 && voters.has(quorum.replica()) {
            return Ok(());
        }
        // The original may have acknowledged more since: the controller must not take the copy for it.
        match disk.remove(EPOCH_FILE) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => {
                return Err(StartError::disk("removing broker-epoch", e));
            }
            _ => {}
        }
        directory.id = Uuid::from_random(|| env.random_u64());
        let text =
            meta_properties(directory.cluster.as_ref(), directory.founder, topology.node, directory.id);
        let written = replace_file(disk, META_FILE, text.into()).await;
        written.map_err(|e| StartError::disk("writing meta.properties", e))?;
        Arc::get_mut(quorum).expect("no task has it yet").adopt_new_directory_id(directory.id);
        if !topology.is_broker {
            // There are no partitions to be settled first. If a power loss brought the old marker back, the node would lose
            // its vote once more.
            original::mark(disk).await?;
        }
        Ok(())
    }

    /// Takes part in the quorum, joins the cluster, and lets clients in.
    async fn serve(
        self: &Arc<Self>,
        topology: &Topology,
        directory: &Directory,
        mut entrance: Entrance<'_, E>,
        checkpoints: &mut [Checkpoints],
        owners: &[Directory],
    ) -> Result<(), StartError> {
        // The node's own listener answers by now, unless another process has its address.
        self.quorum.refuse_copy().await?;
        let is_copy = checkpoints[0].is_copy || checkpoints[0].is_clean_copy;
        self.quorum.refuse_foreign_controllers(is_copy).await?;
        if topology.is_standalone {
            self.quorum.refuse_standalone()?;
        }
        let env = &self.env;
        let quorum = self.quorum.clone();
        env.spawn("name-missing", async move { quorum.warn_while_waiting().await });
        let (voters, last_epoch) = (&self.quorum.members().voters, read_epoch(&self.disk)?);
        let is_one_of_many = 1 < voters.len() && voters.has(self.quorum.replica());
        // After a crash the epoch is not known for certain, and a controller alone has none.
        let primary = &mut checkpoints[0];
        let is_known = primary.clean && last_epoch != BrokerEpoch::NONE;
        let mut is_latest = Ok(());
        // A controller may have become a voter after the copy was made.
        let may_vote =
            is_one_of_many || topology.is_controller && voters.nodes().any(|node| node != self.node);
        if may_vote && primary.is_clean_copy || is_one_of_many && is_known {
            is_latest = self.quorum.refuse_old_directory(last_epoch, primary.is_clean_copy).await;
        }
        // Until it has new leader epochs, and has been compared with the object store, it must count as a copy at the next start too.
        let stays_copy = topology.is_broker && !is_one_of_many;
        if primary.is_clean_copy {
            if is_latest.is_ok() && !stays_copy {
                original::mark(&self.disk).await?;
            }
            // Without the marker, the next start takes an old copy for one that was made while the node ran.
            remove_marker(&self.disk, primary, self.replicas.primary().flusher.sync_opened(&[], &[""]))
                .await?;
        }
        is_latest?;
        primary.is_clean_copy &= stays_copy;
        env.spawn("metadata", self.clone().run_metadata());
        env.spawn("quorum", Driver::new(self.quorum.clone()).run());
        let broker = self.clone();
        env.spawn("controller", async move { broker.quorum.controller.run(&broker.stopping).await });
        let this = self.clone();
        env.spawn("supervisor", async move {
            this.stopping.run_until_cancelled(this.channel.local.supervisor.run()).await;
        });
        env.spawn("balancer", balancing::run_on_controller(self.clone()));
        let joined = async {
            if topology.is_broker {
                self.join(topology, directory.id, &mut entrance, checkpoints, owners).await?;
            }
            self.keep_cluster_id(topology, directory).await?;
            if !topology.is_broker {
                self.quorum.wait_for_vote().await;
            }
            Ok(())
        };
        // A supervisor starts a node again after a failure, but not after a refusal.
        let ended = || match self.quorum.has_lost_log() {
            true => Err(StartError::disk("joining the cluster", io::Error::other(self.quorum.why_ended()))),
            false => Err(StartError::Refused(self.quorum.why_ended())),
        };
        self.quorum.ended.run_until_cancelled(joined).await.unwrap_or_else(ended)?;
        self.format_wait.admit_clients();
        self.accept_clients(topology, &mut entrance);
        if topology.is_broker {
            self.lifecycle.wait_until_active().await?;
            self.remote.start();
            env.spawn("measure-health", Monitor::new(self.health.clone()).run());
            env.spawn("report-health", self.health.clone().run());
            env.spawn("balance-disks", balancing::run_on_broker(self.clone()));
            super::warnings::leaderless_partitions(self);
            super::warnings::ignored_min_in_sync(self);
            env.spawn("heartbeats", self.lifecycle.clone().run_heartbeats());
            let session = self.settings.latest().intervals.session;
            let watch = self.channel.clone().watch(session, self.stopping.clone());
            env.spawn("watch-controller", watch);
        }
        for dir in &self.replicas.dirs {
            env.spawn("probe-disk", self.clone().probe_while_idle(dir.clone()));
        }
        env.spawn("watch-disk", self.clone().watch_primary());
        Ok(())
    }

    /// Begins to accept connections on the listeners that are not for controllers. Only the first call has an effect.
    fn accept_clients(self: &Arc<Self>, topology: &Topology, entrance: &mut Entrance<'_, E>) {
        for (listener, spec) in std::mem::take(&mut entrance.listeners) {
            if !topology.is_broker {
                let at = address(&spec.host, spec.port);
                tracing::warn!(
                    "listeners: this node is only a controller: clients of {at} find no topics there"
                );
            }
            self.spawn_accept(listener, spec, topology.is_for_nodes(spec), entrance.connections);
        }
    }

    /// Has a format version below [`SERVED_MIN`] raised, and waits until that is applied here. No log of a partition is open
    /// yet, so the node can return to its earlier release during the wait.
    async fn await_format(
        self: &Arc<Self>,
        topology: &Topology,
        entrance: &mut Entrance<'_, E>,
    ) -> Result<(), StartError> {
        while self.quorum.image().feature(Feature::VERSION) < SERVED_MIN {
            if self.stopping.is_cancelled() {
                // If the quorum has ended, the caller reports that cause instead.
                self.env.yield_now().await;
                return Err(StartError::Refused("shutdown was requested before it could serve".into()));
            }
            let Err(why) = self.lifecycle.request_format().await else {
                self.env.sleep(RAISED_PAUSE).await;
                continue;
            };
            let why = format!("serving no clients until the format version is {SERVED_MIN}: {why}");
            if self.format_wait.wait_for(&why) {
                tracing::warn!("{why} (docs/operations/upgrade.md)");
            }
            self.accept_clients(topology, entrance);
            self.lifecycle.stay_fenced().await?;
            self.env.sleep(FORMAT_PAUSE).await;
        }
        self.format_wait.end();
        Ok(())
    }

    /// Whether other brokers may be starting too: the quorum has other nodes, or this one is founding a cluster.
    fn expects_peers(&self, topology: &Topology) -> Result<bool, StartError> {
        if topology.is_standalone {
            return Ok(false);
        }
        let voters = &self.quorum.members().voters;
        let is_only_voter = voters.len() == 1 && voters.has(self.quorum.replica());
        Ok(!is_only_voter || read_epoch(&self.disk)? == BrokerEpoch::NONE)
    }

    /// Registers, opens what the metadata gives to this broker, and begins to replicate.
    async fn join(
        self: &Arc<Self>,
        topology: &Topology,
        directory: Uuid,
        entrance: &mut Entrance<'_, E>,
        checkpoints: &mut [Checkpoints],
        owners: &[Directory],
    ) -> Result<(), StartError> {
        let endpoints = topology.endpoints(&self.settings.latest().config, entrance.ports)?;
        let incarnation = self.quorum.incarnation();
        let expects_peers = self.expects_peers(topology)?;
        let mut identity =
            Identity { incarnation, endpoints, directory, expects_peers, in_doubt: BTreeMap::new() };
        self.lifecycle.register(&identity).await?;
        self.quorum.wait_for_vote().await;
        if !topology.is_controller && self.quorum.members().voters.has(self.quorum.replica()) {
            // The others count on its vote, and would find no majority without a controller that is lost.
            return Err(StartError::Refused(format!(
                "process.roles: node {node} is a quorum voter: give it the controller role, or first \
                 remove it with `ottla quorum remove {node}`",
                node = self.node
            )));
        }
        self.check_secondaries(owners)?;
        self.await_format(topology, entrance).await?;
        let (opened, report) = self.open_replicas(checkpoints).await?;
        // Before a damaged copy is begun from scratch: an empty one looks sound.
        identity.in_doubt = self.replicas.in_doubt(checkpoints);
        if !identity.in_doubt.is_empty() {
            let count: usize = identity.in_doubt.values().map(|doubted| doubted.partitions.len()).sum();
            tracing::warn!("{count} replicas are suspect and may be missing records");
            self.lifecycle.register(&identity).await?;
        }
        // Losses are stored before their evidence goes, and elections must know the missing directories.
        self.health.flush().await;
        self.replicas.dirs.iter().for_each(|dir| dir.flusher.release_evidence());
        self.activate_secondaries(owners).await?;
        let online = || self.replicas.dirs.iter().filter(|dir| dir.is_online());
        // What earlier processes left unsynced stays listed until its logs have been opened and synced.
        if self.replicas.offline().iter().all(|partition| partition.deferred().is_none()) {
            self.settle_doubts().await;
        }
        for dir in online().filter(|dir| !dir.is_primary()) {
            self.env.spawn("watch-secondary", self.clone().watch_secondary(dir.clone()));
        }
        let has_others = 1 < self.quorum.image().brokers().count();
        let is_any_copy = checkpoints.iter().any(|found| found.is_copy || found.is_clean_copy);
        if is_any_copy && !has_others {
            self.raise_all_epochs().await?;
        }
        if self.settings.latest().remote.is_some() {
            if !is_any_copy {
                StoreCatchUp::of(self).compare_with_store(checkpoints).await;
            } else if !StoreCatchUp::of(self).catch_up_with_store().await {
                return Err(StartError::Refused(
                    "the node was stopped while it waited for the object store".into(),
                ));
            }
        }
        if std::mem::take(&mut checkpoints[0].is_clean_copy) {
            original::mark(&self.disk).await?;
        }
        self.serve_replicas(&opened).await;
        let next_producer = ProducerId(self.quorum.image().next_producer_id());
        // Metadata that was restored from a backup is older than the logs, too.
        let is_copy = checkpoints.iter().any(|found| found.is_copy);
        if is_copy && !has_others {
            let cause = "the node was started from a backup, whose settings may be out of date";
            self.replicas.node_wide().alerts.raise(Condition::metadata_outdated(cause));
            self.health.flush().await;
        }
        if is_copy || Some(next_producer) <= report.last_producer {
            self.settle_copy(report.last_producer).await?;
        }
        if is_copy && !has_others {
            self.groups.set_restoring(true);
            self.env.spawn("correct-offsets", self.groups.clone().correct_offsets());
            self.transactions.set_restoring(true);
            self.env.spawn("renew-transactions", self.transactions.clone().renew());
            self.share_states.shards.fit_to_copy();
        }
        // Where a copy could not be opened the cache is believed from the next start on, once that copy was fetched again.
        let (deferred, offline): (Vec<_>, Vec<_>) =
            self.replicas.offline().into_iter().partition(|p| p.deferred().is_some());
        if !deferred.is_empty() {
            self.env.spawn("open-deferred", self.clone().open_deferred(deferred, next_producer));
        }
        for dir in online().filter(|dir| !offline.iter().any(|partition| dir.holds(partition))) {
            if dir.is_primary() {
                with_room(&self.env, "writing the sync state", || dir.flusher.trust_cache()).await?;
            } else {
                // If this fails, the next start reads from the disk again.
                dir.unless_offline(dir.flusher.trust_cache()).await;
            }
        }
        if 1 < self.replicas.dirs.len() || offline.iter().any(|partition| partition.dir().is_none()) {
            self.env.spawn("withdrawals", Withdrawals::of(self).run());
            self.env.spawn("missing-replicas", missing::run(self.clone()));
            self.env.spawn("moves", self.clone().run_moves());
        }
        self.env.spawn("look-after", self.clone().look_after(identity));
        self.env.spawn("in-sync", self.in_sync.clone().run());
        self.env.spawn("watch-followers", self.in_sync.clone().watch_followers());
        self.groups.start_all();
        self.transactions.start_all();
        self.share_states.shards.start_all();
        self.env.spawn("share-groups", self.share_groups.clone().run());
        self.env.spawn("transactions", self.transactions.clone().run());
        self.backup.start();
        Ok(())
    }

    /// Forgets which partitions earlier processes left unsynced: the controller knows those in doubt.
    pub(super) async fn settle_doubts(&self) {
        for dir in &self.replicas.dirs {
            let flusher = dir.flusher.clone();
            dir.call(async move { flusher.clear_inherited_unsynced().await }).await;
        }
    }

    /// Makes an original of a copy whose logs were opened: its metadata and checkpoints agree with them from now on.
    pub(crate) async fn settle_copy(&self, last_producer: Option<ProducerId>) -> Result<(), StartError> {
        self.skip_producer_ids(last_producer).await;
        // Damage must be found again at the next start: until it is fixed, the directory counts as a copy.
        let has_others = 1 < self.quorum.image().brokers().count();
        let is_whole = has_others || !self.replicas.all().iter().any(|partition| partition.is_damaged());
        for dir in &self.replicas.dirs {
            let settled = dir.unless_offline(async {
                if dir.flusher.checkpoint().await && is_whole {
                    original::mark(&dir.disk).await
                } else {
                    Ok(())
                }
            });
            match settled.await {
                Some(Err(e)) if dir.is_primary() => return Err(e),
                Some(Err(e)) => tracing::warn!("{} still counts as a copy: {e}", dir.name),
                _ => {}
            }
        }
        Ok(())
    }

    /// Skips the leader epochs that the original of this copy may have used since, so that readers notice which records are gone.
    async fn raise_all_epochs(&self) -> Result<(), StartError> {
        let change = store::Change { raises_all_epochs: true, ..Default::default() };
        let is_supported = self.quorum.image().feature(Feature::VERSION) >= Feature::VERSION_SAFE_DEFAULTS;
        while is_supported && self.channel.change_store(&change).await.is_err() {
            if self.stopping.is_cancelled() {
                return Err(StartError::Refused("shutdown was requested before it could serve".into()));
            }
            self.env.sleep(COPY_PAUSE).await;
        }
        Ok(())
    }

    /// Uses up the producer ids up to the last one in the logs.
    pub(super) async fn skip_producer_ids(&self, last_producer: Option<ProducerId>) {
        // Metadata that is older than the logs would give ids to new producers that others have used.
        while !self.stopping.is_cancelled() {
            match self.producer_ids.next().await {
                // A producer that was sent here from another cluster kept its id.
                Ok(id) if last_producer.is_some_and(|last| PRODUCER_IDS_BETWEEN < last.0 - id.0) => break,
                Ok(id) if last_producer < Some(id) => break,
                Ok(_) => {}
                Err(_) => self.env.sleep(COPY_PAUSE).await,
            }
        }
    }

    /// Writes down to which cluster the directory belongs, once that is known.
    async fn keep_cluster_id(&self, topology: &Topology, directory: &Directory) -> Result<(), StartError> {
        while !directory.is_kept
            && self.quorum.image().cluster_id().is_none()
            && !self.stopping.is_cancelled()
        {
            self.env.sleep(Duration::from_millis(10)).await;
        }
        let founder = directory.founder.or(self.quorum.image().founder());
        if directory.is_kept && founder == directory.founder {
            return Ok(());
        }
        let text = meta_properties(self.quorum.cluster_id().as_ref(), founder, topology.node, directory.id);
        let write = || replace_file(&self.disk, META_FILE, text.clone().into());
        with_room(&self.env, "writing meta.properties", write).await
    }

    fn spawn_housekeeping(self: &Arc<Self>, clock: KeptClock) {
        let intervals = self.settings.latest().intervals;
        for dir in &self.replicas.dirs {
            dir.spawn_background(dir.flusher.clone().run_checkpoints(intervals.checkpoint));
            dir.spawn_background(dir.flusher.clone().run_first_checkpoints());
            dir.spawn_background(self.clone().watch_logs(dir.clone()));
            dir.spawn("aging", dir.flusher.clone().run_flush_deadlines());
            dir.spawn_background(dir.flusher.clone().run_high_watermarks(intervals.high_watermarks));
        }
        self.env.spawn("watch-directory", self.clone().watch_directory());
        self.env.spawn("retention", self.clone().run_retention(clock, intervals.retention));
        for dir in &self.replicas.dirs {
            let (env, replicas, quorum) = (self.env.clone(), self.replicas.clone(), self.quorum.clone());
            dir.spawn(
                "scrub",
                scrub::run(env.clone(), dir.clone(), replicas.clone(), quorum.clone(), intervals.scrub),
            );
            let (settings, clock, metrics) =
                (self.settings.clone(), self.clock.clone(), self.metrics.clone());
            let pause = Default::default();
            let cleaner =
                Cleaner { env, dir: dir.clone(), quorum, settings, clock, metrics, replicas, pause };
            self.env.spawn_beside("compaction", cleaner.run());
        }
    }
}

impl<E: Env> Running<E> {
    /// The security protocol of the first of its addresses.
    pub fn protocol(&self) -> Protocol {
        self.protocol
    }

    /// Returns counts of the events in the groups since the start.
    pub fn group_stats(&self) -> GroupStats {
        self.broker.groups.stats()
    }

    /// Returns how often this node has loaded a share partition since its start. A load forgets the partition's locks.
    pub fn queue_loads(&self) -> u64 {
        self.broker.queues.loads()
    }

    /// Compares each coordinator, of groups, of share state and of transactions, with the replay of its log.
    ///
    /// # Errors
    /// A coordinator differs from its log.
    pub async fn verify_groups(&self) -> Result<(), String> {
        self.broker.groups.verify().await?;
        self.broker.share_states.shards.verify().await?;
        self.broker.transactions.verify().await
    }

    /// Stops cleanly: answers what is in flight, makes everything durable, leaves the marker.
    pub async fn stop(self) {
        self.broker.stop(&self.connections, !self.leaves_unrecovered).await;
    }
}

/// The pause before the controller is asked again for producer ids that no copy has used.
const COPY_PAUSE: Duration = Duration::from_millis(50);
/// The pause before the controller is asked again to raise the format version.
const FORMAT_PAUSE: Duration = Duration::from_millis(500);
/// The time allowed for a raised format version to arrive in this node's metadata.
const RAISED_PAUSE: Duration = Duration::from_millis(50);
