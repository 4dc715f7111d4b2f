//! The controller model: one partition while its brokers are fenced, stop, restart, change disks and are reassigned.
//!
//! Brokers see the metadata at once, and a replica is only complete or not. The model `replicas` has logs and delays instead.

use ottla_core::{
    controller::{Image, PartitionImage, brokers, elections, partitions::Election, reassign},
    replica::Proposal,
    types::{BrokerEpoch, PartitionEpoch},
};

use super::metadata::{Controller, Directory, PARTITION, TOPIC, summary};
use crate::{
    bounds::{Bound, Bounds},
    fingerprint::Shared,
    machine::{Checked, Halt, Machine, Notes, check, probes, stay_within},
    model::Model,
};

pub(super) const MODEL: Model = Model::of::<Cluster>(
    "controller",
    "registration, fencing, elections, eligible replicas and reassignments of one partition",
    &[
        Bound::new("brokers", 3, (3, 5), "brokers; each can be fenced, lag and catch up any number of times")
            .within(2, 7),
        Bound::new("replicas", 3, (2, 4), "replicas at the start").within(2, 7),
        Bound::new("min_in_sync", 2, (1, 3), "min.insync.replicas at the start").within(1, 7),
        Bound::new(
            "restarts",
            2,
            (0, 8),
            "restarts: clean, with lost records, with a corrupt replica or on another disk",
        ),
        Bound::new("shutdowns", 0, (0, 3), "controlled shutdowns"),
        Bound::new("full_disks", 0, (0, 3), "disks that become full, and may get free space again"),
        Bound::new(
            "reassignments",
            0,
            (0, 4),
            "reassignments that add, remove or replace a replica; each can be cancelled",
        ),
        Bound::new("min_changes", 0, (0, 2), "changes of min.insync.replicas"),
        Bound::new("unclean_elections", 0, (0, 1), "unclean elections that an operator asks for"),
    ],
    PROBES,
)
.with_passes(&[
    "restarts=1 shutdowns=1",
    "restarts=0 full_disks=1",
    "replicas=2 restarts=1 reassignments=1",
    "restarts=1 min_changes=1",
    "restarts=1 unclean_elections=1",
]);

probes! {
    NEW_LEADER = "another broker becomes the leader",
    NO_LEADER = "the partition has no leader",
    ELIGIBLE_ELECTED = "an eligible replica is elected",
    DISK_RETURNED = "a disk that was away counts again",
    JOIN_REFUSED = "the controller refuses a replica for the in-sync set",
    REASSIGNED = "a reassignment completes with a new replica",
}

#[derive(Clone, Copy, PartialEq)]
enum Step {
    Commit,
    /// The broker catches up, and the leader proposes it for the in-sync set.
    Join(i32),
    Lag(i32),
    Heartbeat(i32),
    Expire(i32),
    Shutdown(i32),
    ToggleFull(i32),
    Restart(i32, Restart),
    Reassign {
        add: Option<i32>,
        remove: Option<i32>,
    },
    Cancel,
    SetMinInSync(u8),
    ElectPreferred,
    ElectUnclean,
    /// Tests that a proposal with the partition epoch before the current one is refused.
    ProposeStale,
    /// Tests that a proposal with the broker epoch before the current one is refused.
    ProposeEarlierProcess(i32),
    /// Tests that a snapshot restores the image.
    Snapshot,
}

#[derive(Clone, Copy, PartialEq)]
enum Restart {
    Clean,
    LostRecords,
    Corrupt,
    OtherDisk,
}

#[derive(Clone, Copy, Default, Hash)]
struct Disk {
    last_epoch: BrokerEpoch,
    /// It has every committed record.
    is_complete: bool,
}

#[derive(Clone, Copy, Default, Hash)]
struct Broker {
    /// The broker runs with the first of its disks. The other is empty until it is used.
    disks: [Disk; 2],
    is_swapped: bool,
    is_stopping: bool,
    is_full: bool,
}

/// What may still happen.
#[derive(Clone, Hash)]
struct Budget {
    restarts: u8,
    shutdowns: u8,
    full_disks: u8,
    reassignments: u8,
    min_changes: u8,
    unclean_elections: u8,
}

#[derive(Clone, Hash)]
struct Cluster {
    controller: Shared<Controller>,
    brokers: Vec<Broker>,
    /// No restart has lost records or changed a disk.
    has_lost_nothing: bool,
    left: Budget,
}

/// The replicas, without those that a reassignment is adding.
fn settled(partition: &PartitionImage) -> Vec<i32> {
    partition.replicas.iter().copied().filter(|node| !partition.adding.contains(node)).collect()
}

impl Cluster {
    fn nodes(&self) -> impl Iterator<Item = i32> + use<> {
        1..=self.brokers.len() as i32
    }

    fn broker(&mut self, node: i32) -> &mut Broker {
        &mut self.brokers[node as usize - 1]
    }

    fn is_complete(&self, node: i32) -> bool {
        self.brokers[node as usize - 1].disks[0].is_complete
    }

    /// From now on, only the current disks of the in-sync set have every committed record.
    fn commit(&mut self) {
        let in_sync = &self.controller.partition().in_sync;
        for (node, broker) in (1..).zip(&mut self.brokers) {
            broker.disks[0].is_complete = in_sync.contains(&node);
            broker.disks[1].is_complete = false;
        }
    }

    /// Returns the leader's proposal of the in-sync set with `node` added or removed.
    fn proposal(&self, node: Option<i32>) -> (i32, Proposal) {
        let partition = self.controller.partition();
        let staying = partition.in_sync.iter().copied().filter(|known| Some(*known) != node);
        let joining = node.filter(|node| !partition.in_sync.contains(node));
        let in_sync = staying.chain(joining).map(|node| (node, self.controller.broker(node).epoch)).collect();
        let PartitionImage { leader, leader_epoch, partition_epoch, .. } = *partition;
        (leader.expect("only a leader proposes").0, Proposal { leader_epoch, partition_epoch, in_sync })
    }

    fn heartbeat(&mut self, node: i32) {
        let Broker { is_stopping, is_full, .. } = *self.broker(node);
        self.controller.heartbeat(node, is_stopping, is_full);
    }

    fn restart(&mut self, node: i32, how: Restart) {
        self.left.restarts -= 1;
        self.has_lost_nothing &= how == Restart::Clean;
        let broker = self.broker(node);
        (broker.is_stopping, broker.is_full) = (false, false);
        match how {
            Restart::Clean => {}
            Restart::LostRecords | Restart::Corrupt => broker.disks[0].is_complete = false,
            Restart::OtherDisk => {
                broker.disks.swap(0, 1);
                broker.is_swapped = !broker.is_swapped;
            }
        }
        let directory = Directory {
            number: broker.is_swapped.into(),
            last_epoch: broker.disks[0].last_epoch,
            is_suspect: how == Restart::LostRecords,
            is_corrupt: how == Restart::Corrupt,
        };
        self.broker(node).disks[0].last_epoch = self.controller.register(node, directory);
    }

    fn reassign(&mut self, target: Option<&[i32]>) -> Checked {
        let decided = reassign::reassign(&self.controller.image, TOPIC, PARTITION, target, true);
        self.controller.append(decided.map_err(|_| Halt::Discard)?);
        Ok(())
    }

    fn elect(&mut self, election: Election) -> Checked {
        let decided = elections::elect(&self.controller.image, TOPIC, PARTITION, election);
        self.controller.append([decided.map_err(|_| Halt::Discard)?]);
        Ok(())
    }

    fn act(&mut self, step: Step, notes: &mut Notes) -> Checked {
        match step {
            Step::Commit => self.commit(),
            Step::Join(node) | Step::Lag(node) => {
                let (leader, proposal) = self.proposal(Some(node));
                self.broker(node).disks[0].is_complete = true;
                if let Err(code) = self.controller.alter(leader, &proposal) {
                    notes.reach(JOIN_REFUSED);
                    notes.log_effect(format_args!("the controller refuses: {code}"));
                }
            }
            Step::Heartbeat(node) => self.heartbeat(node),
            Step::Expire(node) => self.controller.expire(node),
            Step::Shutdown(node) => {
                self.left.shutdowns -= 1;
                self.broker(node).is_stopping = true;
                self.heartbeat(node);
            }
            Step::ToggleFull(node) => {
                let is_full = !self.broker(node).is_full;
                self.left.full_disks -= u8::from(is_full);
                self.broker(node).is_full = is_full;
                self.heartbeat(node);
            }
            Step::Restart(node, how) => self.restart(node, how),
            Step::Reassign { add, remove } => {
                self.left.reassignments -= 1;
                let staying =
                    settled(self.controller.partition()).into_iter().filter(|node| Some(*node) != remove);
                let target: Vec<i32> = add.into_iter().chain(staying).collect();
                // The only replica of a partition is trusted whatever it has lost.
                stay_within(2 <= target.len())?;
                self.reassign(Some(&target))?;
            }
            Step::Cancel => self.reassign(None)?,
            Step::SetMinInSync(count) => {
                self.left.min_changes -= 1;
                let records = brokers::defaults(&self.controller.image, count.into());
                self.controller.append(records);
            }
            Step::ElectPreferred => self.elect(Election::Preferred)?,
            Step::ElectUnclean => {
                self.left.unclean_elections -= 1;
                self.elect(Election::Unclean)?;
                self.commit();
            }
            Step::ProposeStale => {
                let (leader, mut proposal) = self.proposal(None);
                proposal.partition_epoch = PartitionEpoch(proposal.partition_epoch.0 - 1);
                let is_refused = self.controller.alter(leader, &proposal).is_err();
                check!(
                    is_refused,
                    "STALE PROPOSAL",
                    "the controller accepts a proposal of an earlier partition epoch"
                );
                return Err(Halt::Discard);
            }
            Step::ProposeEarlierProcess(node) => {
                let (leader, mut proposal) = self.proposal(Some(node));
                proposal
                    .in_sync
                    .iter_mut()
                    .filter(|(known, _)| *known == node)
                    .for_each(|(_, epoch)| epoch.0 -= 1);
                let is_refused = self.controller.alter(leader, &proposal).is_err();
                check!(
                    is_refused,
                    "STALE PROPOSAL",
                    "broker {node} joins for what it had before its restart"
                );
                return Err(Halt::Discard);
            }
            Step::Snapshot => {
                let mut restored = Image::default();
                self.controller.image.snapshot().iter().for_each(|record| restored.replay(record));
                check!(restored == self.controller.image, "META-3", "the image differs after a snapshot");
                return Err(Halt::Discard);
            }
        }
        Ok(())
    }

    fn verify(&self, before: &PartitionImage, notes: &mut Notes) -> Checked {
        let (image, now) = (&self.controller.image, self.controller.partition());
        if now != before {
            notes.log_effect(format_args!("{}", summary(now)));
        }
        if now.leader != before.leader {
            check!(
                before.leader_epoch < now.leader_epoch,
                "REPL-3",
                "the leader changes within one leader epoch"
            );
            notes.reach(if now.leader.is_some() { NEW_LEADER } else { NO_LEADER });
            notes.reach_if(
                now.leader.is_some_and(|leader| before.eligible.contains(&leader.0)),
                ELIGIBLE_ELECTED,
            );
        }
        for node in &now.in_sync {
            check!(image.is_active(*node), "ISR-2", "broker {node} is in sync, but fenced or stopping");
        }
        for node in now.in_sync.iter().chain(&now.eligible) {
            check!(
                self.is_complete(*node),
                "REPL-6",
                "broker {node} is in sync or eligible, and lacks a committed record"
            );
            let can_lead = image.is_active(*node);
            check!(
                now.leader.is_some() || !can_lead,
                "NO LEADER",
                "there is no leader, although broker {node} could lead"
            );
            notes.reach_if(before.absent.iter().any(|absent| absent.node == *node), DISK_RETURNED);
        }
        let knows_one = !now.in_sync.is_empty() || !now.eligible.is_empty();
        check!(
            knows_one || !self.has_lost_nothing,
            "NO LEADER",
            "no replica can ever be elected, although no disk has lost anything"
        );
        let earlier = settled(before);
        for node in settled(now).into_iter().filter(|node| !earlier.contains(node)) {
            notes.reach(REASSIGNED);
            check!(
                self.is_complete(node),
                "REASSIGNMENT",
                "the reassignment ends before broker {node} has the records"
            );
        }
        Ok(())
    }

    fn reassignments(&self, steps: &mut Vec<Step>) {
        let settled = settled(self.controller.partition());
        for add in self.nodes().filter(|node| !settled.contains(node)).map(Some).chain([None]) {
            let removals = settled.iter().copied().map(Some).chain(add.map(|_| None));
            steps.extend(removals.map(|remove| Step::Reassign { add, remove }));
        }
    }
}

impl Machine for Cluster {
    type Step = Step;

    fn new(bounds: &Bounds) -> Result<Cluster, String> {
        let (count, replicas) = (bounds.get("brokers"), bounds.get("replicas"));
        if count < replicas {
            return Err(format!("{replicas} replicas need as many brokers: raise `brokers`"));
        }
        let disks = [Disk { last_epoch: BrokerEpoch(1), is_complete: false }, Disk::default()];
        let mut cluster = Cluster {
            controller: Shared::new(Controller::new(count, replicas, bounds.get("min_in_sync"), false)),
            brokers: vec![Broker { disks, ..Broker::default() }; count.into()],
            has_lost_nothing: true,
            left: Budget {
                restarts: bounds.get("restarts"),
                shutdowns: bounds.get("shutdowns"),
                full_disks: bounds.get("full_disks"),
                reassignments: bounds.get("reassignments"),
                min_changes: bounds.get("min_changes"),
                unclean_elections: bounds.get("unclean_elections"),
            },
        };
        cluster.commit();
        Ok(cluster)
    }

    fn steps(&self) -> Vec<Step> {
        let (partition, left) = (self.controller.partition(), &self.left);
        let (leader, mut steps) = (partition.leader.map(|leader| leader.0), vec![Step::Snapshot]);
        if leader.is_some() {
            steps.push(Step::ProposeStale);
            steps.extend((self.controller.min_in_sync() <= partition.in_sync.len()).then_some(Step::Commit));
            steps.extend((leader != partition.replicas.first().copied()).then_some(Step::ElectPreferred));
        } else if 0 < left.unclean_elections {
            steps.push(Step::ElectUnclean);
        }
        for (node, broker) in self.nodes().zip(&self.brokers) {
            let known = self.controller.broker(node);
            steps.extend((!known.is_active()).then_some(Step::Heartbeat(node)));
            steps.extend((!known.is_fenced).then_some(Step::Expire(node)));
            if leader.is_some_and(|leader| leader != node) && partition.has_replica(node) {
                if partition.in_sync.contains(&node) {
                    steps.push(Step::Lag(node));
                } else {
                    steps.extend([Step::Join(node), Step::ProposeEarlierProcess(node)]);
                }
            }
            steps.extend((0 < left.shutdowns && !broker.is_stopping).then_some(Step::Shutdown(node)));
            steps.extend((0 < left.full_disks || broker.is_full).then_some(Step::ToggleFull(node)));
            if 0 < left.restarts {
                let all = [Restart::Clean, Restart::LostRecords, Restart::Corrupt, Restart::OtherDisk];
                steps.extend(all.map(|how| Step::Restart(node, how)));
            }
        }
        if 0 < left.reassignments {
            self.reassignments(&mut steps);
        }
        steps.extend(reassign::current(partition).map(|_| Step::Cancel));
        if 0 < left.min_changes {
            let others = (1..=3u8)
                .filter(|count| i32::from(*count) != self.controller.image.controllers_min_in_sync());
            steps.extend(others.map(Step::SetMinInSync));
        }
        steps
    }

    fn is_fault(&self, step: Step) -> bool {
        matches!(
            step,
            Step::Shutdown(_)
                | Step::ToggleFull(_)
                | Step::Restart(..)
                | Step::Reassign { .. }
                | Step::Cancel
                | Step::SetMinInSync(_)
                | Step::ElectUnclean
        )
    }

    fn describe(&self, step: Step) -> String {
        match step {
            Step::Commit => "the in-sync set commits a record".into(),
            Step::Join(node) => format!("broker {node} catches up, and the leader proposes to add it"),
            Step::Lag(node) => format!("broker {node} lags, and the leader proposes to remove it"),
            Step::Heartbeat(node) => format!("broker {node} sends a heartbeat"),
            Step::Expire(node) => format!("the session of broker {node} expires"),
            Step::Shutdown(node) => format!("broker {node} asks to shut down"),
            Step::ToggleFull(node) if self.brokers[node as usize - 1].is_full => {
                format!("broker {node} has free disk space again")
            }
            Step::ToggleFull(node) => format!("broker {node} reports a full disk"),
            Step::Restart(node, Restart::Clean) => format!("broker {node} restarts"),
            Step::Restart(node, Restart::LostRecords) => {
                format!("broker {node} restarts, and has lost records")
            }
            Step::Restart(node, Restart::Corrupt) => {
                format!("broker {node} restarts, and cannot open its replica")
            }
            Step::Restart(node, Restart::OtherDisk) => format!("broker {node} restarts with its other disk"),
            Step::Reassign { add, remove } => {
                format!("a reassignment adds {:?} and removes {:?}", add.as_slice(), remove.as_slice())
            }
            Step::Cancel => "the reassignment is cancelled".into(),
            Step::SetMinInSync(count) => format!("min.insync.replicas becomes {count}"),
            Step::ElectPreferred => "an operator asks for the preferred leader".into(),
            Step::ElectUnclean => "an operator asks for an unclean election".into(),
            Step::ProposeStale => "a proposal of an earlier partition epoch arrives".into(),
            Step::ProposeEarlierProcess(node) => {
                format!("a proposal to add broker {node} in an earlier broker epoch arrives")
            }
            Step::Snapshot => "the metadata is restored from a snapshot".into(),
        }
    }

    fn apply(&mut self, step: Step, notes: &mut Notes) -> Checked {
        let before = self.controller.clone();
        self.act(step, notes)?;
        self.verify(before.partition(), notes)
    }
}
