//! The page of settings says what the code does.

use std::{fmt::Write as _, fs, path::Path};

use ottla_core::config::{
    BrokerConfig, Check, HONOURED, OTTLA_BROKER, OTTLA_TOPIC, Setting, TOPIC_NOT_HONOURED, broker_setting,
    changes_at_run_time, kafka,
};

/// Set to write the page anew.
const WRITE: &str = "WRITE_SETTINGS";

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

fn row(page: &mut String, setting: &Setting, default: &str, is_broker: bool) {
    let default = if default.is_empty() { String::new() } else { format!("`{default}`") };
    let changes = if is_broker && changes_at_run_time(setting.name) { ", at run time" } else { "" };
    let kind = format!("{:?}", setting.kind).to_lowercase();
    let values = [kind, setting.unit().unwrap_or_default().into(), allowed(setting)]
        .into_iter()
        .filter(|part| !part.is_empty())
        .collect::<Vec<_>>()
        .join(", ");
    let effect = setting.effect().unwrap_or_else(|| panic!("effects.txt lacks {}", setting.name));
    writeln!(page, "| `{}` | {default} | {values}{changes} | {effect} |", setting.name)
        .expect("a string takes it");
}

fn page() -> String {
    let mut page = format!(
        "# Settings\n\n`{WRITE}=1 cargo test --workspace --test settings` makes this page from `core/src/config`. Kafka's other \
         settings are accepted\nand named in a warning, but for those that would protect the cluster: with them Ottla does not start.\n\n\
         ## Of a broker\n\nA broker reads them when it starts. Those with 'at run time' also change while it runs:\n\
         [operations.md](../operations/running.md#change-settings) says how.\n\n| setting | default | values | effect |\n|---|---|---|---|\n"
    );
    let config = BrokerConfig::default();
    let honoured = HONOURED.iter().map(|name| broker_setting(name).expect("the table has it"));
    let mut all: Vec<&Setting> = honoured.chain(OTTLA_BROKER).collect();
    all.sort_by_key(|setting| setting.name);
    // `log.dirs` has a default of Ottla's, which comes first.
    let default = |name| config.get(name).filter(|_| name != "log.dir").unwrap_or_default();
    all.iter().for_each(|setting| row(&mut page, setting, default(setting.name), true));
    page.push_str(
        "\n## Of a topic\n\nThey change while the topic is used. The broker's setting gives the default where there is one;\nfor `min.insync.replicas` that of the controllers does.\n\n\
         | setting | default | values | effect |\n|---|---|---|---|\n",
    );
    let has_effect = |setting: &&Setting| !TOPIC_NOT_HONOURED.contains(&setting.name);
    let mut all: Vec<&Setting> = kafka::TOPIC.iter().chain(OTTLA_TOPIC).filter(has_effect).collect();
    all.sort_by_key(|setting| setting.name);
    all.iter().for_each(|setting| row(&mut page, setting, &config.topic_default(setting).0, false));
    page.push_str(
        "\n## Of a group\n\nOf groups of the consumer protocol. `group.consumer.min.*` and `group.consumer.max.*` bound them.\n\n\
         | setting | default | values | effect |\n|---|---|---|---|\n",
    );
    kafka::GROUP.iter().for_each(|setting| row(&mut page, setting, &config.topic_default(setting).0, false));
    page
}

#[test]
fn the_page_of_settings_is_the_codes() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("reference/configuration.md");
    if std::env::var_os(WRITE).is_some() {
        fs::write(&path, page()).expect("the directory is there");
    }
    let written = fs::read_to_string(&path).unwrap_or_default();
    assert!(written == page(), "docs/reference/configuration.md is outdated: write it with {WRITE}=1");
}
