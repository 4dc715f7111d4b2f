//! Resets the offsets of a consumer group or a share group.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{
    Client, ClientError, Env, ErrorCode, Str, Uuid, check,
    cluster_admin::Place,
    group_admin::Offsets,
    offsets::{EARLIEST, LATEST},
};
use ottla_core::collect::CollectTree;

use crate::{
    groups::{LOADED_WITHIN, kind_if_empty},
    operation::{Error, ErrorKind, Plan, Report, Risk},
    queues::{self, Queue, SHARE},
    topics::missing,
    words::{counted, partitions_that},
};

/// How long the new offsets are watched for a consumer that overwrites them.
const WATCH_FOR: Duration = Duration::from_secs(1);
const STOP_COMMITTER: &str =
    "Stop whatever commits for the group without being a member, such as a consumer that calls `assign()`";

/// Where a group is to continue.
pub enum Target {
    /// The log start offset.
    Earliest,
    /// The end of the partition.
    Latest,
    /// The first record at or after a time, in milliseconds since 1970.
    Time(i64),
    /// The same offset in each partition.
    Offset(i64),
    /// An offset for each partition.
    Listed(Offsets),
    /// So many records after the committed offset, or after the start if there is none.
    Shift(i64),
}

/// Where a partition is, and where it goes.
pub struct Reset {
    /// The partition.
    pub place: Place,
    /// The committed offset.
    pub from: Option<i64>,
    /// The new offset, which lies within the log.
    pub to: i64,
    /// The end of the partition.
    pub end: i64,
}

/// A reset, as the user asks for it.
pub struct Request {
    /// The group, which need not exist.
    pub group: String,
    /// The topics. Without any, the reset covers those in which the group has an offset.
    pub topics: Vec<String>,
    /// The partitions of each named topic. Without any, it covers all.
    pub partitions: Vec<i32>,
    /// Where the group goes. [`Target::Listed`] names its own partitions.
    pub target: Target,
    /// Whether a group that does not exist becomes a share group.
    pub wants_share: bool,
}

/// Where a group without members stands.
struct Position {
    is_share: bool,
    offsets: Offsets,
    /// A share group's unfinished records, where their number is known.
    unfinished: BTreeMap<Place, i64>,
}

async fn position<E: Env>(client: &Client<E>, group: &str, wants_share: bool) -> Result<Position, Error> {
    let mut position =
        Position { is_share: wants_share, offsets: Offsets::new(), unfinished: BTreeMap::new() };
    match kind_if_empty(client, group).await? {
        Some(SHARE) => {
            position.is_share = true;
            let queue = client.retry_for(LOADED_WITHIN, || Queue::ask(client, group)).await?;
            for partition in queue.partitions {
                position.offsets.extend(partition.start().map(|start| (partition.place.clone(), start)));
                position.unfinished.extend(partition.offset.lag.map(|lag| (partition.place.clone(), lag)));
            }
        }
        Some(kind) if wants_share => {
            return Err(Error::invalid(format!("--share: {group} is a {kind} group")));
        }
        None if wants_share => {}
        _ => position.offsets = client.retry_for(LOADED_WITHIN, || client.committed(group)).await?,
    }
    Ok(position)
}

/// The id and the partition count of each topic.
async fn layout<E: Env>(
    client: &Client<E>,
    topics: &[String],
) -> Result<BTreeMap<String, (Uuid, i32)>, Error> {
    let names: Vec<&str> = topics.iter().map(String::as_str).collect();
    let mut found = BTreeMap::new();
    for topic in client.describe_topics(Some(&names[..])).await?.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        match check(topic.error_code, topic.name.as_ref()) {
            Err(
                error @ ClientError::Broker(
                    ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException,
                    _,
                ),
            ) => return Err(Error::missing(missing(name, error))),
            checked => checked?,
        }
        found.insert(name.to_owned(), (topic.topic_id, topic.partitions.len() as i32));
    }
    Ok(found)
}

impl Request {
    fn topics(&self, committed: &Offsets) -> Result<Vec<String>, Error> {
        let of = |offsets: &Offsets| -> Vec<String> { offsets.keys().map(|place| place.0.clone()).collect() };
        let mut topics = match &self.target {
            Target::Listed(offsets) => of(offsets),
            _ if !self.topics.is_empty() => self.topics.iter().map(|topic| topic.trim().to_owned()).collect(),
            _ if self.partitions.is_empty() => of(committed),
            _ => return Err(Error::invalid("a partition needs its topic")),
        };
        if topics.is_empty() {
            return Err(Error::invalid(format!("{} has no committed offsets: specify a topic", self.group)));
        }
        topics.sort();
        topics.dedup();
        Ok(topics)
    }

    fn places(
        &self,
        committed: &Offsets,
        layout: &BTreeMap<String, (Uuid, i32)>,
    ) -> Result<Vec<Place>, Error> {
        let mut places: Vec<Place> = match &self.target {
            Target::Listed(offsets) => offsets.keys().cloned().collect(),
            // A partition without an offset has none to shift.
            Target::Shift(_) if self.topics.is_empty() => committed.keys().cloned().collect(),
            _ => {
                let mut places = Vec::new();
                for (topic, (_, count)) in layout {
                    let indexes: Vec<i32> = if self.partitions.is_empty() {
                        (0..*count).collect()
                    } else {
                        self.partitions.clone()
                    };
                    places.extend(indexes.into_iter().map(|index| (topic.clone(), index)));
                }
                places
            }
        };
        places.sort();
        places.dedup();
        for (topic, index) in &places {
            let count = layout.get(topic).map_or(0, |found| found.1);
            if !(0..count).contains(index) {
                return Err(Error::invalid(format!(
                    "{topic} has no partition {index}: use 0 to {}",
                    count - 1
                )));
            }
        }
        Ok(places)
    }
}

async fn compute<E: Env>(
    client: &Client<E>,
    committed: &Offsets,
    places: Vec<Place>,
    target: &Target,
) -> Result<Vec<Reset>, ClientError> {
    let asked: Vec<(Str, i32)> =
        places.iter().map(|(topic, index)| (topic.as_str().into(), *index)).collect();
    let asked = &asked;
    let at = |timestamp| client.retry_for(LOADED_WITHIN, move || client.list_offsets(asked, timestamp));
    let starts = at(EARLIEST).await?;
    let ends = at(LATEST).await?;
    let found = if let Target::Time(ms) = target { at(*ms).await? } else { BTreeMap::new() };
    let reset = |(place, key): (Place, &(Str, i32))| {
        let (start, end, from) = (starts[key], ends[key], committed.get(&place).copied());
        let wanted = match target {
            Target::Earliest => start,
            Target::Latest => end,
            Target::Time(_) => Some(found[key]).filter(|offset| *offset >= 0).unwrap_or(end),
            Target::Offset(offset) => *offset,
            Target::Listed(offsets) => offsets.get(&place).copied().or(from).unwrap_or(start),
            Target::Shift(by) => from.unwrap_or(start).saturating_add(*by),
        };
        Reset { place, from, to: wanted.max(start).min(end), end }
    };
    Ok(places.into_iter().zip(asked).map(reset).collect())
}

fn consequence(before: &Position, resets: &[Reset]) -> String {
    let mut repeated: i64 = 0;
    let mut skipped: i64 = 0;
    let mut is_exact = true;
    for Reset { place, from, to, end } in resets {
        let Some(from) = *from else { continue };
        let ahead = end.saturating_sub(from).max(0);
        let passed = to.saturating_sub(from).max(0);
        // A share group may have finished any of the records after its start, and only their number is known.
        let unfinished = if before.is_share { before.unfinished.get(place).copied() } else { Some(ahead) };
        let finished = unfinished.map_or(ahead, |count| (ahead - count).max(0));
        is_exact &= finished == 0 || (unfinished.is_some() && (passed == 0 || to == end));
        repeated =
            repeated.saturating_add(from.saturating_sub(*to).max(0)).saturating_add(finished.min(end - to));
        skipped = skipped.saturating_add(unfinished.map_or(passed, |count| passed.min(count)));
    }
    let bound = if is_exact { "" } else { "up to " };
    let uncounted = match resets.iter().filter(|reset| reset.from.is_none()).count() {
        0 => String::new(),
        count => format!(", apart from where {} no offset yet", partitions_that(count, ["has", "have"])),
    };
    format!(
        "the group will read {bound}{} again, and skip {bound}{}{uncounted}. Its present offsets are overwritten",
        counted(repeated, "record"),
        counted(skipped, "record")
    )
}

/// Plans a reset, and returns it with the offsets that it commits.
///
/// # Errors
/// The group has members, a partition does not exist, or a leader or the coordinator does not respond.
pub async fn plan<E: Env>(client: &Client<E>, request: Request) -> Result<(Plan, Vec<Reset>), Error> {
    let before = position(client, &request.group, request.wants_share).await?;
    let topics = request.topics(&before.offsets)?;
    let planned_layout = layout(client, &topics).await?;
    let places = request.places(&before.offsets, &planned_layout)?;
    let resets = compute(client, &before.offsets, places, &request.target).await?;
    let offsets: Offsets = resets.iter().map(|reset| (reset.place.clone(), reset.to)).collect_tree();
    let has_jobs = before.is_share && !before.offsets.is_empty();
    let risks = reset_risks(client.clone(), request.group.clone(), has_jobs.then(|| offsets.clone())).await?;
    let current_risks = reset_risks(client.clone(), request.group.clone(), has_jobs.then(|| offsets.clone()));
    let note = before.is_share.then(|| {
        "a share group gets every record from its new start on, also those that it has finished".to_owned()
    });
    let consequence = consequence(&before, &resets);
    let client = client.clone();
    let group = request.group;
    let wants_share = request.wants_share;
    let plan = Plan::new(format!("Group:{group}"), async move {
        let current = position(&client, &group, wants_share).await?;
        if current.is_share != before.is_share || current.offsets != before.offsets {
            let error = Error::stale(format_args!("the offsets of {group} have changed"));
            let message = format!("{error}. {STOP_COMMITTER}");
            return Err(if before.is_share { error } else { error.worded(message) });
        }
        if layout(&client, &topics).await? != planned_layout {
            return Err(Error::stale("a topic has been created again, or has got more partitions"));
        }
        commit(&client, &group, &before, &offsets).await?;
        let summary = format!("Reset the offsets of {}", counted(offsets.len(), "partition"));
        Ok(Report::new(summary).with("reset", group))
    });
    Ok((plan.causes(consequence).with_rechecked_risks(risks, current_risks).with_notes(note), resets))
}

/// The risk to the jobs of a share group that gets `new_starts`. Other groups have none.
async fn reset_risks<E: Env>(
    client: Client<E>,
    group: String,
    new_starts: Option<Offsets>,
) -> Result<Vec<Risk>, Error> {
    let Some(new_starts) = new_starts else { return Ok(Vec::new()) };
    let harm = queues::reset_risk(&client, &group, &new_starts).await?;
    Ok(Vec::from_iter(harm.map(|harm| Risk::new(harm, "reset the group anyway").known_as("jobs"))))
}

async fn commit<E: Env>(
    client: &Client<E>,
    group: &str,
    before: &Position,
    offsets: &Offsets,
) -> Result<(), Error> {
    if before.is_share {
        return Ok(client.retry_for(LOADED_WITHIN, || client.alter_share_offsets(group, offsets)).await?);
    }
    client.commit_for(group, offsets).await?;
    if before.offsets.is_empty() {
        return Ok(());
    }
    // The coordinator does not know of a consumer that assigns itself partitions. Only its commits reveal it.
    client.env().sleep(WATCH_FOR).await;
    // The reset is made, so a failed look is no failure. A member that has joined since has started at the new offsets.
    let Ok(after) = position(client, group, false).await else { return Ok(()) };
    let overwritten =
        offsets.iter().find(|(place, offset)| after.offsets.get(*place).is_some_and(|now| now != *offset));
    match overwritten {
        Some(((topic, index), _)) => Err(Error::new(
            ErrorKind::Stale,
            format!(
                "the new offset of {topic}-{index} was overwritten at once. {STOP_COMMITTER}, and reset again"
            ),
        )),
        None => Ok(()),
    }
}
