//! Debezium's settings, as far as they are supported.

use fancy_regex::{Regex, RegexBuilder};
use ottla_connect::{Config, Result, Setting, Type};

use crate::connection::{SSL_MODES, Server};

/// Without these, other data or other keys would be published than the user has asked for.
const UNSUPPORTED: [&str; 8] = [
    "column.mask.",
    "column.truncate.",
    "snapshot.select.statement.overrides",
    "snapshot.include.collection.list",
    "message.key.columns",
    "topic.naming.strategy",
    "topic.delimiter",
    "field.renames",
];
const LISTS: [&str; 3] = ["schema", "table", "column"];

pub(super) fn all() -> Vec<Setting> {
    let (text, flag) = (
        |name, documentation| Setting::new(name, Type::String, documentation),
        |name, documentation| Setting::new(name, Type::Boolean, documentation),
    );
    let patterns = |name, documentation| Setting::new(name, Type::List, documentation).pattern();
    vec![
        text("database.hostname", "The server's host.").required().importance("HIGH"),
        Setting::new("database.port", Type::Int, "Its port.").default("5432").at_least(1),
        text("database.user", "A role with REPLICATION that may read the tables.")
            .required()
            .importance("HIGH"),
        Setting::new("database.password", Type::Password, "Its password.").importance("HIGH"),
        text("database.dbname", "The database.").required().importance("HIGH"),
        text("topic.prefix", "Topics are named PREFIX.SCHEMA.TABLE. The offsets are stored under it too.")
            .formerly("database.server.name")
            .required()
            .importance("HIGH"),
        Setting::choice(
            "database.sslmode",
            &SSL_MODES,
            "Whether TLS is used and the server verified, as in libpq.",
        ),
        text("database.sslrootcert", "A PEM file with the trusted authorities."),
        text("database.sslcert", "A PEM file with the client's certificate."),
        text("database.sslkey", "A PEM file with its key."),
        Setting::new("database.sslpassword", Type::Password, "The password of that key."),
        Setting::choice("plugin.name", &["pgoutput"], "The server's output plugin."),
        text("slot.name", "The replication slot. Each connector needs its own.").default("debezium"),
        flag("slot.failover", "From PostgreSQL 17 on, standbys with sync_replication_slots=on get the slot, so that the source can continue after a failover.").default("false"),
text("publication.name", "The publication that lists the tables.").default("dbz_publication"),
        Setting::choice(
            "publication.autocreate.mode",
            &["all_tables", "filtered", "disabled"],
            "What a missing publication is created for. With filtered, any publication also gains the included tables that it lacks. Without the setting, it is created for the included tables that PostgreSQL can still update then, and follows them.",
        ).without_default(),
        Setting::choice(
            "snapshot.mode",
            &["initial", "no_data", "never", "when_needed"],
            "A table's existing rows are sent when it is first captured, only on request (no_data, never), or also after changes were lost.",
        ),
        flag(
            "snapshot.on.migration",
            "A migration that changes existing rows causes a snapshot of its table, instead of a warning. The default is true, except with snapshot.mode=no_data or never, or with the outbox EventRouter.",
        ),
        Setting::new("incremental.snapshot.chunk.size", Type::Int, "The most rows that a snapshot reads at once.")
            .default("4096")
            .at_least(1),
        flag(
            "publish.via.partition.root",
            "The changes of partitions go to the topic of their partitioned table, even if the partitions are included themselves.",
        )
        .default("false"),
        patterns("schema.include.list", "The only schemas to capture.")
            .formerly("schema.whitelist"),
        patterns("schema.exclude.list", "The schemas to leave out.")
            .formerly("schema.blacklist"),
        patterns("table.include.list", "The only tables to capture, as SCHEMA.TABLE.")
            .formerly("table.whitelist"),
        patterns("table.exclude.list", "The tables to leave out.")
            .formerly("table.blacklist"),
        patterns(
            "column.include.list",
            "The only columns of the rows, as SCHEMA.TABLE.COLUMN. Keys keep theirs.",
        )
            .formerly("column.whitelist"),
        patterns("column.exclude.list", "The columns to leave out. One of a key is refused.")
            .formerly("column.blacklist"),
        Setting::choice(
            "decimal.handling.mode",
            &["precise", "double", "string"],
            "What numeric and money become.",
        ),
        Setting::choice(
            "time.precision.mode",
            &["adaptive", "adaptive_time_microseconds", "connect"],
            "Times have the column's precision, or with connect only milliseconds.",
        ),
        Setting::choice(
            "interval.handling.mode",
            &["numeric", "string"],
            "An interval becomes approximate microseconds, or ISO 8601.",
        ),
        flag(
            "include.unknown.datatypes",
            "A column of a type that Debezium does not know has the bytes of its text, instead of a string.",
        )
        .default("false"),
        flag(
            "tombstones.on.delete",
            "A tombstone follows each delete, so that compaction can remove the key.",
        )
        .default("true"),
        Setting::new("skipped.operations", Type::List, "The operations to leave out: c, u, d, t, or none. Without the setting, a TRUNCATE has no event, but PostgresSink learns of it."),
        Setting::new("money.fraction.digits", Type::Int, "The decimal places of money. They come from the database's lc_monetary, and a table with money refuses another number."),
        Setting::new("max.batch.size", Type::Int, "The most changes in a batch.").default("2048").at_least(1),
    ]
}

pub(super) fn check(config: &Config) -> Result<(), (&'static str, String)> {
    // The replication protocol has no way to bind or to quote the name of a slot.
    let is_plain = |name: &str| {
        (1..=63).contains(&name.len())
            && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
    };
    let is_set = |list: &str, way| config.get(&format!("{list}.{way}.list")).is_some();
    Err(if !is_plain(config.text("slot.name")) {
        ("slot.name", "use 1 to 63 lower-case letters, digits and underscores".into())
    } else if !(1..=63).contains(&config.text("publication.name").len()) {
        ("publication.name", "use 1 to 63 bytes".into())
    } else if let Err(why) = ottla_base::types::TopicName::new(config.text("topic.prefix")) {
        ("topic.prefix", why)
    } else if config.number::<u16>("database.port").is_err() {
        ("database.port", "a port is at most 65535".into())
    } else if config.list("skipped.operations").iter().any(|op| !["c", "u", "d", "t", "none"].contains(op)) {
        ("skipped.operations", "use c, u, d, t, or none".into())
    } else if let Some(list) = LISTS.iter().find(|list| is_set(list, "include") && is_set(list, "exclude")) {
        ("table.exclude.list", format!("set either {list}.include.list or {list}.exclude.list"))
    } else if let Some((name, _)) =
        config.iter().find(|(name, _)| UNSUPPORTED.iter().any(|prefix| name.starts_with(prefix)))
    {
        ("connector.class", format!("{name} is not supported: use a transform, or Debezium in Kafka Connect"))
    } else {
        return Ok(());
    })
}

/// The operations that have no events.
pub(super) fn skipped(config: &Config) -> Vec<&str> {
    config.get("skipped.operations").map_or(vec!["t"], |_| config.list("skipped.operations"))
}

pub(super) fn server(config: &Config) -> Result<Server> {
    Ok(Server {
        host: config.text("database.hostname").into(),
        port: config.number("database.port")?,
        database: config.text("database.dbname").into(),
        user: config.text("database.user").into(),
        password: config.given("database.password").unwrap_or_default().into(),
        ssl: config.under("database."),
        settings: [
            "database.hostname, database.port and database.dbname",
            "database.user and database.password",
        ],
    })
}

/// What makes a pattern match whole names in any case.
const BEFORE: &str = "(?i)^(?:";
const AFTER: &str = ")$";

/// An item of an exclude list.
pub(super) struct ExcludeItem {
    /// `schema`, `table` or `column`.
    list: &'static str,
    pattern: String,
}

impl ExcludeItem {
    /// Its text in lower case, unless it is a pattern for several names or is in parentheses.
    pub(super) fn plain_name(&self) -> Option<String> {
        let name =
            self.pattern.trim_start_matches('^').trim_end_matches('$').replace(r"\.", ".").to_lowercase();
        name.chars().all(|c| c.is_alphanumeric() || "._- \"".contains(c)).then_some(name)
    }
}

impl std::fmt::Display for ExcludeItem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({}.exclude.list)", self.pattern, self.list)
    }
}

/// The include and exclude lists of schemas, tables and columns. As in Debezium, case does not matter.
pub(super) struct Filters(Vec<[Vec<Regex>; 2]>);

impl Filters {
    pub(super) fn new(config: &Config) -> Result<Filters> {
        let compile = |pattern: &&str| {
            RegexBuilder::new(&format!("{BEFORE}{pattern}{AFTER}"))
                .build()
                .map_err(ottla_connect::Error::task)
        };
        let list = |name: String| config.list(&name).iter().map(compile).collect::<Result<Vec<_>>>();
        LISTS
            .iter()
            .map(|name| Ok([list(format!("{name}.include.list"))?, list(format!("{name}.exclude.list"))?]))
            .collect::<Result<_>>()
            .map(Filters)
    }

    /// Whether schemas or tables are named, rather than only left out.
    pub(super) fn has_include_list(&self) -> bool {
        self.0[..2].iter().any(|[include, _]| !include.is_empty())
    }

    /// Whether an exclude list names a table or its schema.
    pub(super) fn exclude(&self, path: &[&str]) -> bool {
        let matches = |(lists, length): (&[Vec<Regex>; 2], usize)| {
            lists[1].iter().any(|pattern| pattern.is_match(&path[..length].join(".")).unwrap_or(true))
        };
        self.0.iter().zip(1..=path.len()).any(matches)
    }

    /// Whether `table.include.list` names a table.
    pub(super) fn names_table(&self, label: &str) -> bool {
        self.0[1][0].iter().any(|pattern| pattern.is_match(label).unwrap_or(false))
    }

    /// Whether `column.exclude.list` names a column.
    pub(super) fn exclude_column(&self, path: &[&str]) -> bool {
        self.0[2][1].iter().any(|pattern| pattern.is_match(&path.join(".")).unwrap_or(true))
    }

    /// The items of `table.include.list` that match none of these tables.
    pub(super) fn unmatched<'a>(&'a self, tables: &'a [String]) -> impl Iterator<Item = &'a str> {
        let unmatched = self.0[1][0]
            .iter()
            .filter(|pattern| !tables.iter().any(|table| pattern.is_match(table).unwrap_or(false)));
        unmatched.map(|pattern| &pattern.as_str()[BEFORE.len()..pattern.as_str().len() - AFTER.len()])
    }

    /// Returns the items of the exclude lists that match none of `paths`, which are those of all schemas, tables and
    /// columns. Fails if an item only lacks its schema or table, and what it names would be published.
    pub(super) fn check_exclusions(&self, paths: &[Vec<&str>]) -> Result<Vec<ExcludeItem>, String> {
        let mut unmatched = Vec::new();
        for (level, [_, exclude]) in self.0.iter().enumerate() {
            let list = LISTS[level];
            for pattern in exclude {
                let matches = |path: &[&str]| pattern.is_match(&path.join(".")).unwrap_or(false);
                let mut candidates = paths.iter().map(Vec::as_slice).filter(|path| path.len() == level + 1);
                if candidates.clone().any(matches) {
                    continue;
                }
                let item = &pattern.as_str()[BEFORE.len()..pattern.as_str().len() - AFTER.len()];
                let meant = candidates
                    .find(|path| (1..=level).any(|from| matches(&path[from..])) && self.allow(path));
                if let Some(path) = meant {
                    let name = path.join(".");
                    return Err(format!(
                        "{item} in {list}.exclude.list is not a full name, so it excludes nothing: write {name}"
                    ));
                }
                unmatched.push(ExcludeItem { list, pattern: item.into() });
            }
        }
        Ok(unmatched)
    }

    /// `path` is a schema, and perhaps a table and a column.
    pub(super) fn allow(&self, path: &[&str]) -> bool {
        path.get(1).is_none_or(|table| !table.starts_with(crate::OWN_TABLES))
            && self.0.iter().zip(1..=path.len()).all(|([include, exclude], length)| {
                let name = path[..length].join(".");
                let matches = |list: &[Regex], on_error| {
                    list.iter().any(|pattern| pattern.is_match(&name).unwrap_or(on_error))
                };
                (include.is_empty() || matches(include, false)) && !matches(exclude, true)
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_list(list: &'static str, items: &'static str) -> Result<Vec<String>, String> {
        let filters = Filters::new(&[(list, items)].into_iter().collect()).unwrap();
        let unmatched =
            filters.check_exclusions(&[vec!["s"], vec!["s", "users"], vec!["s", "users", "email"]])?;
        Ok(unmatched.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn an_exclusion_without_its_schema_is_refused() {
        assert!(check_list("table.exclude.list", "users").unwrap_err().ends_with("write s.users"));
        for item in ["users.email", "email"] {
            assert!(check_list("column.exclude.list", item).unwrap_err().ends_with("write s.users.email"));
        }
        assert!(check_list("column.exclude.list", "s.users.email").unwrap().is_empty());
        assert_eq!(
            check_list("table.exclude.list", "users,s.users").unwrap(),
            ["users (table.exclude.list)"]
        );
        assert_eq!(check_list("schema.exclude.list", "other").unwrap(), ["other (schema.exclude.list)"]);
    }
}
