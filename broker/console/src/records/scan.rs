//! A search or a live tail. It advances by one slice for each request, so it costs nothing once its page is closed.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use askama::Template;
use ottla_base::types::Mono;
use ottla_client::Env;
use parking_lot::Mutex;

use super::{
    Decoder, Excerpt, Filter, Reader,
    reader::{Batch, ENDLESS},
    window::EXCERPT_MAX_BYTES,
};
use crate::{
    format::{bytes, count, counted},
    view::PAGE_ROWS,
};

const SLICE: Duration = Duration::from_millis(300);
/// A search pauses after so many matches.
const MATCHES_AT_ONCE: u64 = 100;
/// A tail that is further behind skips to the newest records.
const TAIL_BEHIND_MAX: i64 = 200_000;
const SCANS_MAX: usize = 8;
/// When an unused scan closes its connections, and when it is forgotten.
const REST_AFTER: Duration = Duration::from_secs(5);
const FORGET_AFTER: Duration = Duration::from_secs(30 * 60);

pub(crate) struct Scan<E: Env> {
    reader: Reader<E>,
    pub(crate) decoder: Decoder<E>,
    filter: Filter,
    /// The number of offsets to search; `None` for a tail.
    total: Option<i64>,
    records: u64,
    bytes: u64,
    matches: u64,
    /// The number of matches at which a search pauses next.
    limit: u64,
    /// The records that a tail has not shown, or not even read.
    skipped: u64,
    used_at: Mono,
}

/// The state of a scan. While it runs, this element requests the next slice.
#[derive(Template)]
#[template(path = "progress.html")]
pub(crate) struct Progress {
    pub(crate) id: u64,
    pub(crate) is_tail: bool,
    is_running: bool,
    has_more: bool,
    share: Option<f64>,
    summary: String,
    problems: Vec<String>,
}

impl<E: Env> Scan<E> {
    /// A tail follows each range from its end.
    pub(crate) fn new(
        mut reader: Reader<E>,
        decoder: Decoder<E>,
        filter: Filter,
        ranges: BTreeMap<i32, Range<i64>>,
        is_tail: bool,
    ) -> Scan<E> {
        let total = (!is_tail).then(|| length(&ranges));
        for (index, range) in ranges {
            reader.assign(index, if is_tail { range.end..ENDLESS } else { range });
        }
        let used_at = reader.client.env().now();
        Scan {
            reader,
            decoder,
            filter,
            total,
            records: 0,
            bytes: 0,
            matches: 0,
            limit: MATCHES_AT_ONCE,
            skipped: 0,
            used_at,
        }
    }

    pub(crate) fn topic(&self) -> &str {
        &self.reader.topic
    }

    fn is_at_limit(&self) -> bool {
        self.total.is_some() && self.limit <= self.matches
    }

    /// Reads for one slice of time. Returns the matches; for a tail, the newest first.
    async fn advance(&mut self, is_stopped: &AtomicBool) -> Vec<Excerpt> {
        let (env, mut found) = (self.reader.client.env().clone(), VecDeque::new());
        let deadline = env.now() + SLICE;
        while !self.is_at_limit()
            && !is_stopped.load(Relaxed)
            && let Some(batches) = self.reader.next(deadline).await
        {
            // Where each partition's first record is that has been fetched and not looked at.
            let mut left: BTreeMap<i32, Range<i64>> = BTreeMap::new();
            for batch in batches {
                if left.contains_key(&batch.partition) {
                    continue;
                }
                let from = if self.is_at_limit() || deadline + SLICE < env.now() {
                    Some(batch.first_offset())
                } else {
                    self.look_at(&batch, &mut found).await
                };
                left.extend(from.map(|from| (batch.partition, from..batch.wanted.end)));
            }
            left.into_iter().for_each(|(index, range)| self.reader.assign(index, range));
            env.yield_now().await;
        }
        if self.total.is_none() {
            found.make_contiguous().reverse();
            found.make_contiguous().sort_by_key(|record| !record.timestamp);
        }
        found.into()
    }

    /// Returns the offset at which to go on, if that is not the end of the batch.
    async fn look_at(&mut self, batch: &Batch, found: &mut VecDeque<Excerpt>) -> Option<i64> {
        let (partition, is_tail) = (batch.partition, self.total.is_none());
        if is_tail && TAIL_BEHIND_MAX < batch.high_watermark - batch.first_offset() {
            let next = batch.high_watermark - PAGE_ROWS as i64;
            self.skipped += (next - batch.first_offset()) as u64;
            return Some(next);
        }
        let opened = batch.open().map_err(|why| self.reader.problems.insert(partition, why)).ok()?;
        self.bytes += batch.bytes.len() as u64;
        for one in opened.records() {
            if self.is_at_limit() {
                return Some(one.offset);
            }
            self.records += 1;
            let is_match = match self.filter.decides(&one.record) {
                Some(is_match) => is_match,
                None => self.filter.matches(&one.record, &mut self.decoder).await,
            };
            if !is_match {
                continue;
            }
            self.matches += 1;
            if is_tail && self.filter.is_empty() && one.offset < batch.high_watermark - PAGE_ROWS as i64 {
                self.skipped += 1;
                continue;
            }
            found.push_back(Excerpt::of(partition, &one, EXCERPT_MAX_BYTES));
            if is_tail && PAGE_ROWS < found.len() {
                found.pop_front();
                self.skipped += 1;
            }
        }
        None
    }

    fn progress(&self, id: u64, is_stopped: bool) -> Progress {
        let has_more = !self.reader.ranges.is_empty();
        let is_running = has_more && !is_stopped && !self.is_at_limit();
        let matches =
            if self.matches == 1 { "1 match".into() } else { format!("{} matches", count(self.matches)) };
        let read = counted(self.records, "record");
        let summary = match self.total {
            Some(_) => {
                let state = [
                    (is_running, "Searching"),
                    (!has_more, "Finished"),
                    (is_stopped, "Stopped"),
                    (true, "Paused"),
                ];
                let state = state.iter().find(|(is_so, _)| *is_so).map_or("", |(_, word)| word);
                format!("{state}: {matches} in {read} ({})", bytes(self.bytes))
            }
            None => {
                let matches = if self.filter.is_empty() { String::new() } else { format!(", {matches}") };
                let skipped = if self.skipped == 0 {
                    String::new()
                } else {
                    format!("; {} came too fast to be shown", count(self.skipped))
                };
                format!(
                    "{}: {read} since the start{matches}{skipped}",
                    if is_running { "Following" } else { "Stopped" }
                )
            }
        };
        let mut problems = self.reader.problems();
        let undecoded = self.decoder.trouble().filter(|_| !self.filter.is_empty());
        problems.extend(
            undecoded
                .map(|why| format!("Some records seem to name a schema, and were compared as bytes: {why}")),
        );
        let share = self.total.map(|total| 1.0 - length(&self.reader.ranges) as f64 / total.max(1) as f64);
        Progress { id, is_tail: self.total.is_none(), is_running, has_more, share, summary, problems }
    }
}

fn length(ranges: &BTreeMap<i32, Range<i64>>) -> i64 {
    ranges.values().map(|range| (range.end - range.start).max(0)).fold(0, i64::saturating_add)
}

/// A scan that requests can find.
pub(crate) struct Running<E: Env> {
    id: u64,
    pub(crate) scan: tokio::sync::Mutex<Scan<E>>,
    is_stopped: AtomicBool,
}

impl<E: Env> Running<E> {
    pub(crate) fn stop(&self) {
        self.is_stopped.store(true, Relaxed);
    }

    /// Reads the next slice. With `resumes`, it does so also after a stop or a pause.
    pub(crate) async fn next(&self, resumes: bool) -> (Vec<Excerpt>, Progress) {
        let mut scan = self.scan.lock().await;
        if resumes {
            self.is_stopped.store(false, Relaxed);
            scan.limit = scan.matches + MATCHES_AT_ONCE;
        }
        let found = scan.advance(&self.is_stopped).await;
        scan.used_at = scan.reader.client.env().now();
        let progress = scan.progress(self.id, self.is_stopped.load(Relaxed));
        if !progress.is_running {
            scan.reader.rest();
        }
        (found, progress)
    }
}

/// The scans of a session, newest first.
pub(crate) struct Scans<E: Env>(Mutex<VecDeque<Arc<Running<E>>>>);

impl<E: Env> Default for Scans<E> {
    fn default() -> Scans<E> {
        Scans(Mutex::default())
    }
}

impl<E: Env> Scans<E> {
    pub(crate) fn start(self: &Arc<Self>, scan: Scan<E>) -> Progress {
        let env = scan.reader.client.env().clone();
        let (id, mut all) = (env.random_u64(), self.0.lock());
        let progress = scan.progress(id, false);
        all.truncate(SCANS_MAX - 1);
        all.push_front(Arc::new(Running { id, scan: scan.into(), is_stopped: false.into() }));
        env.spawn("console-scan", expire(env.clone(), Arc::downgrade(self), id));
        progress
    }

    /// Finds a scan, which becomes the last to be displaced.
    pub(crate) fn find(&self, id: u64) -> Option<Arc<Running<E>>> {
        let mut all = self.0.lock();
        let at = all.iter().position(|running| running.id == id)?;
        all.make_contiguous()[..=at].rotate_right(1);
        all.front().cloned()
    }
}

async fn expire<E: Env>(env: E, scans: Weak<Scans<E>>, id: u64) {
    loop {
        env.sleep(REST_AFTER).await;
        let Some(scans) = scans.upgrade() else { return };
        let Some(running) = scans.0.lock().iter().find(|running| running.id == id).cloned() else { return };
        let mut scan = running.scan.lock().await;
        if scan.used_at + REST_AFTER <= env.now() {
            scan.reader.rest();
        }
        if scan.used_at + FORGET_AFTER <= env.now() {
            return scans.0.lock().retain(|running| running.id != id);
        }
    }
}
