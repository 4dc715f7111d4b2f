//! One attempt at the work that a share group has in the share coordinator.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    group::share::{Progress, Start, Work},
    share::state::{Reply, ShareKey},
    types::{LeaderEpoch, Offset, PartitionId, PartitionIndex},
};

use super::latest::Latest;
use crate::{
    controller::Common,
    coordinators::{
        log_ends::{Purpose, log_ends},
        share_state::{StateClient, call::Call},
    },
};

/// The attempts for one group.
pub(super) struct Rounds<'a, E: Env> {
    common: &'a Common<E>,
    states: &'a StateClient<E>,
    group: Arc<str>,
    /// For each reset, by partition and state epoch: the epoch of the first leader that was asked, if its log
    /// reaches the new start offset.
    resets: BTreeMap<(PartitionId, i32), Option<LeaderEpoch>>,
    /// Why the last attempt left something undone.
    pub(super) failure: Option<String>,
}

impl<'a, E: Env> Rounds<'a, E> {
    pub(super) fn new(common: &'a Common<E>, states: &'a StateClient<E>, group: &str) -> Rounds<'a, E> {
        Rounds { common, states, group: group.into(), resets: BTreeMap::new(), failure: None }
    }

    /// Does as much of `work` as is possible now.
    pub(super) async fn attempt(&mut self, work: &Work, latest: Latest) -> Progress {
        let mut progress = Progress::default();
        self.failure = latest.failure;
        self.look_up_resets(work).await;
        if let Err(why) = self.states.shards.ensure_topic().await {
            self.failure = Some(why);
            return progress;
        }
        self.initialize(work, &latest.unauthorized, &mut progress).await;
        self.delete(work, &mut progress).await;
        self.verify(work, &mut progress).await;
        progress
    }

    fn key(&self, partition: PartitionId) -> ShareKey {
        ShareKey { group: self.group.clone(), partition }
    }

    /// Looks up the leader epochs that the new start offsets refer to. A reset does not wait for a partition
    /// without a leader.
    async fn look_up_resets(&mut self, work: &Work) {
        let mut starts = BTreeMap::new();
        for (partition, due) in &work.initialize {
            if let Start::At(start) = due.start
                && Offset(0) < start
                && !self.resets.contains_key(&(*partition, due.state_epoch))
            {
                starts.insert(*partition, (due.state_epoch, start));
            }
        }
        if starts.is_empty() {
            return;
        }
        let partitions: Vec<PartitionId> = starts.keys().copied().collect();
        let ends = log_ends(self.common, &partitions, Purpose::Start { is_read_committed: false }).await;
        let mut unknown = 0_usize;
        for (partition, (state_epoch, start)) in starts {
            let end = ends[&partition].ok();
            unknown += usize::from(end.is_none());
            let epoch = end.filter(|end| start <= end.offset).and_then(|end| end.epoch);
            self.resets.insert((partition, state_epoch), epoch);
        }
        if 0 < unknown {
            let group = &self.group[..self.group.floor_char_boundary(255)];
            tracing::warn!(
                "share group {group:?}: the leaders of {unknown} partitions did not report their ends for a reset. If an \
                 unclean election truncates one before the group uses it, reset it again: it would skip new records"
            );
        }
    }

    async fn initialize(
        &mut self,
        work: &Work,
        unauthorized: &BTreeSet<PartitionId>,
        progress: &mut Progress,
    ) {
        let (image, mut calls, mut asked) = (self.common.channel.quorum.image(), Vec::new(), Vec::new());
        for (partition, due) in &work.initialize {
            let state_epoch = due.state_epoch;
            let (start, leader_epoch) = match due.start {
                Start::At(offset) => {
                    (Some(offset), self.resets.get(&(*partition, state_epoch)).copied().flatten())
                }
                Start::End(offset, epoch) => (Some(offset), epoch),
                Start::Beginning => (Some(Offset(0)), None),
                Start::Latest | Start::Since(..) if !unauthorized.contains(partition) => continue,
                _ => (None, None),
            };
            // Work from a backup may name an epoch that the restored partition has not reached. That would
            // fence its leader.
            let current = image.partition(partition.topic, partition.index).map(|found| found.leader_epoch);
            let leader_epoch = leader_epoch.filter(|epoch| Some(*epoch) <= current);
            calls.push((self.key(*partition), Call::Initialize { state_epoch, start, leader_epoch }));
            asked.push((*partition, *due));
        }
        let (outcomes, mut fenced) = (self.states.ask(calls).await, Vec::new());
        for ((partition, due), outcome) in asked.into_iter().zip(outcomes) {
            let entry = (partition, due.state_epoch);
            match outcome.map_err(|refusal| (refusal.code, refusal)) {
                Ok(_) => progress.initialized.push(entry),
                // There is a position already, such as that of an earlier coordinator's attempt. Only a reset
                // replaces it.
                Err((ErrorCode::FencedStateEpoch, _))
                    if matches!(
                        due.start,
                        Start::Latest | Start::Since(..) | Start::End(..) | Start::Beginning
                    ) =>
                {
                    progress.initialized.push(entry);
                }
                Err((ErrorCode::FencedStateEpoch, _)) => {
                    progress.fenced.push(entry);
                    fenced.push((self.key(partition), Call::Summarize));
                }
                Err((_, refusal)) => self.failure = Some(refusal.to_string()),
            }
        }
        for outcome in self.states.ask(fenced).await {
            if let Ok(Reply::Summary(summary)) = outcome {
                progress.highest_stored_epoch = progress.highest_stored_epoch.max(summary.state_epoch);
            }
        }
    }

    async fn delete(&mut self, work: &Work, progress: &mut Progress) {
        let mut calls = Vec::new();
        for (topic, due) in &work.delete {
            for index in 0..due.partitions {
                let key = self.key(PartitionId { topic: *topic, index: PartitionIndex(index) });
                calls.push((key, Call::Delete { below: Some(due.state_epoch) }));
            }
        }
        let mut outcomes = self.states.ask(calls).await.into_iter();
        for (topic, due) in &work.delete {
            let own: Vec<_> = outcomes.by_ref().take(due.partitions as usize).collect();
            match own.into_iter().find_map(Result::err) {
                None => progress.deleted.push((*topic, due.state_epoch)),
                Some(refusal) => self.failure = Some(refusal.to_string()),
            }
        }
    }

    async fn verify(&mut self, work: &Work, progress: &mut Progress) {
        if work.verify.is_empty() {
            return;
        }
        let (mut calls, mut missing) = (Vec::new(), Vec::new());
        for partition in &work.verify {
            calls.push((self.key(*partition), Call::Summarize));
        }
        let outcomes = self.states.ask(calls).await;
        for (partition, outcome) in work.verify.iter().zip(outcomes) {
            match outcome {
                Ok(Reply::Summary(summary)) if summary.state_epoch == 0 => missing.push(*partition),
                Ok(_) => {}
                Err(refusal) => {
                    self.failure = Some(refusal.to_string());
                    return;
                }
            }
        }
        if !missing.is_empty() {
            let (group, count) = (&self.group[..self.group.floor_char_boundary(255)], missing.len());
            tracing::warn!(
                "share group {group:?}: the state of {count} partitions is lost, so they are consumed from the beginning"
            );
        }
        progress.missing = Some(missing);
    }
}
