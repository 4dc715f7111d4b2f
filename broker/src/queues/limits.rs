//! The bounds on what the queues of one broker hold and do. `ottla_core::share::limits` has those of one queue.

use std::time::Duration;

/// The queues that a broker has in memory.
pub(super) const LOADED_MAX: usize = 20_000;
/// A queue that holds no lock is unloaded when nobody has asked for it for this long.
pub(super) const IDLE_MAX: Duration = Duration::from_secs(300);
/// The same while [`LOADED_MAX`] is reached.
pub(super) const CROWDED_IDLE_MAX: Duration = Duration::from_secs(1);
/// The ranges and locked records of all queues. Beyond it, only small queues take new records from their logs.
pub(super) const TOTAL_SIZE_MAX: usize = 2_000_000;
/// A queue with fewer ranges and locked records than this is small.
pub(super) const SMALL_SIZE: usize = 100;
/// The groups that have counters of their own.
pub(super) const COUNTED_GROUPS_MAX: usize = 1_000;

/// The decoded batches that a queue keeps. It also keeps a single larger one.
pub(super) const DECODED_MAX_BYTES: usize = 8 << 20;
/// The same for all queues together.
pub(super) const DECODED_TOTAL_MAX_BYTES: usize = 256 << 20;

// One acquisition holds its queue's lock. These bound the time that it takes.

/// The batch headers that one acquisition reads.
pub(super) const HEADERS_MAX: usize = 8_192;
/// The separate reads of one acquisition.
pub(super) const READS_MAX: usize = 64;
/// One acquisition searches no further batch for due times, and decodes none, after this many uncompressed bytes.
pub(super) const SEARCHED_MAX_BYTES: usize = 4 << 20;

/// The batches of dead letters that a broker builds or sends at a time.
pub(super) const LETTER_BATCHES_MAX: usize = 16;
/// How often a share coordinator searches its states for unwritten letters.
pub(super) const LETTER_SEARCH_INTERVAL: Duration = Duration::from_secs(10);

/// The dead letters in one batch.
pub(super) const LETTERS_MAX: usize = 500;
/// A batch of this size gets no further dead letter.
pub(super) const LETTER_BATCH_MAX_BYTES: usize = 256 * 1024;
