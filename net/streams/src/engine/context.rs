//! Passes records, failures and time through the operators of a task.

use std::fmt;

use smallvec::SmallVec;

use super::{
    Cx, Input, Step, TIME_MAX,
    graph::{Schedule, SinkId},
};
use crate::{Error, ErrorKind, OnBadRecord, Result};

type Header<'a> = (&'a [u8], Option<&'a [u8]>);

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
    pub(crate) bad: u64,
}

impl Cx<'_> {
    /// Counts a record that has no key or value where one is needed, or is late.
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
        let mut headers = SmallVec::<[Header<'_>; 4]>::new();
        for header in self.input.iter().flat_map(|input| input.record.headers()) {
            // These name the schemas of the input's bytes.
            if !matches!(header.0, b"__key_schema_id" | b"__value_schema_id") {
                headers.push(header);
            }
        }
        self.output.write(sink, Outgoing { key, value, time, headers: &headers, routed_by });
    }

    /// Runs `emit` for results that do not derive from the present input.
    pub(crate) fn detached(&mut self, emit: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        let input = self.input.take();
        let result = emit(self);
        self.input = input;
        result
    }

    /// Applies the rule for bad records to the present input.
    pub(crate) fn reject(&mut self, why: fmt::Arguments<'_>) -> Result<()> {
        let has_input = self.input.is_some();
        let sink = match &self.rules.on_bad_record {
            OnBadRecord::Skip => None,
            OnBadRecord::DeadLetter(_) if has_input => Some(self.graph.dead_letters()),
            OnBadRecord::DeadLetter(_) => {
                return Err(Error::new(
                    ErrorKind::Record,
                    format!(
                        "{why}. A delayed result has no input record for the dead-letter topic: handle the failure in the topology"
                    ),
                ));
            }
            OnBadRecord::Stop => {
                return Err(Error::new(
                    ErrorKind::Record,
                    format!(
                        "{why}. To go past such records, set Config::on_bad_record to Skip or DeadLetter"
                    ),
                ));
            }
        };
        self.counters.bad += 1;
        let Some(Input { topic, partition, offset, timestamp, record }) = self.input else { return Ok(()) };
        // A topic full of bad records must not flood the log.
        if self.counters.bad <= 16 || self.counters.bad.is_power_of_two() {
            tracing::warn!(
                "skipping the record at topic {topic}, partition {partition}, offset {offset}: {why}"
            );
        }
        if let Some(sink) = sink {
            let texts = [
                ("__streams.errors.message", why.to_string()),
                ("__streams.errors.topic", topic.to_owned()),
                ("__streams.errors.partition", partition.to_string()),
                ("__streams.errors.offset", offset.to_string()),
                ("__streams.errors.timestamp", timestamp.to_string()),
            ];
            let added = texts.iter().map(|(name, text)| (name.as_bytes(), Some(text.as_bytes())));
            let headers: Vec<Header<'_>> = record.headers().chain(added).collect();
            // Its own timestamp may be what is wrong with it.
            self.output.write(
                sink,
                Outgoing {
                    key: record.key,
                    value: record.value,
                    time: self.wall,
                    headers: &headers,
                    routed_by: record.key,
                },
            );
        }
        Ok(())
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
        let (graph, before) = (self.graph, *self.stream_time);
        let input = self.input.expect("there is a record to process");
        let mut run = || {
            let step = (graph.sources[source].process)(self, input)?;
            self.counters.processed += u64::from(matches!(step, Step::Done(())));
            let now = *self.stream_time;
            for punctuator in punctuators.iter().map(|at| &graph.punctuators[*at]) {
                if let Schedule::StreamTime(interval) = punctuator.schedule
                    && before.div_euclid(super::millis(interval)) < now.div_euclid(super::millis(interval))
                {
                    self.detached(|cx| (punctuator.run)(cx, now))?;
                }
            }
            Ok(step)
        };
        run().map_err(|error: Error| error.at(input.topic, input.partition, input.offset))
    }
}
