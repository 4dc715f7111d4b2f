//! The settings that all connectors have.

use crate::{Config, Setting, Type, VERSION, WorkerConfig, converters::header};

pub(crate) const CLASS: &str = "connector.class";
pub(crate) const DEAD_LETTERS: &str = "errors.deadletterqueue.topic.name";
/// The most tasks of one connector.
pub(crate) const TASKS_MAX: usize = 256;
pub(crate) const CONVERTERS: [&str; 3] = ["key.converter", "value.converter", "header.converter"];

/// The settings that the worker reads for a connector of this kind.
pub(crate) fn common_settings(is_source: bool) -> Vec<Setting> {
    let new = Setting::new;
    let low = |name, kind, documentation| new(name, kind, documentation).importance("LOW");
    let version = |name| low(name, Type::String, "Has no effect: a worker has one version of each plugin.");
    let mut all = vec![
        new("name", Type::String, "The connector's name.").required().importance("HIGH").shown_as(
            "Connector name",
            "Common",
            1,
            "MEDIUM",
        ),
        new(CLASS, Type::String, "The connector's class, with or without its package.")
            .required()
            .importance("HIGH")
            .shown_as("Connector class", "Common", 2, "LONG"),
        version("connector.plugin.version").default(VERSION).importance("MEDIUM").shown_as(
            "Connector version",
            "Common",
            3,
            "MEDIUM",
        ),
        new("tasks.max", Type::Int, "The most tasks that the connector gets.")
            .default("1")
            .at_least(1)
            .importance("HIGH")
            .shown_as("Tasks max", "Common", 4, "SHORT"),
        low("tasks.max.enforce", Type::Boolean, "Has no effect: the limit always applies.")
            .default("true")
            .shown_as("Enforce tasks max", "Common", 5, "SHORT"),
        low(CONVERTERS[0], Type::Class, "The converter of keys, instead of the worker's.").shown_as(
            "Key converter class",
            "Common",
            6,
            "SHORT",
        ),
        version("key.converter.plugin.version").shown_as("Key converter version", "Common", 7, "SHORT"),
        low(CONVERTERS[1], Type::Class, "The converter of values, instead of the worker's.").shown_as(
            "Value converter class",
            "Common",
            8,
            "SHORT",
        ),
        version("value.converter.plugin.version").shown_as("Value converter version", "Common", 9, "SHORT"),
        low(CONVERTERS[2], Type::Class, "The converter of headers, instead of the worker's.").shown_as(
            "Header converter class",
            "Common",
            10,
            "SHORT",
        ),
        version("header.converter.plugin.version").shown_as(
            "Header converter version",
            "Common",
            11,
            "SHORT",
        ),
        low("transforms", Type::List, "The aliases of the transforms, in their order.").default("").shown_as(
            "Transforms",
            "Transforms",
            12,
            "LONG",
        ),
        low("predicates", Type::List, "The aliases of the predicates.").default("").shown_as(
            "Predicates",
            "Predicates",
            13,
            "LONG",
        ),
        low(
            "config.action.reload",
            Type::String,
            "Has no effect: references are resolved each time a task starts.",
        )
        .default("restart")
        .shown_as("Reload Action", "Common", 14, "MEDIUM"),
        new(
            "errors.retry.timeout",
            Type::Long,
            "How many milliseconds a task that keeps failing still counts as RUNNING. -1 is for ever.",
        )
        .default("0")
        .at_least(-1)
        .shown_as("Retry Timeout for Errors", "Error Handling", 1, "MEDIUM"),
        new("errors.retry.delay.max.ms", Type::Long, "The longest pause before a failed task starts again.")
            .default("60000")
            .at_least(0)
            .shown_as("Maximum Delay Between Retries for Errors", "Error Handling", 2, "MEDIUM"),
        Setting::choice(
            "errors.tolerance",
            &["none", "all"],
            "Whether a bad record fails the task, or is skipped.",
        )
        .shown_as("Error Tolerance", "Error Handling", 3, "SHORT"),
        new("errors.log.enable", Type::Boolean, "Logs each skipped record.").default("false").shown_as(
            "Log Errors",
            "Error Handling",
            4,
            "SHORT",
        ),
        new("errors.log.include.messages", Type::Boolean, "Adds the start of its value to the line.")
            .default("false")
            .shown_as("Log Error Details", "Error Handling", 5, "SHORT"),
    ];
    all.extend(match is_source {
        true => vec![
            low("topic.creation.groups", Type::List, "The aliases of groups of topics that are created with their own settings.").default("").shown_as("Topic Creation Groups", "Topic Creation", 1, "LONG"),
            Setting::choice("exactly.once.support", &["requested", "required"], "Has no effect: sources are always exactly once.").shown_as("Exactly once support", "Exactly Once Support", 2, "SHORT"),
            Setting::choice("transaction.boundary", &["poll", "interval", "connector"], "Whether a transaction ends after a batch, after a time, or where the source's own transaction does.").shown_as("Transaction Boundary", "Exactly Once Support", 3, "SHORT"),
            low("transaction.boundary.interval.ms", Type::Long, "That time. The default is the worker's offset.flush.interval.ms.").at_least(0).shown_as("Transaction boundary interval", "Exactly Once Support", 4, "SHORT"),
            low("offsets.storage.topic", Type::String, "A topic for this connector's offsets, instead of the worker's.").shown_as("Offsets topic", "offsets.topic", 1, "LONG"),
        ],
        false => vec![
            new("topics", Type::List, "The topics to read.").default("").importance("HIGH").shown_as("Topics", "Common", 4, "LONG"),
            new("topics.regex", Type::String, "What the whole names of the topics to read match.").default("").pattern().importance("HIGH").shown_as("Topics regex", "Common", 4, "LONG"),
        ],
    });
    all.extend([
        new(DEAD_LETTERS, Type::String, "The topic for the records that errors.tolerance=all skips.")
            .default("")
            .shown_as("Dead Letter Queue Topic Name", "Error Handling", 6, "MEDIUM"),
        new(
            "errors.deadletterqueue.topic.replication.factor",
            Type::Short,
            "Its replication factor. The default is 3, or the number of brokers.",
        )
        .shown_as("Dead Letter Queue Topic Replication Factor", "Error Handling", 7, "MEDIUM"),
        new(
            "errors.deadletterqueue.context.headers.enable",
            Type::Boolean,
            "Adds the reason and the origin as headers.",
        )
        .default("true")
        .shown_as("Enable Error Context Headers", "Error Handling", 8, "MEDIUM"),
    ]);
    all
}

/// The class and the settings of the converter for `key`, `value` or `header`. A connector that names no class changes the
/// settings of the worker's.
pub(crate) fn converter_of(worker: &WorkerConfig, config: &Config, part: &str) -> (String, Config) {
    let (name, prefix) = (format!("{part}.converter"), format!("{part}.converter."));
    let default = if part == "header" { header::CLASS } else { crate::converters::JSON };
    let inherited = if config.get(&name).is_some() { Config::default() } else { worker.all.under(&prefix) };
    let settings =
        inherited.iter().chain(config.under(&prefix).iter()).chain([("converter.type", part)]).collect();
    (config.get(&name).or(worker.all.get(&name)).unwrap_or(default).into(), settings)
}
