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
use ottla_admin::{
    nodes::NODE_WITHIN,
    reading::{ENDLESS, Latecomers},
};
use ottla_base::{env::until, types::Mono};
use ottla_client::{ClientConfig, Env};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{Decoder, Excerpt, Filter, Reader, reader::Batch, window::EXCERPT_MAX_BYTES};
use crate::format::{bytes, count, counted, list};

const SLICE: Duration = Duration::from_millis(300);
/// A search pauses after so many matches.
const MATCHES_AT_ONCE: u64 = 100;
/// The time for finding the partitions that were added, or whose leader has returned.
const LOOK_WITHIN: Duration = Duration::from_secs(4);
/// The rows on the page of a tail. `console.js` removes the older ones.
const TAIL_ROWS_MAX: usize = 200;
/// A tail without a filter that is further behind skips to the newest records.
const TAIL_BEHIND_MAX: i64 = 200_000;
const SCANS_MAX: usize = 8;
/// When an unused scan closes its connections, and when it is forgotten.
const REST_AFTER: Duration = Duration::from_secs(5);
const FORGET_AFTER: Duration = Duration::from_secs(30 * 60);

pub(crate) struct Scan<E: Env> {
    reader: Reader<E>,
    pub(crate) decoder: Decoder<E>,
    filter: Filter,
    latecomers: Latecomers,
    /// The only partition to read, if one was chosen.
    partition: Option<i32>,
    /// The partitions whose end was unknown when the tail began, and that it has joined since.
    returned: Vec<i32>,
    /// The rows of the last slice, which are sent until the page confirms them.
    unconfirmed: Vec<Excerpt>,
    /// The rows of all slices.
    rows: u64,
    /// Why the next record cannot be compared yet.
    outage: Option<String>,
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
    /// The rows that a page with this element has received. Its next request confirms them.
    received: u64,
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
        latecomers: Latecomers,
        partition: Option<i32>,
    ) -> Scan<E> {
        // A scan waits for a leader that is down.
        reader.fetcher.retries_max = u32::MAX;
        let total = (!is_tail).then(|| length(&ranges));
        for (index, range) in ranges {
            reader.assign(index, if is_tail { range.end..ENDLESS } else { range });
        }
        let used_at = reader.client.env().now();
        Scan {
            reader,
            decoder,
            filter,
            latecomers,
            partition,
            returned: Vec::new(),
            unconfirmed: Vec::new(),
            rows: 0,
            outage: None,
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

    /// Adds the partitions that are new, or whose leader has returned. A request that fails is repeated next time.
    async fn add_latecomers(&mut self) {
        let client = self.reader.client.clone();
        let topic = self.reader.topic.to_string();
        let names = [topic.as_str()];
        let Ok(metadata) = client.describe_topics(Some(&names)).await else { return };
        let mut led = Vec::new();
        for found in &metadata.topics {
            if !self.reader.accepts(found.topic_id) {
                return;
            }
            for partition in &found.partitions {
                let index = partition.partition_index;
                if partition.leader_id >= 0 && self.partition.is_none_or(|chosen| chosen == index) {
                    led.push((topic.clone(), index));
                }
            }
        }
        let waiting = self.latecomers.waiting().clone();
        let impatient =
            client.reconfigured(ClientConfig { request_timeout: NODE_WITHIN, ..client.config().clone() });
        for (place, range) in self.latecomers.look(&impatient, led).await {
            self.reader.problems.remove(&place.1);
            if let Some(total) = &mut self.total {
                *total += (range.end - range.start).max(0);
                self.reader.assign(place.1, range);
                continue;
            }
            self.reader.assign(place.1, range.start..ENDLESS);
            if waiting.contains(&place) {
                self.returned.push(place.1);
            }
        }
    }

    /// Reads for one slice of time. Returns the matches; for a tail, the newest first.
    async fn advance(&mut self, is_stopped: &AtomicBool) -> Vec<Excerpt> {
        let (env, mut found) = (self.reader.client.env().clone(), VecDeque::new());
        let recreations = self.reader.fetcher.recreated().len();
        if self.latecomers.is_due(env.now()) {
            until(env.sleep(LOOK_WITHIN), self.add_latecomers()).await;
        }
        self.outage = None;
        let deadline = env.now() + SLICE;
        while !self.is_at_limit()
            && self.outage.is_none()
            && !is_stopped.load(Relaxed)
            && let Some(batches) = self.reader.next(deadline).await
        {
            // Where each partition's first record is that has been fetched and not looked at.
            let mut left: BTreeMap<i32, Range<i64>> = BTreeMap::new();
            for batch in batches {
                if left.contains_key(&batch.partition) {
                    continue;
                }
                let from = if self.is_at_limit() || self.outage.is_some() || deadline + SLICE < env.now() {
                    Some(batch.first_offset())
                } else {
                    self.look_at(&batch, &mut found, deadline + SLICE).await
                };
                left.extend(from.map(|from| (batch.partition, from..batch.wanted.end)));
            }
            left.into_iter().for_each(|(index, range)| self.reader.assign(index, range));
            env.yield_now().await;
        }
        if self.reader.fetcher.recreated().len() > recreations {
            self.latecomers.forget(&self.reader.topic);
            self.reader.problems.clear();
            self.returned.clear();
        }
        let is_waiting = self.reader.fetcher.ranges().is_empty() && !self.latecomers.waiting().is_empty();
        if is_waiting || self.outage.is_some() {
            // The page of a search asks for the next slice at once.
            env.sleep(SLICE).await;
        }
        if self.total.is_none() {
            found.make_contiguous().reverse();
            found.make_contiguous().sort_by_key(|record| !record.timestamp);
        }
        found.into()
    }

    /// Returns the offset at which to go on, if that is not the end of the batch.
    async fn look_at(&mut self, batch: &Batch, found: &mut VecDeque<Excerpt>, deadline: Mono) -> Option<i64> {
        let (partition, is_tail) = (batch.partition, self.total.is_none());
        if is_tail && self.filter.is_empty() && TAIL_BEHIND_MAX < batch.high_watermark - batch.first_offset()
        {
            let next = batch.high_watermark - TAIL_ROWS_MAX as i64;
            self.skipped += (next - batch.first_offset()) as u64;
            return Some(next);
        }
        let opened = batch.open().map_err(|why| self.reader.problems.insert(partition, why)).ok()?;
        self.bytes += batch.bytes.len() as u64;
        let mut is_late = false;
        for one in opened.records() {
            if self.is_at_limit() || is_late {
                return Some(one.offset);
            }
            let is_match = match self.filter.decides(&one.record) {
                Some(is_match) => is_match,
                None => {
                    let decided = self.filter.matches(&one.record, &mut self.decoder).await;
                    is_late = self.reader.client.env().now() > deadline;
                    match decided {
                        Ok(is_match) => is_match,
                        Err(why) => {
                            self.outage = Some(why);
                            return Some(one.offset);
                        }
                    }
                }
            };
            self.records += 1;
            if !is_match {
                continue;
            }
            self.matches += 1;
            if is_tail && self.filter.is_empty() && one.offset < batch.high_watermark - TAIL_ROWS_MAX as i64 {
                self.skipped += 1;
                continue;
            }
            found.push_back(Excerpt::of(partition, &one, EXCERPT_MAX_BYTES));
            if is_tail && found.len() > TAIL_ROWS_MAX {
                found.pop_front();
                self.skipped += 1;
            }
        }
        None
    }

    fn progress(&self, id: u64, is_stopped: bool) -> Progress {
        let is_recreated = !self.reader.fetcher.recreated().is_empty();
        let has_more = !self.reader.fetcher.ranges().is_empty()
            || !self.latecomers.waiting().is_empty()
            || (is_recreated && self.total.is_none());
        let is_running = has_more && !is_stopped && !self.is_at_limit();
        let matches =
            if self.matches == 1 { "1 match".into() } else { format!("{} matches", count(self.matches)) };
        let read = counted(self.records, "record");
        let summary = match self.total {
            Some(_) => {
                let state = [
                    (is_running, "Searching"),
                    (!has_more && !is_recreated, "Finished"),
                    (is_stopped || is_recreated, "Stopped"),
                    (true, "Paused"),
                ];
                let state = state.iter().find(|(is_so, _)| *is_so).map_or("", |(_, word)| word);
                format!("{state}: {matches} in {read} ({})", bytes(self.bytes))
            }
            None => {
                let matches = if self.filter.is_empty() { String::new() } else { format!(", {matches}") };
                let left_out = match self.skipped + self.rows.saturating_sub(TAIL_ROWS_MAX as u64) {
                    0 => String::new(),
                    older => format!("; {} more than this page shows", count(older)),
                };
                let lag = match self.reader.fetcher.lag() {
                    0 => String::new(),
                    lag => format!("; {} still to read", count(lag)),
                };
                format!(
                    "{}: {read} since the start{matches}{left_out}{lag}",
                    if is_running { "Following" } else { "Stopped" }
                )
            }
        };
        let mut problems = self.reader.problems();
        if is_recreated {
            let outcome = match self.total {
                Some(_) => "The matches are from the deleted topic: search again",
                None => "The tail follows the new topic from its start",
            };
            problems.push(format!("The topic was deleted and created again. {outcome}"));
        }
        let gaps = self.reader.fetcher.gaps.iter().take(10);
        problems.extend(gaps.map(|(place, gap)| format!("Partition {} {gap}", place.1)));
        problems.extend(self.reader.hidden());
        problems.extend(self.outage.as_ref().map(|why| format!("Waiting for the schema registry: {why}")));
        if !self.returned.is_empty() {
            problems.push(format!(
                "The tail began without partition {}, where it leaves out records with an earlier timestamp",
                list(&self.returned)
            ));
        }
        let undecoded = self.decoder.missing().filter(|_| !self.filter.is_empty());
        problems.extend(
            undecoded
                .map(|why| format!("Some records seem to name a schema, and were compared as bytes: {why}")),
        );
        let total = self.total.filter(|_| !is_recreated);
        let share =
            total.map(|total| 1.0 - length(self.reader.fetcher.ranges()) as f64 / total.max(1) as f64);
        Progress {
            id,
            is_tail: self.total.is_none(),
            received: self.rows,
            is_running,
            has_more,
            share,
            summary,
            problems,
        }
    }
}

fn length<K>(ranges: &BTreeMap<K, Range<i64>>) -> i64 {
    ranges.values().map(|range| (range.end - range.start).max(0)).fold(0, i64::saturating_add)
}

/// A scan that requests can find.
pub(crate) struct Running<E: Env> {
    id: u64,
    env: E,
    pub(crate) scan: tokio::sync::Mutex<Scan<E>>,
    is_stopped: AtomicBool,
}

impl<E: Env> Running<E> {
    pub(crate) fn stop(&self) {
        self.is_stopped.store(true, Relaxed);
    }

    /// Returns the next slice, or the last one again if the page has not `received` all rows so far. With `resumes`, it goes on
    /// after a stop or a pause.
    pub(crate) async fn next(
        self: Arc<Self>,
        received: u64,
        resumes: bool,
    ) -> Option<(Vec<Excerpt>, Progress)> {
        let env = self.env.clone();
        let (sender, slice) = oneshot::channel();
        // A request that is dropped must not take the records with it that have been fetched.
        env.spawn("console-slice", async move {
            let _ = sender.send(self.read(received, resumes).await);
        });
        slice.await.ok()
    }

    async fn read(&self, received: u64, resumes: bool) -> (Vec<Excerpt>, Progress) {
        let mut scan = self.scan.lock().await;
        if resumes {
            self.is_stopped.store(false, Relaxed);
            scan.limit = scan.matches + MATCHES_AT_ONCE;
        }
        scan.decoder.retry();
        if received >= scan.rows {
            let found = scan.advance(&self.is_stopped).await;
            scan.rows += found.len() as u64;
            scan.unconfirmed = found;
        }
        scan.used_at = scan.reader.client.env().now();
        let progress = scan.progress(self.id, self.is_stopped.load(Relaxed));
        if !progress.is_running {
            scan.reader.fetcher.rest();
        }
        (scan.unconfirmed.clone(), progress)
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
        all.push_front(Arc::new(Running {
            id,
            env: env.clone(),
            scan: scan.into(),
            is_stopped: false.into(),
        }));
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
            scan.reader.fetcher.rest();
        }
        if scan.used_at + FORGET_AFTER <= env.now() {
            return scans.0.lock().retain(|running| running.id != id);
        }
    }
}
