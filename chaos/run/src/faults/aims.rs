//! The faults that wait for a step, a message or a race point.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_core::collect::CollectTree;
use ottla_net::messages::ApiKey;
use ottla_sim::{World, draw::Stream, observer::Message};
use parking_lot::{Mutex, MutexGuard};

use crate::{
    common::{hosts, spec::Spec},
    plan::{Api, Fate, Fault, Harm, HoldPlan, Oracle, Point, Step},
};

/// Shorter delays are within the slack of every deadline.
const LONG_DELAY_MIN_MS: u64 = 5;

/// An armed fault, which waits for its trigger.
struct Armed {
    fault: Fault,
    until: Duration,
    strikes: u64,
    /// The node that the fault hit last, and when that harm ends. The node is not hit again before then.
    resting: (usize, Duration),
    /// The fault as it was armed, and when it first triggered.
    origin: (Fault, Option<Duration>),
}

impl Armed {
    fn may_hinder(&self, now: Duration) -> bool {
        match self.fault {
            Fault::Message { fate: Fate::Delay(ms), .. } | Fault::Stall { by_ms: ms, .. } => {
                ms >= LONG_DELAY_MIN_MS && now < self.until.saturating_add(Duration::from_millis(ms))
            }
            Fault::Message { .. } => now < self.until,
            _ => false,
        }
    }
}

/// The aimed faults of a run.
pub(crate) struct Aims {
    nodes: usize,
    /// The names of the brokers, followed by those of a scenario's additional nodes.
    hosts: Vec<String>,
    armed: Vec<Armed>,
    /// Nodes that were hit at a step, with the harm and its duration. The run loop completes the harm and
    /// schedules its end.
    pub(crate) struck: Vec<(usize, Harm, u64)>,
    /// The remaining repetitions of the plan's hold. `held_until` is when the current one ends.
    hold: Option<HoldPlan>,
    held_until: Duration,
    /// When the last long stall ends, which may be after its fault was disarmed.
    stalled_until: Duration,
    /// When the last long message delay ends, which may also be after its fault was disarmed.
    delayed_until: Duration,
    /// Until when each host's messages, in both directions, or its tasks may be delayed, dropped or
    /// duplicated.
    hindered_until: BTreeMap<String, Duration>,
    /// A node whose operation has just been held. The run loop injects the faults that are planned during the
    /// hold.
    pub(crate) held: Option<(usize, HoldPlan)>,
    /// The only node that may ask for votes, until it is the active controller.
    pub(crate) first_controller: Option<usize>,
    /// The oracle is `Promise`, so a request is not duplicated if its protocol cannot distinguish it from a
    /// new one.
    spares_old_transactions: bool,
    draws: Stream,
}

fn number(hosts: &[String], host: &str) -> Option<usize> {
    hosts.iter().position(|known| known == host).map(|at| at + 1)
}

fn hinder(hosts: &mut BTreeMap<String, Duration>, host: &str, end: Duration) {
    let until = hosts.entry(host.to_owned()).or_default();
    *until = end.max(*until);
}

impl Aims {
    fn new(world: &World, plan: &Spec) -> Aims {
        let (nodes, hosts) = (plan.nodes, plan.hosts.clone());
        Aims {
            nodes,
            hosts,
            armed: Vec::new(),
            struck: Vec::new(),
            hold: plan.hold,
            held_until: Duration::ZERO,
            stalled_until: Duration::ZERO,
            delayed_until: Duration::ZERO,
            hindered_until: BTreeMap::new(),
            held: None,
            first_controller: Some(plan.controller).filter(|node| *node != 0),
            spares_old_transactions: plan.oracle == Oracle::Promise,
            draws: world.draws("aimed faults"),
        }
    }

    /// Returns the node number by which faults refer to a host.
    pub(crate) fn number(&self, host: &str) -> Option<usize> {
        number(&self.hosts, host)
    }

    pub(crate) fn arm(&mut self, now: Duration, fault: Fault) {
        let until = match fault {
            Fault::Message { for_ms, .. } | Fault::Stall { for_ms, .. } => {
                now + Duration::from_millis(for_ms)
            }
            _ => Duration::MAX,
        };
        let origin = (fault, None);
        let fault = match fault {
            Fault::NextMessage { api, response, node, fate } => {
                Fault::Message { api, response, node, one_in: 1, fate, for_ms: 0 }
            }
            other => other,
        };
        self.armed.push(Armed { fault, until, strikes: 0, resting: (0, now), origin });
    }

    /// Returns when the most recently armed instance of `fault` first triggered.
    pub(crate) fn struck_at(&self, fault: Fault) -> Option<Duration> {
        self.armed.iter().rfind(|armed| armed.origin.0 == fault)?.origin.1
    }

    /// Whether a message is a vote request that could keep the plan's `controller` from becoming the first
    /// leader.
    pub(crate) fn is_early_candidate(&self, from: &str, message: Message<'_>) -> bool {
        let is_other = |first| hosts::broker(from).is_some_and(|node| node != first);
        message.api == ApiKey::Vote as i16
            && !message.is_response
            && self.first_controller.is_some_and(is_other)
    }

    /// Disarms all faults, and describes those that never triggered.
    pub(crate) fn disarm(&mut self) -> Vec<String> {
        let end = self.delays_end();
        self.hindered_until.values_mut().for_each(|until| *until = end.min(*until));
        let is_hold_unused = self.hold.take().is_some() && self.held_until.is_zero();
        let unused = self.armed.drain(..).filter(|armed| armed.strikes == 0);
        let unused = unused.map(|armed| format!("nothing has met \"{}\"", armed.origin.0));
        unused.chain(is_hold_unused.then(|| "no operation was held".to_owned())).collect()
    }

    /// When the last delayed task or message resumes. Disarming does not release them.
    pub(crate) fn delays_end(&self) -> Duration {
        self.held_until.max(self.stalled_until).max(self.delayed_until)
    }

    /// Whether any fault may still trigger.
    pub(crate) fn is_armed(&self, now: Duration) -> bool {
        let waits =
            |armed: &Armed| matches!(armed.fault, Fault::AtStep { times, .. } if armed.strikes < times);
        now < self.held_until.max(self.stalled_until)
            || self.hold.is_some()
            || self.armed.iter().any(|armed| waits(armed) || armed.may_hinder(now))
    }

    /// Returns the hosts whose messages or tasks a fault has hit, for as long as that fault or its last delay
    /// lasts.
    pub(crate) fn disrupted(&self, now: Duration) -> BTreeSet<String> {
        self.hindered_until
            .iter()
            .filter(|(_, until)| now < **until)
            .map(|(host, _)| host.clone())
            .collect_tree()
    }

    /// Begins the harm of a fault that waits for this step, if there is one, before the node can continue.
    pub(crate) fn strike(&mut self, world: &World, node: usize, taken: Step) -> Option<Harm> {
        if self.struck.iter().any(|(struck, ..)| *struck == node) {
            return None;
        }
        let (armed, harm, for_ms) = self.armed.iter_mut().find_map(|armed| {
            let Fault::AtStep { node: wanted, step, harm, for_ms, times } = armed.fault else { return None };
            let is_due = step == taken && (wanted == 0 || wanted == node) && armed.strikes < times;
            (is_due && (armed.resting.0 != node || armed.resting.1 <= world.elapsed()))
                .then_some((armed, harm, for_ms))
        })?;
        armed.strikes += 1;
        armed.origin.1.get_or_insert(world.elapsed());
        armed.resting = (node, world.elapsed() + Duration::from_millis(for_ms));
        let name = self.hosts[node - 1].clone();
        match harm {
            Harm::Process | Harm::Power | Harm::Disk => world.freeze(&name),
            Harm::Pause => world.hold(&name),
            Harm::Isolate | Harm::Cut => {
                for other in (1..=self.nodes).filter(|other| *other != node).map(hosts::name) {
                    world.block(&name, &other, true);
                    world.block(&other, &name, true);
                }
            }
        }
        self.struck.push((node, harm, for_ms));
        Some(harm)
    }

    /// Returns what happens to a message, if a fault hits it.
    pub(crate) fn fate(&mut self, world: &World, from: &str, message: Message<'_>) -> Option<(Api, Fate)> {
        self.armed.iter_mut().find_map(|armed| {
            let Fault::Message { api, response, node, one_in, fate, .. } = armed.fault else { return None };
            let is_of_kind = (api.0 as i16, response) == (message.api, message.is_response);
            let is_of_node = || {
                node == 0 || [from, message.to].map(|host| number(&self.hosts, host)).contains(&Some(node))
            };
            // These clients may use version 1 of the transaction protocol, which cannot distinguish a
            // duplicate request from a new one.
            let is_exempt = self.spares_old_transactions
                && matches!(fate, Fate::Repeat(_))
                && (from.starts_with('t') || from == "net");
            let hits = is_of_kind
                && world.elapsed() < armed.until
                && is_of_node()
                && !is_exempt
                && self.draws.below(one_in) == 0;
            armed.strikes += u64::from(hits);
            if hits && matches!(armed.origin.0, Fault::NextMessage { .. }) {
                (armed.until, armed.origin.1) = (world.elapsed(), Some(world.elapsed()));
            }
            if let Fate::Delay(ms) = fate
                && hits
                && ms >= LONG_DELAY_MIN_MS
            {
                self.delayed_until = self.delayed_until.max(world.elapsed() + Duration::from_millis(ms));
            }
            let delay_ms = match fate {
                Fate::Delay(ms) => (ms >= LONG_DELAY_MIN_MS).then_some(ms),
                Fate::Repeat(ms) => Some(ms),
                Fate::Drop => Some(0),
            };
            if let Some(ms) = delay_ms.filter(|_| hits) {
                for host in [from, message.to] {
                    hinder(&mut self.hindered_until, host, armed.until + Duration::from_millis(ms));
                }
            }
            hits.then_some((api, fate))
        })
    }

    /// Called when a broker reaches the race point `point`. Returns the plan's hold if it begins now.
    pub(crate) fn hold(&mut self, now: Duration, node: usize, point: &str) -> Option<HoldPlan> {
        let mut hold = self.hold.filter(|hold| node <= self.nodes && hold.operation.race_point() == point)?;
        if now < self.held_until.max(Duration::from_millis(hold.at_ms)) {
            return None;
        }
        hold.times -= 1;
        self.hold = (hold.times > 0).then_some(hold);
        self.held_until = now + Duration::from_millis(hold.for_ms);
        hinder(&mut self.hindered_until, &self.hosts[node - 1], self.held_until);
        self.held = Some((node, hold));
        Some(hold)
    }

    /// Returns how long a task is stalled at the race point `name`, if a fault stalls it.
    pub(crate) fn stall(&mut self, world: &World, host: &str, name: &str) -> Option<(Point, Duration)> {
        let at = self.number(host);
        self.armed.iter_mut().find_map(|armed| {
            let Fault::Stall { node, point, by_ms, .. } = armed.fault else { return None };
            let hits = (node == 0 || at == Some(node))
                && world.elapsed() < armed.until
                && Point::named(name) == Some(point);
            armed.strikes += u64::from(hits);
            if hits && by_ms >= LONG_DELAY_MIN_MS {
                self.stalled_until = self.stalled_until.max(world.elapsed() + Duration::from_millis(by_ms));
                hinder(&mut self.hindered_until, host, armed.until + Duration::from_millis(by_ms));
            }
            hits.then_some((point, Duration::from_millis(by_ms)))
        })
    }
}

/// The aimed faults, which the observer of the world shares with the other faults.
#[derive(Clone)]
pub(crate) struct SharedAims(Arc<Mutex<Aims>>);

impl SharedAims {
    pub(crate) fn new(world: &World, plan: &Spec) -> SharedAims {
        SharedAims(Arc::new(Mutex::new(Aims::new(world, plan))))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Aims> {
        self.0.lock()
    }
}
