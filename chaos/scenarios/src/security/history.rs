//! What each tenant has tried and when it was allowed to, and the checker.
//!
//! A change of access takes effect at each broker when that broker applies it, and a partitioned broker may do so late. So a
//! revocation counts at a broker from when that broker has shown it. After that it must hold, also across restarts.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use ottla_core::types::{Mono, Timestamp};
use parking_lot::Mutex;

use crate::Counts;

pub(super) const TOPIC: &str = "shared";
/// `connections.max.reauth.ms`.
pub(super) const SESSION_MAX: Duration = Duration::from_secs(4);

/// How a tenant loses its access.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Never,
    AclsDeleted,
    Denied,
    UserDeleted,
    TokenExpired,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Produce,
    Fetch,
    Commit,
    CreateTopic,
}

pub(super) struct Attempt {
    pub(super) action: Action,
    /// The record's value, or the name of the group or topic.
    pub(super) id: String,
    pub(super) broker: usize,
    pub(super) began: Mono,
    /// When the response came, and whether it reported success.
    pub(super) response: Option<(Mono, bool)>,
    pub(super) is_denied: bool,
}

pub(super) struct Tenant {
    pub(super) name: String,
    pub(super) ending: Ending,
    pub(super) history: Mutex<History>,
}

pub(super) struct History {
    /// When the first request to grant access was sent.
    pub(super) granted: Mono,
    /// From when each broker must refuse, and from when the controller must.
    pub(super) revoked: [Mono; 3],
    pub(super) revoked_at_controller: Mono,
    /// A grant was slow or has failed, so a copy of it may arrive after the revocation.
    pub(super) may_be_granted_again: bool,
    pub(super) token_expiry: Option<Timestamp>,
    pub(super) attempts: Vec<Attempt>,
}

/// The state of the cluster at the end.
pub(super) struct Effects {
    /// All records, groups and topics.
    pub(super) ids: BTreeSet<String>,
    /// The tenants whose deleted ACLs or user exist.
    pub(super) restored: BTreeSet<String>,
}

impl Tenant {
    pub(super) fn new(ending: Ending) -> Tenant {
        let history = History {
            granted: Mono::NEVER,
            revoked: [Mono::NEVER; 3],
            revoked_at_controller: Mono::NEVER,
            may_be_granted_again: false,
            token_expiry: None,
            attempts: Vec::new(),
        };
        Tenant { name: format!("{ending:?}"), ending, history: history.into() }
    }
}

impl History {
    fn why_forbidden(&self, attempt: &Attempt) -> Option<&'static str> {
        let at_controller =
            if attempt.action == Action::CreateTopic { self.revoked_at_controller } else { Mono::NEVER };
        // A forwarded request that has timed out may still reach the controller later.
        let is_settled = |is_success| is_success || attempt.action != Action::CreateTopic;
        if attempt.response.is_some_and(|(at, is_success)| at < self.granted && is_settled(is_success)) {
            Some("before the grant")
        } else if self.revoked[attempt.broker].min(at_controller) < attempt.began {
            Some("after the revocation")
        } else {
            (attempt.is_denied && is_settled(false)).then_some("with a denial")
        }
    }
}

/// `calm` is when the faults and the changes of access ended.
pub(super) fn check(tenants: &[Arc<Tenant>], effects: &Effects, calm: Mono) -> Result<Counts, String> {
    let mut counts = Counts::new();
    for tenant in tenants {
        let (history, name) = (tenant.history.lock(), &tenant.name);
        if effects.restored.contains(name) {
            if !history.may_be_granted_again {
                return Err(format!("the access of {name} was deleted, and has come back"));
            }
            *counts.entry("tenants unchecked after a late grant").or_default() += 1;
            continue;
        }
        let has_effect = |attempt: &Attempt| {
            matches!(attempt.response, Some((_, true))) || effects.ids.contains(&attempt.id)
        };
        for attempt @ Attempt { action, id, broker, began, .. } in &history.attempts {
            let kind = match (history.why_forbidden(attempt), has_effect(attempt)) {
                (Some(why), true) => {
                    return Err(format!(
                        "a forbidden operation took effect {why}: {action:?} {id} at b{}, sent at {:?}",
                        broker + 1,
                        began.since(Mono(0))
                    ));
                }
                (Some(why), false) => why,
                (None, true) => "allowed",
                (None, false) => "failed otherwise",
            };
            *counts.entry(kind).or_default() += 1;
        }
        if tenant.ending == Ending::Never {
            let late = history.attempts.iter().filter(|attempt| calm < attempt.began);
            if late.clone().any(|attempt| attempt.is_denied) || !late.clone().any(has_effect) {
                return Err(format!("{name} has lost its access, which nobody has revoked"));
            }
        }
    }
    Ok(counts)
}
