//! The settings of the sink's three classes. `PostgresSink` has the names of Debezium's JDBC sink, with defaults that keep a
//! copy of a table.

use ottla_connect::comparison::{BUDGET, INTERVAL};
use ottla_connect::{Config, Setting, Type};
use percent_encoding::percent_decode_str;

use super::options::{Class, InsertMode, KeyMode, Options};
use crate::connection::{SSL_MODES, Server};

pub(super) const OFFSETS_TABLE: &str = "offsets.table";
/// The JDBC sinks would write other names or values with these.
const DEFAULT_ONLY: [(&str, &[&str]); 7] = [
    ("db.timezone", &["UTC", "GMT", "Etc/UTC", "Z"]),
    ("use.time.zone", &["UTC", "GMT", "Etc/UTC", "Z"]),
    ("database.time_zone", &["UTC", "GMT", "Etc/UTC", "Z"]),
    ("dialect.name", &["PostgreSqlDatabaseDialect"]),
    ("collection.naming.strategy", &["io.debezium.sink.naming.DefaultCollectionNamingStrategy"]),
    ("table.naming.strategy", &["io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy"]),
    ("column.naming.strategy", &["io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy"]),
];

pub(super) fn all(class: Class) -> Vec<Setting> {
    let (text, flag, list) = (
        |name, documentation| Setting::new(name, Type::String, documentation),
        |name, documentation| Setting::new(name, Type::Boolean, documentation),
        |name, documentation| Setting::new(name, Type::List, documentation),
    );
    let (is_own, is_confluent) = (class == Class::Own, class == Class::Confluent);
    let default = |own, others| if is_own { own } else { others };
    let format = match is_confluent {
        true => "TABLE or SCHEMA.TABLE. It may have ${topic}, in which a dot also separates a schema.",
        false => {
            "TABLE or SCHEMA.TABLE. It may have ${topic}, whose dots become underscores, and ${source.schema}, ${source.table} or ${source.db} of a change event."
        }
    };
    let mut all = vec![
        text("connection.url", "postgresql://HOST:PORT/DATABASE, with or without `jdbc:`. Its query may have currentSchema, sslmode, sslrootcert, sslcert and sslkey.").required().importance("HIGH"),
        text(class.setting("connection.username"), "The role.").importance("HIGH"),
        Setting::new("connection.password", Type::Password, "Its password.").importance("HIGH"),
        text("table.name.format", format).default("${topic}"),
        Setting::choice("insert.mode", &["upsert", "insert", "update"], "Whether a row replaces the one with its key, is always new, or only changes an existing one.").default(default("upsert", "insert")),
        Setting::choice(class.setting("primary.key.mode"), &["record_key", "record_value", "record_header", "kafka", "none"], "Where the key is: in the record's key, in fields of its value, in its headers, in its topic, partition and offset, or nowhere.").default(default("record_key", "none")),
        list(class.setting("primary.key.fields"), "The fields of the key. For a key that is a single value, the name of its column."),
        list(class.setting("field.include.list"), "The only fields to write besides the key, each as FIELD or TOPIC:FIELD."),
        flag("delete.enabled", "Tombstones and delete events delete their row.").default(default("true", "false")),
        match is_own {
            true => flag("truncate.enabled", "Whether a TRUNCATE in the source empties the table. Without the setting, it does if the sink upserts and deletes by key, and stops any other."),
            false => flag("truncate.enabled", "Whether a TRUNCATE in the source empties the table.").default("false"),
        },
    ];
    all.extend(match is_confluent {
        true => vec![
            flag("auto.create", "Missing tables are created.").default("false"),
            flag("auto.evolve", "Missing columns are added.").default("false"),
            Setting::choice(
                "quote.sql.identifiers",
                &["always", "never"],
                "With never, the names of tables and columns become lower case.",
            ),
        ],
        false => vec![
            text("collection.name.format", "Debezium's newer name for table.name.format."),
            list("field.exclude.list", "The fields to leave out, each as FIELD or TOPIC:FIELD."),
            Setting::choice(
                "schema.evolution",
                &["basic", "none"],
                "Whether missing tables and columns are created.",
            )
            .default(default("basic", "none")),
            flag("quote.identifiers", "If false, the names of tables and columns become lower case.")
                .default(default("true", "false")),
        ],
    });
    all.extend([
        text(OFFSETS_TABLE, "A table in which the offsets are committed together with the rows. With it, each record is applied exactly once. Without it, ottla_connect_offsets only makes the sink follow a restore."),
        Setting::new("query.timeout.ms", Type::Int, "How long a statement may take.").default("60000").at_least(1),
        Setting::choice("target.triggers", &["auto", "fire", "skip"], "Whether the target's triggers, rules and foreign keys act on the sink's writes. With auto, change events skip them and other records fire them."),
        Setting::new(BUDGET, Type::Int, "The share of time in which the comparison with the source runs a query. 0 turns it off.").default("1").at_least(0),
        Setting::new(INTERVAL, Type::Long, "The least pause between two comparisons of a table.").default("60000").at_least(100),
        list("comparison.skipped.tables", "The source's tables that are neither compared in the background nor repaired, as SCHEMA.TABLE.").pattern(),
    ]);
    all
}

pub(super) fn check(class: Class, config: &Config) -> Result<(), (&'static str, String)> {
    let options = Options::new(class, config);
    let rest = ["${topic}", "${source.schema}", "${source.table}", "${source.db}"]
        .iter()
        .fold(options.table_format.clone(), |rest, known| rest.replace(known, "x"));
    let is_changed = |(name, defaults): &&(&str, &[&str])| {
        config
            .get(name)
            .is_some_and(|given| defaults.iter().all(|default| !default.eq_ignore_ascii_case(given)))
    };
    let (name, why) = if options.key_mode == KeyMode::None && options.insert_mode != InsertMode::Insert {
        ("insert.mode", "primary.key.mode=none needs insert.mode=insert".into())
    } else if class == Class::Own && options.key_mode == KeyMode::RecordValue && options.key_fields.is_empty()
    {
        ("primary.key.fields", "primary.key.mode=record_value needs the names of the fields".into())
    } else if class == Class::Confluent
        && options.key_mode == KeyMode::Kafka
        && ![0, 3].contains(&options.key_fields.len())
    {
        ("pk.fields", "name three columns for the topic, the partition and the offset, or none".into())
    } else if rest.contains("${") || 2 < rest.split('.').count() || rest.split('.').any(str::is_empty) {
        (
            "table.name.format",
            "write TABLE or SCHEMA.TABLE, with ${topic}, ${source.schema}, ${source.table} or ${source.db}"
                .into(),
        )
    } else if config.number::<u32>(BUDGET).is_ok_and(|percent| percent > 100) {
        (BUDGET, "use 0 to 100".into())
    } else if let Some((name, defaults)) = DEFAULT_ONLY.iter().find(is_changed) {
        (*name, format!("only {} is supported: remove the setting", defaults[0]))
    } else {
        return server(class, config).map(drop);
    };
    Err((name, class.in_own_terms(&why)))
}

pub(super) fn server(class: Class, config: &Config) -> Result<Server, (&'static str, String)> {
    let invalid = |why: &str| ("connection.url", why.to_owned());
    let (url, decode) = (config.text("connection.url").trim_start_matches("jdbc:"), |text| {
        percent_decode_str(text).decode_utf8_lossy().into_owned()
    });
    let rest = url
        .strip_prefix("postgresql://")
        .or(url.strip_prefix("postgres://"))
        .ok_or_else(|| invalid("only PostgreSQL is supported: write postgresql://HOST:PORT/DATABASE"))?;
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, database) = rest
        .split_once('/')
        .filter(|(_, name)| !name.is_empty())
        .ok_or_else(|| invalid("it names no database"))?;
    let (login, address) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (host, port) =
        address.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')).unwrap_or((address, "5432"));
    let given: Config = form_urlencoded::parse(query.as_bytes()).collect();
    // For the JDBC driver, `ssl=true` means that the server is verified.
    let ssl: Config =
        given.flag("ssl").then_some(("sslmode", "verify-full")).into_iter().chain(given.iter()).collect();
    if ssl.get("sslmode").is_some_and(|mode| !SSL_MODES.contains(&mode))
        || host.is_empty()
        || host.contains(',')
    {
        return Err(invalid(&format!("it needs one host, and an sslmode of {}", SSL_MODES.join(", "))));
    } else if ssl.get("options").is_some() {
        return Err(invalid("options is not supported: use currentSchema, or ALTER ROLE ... SET"));
    }
    let user_setting = class.setting("connection.username");
    let user = config.get(user_setting).or(ssl.get("user")).map_or_else(|| decode(user), String::from);
    Ok(Server {
        host: host.trim_matches(['[', ']']).into(),
        port: port.parse().map_err(|_| invalid("its port is not a number"))?,
        database: decode(database),
        user: Some(user).filter(|user| !user.is_empty()).ok_or((user_setting, "name the role".into()))?,
        password: config
            .given("connection.password")
            .or(ssl.given("password"))
            .map_or_else(|| decode(password), String::from)
            .into(),
        ssl,
        settings: match class {
            Class::Confluent => ["connection.url", "connection.user and connection.password"],
            _ => ["connection.url", "connection.username and connection.password"],
        },
    })
}
