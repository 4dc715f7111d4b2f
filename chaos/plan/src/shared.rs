//! The workload that tests features in combination: different kinds of clients on the same partitions of one
//! topic.

use serde::{Deserialize, Serialize};

use super::Timestamps;

/// The topic `shared` and its clients. Every record has a key, headers and a timestamp, and some are tombstones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct SharedPlan {
    /// The number of partitions. Each client uses all of them.
    pub partitions: i32,
    /// Producers without transactions. Every second one is not idempotent.
    pub producers: usize,
    /// Transactional producers. Each also commits offsets to a group, inside and outside of its transactions.
    pub transactional: usize,
    /// Members of a group that reads committed records.
    pub members: usize,
    /// The number of different keys.
    pub keys: u64,
    /// Whether each client also writes keys that it deletes a few records later, and never writes again.
    pub deletes_keys: bool,
    /// The average time between two records of a client, in milliseconds.
    pub every_ms: u64,
    /// The records' timestamps.
    pub timestamps: Timestamps,
    /// Whether `message.timestamp.type` is `LogAppendTime`.
    pub append_time: bool,
    /// Whether `cleanup.policy` includes `compact`. It includes `delete` otherwise, and if a retention limit is set.
    pub compact: bool,
    /// `segment.ms`.
    pub segment_ms: u64,
    /// `retention.ms`; 0 for no limit.
    pub retained_ms: u64,
    /// `retention.bytes`; 0 for no limit.
    pub retained_bytes: u64,
    /// `delete.retention.ms`.
    pub tombstone_ms: u64,
    /// `min.compaction.lag.ms`.
    pub compaction_lag_ms: u64,
}

impl Default for SharedPlan {
    fn default() -> SharedPlan {
        SharedPlan {
            partitions: 1,
            producers: 2,
            transactional: 1,
            members: 1,
            keys: 20,
            deletes_keys: false,
            every_ms: 50,
            timestamps: Timestamps::Now,
            append_time: false,
            compact: true,
            segment_ms: 500,
            retained_ms: 0,
            retained_bytes: 0,
            tombstone_ms: 4_000,
            compaction_lag_ms: 0,
        }
    }
}

impl SharedPlan {
    /// Whether `cleanup.policy` includes `delete`.
    pub fn deletes(&self) -> bool {
        !self.compact || 0 < self.retained_ms || 0 < self.retained_bytes
    }

    /// The topic's configuration.
    pub fn configs(&self) -> Vec<(String, String)> {
        let limit = |limit: u64| if limit == 0 { "-1".to_owned() } else { limit.to_string() };
        let policy = match (self.compact, self.deletes()) {
            (true, true) => "compact,delete",
            (true, false) => "compact",
            (false, _) => "delete",
        };
        let all = [
            ("cleanup.policy", policy.to_owned()),
            ("segment.ms", self.segment_ms.to_string()),
            ("retention.ms", limit(self.retained_ms)),
            ("retention.bytes", limit(self.retained_bytes)),
            ("delete.retention.ms", self.tombstone_ms.to_string()),
            ("min.compaction.lag.ms", self.compaction_lag_ms.to_string()),
            ("max.compaction.lag.ms", (self.compaction_lag_ms + 2_000).to_string()),
            ("min.cleanable.dirty.ratio", "0.01".to_owned()),
            (
                "message.timestamp.type",
                if self.append_time { "LogAppendTime" } else { "CreateTime" }.to_owned(),
            ),
            // These take effect only if the plan's settings include a throttle rate.
            ("leader.replication.throttled.replicas", "*".to_owned()),
            ("follower.replication.throttled.replicas", "*".to_owned()),
        ];
        all.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }
}
