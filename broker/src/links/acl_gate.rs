//! Keeps a link from copying a topic's first records until the source's ACLs for it are in force here.

use std::{collections::BTreeSet, mem::take, sync::Arc, time::Duration};

use ottla_client::Str;
use ottla_core::{env::Env, types::Mono};
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::{access, link::Link};

const RETRY_AFTER: Duration = Duration::from_secs(1);

/// One copy of the ACLs. It clears only the topics that were held before it read the source.
struct Attempt {
    topics: BTreeSet<Str>,
    result: oneshot::Receiver<Result<(), String>>,
}

#[derive(Default)]
pub(super) struct AclGate {
    /// The topics for the next attempt.
    held: BTreeSet<Str>,
    attempt: Option<Attempt>,
    /// When the last attempt failed, and why.
    failure: Option<(Mono, String)>,
}

impl AclGate {
    pub(super) fn hold(&mut self, topic: Str) {
        self.held.insert(topic);
    }

    /// Returns whether the topic's records may be copied, and starts an attempt if they have to wait.
    ///
    /// # Errors
    /// The topic is held, and the last attempt has failed.
    pub(super) fn is_open<E: Env>(&mut self, link: &Arc<Link<E>>, topic: &Str) -> Result<bool, String> {
        let now = link.common.env.now();
        self.finish_attempt(now);
        let is_in_attempt = self.attempt.as_ref().is_some_and(|attempt| attempt.topics.contains(topic));
        if !is_in_attempt && !self.held.contains(topic) {
            return Ok(true);
        }
        let is_due = self.failure.as_ref().is_none_or(|(at, _)| now.since(*at) >= RETRY_AFTER);
        if is_due && self.attempt.is_none() {
            let (sender, result) = oneshot::channel();
            let own = link.clone();
            link.spawn("link-acls-ahead", async move { _ = sender.send(access::copy_additions(&own).await) });
            self.attempt = Some(Attempt { topics: take(&mut self.held), result });
        }
        self.failure.as_ref().map_or(Ok(false), |(_, why)| Err(why.clone()))
    }

    fn finish_attempt(&mut self, now: Mono) {
        let Some(mut attempt) = self.attempt.take() else { return };
        match attempt.result.try_recv() {
            Ok(Ok(())) => self.failure = None,
            Ok(Err(why)) => {
                self.failure = Some((now, why));
                self.held.append(&mut attempt.topics);
            }
            Err(TryRecvError::Empty) => self.attempt = Some(attempt),
            // The link is ending.
            Err(TryRecvError::Closed) => self.held.append(&mut attempt.topics),
        }
    }
}
