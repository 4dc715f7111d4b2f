//! Positions that name a record, and the check whether a partition still has that record.
//!
//! An offset alone is ambiguous. An unclean election or a restore gives it to another record, and so does a topic that is created
//! again. A [`LogPosition`] adds the topic's id and the leader epoch (KIP-320), which tell these cases apart.
//!
//! ```no_run
//! # use ottla_client::{Client, ClientError};
//! use ottla_client::position::{Continuity, LogPosition};
//!
//! # async fn resume(client: &Client, stored: LogPosition) -> Result<(), ClientError> {
//! // The application has stored this position together with its results.
//! match client.check_position(&("payments".into(), 0), stored).await? {
//!     Continuity::Same(position) => println!("continuing at offset {}", position.offset),
//!     Continuity::Diverged(position) => println!("the results from offset {} on are void", position.offset),
//!     Continuity::Gone => println!("this is another topic"),
//! }
//! # Ok(())
//! # }
//! ```

mod history;

use ottla_base::types::Uuid;

pub use self::history::ReadHistory;

/// The point in a partition up to which somebody has read or written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogPosition {
    /// The topic's id, or zero if that is unknown.
    pub topic_id: Uuid,
    /// The leader epoch of the record before `offset`, or -1 if that is unknown.
    pub leader_epoch: i32,
    /// The offset of the next record.
    pub offset: i64,
}

impl LogPosition {
    /// A position of which only the offset is known.
    pub const fn at(offset: i64) -> LogPosition {
        LogPosition { topic_id: Uuid::ZERO, leader_epoch: -1, offset }
    }

    /// Whether it is known to be from another topic than this one.
    pub fn is_of_other_topic(&self, topic_id: Uuid) -> bool {
        self.topic_id != Uuid::ZERO && topic_id != Uuid::ZERO && self.topic_id != topic_id
    }
}

/// How a partition relates to a position that was taken earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Continuity {
    /// The partition continues from there. The value has the same offset, and replaces the position: it has the id of a topic that
    /// a link has copied, and may have gained an epoch. A position without an epoch is never found to have diverged.
    ///
    /// Retention may still have removed the records that follow.
    Same(LogPosition),
    /// The partition has lost the records from this earlier position on. It may have others at their offsets.
    Diverged(LogPosition),
    /// The partition has no known record in common with the position, as when its topic was deleted and created again.
    Gone,
}
