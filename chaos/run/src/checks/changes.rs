//! Records what has changed since the last periodic check, for reports and coverage.

use std::{sync::Arc, time::Duration};

use ottla_core::{controller::Image, types::Offset};

use super::{
    Checker,
    probes::{Probe, Probes, Shape},
};
use crate::{
    cluster::{Cluster, recorder::Recorder, view::ClusterView},
    common::hosts::{member_name, name},
    journal::Fact,
    workloads::group::MemberEvent,
};

/// The state at the last periodic check, so that the next one records only changes.
#[derive(Default)]
pub(crate) struct Changes {
    metadata: (Offset, Arc<Image>),
    members: usize,
    outcomes: Vec<Option<bool>>,
}

impl Changes {
    /// Notes the replicas, the leaders of the quorum and the partitions that have changed.
    pub(crate) fn note(
        &mut self,
        at: Duration,
        look: &ClusterView<'_>,
        recorder: &Recorder,
        probes: &mut Probes,
    ) {
        let views = look.up.iter().map(|(node, ..)| *node).zip(&look.views);
        let newest = views.max_by_key(|(_, view)| (view.replayed, view.controls));
        if let Some((node, view)) = newest.filter(|(_, view)| self.metadata.0 < view.replayed) {
            let (_, before) = std::mem::replace(&mut self.metadata, (view.replayed, view.image.clone()));
            note_partitions(at, &name(node), [&before, &view.image], recorder, probes);
        }
        look.up.iter().for_each(|(node, _, running)| recorder.sample(at, *node, running));
    }
}

fn note_partitions(
    at: Duration,
    node: &str,
    [before, after]: [&Image; 2],
    recorder: &Recorder,
    probes: &mut Probes,
) {
    for topic in after.topics() {
        for (index, new) in topic.indexed() {
            let old = before.partition(topic.id, index);
            if old == Some(new) {
                continue;
            }
            old.into_iter().for_each(|old| probes.reach(Probe::Changed(Shape::of(old), Shape::of(new)), at));
            let placed = || Fact::Placed {
                partition: format!("{}-{index}", topic.name),
                image: Box::new(new.clone()),
            };
            recorder.record(at, node, placed);
        }
    }
}

impl Checker<'_> {
    /// Records what members and transactional clients have learned since the last periodic check.
    pub(crate) fn observe_outcomes(&mut self, cluster: &Cluster<'_>) {
        if !cluster.recorder.is_on() {
            return;
        }
        let (group, transactions) = (self.clients.group.lock(), self.clients.transactions.lock());
        for (member, event) in
            group[self.changes.members..].iter().filter(|(_, event)| !matches!(event, MemberEvent::Read(..)))
        {
            cluster.record(&member_name(*member), Fact::Member(event.clone()));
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
}
