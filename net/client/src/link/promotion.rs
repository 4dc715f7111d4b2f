//! Makes linked topics writable.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_base::{
    collect::{CollectTree, FromItems},
    env::Env,
    errors::ErrorCode,
};
use ottla_net::messages::generated::alter_link::{AlterLinkRequest, request::LinkTopic};

use super::{
    Link, LinkStatus, Operation, State,
    settings::{FORCED, PARTIAL, Settings, TOPICS},
};
use crate::{ClientError, batches::Place};

/// The source counts as quiet if its end offsets stay the same for this long.
const QUIET_FOR: Duration = Duration::from_secs(1);
/// So many of the longest names fit into a list of topics.
const TOPICS_AT_ONCE: usize = 100;

type Ends = BTreeMap<Place, i64>;

/// A further condition of a promotion. It is asked before the last offsets of groups are copied, and returns why to wait.
pub type Check = dyn Fn() -> futures_util::future::BoxFuture<'static, Option<String>> + Send + Sync;

/// What a planned promotion has covered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Promotion {
    /// The topics that it has made writable.
    pub topics: Vec<String>,
    /// How many groups the source has shown.
    pub groups: i32,
}

fn names<'a>(places: impl Iterator<Item = &'a Place>) -> Vec<String> {
    Vec::from_iter(places.map(|(topic, _)| topic.to_string()).collect_tree::<BTreeSet<_>>())
}

impl<E: Env> Link<E> {
    /// Waits until the source's producers have stopped and these topics have all records and group offsets, then makes them
    /// writable. `waiting` is told what the call waits for. Returns how many groups the source has shown.
    ///
    /// # Errors
    /// That did not happen `within` the time, so nothing was promoted. Or the source received more records during the
    /// promotion, which the message then says.
    pub async fn promote(
        &self,
        topics: &[String],
        within: Duration,
        waiting: impl FnMut(&str),
    ) -> Result<i32, ClientError> {
        Ok(self.promote_when(Some(topics), within, None, waiting).await?.groups)
    }

    /// Works like [`promote`](Self::promote) for every topic that follows, and every topic of the source that the link selects.
    /// It waits for those that are yet to be created here.
    ///
    /// # Errors
    /// Fails like `promote`, also if a selected topic cannot follow.
    pub async fn promote_all(
        &self,
        within: Duration,
        waiting: impl FnMut(&str),
    ) -> Result<Promotion, ClientError> {
        self.promote_when(None, within, None, waiting).await
    }

    /// Whether the source is known to have a selected topic that has not been promoted.
    pub async fn has_more_topics(&self) -> bool {
        self.selected_ends(&Settings::new()).await.is_ok_and(|ends| !ends.is_empty())
    }

    /// Works like [`promote`](Self::promote), or without `only` like [`promote_all`](Self::promote_all), and also waits for `check`.
    ///
    /// # Errors
    /// Fails like those.
    pub async fn promote_when(
        &self,
        only: Option<&[String]>,
        within: Duration,
        check: Option<&Check>,
        mut waiting: impl FnMut(&str),
    ) -> Result<Promotion, ClientError> {
        let env = self.client.env();
        let (deadline, mut ends) = (env.now() + within.max(2 * QUIET_FOR), None);
        // The first round only notes the source's end offsets.
        let mut is_first = true;
        let groups = loop {
            let why =
                match self.check_ready(only, check, &mut ends).await.unwrap_or_else(|e| Err(e.to_string())) {
                    Ok(groups) => break groups,
                    Err(why) => why,
                };
            if !std::mem::take(&mut is_first) {
                if deadline < env.now() {
                    return Err(ClientError::Misuse(format!(
                        "nothing was promoted: {why}. To promote the topics as they are, use --force"
                    )));
                }
                waiting(&why);
            }
            env.sleep(QUIET_FOR).await;
        };
        if !self.keeps_grants
            && let [first, more @ ..] = &self.status().await?.details.revived[..]
        {
            let more = if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
            return Err(ClientError::Misuse(format!(
                "nothing was promoted: this cluster has access that the source lacks, namely {first}{more}: revoke it here too, \
                 or add --keep-grants"
            )));
        }
        let ends = ends.unwrap_or_default();
        let topics = names(ends.keys());
        // A topic that appears at the last moment must not be left behind, so the link looks on until that is ruled out.
        self.send_promotion(&topics, &ends, &[PARTIAL]).await?;
        // The promotion has succeeded, also if the source is shut down right now.
        let mut now = self.ends_of(&topics).await.unwrap_or_default();
        if only.is_none() {
            now.extend(self.selected_ends(&Settings::new()).await.unwrap_or_default());
        }
        let why = match now.iter().find(|(place, end)| ends.get(place) != Some(end)) {
            Some(((topic, _), _)) if !topics.iter().any(|known| **known == **topic) => {
                format!("{topic} has been created at the source meanwhile: run the promotion again")
            }
            Some(((topic, index), _)) => format!(
                "{topic}-{index} has received more records at the source meanwhile, which may be missing here: stop its producers"
            ),
            None => {
                if only.is_none() {
                    self.send_promotion(&[], &ends, &[]).await?;
                }
                return Ok(Promotion { topics, groups });
            }
        };
        Err(ClientError::Broker(ErrorCode::InvalidRequest, format!("the topics are promoted, but {why}")))
    }

    /// Makes topics writable with the records that they have. Their open transactions are aborted.
    ///
    /// # Errors
    /// A topic does not belong to the link, or there is no controller.
    pub async fn promote_now(&self, topics: &[String]) -> Result<(), ClientError> {
        let status = self.status().await.unwrap_or_default();
        let is_known = |state| matches!(state, State::Following | State::Stalled | State::Overtaken);
        let copied =
            status.partitions.iter().filter(|(_, p)| 0 <= p.source_end_offset && is_known(State::of(p)));
        let ends = copied.map(|(place, partition)| (place.clone(), partition.end_offset)).collect_tree();
        // A selected topic that cannot follow must still be reported afterwards.
        let hides_problem = status.problems.iter().any(|why| why.contains("--topics"));
        self.send_promotion(topics, &ends, if hides_problem { &[FORCED, PARTIAL] } else { &[FORCED] }).await
    }

    /// `ends` has the offsets below which partitions are known to have the source's records.
    async fn send_promotion(
        &self,
        topics: &[String],
        ends: &Ends,
        flags: &[&str],
    ) -> Result<(), ClientError> {
        let topic = |name: &String| {
            let mut end_offsets = Vec::new();
            for ((_, index), end) in ends.range((name.as_str().into(), 0)..=(name.as_str().into(), i32::MAX))
            {
                end_offsets.resize(*index as usize, -1);
                end_offsets.push(*end);
            }
            LinkTopic { name: name.as_str().into(), end_offsets, ..Default::default() }
        };
        let settings = Settings::from_items(flags.iter().map(|flag| ((*flag).into(), "true".into())));
        let request = self.with_settings(Operation::Promote, &settings);
        self.send(&AlterLinkRequest { topics: topics.iter().map(topic).collect(), ..request }).await
    }

    /// The source's end offsets of the topics that the link selects with these settings. Without any, the promoted topics are
    /// left out.
    async fn selected_ends(&self, settings: &Settings) -> Result<Ends, ClientError> {
        let mut ends = Ends::new();
        for topic in self.source_topics(settings).await? {
            ends.extend((0..).zip(topic.end_offsets).map(|(index, end)| ((topic.name.clone(), index), end)));
        }
        Ok(ends)
    }

    async fn ends_of(&self, topics: &[String]) -> Result<Ends, ClientError> {
        let mut ends = Ends::new();
        for chunk in topics.chunks(TOPICS_AT_ONCE) {
            ends.extend(
                self.selected_ends(&Settings::from_items([(TOPICS.into(), chunk.join(",").into())])).await?,
            );
        }
        Ok(ends)
    }

    /// The source's end offsets of all topics that a complete promotion covers.
    async fn all_ends(&self) -> Result<Ends, ClientError> {
        let (status, mut ends) = (self.status().await?, self.selected_ends(&Settings::new()).await?);
        ends.retain(|(topic, _), _| !status.promoted.contains_key(&**topic));
        let unlisted =
            names(status.partitions.keys().filter(|(topic, _)| !ends.contains_key(&(topic.clone(), 0))));
        ends.extend(self.ends_of(&unlisted).await?);
        Ok(ends)
    }

    /// Returns the number of groups, or why a promotion would lose something now.
    /// `known` has the source's end offsets at the previous call.
    async fn check_ready(
        &self,
        only: Option<&[String]>,
        check: Option<&Check>,
        known: &mut Option<Ends>,
    ) -> Result<Result<i32, String>, ClientError> {
        let ends = match only {
            Some(topics) => self.ends_of(topics).await?,
            None => self.all_ends().await?,
        };
        let before = known.replace(ends.clone()).unwrap_or_default();
        if let Some(((topic, index), _)) = ends.iter().find(|(place, end)| before.get(place) != Some(end)) {
            return Ok(Err(format!(
                "{topic}-{index} still receives records at the source: stop its producers"
            )));
        }
        let status = self.status().await?;
        if let Some(why) = ends.iter().find_map(|(place, end)| obstacle(&status, place, *end)) {
            return Ok(Err(why));
        }
        if let Some(check) = check
            && let Some(why) = check().await
        {
            return Ok(Err(why));
        }
        let status = self.refresh().await?;
        let cause = status.problems.first().map_or("a coordinator is unavailable", String::as_str);
        Ok(status.copied_groups.ok_or_else(|| format!("not all groups and ACLs have been copied: {cause}")))
    }
}

/// Why a partition cannot be promoted, if its source ends at `end`.
fn obstacle(status: &LinkStatus, place @ (topic, index): &Place, end: i64) -> Option<String> {
    let Some(partition) = status.partitions.get(place) else {
        let names_it = |why: &&String| why.split([' ', ':']).any(|word| word == &**topic);
        let cause = status.problems.iter().find(names_it).map(|why| why.trim_end_matches('.').to_owned());
        return cause.or_else(|| Some(format!("{topic}-{index}: it has not been created here yet")));
    };
    let why = match State::of(partition) {
        state if State::Starting < state => partition.problem.to_string(),
        state if partition.end_offset != end || state != State::Following => {
            format!("it ends at offset {} here, and at {end} in the source", partition.end_offset)
        }
        _ if 0 <= partition.open_since => format!(
            "a transaction is open since offset {}: let its producer end it, or wait for its timeout",
            partition.open_since
        ),
        _ => return None,
    };
    Some(format!("{topic}-{index}: {why}"))
}
