//! MirrorMaker's properties file.

mod file;
pub(crate) mod filter;
mod flow;
pub(crate) mod policy;
mod unsupported;

use std::collections::{BTreeMap, BTreeSet};

use ottla_base::{
    collect::{CollectTree, FromItems},
    env::ReadFile,
    types::TopicName,
};

use self::file::File;
pub use self::flow::FlowConfig;
pub(crate) use self::flow::{Cluster, EXCLUDED_CONFIGS, Start};

/// Settings of MirrorMaker's workers that nothing here corresponds to, and whose absence changes no result.
const WITHOUT_MEANING: [&str; 7] = [
    "tasks.max",
    "config.storage.",
    "status.storage.",
    "offset.storage.partitions",
    "dedicated.mode.",
    "refresh.groups.",
    "config.providers",
];

/// The flows of a file.
#[derive(Debug)]
pub struct Config {
    /// The enabled flows.
    pub flows: Vec<FlowConfig>,
    /// The keys that have no effect, although they may have one in MirrorMaker.
    pub ignored: Vec<String>,
}

impl Config {
    /// Reads the settings of a file, and the key stores that they name.
    ///
    /// # Errors
    /// A sentence: a setting is invalid, no flow is enabled, or the flows would copy records in a circle.
    pub fn read(entries: &BTreeMap<String, String>, files: ReadFile<'_>) -> Result<Config, String> {
        let file = File::new(entries);
        let listed = file
            .scope([""])
            .get("clusters")
            .ok_or("clusters is missing: name them, as in `clusters = A, B`")?;
        let aliases: BTreeSet<&str> =
            listed.split(',').map(str::trim).filter(|alias| !alias.is_empty()).collect_tree();
        if let Some(alias) = aliases.iter().find(|alias| TopicName::new(alias).is_err()) {
            return Err(format!(
                "clusters: '{alias}' becomes part of topic names: use letters, digits, dashes and underscores"
            ));
        }
        for (key, value) in entries {
            check_direction(key, value, &aliases)?;
        }
        let mut flows = Vec::new();
        for (source, target) in
            aliases.iter().flat_map(|source| aliases.iter().map(move |target| (source, target)))
        {
            flows.extend(FlowConfig::read(&file, source, target, files)?);
        }
        for flow in &mut flows {
            flow.policy.aliases = aliases.iter().map(|alias| (*alias).to_owned()).collect();
        }
        let unused = file.unused();
        unused.iter().try_for_each(|key| unsupported::check(key, &entries[key], &aliases, &flows))?;
        let ignored =
            unused.into_iter().filter(|key| !WITHOUT_MEANING.iter().any(|part| key.contains(part))).collect();
        let config = Config { flows, ignored };
        config.check_flows().map(|()| config)
    }

    fn check_flows(&self) -> Result<(), String> {
        if self.flows.is_empty() {
            return Err("no flow is enabled: add a line such as `A->B.enabled = true`".into());
        }
        for flow in &self.flows {
            if flow.source.client.bootstrap == flow.target.client.bootstrap {
                return Err(format!(
                    "{}: both clusters have the same bootstrap.servers, so it would copy its own copies",
                    flow.name()
                ));
            }
            if let Some(why) = flow.topics[0].examples().find_map(|topic| self.circle(flow, &topic)) {
                return Err(why);
            }
        }
        Ok(())
    }

    /// Says why a topic would be copied for ever, if so.
    pub(crate) fn circle(&self, first: &FlowConfig, topic: &str) -> Option<String> {
        // Where all flows add the same kind of prefix, the names end every circle.
        if self.flows.iter().all(|flow| !flow.policy.is_identity && flow.policy == first.policy) {
            return None;
        }
        let mut copies = BTreeSet::from_items([(&first.target.alias, first.copy_of(topic)?)]);
        for _ in 0..2 * self.flows.len() + 2 {
            let onwards = copies.iter().flat_map(|(cluster, name)| {
                let leaving = self.flows.iter().filter(move |flow| flow.source.alias == **cluster);
                leaving.filter_map(move |flow| Some((&flow.target.alias, flow.copy_of(name)?)))
            });
            copies = onwards.collect_tree();
        }
        (!copies.is_empty()).then(|| {
            format!(
                "{}: a topic named {topic} would be copied in a loop for ever: use DefaultReplicationPolicy, or give the flows different topics",
                first.name()
            )
        })
    }
}

/// Refuses a direction that would be ignored without a word.
fn check_direction(key: &str, value: &str, aliases: &BTreeSet<&str>) -> Result<(), String> {
    if value.trim_start().starts_with("->") || key.ends_with("->") {
        return Err(format!("{key}: write a direction without spaces, as in `A->B.enabled = true`"));
    }
    let Some((source, rest)) = key.split_once("->") else { return Ok(()) };
    match aliases
        .iter()
        .find(|target| rest.starts_with(&format!("{target}.")))
        .filter(|_| aliases.contains(source))
    {
        Some(target) if *target != source => Ok(()),
        _ => Err(format!("{key}: a direction needs two different names from `clusters`")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDENTITY: &str =
        "replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy";

    fn read(lines: &str) -> Result<Config, String> {
        let text = format!(
            "clusters=A,B,C\nA.bootstrap.servers=a\nB.bootstrap.servers=b\nC.bootstrap.servers=c\n{lines}"
        );
        Config::read(&ottla_base::properties::parse_properties(&text).unwrap().into_iter().collect(), &|_| {
            Ok(Vec::new())
        })
    }

    #[test]
    fn an_excluded_topic_is_not_copied_as_heartbeats() {
        let config = read("A->B.enabled=true\ntopics.exclude=patients.*").unwrap();
        assert_eq!(config.flows[0].copy_of("patients.heartbeats"), None);
    }

    #[test]
    fn a_direction_overrides_the_common_settings() {
        let config = read("A->B.enabled=true\nB->A.enabled=true\ntopics=(?!secret).*\nA->B.topics=orders.*\ntasks.max=4\ntopcs=x").unwrap();
        let [there, back] = &config.flows[..] else { panic!("{config:?}") };
        let copies = |flow: &FlowConfig| {
            ["orders", "secret", "A.orders", "heartbeats", "A.checkpoints.internal"]
                .map(|topic| flow.copy_of(topic).unwrap_or_default())
        };
        assert_eq!(copies(there), ["A.orders", "", "", "A.heartbeats", ""]);
        assert_eq!(copies(back), ["B.orders", "", "", "B.heartbeats", ""]);
        assert_eq!(
            (there.syncs_topic(), there.source_heartbeats),
            ("mm2-offset-syncs.B.internal".into(), None)
        );
        // No flow uses C.
        assert_eq!(config.ignored, ["C.bootstrap.servers", "topcs"]);
    }

    #[test]
    fn comments_and_settings_that_change_nothing_are_accepted() {
        let lines = "A->B.enabled = true # to B\nB->A.enabled = false # later\nsource.cluster.alias=A\noffset.lag.max=5 # few\n\
                     key.converter=org.apache.kafka.connect.converters.ByteArrayConverter";
        let [flow] = &read(lines).unwrap().flows[..] else { panic!("one flow is enabled") };
        assert_eq!((flow.name(), flow.offset_lag_max), ("A->B".into(), 5));
    }

    #[test]
    fn a_copy_is_not_copied_back_although_the_names_of_clusters_contain_the_separator() {
        let lines = "clusters=us-east,us-west,eu\nus-east.bootstrap.servers=e\nus-west.bootstrap.servers=w\n\
                     us-west->us-east.enabled=true\nreplication.policy.separator=-";
        let copies = ["us-east-t", "eu-us-east-t", "us-eastern", "logs-us-east-1"]
            .map(|topic| read(lines).unwrap().flows[0].copy_of(topic));
        assert_eq!(
            copies,
            [None, None, Some("us-west-us-eastern".into()), Some("us-west-logs-us-east-1".into())]
        );
    }

    #[test]
    fn loops_and_mistakes_are_refused() {
        for (lines, why) in [
            (&*format!("A->B.enabled=true\nB->A.enabled=true\n{IDENTITY}"), "in a loop"),
            (
                &format!(
                    "A->B.enabled=true\nB->C.enabled=true\nC->A.enabled=true\nC->A.topics=a.*\n{IDENTITY}"
                ),
                "in a loop",
            ),
            (&format!("A->B.enabled=true\nB->A.enabled=true\nA->B.{IDENTITY}"), "in a loop"),
            ("A->B.enabled=true\nB.bootstrap.servers=a", "its own copies"),
            ("A -> B.enabled = true", "without spaces"),
            ("A->D.enabled=true", "two different names"),
            ("A->B.enabled=yes", "A->B.enabled: 'yes'"),
            ("A->B.enabled=true\ntopics=*", "topics: '*'"),
            ("A->B.enabled=true\nreplication.policy.class=com.example.Own", "is not supported"),
            ("A->B.enabled=true\nB.sasl.jaas.config=x", "cluster B: security.protocol"),
            ("", "no flow is enabled"),
            ("A->B.enabled=true\nsource.cluster.alias=x", "rename A to x"),
            ("A->B.enabled=true\nA->B.target.cluster.alias=x", "rename B to x"),
            ("A->B.enabled=true\nA.alias=x", "rename A to x"),
            ("A->B.enabled=true\nenabled=true", "every direction"),
            ("A->B.enabled=true\ntopics=a, b # the others", "on its own line"),
            ("A->B.enabled=true\nA->B.source.cluster.bootstrap.servers=d", "give the addresses"),
            ("A->B.enabled=true\nB.value.converter=org.apache.kafka.connect.json.JsonConverter", "unchanged"),
            ("A->B.enabled=true\nreplication.policy.prefix=x", "two replication policies"),
        ] {
            let refusal = read(lines).unwrap_err();
            assert!(refusal.contains(why), "{lines}: {refusal}");
        }
        assert!(
            read(&format!(
                "A->B.enabled=true\nB->A.enabled=true\nA->B.topics=a.*\nB->A.topics=b.*\n{IDENTITY}"
            ))
            .is_ok()
        );
    }
}
