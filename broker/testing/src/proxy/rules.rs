//! The rules in force: which requests and responses each one affects, and how many it has affected so far.
//!
//! A watch also orders the requests that it matches, since a client may have many under way: see [`Rules::admit`].

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use ottla_base::errors::ErrorCode;
use ottla_net::messages::{ApiKey, generated as m};
use parking_lot::Mutex;
use tokio::{
    sync::oneshot,
    time::{Instant, timeout_at},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    failure::{self, Brokers},
    request::Request,
    topics::{self, TopicNames},
};

/// How long a watch makes a request wait for earlier ones. A paused node never responds to them.
const ORDER_WAIT_MAX: Duration = Duration::from_secs(10);

/// Which requests a rule is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Selector {
    pub(crate) api: ApiKey,
    /// A request matches, as a whole, if this is one of its topics.
    pub(crate) topic: Option<String>,
    pub(crate) client_id: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// The connection is closed before the node sees the request.
    LoseRequest,
    /// The connection is closed after the node has carried out the request. A write that it has rejected does not count.
    LoseResponse,
    /// The proxy responds with this error, and the request has no effect.
    Fail(ErrorCode),
    /// The node carries out the request at once, and its response is delivered this much later.
    Delay(Duration),
}

/// What a watch holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    /// A request, before any effect is applied to it.
    Request,
    /// A response that is about to be delivered or lost. That of a fetch counts only if it has records.
    Response,
}

/// Whom a rule has affected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Hit {
    pub(crate) node: i32,
    pub(crate) client_id: String,
}

/// A request or a response that goes on when this is dropped, and with it all others that its watch matches.
#[derive(Debug)]
pub(crate) struct Held {
    _release: DropGuard,
}

/// A request that watches wait for. It is dropped when its response has been delivered or lost.
pub(super) struct UnderWay {
    rules: Rules,
    id: u64,
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        let mut state = self.rules.0.lock();
        for entry in state.entries.values_mut() {
            entry.under_way.remove(&self.id);
        }
        std::mem::take(&mut state.progress).cancel();
    }
}

/// A rule or a watch, which is removed when this is dropped.
pub(crate) struct Rule {
    rules: Rules,
    id: u64,
}

impl Rule {
    /// How many requests or responses it has affected, or for a watch counted.
    pub(crate) fn count(&self) -> u32 {
        self.rules.0.lock().entries[&self.id].count
    }

    pub(crate) fn last_hit(&self) -> Option<Hit> {
        self.rules.0.lock().entries[&self.id].last_hit.clone()
    }
}

impl Drop for Rule {
    fn drop(&mut self) {
        let mut state = self.rules.0.lock();
        state.entries.remove(&self.id);
        std::mem::take(&mut state.progress).cancel();
    }
}

/// What becomes of a request or a response.
pub(super) enum Verdict {
    Pass,
    /// The client gets this response instead.
    Respond(Bytes),
    /// The connection is closed in its place.
    Lose,
}

#[derive(Clone, Default)]
pub(crate) struct Rules(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// By id, so the oldest rule comes first.
    entries: BTreeMap<u64, Entry>,
    next_id: u64,
    /// The requests that watches are holding.
    held: Vec<Weak<Request>>,
    /// The watches that have fired, each with a token that is cancelled when its [`Held`] is dropped.
    fired: Vec<(Selector, CancellationToken)>,
    /// Cancelled, and replaced, when a request that waits for earlier ones may be able to go on.
    progress: CancellationToken,
    /// Cancelled, and replaced, to end the delays that have begun.
    delays: CancellationToken,
    names: TopicNames,
    brokers: Brokers,
}

struct Entry {
    selector: Selector,
    action: Action,
    count: u32,
    count_max: Option<u32>,
    last_hit: Option<Hit>,
    /// The request that was being held when the rule was added. The rule waits for it as long as it is under way, so that no
    /// other request uses the rule up.
    reserved: Weak<Request>,
    /// For a watch, when each [`UnderWay`] that it matches was admitted.
    under_way: BTreeMap<u64, Instant>,
}

enum Action {
    Apply(Effect),
    Watch(Moment, Option<oneshot::Sender<Held>>),
}

impl Selector {
    fn matches(&self, request: &Request, names: &TopicNames) -> bool {
        self.api == request.api
            && self.client_id.as_ref().is_none_or(|id| id.as_bytes() == request.client_id())
            && self.topic.as_ref().is_none_or(|name| names.is_among(name, &topics::of(request)))
    }
}

impl Entry {
    fn wants(&self, request: &Arc<Request>, names: &TopicNames) -> bool {
        self.count_max.is_none_or(|max| self.count < max)
            && self.reserved.upgrade().is_none_or(|reserved| Arc::ptr_eq(&reserved, request))
            && self.selector.matches(request, names)
    }

    /// Whether this is a watch that has not fired, and keeps `request` in order with others. That is impossible for requests that
    /// wait at the node for other clients.
    fn orders(&self, request: &Request, names: &TopicNames) -> bool {
        matches!(self.action, Action::Watch(_, Some(_)))
            && !matches!(
                request.api,
                ApiKey::Fetch | ApiKey::ShareFetch | ApiKey::JoinGroup | ApiKey::SyncGroup
            )
            && self.selector.matches(request, names)
    }

    /// Whether one more request would be under way together with the one that fires this watch, on the wrong side of its moment.
    fn is_full(&self) -> bool {
        let left = self.count_max.unwrap_or(u32::MAX).saturating_sub(self.count) as usize;
        let has_under_way = |count: usize| {
            count <= self.under_way.len()
                && count <= self.under_way.values().filter(|since| since.elapsed() < ORDER_WAIT_MAX).count()
        };
        match self.action {
            Action::Watch(Moment::Request, _) => left == 1 && has_under_way(1),
            Action::Watch(Moment::Response, _) => has_under_way(left),
            Action::Apply(_) => false,
        }
    }

    /// Whether this rule has a count, and `response` is that of a fetch without records of its topic. An idle consumer gets such
    /// responses all the time, and they must not use the rule up.
    fn skips(&self, request: &Request, response: &Bytes, names: &TopicNames) -> bool {
        if request.api != ApiKey::Fetch || self.count_max.is_none() {
            return false;
        }
        let topics = topics::with_records(request, response);
        topics.is_empty() || self.selector.topic.as_ref().is_some_and(|name| !names.is_among(name, &topics))
    }

    fn record(&mut self, request: &Request) {
        let client_id = String::from_utf8_lossy(request.client_id()).into_owned();
        self.count = self.count.saturating_add(1);
        self.reserved = Weak::new();
        self.last_hit = Some(Hit { node: request.node, client_id });
    }
}

impl Rules {
    /// Applies `effect` to the next `times` matching requests, or to all of them until the rule is dropped. If a matching
    /// request is being held by [`Rules::watch`], it is the first.
    pub(crate) fn add(&self, selector: Selector, effect: Effect, times: Option<u32>) -> Rule {
        self.insert(selector, Action::Apply(effect), times)
    }

    /// Holds the `nth` matching request or response from now on, counted from 1, until its [`Held`] is dropped. Other
    /// matching requests come wholly before it or wait for that too.
    pub(crate) fn watch(
        &self,
        selector: Selector,
        moment: Moment,
        nth: u32,
    ) -> (Rule, oneshot::Receiver<Held>) {
        let (sender, held) = oneshot::channel();
        (self.insert(selector, Action::Watch(moment, Some(sender)), Some(nth.max(1))), held)
    }

    fn insert(&self, selector: Selector, action: Action, count_max: Option<u32>) -> Rule {
        let mut state = self.0.lock();
        let can_be_used_up = matches!(action, Action::Apply(_)) && count_max.is_some();
        let reserved = state.held.iter().find(|held| {
            can_be_used_up && held.upgrade().is_some_and(|request| selector.matches(&request, &state.names))
        });
        let reserved = reserved.cloned().unwrap_or_default();
        let id = state.next_id;
        state.next_id += 1;
        let under_way = BTreeMap::new();
        state
            .entries
            .insert(id, Entry { selector, action, count: 0, count_max, last_hit: None, reserved, under_way });
        Rule { rules: self.clone(), id }
    }

    /// Delivers the responses that are being delayed. Dropping a rule does not shorten the delays that it has begun.
    pub(crate) fn end_delays(&self) {
        std::mem::take(&mut self.0.lock().delays).cancel();
    }

    /// Notes where clients reach a node, or that it is down.
    pub(super) fn set_broker(&self, node: i32, address: Option<SocketAddr>) {
        let addresses = &mut self.0.lock().brokers.addresses;
        match address {
            Some(address) => addresses.insert(node, address),
            None => addresses.remove(&node),
        };
    }

    /// Learns topic ids and the cluster's id from a node's response.
    pub(super) fn learn(&self, request: &Request, frame: &Bytes) {
        let learn = |name: Option<&str>, id| self.0.lock().names.learn(name.unwrap_or_default(), id);
        match request.api {
            ApiKey::Metadata => {
                let response: m::metadata::MetadataResponse =
                    request.decode_response(frame).unwrap_or_default();
                response.topics.iter().for_each(|topic| learn(topic.name.as_deref(), topic.topic_id));
                if let Some(id) = response.cluster_id {
                    self.0.lock().brokers.cluster_id.get_or_insert_with(|| id.to_string().into());
                }
            }
            ApiKey::DescribeTopicPartitions => {
                let response: m::describe_topic_partitions::DescribeTopicPartitionsResponse =
                    request.decode_response(frame).unwrap_or_default();
                response.topics.iter().for_each(|topic| learn(topic.name.as_deref(), topic.topic_id));
            }
            ApiKey::CreateTopics => {
                let response: m::create_topics::CreateTopicsResponse =
                    request.decode_response(frame).unwrap_or_default();
                response.topics.iter().for_each(|topic| learn(Some(&*topic.name), topic.topic_id));
            }
            _ => {}
        }
    }

    /// Waits until a request may be counted and passed on. The request that fires a watch waits for the responses to earlier ones,
    /// and no later one is passed on until the watch has fired and its [`Held`] is dropped.
    pub(super) async fn admit(&self, request: &Request) -> Option<UnderWay> {
        let deadline = Instant::now() + ORDER_WAIT_MAX;
        loop {
            self.wait_for_fired(request).await;
            let progress = {
                let mut state = self.0.lock();
                let State { entries, names, next_id, progress, .. } = &mut *state;
                let watches: Vec<&mut Entry> =
                    entries.values_mut().filter(|entry| entry.orders(request, names)).collect();
                if watches.is_empty() {
                    return None;
                }
                let now = Instant::now();
                if deadline <= now || !watches.iter().any(|watch| watch.is_full()) {
                    let id = *next_id;
                    *next_id += 1;
                    for watch in watches {
                        watch.under_way.insert(id, now);
                    }
                    return Some(UnderWay { rules: self.clone(), id });
                }
                progress.clone()
            };
            let _ = timeout_at(deadline, progress.cancelled()).await;
        }
    }

    /// Waits while a watch that matches `request` holds another request or response.
    pub(super) async fn wait_for_fired(&self, request: &Request) {
        while let Some(released) = self.find_fired(request) {
            released.cancelled().await;
        }
    }

    fn find_fired(&self, request: &Request) -> Option<CancellationToken> {
        let mut state = self.0.lock();
        let State { fired, names, .. } = &mut *state;
        fired.retain(|(_, released)| !released.is_cancelled());
        let found = fired.iter().find(|(selector, _)| selector.matches(request, names));
        found.map(|(_, released)| released.clone())
    }

    /// Counts a request, and waits while watches hold it.
    pub(super) async fn hold_request(&self, request: &Arc<Request>) {
        let releases = self.count_for_watches(request, None);
        if releases.is_empty() {
            return;
        }
        futures_util::future::join_all(releases.iter().map(CancellationToken::cancelled)).await;
        self.0.lock().held.retain(|held| held.upgrade().is_some_and(|held| !Arc::ptr_eq(&held, request)));
    }

    /// Counts a response, and waits while watches hold it.
    pub(super) async fn hold_response(&self, request: &Arc<Request>, response: &Bytes) {
        let releases = self.count_for_watches(request, Some(response));
        futures_util::future::join_all(releases.iter().map(CancellationToken::cancelled)).await;
    }

    /// Returns a token for each watch that has fired, which is cancelled when its [`Held`] is dropped.
    fn count_for_watches(&self, request: &Arc<Request>, response: Option<&Bytes>) -> Vec<CancellationToken> {
        let now = if response.is_some() { Moment::Response } else { Moment::Request };
        let mut state = self.0.lock();
        let State { entries, names, held, fired, .. } = &mut *state;
        let mut releases = Vec::new();
        for entry in entries.values_mut() {
            if !matches!(entry.action, Action::Watch(moment, _) if moment == now)
                || !entry.wants(request, names)
                || response.is_some_and(|response| entry.skips(request, response, names))
            {
                continue;
            }
            entry.record(request);
            if Some(entry.count) == entry.count_max
                && let Action::Watch(_, sender) = &mut entry.action
                && let Some(sender) = sender.take()
            {
                let released = CancellationToken::new();
                // If nobody waits any more, this drops the `Held`.
                let _ = sender.send(Held { _release: released.clone().drop_guard() });
                fired.push((entry.selector.clone(), released.clone()));
                releases.push(released);
            }
        }
        if now == Moment::Request && !releases.is_empty() {
            held.push(Arc::downgrade(request));
        }
        releases
    }

    /// Decides on a request that is about to be passed to the node.
    pub(super) fn judge_request(&self, request: &Arc<Request>) -> Verdict {
        self.judge(request, None, |effect, brokers| match effect {
            Effect::LoseRequest => Some(Verdict::Lose),
            Effect::Fail(code) => failure::response(request, code, brokers).map(Verdict::Respond),
            Effect::LoseResponse | Effect::Delay(_) => None,
        })
    }

    /// Decides on a node's response.
    pub(super) fn judge_response(&self, request: &Arc<Request>, response: &Bytes) -> Verdict {
        self.judge(request, Some(response), |effect, brokers| match effect {
            Effect::LoseResponse => (!request.is_rejected_by(response)).then_some(Verdict::Lose),
            // A consumer nearly always has a fetch waiting at the node. It changes nothing there, so it can still be failed.
            Effect::Fail(code) if request.api == ApiKey::Fetch => {
                failure::response(request, code, brokers).map(Verdict::Respond)
            }
            Effect::Fail(_) | Effect::LoseRequest | Effect::Delay(_) => None,
        })
    }

    /// Applies the oldest matching rule for whose effect `verdict` has one.
    fn judge(
        &self,
        request: &Arc<Request>,
        response: Option<&Bytes>,
        verdict: impl Fn(Effect, &Brokers) -> Option<Verdict>,
    ) -> Verdict {
        let mut state = self.0.lock();
        let State { entries, names, brokers, .. } = &mut *state;
        for entry in entries.values_mut() {
            if let Action::Apply(effect) = entry.action
                && entry.wants(request, names)
                && !(effect == Effect::LoseResponse
                    && response.is_some_and(|response| entry.skips(request, response, names)))
                && let Some(verdict) = verdict(effect, brokers)
            {
                entry.record(request);
                return verdict;
            }
        }
        Verdict::Pass
    }

    /// Applies all matching delays to a response. Returns the longest, with a token that ends it early.
    pub(super) fn delay(
        &self,
        request: &Arc<Request>,
        response: &Bytes,
    ) -> Option<(Duration, CancellationToken)> {
        let mut state = self.0.lock();
        let State { entries, names, delays, .. } = &mut *state;
        let mut longest = None;
        for entry in entries.values_mut() {
            if let Action::Apply(Effect::Delay(delay)) = entry.action
                && entry.wants(request, names)
                && !entry.skips(request, response, names)
            {
                entry.record(request);
                longest = longest.max(Some(delay));
            }
        }
        longest.map(|delay| (delay, delays.clone()))
    }
}
