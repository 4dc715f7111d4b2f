//! `ottla group redrive`: sends a share group's dead letters back to their queue.

mod letter;
mod progress;
mod range;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{Write as _, stdout},
};

use clap::Args;
use ottla_client::{
    Client, ClientError, ErrorCode,
    cluster_admin::Place,
    consumer::{ConsumerRecord, Position},
    offsets::{EARLIEST, LATEST},
    producer::ProducerRecord,
};
use serde_json::json;

use self::{
    letter::{Origin, Records, header},
    progress::Progress,
    range::RangeReader,
};
use crate::cli::{
    Failure, LEADER_WITHIN, Output, complete, counted, missing, offset_at, printable, terminal::note,
};

const TOPIC_SETTING: &str = "errors.deadletterqueue.topic.name";
/// The most letters of one transaction. A run that is killed leaves at most so many aborted records.
const LETTERS_AT_ONCE: usize = 100;

#[derive(Args)]
pub(super) struct RedriveArguments {
    /// The share group's name.
    #[arg(add = complete::groups())]
    name: String,
    /// The topic of the dead letters (default: the group's errors.deadletterqueue.topic.name).
    #[arg(long, value_name = "TOPIC", add = complete::topics())]
    from: Option<String>,
    /// Passes over letters whose record or topic is gone, for good. Otherwise the first of them stops the command.
    #[arg(long)]
    skip_missing: bool,
    /// Sends the records.
    #[arg(long)]
    execute: bool,
}

struct Redrive<'a> {
    client: &'a Client,
    arguments: &'a RedriveArguments,
    /// The dead-letter topic.
    topic: &'a str,
    progress: Progress,
    records: Records,
    /// The offsets that have a letter, by partition and topic id. A broker can write a letter twice.
    seen: BTreeMap<(Place, Option<String>), BTreeSet<i64>>,
    /// How many records were sent to each topic.
    sent: BTreeMap<String, usize>,
    skipped: usize,
    /// New letters of records that have an earlier one.
    repeated: usize,
    /// Offsets of the dead-letter topic that were removed before a run handled them.
    removed: i64,
    /// Records of the dead-letter topic that name no group.
    foreign: usize,
    has_letters_without_id: bool,
}

pub(super) async fn main(
    client: &Client,
    arguments: &RedriveArguments,
    output: Output,
) -> Result<(), Failure> {
    let group = arguments.name.as_str();
    client.retry_for(LEADER_WITHIN, || client.describe_share_group(group)).await.map_err(|e| match e {
        ClientError::Broker(ErrorCode::GroupIdNotFound, _) => {
            format!("there is no share group {group}: see `ottla group list`")
        }
        e => e.to_string(),
    })?;
    let topic = dead_letter_topic(client, arguments).await?;
    let partitions = client.partitions(&topic).await.map_err(|e| missing(&topic, e))?;
    let id = client.topic(&topic).await?.id;
    let consumed = client.retry_for(LEADER_WITHIN, || client.share_offsets(group)).await?;
    let progress = match arguments.execute {
        true => Progress::take_over(client, group, id).await?,
        false => Progress::preview(client, group, id).await?,
    };
    // A record that fails again while this runs is left to the next run.
    let mut ends = Vec::new();
    for partition in 0..partitions {
        ends.push((partition, offset_at(client, &topic, partition, LATEST).await?));
    }
    let mut redrive = Redrive {
        client,
        arguments,
        topic: &topic,
        progress,
        records: Records::new(client, consumed.into_keys().map(|(topic, _)| topic).collect()),
        seen: BTreeMap::new(),
        sent: BTreeMap::new(),
        skipped: 0,
        repeated: 0,
        removed: 0,
        foreign: 0,
        has_letters_without_id: false,
    };
    for (partition, end) in ends {
        if let Err(e) = redrive.partition(partition, end).await {
            let sent = if arguments.execute { redrive.sent.values().sum() } else { 0_usize };
            return Err(format!("{e}. This run has sent {} back", counted(sent, "record")).into());
        }
    }
    redrive.print(output)
}

async fn dead_letter_topic(
    client: &Client,
    RedriveArguments { name, from, .. }: &RedriveArguments,
) -> Result<String, Failure> {
    if let Some(topic) = from {
        return Ok(topic.clone());
    }
    let setting = client.group_configs(name).await?.into_iter().find(|entry| entry.name == TOPIC_SETTING);
    match setting.and_then(|entry| entry.value).filter(|topic| !topic.is_empty()) {
        Some(topic) => Ok(topic.to_string()),
        None => {
            Err(format!("{name} has no dead-letter topic ({TOPIC_SETTING}): name one with --from").into())
        }
    }
}

impl Redrive<'_> {
    /// Handles the letters of one partition. Those of earlier runs are read too, to recognize their duplicates.
    async fn partition(&mut self, partition: i32, end: i64) -> Result<(), Failure> {
        let mut next = self.progress.next(partition)?;
        if end < next {
            let topic = self.topic;
            return Err(format!("{topic}-{partition} ends at offset {end}, but was sent back up to {next}: it has lost records").into());
        }
        let start = offset_at(self.client, self.topic, partition, EARLIEST).await?;
        if next < start {
            note(format_args!(
                "offsets {next} to {} of {}-{partition} were removed by retention or a trim: any letters there were never sent back",
                start - 1,
                self.topic
            ));
            self.removed += start - next;
            next = start;
            self.progress.advance(partition, next, Vec::new()).await?;
        }
        let mut reader =
            RangeReader::open(self.client, (self.topic, partition), Position::Earliest, end).await?;
        while let Some(read) = reader.read().await? {
            for letters in read.chunks(LETTERS_AT_ONCE) {
                let (mut records, before, mut failure) = (Vec::new(), next, None);
                for letter in letters {
                    match self.record_of(letter, next <= letter.offset).await {
                        Ok(record) => records.extend(record),
                        Err(e) => {
                            failure = Some(e);
                            break;
                        }
                    }
                    next = next.max(letter.offset + 1);
                }
                if before < next {
                    let topics: Vec<String> = records.iter().map(|record| record.topic.clone()).collect();
                    self.progress.advance(partition, next, records).await?;
                    topics.into_iter().for_each(|topic| *self.sent.entry(topic).or_default() += 1);
                }
                failure.map_or(Ok(()), Err)?;
            }
        }
        Ok(())
    }

    /// Returns the record to send for a letter, if any.
    async fn record_of(
        &mut self,
        letter: &ConsumerRecord,
        is_new: bool,
    ) -> Result<Option<ProducerRecord>, Failure> {
        let group = header(letter, "group");
        self.foreign += usize::from(is_new && group.is_none());
        if group != Some(self.arguments.name.as_str()) {
            return Ok(None);
        }
        let origin = Origin::of(letter);
        let is_first = origin.as_ref().is_none_or(|origin| {
            self.seen
                .entry((origin.place.clone(), origin.topic_id.clone()))
                .or_default()
                .insert(origin.offset)
        });
        self.repeated += usize::from(is_new && !is_first);
        if !(is_new && is_first) {
            return Ok(None);
        }
        let found = match &origin {
            Some(origin) => {
                self.has_letters_without_id |= origin.topic_id.is_none();
                self.records.find(letter, origin).await?
            }
            None => Err("its headers do not say where its record was".to_owned()),
        };
        let letter = || {
            format!("the dead letter at offset {} of {}-{}", letter.offset, letter.topic, letter.partition)
        };
        match found {
            Ok(record) => Ok(Some(record)),
            Err(why) if self.arguments.skip_missing => {
                note(printable(&format!("skipping {}: {why}", letter())));
                self.skipped += 1;
                Ok(None)
            }
            Err(why) => Err(format!(
                "{} cannot be sent back: {why}. --skip-missing passes over such letters",
                letter()
            )
            .into()),
        }
    }

    fn print(&self, output: Output) -> Result<(), Failure> {
        let executed = self.arguments.execute;
        if 0 < self.foreign {
            note(format_args!(
                "ignored {} in {} without the headers of a dead letter",
                counted(self.foreign, "record"),
                self.topic
            ));
        }
        if self.has_letters_without_id {
            note(
                "some letters have no topic id, as Apache Kafka writes them: their copies lack the records' headers, and a recreated topic may go unnoticed",
            );
        }
        if output == Output::Json {
            let result = json!({
                "executed": executed, "from": self.topic, "sent": self.sent,
                "skipped": self.skipped, "repeated": self.repeated, "removed": self.removed,
            });
            return Ok(writeln!(stdout(), "{result}")?);
        }
        let (verb, mut out) = (if executed { "sent" } else { "would send" }, stdout());
        for (topic, count) in &self.sent {
            writeln!(out, "{verb} {} from {} back to {topic}", counted(*count, "record"), self.topic)?;
        }
        if self.sent.is_empty() {
            writeln!(out, "{} has no letters to send back", self.topic)?;
        } else {
            writeln!(
                out,
                "they are new records, so every other group and consumer of the topic sees them again"
            )?;
        }
        if 0 < self.repeated {
            let letters = counted(self.repeated, "letter");
            writeln!(
                out,
                "left out {letters} whose record has an earlier letter, as after a failover or a reset"
            )?;
        }
        if 0 < self.skipped {
            writeln!(
                out,
                "{} {}",
                if executed { "skipped" } else { "would skip" },
                counted(self.skipped, "letter")
            )?;
        }
        if !executed && (!self.sent.is_empty() || 0 < self.skipped) {
            writeln!(out, "nothing was changed: --execute sends them")?;
        }
        Ok(())
    }
}
