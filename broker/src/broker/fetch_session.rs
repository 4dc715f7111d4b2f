//! Incremental fetch sessions (KIP-227): the broker remembers what a client fetches, so that a request
//! names only what changed.

use std::{
    cmp::Ordering,
    collections::BTreeMap,
    hash::{Hash, Hasher, RandomState},
    sync::Arc,
    time::Duration,
};

use hashlink::LinkedHashMap;
use ottla_core::{
    errors::ErrorCode,
    types::{Mono, PartitionIndex, Uuid},
};
use ottla_net::wire::Str;

use super::session_tracking::{Tracked, Tracking};
use crate::storage::partition::subscriptions::Changes;

/// The positions of a partition in an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Told {
    pub(crate) high_watermark: i64,
    pub(crate) log_start: i64,
}

/// A partition as clients name it: by id, or by name where the id is zero.
#[derive(Clone, Debug, Eq)]
pub(crate) struct FetchKey {
    pub(crate) topic_id: Uuid,
    pub(crate) topic: Str,
    pub(crate) index: PartitionIndex,
}

impl FetchKey {
    /// The topic. An empty name is left out, because `memcmp` is slow on the dangling pointer of an empty string.
    pub(crate) fn topic_key(&self) -> (Uuid, Option<&Str>) {
        (self.topic_id, Some(&self.topic).filter(|name| !name.is_empty()))
    }
}

impl PartialEq for FetchKey {
    fn eq(&self, other: &FetchKey) -> bool {
        self.cmp(other).is_eq()
    }
}

impl PartialOrd for FetchKey {
    fn partial_cmp(&self, other: &FetchKey) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for FetchKey {
    fn cmp(&self, other: &FetchKey) -> Ordering {
        (self.topic_key(), self.index).cmp(&(other.topic_key(), other.index))
    }
}

impl Hash for FetchKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.topic_key(), self.index).hash(state);
    }
}

/// A partition as a client asked for it, and what it was last told.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct FetchPartition {
    pub(crate) key: FetchKey,
    pub(crate) fetch_offset: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) last_fetched_epoch: i32,
    /// Where the log of a follower starts.
    pub(crate) log_start: i64,
    pub(crate) max_bytes: i32,
    /// The last answer; `None` before the first and after an error.
    pub(crate) told: Option<Told>,
    /// From which offset records were given last, and how many times in a row.
    pub(crate) given: (i64, u32),
    /// The number of the session's last fetch that looked at it.
    pub(crate) selected_in: u64,
    /// Its place in the order of the session.
    pub(crate) rank: u64,
}

/// One session.
#[derive(Debug)]
struct FetchSession {
    epoch: i32,
    uses_ids: bool,
    /// Consumers give way to a follower's session (KIP-227).
    is_of_follower: bool,
    tracking: Tracking<FetchKey>,
    /// The highest rank of a partition.
    last_rank: u64,
    /// The number of fetches so far.
    fetches: u64,
    last_used: Mono,
    /// The approximate memory of the partitions.
    bytes: usize,
    /// In the order in which they are served; one that had data goes to the end. Every key owns its name: a
    /// slice of a request would keep the request's whole buffer.
    partitions: LinkedHashMap<FetchKey, FetchPartition, RandomState>,
}

impl FetchSession {
    /// Adds the partitions that this fetch must look at to `selected`: all of them, or those that are not quiet. None is added
    /// twice in one fetch.
    fn select(&mut self, all: bool, selected: &mut Vec<FetchPartition>) {
        let FetchSession { tracking, partitions, fetches, uses_ids, .. } = self;
        let mut select = |partition: &mut FetchPartition| {
            if std::mem::replace(&mut partition.selected_in, *fetches) != *fetches {
                selected.push(partition.clone());
            }
        };
        if all {
            partitions.values_mut().for_each(&mut select);
        }
        let mut select_key = |key: FetchKey| partitions.get_mut(&key).into_iter().for_each(&mut select);
        tracking.unserved.drain(..).for_each(&mut select_key);
        tracking.changes.drain(|id, name| {
            select_key(FetchKey {
                topic_id: if *uses_ids { id.topic } else { Uuid::ZERO },
                topic: name,
                index: id.index,
            });
        });
        tracking.served.drain(..).for_each(select_key);
        if !self.is_of_follower {
            selected.sort_unstable_by_key(|partition| partition.rank);
        }
    }
}

/// All sessions of a broker.
#[derive(Debug)]
pub(crate) struct FetchSessions {
    slots: usize,
    sessions: BTreeMap<i32, FetchSession>,
}

/// How a fetch is to be answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Context {
    /// All partitions, and no session.
    Sessionless,
    /// All partitions; a session begins if there is room.
    Full,
    /// Only the changed partitions of this session.
    Incremental(i32),
}

/// Sessions that were idle for so long give way to new ones.
const EVICTION: Duration = Duration::from_secs(120);

/// The memory of all sessions, beyond which consumers get none. A request can name any number of partitions that do not exist.
const BUDGET_BYTES: usize = 256 << 20;

fn bytes_of(key: &FetchKey) -> usize {
    size_of::<(FetchKey, FetchPartition)>() + key.topic.len()
}

fn owned(partition: &FetchPartition, rank: u64) -> FetchPartition {
    let mut owned = FetchPartition { rank, ..partition.clone() };
    owned.key.topic = Str::from(partition.key.topic.to_string());
    owned
}

impl FetchSessions {
    pub(crate) fn new(slots: usize) -> FetchSessions {
        FetchSessions { slots, sessions: BTreeMap::new() }
    }

    /// Whether the sessions can grow by `bytes`, if necessary at the cost of idle ones.
    fn make_room(&mut self, bytes: usize, now: Mono) -> bool {
        let fits = |all: &Self| {
            bytes + all.sessions.values().map(|session| session.bytes).sum::<usize>() <= BUDGET_BYTES
        };
        if fits(self) {
            return true;
        }
        self.sessions.retain(|_, session| now.since(session.last_used) < EVICTION);
        fits(self)
    }

    /// Finds out what a request with this session id and epoch means. The partitions that it names are in
    /// `partitions`; those that are to be served are left there. `uses_ids` says that it names topics by id.
    /// A `tracked` fetch leaves out the partitions that are [quiet](super::session_tracking).
    ///
    /// # Errors
    /// There is no such session, its epoch is another, or it began with the other kind of names.
    pub(crate) fn begin(
        &mut self,
        id: i32,
        epoch: i32,
        uses_ids: bool,
        partitions: &mut Vec<FetchPartition>,
        forgotten: impl Iterator<Item = FetchKey>,
        tracked: Option<&Tracked>,
        now: Mono,
    ) -> Result<Context, ErrorCode> {
        if matches!(epoch, 0 | -1) {
            self.sessions.remove(&id);
            return Ok(if epoch == 0 { Context::Full } else { Context::Sessionless });
        }
        if let Some(session) = self.sessions.get(&id).filter(|session| !session.is_of_follower)
            && let added @ 1.. = partitions
                .iter()
                .map(|new| &new.key)
                .filter(|key| !session.partitions.contains_key(*key))
                .map(bytes_of)
                .sum::<usize>()
            && !self.make_room(added, now)
        {
            self.sessions.remove(&id);
        }
        let session = self.sessions.get_mut(&id).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if session.epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.uses_ids != uses_ids {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        let mut forgotten = forgotten.peekable();
        // One that empties its session ends it, and is answered by itself.
        let asked = if forgotten.peek().is_some() { partitions.clone() } else { Vec::new() };
        for new in partitions.drain(..) {
            session.tracking.served.push(new.key.clone());
            match session.partitions.get_mut(&new.key) {
                Some(known) => {
                    let FetchPartition {
                        key: _,
                        fetch_offset,
                        leader_epoch,
                        last_fetched_epoch,
                        log_start,
                        max_bytes,
                        told: _,
                        given: _,
                        selected_in: _,
                        rank: _,
                    } = new;
                    (known.fetch_offset, known.leader_epoch) = (fetch_offset, leader_epoch);
                    (known.last_fetched_epoch, known.max_bytes) = (last_fetched_epoch, max_bytes);
                    known.log_start = log_start;
                }
                None => {
                    session.last_rank += 1;
                    let new = owned(&new, session.last_rank);
                    session.bytes += bytes_of(&new.key);
                    session.partitions.insert(new.key.clone(), new);
                }
            }
        }
        for key in forgotten {
            session.bytes -= session.partitions.remove(&key).map_or(0, |_| bytes_of(&key));
        }
        session.epoch = if epoch == i32::MAX { 1 } else { epoch + 1 };
        session.last_used = now;
        session.fetches += 1;
        let all = session.tracking.begin(tracked, now);
        session.select(all, partitions);
        if session.partitions.is_empty() {
            self.sessions.remove(&id);
            *partitions = asked;
            return Ok(Context::Sessionless);
        }
        Ok(Context::Incremental(id))
    }

    /// Returns where the partitions of a session report their changes, and how many it has.
    pub(crate) fn changes(&self, id: i32) -> Option<(Arc<Changes>, usize)> {
        self.sessions.get(&id).map(|session| (session.tracking.changes.clone(), session.partitions.len()))
    }

    /// Adds the partitions that have changed during a tracked fetch to those that it looks at.
    pub(crate) fn select_changed(&mut self, id: i32, partitions: &mut Vec<FetchPartition>) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session.select(false, partitions);
        }
    }

    /// Ends a tracked fetch. The partitions that are not quiet come with whether they got records.
    pub(crate) fn answered(&mut self, id: i32, unsettled: impl Iterator<Item = (FetchKey, bool)>) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session.tracking.end(unsettled);
        }
    }

    /// Opens a session with partitions that were just answered; returns its id, or 0 if there is no room. A follower takes
    /// the place of a consumer: it has more partitions, and would name all of them in each fetch.
    pub(crate) fn open<'a>(
        &mut self,
        partitions: impl IntoIterator<Item = &'a FetchPartition> + Clone,
        uses_ids: bool,
        is_of_follower: bool,
        now: Mono,
        mut draw: impl FnMut() -> u64,
    ) -> i32 {
        let bytes = partitions.clone().into_iter().map(|partition| bytes_of(&partition.key)).sum();
        if !is_of_follower && !self.make_room(bytes, now) {
            return 0;
        }
        if self.slots <= self.sessions.len() {
            let gives_way = |session: &FetchSession| {
                EVICTION <= now.since(session.last_used) || is_of_follower && !session.is_of_follower
            };
            let others = self.sessions.iter().filter(|(_, session)| gives_way(session));
            let Some(id) = others.min_by_key(|(_, session)| session.last_used).map(|(id, _)| *id) else {
                return 0;
            };
            self.sessions.remove(&id);
        }
        let id = loop {
            let id = (draw() & 0x7fff_ffff) as i32;
            if id != 0 && !self.sessions.contains_key(&id) {
                break id;
            }
        };
        let partitions = partitions.into_iter().zip(1..).map(|(partition, rank)| owned(partition, rank));
        let mut by_key =
            LinkedHashMap::with_capacity_and_hasher(partitions.size_hint().0, RandomState::new());
        for partition in partitions {
            by_key.insert(partition.key.clone(), partition);
        }
        let session = FetchSession {
            epoch: 1,
            uses_ids,
            is_of_follower,
            tracking: Tracking::new(),
            last_rank: by_key.len() as u64,
            fetches: 0,
            last_used: now,
            bytes,
            partitions: by_key,
        };
        self.sessions.insert(id, session);
        id
    }

    /// Notes what a session's client was told of a partition, and whether it got data; returns how many times in a row it
    /// got data from the same offset.
    pub(crate) fn told(&mut self, id: i32, key: &FetchKey, told: Option<Told>, had_data: bool) -> u32 {
        let Some(session) = self.sessions.get_mut(&id) else { return 0 };
        let Some(partition) = session.partitions.get_mut(key) else { return 0 };
        partition.told = told;
        if !had_data {
            return 0;
        }
        let (from, times) = partition.given;
        let times = if from == partition.fetch_offset { times.saturating_add(1) } else { 1 };
        partition.given = (partition.fetch_offset, times);
        session.last_rank += 1;
        partition.rank = session.last_rank;
        session.partitions.to_back(key);
        times
    }
}

#[cfg(test)]
mod tests {
    use ottla_core::types::BrokerEpoch;

    use super::*;
    use crate::broker::session_tracking::Reader;

    fn key(index: PartitionIndex) -> FetchKey {
        FetchKey { topic: Str::from_static("t"), topic_id: Uuid::ZERO, index }
    }

    fn partition(index: PartitionIndex) -> FetchPartition {
        let key = key(index);
        FetchPartition {
            key,
            fetch_offset: 0,
            leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start: -1,
            max_bytes: 1,
            told: None,
            given: (-1, 0),
            selected_in: 0,
            rank: 0,
        }
    }

    #[test]
    fn sessions_keep_a_bounded_amount_of_memory() {
        let (mut sessions, name) = (FetchSessions::new(10), Str::from("x".repeat(32_000)));
        let mut many: Vec<_> = (0..10_000).map(|index| partition(PartitionIndex(index))).collect();
        many.iter_mut().for_each(|partition| partition.key.topic = name.clone());
        assert_eq!(sessions.open(&many, false, false, Mono(0), || 7), 0);
        assert_eq!(sessions.open(&many[..1], false, false, Mono(0), || 7), 7);
        assert_eq!(
            sessions.begin(7, 1, false, &mut many, [].into_iter(), None, Mono(0)),
            Err(ErrorCode::FetchSessionIdNotFound)
        );
    }

    #[test]
    fn a_session_counts_its_epochs_and_remembers() {
        let mut sessions = FetchSessions::new(1);
        let now = Mono(0);
        let mut named = vec![partition(PartitionIndex(0)), partition(PartitionIndex(1))];
        assert_eq!(sessions.begin(0, 0, false, &mut named, [].into_iter(), None, now), Ok(Context::Full));
        let id = sessions.open(&named, false, false, now, || 7);
        assert_eq!((id, sessions.open(&named, false, false, now, || 8)), (7, 0));
        let next = |sessions: &mut FetchSessions, epoch, ids, forgotten: Option<FetchKey>| {
            let mut served = Vec::new();
            let began = sessions.begin(7, epoch, ids, &mut served, forgotten.into_iter(), None, now);
            began.map(|_| served.iter().map(|p| p.key.index.0).collect::<Vec<_>>())
        };
        assert_eq!(next(&mut sessions, 2, false, None), Err(ErrorCode::InvalidFetchSessionEpoch));
        assert_eq!(next(&mut sessions, 1, true, None), Err(ErrorCode::FetchSessionTopicIdError));
        assert_eq!(next(&mut sessions, 1, false, None), Ok(vec![0, 1]));
        // One that had data is served last.
        assert_eq!([0; 3].map(|_| sessions.told(7, &key(PartitionIndex(0)), None, true)), [1, 2, 3]);
        assert_eq!(next(&mut sessions, 2, false, None), Ok(vec![1, 0]));
        assert_eq!(next(&mut sessions, 3, false, Some(key(PartitionIndex(0)))), Ok(vec![1]));
        assert_eq!(next(&mut sessions, -1, false, None), Ok(vec![]));
        assert_eq!(next(&mut sessions, 4, false, None), Err(ErrorCode::FetchSessionIdNotFound));
    }

    #[test]
    fn a_follower_fetches_what_is_due_or_named_and_everything_from_time_to_time() {
        let mut sessions = FetchSessions::new(1);
        let all = [0, 1, 2, 3].map(|index| partition(PartitionIndex(index)));
        assert_eq!(sessions.open(&all, true, true, Mono(0), || 7), 7);
        let mut epoch = 0;
        let mut fetch = |at_ns, broker_epoch, named: &[usize], due: Option<&[usize]>| {
            let follower = Tracked {
                reader: Reader::Follower(BrokerEpoch(broker_epoch)),
                scan_interval: Duration::from_nanos(100),
            };
            let mut selected: Vec<_> = named.iter().map(|at| all[*at].clone()).collect();
            epoch += 1;
            sessions
                .begin(7, epoch, true, &mut selected, [].into_iter(), Some(&follower), Mono(at_ns))
                .unwrap();
            if let Some(due) = due {
                sessions.answered(7, due.iter().map(|at| (all[*at].key.clone(), *at == 1)));
            }
            selected.iter().map(|p| p.key.index.0).collect::<Vec<_>>()
        };
        assert_eq!(fetch(0, 5, &[], Some(&[1, 3])), [0, 1, 2, 3]);
        assert_eq!(fetch(1, 5, &[0, 1], Some(&[])), [3, 1, 0]);
        assert_eq!(fetch(2, 5, &[], None), [0; 0]);
        assert_eq!(fetch(3, 5, &[], Some(&[])).len(), 4, "the last fetch was not answered");
        assert_eq!(fetch(4, 6, &[], Some(&[])).len(), 4, "the follower has registered again");
        assert_eq!(fetch(103, 6, &[], Some(&[])).len(), 0);
        assert_eq!(fetch(104, 6, &[], Some(&[])).len(), 4);
    }

    #[test]
    fn a_consumer_fetches_in_the_order_of_its_session_and_everything_after_a_change_of_the_metadata() {
        let mut sessions = FetchSessions::new(1);
        let all = [0, 1, 2, 3].map(|index| partition(PartitionIndex(index)));
        assert_eq!(sessions.open(&all, false, false, Mono(0), || 7), 7);
        let (images, mut epoch) = ([Arc::default(), Arc::default()], 0);
        let mut fetch = |image: usize, isolation_level, named: &[usize]| {
            let reader = Reader::Consumer { metadata: Arc::downgrade(&images[image]), isolation_level };
            let tracked = Tracked { reader, scan_interval: Duration::MAX };
            let mut selected: Vec<_> = named.iter().map(|at| all[*at].clone()).collect();
            epoch += 1;
            sessions.begin(7, epoch, false, &mut selected, [].into_iter(), Some(&tracked), Mono(0)).unwrap();
            sessions.told(7, &all[0].key, None, true);
            sessions.answered(7, [].into_iter());
            selected.iter().map(|p| p.key.index.0).collect::<Vec<_>>()
        };
        assert_eq!(fetch(0, 0, &[]), [0, 1, 2, 3]);
        assert_eq!(fetch(0, 0, &[0, 3, 1]), [1, 3, 0]);
        assert_eq!(fetch(0, 0, &[]), [0; 0]);
        assert_eq!(fetch(1, 0, &[]), [1, 2, 3, 0]);
        assert_eq!(fetch(1, 1, &[]), [1, 2, 3, 0]);
    }

    #[test]
    fn a_follower_takes_the_session_of_a_consumer_but_not_that_of_a_follower() {
        let mut sessions = FetchSessions::new(2);
        let partitions = [partition(PartitionIndex(0))];
        let mut open =
            |is_of_follower, at, id: u64| sessions.open(&partitions, true, is_of_follower, Mono(at), || id);
        assert_eq!([open(false, 0, 1), open(false, 1, 2), open(false, 2, 3)], [1, 2, 0]);
        // The one that was used last stays longest.
        assert_eq!([open(true, 3, 4), open(true, 4, 5), open(true, 5, 6), open(false, 6, 7)], [4, 5, 0, 0]);
        assert_eq!(sessions.sessions.keys().copied().collect::<Vec<_>>(), [4, 5]);
    }
}
