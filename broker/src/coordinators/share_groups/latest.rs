//! Chooses the start offsets of a group with `share.auto.offset.reset=latest`.

use std::collections::BTreeSet;

use ottla_core::{controller::Image, types::Timestamp};
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    group::share::{Progress, Start, Work},
    share::config::ShareGroupConfig,
    types::PartitionId,
};

use crate::coordinators::log_ends::end_at;
use crate::{
    controller::Common,
    coordinators::log_ends::{Purpose, log_ends},
};

/// The results of asking the leaders about partitions that start at their end offset.
#[derive(Default)]
pub(super) struct Latest {
    /// The end offsets that were found, for the group coordinator to store.
    pub(super) progress: Progress,
    /// The partitions that this node may not describe. Their leaders choose the start.
    pub(super) unauthorized: BTreeSet<PartitionId>,
    /// The error for any other partition whose end offset is unknown.
    pub(super) failure: Option<String>,
}

/// Returns the partitions that start at an end offset which is not known yet.
pub(super) fn unchosen(work: &Work) -> Vec<PartitionId> {
    let open =
        work.initialize.iter().filter(|(_, due)| matches!(due.start, Start::Latest | Start::Since(..)));
    open.map(|(partition, _)| *partition).collect()
}

/// Asks the leaders for the end offsets that are not known yet.
pub(super) async fn look_up<E: Env>(common: &Common<E>, group: &str, work: &Work) -> Latest {
    let (partitions, mut latest) = (unchosen(work), Latest::default());
    if partitions.is_empty() {
        return latest;
    }
    let (settings, image) = (common.settings.latest(), common.channel.quorum.image());
    let is_read_committed = ShareGroupConfig::new(&settings.share, &image, group).is_read_committed;
    let ends = log_ends(common, &partitions, Purpose::Start { is_read_committed }).await;
    for (partition, due) in &work.initialize {
        let mut end = ends.get(partition).copied();
        if let (Some(Ok(present)), Start::Since(time, epoch)) = (end, due.start) {
            end = Some(end_at(common, *partition, present, (time, epoch)).await);
        }
        match end {
            Some(Ok(end)) => {
                let list = if due.start == Start::Latest {
                    &mut latest.progress.chosen
                } else {
                    &mut latest.progress.found_since
                };
                list.push((*partition, due.state_epoch, Start::End(end.offset, end.epoch)));
            }
            Some(Err(ErrorCode::TopicAuthorizationFailed)) => _ = latest.unauthorized.insert(*partition),
            Some(Err(code)) => latest.failure = Some(format!("the end of a partition is unknown: {code}")),
            None => {}
        }
    }
    latest
}

impl Latest {
    /// Defers the partitions whose end offsets are unknown. Each will start at the end offset that it had at
    /// `time`, in its leader epoch from `image`.
    pub(super) fn postpone_unknown(&mut self, work: &Work, image: &Image, time: Timestamp) {
        // If a partition has several entries, the first takes effect.
        for (id, due) in work
            .initialize
            .iter()
            .filter(|(id, due)| due.start == Start::Latest && !self.unauthorized.contains(id))
        {
            let since = image
                .partition(id.topic, id.index)
                .map(|partition| Start::Since(time, partition.leader_epoch));
            self.progress.chosen.extend(since.map(|since| (*id, due.state_epoch, since)));
        }
    }
}
