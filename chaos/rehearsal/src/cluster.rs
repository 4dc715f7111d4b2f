//! A cluster's shape under particular faults: which of them hit each node, and the state of each replica.

use std::collections::{BTreeMap, BTreeSet};

use ottla_admin::{
    shape::{self, Shape},
    words::counted,
};
use ottla_core::collect::CollectTree;

use crate::{
    fault::{Fault, Target},
    plan::{Harm, Roles, SESSION_MS, Settings, State},
    supplied::Supplied,
    words::listed,
};

/// The ids of simulated nodes that the real cluster does not have begin here.
pub(crate) const FIRST_STAND_IN: i32 = 9_001;

/// The faults that hit a node, as indexes into [`Cluster::harms`].
pub(crate) type Fate = BTreeSet<usize>;

#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) roles: Roles,
    pub(crate) rack: Option<String>,
    pub(crate) is_down: bool,
    pub(crate) fate: Fate,
}

#[derive(Clone, Debug)]
pub(crate) struct Partition {
    pub(crate) topic: String,
    pub(crate) index: i32,
    /// In the order of the assignment.
    pub(crate) replicas: Vec<(i32, State)>,
    pub(crate) leader: Option<i32>,
    pub(crate) settings: Settings,
    /// The partition once its reassignment has ended and all replicas are in sync, if it has a reassignment.
    pub(crate) reassigned: Option<Box<Partition>>,
}

impl Partition {
    pub(crate) fn name(&self) -> String {
        format!("{}-{}", self.topic, self.index)
    }

    /// How many replicas must be in sync for a record to commit.
    pub(crate) fn min_in_sync(&self) -> usize {
        self.settings.min_in_sync.min(self.replicas.len())
    }
}

/// The nodes of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) nodes: BTreeMap<i32, Node>,
    pub(crate) harms: Vec<Harm>,
    pub(crate) session_ms: u64,
}

/// What could not be read, and matters.
#[derive(Default)]
pub(crate) struct Unknown {
    /// Each says what is missing, and how to supply it.
    pub(crate) sentences: Vec<String>,
    /// No topic can be called unaffected.
    pub(crate) concerns_all: bool,
    /// The topics that are not simulated.
    pub(crate) topics: BTreeSet<String>,
}

/// Everything that a rehearsal starts from.
pub(crate) struct Setup {
    pub(crate) cluster: Cluster,
    pub(crate) partitions: Vec<Partition>,
    /// The real nodes that each fault hits.
    pub(crate) hit: Vec<Vec<i32>>,
    pub(crate) unknown: Unknown,
}

impl Setup {
    pub(crate) fn new(shape: &Shape, supplied: &Supplied, faults: &[Fault]) -> Result<Setup, String> {
        let mut cluster = Cluster::of(shape, supplied)?;
        let hit = faults.iter().map(|fault| cluster.strike(fault, shape));
        let hit = hit.collect::<Result<Vec<_>, _>>()?;
        let unknown = Unknown::of(shape, supplied, faults, &cluster);
        cluster.complete_quorum(shape)?;
        let mut partitions = Vec::new();
        for topic in &shape.topics {
            let Some(settings) = supplied.settings_of(topic) else { continue };
            for partition in &topic.partitions {
                partitions.push(cluster.partition(&topic.name, partition, settings)?);
            }
        }
        Ok(Setup { cluster, partitions, hit, unknown })
    }
}

impl Cluster {
    fn of(shape: &Shape, supplied: &Supplied) -> Result<Cluster, String> {
        let mut nodes = BTreeMap::new();
        let node = |roles, rack, is_down| Node { roles, rack, is_down, fate: Fate::new() };
        for broker in &shape.brokers {
            if nodes.insert(broker.id, node(Roles::Broker, broker.rack.clone(), broker.is_fenced)).is_some() {
                return Err(format!("the shape lists broker {} twice", broker.id));
            }
        }
        let read = shape.quorum.as_ref().map(|quorum| &quorum.voters);
        for id in supplied.voters.as_ref().or(read).into_iter().flatten().collect_tree::<BTreeSet<_>>() {
            let is_missing = shape.quorum.as_ref().is_some_and(|quorum| quorum.missing.contains(id));
            let voter = nodes.entry(*id).and_modify(|broker: &mut Node| broker.roles = Roles::Both);
            voter.or_insert_with(|| node(Roles::Controller, None, is_missing));
        }
        if shape.brokers.is_empty() || nodes.keys().any(|id| *id < 0) {
            return Err("the shape has no brokers, or a node with a negative id".into());
        }
        let ids = listed(nodes.keys());
        for (id, rack) in &supplied.racks {
            let absent = || format!("--rack: there is no node {id}. The nodes are {ids}");
            nodes.get_mut(id).ok_or_else(absent)?.rack = Some(rack.clone());
        }
        let session_ms = shape.session_ms.unwrap_or(9_000).clamp(*SESSION_MS.start(), *SESSION_MS.end());
        Ok(Cluster { nodes, harms: Vec::new(), session_ms })
    }

    /// Adds a fault to the fates of the nodes that it hits, and returns them.
    fn strike(&mut self, fault: &Fault, shape: &Shape) -> Result<Vec<i32>, String> {
        let hit = self.targets(&fault.target, shape).map_err(|why| format!("{:?}: {why}", fault.text))?;
        // Each network fault separates its own group of nodes. Other faults with one harm are one fate.
        let is_own = matches!(fault.harm, Harm::Isolate | Harm::Cut);
        let shared = self.harms.iter().position(|harm| *harm == fault.harm && !is_own);
        let index = shared.unwrap_or(self.harms.len());
        self.harms.extend(shared.is_none().then_some(fault.harm));
        for (_, node) in self.nodes.iter_mut().filter(|(id, _)| hit.contains(id)) {
            node.fate.insert(index);
        }
        Ok(hit)
    }

    fn targets(&self, target: &Target, shape: &Shape) -> Result<Vec<i32>, String> {
        let named: Vec<i32> = match target {
            Target::All => self.nodes.keys().copied().collect(),
            Target::AllBrokers => shape.brokers.iter().map(|broker| broker.id).collect(),
            Target::Nodes(ids) => ids.clone(),
            Target::ActiveController => {
                let leader = shape.quorum.as_ref().and_then(|quorum| quorum.leader);
                vec![leader.ok_or("the active controller is not known: name it as `node ID`")?]
            }
            Target::Racks(names) => {
                let racks = self.racks();
                if let Some(name) = names.iter().find(|name| !racks.contains(name.as_str())) {
                    return Err(match racks.is_empty() {
                        true => {
                            "no node has a rack (broker.rack): supply them with --rack ID=RACK".to_owned()
                        }
                        false => format!("there is no rack {name:?}. The racks are {}", listed(&racks)),
                    });
                }
                let is_named = |node: &Node| node.rack.as_ref().is_some_and(|rack| names.contains(rack));
                self.nodes.iter().filter(|(_, node)| is_named(node)).map(|(id, _)| *id).collect()
            }
        };
        match named.iter().find(|id| !self.nodes.contains_key(*id)) {
            Some(id) => Err(format!("there is no node {id}. The nodes are {}", listed(self.nodes.keys()))),
            None => Ok(named),
        }
    }

    /// Gives the cluster a quorum that can be simulated.
    fn complete_quorum(&mut self, shape: &Shape) -> Result<(), String> {
        if self.voters().next().is_none() {
            self.add_controller(Fate::new(), false);
        }
        // A broker can serve while its vote is missing, as after the loss of its disk, and a fenced one can vote.
        for (id, node) in self.nodes.clone().into_iter().filter(|(_, node)| node.roles == Roles::Both) {
            let quorum = shape.quorum.as_ref().filter(|quorum| quorum.voters.contains(&id));
            let is_missing = quorum.map_or(node.is_down, |quorum| quorum.missing.contains(&id));
            if is_missing != node.is_down {
                self.add_controller(node.fate.clone(), is_missing);
                self.nodes.insert(id, Node { roles: Roles::Broker, ..node });
            }
        }
        if 2 * self.voters().filter(|voter| !voter.is_down).count() <= self.voters().count() {
            return Err("a majority of the voters is down already: start them, then rehearse".into());
        }
        Ok(())
    }

    /// Adds a dedicated controller that the real cluster does not have.
    pub(crate) fn add_controller(&mut self, fate: Fate, is_down: bool) {
        let id = (FIRST_STAND_IN..).find(|id| !self.nodes.contains_key(id)).expect("some id is free");
        self.nodes.insert(id, Node { roles: Roles::Controller, rack: None, is_down, fate });
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values().filter(|node| node.roles.is_voter())
    }

    pub(crate) fn racks(&self) -> BTreeSet<&str> {
        self.nodes.values().filter_map(|node| node.rack.as_deref()).collect_tree()
    }

    /// Whether no fault hits a node.
    pub(crate) fn spares(&self, id: i32) -> bool {
        self.nodes[&id].fate.is_empty()
    }

    /// Whether a fault does one of these harms to a node.
    pub(crate) fn suffers(&self, id: i32, harms: &[Harm]) -> bool {
        self.nodes[&id].fate.iter().any(|fault| harms.contains(&self.harms[*fault]))
    }

    /// The brokers that run and that no fault hits.
    pub(crate) fn spared_brokers(&self) -> impl Iterator<Item = i32> {
        let is_spared = |node: &Node| node.roles.is_broker() && !node.is_down && node.fate.is_empty();
        self.nodes.iter().filter(move |(_, node)| is_spared(node)).map(|(id, _)| *id)
    }

    fn partition(
        &self,
        topic: &str,
        read: &shape::Partition,
        settings: Settings,
    ) -> Result<Partition, String> {
        let is_broker = |id: &i32| self.nodes.get(id).is_some_and(|node| node.roles.is_broker());
        let distinct: BTreeSet<i32> = read.replicas.iter().copied().filter(is_broker).collect_tree();
        let mut named =
            read.in_sync.iter().chain(&read.eligible).chain((0 <= read.leader).then_some(&read.leader));
        if distinct.is_empty()
            || distinct.len() < read.replicas.len()
            || named.any(|id| !distinct.contains(id))
        {
            return Err(format!(
                "partition {} of {topic:?} in the shape: its replicas must be distinct brokers, and include its leader and \
                 its in-sync and eligible replicas",
                read.index
            ));
        }
        let reassigned = reassigned(topic, read, settings)?.map(Box::new);
        // The simulated partition is not being reassigned, so it gets the minimum that is in force in the real one.
        let before = read.replicas.iter().filter(|id| !read.adding.contains(id)).count();
        let settings = match read.adding.is_empty() {
            true => settings,
            false => Settings { min_in_sync: settings.min_in_sync.min(before), ..settings },
        };
        let is_up = |id: &i32| !self.nodes[id].is_down;
        // The controller is about to replace a leader on a fenced broker.
        let serving = [read.leader].into_iter().chain(read.in_sync.iter().copied());
        let serving: Vec<i32> = if read.leader < 0 { Vec::new() } else { serving.filter(is_up).collect() };
        let leader = serving.first().copied();
        let in_sync = read.replicas.iter().filter(|id| serving.contains(id)).count();
        let is_short = in_sync < settings.min_in_sync.min(read.replicas.len());
        let state = |id: &i32| {
            let is_eligible = is_short && (read.eligible.contains(id) || read.in_sync.contains(id));
            match (is_eligible, is_up(id)) {
                _ if serving.contains(id) => State::Up,
                (true, true) if leader.is_some() => State::LaggingEligible,
                (true, _) => State::DownEligible,
                (false, true) => State::Lagging,
                (false, false) => State::Down,
            }
        };
        let mut replicas: Vec<(i32, State)> = read.replicas.iter().map(|id| (*id, state(id))).collect();
        if !replicas.iter().any(|(_, state)| state.is_complete()) {
            // A simulated partition needs a leader at first.
            let at = replicas.iter().position(|(_, state)| *state == State::Down).unwrap_or(0);
            replicas[at].1 = State::DownEligible;
        }
        // The real controller has made no unclean election here, so the simulated one must not either.
        let has_candidate = replicas.iter().any(|(_, state)| state.is_lagging());
        let unclean = settings.unclean && (leader.is_some() || !has_candidate);
        let settings = Settings { unclean, ..settings };
        Ok(Partition { topic: topic.to_owned(), index: read.index, replicas, leader, settings, reassigned })
    }
}

/// A partition after its reassignment, if it has one.
fn reassigned(topic: &str, read: &shape::Partition, settings: Settings) -> Result<Option<Partition>, String> {
    if read.adding.is_empty() && read.removing.is_empty() {
        return Ok(None);
    }
    let is_proper_part = |part: &[i32]| {
        part.iter().all(|id| read.replicas.contains(id)) && read.replicas.iter().any(|id| !part.contains(id))
    };
    if !is_proper_part(&read.adding) || !is_proper_part(&read.removing) {
        return Err(format!(
            "partition {} of {topic:?} in the shape: `adding` and `removing` must each name some of its replicas, but not all",
            read.index
        ));
    }
    let staying = read.replicas.iter().copied().filter(|id| !read.removing.contains(id));
    let leader = staying.clone().min_by_key(|id| *id != read.leader);
    let replicas = staying.map(|id| (id, State::Up)).collect();
    Ok(Some(Partition {
        topic: topic.to_owned(),
        index: read.index,
        replicas,
        leader,
        settings,
        reassigned: None,
    }))
}

impl Unknown {
    fn of(shape: &Shape, supplied: &Supplied, faults: &[Fault], cluster: &Cluster) -> Unknown {
        let mut sentences = Vec::new();
        if supplied.voters.is_none() && cluster.voters().next().is_none() {
            sentences.push(
                "The voters of the metadata quorum, which were simulated as outside the fault. Supply them with --voters \
                 1,2,3, or --voters unaffected if ZooKeeper or the controllers keep their majority."
                    .to_owned(),
            );
        }
        let rackless: Vec<&i32> =
            cluster.nodes.iter().filter(|(_, node)| node.rack.is_none()).map(|(id, _)| id).collect();
        let names_rack = faults.iter().any(|fault| matches!(fault.target, Target::Racks(_)));
        if let Some(first) = rackless.first().filter(|_| names_rack) {
            sentences.push(format!(
                "The rack of {} ({}), simulated as outside the fault. Supply each with --rack {first}=RACK.",
                counted(rackless.len(), "node"),
                listed(&rackless)
            ));
        }
        // A fault that ends or stops the process has settled the question.
        let ending = [Harm::Crash, Harm::Power, Harm::Disk, Harm::Pause, Harm::Isolate];
        let silent =
            shape.brokers.iter().filter(|broker| broker.is_silent && !cluster.suffers(broker.id, &ending));
        let silent: Vec<i32> = silent.map(|broker| broker.id).collect();
        if let Some(first) = silent.first().filter(|_| !supplied.trusts_silent_brokers) {
            sentences.push(format!(
                "The state of {} ({}): no response, although the controller has not fenced it. Add --fault 'broker {first} hangs', \
                 or --trust-silent-brokers if only this machine cannot reach it.",
                counted(silent.len(), "broker"),
                listed(&silent)
            ));
        }
        let concerns_all = !sentences.is_empty();
        let names = |is_named: &dyn Fn(&shape::Topic) -> bool| -> BTreeSet<String> {
            shape.topics.iter().filter(|topic| is_named(topic)).map(|topic| topic.name.clone()).collect_tree()
        };
        let mut topics = names(&|topic: &shape::Topic| supplied.settings_of(topic).is_none());
        if !topics.is_empty() {
            sentences.push(format!(
                "The settings of {}, not simulated: {}. Allow DescribeConfigs, or supply min.insync.replicas, \
                 unclean.leader.election.enable and flush.messages, each with --assume NAME=VALUE.",
                counted(topics.len(), "topic"),
                listed(&topics)
            ));
        }
        let undescribed = names(&|topic: &shape::Topic| topic.partitions.is_empty());
        if !undescribed.is_empty() {
            sentences.push(format!("The partitions of {}. Read the cluster again.", listed(&undescribed)));
        }
        topics.extend(undescribed);
        if shape.may_hide_topics && !supplied.accepts_hidden_topics {
            sentences.push(
                "Topics that this user may not describe, which may include the internal ones. Allow Describe on all topics, \
                 or pass --visible-topics-only."
                    .to_owned(),
            );
        }
        Unknown { sentences, concerns_all, topics }
    }
}
