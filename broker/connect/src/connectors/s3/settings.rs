//! The connector's settings, which have the names of Confluent's S3 sink.

use std::time::Duration;

use jiff::tz::TimeZone;
use ottla_base::env::objects::{StoreConfig, StoreLocation, folder_prefix};

use super::container::{Codec, Container, NewFile};
use super::{
    format::{Format, Syntax},
    layout::{Clock, Layout, Partitioner},
};
use crate::{Config, Setting, Type, connectors::file::Roots, json::Dialect, transforms::DatePattern};

/// A setting, and what is wrong with it.
type Problem = (&'static str, String);

const WAIT_MAX_MS: i64 = 600_000;
const BUCKET: &str = "s3.bucket.name";
const STORE_URL: &str = "store.url";
const KEY_ID: &str = "aws.access.key.id";
const SECRET_KEY: &str = "aws.secret.access.key";
const FIELDS: &str = "partition.field.name";
const PATH_FORMAT: &str = "path.format";
const DURATION: &str = "partition.duration.ms";
const HOUR_MS: i64 = 3_600_000;

/// Confluent's settings that only tune its own client, or that its S3 sink does not read either.
pub(super) const HARMLESS: &[&str] = &[
    "confluent.license",
    "confluent.topic.bootstrap.servers",
    "confluent.topic.replication.factor",
    "format.bytearray.extension",
    "format.bytearray.separator",
    "retry.backoff.ms",
    "s3.compression.level",
    "s3.elastic.buffer.enable",
    "s3.elastic.buffer.init.capacity",
    "s3.http.send.expect.continue",
    "s3.part.size",
    "s3.path.style.access",
    "s3.path.style.access.enabled",
    "s3.wan.mode",
    "schema.cache.size",
    "schema.generator.class",
    "schemas.cache.config",
    "shutdown.timeout.ms",
];

pub(super) fn definitions() -> Vec<Setting> {
    let new = Setting::new;
    let fixed = |name, value| {
        Setting::choice(name, value, "Accepted for compatibility, with this value only.").importance("LOW")
    };
    vec![
        new(BUCKET, Type::String, "The bucket. It is required unless store.url is a directory.").importance("HIGH"),
        new("s3.region", Type::String, "The bucket's region. Without it, the worker's AWS_REGION or us-east-1."),
        new(STORE_URL, Type::String, "The endpoint of a store other than AWS, or `file:///DIRECTORY`."),
        new(KEY_ID, Type::String, "The access key. Without it, the worker's AWS credentials are used."),
        new(SECRET_KEY, Type::Password, "Its secret."),
        new("topics.dir", Type::String, "The folder of the objects and of the checkpoints.").default("topics"),
        new("format.class", Type::Class, "`JsonFormat` for JSON Lines, `CsvFormat`, `AvroFormat` or `ParquetFormat`.")
            .default("JsonFormat")
            .importance("HIGH"),
        Setting::choice("json.decimal.format", &["BASE64", "NUMERIC"], "How JSON Lines hold decimals."),
        Setting::choice("s3.compression.type", &["none", "gzip"], "The compression of JSON Lines and CSV."),
        Setting::choice("avro.codec", &["null", "deflate", "snappy"], "The compression of Avro."),
        Setting::choice("parquet.codec", &["snappy", "none", "uncompressed", "gzip", "zstd"], "The compression of Parquet."),
        Setting::choice(
            "behavior.on.null.values",
            &["fail", "ignore"],
            "Whether a tombstone is a bad record or is left out.",
        ),
        new("store.kafka.keys", Type::Boolean, "Whether each object gets a second one with its records' keys.")
            .default("false"),
        new("keys.format.class", Type::Class, "The format of keys. Only `JsonFormat` is supported.")
            .default("JsonFormat"),
        new("flush.size", Type::Int, "The number of records after which a partition's objects are written.")
            .required()
            .at_least(1)
            .importance("HIGH"),
        new(
            "rotate.interval.ms",
            Type::Long,
            "Objects are also written when a record's time is this far after that of their first. -1 is never.",
        )
        .default("-1")
        .at_least(-1),
        new(
            "rotate.schedule.interval.ms",
            Type::Long,
            "Objects are also written at this interval of the clock, counted from midnight. Without it, a record waits for \
            at most ten minutes. -1 is never, not even before retention.",
        )
        .at_least(-1)
        .importance("HIGH"),
        new(
            "buffer.max.bytes",
            Type::Int,
            "The bytes that a task collects, before compression. Beyond them, its largest partition is written.",
        )
        .default("67108864")
        .at_least(1),
        new(
            "partitioner.class",
            Type::Class,
            "What chooses a record's folder: `DefaultPartitioner`, `FieldPartitioner`, `TimeBasedPartitioner`, \
             `DailyPartitioner` or `HourlyPartitioner`.",
        )
        .default("DefaultPartitioner"),
        new(FIELDS, Type::List, "The fields of `FieldPartitioner`."),
        new(PATH_FORMAT, Type::String, "The folders of `TimeBasedPartitioner`, such as `'day'=YYYY-MM-dd/'hour'=HH`."),
        new(DURATION, Type::Long, "The time that one of those folders covers.").at_least(1),
        Setting::choice(
            "timestamp.extractor",
            &["Wallclock", "Record", "RecordField"],
            "A record's time, for folders and for rotate.interval.ms.",
        ),
        new("timestamp.field", Type::String, "The field of `RecordField`: milliseconds since 1970, or ISO 8601.")
            .default("timestamp"),
        new("timezone", Type::String, "The time zone of folders and of the schedule.").default("UTC"),
        new("locale", Type::String, "The language of names in path.format. Only English is supported."),
        new("s3.part.retries", Type::Int, "How often a request is repeated before the task fails.")
            .default("3")
            .at_least(0),
        new("s3.retry.backoff.ms", Type::Long, "The first pause before that. It doubles each time.")
            .default("200")
            .at_least(0),
        new("storage.class", Type::Class, "Only `S3Storage` is supported.").default("S3Storage").importance("LOW"),
        Setting::choice("schema.compatibility", &["NONE"], "Each record is written with its own schema.")
            .importance("LOW"),
        fixed("connect.meta.data", &["true"]),
        fixed("directory.delim", &["/"]),
        fixed("enhanced.avro.schema.support", &["false"]),
        fixed("file.delim", &["+"]),
        fixed("filename.offset.zero.pad.width", &["10"]),
        fixed("s3.credentials.provider.class", &["com.amazonaws.auth.DefaultAWSCredentialsProviderChain"]),
        fixed("s3.object.tagging", &["false"]),
        fixed("store.kafka.headers", &["false"]),
    ]
}

/// The parsed settings.
pub(super) struct Options {
    pub(super) store: StoreConfig,
    pub(super) retries: u32,
    pub(super) backoff: Duration,
    pub(super) layout: Layout,
    pub(super) format: Format,
    pub(super) ignores_tombstones: bool,
    pub(super) flush_records: usize,
    pub(super) rotate_ms: Option<i64>,
    pub(super) schedule_ms: Option<i64>,
    /// How long a record may stay in memory, unless retention allows less. `None` if there is no limit at all.
    pub(super) wait_max_ms: Option<i64>,
    pub(super) buffer_bytes: usize,
}

impl Options {
    /// Parses a configuration that has its defaults, and whose settings are each valid.
    pub(super) fn new(config: &Config, roots: &Roots, new_file: Option<NewFile>) -> Result<Options, Problem> {
        if let Some((name, _)) = config.iter().find(|(name, _)| name.starts_with("ssl.")) {
            let why =
                format!("{name} is not supported: start the worker with SSL_CERT_FILE to trust an authority");
            return Err((STORE_URL, why));
        }
        class(config, "storage.class", &[("S3Storage", ())])?;
        class(config, "keys.format.class", &[("JsonFormat", ())])?;
        let is_numeric = config.is("json.decimal.format", "NUMERIC");
        let format = Format {
            syntax: syntax(config, new_file)?,
            json: if is_numeric { Dialect::NUMERIC } else { Dialect::default() },
            has_keys: config.flag("store.kafka.keys"),
            is_compressed: config.is("s3.compression.type", "gzip"),
        };
        let store = store(config, roots)?;
        let schedule = "rotate.schedule.interval.ms";
        let schedule_ms = config.get(schedule).map(|_| number::<i64>(config, schedule)).transpose()?;
        let interval = |name| number::<i64>(config, name).map(|ms| (0 < ms).then_some(ms));
        Ok(Options {
            retries: number(config, "s3.part.retries")?,
            backoff: Duration::from_millis(number(config, "s3.retry.backoff.ms")?),
            layout: layout(config, &store)?,
            store,
            format,
            ignores_tombstones: config.is("behavior.on.null.values", "ignore"),
            flush_records: number(config, "flush.size")?,
            rotate_ms: interval("rotate.interval.ms")?,
            schedule_ms: schedule_ms.filter(|ms| *ms > 0),
            wait_max_ms: match schedule_ms {
                None => Some(WAIT_MAX_MS),
                Some(ms) => (ms > 0).then_some(i64::MAX),
            },
            buffer_bytes: number(config, "buffer.max.bytes")?,
        })
    }
}

fn syntax(config: &Config, new_file: Option<NewFile>) -> Result<Syntax, Problem> {
    let codec = |name| match &*config.text(name).to_lowercase() {
        "deflate" | "gzip" => Codec::Deflate,
        "snappy" => Codec::Snappy,
        "zstd" => Codec::Zstd,
        _ => Codec::None,
    };
    let mut known = vec![("JsonFormat", Syntax::Json), ("CsvFormat", Syntax::Csv)];
    if let Some(new_file) = new_file {
        known.push(("AvroFormat", Syntax::Container(Container::Avro(codec("avro.codec")), new_file)));
        known
            .push(("ParquetFormat", Syntax::Container(Container::Parquet(codec("parquet.codec")), new_file)));
    }
    class(config, "format.class", &known)
}

/// The given settings that the chosen partitioner or format does not read, here as in Confluent's sink.
pub(super) fn unused(config: &Config) -> Vec<&'static str> {
    let is = |name: &str, class: &str| config.text(name).ends_with(class);
    let owners = [
        (FIELDS, "FieldPartitioner"),
        (PATH_FORMAT, "TimeBasedPartitioner"),
        (DURATION, "TimeBasedPartitioner"),
    ];
    let unused = owners
        .into_iter()
        .filter(|(name, owner)| config.get(name).is_some() && !is("partitioner.class", owner));
    let is_container = is("format.class", "AvroFormat") || is("format.class", "ParquetFormat");
    unused
        .map(|(name, _)| name)
        .chain((is_container && config.is("s3.compression.type", "gzip")).then_some("s3.compression.type"))
        .collect()
}

fn number<T: std::str::FromStr>(config: &Config, name: &'static str) -> Result<T, Problem> {
    config.number(name).map_err(|e| (name, e.to_string()))
}

/// Chooses by a class, which may have one of Confluent's packages.
fn class<T: Copy>(config: &Config, name: &'static str, known: &[(&str, T)]) -> Result<T, Problem> {
    let given = config.text(name);
    let short = match given.rsplit_once('.') {
        Some((package, short)) if package.starts_with("io.confluent.connect.") => short,
        _ => given,
    };
    known.iter().find(|(class, _)| *class == short).map(|(_, value)| *value).ok_or_else(|| {
        let names = Vec::from_iter(known.iter().map(|(class, _)| *class));
        (name, format!("{given} is not supported: use {}", names.join(" or ")))
    })
}

fn store(config: &Config, roots: &Roots) -> Result<StoreConfig, Problem> {
    let at = |name: &'static str| move |why: String| (name, why);
    let mut store = match (config.get(STORE_URL), config.get(BUCKET)) {
        (Some(url), None) if url.starts_with("file:") => StoreConfig::new(url).map_err(at(STORE_URL))?,
        (Some(url), Some(_)) if url.starts_with("file:") => {
            return Err((
                BUCKET,
                format!("a directory has no bucket: remove this, or the file:// in {STORE_URL}"),
            ));
        }
        (_, None) => return Err((BUCKET, format!("name a bucket, or set {STORE_URL}=file:///DIRECTORY"))),
        (_, Some(bucket)) if bucket.contains('/') => {
            return Err((BUCKET, "give only the bucket's name: a folder belongs in topics.dir".into()));
        }
        (endpoint, Some(bucket)) => {
            let store = StoreConfig::new(&format!("s3://{bucket}")).map_err(at(BUCKET))?;
            match endpoint {
                Some(endpoint) => store.with_endpoint(endpoint).map_err(at(STORE_URL))?,
                None => store,
            }
        }
    };
    if let Some(region) = config.get("s3.region") {
        store = store.with_region(region).map_err(at("s3.region"))?;
    }
    if config.get(KEY_ID).or(config.get(SECRET_KEY)).is_some() {
        store = store
            .with_keys(config.text(KEY_ID).into(), config.text(SECRET_KEY).into())
            .map_err(at(KEY_ID))?;
    }
    if let StoreLocation::Directory { path } = store.location() {
        roots.check_below(path, "").map_err(at(STORE_URL))?;
    }
    Ok(store)
}

fn layout(config: &Config, store: &StoreConfig) -> Result<Layout, Problem> {
    let zone = match config.text("timezone") {
        "UTC" => TimeZone::UTC,
        name => {
            TimeZone::get(name).map_err(|e| ("timezone", format!("{e}: use a name such as Europe/Paris")))?
        }
    };
    let clock = match &*config.text("timestamp.extractor").to_lowercase() {
        "record" => Clock::Record,
        "recordfield" => Clock::Field(config.text("timestamp.field").into()),
        _ => Clock::Wall,
    };
    Ok(Layout {
        root: folder_prefix(config.text("topics.dir").trim_matches('/'))
            .map_err(|e| ("topics.dir", e.to_string()))?,
        partitioner: partitioner(config)?,
        clock,
        zone,
        is_directory: matches!(store.location(), StoreLocation::Directory { .. }),
    })
}

fn partitioner(config: &Config) -> Result<Partitioner, Problem> {
    #[derive(Clone, Copy, PartialEq)]
    enum Class {
        Default,
        Field,
        Time,
        Fixed(&'static str, i64),
    }
    let classes = [
        ("DefaultPartitioner", Class::Default),
        ("FieldPartitioner", Class::Field),
        ("TimeBasedPartitioner", Class::Time),
        ("DailyPartitioner", Class::Fixed("'year'=YYYY/'month'=MM/'day'=dd", 24 * HOUR_MS)),
        ("HourlyPartitioner", Class::Fixed("'year'=YYYY/'month'=MM/'day'=dd/'hour'=HH", HOUR_MS)),
    ];
    let class = class(config, "partitioner.class", &classes)?;
    for (name, (owner, of)) in [(FIELDS, classes[1]), (PATH_FORMAT, classes[2]), (DURATION, classes[2])] {
        if class == of && config.list(name).is_empty() {
            return Err((name, format!("{owner} needs this setting")));
        }
    }
    let (format, duration_ms) = match class {
        Class::Default => return Ok(Partitioner::Default),
        Class::Field => {
            return Ok(Partitioner::Fields(config.list(FIELDS).into_iter().map(String::from).collect()));
        }
        Class::Time => (config.text(PATH_FORMAT).trim_matches('/'), number(config, DURATION)?),
        Class::Fixed(format, duration_ms) => (format, duration_ms),
    };
    let pattern = DatePattern::joda(format).map_err(|e| (PATH_FORMAT, e.to_string()))?;
    let example = pattern.format(0).map_err(|e| (PATH_FORMAT, e.to_string()))?;
    ottla_base::env::objects::check_key(&example).map_err(|e| (PATH_FORMAT, e.to_string()))?;
    let is_english = config.get("locale").is_none_or(|locale| locale.starts_with("en") || locale == "US");
    if pattern.has_names() && !is_english {
        return Err((
            "locale",
            format!("names of months and days are English: use en-US, or numbers in {PATH_FORMAT}"),
        ));
    }
    Ok(Partitioner::Time { pattern, duration_ms })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Parses `name=value` words, after those of a bucket that is never contacted.
    pub(in super::super) fn options(words: &str) -> Result<Options, Problem> {
        let base = "s3.bucket.name=b store.url=http://127.0.0.1:1 aws.access.key.id=a aws.secret.access.key=s flush.size=9";
        let config: Config =
            base.split(' ').chain(words.split(' ')).filter_map(|word| word.split_once('=')).collect();
        Options::new(&config.checked(&definitions()).unwrap(), &Roots([].into()), None)
    }

    #[test]
    fn a_setting_that_cannot_be_honoured_is_refused() {
        let time = "partitioner.class=TimeBasedPartitioner partition.duration.ms=1";
        for (words, setting, advice) in [
            (
                "format.class=io.confluent.connect.s3.format.avro.AvroFormat",
                "format.class",
                "JsonFormat or CsvFormat",
            ),
            ("partitioner.class=com.example.FieldPartitioner", "partitioner.class", "not supported"),
            ("partitioner.class=FieldPartitioner", FIELDS, "needs this setting"),
            (&format!("{time} path.format=YYYY/ww"), PATH_FORMAT, "'ww'"),
            (&format!("{time} path.format=YYYY/../MM"), PATH_FORMAT, "'..'"),
            (&format!("{time} path.format=MMM locale=fr-FR"), "locale", "English"),
            ("topics.dir=../up", "topics.dir", "'..'"),
            ("timezone=Nowhere", "timezone", "Europe/Paris"),
            ("s3.bucket.name=b/folder", BUCKET, "topics.dir"),
            ("aws.secret.access.key=", KEY_ID, "both"),
            ("ssl.truststore.location=x", STORE_URL, "SSL_CERT_FILE"),
            ("store.url=file:///", BUCKET, "no bucket"),
            (
                "store.url=file:///a s3.bucket.name= aws.access.key.id= aws.secret.access.key=",
                STORE_URL,
                "ottla.connect.file.roots",
            ),
        ] {
            let Err((name, why)) = options(words) else { panic!("{words} is accepted") };
            assert!(name == setting && why.contains(advice), "{words}: {name}: {why}");
        }
    }
}
