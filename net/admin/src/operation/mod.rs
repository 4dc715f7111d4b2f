//! What every change of a cluster has in common.
//!
//! An operation is a function that checks its input, reads the cluster and returns a [`Plan`], without changing anything. Its
//! caller shows the plan, and then applies it or drops it.

mod error;

use futures_util::future::BoxFuture;

pub use self::error::{Error, ErrorKind};

/// A change that has been checked, and not made.
///
/// It owns what it was computed from, such as a topic's id or the offsets to commit. Applying it does what it describes, or
/// fails with [`ErrorKind::Stale`] if the cluster no longer fits. That consumes the plan, so it takes effect at most once.
#[must_use = "a plan changes nothing until it is applied"]
pub struct Plan<T = Report> {
    /// What the change is about, in the form of the audit log: `Topic:orders`.
    pub resource: String,
    /// What it will do, as a sentence without a capital or a full stop. `None` if the request says it all.
    pub consequence: Option<String>,
    /// Whether it destroys something, or cannot be undone for another reason.
    pub is_irreversible: bool,
    /// The harm that it can do beyond what was asked for. Each needs the user's consent.
    pub risks: Vec<Risk>,
    /// What may surprise the user, but needs no consent.
    pub notes: Vec<String>,
    change: BoxFuture<'static, Result<T, Error>>,
}

/// Harm that a change can do, and that its request does not state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Risk {
    /// A sentence without a capital or a full stop: `orders is compacted, so its keys map to other partitions`.
    pub harm: String,
    /// What the user consents to, as it follows "Do you want to": `add partitions anyway`.
    pub action: String,
}

impl Risk {
    /// See the fields for the form of the texts.
    pub fn new(harm: impl Into<String>, action: impl Into<String>) -> Risk {
        Risk { harm: harm.into(), action: action.into() }
    }
}

/// What a change has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// One sentence with a capital: `Deleted the topic orders`.
    pub summary: String,
    /// The same for each thing that was changed.
    pub steps: Vec<Step>,
}

/// One thing that a change has done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// What happened to it, as in `deleted`. The command line prints this as a key of its JSON.
    pub verb: &'static str,
    /// The thing's name.
    pub name: String,
}

impl Report {
    /// A report without steps.
    pub fn new(summary: impl Into<String>) -> Report {
        Report { summary: summary.into(), steps: Vec::new() }
    }

    /// Adds a step.
    #[must_use]
    pub fn with(mut self, verb: &'static str, name: impl Into<String>) -> Report {
        self.steps.push(Step { verb, name: name.into() });
        self
    }
}

impl<T> Plan<T> {
    /// `change` first checks that what the plan rests on still holds, and then makes the change.
    pub fn new(
        resource: impl Into<String>,
        change: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Plan<T> {
        Plan {
            resource: resource.into(),
            consequence: None,
            is_irreversible: false,
            risks: Vec::new(),
            notes: Vec::new(),
            change: Box::pin(change),
        }
    }

    /// States a consequence that can be undone.
    pub fn causes(self, consequence: impl Into<String>) -> Plan<T> {
        Plan { consequence: Some(consequence.into()), ..self }
    }

    /// States a consequence that cannot be undone.
    pub fn destroys(self, consequence: impl Into<String>) -> Plan<T> {
        Plan { is_irreversible: true, ..self.causes(consequence) }
    }

    /// Adds risks.
    pub fn with_risks(mut self, risks: impl IntoIterator<Item = Risk>) -> Plan<T> {
        self.risks.extend(risks);
        self
    }

    /// Adds notes.
    pub fn with_notes(mut self, notes: impl IntoIterator<Item = String>) -> Plan<T> {
        self.notes.extend(notes);
        self
    }

    /// The same plan with another form of its result.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U + Send + 'static) -> Plan<U>
    where
        T: 'static,
    {
        let Plan { resource, consequence, is_irreversible, risks, notes, change } = self;
        let change = Box::pin(async move { change.await.map(convert) });
        Plan { resource, consequence, is_irreversible, risks, notes, change }
    }

    /// Makes the change. The caller has obtained consent for the risks.
    ///
    /// # Errors
    /// The plan no longer fits, or any part of the change has failed. [`Error::steps`] has the parts that were made.
    pub async fn apply(self) -> Result<T, Error> {
        self.change.await
    }
}
