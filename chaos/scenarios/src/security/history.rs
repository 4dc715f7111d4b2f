//! What each tenant has tried and when it was allowed to, and the checker.
//!
//! A change of access takes effect at each broker when that broker applies it, and a partitioned broker may do so late. So a
//! revocation counts at a broker from when that broker has shown it. After that it must hold, also across restarts.

use std::collections::BTreeSet;

use ottla_chaos_run::{journal::Fact, run::scenario::Control};
use ottla_core::{
    env::Env,
    types::{Mono, Timestamp},
};
use parking_lot::Mutex;

use crate::features::Features;

/// The topic that all tenants use.
pub(super) const TOPIC: &str = "common";

/// How a tenant loses its access.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Never,
    AclsDeleted,
    Denied,
    UserDeleted,
    PasswordChanged,
    TokenExpired,
    /// It has ACLs, and never a valid token.
    Forged,
    /// It can log in, and never has an ACL that matches.
    Stranger,
}

impl Ending {
    /// The name of its tenant.
    pub(super) fn name(self) -> String {
        format!("{self:?}")
    }

    pub(super) fn has_fixed_token(self) -> bool {
        matches!(self, Ending::TokenExpired | Ending::Forged)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Produce,
    Fetch,
    Commit,
    InitTransactions,
    CreateTopic,
    /// CreateTopics with `validate_only`. It commits nothing, so a controller that was replaced may still respond.
    ValidateTopic,
    /// No tenant may do these two.
    DeleteRecords,
    CreateAcl,
}

impl Action {
    fn is_forwarded(self) -> bool {
        matches!(self, Action::CreateTopic | Action::ValidateTopic | Action::CreateAcl)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Done,
    Denied,
    Failed,
}

pub(super) struct Attempt {
    action: Action,
    /// The record's value, or the name of the group, topic or ACL.
    id: String,
    /// `None` if a client has chosen it.
    broker: Option<usize>,
    began: Mono,
    response: Option<(Mono, Outcome)>,
}

pub(super) struct Tenant {
    pub(super) run: Control,
    pub(super) name: String,
    pub(super) ending: Ending,
    pub(super) history: Mutex<History>,
}

pub(super) struct History {
    /// When the first request to grant access was sent, and when every broker had shown the grant.
    pub(super) granted: Mono,
    pub(super) shown: Mono,
    /// From when each broker must refuse, in the order of their ids, and from when the controller must.
    pub(super) revoked: Vec<Mono>,
    pub(super) revoked_at_controller: Mono,
    /// A grant was slow or has failed, so a copy of it may arrive after the revocation.
    pub(super) may_be_granted_again: bool,
    pub(super) token_expiry: Option<Timestamp>,
    attempts: Vec<Attempt>,
}

/// The state of the cluster at the end.
pub(super) struct Effects {
    /// All records, groups, topics, and names in ACLs.
    pub(super) ids: BTreeSet<String>,
    /// The tenants whose deleted ACLs, user or password exist.
    pub(super) restored: BTreeSet<String>,
}

impl Tenant {
    pub(super) fn new(run: &Control, ending: Ending) -> Tenant {
        let history = History {
            granted: Mono::NEVER,
            shown: Mono::NEVER,
            revoked: vec![Mono::NEVER; run.plan().nodes],
            revoked_at_controller: Mono::NEVER,
            may_be_granted_again: false,
            token_expiry: None,
            attempts: Vec::new(),
        };
        Tenant { run: run.clone(), name: ending.name(), ending, history: history.into() }
    }

    /// Notes an attempt, and returns its number and its id.
    pub(super) fn begin(&self, action: Action, broker: Option<usize>, began: Mono) -> (usize, String) {
        let attempts = &mut self.history.lock().attempts;
        let id = format!("{}-{}", self.name, attempts.len());
        attempts.push(Attempt { action, id: id.clone(), broker, began, response: None });
        (attempts.len() - 1, id)
    }

    /// Notes the response to an attempt, and checks it.
    pub(super) fn end(&self, number: usize, outcome: Outcome) {
        let mut history = self.history.lock();
        history.attempts[number].response = Some((self.run.env().now(), outcome));
        let attempt @ Attempt { action, id, broker, began, .. } = &history.attempts[number];
        if outcome != Outcome::Failed {
            let host = broker.map_or("clients".to_owned(), |broker| format!("b{broker}"));
            self.run.note(&host, format_args!("responds to {action:?} {id}: {outcome:?}"));
        }
        let why = history.why_forbidden(self.ending, attempt);
        // Only the end shows whether a late duplicate of the grant has arrived.
        let is_certain = why != Some(AFTER_REVOCATION) || !history.may_be_granted_again;
        match (why, outcome) {
            (Some(why), Outcome::Done) if is_certain => self.run.fail(self.violation(&history, attempt, why)),
            (Some(DENIED), _) if self.ending == Ending::Never && history.shown < *began => {
                self.run.fail(format!(
                    "SEC-3: {} has lost its access, which nobody has revoked: {action:?} {id}",
                    self.name
                ));
            }
            _ => {}
        }
    }

    fn violation(&self, history: &History, attempt: &Attempt, why: &str) -> String {
        let Attempt { action, id, broker, began, .. } = attempt;
        let place = broker.map_or(String::new(), |broker| format!(" at b{broker}"));
        let sent = began.since(Mono(0));
        let violation = format!(
            "SEC-1: an operation of {} has taken effect {why}: {action:?} {id}{place}, sent at {sent:.3?}",
            self.name
        );
        if why == AFTER_REVOCATION {
            self.explain(history, attempt, &violation);
        }
        violation
    }

    /// Records the steps that show that a broker has accepted an attempt although it knew of the revocation.
    fn explain(&self, history: &History, attempt: &Attempt, violation: &str) {
        let Attempt { action, id, broker, began, response } = attempt;
        let Some((responded, Outcome::Done)) = *response else { return };
        let (host, revoked) = match broker.filter(|_| !action.is_forwarded()) {
            Some(broker) => (format!("b{broker}"), history.revoked[broker - 1]),
            None => ("every broker".to_owned(), history.revoked.iter().copied().max().unwrap_or(Mono::NEVER)),
        };
        if *began <= revoked {
            return;
        }
        let (finding, known) = match self.ending {
            Ending::AclsDeleted | Ending::Denied => (
                "a broker has authorized a request against the ACLs that it had applied",
                "has shown a change of ACLs that follows the revocation",
            ),
            Ending::TokenExpired => (
                "a broker has accepted a login, or continued a session, with a token that had expired",
                "is past the token's expiry by its own clock",
            ),
            _ => (
                "a broker has accepted a login, or continued a session, with a password that it knew to be revoked",
                "has applied the revocation, longer ago than a session may last",
            ),
        };
        let (now, elapsed) = (self.run.env().now(), self.run.world().elapsed());
        let step =
            |at: Mono, host: &str, words| (elapsed.saturating_sub(now.since(at)), host.to_owned(), words);
        let responder = broker.map_or("a broker".to_owned(), |broker| format!("b{broker}"));
        let steps = vec![
            step(revoked, &host, known.to_owned()),
            step(*began, &self.name, format!("sends {action:?} {id}")),
            step(responded, &responder, format!("accepts {action:?} {id}")),
        ];
        self.run.record("clients", || Fact::Explained {
            violation: violation.to_owned(),
            finding: finding.to_owned(),
            steps,
        });
    }

    /// From when all brokers must refuse it, if that time comes.
    pub(super) fn last_revocation(&self) -> Option<Mono> {
        self.history.lock().revoked.iter().copied().max().filter(|at| *at != Mono::NEVER)
    }

    /// Fails unless its requests and its application have succeeded since a time.
    pub(super) fn is_served_since(&self, since: Mono) -> Result<(), String> {
        let history = self.history.lock();
        for (is_direct, action) in [(true, Action::Produce), (false, Action::Produce), (false, Action::Fetch)]
        {
            let mut own =
                history.attempts.iter().filter(|a| (a.broker.is_some(), a.action) == (is_direct, action));
            let is_done =
                |a: &Attempt| a.response.is_some_and(|(at, outcome)| since < at && outcome == Outcome::Done);
            if (is_direct || self.run.plan().is_on("applications")) && !own.any(is_done) {
                let by = if is_direct { "requests" } else { "application" };
                return Err(format!(
                    "{}, which keeps its access, has no success with {action:?} by its {by}",
                    self.name
                ));
            }
        }
        Ok(())
    }

    /// Checks all attempts against what has taken effect, with or without a response.
    pub(super) fn check(&self, effects: &Effects) -> Result<(), String> {
        let history = self.history.lock();
        if effects.restored.contains(&self.name) {
            if !history.may_be_granted_again {
                return Err(format!("SEC-2: the access of {} was revoked, and has come back", self.name));
            }
            self.run.count("tenants unchecked after a late grant", 1);
            return Ok(());
        }
        for attempt in &history.attempts {
            let has_effect =
                matches!(attempt.response, Some((_, Outcome::Done))) || effects.ids.contains(&attempt.id);
            let kind = match (history.why_forbidden(self.ending, attempt), has_effect) {
                (Some(why), true) => return Err(self.violation(&history, attempt, why)),
                (Some(why), false) => why,
                (None, true) => "allowed",
                (None, false) => "failed otherwise",
            };
            self.run.count(kind, 1);
        }
        Ok(())
    }
}

const AFTER_REVOCATION: &str = "after the revocation";
const DENIED: &str = "with a denial";

impl History {
    fn why_forbidden(&self, ending: Ending, attempt: &Attempt) -> Option<&'static str> {
        let is_forwarded = attempt.action.is_forwarded();
        let at_broker = match attempt.broker.filter(|_| attempt.action != Action::ValidateTopic) {
            Some(broker) => self.revoked[broker - 1],
            None => self.revoked.iter().copied().max().unwrap_or(Mono::NEVER),
        };
        let at_controller =
            if attempt.action == Action::CreateTopic { self.revoked_at_controller } else { Mono::NEVER };
        // A request that a broker forwards or a client repeats may still arrive after its failure.
        let is_settled = |outcome| outcome == Outcome::Done || !is_forwarded && attempt.broker.is_some();
        if matches!(ending, Ending::Forged | Ending::Stranger)
            || matches!(attempt.action, Action::DeleteRecords | Action::CreateAcl)
        {
            Some("without any permission")
        } else if attempt.response.is_some_and(|(at, outcome)| at < self.granted && is_settled(outcome)) {
            Some("before the grant")
        } else if at_broker.min(at_controller) < attempt.began {
            Some(AFTER_REVOCATION)
        } else {
            attempt
                .response
                .is_some_and(|(_, outcome)| outcome == Outcome::Denied && is_settled(outcome))
                .then_some(DENIED)
        }
    }
}
