//! Makes linked topics writable.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{env::Env, errors::ErrorCode};
use ottla_net::messages::generated::alter_link::{AlterLinkRequest, request::LinkTopic};

use super::{
    Link, Operation, State,
    settings::{Settings, TOPICS},
};
use crate::{ClientError, batches::Place};

/// The source counts as quiet if its end offsets stay the same for this long.
const QUIET_FOR: Duration = Duration::from_secs(1);
/// So many of the longest names fit into a list of topics.
const TOPICS_AT_ONCE: usize = 100;

type Ends = BTreeMap<Place, i64>;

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
        mut waiting: impl FnMut(&str),
    ) -> Result<i32, ClientError> {
        let env = self.client.env();
        let (deadline, mut ends) = (env.now() + within.max(2 * QUIET_FOR), Ends::new());
        // The first round only notes the source's end offsets.
        let mut is_first = true;
        let groups = loop {
            let why = match self.check_ready(topics, &mut ends).await.unwrap_or_else(|e| Err(e.to_string())) {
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
        self.promote_now(topics).await?;
        // The promotion has succeeded, also if the source is shut down right now.
        match self
            .source_ends(topics)
            .await
            .unwrap_or_default()
            .into_iter()
            .find(|(place, end)| ends.get(place) != Some(end))
        {
            Some(((topic, index), _)) => Err(ClientError::Broker(
                ErrorCode::InvalidRequest,
                format!(
                    "the topics are promoted, but {topic}-{index} has received more records at the source meanwhile, which may be missing here: stop its producers"
                ),
            )),
            None => Ok(groups),
        }
    }

    /// Makes topics writable with the records that they have. Their open transactions are aborted.
    ///
    /// # Errors
    /// A topic does not belong to the link, or there is no controller.
    pub async fn promote_now(&self, topics: &[String]) -> Result<(), ClientError> {
        let named = topics.iter().map(|name| LinkTopic { name: name.as_str().into(), ..Default::default() });
        self.send(&AlterLinkRequest { topics: named.collect(), ..Operation::Promote.request(&self.name) })
            .await
    }

    async fn source_ends(&self, topics: &[String]) -> Result<Ends, ClientError> {
        let mut ends = Ends::new();
        for chunk in topics.chunks(TOPICS_AT_ONCE) {
            for topic in
                self.source_topics(&Settings::from([(TOPICS.into(), chunk.join(",").into())])).await?
            {
                ends.extend(
                    (0..).zip(topic.end_offsets).map(|(index, end)| ((topic.name.clone(), index), end)),
                );
            }
        }
        Ok(ends)
    }

    /// Returns the number of groups, or why a promotion would lose something now.
    /// `ends` has the source's end offsets at the previous call.
    async fn check_ready(
        &self,
        topics: &[String],
        ends: &mut Ends,
    ) -> Result<Result<i32, String>, ClientError> {
        let before = std::mem::replace(ends, self.source_ends(topics).await?);
        if let Some(((topic, index), _)) = ends.iter().find(|(place, end)| before.get(place) != Some(end)) {
            return Ok(Err(format!(
                "{topic}-{index} still receives records at the source: stop its producers"
            )));
        }
        let status = self.status().await?;
        for (place @ (topic, index), end) in &*ends {
            let why = match status.partitions.get(place) {
                None => "it has not been created here yet".into(),
                Some(partition) if State::Stalled <= State::of(partition) => partition.problem.to_string(),
                Some(partition)
                    if partition.end_offset != *end || State::of(partition) != State::Following =>
                {
                    format!("it ends at offset {} here, and at {end} in the source", partition.end_offset)
                }
                Some(partition) if 0 <= partition.open_since => {
                    format!(
                        "a transaction is open since offset {}: let its producer end it, or wait for its timeout",
                        partition.open_since
                    )
                }
                Some(_) => continue,
            };
            return Ok(Err(format!("{topic}-{index}: {why}")));
        }
        let status = self.describe(true).await?;
        let cause = status.problems.first().map_or("a coordinator is unavailable", String::as_str);
        Ok(status
            .copied_groups
            .ok_or_else(|| format!("the offsets of some groups have not been copied: {cause}")))
    }
}
