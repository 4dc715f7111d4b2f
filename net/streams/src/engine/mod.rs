//! Runs a topology's operators on one record at a time. It does no I/O, so the runtime and the test driver share it.
//!
//! Operators are closures that all tasks share. Whatever they remember is in the task's stores, and so is covered by its
//! transactions.

mod buffer;
mod context;
mod graph;
pub(crate) mod keys;
mod port;
mod rows;

use std::pin::Pin;

pub(crate) use buffer::Buffer;
pub(crate) use context::{Counters, Outgoing, Output, Rules};
pub use graph::Schedule;
pub(crate) use graph::{
    Graph, Layout, Node, NodeId, Punctuator, Sink, SinkId, Source, StoreId, StoreSpec, Subtopology, TopicName,
};
pub(crate) use port::Port;
pub(crate) use rows::{decoded, encoded};

use crate::{
    BoxError, Result,
    store::{Rows, Store},
};

/// A record as it was fetched.
#[derive(Clone, Copy)]
pub(crate) struct Input<'a> {
    pub(crate) topic: &'a str,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    pub(crate) record: &'a ottla_base::record::Record<'a>,
}

/// What became of a record at its source.
pub(crate) enum Step<T> {
    Done(T),
    /// It has to be offered again after this future.
    Pending(Pin<Box<dyn Future<Output = Result<(), BoxError>> + Send>>),
}

/// What an operator can reach while it handles a record. The graph's operators take it, and it leads back to the graph.
pub(crate) struct Cx<'a> {
    pub(crate) graph: &'a Graph,
    pub(crate) rules: &'a Rules,
    /// The task's stores, and the instance's global ones. Both are indexed by store id.
    pub(crate) stores: &'a mut [Store],
    pub(crate) globals: &'a [Store],
    pub(crate) output: &'a mut dyn Output,
    pub(crate) counters: &'a mut Counters,
    pub(crate) spare_rows: &'a mut Vec<Rows>,
    /// The latest time among the task's records, or -1.
    pub(crate) stream_time: &'a mut i64,
    pub(crate) wall: i64,
    /// The record from which the present one derives. Punctuation and delayed results have none.
    pub(crate) input: Option<Input<'a>>,
}

/// The latest time that a record may have: the end of the year 9999. Sums of times and window sizes cannot overflow below it.
pub(crate) const TIME_MAX: i64 = 253_402_300_799_999;

/// A duration in milliseconds. One beyond [`TIME_MAX`] has the same effect as that.
pub(crate) fn millis(duration: std::time::Duration) -> i64 {
    duration.as_millis().min(TIME_MAX as u128 + 1) as i64
}
