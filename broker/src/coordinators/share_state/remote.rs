//! Calls on their way to the share coordinators of other brokers.
//!
//! A request has one group, and a connection serves one request at a time. So each broker gets up to [`LINES_MAX`]
//! connections, which are opened when the earlier ones are busy. Calls that wait meanwhile share the next request.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use ottla_core::{env::Env, share::state::ShareKey, types::NodeId};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{
    call::{Call, Outcome},
    wire::{Line, go_together},
};
use crate::controller::Common;

/// The connections to one broker.
const LINES_MAX: u8 = 8;
/// The calls in one request.
const CALLS_MAX: usize = 1_000;
/// The state batches in one request, unless a single call has more. One takes 20 bytes.
const BATCHES_MAX: usize = 50_000;

type Waiting = ((ShareKey, Call), oneshot::Sender<Outcome>);

/// The calls for one broker.
#[derive(Default)]
struct Queue {
    waiting: VecDeque<Waiting>,
    /// The connections that have a task.
    busy: BTreeSet<u8>,
}

pub(super) struct Remote<E: Env> {
    common: Common<E>,
    queues: Mutex<BTreeMap<NodeId, Queue>>,
}

impl<E: Env> Remote<E> {
    pub(super) fn new(common: &Common<E>) -> Arc<Remote<E>> {
        Arc::new(Remote { common: common.clone(), queues: Mutex::default() })
    }

    /// Queues a call. Its sender is dropped if the broker does not respond.
    pub(super) fn send(self: &Arc<Self>, node: NodeId, call: (ShareKey, Call)) -> oneshot::Receiver<Outcome> {
        let (sender, receiver) = oneshot::channel();
        let mut queues = self.queues.lock();
        let queue = queues.entry(node).or_default();
        // Whichever task takes the call before it will take this one too, or come back for it.
        let has_company = queue.waiting.back().is_some_and(|(last, _)| go_together(last, &call));
        queue.waiting.push_back((call, sender));
        if !has_company && let Some(number) = (0..LINES_MAX).find(|number| !queue.busy.contains(number)) {
            queue.busy.insert(number);
            drop(queues);
            self.common.env.spawn("share-state-calls", self.clone().run(node, number));
        }
        receiver
    }

    async fn run(self: Arc<Self>, node: NodeId, number: u8) {
        let within = 2 * self.common.settings.latest().share.write_timeout;
        let line = Line { channel: &*self.common.channel, node, number, within };
        while let Some(taken) = self.take(node, number) {
            let (calls, senders): (Vec<_>, Vec<_>) = taken.into_iter().unzip();
            let outcomes = line.send(&calls).await.unwrap_or_default();
            if outcomes.len() == senders.len() {
                // A caller may have given up.
                senders.into_iter().zip(outcomes).for_each(|(sender, outcome)| drop(sender.send(outcome)));
            }
        }
    }

    /// Takes the calls of the next request; `None` if nothing waits, which frees the connection.
    fn take(&self, node: NodeId, number: u8) -> Option<Vec<Waiting>> {
        let mut queues = self.queues.lock();
        let queue = queues.get_mut(&node)?;
        let (mut taken, mut batches) = (Vec::<Waiting>::new(), 0);
        for (call, sender) in std::mem::take(&mut queue.waiting) {
            if sender.is_closed() {
                continue;
            }
            let has_room = taken.len() < CALLS_MAX && batches < BATCHES_MAX;
            if !taken.first().is_none_or(|(first, _)| has_room && go_together(first, &call)) {
                queue.waiting.push_back((call, sender));
                continue;
            }
            if let Call::Write(write, history, _) = &call.1 {
                batches += write.batches.len() + history.entries().len();
            }
            taken.push((call, sender));
        }
        if taken.is_empty() {
            queue.busy.remove(&number);
            return None;
        }
        Some(taken)
    }
}
