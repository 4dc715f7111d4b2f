//! The audit log: authentications, denials and administrative changes, as `tracing` events with their own target.
//!
//! Every change is recorded. Anyone can cause the other events, so they are rate-limited, and the next event that is
//! recorded says how many were left out.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_core::types::Mono;
use parking_lot::Mutex;

/// The `tracing` target of audit events.
pub const AUDIT_TARGET: &str = "ottla::audit";
const WINDOW: Duration = Duration::from_secs(1);
/// The most events of one kind in a window: in all, and from one address, so that one client cannot hide the others.
const EVENTS_MAX: usize = 1_000;
const EVENTS_PER_ADDRESS_MAX: usize = 50;
const FIELD_MAX_BYTES: usize = 4_096;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Authenticated,
    AuthenticationFailed,
    Denied,
    Change,
}

pub(crate) struct Event<'a> {
    pub(crate) kind: Kind,
    pub(crate) principal: &'a str,
    pub(crate) address: &'a str,
    pub(crate) listener: &'a str,
    /// The mechanism, or the API.
    pub(crate) action: &'a str,
    pub(crate) resource: &'a str,
    /// The reason of a failure, the denied operation, or what was changed.
    pub(crate) detail: &'a str,
    /// The error with which a change has failed.
    pub(crate) error: &'a str,
}

pub(crate) struct Audit {
    /// `None` turns auditing off.
    clock: Option<Box<dyn Fn() -> Mono + Send + Sync>>,
    windows: Mutex<BTreeMap<Kind, Window>>,
}

#[derive(Default)]
struct Window {
    end: Mono,
    by_address: BTreeMap<String, BTreeSet<[String; 4]>>,
    count: usize,
    suppressed: u64,
}

fn bounded(text: &str) -> &str {
    &text[..text.floor_char_boundary(FIELD_MAX_BYTES)]
}

impl Audit {
    pub(crate) fn new(is_on: bool, clock: impl Fn() -> Mono + Send + Sync + 'static) -> Audit {
        Audit { clock: is_on.then(|| Box::new(clock) as _), windows: Mutex::default() }
    }

    pub(crate) fn record(&self, event: &Event<'_>) {
        let Some(clock) = &self.clock else { return };
        let admitted = if event.kind == Kind::Change {
            Some(0)
        } else {
            self.windows.lock().entry(event.kind).or_default().admit(event, clock())
        };
        let Some(suppressed) = admitted else { return };
        let field = |text| Some(bounded(text)).filter(|text| !text.is_empty());
        // Text from clients goes only into fields, which formatters quote.
        tracing::info!(
            target: AUDIT_TARGET,
            event = ["authenticated", "authentication_failed", "denied", "change"][event.kind as usize],
            principal = field(event.principal),
            address = event.address,
            listener = event.listener,
            action = event.action,
            resource = field(event.resource),
            detail = field(event.detail),
            error = field(event.error),
            suppressed = (0 < suppressed).then_some(suppressed),
        );
    }
}

impl Window {
    /// If the event is to be recorded, returns how many were suppressed before it.
    fn admit(&mut self, event: &Event<'_>, now: Mono) -> Option<u64> {
        if self.end <= now {
            *self = Window { end: now + WINDOW, suppressed: self.suppressed, ..Window::default() };
        }
        if self.count < EVENTS_MAX
            && let seen = self.by_address.entry(event.address.into()).or_default()
            && seen.len() < EVENTS_PER_ADDRESS_MAX
            && seen.insert(
                [event.principal, event.action, event.resource, event.detail]
                    .map(|text| bounded(text).into()),
            )
        {
            self.count += 1;
            return Some(std::mem::take(&mut self.suppressed));
        }
        self.suppressed += 1;
        None
    }
}
