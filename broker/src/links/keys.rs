//! Compares the keys of a linked partition with the source's.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::BytesMut;
use ottla_client::{
    ClientError,
    batches::{
        Chunk, Place, Scan, Scanner,
        keys::{Extent, KeyState, Latest, Verdict, compare_keys},
    },
    link::KeyReport,
};
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    types::{Offset, Uuid},
};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::source::Source;
use crate::storage::partition::Partition;

const STEP_BYTES: i32 = 512 << 10;
/// The source may be far away.
const FETCH_BYTES: i32 = 4 << 20;
/// How much of a key a report shows.
const SHOWN_MAX_BYTES: usize = 60;
/// How long a request waits for a comparison, before its client has to ask again.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// The most comparisons that have been asked for and not collected.
const JOBS_MAX: usize = 64;

pub(super) type Outcome = Result<KeyReport, (ErrorCode, String)>;

/// A client's comparison: the partition, and a random number.
type Job = (Place, i64);

/// The committed records of a partition that this broker leads.
struct OwnLog<'a, E: Env>(&'a E, &'a Partition<E>);

impl<E: Env> Scan for OwnLog<'_, E> {
    async fn read(&mut self, from: i64) -> Result<Chunk, ClientError> {
        let (OwnLog(env, partition), mut records) = (&*self, BytesMut::new());
        let failed = |code| ClientError::Broker(code, "in this cluster".into());
        env.yield_now().await;
        partition.load(Offset(from), STEP_BYTES as u64).await;
        let positions = partition.positions().map_err(failed)?;
        let (from, end) = (Offset(from).max(positions.log_start), positions.high_watermark);
        partition
            .read_some(from, end, STEP_BYTES as u64, |batch| records.extend_from_slice(batch))
            .map_err(failed)?;
        if records.is_empty() && from < end {
            return Err(failed(ErrorCode::OffsetNotAvailable));
        }
        Ok(Chunk::new(positions.log_start.0..end.0, records.freeze()))
    }
}

/// The offset and value of a record that a consumer gets, and that is no tombstone.
fn live(latest: Option<Latest>, extent: &Extent) -> Option<(i64, u32)> {
    latest
        .filter(|latest| extent.source.start <= latest.offset)
        .and_then(|latest| Some((latest.offset, latest.value?)))
}

/// The comparisons of one link on this broker. One runs at a time, which bounds their memory.
#[derive(Default)]
pub(super) struct KeyComparisons {
    turn: tokio::sync::Mutex<()>,
    /// Those that clients wait for.
    jobs: Mutex<BTreeMap<Job, watch::Receiver<Option<Outcome>>>>,
}

impl KeyComparisons {
    /// Compares the latest record of each key, as far as it lies below the offset `copied_end`. Unless the partition
    /// `is_compacted`, it only reports the offsets of both sides.
    pub(super) async fn run<E: Env>(
        &self,
        source: &Source<E>,
        (partition, source_id): (&Arc<Partition<E>>, Uuid),
        copied_end: Offset,
        is_compacted: bool,
    ) -> Outcome {
        let place = (partition.topic.as_str().into(), partition.index.0);
        let mut theirs = Scanner::new(source.client.clone(), place, source_id, FETCH_BYTES);
        let (mut ours, mut report) = (OwnLog(source.client.env(), partition), KeyReport::default());
        let failed = |e: ClientError| source.refusal(&e);
        if !is_compacted {
            report.target = ours.read(i64::MAX).await.map_err(failed)?.offsets;
            report.source = theirs.read(report.target.end).await.map_err(failed)?.offsets;
            return Ok(report);
        }
        let rule = |KeyState { source, copy, .. }: &KeyState, extent: &Extent| {
            let end = extent.copy.end.min(copied_end.0);
            match live(*source, extent) == live(*copy, extent) {
                _ if [source, copy].into_iter().flatten().any(|latest| end <= latest.committed_at) => {
                    Verdict::Skipped
                }
                true => Verdict::Equal,
                // A promoted topic may have deleted the key since.
                false if copy.is_none() && copied_end.0 < i64::MAX => Verdict::Skipped,
                false => Verdict::Different,
            }
        };
        let _turn = self.turn.lock().await;
        let compared = compare_keys(&mut theirs, &mut ours, false, &rule).await.map_err(failed)?;
        if compared.has_more && compared.differences.is_empty() {
            return Err((ErrorCode::OffsetNotAvailable, "the keys change too fast to be compared".into()));
        }
        for (_, KeyState { source, copy, .. }) in &compared.differences {
            match (live(*source, &compared.extent), live(*copy, &compared.extent)) {
                (_, None) => report.only_in_source += 1,
                _ if source.is_none() => report.only_in_target += 1,
                _ => report.changed += 1,
            }
        }
        let offsets = compared
            .differences
            .iter()
            .filter_map(|(key, state)| Some((state.source.or(state.copy)?.offset, key)));
        report.first_difference = offsets
            .min()
            .map(|(offset, key)| (offset, key[..key.len().min(SHOWN_MAX_BYTES)].escape_ascii().to_string()));
        (report.is_compacted, report.equal, report.skipped) = (true, compared.equal, compared.skipped);
        (report.source, report.target) = (compared.extent.source, compared.extent.copy);
        Ok(report)
    }

    /// Waits a little for a client's comparison, which `start` begins if it is new. Returns `None` if it is still running.
    pub(super) async fn poll<E: Env>(
        &self,
        env: &E,
        job: Job,
        start: impl FnOnce(watch::Sender<Option<Outcome>>),
    ) -> Option<Outcome> {
        let mut receiver = {
            let mut jobs = self.jobs.lock();
            if JOBS_MAX <= jobs.len() && !jobs.contains_key(&job) {
                jobs.retain(|_, receiver| receiver.borrow().is_none());
                if JOBS_MAX <= jobs.len() {
                    return Some(Err((
                        ErrorCode::RequestTimedOut,
                        "too many comparisons are running".into(),
                    )));
                }
            }
            let begin = || {
                let (sender, receiver) = watch::channel(None);
                start(sender);
                receiver
            };
            jobs.entry(job.clone()).or_insert_with(begin).clone()
        };
        let ended =
            async { receiver.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone()) };
        let outcome = until(env.sleep(WAIT_MAX), ended).await?;
        self.jobs.lock().remove(&job);
        outcome.or(Some(Err((ErrorCode::NotLeaderOrFollower, "the link has changed".into()))))
    }
}
