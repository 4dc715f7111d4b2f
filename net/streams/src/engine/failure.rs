//! What happens when an operator fails: its step is undone, and the policy for bad records applies.
//!
//! Undoing needs savepoints in the stores and a copy of the output. The runtime pays for those only after a failure: it rolls the
//! transaction back, and processes the records again with [`Cx::staged`] set.

use std::{
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
};

use super::{
    Cx, Input, Outgoing, Output, SinkId,
    context::{Header, WRITER_HEADER, is_logged},
};
use crate::{
    Error, OnBadRecord, Result,
    error::Recourse,
    store::{Savepoint, Store},
};

/// A record that is written unless its step is undone.
pub(crate) struct Staged {
    sink: SinkId,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    time: i64,
    headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    routed_by: Option<Vec<u8>>,
}

impl Staged {
    #[cold]
    pub(super) fn new(sink: SinkId, record: &Outgoing<'_>) -> Staged {
        let [key, value, routed_by] =
            [record.key, record.value, record.routed_by].map(|bytes| bytes.map(Vec::from));
        let headers =
            record.headers.iter().map(|(name, value)| (name.to_vec(), value.map(Vec::from))).collect();
        Staged { sink, key, value, time: record.time, headers, routed_by }
    }

    fn write_to(self, output: &mut dyn Output) {
        let headers: Vec<Header<'_>> =
            self.headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect();
        let [key, value, routed_by] = [&self.key, &self.value, &self.routed_by].map(Option::as_deref);
        output.write(self.sink, Outgoing { key, value, time: self.time, headers: &headers, routed_by });
    }
}

impl Cx<'_> {
    /// Runs a whole step, such as that of one input record. Returns `None` if it has failed and the policy is to go on.
    #[inline]
    pub(crate) fn atomically<T>(&mut self, step: impl FnOnce(&mut Self) -> Result<T>) -> Result<Option<T>> {
        let result = self.guarded(|cx| {
            let result = step(cx)?;
            cx.run_deferred().map(|()| result)
        });
        if let Some(staged) = &mut self.staged {
            staged.drain(..).for_each(|record| record.write_to(self.output));
            self.stores.iter_mut().for_each(Store::release_savepoints);
        }
        result
    }

    /// Runs `emit` for a result that does not derive from the present input. If it fails, that result is bad, and not the input.
    pub(crate) fn detached(&mut self, emit: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        let input = self.input.take();
        let result = self.guarded(emit);
        self.input = input;
        result.map(drop).map_err(|error| error.with_recourse(Recourse::None))
    }

    #[inline]
    fn guarded<T>(&mut self, run: impl FnOnce(&mut Self) -> Result<T>) -> Result<Option<T>> {
        let before = self.staged.as_ref().map(|staged| {
            let stores: Vec<Savepoint> = self.stores.iter_mut().map(Store::savepoint).collect();
            (stores, staged.len(), self.times.clone(), self.deferred.mark())
        });
        let error = match catch_unwind(AssertUnwindSafe(|| run(self))) {
            Ok(Ok(result)) => return Ok(Some(result)),
            Ok(Err(error)) => error,
            Err(panic) => Error::panicked(&*panic),
        };
        let Some((stores, written, times, deferred)) = before else { return Err(error) };
        self.stores.iter_mut().zip(&stores).for_each(|(store, savepoint)| store.return_to(savepoint));
        self.staged.iter_mut().for_each(|staged| staged.truncate(written));
        *self.times = times;
        self.deferred.return_to(deferred);
        match error.recourse() {
            Recourse::Policy => self.reject(format_args!("{error}")).map(|()| None),
            Recourse::None | Recourse::Skip => Err(error),
        }
    }

    /// Applies the policy for bad records to the present input.
    #[cold]
    pub(crate) fn reject(&mut self, why: fmt::Arguments<'_>) -> Result<()> {
        let sink = match (&self.rules.on_bad_record, self.input) {
            (OnBadRecord::Skip, _) => None,
            (OnBadRecord::DeadLetter(_), Some(_)) => Some(self.graph.dead_letters()),
            (OnBadRecord::Stop, Some(_)) => {
                let message = format_args!(
                    "{why}. To go past such records, set Config::on_bad_record to Skip or DeadLetter"
                );
                return Err(Error::of_record(Recourse::Skip, message));
            }
            (_, None) => {
                let message = format_args!(
                    "{why}. A delayed result has no input record for the dead-letter topic: handle the failure in the topology, or set Config::on_bad_record to Skip"
                );
                return Err(Error::of_record(Recourse::None, message));
            }
        };
        self.counters.bad += 1;
        let is_logged = is_logged(self.counters.bad);
        let Some(Input { topic, partition, offset, timestamp, record }) = self.input else {
            is_logged.then(|| tracing::warn!("skipping a delayed result: {why}"));
            return Ok(());
        };
        if is_logged {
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
            let own = record.headers().filter(|(name, _)| *name != WRITER_HEADER);
            let headers: Vec<Header<'_>> = own.chain(added).collect();
            // Its own timestamp may be what is wrong with it.
            let (key, value, time) = (record.key, record.value, self.wall);
            self.emit(sink, Outgoing { key, value, time, headers: &headers, routed_by: key });
        }
        Ok(())
    }
}
