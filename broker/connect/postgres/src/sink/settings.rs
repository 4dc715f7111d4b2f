//! The settings of the sink. They have the names of Debezium's JDBC sink, with defaults that keep a copy of a table.

use ottla_connect::{Config, Setting, Type};
use percent_encoding::percent_decode_str;

use crate::connection::{SSL_MODES, Server};

pub(super) const OFFSETS_TABLE: &str = "offsets.table";

pub(super) fn all() -> Vec<Setting> {
    let (text, flag) = (
        |name, documentation| Setting::new(name, Type::String, documentation),
        |name, documentation| Setting::new(name, Type::Boolean, documentation),
    );
    vec![
        text("connection.url", "postgresql://HOST:PORT/DATABASE, with or without `jdbc:`. Its query may have sslmode, sslrootcert, sslcert and sslkey.").required().importance("HIGH"),
        text("connection.username", "The role.").importance("HIGH"),
        Setting::new("connection.password", Type::Password, "Its password.").importance("HIGH"),
        text("table.name.format", "TABLE or SCHEMA.TABLE. It may have ${topic}, whose dots become underscores, and ${source.schema} and ${source.table} of a change event.").default("${topic}"),
        Setting::choice("insert.mode", &["upsert", "insert", "update"], "Whether a row replaces the one with its key, is always new, or only changes an existing one."),
        Setting::choice("primary.key.mode", &["record_key", "record_value", "kafka", "none"], "Where the key is: in the record's key, in fields of its value, in its topic, partition and offset, or nowhere."),
        Setting::new("primary.key.fields", Type::List, "The fields of the key. For a key that is a single value, the name of its column."),
        flag("delete.enabled", "Tombstones and delete events delete their row.").default("true"),
        flag("truncate.enabled", "Truncate events empty their table.").default("false"),
        Setting::choice("schema.evolution", &["basic", "none"], "Whether missing tables and columns are created."),
        text(OFFSETS_TABLE, "A table in which the offsets are committed together with the rows. With it, each record is applied exactly once."),
        Setting::new("query.timeout.ms", Type::Int, "How long a statement may take.").default("60000").at_least(1),
    ]
}

pub(super) fn check(config: &Config) -> Result<(), (&'static str, String)> {
    let (format, has_no_key) = (config.text("table.name.format"), config.is("primary.key.mode", "none"));
    let rest = ["${topic}", "${source.schema}", "${source.table}"]
        .iter()
        .fold(format.to_owned(), |rest, known| rest.replace(known, "x"));
    Err(if has_no_key && !config.is("insert.mode", "insert") {
        ("insert.mode", "primary.key.mode=none needs insert.mode=insert".into())
    } else if config.is("primary.key.mode", "record_value") && config.list("primary.key.fields").is_empty() {
        ("primary.key.fields", "primary.key.mode=record_value needs the names of the fields".into())
    } else if rest.contains("${") || 2 < rest.split('.').count() || rest.split('.').any(str::is_empty) {
        (
            "table.name.format",
            "write TABLE or SCHEMA.TABLE, with ${topic}, ${source.schema} or ${source.table}".into(),
        )
    } else {
        return server(config).map(drop);
    })
}

pub(super) fn server(config: &Config) -> Result<Server, (&'static str, String)> {
    let invalid = |why: &str| ("connection.url", why.to_owned());
    let (url, decode) = (config.text("connection.url").trim_start_matches("jdbc:"), |text| {
        percent_decode_str(text).decode_utf8_lossy().into_owned()
    });
    let rest = url
        .strip_prefix("postgresql://")
        .or(url.strip_prefix("postgres://"))
        .ok_or_else(|| invalid("write postgresql://HOST:PORT/DATABASE"))?;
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
    } else if ssl.get("currentSchema").is_some() {
        return Err(invalid("currentSchema is not supported: name the schema in table.name.format"));
    }
    let user =
        config.get("connection.username").or(ssl.get("user")).map_or_else(|| decode(user), String::from);
    Ok(Server {
        host: host.trim_matches(['[', ']']).into(),
        port: port.parse().map_err(|_| invalid("its port is not a number"))?,
        database: decode(database),
        user: Some(user)
            .filter(|user| !user.is_empty())
            .ok_or(("connection.username", "name the role".into()))?,
        password: config
            .given("connection.password")
            .or(ssl.given("password"))
            .map_or_else(|| decode(password), String::from)
            .into(),
        ssl,
        settings: ["connection.url", "connection.username and connection.password"],
    })
}
