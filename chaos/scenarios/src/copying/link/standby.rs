//! The commands with which an operator runs a link.

use std::{cell::Cell, time::Duration};

use ottla_client::{
    ClientError, ErrorCode,
    link::{Link, LinkStatus, State, lag, settings},
    messages::generated::describe_links::response::DescribedLinkPartition,
};
use ottla_sim::SimEnv;

use crate::{
    cluster::{eventually, insist},
    copying::{
        comparison::Snapshot,
        groups, has_step,
        ledger::{SELECTED_GROUPS, TABLE},
        operator::Copier,
        pair::{Pair, Rule},
    },
    features::Features,
};

pub(in crate::copying) const NAME: &str = "standby";

pub(super) fn link_of(pair: &Pair) -> Link<SimEnv> {
    // The target has a grant of its own, which must stay.
    Link::new(pair.target.client.clone(), NAME).keeping_grants(true)
}

pub(in crate::copying) async fn create_link(pair: &Pair) -> Result<Link<SimEnv>, String> {
    let (link, copies_access) = (link_of(pair), has_step(pair.run.plan(), "access").to_string());
    let given = [
        (settings::SOURCE, pair.source.bootstrap()),
        (settings::TOPICS, pair.ledger.borrow().selection()),
        (settings::GROUPS, SELECTED_GROUPS.to_owned()),
        (settings::ACLS, copies_access.clone()),
        (settings::QUOTAS, copies_access),
    ];
    let given: settings::Settings = given.map(|(name, value)| (name.into(), value.into())).into();
    pair.note(format_args!("creates the link"));
    let create = async || match link.create(&given).await {
        Ok(_) | Err(ClientError::Broker(ErrorCode::DuplicateResource, _)) => Ok(()),
        Err(e) => {
            // Nothing that the topic still has was copied before a forced switch.
            let why = format!("creating the link: {e}");
            let may_stop = pair.ledger.borrow().may_stop.clone();
            for topic in may_stop.iter().filter(|topic| why.contains(&format!("its own topic {topic},"))) {
                pair.note(format_args!("deletes {topic}, which the link refuses"));
                pair.target.delete(topic).await?;
                pair.ledger.borrow_mut().must_stop.remove(topic);
            }
            Err(why)
        }
    };
    eventually(pair.env(), create).await?;
    Ok(link)
}

pub(in crate::copying) async fn remove_link(pair: &Pair) -> Result<(), String> {
    pair.quiet().await;
    pair.note(format_args!("removes the link"));
    let remove = || async {
        match link_of(pair).remove().await {
            Err(ClientError::Broker(ErrorCode::ResourceNotFound, _)) => Ok(()),
            removed => removed,
        }
    };
    insist(pair.env(), "removing the link", remove).await
}

#[derive(Default)]
pub(super) struct Standby {
    /// The link continues topics after a planned switch, so compaction is no reason to stop.
    pub(super) is_failing_back: Cell<bool>,
}

impl Standby {
    async fn status(&self, pair: &Pair) -> Result<LinkStatus, String> {
        link_of(pair).status().await.map_err(|e| format!("STUCK: the link has no status: {e}"))
    }

    async fn has_cause(&self, pair: &Pair, partition: &DescribedLinkPartition) -> Result<bool, String> {
        let (place, why) = ((partition.topic.to_string(), partition.index), &partition.problem);
        let (may_stop, was_trimmed) = {
            let ledger = pair.ledger.borrow();
            (ledger.may_stop.contains(&place.0), ledger.deletable.contains_key(&place))
        };
        Ok(match State::of(partition) {
            _ if may_stop => true,
            State::Overtaken => groups::misses_records(pair, &[place]).await?,
            // A new leader of the source may start earlier than its predecessor.
            State::Incomplete => was_trimmed,
            // Compaction may have removed a marker, the last copied batch, or tombstones while the partition was copied again.
            State::Diverged if place.0 == TABLE && !self.is_failing_back.get() => {
                why.contains("removed the marker") || why.contains("keys differ")
            }
            _ => false,
        })
    }

    /// Resyncs the partitions that have stopped with a cause. A stop without one ends by itself, or is a violation.
    async fn remedy(&self, pair: &Pair, status: &LinkStatus) -> Result<(), String> {
        let (link, mut decisions) = (link_of(pair), Vec::new());
        for partition in status.partitions.values().filter(|partition| State::Stalled < State::of(partition))
        {
            let DescribedLinkPartition { topic, index, problem, .. } = partition;
            if !self.has_cause(pair, partition).await? {
                return Err(pair.violation(
                    Rule::Stops,
                    format!("{topic}-{index} has stopped without a cause: {problem}"),
                ));
            }
            pair.note(format_args!("sees that {topic}-{index} has stopped: {problem}"));
            pair.ledger.borrow_mut().must_stop.remove(&**topic);
            if State::of(partition) == State::Recreated {
                pair.run.count("copies that were deleted as a remedy", 1);
                pair.target.delete(topic).await?;
                self.hurry(pair).await;
                return Err(format!("STUCK: {topic}-{index}: {problem}"));
            }
            let offset = link.resync_offset(partition).await;
            let offset = offset.map_err(|e| format!("STUCK: {topic}-{index} cannot be compared: {e}"))?;
            pair.note(format_args!("resyncs {topic}-{index} from offset {offset}"));
            decisions.push((partition.clone(), offset));
        }
        if !decisions.is_empty() {
            link.resync(&decisions).await.map_err(|e| format!("STUCK: resyncing: {e}"))?;
            pair.run.count("resyncs", 1);
            // The truncation must survive whatever strikes right after it.
            if pair.draw(2) == 0 {
                pair.crash_any(30).await;
            }
        }
        Ok(())
    }
}

impl Copier for Standby {
    const LOOK_EVERY: Duration = Duration::from_millis(400);
    /// A second read rules out a read from a leader that was just replaced.
    const OUTDATED_FOR: Duration = Self::LOOK_EVERY;

    async fn interrupt(&self, pair: &Pair, is_interrupted: bool) {
        pair.note(format_args!("{} the clusters", if is_interrupted { "separates" } else { "connects" }));
        pair.run.separate(is_interrupted);
    }

    async fn inspect(&self, pair: &Pair) -> Result<(), String> {
        let (ends, status) = (pair.source.ends(&pair.places()).await?, self.status(pair).await?);
        self.remedy(pair, &status).await?;
        if let Some(why) = status.problem() {
            return Err(format!("STUCK: the link has a problem: {why}"));
        }
        for ((topic, index), end) in ends {
            let partition = status.partitions.get(&(topic.as_str().into(), index));
            if partition
                .is_none_or(|p| (State::of(p), p.source_end_offset, lag(p)) != (State::Following, end, 0))
            {
                return Err(format!(
                    "STUCK: {topic}-{index} ends at offset {end}, and its status is {partition:?}"
                ));
            }
        }
        Ok(())
    }

    async fn shows_outage(&self, pair: &Pair, lasted: Duration) -> Result<(), String> {
        let status = self.status(pair).await?;
        let age = status.details.offsets_age.unwrap_or_default();
        let why = match status.partitions.values().find(|p| State::of(p) != State::Stalled || p.lag_ms == 0) {
            Some(partition) => format!("the status has {partition:?}"),
            None if age + Duration::from_secs(1) < lasted => {
                format!("the offsets of groups are said to be {age:?} old")
            }
            None => return Ok(()),
        };
        Err(pair.violation(Rule::Status, format!("the source has been down for {lasted:?}, but {why}")))
    }

    async fn hurry(&self, pair: &Pair) {
        if pair.run.plan().is_on("refresh") {
            _ = link_of(pair).refresh().await;
        }
    }

    /// Compares the aborted records too, and has the link verify itself.
    async fn conclude(&self, pair: &Pair) -> Result<(), String> {
        let places = Vec::from_iter(pair.places().into_iter().filter(|place| place.0 != TABLE));
        let is_equal = async || {
            let snapshot = Snapshot::of(pair, places.clone(), false).await?;
            snapshot
                .compare(pair)
                .map_err(|why| pair.violation(Rule::Complete, format!("with aborted records, {why}")))
        };
        if pair.run.plan().is_on("transactions") {
            pair.within(10, is_equal).await?;
        }
        let link = link_of(pair);
        for (topic, index) in pair.places().into_iter().filter(|_| pair.run.plan().is_on("verify")) {
            let place = (topic.as_str().into(), index);
            let verified = insist(pair.env(), "verifying", || link.verify(&place)).await?;
            if verified.differs_at.is_some() || verified.digests[0] != verified.digests[1] {
                return Err(format!(
                    "LINK-9: {topic}-{index} is equal on both sides, but the result is {verified:?}"
                ));
            }
        }
        Ok(())
    }
}
