//! The bounds on the memory and the stored state of share groups.

/// A share partition with this many ranges takes no new records from the log until some ranges are finished.
pub const RANGES_MAX: usize = 100_000;
/// The ranges and the locked records of a share partition together. Each locked record may become a range, so this bounds
/// the ranges whatever the members acknowledge. A range takes about 200 bytes with its indexes.
pub const RANGES_AND_LOCKS_MAX: usize = RANGES_MAX + 10_000;
/// Above this many stored ranges, finished neighbours are joined although their states or delivery counts differ.
pub const EXACT_RANGES_MAX: usize = 1_000;
/// The ranges that the share coordinator stores for one share partition. Each takes 20 bytes of a snapshot.
pub const STORED_RANGES_MAX: usize = 125_000;
/// Above this many ranges, a leader packs delayed records and the finished ones between them, and the coordinator the latter.
pub(crate) const UNPACKED_RANGES_MAX: usize = 4_000;

/// A share partition with this many packed ranges takes no new records from the log. Each takes 2 to 10 bytes.
pub(crate) const PACKED_RANGES_MAX: usize = 2_500_000;

/// An ordered share partition that knows the keys of this many unfinished records reads no further. Each takes about 100 bytes,
/// and at most two ranges.
pub const ORDERED_RECORDS_MAX: usize = 40_000;

/// The share partitions in one partition of `__share_group_state`.
pub const STATES_PER_SHARD_MAX: usize = 100_000;
/// The partitions in all share sessions of a broker.
pub const SESSION_PARTITIONS_MAX: usize = 1_000_000;
/// The longest group id, in bytes: a record's key has no room for more.
pub const GROUP_ID_MAX_BYTES: usize = i16::MAX as usize;
/// The longest member id of a share session, in bytes.
pub const MEMBER_ID_MAX_BYTES: usize = 1_024;

const _: () = assert!(RANGES_AND_LOCKS_MAX + 2 * EXACT_RANGES_MAX < STORED_RANGES_MAX);
const _: () = assert!(2 * ORDERED_RECORDS_MAX < RANGES_MAX);
