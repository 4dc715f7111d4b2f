//! What a sink's configuration asks for, whichever of the three classes it is written for.

use ottla_connect::Config;

/// Whose names and defaults the settings have.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    Own,
    Debezium,
    Confluent,
}

impl Class {
    pub(crate) const ALL: [Class; 3] = [Class::Own, Class::Debezium, Class::Confluent];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Class::Own => "PostgresSink",
            Class::Debezium => "io.debezium.connector.jdbc.JdbcSinkConnector",
            Class::Confluent => "io.confluent.connect.jdbc.JdbcSinkConnector",
        }
    }

    /// The class's name for a setting of `PostgresSink`.
    pub(super) fn setting(self, own: &'static str) -> &'static str {
        match (self, own) {
            (Class::Confluent, "primary.key.mode") => "pk.mode",
            (Class::Confluent, "primary.key.fields") => "pk.fields",
            (Class::Confluent, "connection.username") => "connection.user",
            (Class::Confluent, "field.include.list") => "fields.whitelist",
            _ => own,
        }
    }

    /// Puts those names into a message.
    pub(super) fn in_own_terms(self, message: &str) -> String {
        match self {
            Class::Confluent => message
                .replace("primary.key.", "pk.")
                .replace("schema.evolution=basic", "auto.create=true and auto.evolve=true")
                .replace("quote.identifiers=false", "quote.sql.identifiers=never"),
            _ => message.into(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyMode {
    RecordKey,
    RecordValue,
    RecordHeader,
    Kafka,
    None,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum InsertMode {
    Upsert,
    Insert,
    Update,
}

#[derive(Clone)]
pub(super) struct Options {
    pub(super) class: Class,
    pub(super) table_format: String,
    /// Names become lower case, as PostgreSQL reads them without quotes.
    pub(super) folds_names: bool,
    pub(super) insert_mode: InsertMode,
    pub(super) key_mode: KeyMode,
    pub(super) key_fields: Vec<String>,
    pub(super) deletes: bool,
    /// `None` if the configuration does not say whether the table is a copy or an archive.
    pub(super) truncates: Option<bool>,
    pub(super) creates_tables: bool,
    pub(super) adds_columns: bool,
    /// Whether records are applied as a replica would. `None` means that change events are.
    pub(super) replicates: Option<bool>,
    /// Each item is `FIELD` or `TOPIC:FIELD`.
    included: Vec<String>,
    excluded: Vec<String>,
}

impl Options {
    pub(super) fn new(class: Class, config: &Config) -> Options {
        let choice = |name| config.text(class.setting(name)).to_lowercase();
        let list = |name| Vec::from_iter(config.list(class.setting(name)).into_iter().map(String::from));
        let is_confluent = class == Class::Confluent;
        let evolves =
            |name| if is_confluent { config.flag(name) } else { config.is("schema.evolution", "basic") };
        // `table.name.format` has a default, and Debezium has renamed it.
        let format = config.get("table.name.format").filter(|format| *format != "${topic}");
        let renamed = config.get("collection.name.format").filter(|_| !is_confluent);
        let mut options = Options {
            class,
            table_format: format.or(renamed).unwrap_or("${topic}").into(),
            folds_names: match is_confluent {
                true => config.is("quote.sql.identifiers", "never"),
                false => !config.flag("quote.identifiers"),
            },
            insert_mode: match &*choice("insert.mode") {
                "insert" => InsertMode::Insert,
                "update" => InsertMode::Update,
                _ => InsertMode::Upsert,
            },
            key_mode: match &*choice("primary.key.mode") {
                "record_value" => KeyMode::RecordValue,
                "record_header" => KeyMode::RecordHeader,
                "kafka" => KeyMode::Kafka,
                "none" => KeyMode::None,
                _ => KeyMode::RecordKey,
            },
            key_fields: list("primary.key.fields"),
            deletes: config.flag("delete.enabled"),
            truncates: config.get("truncate.enabled").map(|_| config.flag("truncate.enabled")),
            creates_tables: evolves("auto.create"),
            adds_columns: evolves("auto.evolve"),
            replicates: match &*choice("target.triggers") {
                "fire" => Some(false),
                "skip" => Some(true),
                _ => crate::headers::transforms(config)
                    .any(|class| class == "ExtractNewRecordState")
                    .then_some(true),
            },
            included: list("field.include.list"),
            excluded: list("field.exclude.list"),
        };
        options.truncates = options.truncates.or((options.keeps_copy() && options.deletes).then_some(true));
        options
    }

    /// Whether a table has one row for each key of its topic, and so can equal a source.
    pub(super) fn keeps_copy(&self) -> bool {
        self.insert_mode == InsertMode::Upsert
            && matches!(self.key_mode, KeyMode::RecordKey | KeyMode::RecordValue)
    }

    /// Whether a field that is not part of the key is written.
    pub(super) fn writes(&self, topic: &str, field: &str) -> bool {
        fn for_topic<'a>(list: &'a [String], topic: &'a str) -> impl Iterator<Item = &'a str> {
            list.iter().filter_map(move |item| match item.split_once(':') {
                Some((own, field)) => (own == topic).then_some(field),
                None => Some(&**item),
            })
        }
        let mut included = for_topic(&self.included, topic).peekable();
        (included.peek().is_none() || included.any(|own| own == field))
            && for_topic(&self.excluded, topic).all(|own| own != field)
    }
}
