//! Copies the configuration of topics.

use std::{collections::BTreeMap, sync::atomic::Ordering, time::Duration};

use ottla_base::{
    collect::CollectTree,
    env::Env,
    topic_settings::{RETENTION, is_local, is_schema_validation},
};
use ottla_client::{
    ClientError, ErrorCode,
    messages::generated::describe_configs::response::DescribeConfigsResourceResult as Setting,
};

use crate::{
    config::{FlowConfig, Start},
    flow::Flow,
    lane::positions::{Stored, is_of_earlier_topic},
};
use crate::{
    retention::{Retention, value_of},
    shortfalls,
};

/// The most topics whose configuration one request asks for.
pub(crate) const CONFIGS_AT_ONCE: usize = 200;
/// The settings by which a copy can refuse records that its source has accepted.
const LIMITS: [&str; 3] =
    ["max.message.bytes", "message.timestamp.after.max.ms", "message.timestamp.before.max.ms"];
/// The source of a setting that a topic has itself.
const DYNAMIC_TOPIC_CONFIG: i8 = 1;

/// Runs `task` now and then while this instance leads, and reports its problems. After a failure it runs again sooner.
pub(crate) async fn while_leading<E: Env, F: Future<Output = Vec<String>>>(
    flow: &Flow<E>,
    name: &'static str,
    period: Option<Duration>,
    mut task: impl FnMut() -> F,
) {
    const WAIT: Duration = Duration::from_secs(1);
    let Some(period) = period else { return };
    loop {
        let is_due = flow.leads.load(Ordering::Relaxed) && flow.topics().is_some();
        let problems = if is_due { task().await } else { Vec::new() };
        let pause = if !is_due {
            WAIT
        } else if problems.is_empty() {
            period
        } else {
            period.min(3 * WAIT)
        };
        flow.report(name, problems);
        flow.env().sleep(pause).await;
    }
}

fn settings(flow: &FlowConfig, all: &[Setting], with_defaults: bool) -> BTreeMap<String, String> {
    let is_copied = |setting: &&Setting| {
        // A link has left these alone, so the way back from it does too.
        let is_left_alone = flow.start == Start::TargetEnd && is_local(&setting.name);
        (with_defaults || setting.config_source == DYNAMIC_TOPIC_CONFIG)
            && !setting.read_only
            && !is_schema_validation(&setting.name)
            && !is_left_alone
            && !flow.excluded_configs.matches(&setting.name)
    };
    all.iter()
        .filter(is_copied)
        .filter_map(|setting| Some((setting.name.to_string(), setting.value.as_ref()?.to_string())))
        .collect_tree()
}

/// The settings that the copy of a topic gets.
pub(crate) fn copied_configs(flow: &FlowConfig, source: &[Setting]) -> BTreeMap<String, String> {
    settings(flow, source, flow.copies_defaults)
}

pub(crate) async fn copy_configs<E: Env>(flow: &Flow<E>) -> Vec<String> {
    let (topics, mut problems) = (flow.topics().unwrap_or_default(), Vec::new());
    // Of several flows into one topic, only the first configures it.
    let own: Vec<_> =
        topics.iter().filter(|(name, _)| flow.others_into(name).all(|other| flow.index < other)).collect();
    let mut stored = None;
    for chunk in own.chunks(CONFIGS_AT_ONCE) {
        let (names, copies): (Vec<&str>, Vec<&str>) =
            chunk.iter().map(|(name, topic)| (&***name, &*topic.target)).unzip();
        let (sources, targets) =
            match (flow.source.configs_of_topics(&names).await, flow.target.configs_of_topics(&copies).await)
            {
                (Ok(sources), Ok(targets)) => (sources, targets),
                (Err(e), _) => return vec![flow.at_source(&e)],
                (_, Err(e)) => return vec![flow.at_target(&e)],
            };
        for ((name, copy), (source, target)) in
            names.into_iter().zip(copies).zip(sources.into_iter().zip(targets))
        {
            let copied = match (source, target) {
                (Ok(source), Ok(target)) => {
                    copy_config(flow, [name, copy], &source, &target, &mut stored).await.map(drop)
                }
                (Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)), _) => Ok(()),
                (Err(e), _) => Err(flow.at_source(&e)),
                (_, Err(e)) => Err(flow.at_target(&e)),
            };
            problems.extend(copied.err().map(|why| {
                format!("the configuration of {copy} is not copied: {why}. See config.properties.exclude")
            }));
        }
    }
    problems
}

/// Adds the source's inherited settings that the copy needs to keep all that the source keeps.
async fn add_inherited<E: Env>(
    flow: &Flow<E>,
    source: &Retention,
    shorter: &[&str],
    present: &BTreeMap<String, String>,
    wanted: &mut BTreeMap<String, String>,
) {
    let config = flow.config();
    for name in RETENTION
        .into_iter()
        .filter(|name| config.extends_retention && !config.excluded_configs.matches(name))
    {
        let Some(value) = source.get(name).filter(|_| !wanted.contains_key(name)) else { continue };
        let is_needed = match present.get(name) {
            None => shorter.contains(&name),
            Some(own) if own == value || name == "cleanup.policy" => true,
            // The copy's own value goes. The topic of the positions shows the default that would take its
            // place.
            Some(_) => {
                let mut defaults =
                    flow.target.topic_configs(&config.positions_topic).await.unwrap_or_default();
                defaults.retain(|setting| setting.config_source != DYNAMIC_TOPIC_CONFIG);
                Retention::of(&defaults).limit(name) < source.limit(name)
            }
        };
        wanted.extend(is_needed.then(|| (name.into(), value.into())));
    }
}

/// Returns the settings by which the copy still keeps less than its source.
pub(crate) async fn copy_config<E: Env>(
    flow: &Flow<E>,
    [topic, copy]: [&str; 2],
    source: &[Setting],
    target: &[Setting],
    stored: &mut Option<Stored<E>>,
) -> Result<Vec<&'static str>, String> {
    let mut wanted = copied_configs(flow.config(), source);
    let present = settings(flow.config(), target, false);
    let [original, own] = [source, target].map(Retention::of);
    let shorter = own.shorter_than(&original);
    add_inherited(flow, &original, &shorter, &present, &mut wanted).await;
    // A link has set values that the target's topic only inherits.
    let is_way_back = flow.config().start == Start::TargetEnd;
    let has = |all: &[Setting], name: &str, value: &str| is_way_back && value_of(all, name) == Some(value);
    let set = wanted
        .iter()
        .filter(|(name, value)| present.get(*name) != Some(value) && !has(target, name, value))
        .map(|(name, value)| (&**name, Some(&**value)));
    // A setting that the source does not know is the target's own affair. So is a raised limit, because the source may inherit
    // a higher one.
    let is_reset = |name: &&String| {
        !LIMITS.contains(&name.as_str())
            && !has(source, name, &present[*name])
            && !wanted.contains_key(*name)
            && source.iter().any(|setting| *setting.name == ***name)
    };
    let changes: Vec<_> = set.chain(present.keys().filter(is_reset).map(|name| (&**name, None))).collect();
    // The copy of a topic that was created again may be the last replica of the old records. Its lanes report it.
    let may_delete = changes.iter().any(|(name, _)| name.contains("retention") || *name == "cleanup.policy");
    if changes.is_empty() || may_delete && Box::pin(is_of_earlier_topic(flow, stored, topic)).await? {
        return Ok(shorter);
    }
    let (extended, left): (Vec<_>, Vec<_>) =
        shorter.into_iter().partition(|name| changes.iter().any(|(changed, _)| changed == name));
    let next = stored.as_ref().map(|stored| stored.next_offsets(topic)).unwrap_or_default();
    // Afterwards nothing would show that the settings have differed, so this is stored first.

    if let Some(setting) =
        extended.iter().find(|name| name.starts_with("retention.") || **name == "cleanup.policy")
    {
        let was_compacted = *setting == "cleanup.policy" && own.compacts() && !original.compacts();
        let check = || Box::pin(shortfalls::check(flow, [topic, copy], setting, was_compacted, &next));
        flow.target
            .retry_for(crate::flow::GRACE, check)
            .await
            .map_err(|e| format!("it cannot be compared with its source: {e}"))?;
    }
    flow.target.alter_topic_configs(copy, &changes).await.map_err(|e| flow.at_target(&e))?;
    Ok(left)
}
