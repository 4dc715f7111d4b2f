//! Differences that are meant: what Kafka does, what Ottla does, and why. `docs/internals/differential-testing.md` is made from
//! this list, and an entry that no longer occurs fails the run, so that the list cannot rot.
//!
//! The entries `unreadable-records`, `lengths-of-records`, `strict-compression` and `offset-deltas` apply to a compressed batch
//! only if its records are checked. For that reason the twin sets `ottla.validate.compressed=true`.
//!
//! The twin does not send these requests, because they harm Kafka:
//!
//! | request | Kafka | Ottla |
//! |---|---|---|
//! | CreatePartitions with more than 10,000 new partitions | answers -1 and creates them | answers 44 and creates none |
//! | a member that names a protocol twice | never answers | uses the first |
//! | a consumer-protocol member that changes its `group.instance.id` | may leave partitions without an owner | uses the last |
//! | AlterConfigs with a resource twice | never answers some of them | answers 42 |

use ottla_core::config;

use crate::{compare::Difference, value::Value};

/// A difference that is meant.
pub struct Meant {
    /// The difference's id.
    pub id: &'static str,
    /// Kafka's behaviour.
    pub kafka: &'static str,
    /// Ottla's behaviour.
    pub ottla: &'static str,
    /// Why.
    pub why: &'static str,
    /// Whether a difference is this one.
    pub matches: fn(&Difference) -> bool,
}

fn asks(d: &Difference, api: &str) -> bool {
    d.api == api
}

/// Whether a batch was refused with `code` that Kafka stored.
fn is_stricter(d: &Difference, code: &str) -> bool {
    asks(d, "Produce") && d.path.ends_with("error_code") && d.reference == "0" && d.other == code
}

/// Whether a request has a text that leaves no place for words around it.
fn quotes_at_length(request: &Value) -> bool {
    let mut found = false;
    request.walk(&mut |v| found |= v.text().is_some_and(|text| 32_000 < text.len()));
    found
}

fn mentions(value: &Value, wanted: &Value) -> bool {
    let mut found = false;
    value.walk(&mut |v| found |= v == wanted);
    found
}

/// The list.
pub const MEANT: &[Meant] = &[
    Meant {
        id: "not-served",
        kafka: "lists all APIs and finalized features of a broker in ApiVersions",
        ottla: "lists the APIs, versions and features that it serves",
        why: "a client must not use what is missing",
        matches: |d| {
            asks(d, "ApiVersions")
                && ["api_keys", "supported_features", "finalized_features", "finalized_features_epoch"]
                    .iter()
                    .any(|p| d.path.starts_with(p))
        },
    },
    Meant {
        id: "own-settings",
        kafka: "has no settings of Ottla's",
        ottla: "lists `cluster.id` and the settings that begin with `ottla.`",
        why: "a setting that can be given can be read",
        matches: |d| {
            let is_own = d.path.contains("\"ottla.") || d.path.contains("\"cluster.id\"");
            is_own && d.reference == "not listed"
        },
    },
    Meant {
        id: "groups-of-other-kinds",
        kafka: "lists a group's settings for share groups and for groups of Streams",
        ottla: "lists those of consumers",
        why: "this release has no such groups",
        matches: |d| {
            let is_theirs = d.path.contains("\"share.") || d.path.contains("\"streams.");
            is_theirs && d.other == "not listed"
        },
    },
    Meant {
        id: "elr-default",
        kafka: "lists min.insync.replicas as a dynamic default of the cluster (source 3)",
        ottla: "lists it as a default (source 5)",
        why: "no default of the cluster has been set",
        matches: |d| {
            let source = d.path.ends_with("config_source") || d.path.ends_with("synonyms.source");
            source && d.reference == "3" && d.other == "5"
                || d.path.ends_with("\"min.insync.replicas\"") && d.reference == "listed"
        },
    },
    Meant {
        id: "order-of-hash-maps",
        kafka: "answers topics, partitions and settings in the order of a hash map",
        ottla: "answers in the order of the request",
        why: "the order means nothing to a client",
        matches: |d| {
            d.path.ends_with("(order)")
                && [
                    "DeleteRecords",
                    "DeleteTopics",
                    "CreatePartitions",
                    "CreateTopics",
                    "AddPartitionsToTxn",
                    "TxnOffsetCommit",
                    "Produce",
                    "DescribeConfigs",
                    "DeleteGroups",
                    "JoinGroup",
                    "DescribeGroups",
                    "ConsumerGroupDescribe",
                    "OffsetFetch",
                    "ListOffsets",
                    "ElectLeaders",
                    "AlterReplicaLogDirs",
                    "DescribeLogDirs",
                    "Metadata",
                ]
                .contains(&d.api.as_str())
        },
    },
    Meant {
        id: "deleted-timestamps",
        kafka: "finds the largest timestamp (-3) among deleted records until it removes their segments",
        ottla: "ignores deleted records",
        why: "deleted records are no longer served",
        matches: |d| {
            asks(d, "ListOffsets")
                && mentions(&d.request, &Value::Int(-3))
                && [".timestamp", ".offset", ".leader_epoch"].iter().any(|end| d.path.ends_with(end))
        },
    },
    Meant {
        id: "isolation-levels",
        kafka: "answers a fetch with an unknown isolation level with empty and repeated entries",
        ottla: "names each partition once",
        why: "no client sends such a level",
        matches: |d| {
            let level = d.request.get("isolation_level").and_then(Value::int).unwrap_or(0);
            asks(d, "Fetch") && d.path.starts_with("responses") && !matches!(level, 0 | 1)
        },
    },
    Meant {
        id: "transactions-without-producer",
        kafka: "stores a batch that says that it is transactional and has no producer",
        ottla: "answers INVALID_PRODUCER_ID_MAPPING (49)",
        why: "nobody could end its transaction",
        matches: |d| asks(d, "Produce") && d.other == "49",
    },
    Meant {
        id: "unreadable-records",
        kafka: "answers UNKNOWN_SERVER_ERROR (-1) to compressed records that it cannot read",
        ottla: "answers the code of the mistake",
        why: "a client does not retry what cannot succeed",
        matches: |d| {
            asks(d, "Produce") && d.reference == "-1" && matches!(d.other.as_str(), "2" | "10" | "87")
        },
    },
    Meant {
        id: "null-records",
        kafka: "never answers a produce request whose records are null, and blocks its connection",
        ottla: "answers INVALID_RECORD (87)",
        why: "each request gets a response",
        matches: |d| asks(d, "Produce") && d.reference == "nothing",
    },
    Meant {
        id: "told-why",
        kafka: "refuses records that are not one batch of format 2 without a message",
        ottla: "adds a message",
        why: "the message helps to correct the client",
        matches: |d| {
            let is_empty = |path: &str, empty: &str| d.path.ends_with(path) && d.reference == empty;
            asks(d, "Produce") && (is_empty("error_message", "null") || is_empty("record_errors", "[]"))
        },
    },
    Meant {
        id: "no-texts-of-settings",
        kafka: "returns the documentation of settings",
        ottla: "returns null",
        why: "the texts are Kafka's",
        matches: |d| asks(d, "DescribeConfigs") && d.path.ends_with("documentation") && d.other == "null",
    },
    Meant {
        id: "fixed-settings",
        kafka: "lists some settings of a running broker as dynamic",
        ottla: "lists those as read-only",
        why: "`listeners`, what protects them, and the default interval of assignments are read at the start",
        matches: |d| asks(d, "DescribeConfigs") && d.path.ends_with("read_only") && d.other == "true",
    },
    Meant {
        id: "settings-without-effect",
        kafka: "returns the value of each setting of a broker",
        ottla: "returns null for those without effect, unless they were set at run time",
        why: "a value would say that the broker uses it",
        matches: |d| {
            let name = d.path.split_once(".value ").map(|(_, name)| name.trim_matches('"'));
            let is_ignored = |name| config::broker_setting(name).is_some() && !config::has_effect(name);
            asks(d, "DescribeConfigs") && d.other == "null" && name.is_some_and(is_ignored)
        },
    },
    Meant {
        id: "lengths-of-records",
        kafka: "stores compressed records whose own lengths are wrong",
        ottla: "answers INVALID_RECORD (87)",
        why: "a consumer could read neither them nor later records",
        matches: |d| is_stricter(d, "87") && d.request.to_string().contains("batch(codec=\"gzip\", payload="),
    },
    Meant {
        id: "strict-compression",
        kafka: "stores gzip files with extra bytes, and LZ4 frames with a wrong checksum",
        ottla: "answers INVALID_RECORD (87)",
        why: "damaged data is not stored",
        matches: |d| is_stricter(d, "87") && d.request.to_string().contains(" payload="),
    },
    Meant {
        id: "long-messages",
        kafka: "answers UNKNOWN_SERVER_ERROR (-1) if its message quotes a name that is too long for the protocol",
        ottla: "answers the code of the mistake, and cuts the message",
        why: "a client does not retry what cannot succeed",
        matches: |d| d.path.ends_with("error_code") && d.reference == "-1" && quotes_at_length(&d.request),
    },
    Meant {
        id: "decompressed-size",
        kafka: "decompresses a batch of any size",
        ottla: "answers MESSAGE_TOO_LARGE (10) above 64 MiB",
        why: "a few kilobytes must not cost gigabytes of work",
        matches: |d| is_stricter(d, "10") && d.request.to_string().contains(" size="),
    },
    Meant {
        id: "late-instance",
        kafka: "answers UNKNOWN_SERVER_ERROR (-1) to a member that adds a `group.instance.id` when it joins with its id",
        ottla: "answers UNKNOWN_MEMBER_ID (25)",
        why: "the client then joins again as a new member",
        matches: |d| asks(d, "JoinGroup") && d.reference == "-1" && d.other == "25",
    },
    Meant {
        id: "nobodys-epoch",
        kafka: "answers UNKNOWN_SERVER_ERROR (-1) to an OffsetFetch with a member epoch but no member",
        ottla: "answers UNKNOWN_MEMBER_ID (25)",
        why: "a client does not retry what cannot succeed",
        matches: |d| asks(d, "OffsetFetch") && d.reference == "-1" && d.other == "25",
    },
    Meant {
        id: "costly-patterns",
        kafka: "takes a regular expression of any size in ListTransactions",
        ottla: "answers INVALID_REGULAR_EXPRESSION (128) if it takes too much memory",
        why: "a request must not cost gigabytes of memory",
        matches: |d| asks(d, "ListTransactions") && d.reference == "0" && d.other == "128",
    },
    Meant {
        id: "empty-name",
        kafka: "answers UNKNOWN_SERVER_ERROR (-1) for all topics of a DescribeTopicPartitions that has an empty name",
        ottla: "answers INVALID_TOPIC_EXCEPTION (17) for that one",
        why: "the others are described",
        matches: |d| {
            let has_none = |topic: &Value| topic.get("name").and_then(Value::text).is_none_or(str::is_empty);
            let mut is_asked = false;
            if let Some(topics) = d.request.get("topics") {
                topics.walk(&mut |topic| is_asked |= matches!(topic, Value::Struct(_)) && has_none(topic));
            }
            asks(d, "DescribeTopicPartitions") && is_asked
        },
    },
    Meant {
        id: "regex-at-once",
        kafka: "searches for the topics of a new regular expression after it has answered",
        ottla: "searches before it answers",
        why: "a member gets its partitions one heartbeat earlier",
        matches: |d| {
            asks(d, "ConsumerGroupHeartbeat")
                && d.request
                    .get("subscribed_topic_regex")
                    .and_then(Value::text)
                    .is_some_and(|r| !r.is_empty())
                && (d.path == "member_epoch" || d.path.starts_with("assignment"))
        },
    },
    Meant {
        id: "directories-of-voters",
        kafka: "returns no directories of voters from controller.quorum.voters",
        ottla: "returns each voter's directory",
        why: "a vote belongs to a directory (KIP-853)",
        matches: |d| {
            asks(d, "DescribeQuorum")
                && d.path.ends_with(".replica_directory_id")
                && d.reference.contains(&"0".repeat(32))
        },
    },
    Meant {
        id: "own-directory",
        kafka: "tells its own log directory, its size, and the room there",
        ottla: "tells its own",
        why: "records that only one of them stores take room",
        matches: |d| {
            let own = ["log_dir", "partition_size", "total_bytes", "usable_bytes"];
            asks(d, "DescribeLogDirs") && own.iter().any(|end| d.path.ends_with(end))
        },
    },
    Meant {
        id: "offset-deltas",
        kafka: "stores records whose offset deltas do not count up from 0",
        ottla: "answers INVALID_RECORD (87)",
        why: "a consumer could not find such a record by its offset",
        matches: |d| is_stricter(d, "87") && d.request.to_string().contains(" delta="),
    },
];

/// The entry that explains a difference.
pub fn explain(difference: &Difference) -> Option<&'static Meant> {
    MEANT.iter().find(|meant| (meant.matches)(difference))
}

/// The list as a page.
pub fn page() -> String {
    let mut out = String::from("| id | Kafka | Ottla | why |\n|---|---|---|---|\n");
    for meant in MEANT {
        let Meant { id, kafka, ottla, why, matches: _ } = meant;
        out.push_str(&format!("| `{id}` | {kafka} | {ottla} | {why} |\n"));
    }
    out
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_page_of_differences_is_this_list() {
        let page = include_str!("../../../docs/internals/differential-testing.md");
        assert!(
            page.contains(&super::page()),
            "put the output of `cargo twin --page` into docs/internals/differential-testing.md"
        );
    }
}
