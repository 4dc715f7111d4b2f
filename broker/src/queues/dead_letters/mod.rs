//! Writes the dead letters of a queue (KIP-1191). A record is archived only once its letter is acknowledged.
//!
//! A queue has one such task while it has letters to write. The task goes over them in passes. A letter that the topic refuses
//! stays for the next pass, and does not hold up the others.

mod compose;
mod target;

use std::ops::Range;
use std::{sync::Arc, time::Duration};

use ottla_core::{
    acl::{Operation, ResourceType},
    record::{Codec, recompression::recompress},
    share::{config::ShareGroupConfig, limits::RANGES_MAX, partition::LetterEnd},
};
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    planted,
    share::{Refusal, partition::DeadLetters},
    types::Offset,
};

use self::{compose::compose, target::Target};
use super::limits::LETTER_BATCH_MAX_BYTES;
use super::{limits::LETTERS_MAX, queue::Queue, refusals::RESET};

/// The first and the longest pause after a pass in which something has failed.
const PAUSES: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(5)];

/// What became of one batch of letters.
enum Outcome {
    /// The letters below this offset are written, except for those that these ranges explain.
    Written(Offset, Vec<(Range<Offset>, LetterEnd)>),
    /// The topic has refused a batch of so many letters for what is in it.
    Split(usize),
    /// The letters below this offset cannot be written now.
    Passed(Offset, String),
    /// No letter can be written now.
    Failed(String),
}

/// Writes letters until the queue has none left, or has ended.
pub(super) async fn write_all<E: Env>(queue: Arc<Queue<E>>) {
    queue.context.common.stopping.run_until_cancelled(repeat(&queue)).await;
}

async fn repeat<E: Env>(queue: &Queue<E>) -> Result<(), Refusal> {
    let (context, mut pause) = (&queue.context, PAUSES[0]);
    loop {
        let failure = pass(queue).await?;
        let (has_more, state_epoch) = queue.with(|active, _| {
            active.writes_letters = active.machine.has_dead_letters();
            active.letter_error = failure.clone().filter(|_| active.writes_letters);
            (active.writes_letters, active.state_epoch)
        })?;
        if !has_more {
            return Ok(());
        }
        let Some(why) = failure else {
            pause = PAUSES[0];
            continue;
        };
        context
            .warn(&format!("{queue} cannot write dead letters, and keeps their records unfinished. {why}"));
        context.common.env.sleep(pause).await;
        pause = (2 * pause).min(PAUSES[1]);
        // Without members, nothing else would notice that the group is gone.
        if context.states.state_epoch(&queue.key).await.is_ok_and(|stored| stored != Some(state_epoch)) {
            queue.end(RESET);
        }
    }
}

/// Tries each letter once, and returns the first failure.
async fn pass<E: Env>(queue: &Queue<E>) -> Result<Option<String>, Refusal> {
    let (mut from, end) = queue.with(|active, _| (active.machine.start(), active.machine.end()))?;
    let (mut count_max, mut failure) = (LETTERS_MAX, None);
    while from < end {
        let _permit = queue.context.letter_batches.acquire().await;
        queue.follow_log_start()?;
        let (runs, config) = queue.with(|active, _| {
            (active.machine.dead_letters(from, count_max), active.machine.config().clone())
        })?;
        if runs.is_empty() {
            break;
        }
        let default =
            || queue.context.common.settings.latest().share.default_dead_letter_topic(&queue.key.group);
        match write(queue, &runs, &config.dead_letter_topic.clone().unwrap_or_else(default), &config).await {
            Outcome::Written(end, missing) => {
                queue.with(|active, _| {
                    for (offsets, how) in missing {
                        active.machine.end_dead_letters(offsets.start, offsets.end + -1, how);
                    }
                    for run in runs.iter().filter(|run| run.first < end) {
                        active.machine.end_dead_letters(
                            run.first,
                            run.last.min(end + -1),
                            LetterEnd::Written,
                        );
                    }
                })?;
                (from, count_max) = (end, (2 * count_max).min(LETTERS_MAX));
            }
            Outcome::Split(count) => count_max = count / 2,
            Outcome::Passed(end, why) => (from, failure) = (end, failure.or(Some(why))),
            Outcome::Failed(why) => {
                queue.with(|active, _| {
                    // Letters that the group has not asked for must not stop its deliveries.
                    if config.dead_letter_topic.is_none() && active.machine.size() > RANGES_MAX / 2 {
                        active.machine.end_dead_letters(from, end + -1, LetterEnd::Dropped);
                    }
                })?;
                return Ok(Some(why));
            }
        }
    }
    Ok(failure)
}

/// Writes the first letters of `runs`, which is not empty, as one batch.
async fn write<E: Env>(
    queue: &Queue<E>,
    runs: &[DeadLetters],
    topic: &str,
    config: &ShareGroupConfig,
) -> Outcome {
    let common = &queue.context.common;
    if topic == queue.log.topic.as_str() {
        // Each letter would be delivered, fail, and get a letter.
        queue
            .context
            .warn(&format!("{queue} consumes its own dead letters: those that fail get no further one"));
        let end = runs[runs.len() - 1].last + 1;
        return Outcome::Written(end, vec![(runs[0].first..end, LetterEnd::Dropped)]);
    }
    // Letters in the default topic have no copies, because its readers may not be those of the queue.
    let is_chosen = config.dead_letter_topic.is_some();
    if is_chosen && let Some(why) = denial(queue, topic, config) {
        return Outcome::Failed(why);
    }
    let target = match Target::find(common, topic, queue.log.index, !is_chosen).await {
        Ok(target) => target,
        Err(why) => return Outcome::Failed(why),
    };
    let mut letters = match compose(queue, runs, is_chosen && config.copies_dead_records).await {
        Ok(letters) => letters,
        Err(code) => {
            let why = format!("The record at offset {} cannot be read: {code}.", runs[0].first);
            return Outcome::Passed(runs[0].last + 1, why);
        }
    };
    if queue.is_retained(config) {
        letters.missing.extend(letters.uncopied.iter().map(|at| (*at..*at + 1, LetterEnd::Dropped)));
    }
    let count = letters.batch.count() as usize;
    let sent = if count == 0 {
        Ok(())
    } else {
        target.send(common, shrunk(queue, letters.batch.build(), letters.codec)).await
    };
    planted!("share/confirms-unwritten-letter": sent = Ok(()));
    let Err((code, detail)) = sent else { return Outcome::Written(letters.end, letters.missing) };
    let remedy = match code {
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => {
            "Raise the topic's max.message.bytes, or turn errors.deadletterqueue.copy.record.enable off."
        }
        ErrorCode::InvalidRecord => "Use a topic without schema validation.",
        ErrorCode::TopicAuthorizationFailed => {
            return Outcome::Failed(format!("The brokers' principal may not write to '{topic}': allow it."));
        }
        _ => return Outcome::Failed(format!("Writing to '{topic}' has failed: {detail}")),
    };
    if 1 < count {
        return Outcome::Split(count);
    }
    let why = format!("'{topic}' refuses the letter for offset {}: {code}. {remedy}", letters.last);
    Outcome::Passed(letters.end, why)
}

/// Says why the user who has configured the letters could not have moved this queue's records to `topic`.
fn denial<E: Env>(queue: &Queue<E>, topic: &str, config: &ShareGroupConfig) -> Option<String> {
    let Some((principal, host)) = &config.dead_letter_author else { return possible_leak(queue, topic) };
    let author = queue.context.policy.member(principal, &config.dead_letter_author_groups, host);
    let image = queue.context.common.channel.quorum.image();
    let (operation, denied) = [(Operation::Read, queue.log.topic.as_str()), (Operation::Write, topic)]
        .into_iter()
        .find(|(operation, topic)| {
            !author.is_unrestricted
                && !image.access().acls().decide(&author, *operation, ResourceType::Topic, topic).is_allowed()
        })?;
    Some(format!(
        "{principal}, who has chosen '{topic}' for them, lacks {operation} on '{denied}': check who can \
         read '{topic}', and then allow that or set errors.deadletterqueue.topic.name yourself."
    ))
}

/// For settings without an author: names a user who may have made them, and who may read the letters but not their records.
fn possible_leak<E: Env>(queue: &Queue<E>, topic: &str) -> Option<String> {
    let image = queue.context.common.channel.quorum.image();
    let acls = image.access().acls();
    let source = queue.log.topic.as_str();
    let suspect = acls.iter().find(|acl| {
        let user = queue.context.policy.requester(&acl.principal, &acl.host);
        let may = |operation, kind, name| acls.decide(&user, operation, kind, name).is_allowed();
        !user.is_unrestricted
            && may(Operation::AlterConfigs, ResourceType::Group, &*queue.key.group)
            && may(Operation::Read, ResourceType::Topic, topic)
            && !may(Operation::Read, ResourceType::Topic, source)
    })?;
    Some(format!(
        "{} may have chosen '{topic}' for them and can read it, but lacks Read on '{source}': set \
         errors.deadletterqueue.topic.name again to confirm it.",
        suspect.principal
    ))
}

/// Compresses large letters as their record was, which may have fitted its topic only that way.
fn shrunk<E: Env>(queue: &Queue<E>, batch: bytes::Bytes, codec: Codec) -> bytes::Bytes {
    let compressed = (batch.len() > LETTER_BATCH_MAX_BYTES)
        .then(|| recompress(&batch, codec, queue.log.config()?.levels, batch.len()).ok()?);
    compressed.flatten().map_or(batch, Into::into)
}
