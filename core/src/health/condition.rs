//! The one form in which problems are reported.

use std::fmt;

/// The id of the failure of a coordinator that cannot load its partition.
pub const COORDINATOR_FAILED: &str = "coordinator-failed";

/// The id of the loss that pauses retention and compaction until it is acknowledged.
pub const METADATA_OUTDATED: &str = "metadata-outdated";

/// How much a condition matters. The gravest is the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, prost::Enumeration)]
pub enum Severity {
    /// The cluster is not healthy while the condition lasts. An unknown severity is read as this one.
    Failure = 1,
    /// Data is or may be lost. The condition stays until an operator acknowledges it.
    Loss = 0,
    /// The cluster is healthy, but needs attention.
    Warning = 2,
}

impl Severity {
    /// The name in metrics and JSON.
    pub fn name(self) -> &'static str {
        match self {
            Severity::Loss => "loss",
            Severity::Failure => "failure",
            Severity::Warning => "warning",
        }
    }
}

/// A problem, with its cause and its remedy. Its id and subject identify it.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Condition {
    /// The kind of problem, such as `disk-full`. Ids stay the same in later releases.
    #[prost(string, tag = "1")]
    pub id: String,
    /// What has the problem, such as `broker 2` or `partition orders-0`.
    #[prost(string, tag = "2")]
    pub subject: String,
    /// What is wrong, as a clause that names the subject.
    #[prost(string, tag = "3")]
    pub cause: String,
    /// What to do about it, as a clause.
    #[prost(string, tag = "4")]
    pub remedy: String,
    #[prost(enumeration = "Severity", tag = "5")]
    severity: i32,
}

impl Condition {
    /// A condition of severity [`Severity::Failure`].
    pub fn new(
        id: &str,
        subject: impl Into<String>,
        cause: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Condition {
        Condition {
            id: id.to_owned(),
            subject: subject.into(),
            cause: cause.into(),
            remedy: remedy.into(),
            severity: Severity::Failure.into(),
        }
    }

    /// A condition that means lost data.
    pub fn loss(id: &str, subject: impl Into<String>, cause: impl Into<String>) -> Condition {
        let remedy = format!(
            "restore or resend the records if you need them, and check the consumers' offsets. Then run `ottla health \
             --acknowledge {id}`"
        );
        Condition::new(id, subject, cause, remedy).with_severity(Severity::Loss)
    }

    /// The loss of the latest metadata. An older, shorter retention must not delete records before an operator has looked.
    pub fn metadata_outdated(cause: impl Into<String>) -> Condition {
        let remedy = format!(
            "retention and compaction are paused: check the topics' settings and partition counts, and get missing topics back \
             with `ottla topic attach`. Then run `ottla health --acknowledge {METADATA_OUTDATED}`"
        );
        Condition::new(METADATA_OUTDATED, "cluster", cause, remedy).with_severity(Severity::Loss)
    }

    /// The same condition with another severity.
    #[must_use]
    pub fn with_severity(self, severity: Severity) -> Condition {
        Condition { severity: severity.into(), ..self }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.cause, self.remedy)
    }
}
