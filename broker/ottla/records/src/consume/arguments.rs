//! The command line of `ottla consume`.

use clap::{Args, ValueEnum};
use ottla_cli_common::{Connect, complete};

/// The command line of `ottla consume`.
#[derive(Args)]
pub struct ConsumeArguments {
    /// How to reach the cluster to read from.
    #[command(flatten)]
    pub connect: Connect,
    /// The topics.
    #[arg(required = true, value_name = "TOPIC", add = complete::topics())]
    pub(super) topics: Vec<String>,
    /// Reads each TOPIC as a regular expression for whole names. Internal topics never match.
    #[arg(long, short)]
    pub(super) regex: bool,
    /// The partitions, comma-separated (default: all).
    #[arg(long, short, value_delimiter = ',')]
    pub(super) partition: Vec<i32>,
    /// Where to start: beginning, latest, an offset, -N for the last N records of each partition, a date, a time such as -1h,
    /// or @ and milliseconds since 1970. A group with committed offsets continues from those.
    #[arg(long, default_value = "beginning", allow_hyphen_values = true)]
    pub(super) from: String,
    /// Stops each partition before this offset, or before its first record at or after this time.
    #[arg(long, visible_alias = "to", allow_hyphen_values = true, conflicts_with_all = ["follow", "group"])]
    pub(super) until: Option<String>,
    /// Leaves out the records of aborted transactions, and waits for open ones to end. This is the default.
    #[arg(long)]
    read_committed: bool,
    /// Also prints the records of open and aborted transactions.
    #[arg(long, conflicts_with_all = ["read_committed", "share"])]
    pub(super) read_uncommitted: bool,
    /// Waits for new records at the end.
    #[arg(long, short)]
    pub(super) follow: bool,
    /// Stops after printing this many records.
    #[arg(long, short = 'n')]
    pub(super) count: Option<u64>,
    /// Prints only the records with exactly this key.
    #[arg(long)]
    pub(super) key: Option<String>,
    /// Prints only the records whose key, value or a header matches this regular expression.
    #[arg(long, value_name = "REGEX", allow_hyphen_values = true)]
    pub(super) grep: Option<String>,
    /// Reads as a member of this group, and commits what was read. In a pipe, that is what its reader has taken. A reader such as
    /// `head` may take more lines than it uses, so -n is more exact.
    #[arg(long, short, conflicts_with = "partition", add = complete::groups())]
    pub(super) group: Option<String>,
    /// Who assigns the group's partitions: a member, or the coordinator (KIP-848).
    #[arg(long, value_enum, default_value_t = GroupProtocol::Classic, requires = "group")]
    pub(super) group_protocol: GroupProtocol,
    /// Takes records from a queue as a member of this share group, and accepts each once it is written out, or taken
    /// from the pipe. Without --follow it stops when the queue is empty. The group's settings say where it starts, and whether it
    /// reads only committed records.
    #[arg(long, value_name = "GROUP", add = complete::groups())]
    #[arg(conflicts_with_all = ["group", "group_protocol", "partition", "from", "until", "read_committed", "key", "grep"])]
    pub(super) share: Option<String>,
    /// Rejects the printed records instead of accepting them, so that they get dead letters.
    #[arg(long, requires = "share")]
    pub(super) reject: bool,
    /// Releases the printed records instead, as after a failed attempt.
    #[arg(long, requires = "share", conflicts_with = "reject")]
    pub(super) release: bool,
    #[command(flatten)]
    pub(super) decoder: super::decoder::DecoderArguments,
    /// The parts of a record to print.
    #[arg(long, value_enum, default_value_t = Format::Value)]
    pub(super) format: Format,
    /// Your own format, such as '%d %k=%v\n': %t topic, %p partition, %o offset, %T milliseconds, %d date, %k key, %v value,
    /// %K and %V their sizes, %h headers, %% a percent sign.
    #[arg(long, conflicts_with = "format", allow_hyphen_values = true)]
    pub(super) template: Option<String>,
    /// The text to print for a null value, such as a tombstone's; `produce --null` reads it.
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    pub(super) null: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum GroupProtocol {
    /// One of the members assigns.
    Classic,
    /// The coordinator assigns.
    Consumer,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    /// The value.
    Value,
    /// Key, tab, value.
    KeyValue,
    /// Partition, offset, timestamp, key, value.
    Full,
    /// Topic, partition, offset, date, headers, key and value, for people.
    Verbose,
    /// Everything, as JSON that `ottla produce` loads without loss.
    #[value(alias = "export")]
    Json,
}
