//! Intended differences between Kafka and Ottla, each with its reason.
//!
//! The table in `docs/internals/differential-testing.md` is generated from this list. An entry that no longer occurs
//! fails a full run, which keeps the list current.

use ottla_core::config;

use crate::{
    compare::{DELETED_MAXIMUM, Difference},
    shares::is_share_api,
    value::Value,
};

/// An intended difference.
pub struct Meant {
    /// The difference's id.
    pub id: &'static str,
    /// Kafka's behaviour.
    pub kafka: &'static str,
    /// Ottla's behaviour.
    pub ottla: &'static str,
    /// The reason for the difference.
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

/// Whether a request has batches, and each is transactional but has no producer id.
fn has_only_transactions_without_producer(request: &Value) -> bool {
    const TRANSACTIONAL: i64 = 16;
    let mut has_batch = false;
    let mut all_match = true;
    request.walk(&mut |value| {
        let Value::Batch(fields) = value else { return };
        let field = |wanted: &str| fields.iter().find(|(name, _)| name == wanted).map(|(_, value)| value);
        has_batch = true;
        all_match &= field("bits").and_then(Value::int).is_some_and(|bits| bits & TRANSACTIONAL != 0)
            && matches!(field("pid"), None | Some(Value::Int(-1)));
    });
    has_batch && all_match
}

fn mentions(value: &Value, wanted: &Value) -> bool {
    let mut found = false;
    value.walk(&mut |v| found |= v == wanted);
    found
}

/// Whether the request is about the group that a script has for this difference alone.
fn is_of_group(d: &Difference, group: &str) -> bool {
    mentions(&d.request, &Value::Text(group.into()))
}

/// Whether the first error codes that differ are these, Kafka's first.
fn has_codes(d: &Difference, reference: &str, other: &str) -> bool {
    d.path.ends_with("error_code") && d.reference == reference && d.other == other
}

fn is_below(one: &str, other: &str) -> bool {
    one.parse::<i64>().ok().zip(other.parse::<i64>().ok()).is_some_and(|(one, other)| one < other)
}

/// The settings of `fixed-settings`. They are not taken from the broker's own table, so that a mistake there is noticed.
const FIXED_SETTINGS: &[&str] = &[
    "config.providers",
    "listener.security.protocol.map",
    "listeners",
    "metric.reporters",
    "principal.builder.class",
    "sasl.enabled.mechanisms",
    "sasl.jaas.config",
    "sasl.kerberos.principal.to.local.rules",
    "sasl.kerberos.service.name",
    "sasl.mechanism.inter.broker.protocol",
    "ssl.cipher.suites",
    "ssl.client.auth",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// The only partition that the pattern in `consumers-regex.twin` matches.
const REGEX_ASSIGNMENT: &str = "[{topic_id: \"topic #0\", partitions: [0]}]";

/// All intended differences.
pub const MEANT: &[Meant] = &[
    Meant {
        id: "not-served",
        kafka: "lists all APIs and finalized features of a broker in ApiVersions",
        ottla: "lists the APIs, versions and features that it supports",
        why: "clients must not use unsupported APIs",
        matches: |d| {
            asks(d, "ApiVersions")
                && ["api_keys", "supported_features", "finalized_features", "finalized_features_epoch"]
                    .iter()
                    .any(|p| d.path.starts_with(p))
        },
    },
    Meant {
        id: "refused-tokens",
        kafka: "names the owner and the requester when it refuses to create a delegation token, and returns UNKNOWN_SERVER_ERROR (-1) for an owner without a type",
        ottla: "leaves the names empty, and returns the specific error code",
        why: "clients read no other field of such a response",
        matches: |d| {
            asks(d, "CreateDelegationToken")
                && (d.path.contains("principal_") || d.path == "error_code" && d.reference == "-1")
        },
    },
    Meant {
        id: "own-settings",
        kafka: "has no Ottla-specific settings",
        ottla: "lists `cluster.id`, `sasl.oauthbearer.groups.claim.name` and the settings that begin with `ottla.` or `schema.registry.`",
        why: "every setting that can be configured can also be read",
        matches: |d| {
            let is_own = [
                "\"ottla.",
                "\"schema.registry.",
                "\"cluster.id\"",
                "\"sasl.oauthbearer.groups.claim.name\"",
            ]
            .iter()
            .any(|own| d.path.contains(own));
            is_own && d.reference == "not listed"
        },
    },
    Meant {
        id: "elr-default",
        kafka: "lists min.insync.replicas as a dynamic cluster-wide default (source 3)",
        ottla: "lists it as a default (source 5)",
        why: "no cluster-wide default has been set",
        matches: |d| {
            let source = d.path.ends_with("config_source") || d.path.ends_with("synonyms.source");
            source && d.reference == "3" && d.other == "5"
                || d.path.ends_with("\"min.insync.replicas\"") && d.reference == "listed"
        },
    },
    Meant {
        id: "order-of-hash-maps",
        kafka: "returns topics, partitions and settings in hash map order",
        ottla: "returns them in request order",
        why: "clients do not depend on the order",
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
                    "StreamsGroupDescribe",
                    "ShareGroupHeartbeat",
                    "ShareGroupDescribe",
                    "DescribeShareGroupOffsets",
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
        ottla: "does so too, but removes a segment as soon as all its records are deleted",
        why: "deleted records are no longer served",
        matches: |d| asks(d, "ListOffsets") && d.path.ends_with(DELETED_MAXIMUM),
    },
    Meant {
        id: "isolation-levels",
        kafka: "returns empty and duplicate entries for a fetch with an unknown isolation level",
        ottla: "lists each partition once",
        why: "no client sends such a level",
        matches: |d| {
            let level = d.request.get("isolation_level").and_then(Value::int).unwrap_or(0);
            asks(d, "Fetch") && d.path.starts_with("responses") && !matches!(level, 0 | 1)
        },
    },
    Meant {
        id: "transactions-without-producer",
        kafka: "stores a transactional batch that has no producer id",
        ottla: "returns INVALID_PRODUCER_ID_MAPPING (49)",
        why: "the transaction could never be completed",
        matches: |d| is_stricter(d, "49") && has_only_transactions_without_producer(&d.request),
    },
    Meant {
        id: "unreadable-records",
        kafka: "returns UNKNOWN_SERVER_ERROR (-1) for compressed records that it cannot read",
        ottla: "returns the specific error code",
        why: "clients should not retry a request that cannot succeed",
        matches: |d| {
            asks(d, "Produce") && d.reference == "-1" && matches!(d.other.as_str(), "2" | "10" | "87")
        },
    },
    Meant {
        id: "null-records",
        kafka: "never responds to a produce request whose records are null, and blocks its connection",
        ottla: "returns INVALID_RECORD (87)",
        why: "each request gets a response",
        matches: |d| asks(d, "Produce") && d.reference == "nothing",
    },
    Meant {
        id: "told-why",
        kafka: "gives no error message when it rejects records that are not a single v2 batch",
        ottla: "adds a message",
        why: "the message helps to debug the client",
        matches: |d| {
            let is_empty = |path: &str, empty: &str| d.path.ends_with(path) && d.reference == empty;
            asks(d, "Produce") && (is_empty("error_message", "null") || is_empty("record_errors", "[]"))
        },
    },
    Meant {
        id: "no-texts-of-settings",
        kafka: "returns the documentation of settings",
        ottla: "returns null",
        why: "Ottla does not include Kafka's documentation",
        matches: |d| asks(d, "DescribeConfigs") && d.path.ends_with("documentation") && d.other == "null",
    },
    Meant {
        id: "fixed-settings",
        kafka: "lists some broker settings as dynamic",
        ottla: "lists those as read-only",
        why: "`listeners`, their security settings, `config.providers` and `metric.reporters` are read only at startup",
        matches: |d| {
            let name = d.path.split_once(".read_only ").map(|(_, name)| name.trim_matches('"'));
            asks(d, "DescribeConfigs")
                && d.other == "true"
                && name.is_some_and(|name| FIXED_SETTINGS.contains(&name))
        },
    },
    Meant {
        id: "dynamic-share-bounds",
        kafka: "lists the bounds for share groups' locks and deliveries as read-only",
        ottla: "lists them as dynamic",
        why: "a longer lock or another delivery limit needs no restart",
        matches: |d| {
            let name = d.path.split_once(".read_only ").map_or("", |(_, name)| name.trim_matches('"'));
            let bounded = name.strip_prefix("group.share.min.").or(name.strip_prefix("group.share.max."));
            asks(d, "DescribeConfigs")
                && d.other == "false"
                && matches!(
                    bounded,
                    Some("delivery.count.limit" | "record.lock.duration.ms" | "partition.max.record.locks")
                )
        },
    },
    Meant {
        id: "settings-without-effect",
        kafka: "returns the value of every broker setting",
        ottla: "returns null for settings that it ignores, unless they were set at run time",
        why: "a value would suggest that the broker uses it",
        matches: |d| {
            let name = d.path.split_once(".value ").map(|(_, name)| name.trim_matches('"'));
            let is_ignored = |name| config::broker_setting(name).is_some() && !config::has_effect(name);
            asks(d, "DescribeConfigs") && d.other == "null" && name.is_some_and(is_ignored)
        },
    },
    Meant {
        id: "lengths-of-records",
        kafka: "stores compressed records whose length fields are wrong",
        ottla: "returns INVALID_RECORD (87)",
        why: "a consumer could not read or get past such records",
        matches: |d| is_stricter(d, "87") && d.request.to_string().contains("batch(codec=\"gzip\", payload="),
    },
    Meant {
        id: "strict-compression",
        kafka: "stores gzip streams with extra bytes, and LZ4 frames with a wrong checksum",
        ottla: "returns INVALID_RECORD (87)",
        why: "corrupt data should not be stored",
        matches: |d| is_stricter(d, "87") && d.request.to_string().contains(" payload="),
    },
    Meant {
        id: "long-messages",
        kafka: "returns UNKNOWN_SERVER_ERROR (-1) if its message quotes a name that is too long for the protocol",
        ottla: "returns the specific error code, and truncates the message",
        why: "clients should not retry a request that cannot succeed",
        matches: |d| d.path.ends_with("error_code") && d.reference == "-1" && quotes_at_length(&d.request),
    },
    Meant {
        id: "decompressed-size",
        kafka: "decompresses a batch of any size",
        ottla: "returns MESSAGE_TOO_LARGE (10) above the decompression limit",
        why: "a few kilobytes must not cost gigabytes of work",
        matches: |d| is_stricter(d, "10") && d.request.to_string().contains(" size="),
    },
    Meant {
        id: "late-instance",
        kafka: "returns UNKNOWN_SERVER_ERROR (-1) for a member that adds a `group.instance.id` when it joins with its member id",
        ottla: "returns UNKNOWN_MEMBER_ID (25)",
        why: "the client then joins again as a new member",
        matches: |d| asks(d, "JoinGroup") && d.reference == "-1" && d.other == "25",
    },
    Meant {
        id: "nobodys-epoch",
        kafka: "returns UNKNOWN_SERVER_ERROR (-1) for an OffsetFetch with a member epoch but no member id",
        ottla: "returns UNKNOWN_MEMBER_ID (25)",
        why: "clients should not retry a request that cannot succeed",
        matches: |d| asks(d, "OffsetFetch") && d.reference == "-1" && d.other == "25",
    },
    Meant {
        id: "costly-patterns",
        kafka: "accepts a regular expression of any size in ListTransactions",
        ottla: "returns INVALID_REGULAR_EXPRESSION (128) if it needs too much memory",
        why: "a request must not cost gigabytes of memory",
        matches: |d| asks(d, "ListTransactions") && d.reference == "0" && d.other == "128",
    },
    Meant {
        id: "empty-name",
        kafka: "returns UNKNOWN_SERVER_ERROR (-1) for all topics of a DescribeTopicPartitions request if one name is empty",
        ottla: "returns INVALID_TOPIC_EXCEPTION (17) for that topic only",
        why: "the other topics can still be described",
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
        kafka: "resolves a new subscription pattern after responding to the heartbeat",
        ottla: "resolves it before responding",
        why: "a member gets its partitions one heartbeat earlier",
        matches: |d| {
            let is_ahead = match d.path.as_str() {
                "member_epoch" => is_below(&d.reference, &d.other),
                "assignment.topic_partitions" => d.reference == "[]" && d.other == REGEX_ASSIGNMENT,
                _ => false,
            };
            asks(d, "ConsumerGroupHeartbeat")
                && is_of_group(d, "~r")
                && d.request.get("member_epoch").and_then(Value::int) == Some(0)
                && d.request.get("subscribed_topic_regex").and_then(Value::text) == Some("~a.*")
                && is_ahead
        },
    },
    Meant {
        id: "standby-after-revocation",
        kafka: "turns a member's active task into its standby task in one step",
        ottla: "assigns the standby task once the active one is revoked",
        why: "the result is the same one heartbeat later",
        matches: |d| {
            let is_still_empty =
                ["standby_tasks", "standby_partitions"].iter().any(|field| d.path.ends_with(field))
                    && d.other == "[]";
            is_of_group(d, "~standbys")
                && (is_still_empty || d.reference == "\"Stable\"" && d.other == "\"Reconciling\"")
        },
    },
    Meant {
        id: "tasks-again",
        kafka: "sends a member of a streams group its tasks only when they change",
        ottla: "also sends them when the member reports other tasks than it should have",
        why: "the response that had them may have been lost",
        matches: |d| {
            asks(d, "StreamsGroupHeartbeat")
                && matches!(d.request.get("active_tasks"), Some(Value::List(_)))
                && d.path.ends_with("_tasks")
                && d.reference == "null"
        },
    },
    Meant {
        id: "static-streams-members",
        kafka: "accepts static members in a streams group",
        ottla: "returns INVALID_REQUEST (42) for a heartbeat with an instance id, as Kafka 4.3 does",
        why: "they are not supported, and the application should not run as if they were",
        matches: |d| {
            asks(d, "StreamsGroupHeartbeat")
                && d.request.get("instance_id").and_then(Value::text).is_some()
                && d.path == "error_code"
                && d.other == "42"
        },
    },
    Meant {
        id: "internal-partitions",
        kafka: "describes the internal topics of some streams groups without their partition counts",
        ottla: "gives the counts whenever it can derive them",
        why: "a count of 0 tells an operator nothing",
        matches: |d| {
            asks(d, "StreamsGroupDescribe") && d.path.ends_with("_topics.partitions") && d.reference == "0"
        },
    },
    Meant {
        id: "directories-of-voters",
        kafka: "returns no directory ids for voters listed in controller.quorum.voters",
        ottla: "returns each voter's directory id",
        why: "a voter is identified by its node and directory ids (KIP-853)",
        matches: |d| {
            asks(d, "DescribeQuorum")
                && d.path.ends_with(".replica_directory_id")
                && d.reference.contains(&"0".repeat(32))
        },
    },
    Meant {
        id: "own-directory",
        kafka: "reports its log directory, partition sizes and free disk space",
        ottla: "reports its own values",
        why: "the directories differ, and some test records are stored by only one broker",
        matches: |d| {
            let own = ["log_dir", "partition_size", "total_bytes", "usable_bytes"];
            asks(d, "DescribeLogDirs") && own.iter().any(|end| d.path.ends_with(end))
        },
    },
    Meant {
        id: "offset-deltas",
        kafka: "stores records whose offset deltas do not count up from 0",
        ottla: "returns INVALID_RECORD (87)",
        why: "a consumer could not find such a record by its offset",
        matches: |d| is_stricter(d, "87") && d.request.to_string().contains(" delta="),
    },
    Meant {
        id: "share-messages",
        kafka: "gives no error message with some errors of share groups",
        ottla: "adds a message",
        why: "the message helps to debug the client",
        matches: |d| is_share_api(&d.api) && d.path.ends_with("error_message") && d.reference == "null",
    },
    Meant {
        id: "assignment-again",
        kafka: "sends a member of a share group its partitions only when they change",
        ottla: "also sends them in response to a heartbeat with the previous epoch",
        why: "the response that had them was lost",
        matches: |d| {
            let may_be_stale = is_of_group(d, "~stale") || is_of_group(d, "~app");
            asks(d, "ShareGroupHeartbeat") && may_be_stale && d.path == "assignment" && d.reference == "null"
        },
    },
    Meant {
        id: "start-at-once",
        kafka: "stores a share partition's start with its first change of state, and reports -1 until then",
        ottla: "stores the start of `latest` when the group subscribes",
        why: "records that arrive before the first acknowledgement must not be skipped",
        matches: |d| asks(d, "DescribeShareGroupOffsets") && is_of_group(d, "~latest") && d.reference == "-1",
    },
    Meant {
        id: "start-trails",
        kafka: "reports a share partition's start as it was before the last acknowledgement",
        ottla: "reports the first unfinished record",
        why: "a finished queue has its start at the end of the log",
        matches: |d| {
            asks(d, "DescribeShareGroupOffsets")
                && is_of_group(d, "~trailing")
                && d.path.ends_with("start_offset")
                && is_below(&d.reference, &d.other)
        },
    },
    Meant {
        id: "negative-lag",
        kafka: "reports a negative lag for a share partition that starts beyond the end of its log",
        ottla: "reports 0",
        why: "no record is waiting, and -1 means that the lag is unknown",
        matches: |d| d.path.ends_with(".lag") && d.reference.starts_with('-') && d.other == "0",
    },
    Meant {
        id: "deleted-in-batch",
        kafka: "delivers deleted records to a share group if the log starts inside their batch",
        ottla: "delivers only records from the start of the log",
        why: "deleted records are no longer served",
        matches: |d| asks(d, "ShareFetch") && is_of_group(d, "~deleted") && !d.path.ends_with("error_code"),
    },
    Meant {
        id: "metadata-version",
        kafka: "has a `metadata.version` above 30, and refuses to set it to 30",
        ottla: "has that of Kafka 4.3, which is 30",
        why: "Ottla's own format version decides what it stores",
        matches: |d| {
            asks(d, "UpdateFeatures")
                && has_codes(d, "95", "0")
                && mentions(&d.request, &Value::Text("metadata.version".into()))
                && mentions(&d.request, &Value::Int(30))
        },
    },
    Meant {
        id: "unfetched-partition",
        kafka: "returns UNKNOWN_TOPIC_OR_PARTITION (3) for acknowledgements in a partition that the group has not fetched from this leader",
        ottla: "returns INVALID_RECORD_STATE (121)",
        why: "the partition exists, and a retry cannot succeed",
        matches: |d| asks(d, "ShareAcknowledge") && has_codes(d, "3", "121"),
    },
    Meant {
        id: "overlap-by-one",
        kafka: "applies acknowledged ranges that share one offset, and returns INVALID_RECORD_STATE (121) at the second",
        ottla: "returns INVALID_REQUEST (42), as both do for a larger overlap",
        why: "the request is wrong whatever the state of the record",
        matches: |d| asks(d, "ShareAcknowledge") && has_codes(d, "121", "42") && is_of_group(d, "~overlap"),
    },
    Meant {
        id: "dead-letter-settings",
        kafka: "accepts a dead-letter topic whose name lacks the required prefix",
        ottla: "returns INVALID_CONFIG (40)",
        why: "no letter could be written to such a topic",
        matches: |d| {
            has_codes(d, "0", "40")
                && mentions(&d.request, &Value::Text("wrong".into()))
                && mentions(&d.request, &Value::Text("errors.deadletterqueue.topic.name".into()))
        },
    },
    Meant {
        id: "exact-state-epoch",
        kafka: "stores a share state from a leader that has not read it, or that names a later state epoch",
        ottla: "returns FENCED_STATE_EPOCH (124)",
        why: "such a write is based on another state",
        matches: |d| {
            asks(d, "WriteShareGroupState")
                && has_codes(d, "0", "124")
                && (is_of_group(d, "~unread") || is_of_group(d, "~later-epoch"))
        },
    },
    Meant {
        id: "state-of-no-partition",
        kafka: "returns INVALID_REQUEST (42) for reading or writing the share state of a partition that does not exist",
        ottla: "returns UNKNOWN_TOPIC_OR_PARTITION (3)",
        why: "the coordinator may not have heard of a new topic yet, so the leader should retry",
        matches: |d| {
            (asks(d, "ReadShareGroupState") || asks(d, "WriteShareGroupState")) && has_codes(d, "42", "3")
        },
    },
    Meant {
        id: "finished-is-final",
        kafka: "lets a write move a share state's start back, or make a finished record available with a higher count",
        ottla: "keeps the start and the finished record",
        why: "a late write must not bring back an acknowledged record",
        matches: |d| {
            asks(d, "ReadShareGroupState")
                && (is_of_group(d, "~earlier-start") || is_of_group(d, "~finished"))
        },
    },
    Meant {
        id: "recounted-lag",
        kafka: "computes lag from the number of finished records that the leader last sent",
        ottla: "counts the finished records in the stored state",
        why: "the lag cannot drift from the state",
        matches: |d| d.path.ends_with("delivery_complete_count") && is_of_group(d, "~miscounted"),
    },
];

/// The entry that explains a difference.
pub fn explain(difference: &Difference) -> Option<&'static Meant> {
    MEANT.iter().find(|meant| (meant.matches)(difference))
}

/// Renders the list as a Markdown table.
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
    use crate::{case::Case, compare::compare, connection::Answer, value::Parser};

    /// Compares steps, each a request with Kafka's and Ottla's responses. Returns the entry of each difference.
    fn explained(steps: &[[&str; 3]]) -> Vec<Option<&'static str>> {
        let script: Vec<String> = steps.iter().map(|step| format!("a {}", step[0])).collect();
        let case = Case::parse(&script.join("\n")).unwrap();
        let responses = |side: usize| -> Vec<Option<Answer>> {
            steps
                .iter()
                .map(|step| Some(Answer::Reply(Parser::new(step[side]).value().unwrap(), 0)))
                .collect()
        };
        let differences = compare(&case, &responses(1), &responses(2), ("c1-", "c1-"));
        differences.iter().map(|d| super::explain(d).map(|meant| meant.id)).collect()
    }

    #[test]
    fn the_largest_timestamp_may_differ_only_if_its_record_was_deleted() {
        let body = |topic: &str, fields: &str| {
            format!("{{topics: [{{name: {topic:?}, partitions: [{{partition_index: 0, {fields}}}]}}]}}")
        };
        let check = |truncated_topic: &str, log_start: i64, timestamp: i64, ottla: &str| {
            let deleted = body(truncated_topic, &format!("low_watermark: {log_start}"));
            let request = format!("ListOffsets 7 {}", body("~t", &format!("timestamp: {timestamp}")));
            let kafka = body("c1-t", "timestamp: 40, offset: 1");
            explained(&[["DeleteRecords 2 {}", &deleted, &deleted], [&request, &kafka, &body("c1-t", ottla)]])
        };
        let later = "timestamp: 25, offset: 2";
        assert_eq!(check("c1-t", 2, -3, later), [Some("deleted-timestamps"); 2]);
        assert_eq!(check("c1-t", 2, -3, "timestamp: -1, offset: -1"), [Some("deleted-timestamps"); 2]);
        assert_eq!(check("c1-t", 1, -3, later), [None; 2]);
        assert_eq!(check("c1-u", 2, -3, later), [None; 2]);
        assert_eq!(check("c1-t", 2, 0, later), [None; 2]);
        assert_eq!(check("c1-t", 2, -3, "timestamp: 41, offset: 2"), [None; 2]);
        assert_eq!(check("c1-t", 2, -3, "timestamp: 25, offset: 0"), [None; 2]);
    }

    #[test]
    fn error_49_is_accepted_only_for_a_transaction_without_producer() {
        let check = |batch: &str, field: &str, kafka: i64| {
            let request = format!("Produce 10 {{records: batch({batch})}}");
            explained(&[[&request, &format!("{{{field}: {kafka}}}"), &format!("{{{field}: 49}}")]])
        };
        assert_eq!(check("bits=16", "error_code", 0), [Some("transactions-without-producer")]);
        assert_eq!(check("bits=16", "error_code", 48), [None]);
        assert_eq!(check("bits=16", "base_offset", 0), [None]);
        assert_eq!(check("bits=16, pid=$pid", "error_code", 0), [None]);
        assert_eq!(check("records=1", "error_code", 0), [None]);
    }

    #[test]
    fn a_pattern_may_only_bring_the_right_assignment_early() {
        let response = |epoch: i64, topics: &str| {
            format!("{{member_epoch: {epoch}, assignment: {{topic_partitions: [{topics}]}}}}")
        };
        let check = |group: &str, epoch: i64, partition: i64| {
            let fields = "member_epoch: 0, subscribed_topic_regex: \"~a.*\"";
            let request = format!("ConsumerGroupHeartbeat 1 {{group_id: {group:?}, {fields}}}");
            let topic = format!("{{topic_id: uuid\"{}\", partitions: [{partition}]}}", "1".repeat(32));
            explained(&[[&request, &response(1, ""), &response(epoch, &topic)]])
        };
        assert_eq!(check("~r", 2, 0), [Some("regex-at-once"); 2]);
        assert_eq!(check("~r", 0, 1), [None; 2]);
        assert_eq!(check("~other", 2, 0), [None; 2]);
    }

    #[test]
    fn only_the_listed_settings_may_be_read_only() {
        let check = |name: &str| {
            let response =
                |read_only: bool| format!("{{configs: [{{name: {name:?}, read_only: {read_only}}}]}}");
            explained(&[["DescribeConfigs 4 {}", &response(false), &response(true)]])
        };
        assert_eq!(check("listeners"), [Some("fixed-settings")]);
        assert_eq!(check("log.retention.ms"), [None]);
    }

    #[test]
    fn the_page_of_differences_is_this_list() {
        let page = include_str!("../../../docs/internals/differential-testing.md");
        assert!(
            page.contains(&super::page()),
            "put the output of `cargo twin --page` into docs/internals/differential-testing.md"
        );
    }
}
