//! Watches a broker that owes something and is silent. Its connection ends once the cluster has given it up.

use std::{
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

use ottla_base::{
    env::{Env, until},
    types::Mono,
};

use super::{
    Connection,
    line::{Line, State},
};
use crate::{
    Inner,
    watch::{LOOK_EVERY, SUSPECT_AFTER, given_up},
};

impl<E: Env> Connection<E> {
    /// Names the client that can ask other brokers whether this one is given up.
    pub(crate) fn belongs_to(&self, client: Weak<Inner<E>>) {
        self.0.client.get_or_init(|| client);
    }

    /// Begins to watch a broker that has been silent for too long, beyond the `wait` that it was asked for. Returns when to call
    /// this again. The watch closes the connection if the cluster gives the broker up.
    pub(crate) fn watch(&self, wait: Duration) -> Mono {
        let (line, mut state) = (&self.0, self.0.state());
        let (Some(client), Some(since)) = (line.client.get(), line.silent_since(&state)) else {
            return Mono::NEVER;
        };
        let (due, now) = (since + wait + SUSPECT_AFTER, line.env.now());
        if now < due {
            return due;
        }
        if !std::mem::replace(&mut state.is_watched, true) {
            line.env.spawn("client-watch", line.clone().watch_loop(client.clone(), since));
        }
        now + SUSPECT_AFTER
    }

    /// Waits for something from the broker until `due`, and watches the broker meanwhile.
    pub(crate) async fn wait<T>(&self, due: Mono, work: impl Future<Output = T>) -> Option<T> {
        let alarm = async {
            while self.0.env.now() < due {
                self.0.env.sleep_until(due.min(self.watch(Duration::ZERO))).await;
            }
        };
        until(alarm, work).await
    }
}

impl<E: Env> Line<E> {
    /// Since when the broker has owed an answer and sent nothing, or has taken none of the bytes that wait for it.
    fn silent_since(&self, state: &State) -> Option<Mono> {
        let heard_at = Mono(self.arrived_at.load(Ordering::Relaxed));
        match state.waiting.is_empty() {
            _ if state.is_closed => None,
            true => (state.taken < state.given).then_some(state.taken_at.max(state.owes_since)),
            false => Some(heard_at.max(state.owes_since)),
        }
    }

    async fn watch_loop(self: Arc<Self>, client: Weak<Inner<E>>, since: Mono) {
        let is_over = async {
            while self.silent_since(&self.state()) == Some(since) {
                // A caller that was dropped has left its time-out to this task.
                let is_left =
                    self.state().waiting.first_key_value().is_some_and(|(_, caller)| caller.is_closed());
                if is_left && self.config.request_timeout <= self.env.now().since(since) {
                    return self.close();
                }
                self.env.sleep(LOOK_EVERY).await;
            }
        };
        if until(is_over, given_up(&self.env, &client, &self.address, |_| true)).await.is_some() {
            self.close();
        }
        self.state().is_watched = false;
    }
}
