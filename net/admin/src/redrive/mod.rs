//! Sends a share group's dead letters back to their queue, each once.
//!
//! The stored progress has a position in each partition of the dead-letter topic, and the earlier letters that could not be sent.

mod aborted;
mod letter;
mod progress;
mod range;

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{
    Client, ClientError, Env, Uuid,
    cluster_admin::Place,
    consumer::{ConsumerRecord, Position},
    offsets::{EARLIEST, LATEST},
    position::{Continuity, LogPosition},
    producer::ProducerRecord,
};
use ottla_core::collect::CollectTree;

use self::{
    aborted::Aborted,
    letter::{MARK, Origin, Records, hash_of_copy, header},
    progress::Progress,
    range::{LEADER_WITHIN, RangeReader, offset_at},
};
pub use self::{progress::TOPIC as PROGRESS_TOPIC, range::Failure};
use crate::configuration::value_of;

/// The most letters of one transaction.
const LETTERS_AT_ONCE: usize = 100;

/// What to send.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    /// The share group.
    pub group: &'a str,
    /// The dead-letter topic.
    pub from: &'a str,
    /// The topic for all records, instead of their own.
    pub to: Option<&'a str>,
    /// A topic for the progress that other groups' operators need no rights on, instead of [`PROGRESS_TOPIC`].
    pub progress_topic: Option<&'a str>,
    /// Whether letters whose record or topic is gone are passed over for good.
    pub skips_missing: bool,
    /// Whether anything is changed.
    pub executes: bool,
}

/// What a run has done, also if it has failed.
#[derive(Debug, Default)]
pub struct Report {
    /// How many records were sent to each topic.
    pub sent: BTreeMap<String, usize>,
    /// Records that may have been sent when the run failed.
    pub in_doubt: usize,
    /// Letters whose records an interrupted run had sent.
    pub sent_earlier: usize,
    /// Why each letter that was passed over for good cannot be sent.
    pub skipped: Vec<String>,
    /// The same for the letters that the next run tries again.
    pub failed: Vec<String>,
    /// New letters of records that have an earlier one.
    pub repeated: usize,
    /// Offsets of the dead-letter topic that were removed before a run handled them.
    pub removed: i64,
    /// Records of the dead-letter topic that name no group.
    pub foreign: usize,
    /// What the operator should know besides.
    pub notes: BTreeSet<String>,
}

/// What is to happen with a letter.
enum Verdict {
    Send(ProducerRecord),
    Done,
    Postponed,
}

/// The records that have a letter, by partition, topic id, offset and version, with the hash of their copy. A broker can write a letter
/// twice.
type Seen = BTreeMap<Place, BTreeMap<Option<String>, BTreeMap<(i64, u64), u64>>>;

struct Redrive<'a, E: Env> {
    client: &'a Client<E>,
    options: Options<'a>,
    letters_id: Uuid,
    progress: Progress<E>,
    records: Records<E>,
    aborted: Aborted,
    /// Whether the group gets the aborted records of this run.
    marks: bool,
    seen: Seen,
    report: &'a mut Report,
}

/// Handles the letters that exist now. A record that fails again meanwhile is left to the next run.
///
/// # Errors
/// A request fails, another run takes over, or the progress was moved to another topic. A letter that cannot be sent is no
/// error, but is [reported](Report::failed).
pub async fn run<E: Env>(
    client: &Client<E>,
    options: Options<'_>,
    report: &mut Report,
) -> Result<(), Failure> {
    let Options { group, from, .. } = options;
    let progress_topic = options.progress_topic.unwrap_or(PROGRESS_TOPIC);
    if let Some(to) = options.to.filter(|to| [PROGRESS_TOPIC, progress_topic].contains(to)) {
        return Err(format!("--to cannot be {to}, which has the progress").into());
    }
    if !progress_topic.starts_with(PROGRESS_TOPIC) {
        return Err(format!(
            "--progress-topic must begin with {PROGRESS_TOPIC}, as in {PROGRESS_TOPIC}-billing"
        )
        .into());
    }
    let mut ends = Vec::new();
    let partitions = client.partitions(from).await?;
    let letters_id = client.topic(from).await?.id;
    let consumed = client.retry_for(LEADER_WITHIN, || client.share_offsets(group)).await?;
    let is_committed =
        value_of(&client.group_configs(group).await?, "share.isolation.level") == "read_committed";
    let origin = client.retry_for(LEADER_WITHIN, || client.topic_origin(from)).await?;
    let lineage = Vec::from_iter(
        [letters_id].into_iter().chain(origin.iter().flat_map(|origin| origin.ancestor_ids())),
    );
    let progress = Progress::open(client, progress_topic, group, &lineage, options.executes).await?;
    if origin.is_some() && progress.names("").is_empty() {
        report.notes.insert(format!(
            "{from} was copied by a link, and {progress_topic} has no progress for it: letters that were sent back in the source \
             are sent again"
        ));
    }
    for partition in 0..partitions {
        ends.push(offset_at(client, from, partition, LATEST).await?);
    }
    let marks = !is_committed && options.to.is_none_or(|to| consumed.keys().any(|(topic, _)| topic == to));
    let records = Records::new(
        client,
        options.to.map(str::to_owned),
        consumed.into_keys().map(|(topic, _)| topic).collect_tree(),
    );
    let mut redrive = Redrive {
        client,
        options,
        letters_id,
        progress,
        records,
        aborted: Aborted::default(),
        marks,
        seen: Seen::new(),
        report,
    };
    redrive.search_aborted().await?;
    for (partition, end) in (0..).zip(ends) {
        redrive.partition(partition, end).await?;
    }
    let changes = aborted::finish(&redrive.progress);
    redrive.progress.commit(Vec::new(), changes).await.map(drop)
}

impl<E: Env> Redrive<'_, E> {
    fn next(&self, partition: i32) -> Result<i64, Failure> {
        Ok(self.progress.get(&partition.to_string())?.unwrap_or(0))
    }

    fn is_postponed(&self, letter: &ConsumerRecord) -> Result<bool, Failure> {
        Ok(self.progress.get(&name_of(letter))?.is_some())
    }

    fn mark(&self, letter: &ConsumerRecord) -> String {
        format!("{} {}", self.progress.letters_id, name_of(letter))
    }

    fn was_written(&self, letter: &ConsumerRecord) -> bool {
        self.aborted.marks.contains(self.mark(letter).as_bytes())
    }

    async fn search_aborted(&mut self) -> Result<(), Failure> {
        self.aborted.search(self.client, &self.progress).await?;
        if self.aborted.is_incomplete {
            self.report.notes.insert(format!(
                "records of an interrupted run may have been deleted, so up to \
                 {LETTERS_AT_ONCE} jobs may be sent a second time"
            ));
        }
        Ok(())
    }

    /// Handles the letters of one partition. Those of earlier runs are read too, to recognize their duplicates.
    async fn partition(&mut self, partition: i32, end: i64) -> Result<(), Failure> {
        Box::pin(self.check_position(partition)).await?;
        let (next, topic) = (self.next(partition)?, self.options.from);
        if end < next {
            return Err(format!(
                "{topic}-{partition} ends at offset {end}, but was sent back \
                 up to {next}: it has lost records"
            )
            .into());
        }
        self.pass_removed(partition, next).await?;
        let mut reader = RangeReader::open(self.client, (topic, partition), Position::Earliest, end).await?;
        while let Some(read) = reader.read().await? {
            for letters in read.chunks(LETTERS_AT_ONCE) {
                let mut open = Vec::new();
                for letter in letters {
                    let is_first = self.is_first(letter).await?;
                    if letter.offset >= next || self.is_postponed(letter)? {
                        open.push((letter, self.judge(letter, is_first).await?));
                    }
                }
                if self.commit(&open).await?.is_some() {
                    self.commit_singly(open).await?;
                }
            }
        }
        Ok(())
    }

    /// Goes back to where a partition has diverged from the stored position, since the letters after that are new.
    async fn check_position(&mut self, partition: i32) -> Result<(), Failure> {
        let (topic, stored) = (self.options.from, self.progress.position(partition)?);
        if stored.offset == 0 {
            return Ok(());
        }
        let position = match self.client.check_position(&(topic.into(), partition), stored).await? {
            Continuity::Same(position) | Continuity::Diverged(position) => position,
            Continuity::Gone => {
                let why = "is not known to continue the partition whose letters were sent back. It may be an older copy";
                return Err(format!("{topic}-{partition} {why}").into());
            }
        };
        if position == stored {
            return Ok(());
        } else if position.offset < stored.offset {
            self.report.notes.insert(format!(
                "{topic}-{partition} has lost offsets {} to {} since they were handled: the letters that are there now are new",
                position.offset,
                stored.offset - 1
            ));
        }
        let mut changes = self.progress.changes_to(partition, position);
        let lost = self.postponed(partition).into_iter().filter(|offset| position.offset <= *offset);
        changes.extend(lost.map(|offset| (format!("{partition} {offset}"), None)));
        self.progress.commit(Vec::new(), changes).await.map(drop)
    }

    fn postponed(&self, partition: i32) -> Vec<i64> {
        self.progress
            .names(&format!("{partition} "))
            .iter()
            .filter_map(|offset| offset.parse().ok())
            .collect()
    }

    async fn pass_removed(&mut self, partition: i32, next: i64) -> Result<(), Failure> {
        let topic = self.options.from;
        let start = offset_at(self.client, topic, partition, EARLIEST).await?;
        let postponed =
            Vec::from_iter(self.postponed(partition).into_iter().filter(|offset| *offset < start));
        let first = postponed.iter().copied().fold(next, i64::min);
        if first >= start {
            return Ok(());
        }
        self.report.notes.insert(format!(
            "offsets {first} to {} of {topic}-{partition} were removed by retention or a \
             trim: any letters there were never sent back",
            start - 1
        ));
        self.report.removed += (start - next).max(0) + postponed.len() as i64;
        let mut changes =
            Vec::from_iter(postponed.iter().map(|offset| (format!("{partition} {offset}"), None)));
        changes.push((partition.to_string(), Some(next.max(start))));
        self.progress.commit(Vec::new(), changes).await.map(drop)
    }

    /// Notes a letter, and returns whether the group has no earlier one for its record.
    async fn is_first(&mut self, letter: &ConsumerRecord) -> Result<bool, Failure> {
        let origin = Origin::of(letter).filter(|_| header(letter, "group") == Some(self.options.group));
        let Some(origin) = origin else { return Ok(true) };
        let (offset, copy) = (origin.offset, hash_of_copy(letter));
        let by_id = self.seen.entry(origin.place.clone()).or_default();
        let own = by_id.entry(origin.topic_id.clone()).or_default();
        if own.insert((offset, origin.version(letter)), copy).is_some() {
            return Ok(false);
        }
        // In each cluster that a link has copied it to, the record has another topic id and leader epoch.
        for (id, records) in by_id.iter().filter(|(id, _)| **id != origin.topic_id) {
            if let Some(id) = id
                && records.range((offset, 0)..=(offset, u64::MAX)).any(|(_, other)| *other == copy)
                && Box::pin(self.records.is_linked(&origin, id)).await?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn judge(&mut self, letter: &ConsumerRecord, is_first: bool) -> Result<Verdict, Failure> {
        let (group, was_written) = (header(letter, "group"), self.was_written(letter));
        self.report.foreign += usize::from(group.is_none());
        if group != Some(self.options.group) {
            return Ok(Verdict::Done);
        }
        self.report.repeated += usize::from(!is_first);
        self.report.sent_earlier += usize::from(was_written);
        if !is_first || was_written {
            return Ok(Verdict::Done);
        }
        let origin = Origin::of(letter);
        if origin.as_ref().is_some_and(|origin| origin.topic_id.is_none()) {
            self.report.notes.insert(
                "some letters have no topic id, as Apache Kafka writes them: their copies \
                 lack the records' headers, and a recreated topic may go unnoticed"
                    .into(),
            );
        }
        let found = match &origin {
            Some(origin) => self.records.find(letter, origin).await?,
            None => Err("its headers do not say where its record was".to_owned()),
        };
        Ok(match found {
            Ok(mut record) => {
                record.headers.extend(
                    self.marks.then(|| {
                        (MARK.into(), Some(format!("{} {}", self.mark(letter), record.topic).into()))
                    }),
                );
                Verdict::Send(record)
            }
            Err(why) if self.options.skips_missing => {
                self.report.skipped.push(format!("{}: {why}", describe(letter)));
                Verdict::Done
            }
            Err(why) => self.postpone(letter, &format!("{why}. --skip-missing passes over such letters")),
        })
    }

    fn postpone(&mut self, letter: &ConsumerRecord, why: &str) -> Verdict {
        self.report.failed.push(format!("{} cannot be sent back: {why}", describe(letter)));
        Verdict::Postponed
    }

    /// Carries out the verdicts on consecutive letters in one transaction, or returns why a record was refused.
    async fn commit(&mut self, open: &[(&ConsumerRecord, Verdict)]) -> Result<Option<ClientError>, Failure> {
        let Some((last, _)) = open.last() else { return Ok(None) };
        let mut changes = Vec::new();
        if self.next(last.partition)? <= last.offset {
            let end = LogPosition {
                topic_id: self.letters_id,
                leader_epoch: last.leader_epoch,
                offset: last.offset + 1,
            };
            changes = self.progress.changes_to(last.partition, end);
        }
        let (mut records, mut counts) = (Vec::new(), BTreeMap::<&str, usize>::new());
        for (letter, verdict) in open {
            let postpones = matches!(verdict, Verdict::Postponed);
            if postpones != self.is_postponed(letter)? {
                changes.push((name_of(letter), postpones.then_some(letter.offset)));
            }
            if let Verdict::Send(record) = verdict {
                *counts.entry(&record.topic).or_default() += 1;
                records.extend((!self.was_written(letter)).then(|| record.clone()));
            }
        }
        if self.marks && self.options.executes {
            for topic in counts.keys() {
                aborted::prepare(self.client, &mut self.progress, topic).await?;
            }
        }
        let count = counts.values().sum();
        self.report.in_doubt = self.report.in_doubt.max(count);
        let refusal = self.progress.commit(records, changes).await?;
        if refusal.is_none() {
            self.report.in_doubt -= count;
            counts
                .into_iter()
                .for_each(|(topic, count)| *self.report.sent.entry(topic.to_owned()).or_default() += count);
        }
        Ok(refusal)
    }

    /// Finds the letters that have made a transaction fail, and sends the others.
    async fn commit_singly(&mut self, open: Vec<(&ConsumerRecord, Verdict)>) -> Result<(), Failure> {
        self.search_aborted().await?;
        for one in open.chunks(1) {
            if let Some(why) = self.commit(one).await?
                && let [(letter, Verdict::Send(record))] = one
            {
                self.report.in_doubt -= 1;
                let verdict = self.postpone(
                    letter,
                    &format!(
                        "{} refuses it: {why}. Change that topic's settings, or name another with --to",
                        record.topic
                    ),
                );
                self.commit(&[(letter, verdict)]).await?;
            }
        }
        Ok(())
    }
}

/// The name under which a postponed letter is stored.
fn name_of(letter: &ConsumerRecord) -> String {
    format!("{} {}", letter.partition, letter.offset)
}

fn describe(letter: &ConsumerRecord) -> String {
    format!("the dead letter at offset {} of {}-{}", letter.offset, letter.topic, letter.partition)
}
