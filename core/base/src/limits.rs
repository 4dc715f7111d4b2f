//! Every bound, in one place, with its unit and its reason. Relations between bounds are checked at compile time.
//!
//! Bounds of transactional ids and of groups are shared evenly by the partitions of their internal topics. Indexes and snapshots of
//! partitions may take half of the room and of the inodes that are reserved on a disk. To decompress a batch takes 64 KiB and the
//! codec's window, or a whole batch for raw snappy.
//!
//! A connection that exceeds a bound of the wire is closed. Too many protocols or unused member ids get error 81, a regular
//! expression that is too large 128, and the entries that do not fit into a response 10. A voter with more than 32 listeners
//! gets error 42. Another node's metadata snapshot above 1 GiB is logged and not used.

/// Largest request, in bytes. Kafka's `socket.request.max.bytes` at its default.
pub const REQUEST_SIZE_MAX_BYTES: usize = 100 * 1024 * 1024;
/// Longest answer that a client reads: settings allow more than the usual request. The first bytes that a server of TLS, HTTP or
/// Redis sends would be a greater length.
pub const ANSWER_SIZE_MAX_BYTES: usize = 300 * 1024 * 1024;
/// Longest batch that a log takes, and most bytes that a follower asks for, whatever the settings say: it must read the answer.
pub const RECORDS_MAX_BYTES: usize = 280 * 1024 * 1024;
/// Most elements in an array of the wire.
pub const ARRAY_LENGTH_MAX: usize = 1_000_000;
/// Most elements in all arrays of a request. Arrays nest, and each element can become an entry of the response.
pub const REQUEST_ELEMENTS_MAX: usize = 2_000_000;
/// Most elements for which memory is taken before they were read.
pub const ARRAY_AHEAD_MAX: usize = 1_000;
/// Most tagged fields in one struct of the wire.
pub const TAGGED_FIELDS_MAX: u32 = 10_000;
/// Longest string of the wire, in bytes: Kafka writes its length as `i16` where it is not compact.
pub const STRING_LENGTH_MAX_BYTES: usize = 0x7fff;
/// Longest topic name, in bytes: the name is part of a directory's name.
pub const TOPIC_NAME_MAX_BYTES: usize = 249;
/// Most partitions that one request may create.
pub const PARTITIONS_PER_REQUEST_MAX: usize = 10_000;
/// Most partitions that one broker serves.
pub const PARTITIONS_MAX: usize = 200_000;
/// Last batches that are remembered for each producer and partition (KIP-98: `max.in.flight` is at most five).
pub const PRODUCER_BATCHES_MAX: usize = 5;
/// Most bytes that one compressed batch may have when it is decompressed.
pub const DECOMPRESSED_SIZE_MAX_BYTES: usize = 64 * 1024 * 1024;
/// Most bytes that one request for offsets by time decompresses in vain: of batches that claim a timestamp which none of
/// their records has.
pub const LOOKUP_VAIN_MAX_BYTES: usize = 64 * 1024 * 1024;
/// Batches whose headers one step of a search by time looks at: the partition is locked meanwhile.
pub const LOOKUP_BATCHES_MAX: usize = 4_096;
/// How long a connection that always has something to do has its core before others get it, in milliseconds.
pub const CONNECTION_RUN_MAX_MS: u64 = 1;
/// The receive buffer of a connection, in bytes: small enough that what is in flight stays in the L2 cache.
pub const RECEIVE_BUFFER_BYTES: usize = 256 * 1024;
/// Bytes of a long frame that one wake-up is for: fewer cost whoever sends them more wake-ups than copying.
pub const RECEIVE_LOW_WATER_BYTES: usize = 512 * 1024;
/// The last bytes of a long frame, which are not waited for together: a sender with Nagle's algorithm holds its last
/// segment, on the loopback of almost 64 KiB, until what it sent before was acknowledged.
pub const RECEIVE_LAST_BYTES: usize = 64 * 1024;
/// Longest that a frame may take to arrive before its receiver is woken for each part of it, and then the shortest before
/// its rate is judged, in milliseconds.
pub const RECEIVE_LOW_WATER_MAX_MS: u64 = 1_000;
/// The receive buffer of an idle connection, in bytes.
pub const RECEIVE_BUFFER_IDLE_BYTES: usize = 2 * 1024;
/// Most produce requests of one connection that wait for the high watermark.
pub const PRODUCE_IN_FLIGHT_MAX: usize = 512;
/// Most bytes of replies that wait for a client to read them, before its connection stops reading requests.
pub const REPLY_BYTES_MAX: usize = 1024 * 1024;
/// Longest that a client may leave a reply unread, in milliseconds.
pub const WRITE_STALL_MAX_MS: u64 = 60_000;
/// Slowest that a frame may arrive, in bytes a second, averaged over `FRAME_RATE_WINDOW_MS`.
pub const FRAME_RATE_MIN_BYTES_PER_S: u64 = 1024;
/// The window over which a frame's arrival is averaged, in milliseconds.
pub const FRAME_RATE_WINDOW_MS: u64 = 30_000;
/// Fetched ranges up to this size are copied into the reply; longer ones are sent from the file.
pub const FETCH_COPY_MAX_BYTES: usize = 16 * 1024;
/// Producer ids that are taken from the metadata log at a time (KIP-730).
pub const PRODUCER_ID_BLOCK: i64 = 1_000;
/// Bytes that a directory's logs and journal get between two checkpoints. With many partitions it is more, up to the second
/// number, so that their segments are not synced too often.
pub const CHECKPOINT_EVERY_BYTES: [u64; 2] = [256 << 20, 1 << 30];
/// Partitions that one round of a checkpoint covers: each needs a few descriptors, and whoever waits for a sync of its
/// own waits for one round at most.
pub const CHECKPOINT_PARTITIONS: usize = 32;
/// Sealed segments of a log that wait for a sync: each takes a descriptor until then.
pub const UNSYNCED_SEGMENTS_MAX: usize = 8;
/// Descriptors that connections never take, beside one for each partition.
pub const DESCRIPTORS_RESERVED: usize = 192;
/// Descriptors that clients never take, so that nodes reach each other: controllers are elected, and leaders followed.
pub const DESCRIPTORS_OF_NODES: usize = 32;
// A checkpoint opens two indexes, a snapshot, the leader epochs and a directory of each partition in its round.
const _: () = assert!(5 * CHECKPOINT_PARTITIONS < DESCRIPTORS_RESERVED);
/// Bytes of a disk that records never take: votes, checkpoints and the metadata log are written all the same.
pub const DISK_RESERVED_BYTES: u64 = 8 * 1024 * 1024;
/// Bytes that a scrub reads in a second: a terabyte takes three days.
pub const SCRUB_BYTES_PER_S: u64 = 4 * 1024 * 1024;
/// Bytes of records in one batch of a shard's log; more are cut into several batches.
pub const SHARD_BATCH_MAX_BYTES: usize = 512 * 1024;
/// The largest segment of a coordinator's log, whatever `segment.bytes` allows. The active segment is never compacted, and a
/// new coordinator replays it.
pub const INTERNAL_SEGMENT_MAX_BYTES: u64 = 4 * 1024 * 1024;
/// Bytes that the members of one group may keep at the coordinator: metadata and assignments.
pub const GROUP_MAX_BYTES: usize = 16 * 1024 * 1024;
/// Protocols that one member of a group may name.
pub const PROTOCOLS_MAX: usize = 1_000;
/// Bytes of one response that describes groups, offsets, settings, transactions or producers. Further entries are refused.
pub const DESCRIPTIONS_MAX_BYTES: usize = 64 * 1024 * 1024;
/// Memory of a compiled regular expression of a subscription, in bytes. The reversed one, which the fast engine needs too, may be
/// 2.3 times as large as the 512 KiB that are meant.
pub const REGEX_MAX_BYTES: usize = 1_280 * 1024;
/// Regular expressions that the members of one group may name: each is searched in all topics.
pub const REGEXES_MAX: usize = 100;
/// Shortest time between two searches for the topics of a group's regular expressions, in milliseconds.
pub const REGEX_REFRESH_MIN_MS: u64 = 10_000;
/// Bytes of the topology of a streams group.
pub const STREAMS_TOPOLOGY_MAX_BYTES: usize = 256 * 1024;
/// Subtopologies of a streams group.
pub const STREAMS_SUBTOPOLOGIES_MAX: usize = 1_000;
/// Tasks of a streams group.
pub const STREAMS_TASKS_MAX: usize = 20_000;
/// Ids of one group that were given out and have not joined.
pub const GROUP_PENDING_MAX: usize = 10_000;
/// Transactional ids of a cluster: each takes some hundred bytes until it expires.
pub const TRANSACTIONAL_IDS_MAX: usize = 1_000_000;
/// A transactional id counts once more for each so many bytes of it.
pub const TRANSACTIONAL_ID_BYTES: usize = 256;
/// Longest part of a member's id that its client's own name makes, in bytes.
pub const MEMBER_ID_NAME_MAX_BYTES: usize = 255;

const _: () = assert!(SHARD_BATCH_MAX_BYTES < GROUP_MAX_BYTES && GROUP_MAX_BYTES < REQUEST_SIZE_MAX_BYTES);
const _: () = assert!(RECEIVE_BUFFER_BYTES < REQUEST_SIZE_MAX_BYTES);
const _: () = assert!(ARRAY_AHEAD_MAX < ARRAY_LENGTH_MAX);
const _: () = assert!(RECEIVE_BUFFER_IDLE_BYTES < RECEIVE_BUFFER_BYTES);
const _: () = assert!(PARTITIONS_PER_REQUEST_MAX < PARTITIONS_MAX);
// The answer to a fetch has less than 100 bytes for each partition beside its records.
const _: () = assert!(RECORDS_MAX_BYTES + 100 * PARTITIONS_MAX <= ANSWER_SIZE_MAX_BYTES);

/// The most ACLs in a cluster, and likewise the most SCRAM users and the most entities with quotas.
pub const ACCESS_ENTRIES_MAX: usize = 200_000;
/// The longest name in an ACL, of a user, or of a quota's entity.
pub const ACCESS_NAME_MAX_BYTES: usize = 1_024;
/// The most ACLs, credentials or quota entities that one request changes.
pub const ACCESS_CHANGES_MAX: usize = 10_000;
/// The most links into one cluster.
pub const LINKS_MAX: usize = 100;
/// The size of a link's settings, including its certificates.
pub const LINK_SETTINGS_MAX_BYTES: usize = 512 * 1024;
/// The most offsets that a linked partition skips at once. Each 2^30 of them take an empty batch.
pub const LINK_GAP_MAX: i64 = 1 << 42;
