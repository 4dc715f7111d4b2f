//! Generates the reference pages: from the table of configuration keys, and from what the program itself reports.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{
    Client, ClientConfig, TokioEnv,
    messages::{
        ApiKey,
        generated::api_versions::{ApiVersionsRequest, ApiVersionsResponse},
    },
};
use ottla_core::config::{
    BrokerConfig, Check, Setting, changes_at_run_time,
    keys::{Key, Scope},
};
use ottla_harness::{
    broker, get,
    manual::{assert_file, assert_generated},
    ottla, port, program, run,
};
use serde_json::Value as Json;

const FIRST_KEYS: [&str; 10] = [
    "node.id",
    "log.dirs",
    "listeners",
    "advertised.listeners",
    "controller.quorum.bootstrap.servers",
    "default.replication.factor",
    "min.insync.replicas",
    "log.flush.interval.messages",
    "log.retention.hours",
    "auto.create.topics.enable",
];

fn allowed(setting: &Setting) -> String {
    match setting.check {
        Check::Any => String::new(),
        Check::AtLeast(least) => format!("{least} or more"),
        Check::Between(least, most) => format!("{least} to {most}"),
        Check::OneOf(names) => names.join(" or "),
        Check::SomeOf(names) => format!("some of {}", names.join(", ")),
        Check::Level => "1 to 9, or -1".to_owned(),
        Check::Age => "1 or more, or -1".to_owned(),
    }
}

fn table<'a>(scope: Scope, keys: impl Iterator<Item = &'a Key>) -> String {
    let config = BrokerConfig::default();
    let row = |Key { setting, effect, .. }: &Key| {
        let default = match scope {
            // The default of `log.dirs` comes first.
            Scope::Broker => {
                config.get(setting.name).filter(|_| setting.name != "log.dir").unwrap_or_default().to_owned()
            }
            _ => config.topic_default(setting).0,
        };
        let default = if default.is_empty() { default } else { format!("`{default}`") };
        let dynamic =
            if scope == Scope::Broker && changes_at_run_time(setting.name) { "dynamic" } else { "" };
        let values = [
            &format!("{:?}", setting.kind).to_lowercase(),
            setting.unit().unwrap_or_default(),
            &allowed(setting),
            dynamic,
        ];
        let values: Vec<&str> = values.into_iter().filter(|part| !part.is_empty()).collect();
        Some(format!("| `{}` | {default} | {} | {} |\n", setting.name, values.join(", "), effect.as_ref()?.1))
    };
    format!(
        "| key | default | values | description |\n|---|---|---|---|\n{}",
        keys.filter_map(row).collect::<String>()
    )
}

#[test]
fn configuration() {
    let mut page = String::from(
        "# Configuration\n\nOttla uses Kafka's configuration keys. This page lists those that have an effect. Kafka's other keys are \
         accepted\nand named in a warning. A security setting that Ottla cannot enforce stops the start.\n\n\
         `ottla cluster config` and `ottla topic config NAME` show the values in force.\n\n## The ten that matter first\n\n",
    );
    page += &table(Scope::Broker, FIRST_KEYS.iter().map(|name| Scope::Broker.key(name).expect(name)));
    for (scope, about) in [
        (
            Scope::Broker,
            "A node reads these when it starts. Those marked *dynamic* can also be [changed at run time](../operations/running.md#change-settings).",
        ),
        (
            Scope::Topic,
            "All can be changed at run time. The matching broker key gives the default; for `min.insync.replicas`, the controllers' does.",
        ),
        (
            Scope::Group,
            "These apply to groups of the consumer protocol, share groups and streams groups, within the bounds that the broker sets, such as `group.consumer.min.*` and `group.streams.max.*`.",
        ),
    ] {
        page += &format!("\n## {scope:?} keys\n\n{about}\n");
        let subject_of = |key: &Key| key.effect.map(|(subject, _)| subject);
        for subject in scope.keys().filter_map(subject_of).collect::<BTreeSet<_>>() {
            let mut keys: Vec<&Key> = scope.keys().filter(|key| subject_of(key) == Some(subject)).collect();
            keys.sort_by_key(|key| key.setting.name);
            page += &format!("\n### {subject:?}\n\n{}", table(scope, keys.into_iter()));
        }
    }
    assert_generated("configuration.md", &page);
}

/// A packaged chart cannot refer to files outside its directory, so it has copies.
#[test]
fn files_of_the_chart() {
    let alerts = run(std::process::Command::new(program()).args(["generate", "alerts"]), "");
    assert_file("broker/chart/files/alerts.yml", &format!("{}\n", alerts.trim_end()));
    let effective = Scope::Broker.keys().filter(|key| key.effect.is_some());
    let names = BTreeSet::from_iter(effective.map(|key| format!("{}\n", key.setting.name)));
    assert_file("broker/chart/files/settings.txt", &String::from_iter(names));
}

/// Options that stand only at the top of the page of commands.
const SHARED_OPTIONS: [&str; 6] =
    ["--output", "--log-format", "--bootstrap", "--profile", "--command-config", "--help"];
/// Options that most subcommands of a command have, and that stand only at the first of them.
const GROUP_OPTIONS: [(&str, &str); 2] = [("connect", "--url"), ("schema", "--registry")];

/// Adds the help of a command and of all below it. `shown` has the group options that are on the page already.
fn describe(words: &[&str], shown: &mut BTreeSet<(&str, &str)>, page: &mut String) {
    // `ottla chaos --help` is the help of another program, which may not be built.
    let arguments = if words == ["chaos"] { vec!["help", "chaos"] } else { [words, &["--help"]].concat() };
    let help = run(std::process::Command::new(program()).args(arguments).env_clear(), "");
    let (about, usage) = help.split_once("\n\nUsage:").expect("a usage");
    let mut is_shared = false;
    let own = usage.lines().filter(|line| !line.trim().is_empty()).filter(|line| {
        if !line.starts_with("        ") {
            let flag =
                line.split_whitespace().take(2).find(|word| word.starts_with("--")).unwrap_or_default();
            let of_group =
                GROUP_OPTIONS.into_iter().find(|option| words.len() > 1 && *option == (words[0], flag));
            is_shared = !words.is_empty() && SHARED_OPTIONS.contains(&flag)
                || of_group.is_some_and(|option| !shown.insert(option));
        }
        !is_shared
    });
    let (level, name) = ("#".repeat(words.len().max(1) + 1), [&["ottla"], words].concat().join(" "));
    *page += &format!(
        "\n{level} {name}\n\n{about}\n\n```text\nUsage:{}\n```\n",
        own.collect::<Vec<_>>().join("\n")
    );
    let listed =
        usage.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    for command in
        listed.filter_map(|line| line.split_whitespace().next()).filter(|command| *command != "help")
    {
        describe(&[words, &[command]].concat(), shown, page);
    }
}

#[test]
fn commands() {
    let mut page = String::from(
        "# Commands\n\nThe `--help` of every command. [The command line](../guides/command-line.md) is the introduction.\n\n\
         The options of `ottla` itself apply to all commands. `--bootstrap` defaults to `OTTLA_BOOTSTRAP` or `127.0.0.1:9092`.\n\
         The subcommands of `ottla connect` share `--url`, and those of `ottla schema` share `--registry`.\n",
    );
    describe(&[], &mut BTreeSet::new(), &mut page);
    assert_generated("commands.md", &page);
}

#[test]
fn metrics() {
    let (dir, http) = (tempfile::tempdir().unwrap(), port());
    let bucket = tempfile::tempdir().unwrap();
    let settings =
        vec![format!("ottla.http.listener=127.0.0.1:{http}"), "group.initial.rebalance.delay.ms=0".into()];
    let (_node, at) = broker(&dir, &[settings, crate::tiers::store(&bucket)].concat());
    crate::tiers::upload(at, http, "a\n");
    ottla(at, &["produce", "t", "--transaction"], "a\nb\n");
    ottla(at, &["consume", "t", "-g", "g", "-n", "1"], "");
    ottla(at, &["consume", "t", "--share", "workers"], "");
    let source_dir = tempfile::tempdir().unwrap();
    let (_source, source_at) = broker(&source_dir, &[]);
    ottla(source_at, &["produce", "linked"], "a\n");
    ottla(
        at,
        &["link", "create", "old", "--source", &format!("127.0.0.1:{source_at}"), "--topics", "linked"],
        "",
    );
    let (_, served) = get(http, "localhost", "/metrics");
    let row = |family: &str| {
        let mut lines = family.lines();
        let ((name, help), kind) = (lines.next()?.split_once(' ')?, lines.next()?.rsplit(' ').next()?);
        let pairs =
            lines.filter_map(|sample| sample.split_once('{')).flat_map(|(_, labels)| labels.split("\","));
        let labels: BTreeSet<&str> = pairs.filter_map(|pair| Some(pair.split_once('=')?.0)).collect();
        Some(format!("| `{name}` | {kind} | {} | {help} |\n", Vec::from_iter(labels).join(", ")))
    };
    let rows: BTreeSet<String> = served.split("# HELP ").filter_map(row).collect();
    let head = "# Metrics\n\nWhat a broker serves at `/metrics` once it has a topic, a group, a queue, a link and an object store. Names that start with `kafka_` are those \
                that\nKafka's dashboards query. [Monitoring](../operations/monitoring.md) says which to watch. Some appear only\n\
                when they apply: `ottla_condition`, `ottla_refused_total` and `ottla_tls_certificate_expiry_days`.\n\n\
                | metric | type | labels | description |\n|---|---|---|---|\n";
    assert_generated("metrics.md", &(head.to_owned() + &String::from_iter(rows)));
}

#[test]
fn apis() {
    let cluster = ottla_harness::cluster::Cluster::start(&[]);
    let mut rows: BTreeMap<i16, [String; 2]> = BTreeMap::new();
    for (column, at) in <[u16; 2]>::from(cluster.ports[0]).into_iter().enumerate() {
        let request =
            ApiVersionsRequest { client_software_name: "manual".into(), client_software_version: "1".into() };
        let response: ApiVersionsResponse = TokioEnv::run(1, async |env| {
            Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")))
                .call(ApiKey::ApiVersions, &request)
                .await
                .unwrap()
        });
        for api in response.api_keys {
            rows.entry(api.api_key).or_default()[column] = format!("{}–{}", api.min_version, api.max_version);
        }
    }
    let mut page = String::from(
        "# Supported APIs\n\nThe request versions that each type of listener advertises. As in Kafka 4, Produce below version 3 is \
         advertised but\nrefused. See also the [differences from Kafka](differences.md).\n\n| key | API | broker | controller |\n|---:|---|---|---|\n",
    );
    let mut missing = Vec::new();
    for key in ApiKey::ALL {
        match rows.get(&(key as i16)) {
            Some([broker, controller]) => {
                page += &format!("| {} | {} | {broker} | {controller} |\n", key as i16, key.spec().name)
            }
            None => missing.push(key.spec().name),
        }
    }
    assert_generated("apis.md", &format!("{page}\n## Not supported\n\n{}.\n", missing.join(", ")));
}

#[test]
fn connectors() {
    let site = crate::connect::Site::start();
    let ask = |class: &str| {
        serde_json::from_str::<Vec<Json>>(&site.run(&format!("connect plugins {class} -o json"))).unwrap()
    };
    let table = |settings: &[Json]| {
        let row = |setting: &Json| {
            let text = |name: &str| setting[name].as_str().unwrap_or_default().replace('|', "\\|");
            let default = match text("default_value") {
                _ if setting["required"] == true => "required".into(),
                default if default.is_empty() => default,
                default => format!("`{default}`"),
            };
            format!("| `{}` | {default} | {} |\n", text("name"), text("documentation"))
        };
        let head = if settings.is_empty() {
            "No settings.\n"
        } else {
            "| setting | default | description |\n|---|---|---|\n"
        };
        head.to_owned() + &settings.iter().map(row).collect::<String>()
    };
    let worker: Vec<_> =
        ottla_connect::WorkerConfig::settings().iter().map(ottla_connect::Setting::definition).collect();
    let mut page = format!(
        "# Connector settings\n\nThe settings of [Connect](../guides/connect.md). `ottla connect plugins CLASS` prints those of one plugin.\n\n\
         ## Worker\n\nA worker also reads the settings of a Kafka client, and those of the converters below as defaults.\n\n{}",
        table(&worker)
    );
    // Only the settings that the worker reads for a connector have a group.
    let [source, sink] = ["FileStreamSource", "FileStreamSink"]
        .map(|class| Vec::from_iter(ask(class).into_iter().filter(|setting| setting["group"].is_string())));
    for (title, own, other, is_shared) in [
        ("All connectors", &source, &sink, true),
        ("All sources", &source, &sink, false),
        ("All sinks", &sink, &source, false),
    ] {
        page += &format!(
            "\n## {title}\n\n{}",
            table(&Vec::from_iter(
                own.iter().filter(|setting| other.contains(setting) == is_shared).cloned()
            ))
        );
    }
    let mut listed: Vec<(String, Vec<Json>)> = Vec::new();
    for plugin in ask("") {
        let (class, kind) = (plugin["class"].as_str().unwrap(), plugin["type"].as_str().unwrap());
        if class.ends_with("$Key") {
            continue;
        }
        let mut settings = ask(class);
        settings.retain(|setting| !source.contains(setting) && !sink.contains(setting));
        let for_keys = if class.ends_with("$Value") { ", or `$Key` for keys" } else { "" };
        let name = class.rsplit('.').next().unwrap().trim_end_matches("$Value");
        page += &format!("\n## {name}\n\nThe {kind} `{class}`{for_keys}.");
        let has_many =
            |others: &[Json]| settings.iter().filter(|setting| others.contains(setting)).count() > 3;
        if let Some((other, others)) = listed.iter().find(|(_, others)| has_many(others)) {
            let same = settings.extract_if(.., |setting| others.contains(setting));
            let names =
                Vec::from_iter(same.map(|setting| format!("`{}`", setting["name"].as_str().unwrap())));
            page += &format!(" These are as for [{other}](#{}): {}.", other.to_lowercase(), names.join(", "));
            if settings.is_empty() {
                page += "\n";
                continue;
            }
        }
        page += &format!("\n\n{}", table(&settings));
        listed.push((name.to_owned(), settings));
    }
    assert_generated("connectors.md", &page);
}
