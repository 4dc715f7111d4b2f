//! What every change of a cluster has in common.
//!
//! An operation is a function that checks its input, reads the cluster and returns a [`Plan`], without changing anything. Its
//! caller shows the plan, and then applies it or drops it.

mod error;

use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use ottla_core::collect::CollectTree;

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
    /// Fails if the review would be another one by now.
    recheck: Option<BoxFuture<'static, Result<(), Error>>>,
    change: BoxFuture<'static, Result<T, Error>>,
}

/// Harm that a change can do, and that its request does not state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Risk {
    /// A sentence without a capital or a full stop: `the topic orders is compacted, so its keys move`.
    pub harm: String,
    /// What the user consents to, as it follows "Do you want to": `add partitions anyway`.
    pub action: String,
    /// Tells it from the other risks of its plan.
    key: String,
}

impl Risk {
    /// See the fields for the form of the texts.
    pub fn new(harm: impl Into<String>, action: impl Into<String>) -> Risk {
        let harm: String = harm.into();
        Risk { key: harm.clone(), harm, action: action.into() }
    }

    /// Names a risk that stays the same when the figures in its text change.
    pub(crate) fn known_as(self, key: &str) -> Risk {
        Risk { key: key.to_owned(), ..self }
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
            recheck: None,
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

    /// Adds risks that follow from the request alone, or from facts that the change itself checks.
    pub fn with_risks(mut self, risks: impl IntoIterator<Item = Risk>) -> Plan<T> {
        self.risks.extend(risks);
        self
    }

    /// Adds risks that depend on the cluster. `current` computes them again just before the change, and one that was not
    /// shown makes the plan stale. A plan has only one such computation.
    pub(crate) fn with_rechecked_risks(
        self,
        risks: Vec<Risk>,
        current: impl Future<Output = Result<Vec<Risk>, Error>> + Send + 'static,
    ) -> Plan<T> {
        let mut plan = self.with_risks(risks);
        let shown: BTreeSet<String> = plan.risks.iter().map(|risk| risk.key.clone()).collect_tree();
        plan.recheck = Some(Box::pin(async move {
            for risk in current.await? {
                if !shown.contains(&risk.key) {
                    let error = Error::stale("a risk has arisen");
                    let message = format!("{error}: {}", risk.harm);
                    return Err(error.worded(message));
                }
            }
            Ok(())
        }));
        plan
    }

    /// The same plan for a caller that applies it at once, so that its risks need not be computed twice.
    pub fn without_recheck(self) -> Plan<T> {
        Plan { recheck: None, ..self }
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
        let Plan { resource, consequence, is_irreversible, risks, notes, recheck, change } = self;
        let change = Box::pin(async move { change.await.map(convert) });
        Plan { resource, consequence, is_irreversible, risks, notes, recheck, change }
    }

    /// Makes the change. The caller has obtained consent for the risks.
    ///
    /// # Errors
    /// The plan no longer fits, or any part of the change has failed. [`Error::steps`] has the parts that were made.
    pub async fn apply(self) -> Result<T, Error> {
        if let Some(recheck) = self.recheck {
            recheck.await?;
        }
        self.change.await
    }
}
