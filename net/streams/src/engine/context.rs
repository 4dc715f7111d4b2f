//! Passes records through the operators of a task.

use smallvec::SmallVec;

use super::{
    Cx, Staged, Step, TIME_MAX,
    graph::{SinkId, StoreId},
};
use crate::{OnBadRecord, Result};

pub(super) type Header<'a> = (&'a [u8], Option<&'a [u8]>);

/// The header with which the first record of a batch in a [merged](super::Flow::is_merged) repartition topic names its task.
pub(crate) const WRITER_HEADER: &[u8] = b"__streams.writer";

/// A record to be written.
pub(crate) struct Outgoing<'a> {
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) time: i64,
    pub(crate) headers: &'a [Header<'a>],
    /// The bytes that choose its partition.
    pub(crate) routed_by: Option<&'a [u8]>,
}

/// Where a task's records go.
pub(crate) trait Output {
    fn write(&mut self, sink: SinkId, record: Outgoing<'_>);
}

/// The settings that apply to each record.
pub(crate) struct Rules {
    pub(crate) on_bad_record: OnBadRecord,
    pub(crate) ahead_max: i64,
}

/// What a task has done since it was assigned.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counters {
    pub(crate) processed: u64,
    pub(crate) dropped: u64,
    pub(crate) late: u64,
    pub(crate) bad: u64,
}

/// Whether the event with this number is logged. A topic full of bad or late records must not flood the log.
pub(super) fn is_logged(count: u64) -> bool {
    count <= 16 || count.is_power_of_two()
}

impl Cx<'_> {
    /// Counts and logs a record with this time that a store has come too far for.
    #[cold]
    pub(crate) fn report_late(&mut self, store: StoreId, time: i64, effect: &str) {
        self.counters.late += 1;
        if is_logged(self.counters.late) {
            let record = self.input.map_or("a delayed result".into(), |input| {
                format!(
                    "the record at topic {}, partition {}, offset {}",
                    input.topic, input.partition, input.offset
                )
            });
            let (name, count) = (&self.graph.stores[store].name, self.counters.late);
            tracing::warn!(
                "{record}, with the time {time}, is late for {name} and {effect}. That makes {count} in this task; a longer grace period or retention admits more"
            );
        }
    }

    pub(crate) fn drop_late(&mut self, store: StoreId, time: i64) -> Result<()> {
        self.report_late(store, time, "is dropped");
        self.drop_record()
    }

    /// Counts a record that an operator has no use for, such as one without a key.
    pub(crate) fn drop_record(&mut self) -> Result<()> {
        self.counters.dropped += 1;
        Ok(())
    }

    /// Writes a record with the headers of the input.
    pub(crate) fn write(
        &mut self,
        sink: SinkId,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        time: i64,
        routed_by: Option<&[u8]>,
    ) {
        let mut headers = SmallVec::<Header<'_>, 4>::new();
        for header in self.input.iter().flat_map(|input| input.record.headers()) {
            // These describe the input's bytes and its batch.
            if !matches!(header.0, b"__key_schema_id" | b"__value_schema_id" | WRITER_HEADER) {
                headers.push(header);
            }
        }
        self.times.written[sink] = time.max(self.times.written[sink]);
        self.emit(sink, Outgoing { key, value, time, headers: &headers, routed_by });
    }

    #[inline]
    pub(super) fn emit(&mut self, sink: SinkId, record: Outgoing<'_>) {
        match &mut self.staged {
            Some(staged) => staged.push(Staged::new(sink, &record)),
            None => self.output.write(sink, record),
        }
    }

    /// Checks the time of a record that enters the topology, and rejects it if that is out of range.
    pub(crate) fn admits(&mut self, time: i64) -> Result<bool> {
        let why = match time {
            ..0 => "is negative",
            _ if TIME_MAX < time => "is after the year 9999; it must be in milliseconds",
            _ if self.rules.ahead_max < time - self.wall => {
                "is ahead of this machine's clock by more than Config::max_timestamp_ahead"
            }
            _ => return Ok(true),
        };
        self.reject(format_args!("its timestamp {time} {why}. Topic::timestamps can replace it"))
            .map(|()| false)
    }

    /// Passes the input through the topology from one of its sources, and runs the punctuations that become due.
    pub(crate) fn process(&mut self, source: usize, punctuators: &[usize]) -> Result<Step<()>> {
        let (graph, before) = (self.graph, self.times.stream_time);
        let input = self.input.expect("there is a record to process");
        let step = self.atomically(|cx| {
            if cx.times.latest < 0 {
                // This completes the backfill of an empty table.
                for part in graph.subtopologies.iter().filter(|part| part.sources.contains(&source)) {
                    cx.backfill_contributions(part)?;
                }
            }
            let step = (graph.sources[source].process)(cx, input)?;
            cx.punctuate_since(before, punctuators).map(|()| step)
        });
        let step = step
            .map_err(|error| error.at(input.topic, input.partition, input.offset))?
            .unwrap_or(Step::Done(()));
        self.counters.processed += u64::from(matches!(step, Step::Done(())));
        Ok(step)
    }
}
