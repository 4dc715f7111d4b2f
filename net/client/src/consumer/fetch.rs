//! How a consumer fetches: its sessions with the leaders, the requests, and what their answers change.

use std::{
    collections::{BTreeMap, VecDeque},
    future::poll_fn,
    pin::Pin,
    sync::Arc,
    task::Poll,
    time::Duration,
};

use bytes::Bytes;
use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
    errors::ErrorCode,
    record::batch,
    types::{Mono, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::fetch::{
            FetchRequest, FetchResponse,
            request::{FetchPartition, FetchTopic, ForgottenTopic},
        },
    },
    wire::Str,
};
use tokio::sync::oneshot;

use super::{
    Consumer, Key, is_leader_away,
    record::{Aborted, read_batch},
};
use crate::{
    ClientError, FetchOrder,
    api::decode,
    connection::{Connection, OpeningSoon, Untaken},
    outlined::outlined,
    position::LogPosition,
};

/// A leader that this consumer fetches from: its session there, and the fetch that is under way.
pub(super) struct Source<E: Env> {
    connection: Arc<Connection<E>>,
    version: i16,
    session_id: i32,
    session_epoch: i32,
    /// The partitions that the session knows: the offset that each is fetched from, and the leader epoch
    /// believed in.
    told: BTreeMap<Key, (i64, i32)>,
    answer: Option<oneshot::Receiver<Bytes>>,
    /// When the fetch was sent.
    asked_at: Mono,
    /// Since when the leader has sent no records, or when the leaders were last looked up for that reason.
    idle_since: Mono,
    order: FetchOrder,
}

/// A connection to a leader that is not open yet.
pub(super) struct Opening<E: Env> {
    connection: OpeningSoon<E>,
    /// When the consumer asks whether another broker leads by now.
    look_at: Mono,
}

/// How often the leaders are looked up while a connection to one hangs.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// How often the leaders are looked up while one sends no records. A leader that is cut off from the controller does not learn
/// that it was replaced, and answers with empty responses.
const LOOK_WHILE_IDLE: Duration = Duration::from_secs(4);

/// The partitions to fetch, by the ids of their leaders.
type ByLeader = BTreeMap<i32, Vec<Key>>;

/// An event that a fetch waits for.
enum Event<E: Env> {
    /// A connection to a leader was opened, or has failed.
    Opened(i32, Result<Untaken<E>, ClientError>),
    /// A leader has answered, or its connection has ended.
    Answered(i32, Result<Bytes, ClientError>),
}

impl<E: Env> Consumer<E> {
    /// Fetches, and tries again for a while if a leader has gone.
    pub(super) async fn fetch(&mut self) -> Result<(), ClientError> {
        outlined(async move {
            loop {
                let fetched = self.fetch_once().await;
                let now = self.client.env().now();
                match fetched {
                    Ok(()) => self.failing_since = None,
                    Err(ref e)
                        if is_leader_away(e)
                            && now < *self.failing_since.get_or_insert(now) + self.patience =>
                    {
                        continue;
                    }
                    Err(_) => {}
                }
                return fetched;
            }
        })
        .await
    }

    /// Sees that a fetch is under way at every leader, and applies the first answer that comes.
    async fn fetch_once(&mut self) -> Result<(), ClientError> {
        if self.assigned.keys().all(|key| self.paused.contains(key)) {
            // A program that polls in a loop must not keep a core busy.
            self.client.env().sleep(self.config.max_wait).await;
            return Ok(());
        }
        let fetched = self.fetch_now().await;
        let setback = self.setback.take().filter(|_| self.ready.is_empty());
        match fetched.as_ref().err().or(setback.as_ref()) {
            None => self.backoff.reset(),
            Some(e) => {
                self.client.note_retry(e);
                self.backoff.before_telling(self.client.env()).await;
            }
        }
        fetched
    }

    async fn fetch_now(&mut self) -> Result<(), ClientError> {
        let (mut by_leader, mut failed) = (self.ask_leaders().await?, None);
        loop {
            let due = self.lose_silent_leaders();
            if due.is_none() && self.opening.is_empty() {
                return Err(failed.unwrap_or(ClientError::Timeout));
            }
            let look_at = due.unwrap_or(self.client.env().now() + LOOK_AGAIN);
            let event = until(self.client.env().sleep_until(look_at), self.next_event()).await;
            match event {
                Some(Event::Answered(leader, frame)) => {
                    failed.inspect(|e| self.client.note_retry(e));
                    return self.take_answer(leader, frame).await;
                }
                Some(Event::Opened(leader, opened)) => {
                    self.opening.remove(&leader);
                    let keys = &by_leader[&leader];
                    if let Err(e) = self.begin_session(leader, opened, keys).await {
                        self.miss_leader(leader, keys);
                        failed.replace(e).inspect(|earlier| self.client.note_retry(earlier));
                    }
                }
                // Only connections that hang are left. Each has a time-out of its own.
                None if due.is_none() => {
                    by_leader = match failed {
                        Some(e) => return Err(e),
                        None => self.ask_leaders().await?,
                    }
                }
                None => {}
            }
        }
    }

    /// Waits for all leaders at once: one that hangs holds up no other.
    async fn next_event(&mut self) -> Event<E> {
        // A busy program finds several answers. The oldest goes first, or the last leader would never have its turn.
        let mut in_turn: Vec<i32> = self.sources.keys().copied().collect();
        in_turn.sort_by_key(|leader| self.sources[leader].asked_at);
        poll_fn(|cx| {
            for (leader, opening) in &mut self.opening {
                if let Poll::Ready(opened) = Pin::new(&mut opening.connection).poll(cx) {
                    return Poll::Ready(Event::Opened(
                        *leader,
                        opened.unwrap_or(Err(ClientError::Disconnected)),
                    ));
                }
            }
            for leader in &in_turn {
                if let Some(answer) = self.sources.get_mut(leader).and_then(|source| source.answer.as_mut())
                    && let Poll::Ready(frame) = Pin::new(answer).poll(cx)
                {
                    return Poll::Ready(Event::Answered(
                        *leader,
                        frame.map_err(|_| ClientError::Disconnected),
                    ));
                }
            }
            Poll::Pending
        })
        .await
    }

    /// Sends the first fetch on a connection that was opened.
    async fn begin_session(
        &mut self,
        leader: i32,
        opened: Result<Untaken<E>, ClientError>,
        keys: &[Key],
    ) -> Result<(), ClientError> {
        let connection = opened?.take();
        let version = connection.version(ApiKey::Fetch)?;
        let source = Source {
            connection,
            version,
            session_id: 0,
            session_epoch: 0,
            told: BTreeMap::new(),
            answer: None,
            asked_at: Mono(0),
            idle_since: self.client.env().now(),
            order: FetchOrder::default(),
        };
        self.sources.insert(leader, source);
        self.ask_leader(leader, keys).await
    }

    async fn take_answer(
        &mut self,
        leader: i32,
        frame: Result<Bytes, ClientError>,
    ) -> Result<(), ClientError> {
        let Some(source) = self.sources.get_mut(&leader) else { return Ok(()) };
        source.answer = None;
        let version = source.version;
        let response: FetchResponse = match frame.and_then(|f| decode(ApiKey::Fetch, version, f)) {
            Ok(response) => response,
            Err(e) => {
                self.lose_leader(leader);
                return Err(e);
            }
        };
        source.connection.throttled(response.throttle_time_ms);
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {}
            code @ (ErrorCode::FetchSessionIdNotFound
            | ErrorCode::InvalidFetchSessionEpoch
            | ErrorCode::FetchSessionTopicIdError) => {
                self.setback = Some(ClientError::Broker(code, String::new()));
                self.sources.remove(&leader);
                return Ok(());
            }
            code => return Err(ClientError::Broker(code, String::new())),
        }
        source.answered(response.session_id);
        source.order.note(&response);
        if source.is_idle(&response, self.client.env().now()) {
            source.told.keys().for_each(|key| self.client.forget(&key.0));
        }
        let told = source.told.clone();
        if response.session_id == 0 {
            source.told.clear();
        }
        self.take_in(response, &told).await
    }

    /// Every leader of what is assigned gets a fetch, unless one is under way or its connection is not open yet.
    async fn ask_leaders(&mut self) -> Result<ByLeader, ClientError> {
        let mut by_leader = ByLeader::new();
        let mut nobody = None;
        let mut replaced = Vec::new();
        for (key, reading) in self.assigned.iter_mut().filter(|(key, _)| !self.paused.contains(*key)) {
            let position = reading.history.end();
            match self.client.leader_of(&key.0, key.1, (position.topic_id, position.leader_epoch)).await {
                Ok(leader) => {
                    let id = self.client.topic_id(&key.0).unwrap_or(Uuid::ZERO);
                    if self.gone.contains(&id) {
                        self.client.forget(&key.0);
                        nobody = Some(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, key.0.clone()));
                    } else if position.is_of_other_topic(id) {
                        replaced.push((key.clone(), leader));
                    } else {
                        by_leader.entry(leader).or_default().push(key.clone());
                    }
                }
                Err(e) => {
                    nobody = Some(e);
                    let known = self.client.leadership(&key.0, key.1);
                    if known.is_some_and(|(leader, epoch)| 0 <= leader && epoch < position.leader_epoch) {
                        reading.note_earlier_epoch(self.client.env().now());
                    }
                }
            }
        }
        if !replaced.is_empty() {
            // The sessions know the earlier topic.
            self.sources.clear();
            let failures = self.check(replaced.iter().map(|(key, _)| key.clone()).collect()).await;
            for (key, leader) in replaced.into_iter().filter(|(key, _)| !failures.contains_key(key)) {
                by_leader.entry(leader).or_default().push(key);
            }
            nobody = failures.into_values().next().or(nobody);
        }
        // A fetch that is under way tells the end of its connection itself.
        self.sources.retain(|leader, source| {
            by_leader.contains_key(leader) && (source.answer.is_some() || !source.connection.is_closed())
        });
        self.opening.retain(|leader, _| by_leader.contains_key(leader));
        let mut asked = 0;
        for (leader, keys) in &by_leader {
            match self.ask_leader(*leader, keys).await {
                Ok(()) => asked += 1,
                Err(e) => {
                    self.miss_leader(*leader, keys);
                    nobody = Some(e);
                }
            }
        }
        match nobody {
            Some(e) if asked == 0 => return Err(e),
            // Partitions without a leader are asked for again later; the others go on.
            Some(e) => self.client.note_retry(&e),
            None => {}
        }
        Ok(by_leader)
    }

    async fn ask_leader(&mut self, leader: i32, keys: &[Key]) -> Result<(), ClientError> {
        let Some(source) = self.sources.get(&leader) else {
            let now = self.client.env().now();
            match self.opening.get_mut(&leader) {
                None => {
                    let connection = self.client.open_to(leader)?;
                    self.opening.insert(leader, Opening { connection, look_at: now + LOOK_AGAIN });
                }
                Some(opening) if opening.look_at <= now => {
                    opening.look_at = now + LOOK_AGAIN;
                    keys.iter().for_each(|key| self.client.forget(&key.0));
                }
                Some(_) => {}
            }
            return Ok(());
        };
        if source.answer.is_some() {
            return Ok(());
        }
        let asked: BTreeMap<Key, (i64, i32)> =
            keys.iter().map(|key| (key.clone(), self.asked(key))).collect_tree();
        let mut request = self.request(source, &asked).await?;
        source.order.apply(&mut request);
        let source = self.sources.get_mut(&leader).expect("it was just there");
        (source.told, source.asked_at) = (asked, self.client.env().now());
        source.answer = source.connection.post(ApiKey::Fetch, source.version, &request, true)?;
        Ok(())
    }

    /// Where a partition is fetched from, and in which leader epoch.
    fn asked(&self, key: &Key) -> (i64, i32) {
        (
            self.assigned[key].history.end().offset,
            self.client.leadership(&key.0, key.1).map_or(-1, |(_, epoch)| epoch),
        )
    }

    /// The next request: everything, or what the session does not know.
    async fn request(
        &self,
        source: &Source<E>,
        asked: &BTreeMap<Key, (i64, i32)>,
    ) -> Result<FetchRequest, ClientError> {
        let mut topics: Vec<FetchTopic> = Vec::new();
        for (key, (offset, epoch)) in asked {
            if source.session_id != 0 && source.told.get(key) == Some(&(*offset, *epoch)) {
                continue;
            }
            let (topic, partition) = key;
            if topics.last().is_none_or(|t| *t.topic != **topic) {
                let id = self.client.look_up(topic).await?.id;
                let topic = Str::from(topic.as_str());
                topics.push(FetchTopic { topic, topic_id: id, partitions: Vec::new() });
            }
            topics.last_mut().expect("it was just made").partitions.push(FetchPartition {
                partition: *partition,
                current_leader_epoch: *epoch,
                fetch_offset: *offset,
                partition_max_bytes: self.config.partition_max_bytes,
                ..Default::default()
            });
        }
        let mut forgotten = Vec::new();
        for (topic, partition) in
            source.told.keys().filter(|key| source.session_id != 0 && !asked.contains_key(key))
        {
            // A topic that is gone is gone from the session too.
            let topic_id = self.client.look_up(topic).await.map_or(Uuid::ZERO, |info| info.id);
            let topic = Str::from(topic.as_str());
            forgotten.push(ForgottenTopic { topic, topic_id, partitions: vec![*partition] });
        }
        Ok(FetchRequest {
            max_wait_ms: self.config.max_wait.as_millis() as i32,
            min_bytes: self.config.min_bytes,
            max_bytes: self.config.max_bytes,
            isolation_level: i8::from(self.is_committed),
            session_id: source.session_id,
            session_epoch: source.session_epoch,
            topics,
            forgotten_topics_data: forgotten,
            ..Default::default()
        })
    }

    /// A leader could not be asked for these partitions.
    fn miss_leader(&mut self, leader: i32, keys: &[Key]) {
        self.lose_leader(leader);
        keys.iter().for_each(|key| self.client.forget(&key.0));
    }

    /// A leader cannot be asked: who leads is to be found out again.
    fn lose_leader(&mut self, leader: i32) {
        if let Some(source) = self.sources.remove(&leader) {
            source.told.keys().for_each(|key| self.client.forget(&key.0));
        }
    }

    /// Gives up the leaders from which nothing has come for too long since they were asked: an answer may take long over a slow
    /// link, and then its parts arrive. Returns when the next look is due; `None` if no leader is left to wait for.
    fn lose_silent_leaders(&mut self) -> Option<Mono> {
        let silence = self.config.max_wait + self.client.config().request_timeout;
        let due = |source: &Source<E>| source.asked_at.max(source.connection.heard_at()) + silence;
        let now = self.client.env().now();
        let asked = self.sources.iter().filter(|(_, source)| source.answer.is_some());
        let look_at = |source: &Source<E>| due(source).min(source.connection.watch(self.config.max_wait));
        let (silent, others): (Vec<_>, Vec<_>) =
            asked.map(|(leader, source)| (*leader, look_at(source))).partition(|(_, due)| *due <= now);
        silent.into_iter().for_each(|(leader, _)| self.lose_leader(leader));
        others.into_iter().map(|(_, due)| due).min()
    }

    /// Applies an answer to what was asked from the positions `told`.
    async fn take_in(
        &mut self,
        response: FetchResponse,
        told: &BTreeMap<Key, (i64, i32)>,
    ) -> Result<(), ClientError> {
        let unchecked = told.iter().filter(|(key, (_, epoch))| self.needs_check(key, *epoch));
        let failures = self.check(unchecked.map(|(key, _)| key.clone()).collect()).await;
        let mut failed = failures.values().next().cloned();
        for topic in response.responses {
            let Some(name) = self.name_of(&topic.topic, topic.topic_id).await? else {
                // One of these topics was deleted, or created again.
                self.assigned.keys().for_each(|(topic, _)| self.client.forget(topic));
                self.setback = Some(ClientError::Broker(ErrorCode::UnknownTopicId, String::new()));
                continue;
            };
            let known = || self.client.topic_id(&name).unwrap_or(Uuid::ZERO);
            let topic_id = if topic.topic_id == Uuid::ZERO { known() } else { topic.topic_id };
            for p in topic.partitions {
                let key = (name.to_string(), p.partition_index);
                // A partition whose position was moved meanwhile is asked for again.
                let Some(&(asked_from, leader_epoch)) = told.get(&key) else { continue };
                if self.assigned.get(&key).is_none_or(|reading| asked_from != reading.history.end().offset)
                    || self.paused.contains(&key)
                    || failures.contains_key(&key)
                {
                    continue;
                }
                match ErrorCode::from_code(p.error_code) {
                    ErrorCode::None => {}
                    ErrorCode::OffsetOutOfRange => {
                        self.reset(key).await?;
                        continue;
                    }
                    code => {
                        self.client.forget(&key.0);
                        failed = Some(ClientError::Broker(code, format!("{}-{}", key.0, key.1)));
                        continue;
                    }
                }
                let Some(reading) = self.assigned.get_mut(&key) else { continue };
                // Brokers before Kafka 0.11 know no transactions, and tell no end of them.
                let is_told = self.is_committed && 0 <= p.last_stable_offset;
                self.ends.insert(key.clone(), if is_told { p.last_stable_offset } else { p.high_watermark });
                let history = reading.note_response(topic_id, leader_epoch, p.high_watermark);
                let records = p.records.unwrap_or_default();
                let mut aborted = Aborted::new(p.aborted_transactions.unwrap_or_default());
                let mut read = VecDeque::new();
                for (start, view) in batch::batches(&records) {
                    let (epoch, end) = (view.leader_epoch().0, view.last_offset().0 + 1);
                    if self.is_committed && aborted.has(&view) {
                        history.advance(epoch, end);
                        continue;
                    }
                    let Some(size) = view.size() else {
                        failed = Some(ClientError::Decode);
                        break;
                    };
                    let bytes = records.slice(start..start + size);
                    let from = history.end().offset;
                    if let Err(e) =
                        read_batch(&name, key.1, &view, &bytes, self.config.check_crcs, from, &mut read)
                    {
                        // Another broker may have a good copy of it.
                        self.client.forget(&key.0);
                        failed = Some(e);
                        break;
                    }
                    history.advance(epoch, end);
                }
                self.ready.push(key, read);
            }
        }
        // Records that came beside are given first.
        failed.filter(|_| self.ready.is_empty()).map_or(Ok(()), Err)
    }

    /// Moves a position that a leader has refused into the log.
    async fn reset(&mut self, key: Key) -> Result<(), ClientError> {
        let (topic, partition) = &key;
        self.client.forget(topic);
        let refusal = ClientError::Broker(ErrorCode::OffsetOutOfRange, format!("{topic}-{partition}"));
        let earlier = self.setback.replace(refusal);
        let start = self.client.find_offset(topic, *partition, -2, false).await?;
        let end = self.client.find_offset(topic, *partition, -1, false).await?;
        let latest =
            if self.is_committed { self.client.find_offset(topic, *partition, -1, true).await? } else { end };
        // Another broker may lead by now, whose log has the position.
        let position = self.assigned.get(&key).map(|reading| reading.history.end());
        if let Some(at) = position.filter(|at| !(start..=end).contains(&at.offset)) {
            let offset = if self.config.reset_to_earliest { start } else { latest };
            tracing::warn!(
                "{topic}-{partition} has offsets {start} to {end}, so {} is out of range: resetting to \
                 {offset}",
                at.offset
            );
            // A move forward is progress. During a pause, retention could pass the new position too, again and again.
            let has_advanced = at.offset < offset;
            ottla_base::planted!("client/pauses-after-a-reset": has_advanced = false);
            if has_advanced {
                self.setback = earlier;
            }
            if offset < at.offset {
                self.note_rewind(&key, at.offset, offset, false);
            }
            self.assign_at(
                topic,
                *partition,
                LogPosition { topic_id: at.topic_id, ..LogPosition::at(offset) },
            );
        }
        Ok(())
    }

    async fn name_of(&self, name: &Str, id: Uuid) -> Result<Option<Str>, ClientError> {
        if id == Uuid::ZERO {
            return Ok(Some(name.clone()));
        }
        // A caller that is dropped while it waits for metadata would lose the answer each time.
        if let Some((topic, _)) =
            self.assigned.keys().find(|(topic, _)| self.client.topic_id(topic) == Some(id))
        {
            return Ok(Some(Str::from(topic.as_str())));
        }
        for (topic, _) in self.assigned.keys() {
            if self.client.look_up(topic).await?.id == id {
                return Ok(Some(Str::from(topic.as_str())));
            }
        }
        Ok(None)
    }
}

impl<E: Env> Drop for Source<E> {
    fn drop(&mut self) {
        self.connection.close();
    }
}

impl<E: Env> Source<E> {
    /// Whether it is time to ask if this broker still leads.
    fn is_idle(&mut self, response: &FetchResponse, now: Mono) -> bool {
        let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let has_records = partitions.any(|p| p.records.as_ref().is_some_and(|records| !records.is_empty()));
        let is_idle = !has_records && self.idle_since + LOOK_WHILE_IDLE <= now;
        ottla_base::planted!("client/trusts-idle-leader": is_idle = false);
        if has_records || is_idle {
            self.idle_since = now;
        }
        is_idle
    }

    fn answered(&mut self, session_id: i32) {
        self.session_epoch = match (self.session_id, session_id) {
            (_, 0) => 0,
            (0, _) => 1,
            _ => self.session_epoch.checked_add(1).unwrap_or(1),
        };
        self.session_id = session_id;
    }
}
