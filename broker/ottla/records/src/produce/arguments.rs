//! The command line of `ottla produce`.

use std::path::PathBuf;

use bytes::Bytes;
use clap::{Args, ValueEnum};
use ottla_cli_common::{Connect, complete, terminal::unescaped};
use ottla_input::{Format, Options, time::TimeFormat};

/// The command line of `ottla produce`.
#[derive(Args)]
pub struct ProduceArguments {
    /// How to reach the cluster to write to.
    #[command(flatten)]
    pub connect: Connect,
    /// The topic.
    #[arg(add = complete::topics())]
    pub(super) topic: String,
    /// The files to load, plain or compressed (default: standard input).
    #[arg(value_name = "FILE")]
    pub(super) files: Vec<PathBuf>,
    /// The input format (default: by the file's extension and first line, otherwise lines).
    #[arg(long, value_enum)]
    format: Option<InputFormat>,
    /// The column or JSON field that is the key: a name, a column number, or a path such as customer.id.
    #[arg(long, visible_alias = "key-column", value_name = "NAME", conflicts_with_all = ["key", "key_separator"])]
    key_field: Option<String>,
    /// Splits each line into key and value at this text. A shell writes a tab as $'\t'.
    #[arg(long, short, conflicts_with = "key")]
    key_separator: Option<String>,
    /// One key for all records.
    #[arg(long)]
    pub(super) key: Option<Bytes>,
    /// Adds a header to every record; can be repeated.
    #[arg(long = "header", short = 'H', value_name = "NAME=VALUE", value_parser = header)]
    pub(super) headers: Vec<(Bytes, Option<Bytes>)>,
    /// One timestamp for all records: a date, an offset such as -1h, or milliseconds since 1970.
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, conflicts_with = "timestamp_field")]
    pub(super) timestamp: Option<String>,
    /// The column or JSON field that is the timestamp.
    #[arg(long, visible_alias = "timestamp-column", value_name = "NAME")]
    timestamp_field: Option<String>,
    /// How that field is written: s, ms, us, ns, or a pattern such as '%d/%m/%Y %H:%M' (default: ISO 8601 or milliseconds).
    #[arg(long, value_name = "FORMAT", requires = "timestamp_field")]
    timestamp_format: Option<String>,
    /// The time zone of that field where it has no offset, such as America/New_York (default: UTC).
    #[arg(long, value_name = "ZONE", requires = "timestamp_field")]
    time_zone: Option<String>,
    /// The text that stands for null. A line with this value is a tombstone, which deletes its key in a compacted topic.
    #[arg(long, allow_hyphen_values = true)]
    null: Option<String>,
    /// The separator of CSV columns, or of records in other formats. Understands \t, \n, \r and \0.
    #[arg(long, short, value_name = "TEXT", allow_hyphen_values = true)]
    delimiter: Option<String>,
    /// The text encoding, such as windows-1252. UTF-8, and UTF-16 with a byte-order mark, do not need it.
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
    /// Ignores this many lines at the start of each file. In a table, the header comes next.
    #[arg(long, value_name = "N")]
    skip_lines: Option<u64>,
    /// The table's first row is data.
    #[arg(long)]
    no_header: bool,
    /// Converts each row of a table to a JSON object with string values.
    #[arg(long)]
    to_json: bool,
    /// The columns that --to-json writes as numbers, comma-separated.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "to_json")]
    number_fields: Vec<String>,
    #[command(flatten)]
    pub(super) encoder: super::encoder::EncoderArguments,
    /// The partition (default: chosen by the key).
    #[arg(long, short)]
    pub(super) partition: Option<i32>,
    /// Writes each exported record to the partition that it came from.
    #[arg(long, conflicts_with = "partition")]
    pub(super) keep_partitions: bool,
    /// Resumes a load: skips this many records of the input.
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(super) skip: u64,
    /// Loads in one transaction: read_committed consumers see all records or none.
    #[arg(long)]
    pub(super) transaction: bool,
    /// The transactional id. A new load with the same id aborts one that was killed (default: a random id).
    #[arg(long, value_name = "ID", requires = "transaction")]
    pub(super) transactional_id: Option<String>,
    /// How long the transaction may take; at most the brokers' transaction.max.timeout.ms.
    #[arg(long, value_name = "SECONDS", default_value_t = 900, requires = "transaction")]
    pub(super) transaction_timeout: u32,
    /// Prints the partition and offset of each record.
    #[arg(long)]
    pub(super) print_offsets: bool,
    /// The codec of the batches: none, gzip, snappy, lz4 or zstd.
    #[arg(long, default_value = "none")]
    pub(super) compression: String,
    /// The acknowledgements to wait for: 0, 1 or all.
    #[arg(long, default_value = "all", allow_hyphen_values = true)]
    pub(super) acks: String,
}

#[derive(Clone, Copy, ValueEnum)]
enum InputFormat {
    /// A record for each line of text that is not blank.
    Lines,
    /// A record for each row; the separator is detected.
    Csv,
    /// The same, but rows are stored with tabs.
    Tsv,
    /// A record for each line, which must be JSON.
    #[value(alias = "ndjson")]
    Jsonl,
    /// The output of `ottla consume --format json`.
    #[value(alias = "json")]
    Export,
    /// The unchanged bytes between line feeds, or between delimiters.
    Raw,
    /// Each file, unchanged, as one record.
    Whole,
}

fn header(text: &str) -> Result<(Bytes, Option<Bytes>), &'static str> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned().into(), Some(value.to_owned().into())))
}

impl ProduceArguments {
    pub(super) fn input_options(&self) -> Result<Options, String> {
        Ok(Options {
            format: self.format.map(|format| match format {
                InputFormat::Lines => Format::Lines,
                InputFormat::Csv => Format::Csv,
                InputFormat::Tsv => Format::Tsv,
                InputFormat::Jsonl => Format::JsonLines,
                InputFormat::Export => Format::Export,
                InputFormat::Raw => Format::Raw,
                InputFormat::Whole => Format::Whole,
            }),
            encoding: self.encoding.clone(),
            delimiter: self.delimiter.as_deref().map(|text| unescaped(text).into()),
            key_separator: self.key_separator.clone(),
            key_field: self.key_field.clone(),
            timestamp_field: self.timestamp_field.clone(),
            time_format: TimeFormat::new(self.timestamp_format.as_deref(), self.time_zone.as_deref())?,
            null: self.null.clone(),
            skip_lines: self.skip_lines,
            no_header: self.no_header,
            to_json: self.to_json,
            wants_json: self.encoder.schema,
            number_fields: self.number_fields.clone(),
            // `echo | ottla produce` writes an empty record, as Kafka's console producer does.
            keeps_blank_lines: self.format.is_none() && self.files.is_empty() && !self.encoder.schema,
            ..Options::default()
        })
    }
}
