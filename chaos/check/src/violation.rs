//! A failed check and its location.

use std::{fmt, ops::Deref, time::Duration};

use ottla_base::types::{NodeId, Offset};
use serde::{Serialize, Serializer};

/// A part of the system whose decisions belong together.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A partition, such as `history-0`.
    Partition(String),
    /// A broker's registration and health, as the controller has them.
    Broker(i32),
    /// The election and the log of the controllers.
    Quorum,
    /// Any other metadata.
    Metadata,
    /// A consumer group or a share group.
    Group(String),
    /// The transactions of a producer id.
    Producer(i64),
    /// The workload of a subsystem's scenario.
    Scenario,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Partition(name) => f.write_str(name),
            Subject::Broker(node) => write!(f, "broker {node}"),
            Subject::Quorum => f.write_str("quorum"),
            Subject::Metadata => f.write_str("metadata"),
            Subject::Group(name) => write!(f, "group {name}"),
            Subject::Producer(id) => write!(f, "producer {id}"),
            Subject::Scenario => f.write_str("scenario"),
        }
    }
}

impl Serialize for Subject {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Where a check has failed, as far as it knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Location {
    /// The broker whose state or message is wrong.
    pub node: Option<i64>,
    /// The partition, such as `history-0`.
    pub partition: Option<String>,
    /// Offsets of that partition. The first is the one that is wrong.
    pub offsets: Vec<i64>,
    /// The [names](crate::history::name) of the records concerned.
    pub records: Vec<String>,
    /// Another subject that the violation concerns, such as a group.
    pub subject: Option<Subject>,
    /// When it was found, in the time of the run.
    pub at: Option<Duration>,
    /// The check has caught a wrong decision at the moment when it was made, and the run has gone on.
    pub is_decision: bool,
}

/// A failed check. It dereferences to its message, which begins with its id and a colon.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Violation {
    text: String,
    /// Where the check failed.
    pub location: Box<Location>,
}

/// A node id or an offset, in any of the types that checks have for them.
pub trait Number {
    /// Returns its value.
    fn number(&self) -> i64;
}

macro_rules! numbers {
    ($($type:ty => $value:expr),*) => {$(
        impl Number for $type {
            fn number(&self) -> i64 {
                $value(*self)
            }
        }
    )*};
}
numbers!(i64 => i64::from, i32 => i64::from, usize => |node| node as i64);
numbers!(Offset => |offset: Offset| offset.0, NodeId => |node: NodeId| i64::from(node.0));

impl<T: Number> Number for &T {
    fn number(&self) -> i64 {
        T::number(self)
    }
}

impl Violation {
    /// A violation without a location.
    pub fn new(text: impl Into<String>) -> Violation {
        Violation { text: text.into(), location: Box::default() }
    }

    /// The name of an anomaly or an invariant, such as `LOST` or `REPL-5`.
    pub fn id(&self) -> &str {
        self.text.split(':').next().unwrap_or_default()
    }

    /// Names the broker.
    pub fn node(mut self, node: impl Number) -> Violation {
        self.location.node = Some(node.number());
        self
    }

    /// Names the partition.
    pub fn partition(mut self, name: impl ToString) -> Violation {
        self.location.partition = Some(name.to_string());
        self
    }

    /// Names the partition by its topic and index.
    pub fn partition_of(self, topic: impl fmt::Display, index: impl fmt::Display) -> Violation {
        self.partition(format_args!("{topic}-{index}"))
    }

    /// Adds an offset.
    pub fn offset(mut self, offset: impl Number) -> Violation {
        self.location.offsets.push(offset.number());
        self
    }

    /// Adds the name of a record.
    pub fn record(mut self, name: impl ToString) -> Violation {
        self.location.records.push(name.to_string());
        self
    }

    /// Names the subject.
    pub fn about(mut self, subject: Subject) -> Violation {
        self.location.subject = Some(subject);
        self
    }

    /// Sets the time, unless it has one.
    pub fn at(mut self, time: Duration) -> Violation {
        self.location.at.get_or_insert(time);
        self
    }

    /// Replaces the message and keeps the location.
    pub fn reworded(self, words: impl FnOnce(&str) -> String) -> Violation {
        Violation { text: words(&self.text), ..self }
    }
}

impl Deref for Violation {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

/// In the JSON of a verdict, a violation is only its message.
impl Serialize for Violation {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self)
    }
}

impl From<String> for Violation {
    fn from(text: String) -> Violation {
        Violation::new(text)
    }
}

impl From<&str> for Violation {
    fn from(text: &str) -> Violation {
        Violation::new(text)
    }
}

impl From<Violation> for String {
    fn from(violation: Violation) -> String {
        violation.text
    }
}
