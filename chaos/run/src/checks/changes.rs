//! Notes what has changed since the last look, for reports and coverage.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_core::{controller::Image, types::Offset};

use super::{
    Checker,
    probes::{Probe, Probes, Shape},
};
use crate::{
    cluster::{
        Cluster,
        look::Look,
        recorder::{Moment, Recorder},
    },
    common::hosts::{member_name, name},
    journal::Fact,
    workloads::group::Told,
};

/// What the looks of a run have seen so far, so that each notes only changes.
#[derive(Default)]
pub(crate) struct Changes {
    metadata: (Offset, Arc<Image>),
    quorum_leaders: Vec<(usize, i32)>,
    /// For each node, the leader of the quorum that it knows, the epoch, and how far it has replayed.
    quorum_views: BTreeMap<usize, (Option<i32>, i32, i64)>,
    members: usize,
    outcomes: Vec<Option<bool>>,
}

impl Changes {
    /// Notes the replicas, the leaders of the quorum and the partitions that have changed.
    pub(crate) fn note(&mut self, at: Duration, look: &Look<'_>, recorder: &Recorder, probes: &mut Probes) {
        let views = || look.up.iter().map(|(node, ..)| *node).zip(&look.views);

        let newest = views().max_by_key(|(_, view)| (view.replayed, view.controls));
        if let Some((node, view)) = newest.filter(|(_, view)| self.metadata.0 < view.replayed) {
            let (_, before) = std::mem::replace(&mut self.metadata, (view.replayed, view.image.clone()));
            note_decisions(
                at,
                &name(view.leader.map_or(node, |leader| leader.0 as usize)),
                [&before, &view.image],
                recorder,
                probes,
            );
        }
        if !recorder.is_on() {
            return;
        }
        for (node, view) in views().filter(|(_, view)| view.leader == Some(view.replica.node)) {
            if !self.quorum_leaders.contains(&(node, view.epoch.0)) {
                self.quorum_leaders.push((node, view.epoch.0));
                recorder.record(at, &name(node), || Fact::LeadsQuorum(view.epoch.0));
            }
        }
        self.quorum_views.retain(|node, _| views().any(|(up, _)| up == *node));
        for (node, view) in views() {
            let (leader, epoch, end) = (view.leader.map(|leader| leader.0), view.epoch.0, view.replayed.0);
            let before = self.quorum_views.insert(node, (leader, epoch, end));
            if before.is_none_or(|before| (before.0, before.1) != (leader, epoch)) {
                recorder.record(at, &name(node), || Fact::KnowsQuorum { leader, epoch });
            }
            if view.controls.is_some() && before != Some((leader, epoch, end)) {
                recorder.record(at, &name(node), || Fact::CommittedMetadata { end, epoch });
            }
        }
        recorder.with(|observed| {
            for &((node, ..), ref state) in &look.replicas {
                let moments = observed.moments.entry(state.topic.to_string()).or_default();
                let moment = Moment {
                    at,
                    node: *node,
                    partition: state.index.0,
                    epoch: state.epoch.0,
                    leads: state.leads,
                    log_end: state.log_end.0,
                    high_watermark: state.high_watermark.0,
                };
                let last = moments.iter().rfind(|m| (m.node, m.partition) == (*node, state.index.0));
                if last.is_none_or(|last| Moment { at, ..*last } != moment) {
                    moments.push(moment);
                }
            }
        });
    }
}

fn note_decisions(
    at: Duration,
    controller: &str,
    [before, after]: [&Image; 2],
    recorder: &Recorder,
    probes: &mut Probes,
) {
    let cause = |replicas: &[i32]| {
        after.brokers().filter(|broker| replicas.contains(&broker.node.0)).find_map(|broker| {
            let old = before.broker(broker.node)?;
            let what = match (broker.is_fenced, broker.is_stopping, broker.is_disk_full) {
                _ if old.epoch != broker.epoch => "has started",
                (is_fenced, ..) if is_fenced != old.is_fenced => {
                    ["is active", "is fenced"][usize::from(is_fenced)]
                }
                (_, true, _) if !old.is_stopping => "stops",
                (.., true) if !old.is_disk_full => "has a full disk",
                _ => return None,
            };
            Some(format!("broker {} {what}", broker.node))
        })
    };
    for topic in after.topics() {
        for (index, new) in topic.indexed() {
            let old = before.partition(topic.id, index);
            if old == Some(new) {
                continue;
            }
            old.into_iter().for_each(|old| probes.reach(Probe::Changed(Shape::of(old), Shape::of(new)), at));
            recorder.record(at, controller, || Fact::Decided {
                partition: format!("{}-{index}", topic.name),
                before: old.cloned().map(Box::new),
                after: Box::new(new.clone()),
                cause: cause(&new.replicas),
            });
        }
    }
}

impl Checker<'_> {
    /// Notes what members and transactional clients have learned since the last look.
    pub(crate) fn observe_outcomes(&mut self, cluster: &Cluster<'_>) {
        if !cluster.recorder.is_on() {
            return;
        }
        let (group, transactions) = (self.clients.group.lock(), self.clients.transactions.lock());
        for (member, told) in
            group[self.changes.members..].iter().filter(|(_, told)| !matches!(told, Told::Read(..)))
        {
            cluster.record(&member_name(*member), Fact::Member(told.clone()));
        }
        self.changes.members = group.len();
        self.changes.outcomes.resize(transactions.len(), None);
        for (at, written) in transactions.iter().enumerate() {
            // A record is named after its transaction, and that after its client.
            let name =
                written.records.first().and_then(|(_, value)| value.rsplit_once('-')).map(|(name, _)| name);
            if let Some(name) = name.filter(|_| self.changes.outcomes[at] != written.is_committed) {
                self.changes.outcomes[at] = written.is_committed;
                let client = name.split('-').next().unwrap_or_default().replace('z', "t");
                cluster.record(
                    &client,
                    Fact::Outcome { transaction: name.to_owned(), is_committed: written.is_committed },
                );
            }
        }
    }

    /// Notes what producers did.
    pub(crate) fn observe_clients(&self, cluster: &Cluster<'_>) {
        let histories = self.clients.histories.iter().map(|history| history.lock().clone());
        cluster.recorder.with(|observed| observed.histories = histories.collect());
    }
}
