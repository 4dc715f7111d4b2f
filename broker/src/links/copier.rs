//! The task that fetches a link's partitions on the broker that leads them.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use ottla_client::{
    ClientError,
    batches::{BatchReader, Event, Place, ReaderConfig},
    link::State,
};
use ottla_core::{
    collect::CollectTree,
    env::{Env, until},
    errors::ErrorCode,
    types::{Mono, Offset},
};

use super::{
    acl_gate::AclGate,
    link::Link,
    lookups::Lookups,
    partition_copy::{PartitionCopy, Problem, stalled},
    source::Source,
};
use crate::storage::partition::Partition;

/// A partition waits for its followers once it has appended this much beyond the high watermark.
const UNCOMMITTED_MAX_BYTES: usize = 16 << 20;
/// The pauses before the second attempt, before later ones, and before those of a partition that waits for an operator.
const PAUSES: [Duration; 3] = [Duration::from_millis(100), Duration::from_secs(1), Duration::from_secs(5)];
/// How often a stalled partition is logged.
const LOG_EVERY: Duration = Duration::from_secs(30);
/// After this long, other tasks of the core get their turn.
const TURN: Duration = Duration::from_millis(2);

struct Copier<'a, E: Env> {
    link: &'a Arc<Link<E>>,
    source: &'a Source<E>,
    lookups: &'a Lookups<'a, E>,
    reader: BatchReader<E>,
    copies: BTreeMap<Place, PartitionCopy<E>>,
    /// The partitions that wait for their next attempt, by its time.
    waiting: BTreeSet<(Mono, Place)>,
    /// The partitions with uncommitted records, and whether each has paused for that.
    uncommitted: BTreeMap<Place, bool>,
    /// The replicas that lead once they have been compared with the object store. No change of metadata reports that.
    pending_leaders: Vec<Arc<Partition<E>>>,
    acl_gate: AclGate,
    turn_began: Mono,
    next_log_at: Mono,
}

pub(super) fn start<E: Env>(link: &Arc<Link<E>>) {
    let own = link.clone();
    link.spawn("link", async move {
        let Ok(source) = &own.source else { return };
        let lookups = &Lookups::new(&own, source);
        let copier = Copier {
            link: &own,
            source,
            lookups,
            reader: BatchReader::new(source.client.clone(), ReaderConfig::default()),
            copies: BTreeMap::new(),
            waiting: BTreeSet::new(),
            uncommitted: BTreeMap::new(),
            pending_leaders: Vec::new(),
            acl_gate: AclGate::default(),
            turn_began: Mono(0),
            next_log_at: Mono(0),
        };
        until(Box::pin(lookups.run()), copier.run()).await;
    });
}

impl<E: Env> Copier<'_, E> {
    async fn run(mut self) {
        let (link, env) = (self.link, &self.link.common.env);
        loop {
            if link.has_new_metadata.swap(false, Ordering::Relaxed) {
                self.follow_metadata();
            }
            while self.has_new_leader() {
                self.follow_metadata();
            }
            self.take_replies();
            self.note_commits();
            self.report();
            while self.waiting.first().is_some_and(|(at, _)| *at <= env.now()) {
                let (_, place) = self.waiting.pop_first().expect("one is due");
                self.begin(&place).await;
                self.end_long_turn().await;
            }
            let next_attempt =
                self.waiting.first().map_or(env.now() + Duration::from_secs(3_600), |(at, _)| *at);
            let woken = async { _ = until(env.sleep_until(next_attempt), link.signal.notified()).await };
            let events = until(woken, self.reader.poll()).await;
            self.turn_began = env.now();
            for (place, event) in events.into_iter().flatten() {
                self.handle(&place, event);
                self.end_long_turn().await;
            }
        }
    }

    async fn end_long_turn(&mut self) {
        let env = &self.link.common.env;
        if TURN < env.now().since(self.turn_began) {
            env.yield_now().await;
            self.turn_began = env.now();
        }
    }

    fn has_new_leader(&self) -> bool {
        self.pending_leaders.iter().any(|partition| {
            // Subscribe first, or a change of role on another core could pass unnoticed.
            partition.wait_for_data(&self.link.signal);
            partition.manifest_check().pending_leadership().is_none()
        })
    }

    /// Keeps one copy for each partition that this broker leads.
    fn follow_metadata(&mut self) {
        let (common, name) = (&self.link.common, Arc::<str>::from(&*self.link.name));
        let (image, now, mut before) = (common.replicas.image(), common.env.now(), take(&mut self.copies));
        let mut new = Vec::new();
        self.pending_leaders.clear();
        for (topic, entry) in self.link.following(&image) {
            let topic_name = ottla_client::Str::from(topic.name.as_str());
            for (index, listed) in
                topic.indexed().filter(|(_, listed)| listed.leader == Some(common.channel.node))
            {
                let here = common.replicas.find_by_id(topic.id, index);
                self.pending_leaders
                    .extend(here.clone().filter(|here| here.manifest_check().pending_leadership().is_some()));
                // The image may be ahead of the replicas. They report again once they have caught up with it.
                let here = here.filter(|here| here.led_epoch() == Some(listed.leader_epoch));
                let (Some(partition), place) = (here, (topic_name.clone(), index.0)) else { continue };
                let is_same = |copy: &PartitionCopy<E>| copy.is_of(&partition, listed.leader_epoch);
                let copy = before.remove(&place).filter(is_same).unwrap_or_else(|| {
                    new.push(place.clone());
                    if self.source.copies_acls && partition.size_bytes() == 0 {
                        self.acl_gate.hold(topic_name.clone());
                    }
                    PartitionCopy::new(name.clone(), partition.clone(), listed.leader_epoch, entry, now)
                });
                self.copies.insert(place, copy);
            }
        }
        let ended: BTreeSet<&Place> = before.keys().chain(&new).collect_tree();
        self.waiting.retain(|(_, place)| !ended.contains(place));
        for place in ended {
            self.reader.unassign(place);
            self.uncommitted.remove(place);
        }
        self.waiting.extend(new.into_iter().map(|place| (now, place)));
    }

    async fn begin(&mut self, place: &Place) {
        let Some(copy) = self.copies.get_mut(place) else { return };
        let pause = match self.acl_gate.is_open(self.link, &place.0) {
            Ok(true) => None,
            Ok(false) => Some(PAUSES[0]),
            Err(why) => {
                // A state that waits for an operator stays visible.
                if copy.problem.as_ref().is_none_or(|known| known.state <= State::Stalled) {
                    copy.problem = Some(stalled(format!("it waits for its ACLs: {why}")));
                }
                Some(PAUSES[1])
            }
        };
        if let Some(pause) = pause {
            self.waiting.insert((self.link.common.env.now() + pause, place.clone()));
            return;
        }
        match copy.begin(&self.link.reads, self.link.common.env.now()).await {
            Ok(offset) => self.reader.assign(place, offset.0),
            Err(problem) => self.pause(place, problem),
        }
    }

    /// Passes on what partitions have asked for, and lets those go on that have waited for it.
    fn take_replies(&mut self) {
        let (now, mut resumed) = (self.link.common.env.now(), BTreeSet::new());
        for place in take(&mut *self.link.doubted.lock()) {
            if let Some(copy) = self.copies.get_mut(&place) {
                copy.doubt_keys();
                copy.ask(&place, self.lookups);
            }
        }
        for (place, asker, reply) in self.lookups.take_replies() {
            let copy = self.copies.get_mut(&place).filter(|copy| copy.is_of(&asker.partition, asker.epoch));
            let Some(copy) = copy else { continue };
            match copy.take_reply(reply) {
                Ok(may_go_on) => {
                    copy.ask(&place, self.lookups);
                    resumed.extend(may_go_on.then_some(place));
                }
                Err(problem) => self.pause(&place, problem),
            }
        }
        if !resumed.is_empty() {
            let due: Vec<_> = self.waiting.extract_if(.., |(_, place)| resumed.contains(place)).collect();
            self.waiting.extend(due.into_iter().map(|(_, place)| (now, place)));
        }
    }

    fn handle(&mut self, place: &Place, event: Event) {
        let now = self.link.common.env.now();
        let Some(copy) = self.copies.get_mut(place) else { return };
        // The response before this one confirmed the old end, and the time since then is at most one wait.
        copy.confirm(self.reader.heard_at(place));
        let next = match event {
            Event::Fetched(fetched) => copy.receive(&fetched, now),
            Event::OutOfRange { topic_id, start, end, .. } => {
                copy.out_of_range(topic_id, Offset(start), Offset(end), now)
            }
            Event::Failed(ClientError::Broker(
                ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch,
                _,
            )) => Err(stalled("its leader in the source is changing")),
            Event::Failed(ClientError::Broker(
                ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId,
                _,
            )) => Err(stalled(format!(
                "the source no longer has this topic. To keep the copy, run `ottla link promote {} --force --topics {}`; otherwise delete it",
                self.link.name, place.0
            ))),
            Event::Failed(e) => Err(stalled(self.source.explain(&e))),
        };
        match next {
            Err(problem) => self.pause(place, problem),
            Ok(offset) => {
                self.reader.seek(place, offset.0);
                let is_paused = !copy.settle(now) && UNCOMMITTED_MAX_BYTES < copy.uncommitted_bytes;
                copy.ask(place, self.lookups);
                if is_paused {
                    self.reader.unassign(place);
                }
                self.uncommitted.insert(place.clone(), is_paused);
            }
        }
    }

    /// Ends an attempt.
    fn pause(&mut self, place: &Place, problem: Problem) {
        let now = self.link.common.env.now();
        let Some(copy) = self.copies.get_mut(place) else { return };
        let is_stopped = State::Stalled < problem.state;
        if is_stopped {
            copy.note_stop(&problem);
        }
        copy.ask(place, self.lookups);
        let is_repeated = copy.problem.is_some();
        if State::Stalled <= problem.state {
            copy.interrupt();
        }
        // Thousands of partitions may fail for one reason, and a single failure is usually a change of leader.
        let is_news = copy.problem.as_ref().is_none_or(|known| known.state != problem.state);
        if if is_stopped {
            is_news
        } else {
            problem.state == State::Stalled && is_repeated && self.next_log_at <= now
        } {
            tracing::warn!("link {}: {}-{}: {}", self.link.name, place.0, place.1, problem.why);
            self.next_log_at = now + LOG_EVERY;
        }
        // A partition that waits for an operator goes on saying so while the source is unreachable.
        if is_stopped || copy.problem.as_ref().is_none_or(|known| known.state <= State::Stalled) {
            copy.problem = Some(problem);
        }
        self.reader.unassign(place);
        self.uncommitted.entry(place.clone()).and_modify(|is_paused| *is_paused = false);
        if std::mem::replace(&mut copy.is_waiting, true) {
            return;
        }
        self.waiting.insert((now + PAUSES[if is_stopped { 2 } else { is_repeated.into() }], place.clone()));
    }

    fn note_commits(&mut self) {
        let now = self.link.common.env.now();
        self.uncommitted.retain(|place, is_paused| {
            let Some(copy) = self.copies.get_mut(place) else { return false };
            // Subscribe first, or a commit on another core could pass unnoticed.
            copy.partition.wait_for_data(&self.link.signal);
            let is_committed = copy.settle(now);
            copy.ask(place, self.lookups);
            if is_committed && *is_paused && !std::mem::replace(&mut copy.is_waiting, true) {
                self.waiting.insert((now, place.clone()));
            }
            !is_committed
        });
    }

    fn report(&mut self) {
        let (inquiries, now) = (take(&mut *self.link.inquiries.lock()), self.link.common.env.now());
        if inquiries.is_empty() {
            return;
        }
        let describe = |(place, copy): (&Place, &mut PartitionCopy<E>)| {
            let heard_at = self.reader.heard_at(place);
            copy.confirm(heard_at);
            copy.describe(heard_at, now)
        };
        let report: Vec<_> = self.copies.iter_mut().map(describe).collect();
        inquiries.into_iter().for_each(|inquiry| _ = inquiry.send(report.clone()));
    }
}
