//! The way back from a link: a flow into its source, whose settings follow from the link.
//!
//! While the flow runs, the source's ACLs follow this cluster's, and its topics keep the timestamps that they are given. Once the
//! applications have stopped and all is copied, the flow ends, and the source gets its final offsets, settings and ACLs.

mod groups;
mod selection;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::join;
use ottla_admin::{
    links::{AccessChanges, is_changelog_of},
    mirror_status,
    operation::{Error, ErrorKind, Plan, Risk},
};
use ottla_base::{acl::Acl, collect::CollectTree, env::Env, types::Mono};
use ottla_client::{
    Client, ClientError,
    batches::Place,
    link::{
        Link,
        survey::{Survey, part},
    },
    offsets::LATEST,
};
use tokio_util::sync::CancellationToken;

use self::selection::Selection;
use crate::{
    Mirror,
    flow::{Flow, LANES},
    retention::value_of,
    settings_sync::CONFIGS_AT_ONCE,
    topics::TIMESTAMP_TYPE,
};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The applications count as stopped once the end offsets have stayed the same for this long.
const QUIET_FOR: Duration = Duration::from_secs(3);
/// How long a request is repeated, and the source's brokers may take to learn of a change.
const RETRY_FOR: Duration = Duration::from_secs(30);
const SPREADS_WITHIN: Duration = Duration::from_secs(1);

/// With these settings, a topic takes records of any age, and keeps their timestamps.
const KEEPING_TIMESTAMPS: [(&str, &str); 2] =
    [(TIMESTAMP_TYPE, "CreateTime"), ("message.timestamp.before.max.ms", "9223372036854775807")];

type Ends = BTreeMap<Place, i64>;

/// What the operator has chosen.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The link's name.
    pub link: String,
    /// It only copies, and never prepares the switch.
    pub only_follows: bool,
    /// It copies although the source gives access that this cluster does not.
    pub keeps_grants: bool,
    /// Further settings of the flow, such as `ottla.resume.topics`.
    pub settings: Vec<(String, String)>,
}

/// What the source has got back.
#[derive(Clone, Debug, Default)]
pub struct Returned {
    /// The topics.
    pub topics: Vec<String>,
    /// The groups with offsets in them.
    pub groups: Vec<String>,
    /// The streams applications. Their local state has offsets of changelogs, which mean other records in the source.
    pub stateful: Vec<String>,
    /// What is left to the operator, each as a sentence.
    pub notes: Vec<String>,
}

/// Copies a link's promoted topics back to its source.
pub struct WayBack<E: Env> {
    here: Client<E>,
    source: Client<E>,
    options: Options,
    /// The ACLs that the source may lose: the operator has agreed, or this cluster had them too during this run.
    deletable: BTreeSet<Acl>,
    /// The source's topics that are known to have the settings [`KEEPING_TIMESTAMPS`].
    keeping_timestamps: BTreeSet<String>,
}

/// Why the flow has been stopped.
enum End {
    /// Other topics return now.
    Reselect,
    /// Everything up to these offsets has been copied, and the applications have stopped.
    Ready(Ends),
}

impl<E: Env> WayBack<E> {
    /// Plans the way back from this cluster. `source` is a client of the link's source, with an administrator's rights.
    ///
    /// # Errors
    /// Nothing has been promoted, a cluster is unavailable, or the source would expose the records.
    pub async fn plan(
        here: &Client<E>,
        source: &Client<E>,
        options: Options,
    ) -> Result<Plan<WayBack<E>>, Error> {
        let (deletable, keeping_timestamps) = Default::default();
        let mut way_back =
            WayBack { here: here.clone(), source: source.clone(), options, deletable, keeping_timestamps };
        let selection = Selection::find(here, source, &way_back.options.link).await?;
        let changes = way_back.access_changes(&selection).await?;
        way_back.deletable.extend(changes.deleted.iter().cloned());
        let lines = [("create", &changes.created), ("delete", &changes.deleted)].into_iter().flat_map(
            |(verb, acls)| {
                acls.iter().map(move |acl| format!("\n  {verb}: {}", acl.to_string().escape_debug()))
            },
        );
        let lines: String = lines.collect();
        let risk = (!lines.is_empty())
            .then(|| Risk::new(format!("the source's ACLs are changed to this cluster's:{lines}\nThat changes who can use the source"), "change them"));
        let resource = format!("Link:{}", way_back.options.link);
        Ok(Plan::new(resource, async move { Ok(way_back) }).with_risks(risk))
    }

    /// Copies until the applications can switch, or until `stopping` is cancelled, which gives `None`. `waiting` is called with
    /// each reason to wait.
    ///
    /// # Errors
    /// The source would expose the records, or refuses a change. Running it again continues.
    pub async fn run(
        &mut self,
        stopping: &CancellationToken,
        waiting: &mut (dyn FnMut(&str) + Send),
    ) -> Result<Option<Returned>, Error> {
        while !stopping.is_cancelled() {
            let selection = Selection::find(&self.here, &self.source, &self.options.link).await?;
            selection.store(&self.here).await?;
            self.keep_source_safe(&selection).await?;
            self.here.env().sleep(SPREADS_WITHIN).await;
            let config = selection.config(&self.here, &self.source, &self.options.settings)?;
            let (mirror, running) =
                (Mirror::new(self.here.env(), config, &[]).map_err(Error::invalid)?, stopping.child_token());
            let flow = &mirror.flows[0];
            let watch = async {
                let end = running.run_until_cancelled(Box::pin(self.watch(flow, &selection, waiting))).await;
                running.cancel();
                end
            };
            let (copied, end) = join(Box::pin(mirror.run(&running)), watch).await;
            copied.map_err(Error::invalid)?;
            if let Some(End::Ready(ends)) = end.transpose()? {
                let latest = Selection::find(&self.here, &self.source, &self.options.link).await?;
                if latest.topics.returning != selection.topics.returning {
                    continue;
                }
                let returned = Box::pin(self.finish(flow, &latest)).await?;
                if self.here.retry_for(RETRY_FOR, || ends_of(&self.here, &selection)).await? == ends {
                    return Ok(Some(returned));
                }
                waiting("an application has written again: stop it");
            }
        }
        Ok(None)
    }

    async fn access_changes(&mut self, selection: &Selection) -> Result<AccessChanges, Error> {
        let (here, source) = (Survey::of_access(&self.here).await, Survey::of_access(&self.source).await);
        if let Some(why) = [&here, &source].iter().find_map(|survey| survey.unknown.get(part::ACLS))
            && !self.options.keeps_grants
        {
            return Err(Error::new(
                ErrorKind::Unavailable,
                format!("the ACLs cannot be compared, which needs an administrator on both sides: {why}"),
            ));
        }
        self.deletable.extend(here.acls.iter().flatten().cloned());
        let names = [&selection.topics, &selection.groups];
        let changes = AccessChanges::between(
            &here,
            &source,
            names,
            selection.copies_acls,
            &selection.changed_passwords,
        );
        if changes.exposures.is_empty() || self.options.keeps_grants {
            return Ok(changes);
        }
        Err(Error::invalid(format!(
            "the source gives access that this cluster does not, since it has {}: change that there, or add --keep-grants",
            changes.exposures.join("; ")
        )))
    }

    /// Revokes what has been revoked here, and has the source's topics keep the timestamps that they are given.
    async fn keep_source_safe(&mut self, selection: &Selection) -> Result<(), Error> {
        let changes = self.access_changes(selection).await?.before_switch();
        if let Some(acl) = changes.deleted.iter().find(|acl| !self.deletable.contains(acl)) {
            return Err(Error::invalid(format!(
                "the source has got the ACL '{acl}', which this cluster lacks: create it here too, or run this again to delete it"
            )));
        }
        changes.apply(&self.source).await?;
        let unchecked =
            selection.topics.returning.iter().filter(|topic| !self.keeping_timestamps.contains(*topic));
        for (topic, settings) in timestamp_rules(&self.source, unchecked.cloned().collect()).await? {
            for (name, value) in
                KEEPING_TIMESTAMPS.into_iter().filter(|(name, _)| settings.contains_key(name))
            {
                self.source.alter_topic_config(&topic, name, Some(value)).await?;
            }
            self.keeping_timestamps.insert(topic);
        }
        Ok(())
    }

    async fn watch(
        &mut self,
        flow: &Flow<E>,
        selection: &Selection,
        waiting: &mut (dyn FnMut(&str) + Send),
    ) -> Result<End, Error> {
        let env = self.here.env().clone();
        let (mut quiet, mut failing_since) =
            (Quiet { ends: Ends::new(), since: env.now(), caught_up_at: None }, None);
        loop {
            env.sleep(LOOK_EVERY).await;
            let round = async {
                let now = Selection::find(&self.here, &self.source, &self.options.link).await?;
                if now.topics.returning != selection.topics.returning {
                    return Ok(Ok(End::Reselect));
                }
                self.keep_source_safe(&now).await?;
                if self.options.only_follows {
                    return Ok(Err(None));
                }
                let obstacle = self.obstacle(flow, &now, &mut quiet).await?;
                Ok::<_, Error>(
                    obstacle.map_or_else(|| Ok(End::Ready(quiet.ends.clone())), |why| Err(Some(why))),
                )
            };
            match round.await {
                Ok(Ok(end)) => return Ok(end),
                Ok(Err(why)) => {
                    failing_since = None;
                    why.inspect(|why| waiting(why));
                }
                // A broker may be restarting. Without the ACLs, the copying must not go on for long.
                Err(error)
                    if env.now().since(*failing_since.get_or_insert(env.now())) < RETRY_FOR
                        && error.kind != ErrorKind::Invalid =>
                {
                    waiting(&error.to_string())
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Why the applications cannot switch yet.
    async fn obstacle(
        &self,
        flow: &Flow<E>,
        selection: &Selection,
        quiet: &mut Quiet,
    ) -> Result<Option<String>, Error> {
        let (now, ends) = (self.here.env().now(), ends_of(&self.here, selection).await?);
        let is_first = quiet.ends.is_empty();
        let changed = ends
            .iter()
            .find(|(place, end)| quiet.ends.get(place) != Some(end))
            .map(|(place, _)| place.clone());
        quiet.ends = ends;
        let groups = Survey::of_groups(&self.here, false).await;
        let why = match (changed, groups.unknown.get(part::GROUPS)) {
            (Some(_), _) if is_first => Some("the last records are being copied".into()),
            (Some((topic, index)), _) => {
                Some(format!("{topic}-{index} still receives records: stop its producers"))
            }
            (_, Some(why)) => Some(format!("the groups cannot be listed: {why}")),
            _ => groups::unfinished(&self.here, selection, &groups).await?,
        };
        let places = Vec::from_iter(quiet.ends.keys().cloned());
        let stable = self.here.find_offsets(&places, LATEST, true).await;
        let open = quiet.ends.iter().zip(stable).find(|((_, end), stable)| stable.as_ref().ok() != Some(end));
        let why = why.or(open.map(|(((topic, index), _), _)| {
            format!(
                "{topic}-{index} has an open transaction: let its producer end it, or wait for its timeout"
            )
        }));
        if why.is_some() {
            (quiet.since, quiet.caught_up_at) = (now, None);
            return Ok(why);
        }
        let lanes = flow.lanes.lock().clone();
        let problem =
            flow.problems().into_iter().chain(lanes.values().flat_map(|lane| lane.problems.clone())).next();
        let has_caught_up = lanes.values().map(|lane| lane.partitions).sum::<usize>() == places.len()
            && lanes
                .values()
                .all(|lane| lane.is_known && lane.lag_records == 0 && lane.at > quiet.since + QUIET_FOR);
        quiet.caught_up_at = has_caught_up.then(|| quiet.caught_up_at.unwrap_or(now));
        Ok(match quiet.caught_up_at {
            _ if problem.is_some() => problem,
            _ if (1..LANES as usize).contains(&lanes.len()) => {
                Some("another `ottla link reverse` or mirror copies too: stop it".into())
            }
            Some(at) if *flow.translated_at.lock() > Some(at) => None,
            _ => Some("the last records are being copied".into()),
        })
    }

    /// Prepares the source for the applications. The flow has stopped.
    async fn finish(&mut self, flow: &Flow<E>, selection: &Selection) -> Result<Returned, Error> {
        let (groups, mut notes) = groups::place_exactly(flow, selection).await?;
        notes.extend(selection.notes.iter().cloned());
        // The flow may have stopped before it saw the last change of a setting.
        notes.extend(crate::settings_sync::copy_configs(flow).await);
        self.keeping_timestamps.clear();
        let topics = Vec::from_iter(selection.topics.returning.iter().cloned());
        for (topic, settings) in timestamp_rules(&self.here, topics.clone()).await? {
            for (name, value) in settings {
                self.source.alter_topic_config(&topic, name, Some(&value)).await?;
            }
        }
        notes.extend(groups::copy_settings(flow, &groups).await);
        // From now on, the source's new records are no late writes.
        Link::new(self.here.clone(), &self.options.link).note_switched_back(&topics.join(",")).await?;
        let mut changes = self.access_changes(selection).await?;
        let kept = changes.deleted.extract_if(.., |acl| !self.deletable.contains(acl));
        notes.extend(kept.map(|acl| {
            format!("the source has got the ACL '{acl}' meanwhile: delete it there unless it is intended")
        }));
        changes.apply(&self.source).await?;
        notes.append(&mut changes.notes);
        // Otherwise `ottla health` would report a stopped mirror in the source.
        _ = self.source.delete_topic(&mirror_status::topic(&flow.config().source.alias)).await;
        self.here.env().sleep(SPREADS_WITHIN).await;
        let has_state = |group: &&String| topics.iter().any(|topic| is_changelog_of(group, topic));
        let stateful = groups.iter().filter(has_state).cloned().collect();
        Ok(Returned { topics, groups, stateful, notes })
    }
}

/// How long the applications have been stopped.
struct Quiet {
    ends: Ends,
    since: Mono,
    /// When the flow was first seen to have everything since then.
    caught_up_at: Option<Mono>,
}

async fn ends_of<E: Env>(client: &Client<E>, selection: &Selection) -> Result<Ends, ClientError> {
    let names = Vec::from_iter(selection.topics.returning.iter().map(String::as_str));
    let mut places = Vec::new();
    for topic in client.describe_topics(Some(&names)).await?.topics {
        places.extend(
            (0..topic.partitions.len() as i32).map(|index| (topic.name.clone().unwrap_or_default(), index)),
        );
    }
    client.list_offsets(&places, LATEST).await
}

/// Those of the topics that exist, each with its settings that differ from [`KEEPING_TIMESTAMPS`].
async fn timestamp_rules<E: Env>(
    client: &Client<E>,
    topics: Vec<String>,
) -> Result<Vec<(String, BTreeMap<&'static str, String>)>, ClientError> {
    let mut found = Vec::new();
    for some in topics.chunks(CONFIGS_AT_ONCE) {
        let names = Vec::from_iter(some.iter().map(String::as_str));
        for (topic, result) in some.iter().zip(client.configs_of_topics(&names).await?) {
            match result {
                Err(ClientError::Broker(ottla_client::ErrorCode::UnknownTopicOrPartition, _)) => {}
                result => {
                    let settings = result?;
                    let differing = KEEPING_TIMESTAMPS.into_iter().filter_map(|(name, keeping)| {
                        Some((name, value_of(&settings, name).filter(|value| *value != keeping)?.to_owned()))
                    });
                    found.push((topic.clone(), differing.collect_tree()));
                }
            }
        }
    }
    Ok(found)
}
