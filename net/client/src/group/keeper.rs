//! Keeps a member's place in its group while the application works, and gives the place back when the member is dropped.
//!
//! The task has a connection of its own, and sends a heartbeat where the member has not for a while. What the coordinator asks
//! for then is left to the next poll. An application that does not poll for as long as a rebalance may take counts as stuck:
//! its member leaves, so that others read on (`max.poll.interval.ms` in Java's client).

use std::{
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use ottla_base::{
    env::{Env, until},
    types::Mono,
};
use tokio::sync::Notify;

use super::{GroupConfig, Protocol, classic, committing::Tries, incremental, leaving, standing::Standing};
use crate::{Client, ClientError, coordinator::Coordinator, outlined::outlined};

/// The state that a member and its task share.
#[derive(Default)]
struct Shared {
    standing: Mutex<Standing>,
    /// The coordinator asks for something.
    is_asked: AtomicBool,
    /// Told when the member is in a generation or out of one, and when it is dropped.
    wake: Notify,
}

/// The member's side.
#[derive(Default)]
pub(super) struct Keeper {
    shared: Arc<Shared>,
    has_begun: bool,
}

impl Shared {
    /// Whether a heartbeat is due now. Who is told so sends it: two at once would tell the coordinator different epochs.
    fn claims(&self, now: Mono) -> bool {
        let mut standing = self.standing();
        let is_due = standing.beaten_at + standing.interval <= now;
        if is_due {
            standing.beaten_at = now;
        }
        is_due
    }

    fn standing(&self) -> MutexGuard<'_, Standing> {
        self.standing.lock().expect(crate::NO_PANIC)
    }
}

impl Keeper {
    /// The application polls. Returns the latest generation if the coordinator has asked for something since the last poll.
    pub(super) fn polls<E: Env>(&mut self, client: &Client<E>, config: &GroupConfig) -> Option<i32> {
        self.shared.standing().polled_at = client.env().now();
        if !std::mem::replace(&mut self.has_begun, true) {
            let task = run(client.clone(), config.clone(), self.shared.clone());
            client.env().spawn("keep-member", outlined(task));
        }
        self.shared.is_asked.swap(false, Ordering::Relaxed).then(|| self.generation())
    }

    /// The generation as the task has heard of it.
    pub(super) fn generation(&self) -> i32 {
        self.shared.standing().generation
    }

    /// The coordinator knows the member by this id, or by none any more.
    pub(super) fn is_known_as(&self, member: &str) {
        member.clone_into(&mut self.shared.standing().member);
    }

    /// The application is not stuck, though it does not poll.
    pub(super) fn works(&self, now: Mono) {
        self.shared.standing().polled_at = now;
    }

    /// The member has sent a heartbeat, or heard of its place.
    pub(super) fn stands(&self, member: &str, generation: i32, is_in: bool, now: Mono, interval: Duration) {
        let mut standing = self.shared.standing();
        if standing.member != member {
            member.clone_into(&mut standing.member);
        }
        let is_news = standing.is_in != is_in;
        (standing.generation, standing.is_in) = (generation, is_in);
        (standing.beaten_at, standing.interval) = (now, interval);
        drop(standing);
        if is_news {
            self.shared.wake.notify_one();
        }
    }

    /// The member itself sends a heartbeat now.
    pub(super) fn beats(&self, now: Mono) {
        self.shared.standing().beaten_at = now;
    }

    /// When the next heartbeat is due, whoever has sent the last one.
    pub(super) fn due_at(&self) -> Mono {
        let standing = self.shared.standing();
        standing.beaten_at + standing.interval
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        self.shared.standing().is_dropped = true;
        self.shared.wake.notify_one();
    }
}

async fn run<E: Env>(client: Client<E>, config: GroupConfig, shared: Arc<Shared>) {
    let mut coordinator = Coordinator::new(client.clone(), &config.group);
    let env = client.env();
    loop {
        let standing = shared.standing().clone();
        if standing.is_dropped {
            // If that fails, the group gives the member up by time.
            let _ = leave(&client, &mut coordinator, &config, &standing, &shared).await;
            return;
        }
        let due = standing.beaten_at + standing.interval;
        if !standing.is_in {
            shared.wake.notified().await;
        } else if env.now() < due {
            until(env.sleep_until(due), shared.wake.notified()).await;
        } else if standing.polled_at + config.rebalance_timeout <= env.now() {
            tracing::warn!(
                "the application has not polled for {} s: member {} is leaving group {}, and its \
                 partitions will be reassigned",
                config.rebalance_timeout.as_secs(),
                standing.member,
                config.group
            );
            let _ = leave(&client, &mut coordinator, &config, &standing, &shared).await;
            let mut latest = shared.standing();
            // The member may have joined again meanwhile.
            if latest.generation == standing.generation {
                latest.is_in = false;
                shared.is_asked.store(true, Ordering::Relaxed);
            }
        } else if shared.claims(env.now()) {
            let answer = match config.protocol {
                Protocol::Classic => classic::beat(&mut coordinator, &config, &standing).await,
                Protocol::Consumer => incremental::beat(&mut coordinator, &config, &standing).await,
            };
            if let Err(e) = &answer {
                client.note_retry(e);
            }
            let mut latest = shared.standing();
            latest.beaten_at = latest.beaten_at.max(env.now());
            if latest.generation == standing.generation {
                // Heartbeats of an earlier generation would be refused.
                latest.generation = answer.as_ref().map_or(latest.generation, |beaten| beaten.generation);
                if answer.is_ok_and(|beaten| !beaten.is_asked) {
                    continue;
                }
                shared.is_asked.store(true, Ordering::Relaxed);
            }
        }
    }
}

async fn leave<E: Env>(
    client: &Client<E>,
    coordinator: &mut Coordinator<E>,
    config: &GroupConfig,
    standing: &Standing,
    shared: &Shared,
) -> Result<(), ClientError> {
    // A static member may come back under its name.
    if standing.member.is_empty() || config.instance.is_some() {
        return Ok(());
    }
    let polls_again = || shared.standing().polled_at != standing.polled_at;
    leaving::leave(client, coordinator, config, &standing.member, Tries::to_leave(client), polls_again).await
}
