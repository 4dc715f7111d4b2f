//! Runs a topology's operators on one record at a time. It does no I/O, so the runtime and the test driver share it.
//!
//! Operators are closures that all tasks share. Whatever they remember is in the task's stores, and so is covered by its
//! transactions.

mod buffer;
pub(crate) mod calls;
mod context;
mod contributions;
mod deferred;
mod failure;
pub(crate) mod flow;
mod graph;
pub(crate) mod history;
pub(crate) mod keys;
pub(crate) mod placement;
mod port;
mod rows;
mod time;
mod write_order;

use std::pin::Pin;

pub(crate) use buffer::Buffer;
pub(crate) use calls::AsyncOperator;
pub(crate) use context::{Counters, Outgoing, Output, Rules, WRITER_HEADER};
pub(crate) use contributions::Contributions;
pub(crate) use deferred::{Deferred, Work};
pub(crate) use failure::Staged;
pub(crate) use flow::Flow;
pub use graph::Schedule;
pub(crate) use graph::{
    Closer, ForeignKeyJoin, Graph, Layout, LookupJoin, Node, NodeId, Punctuator, Sink, SinkId, Source,
    StoreId, StoreSpec, Subtopology, TimeOf, Timer, TopicName,
};
pub(crate) use placement::KeyGroup;
pub(crate) use port::Port;
pub(crate) use rows::{decoded, encoded};
pub(crate) use time::{LastRow, STREAM_TIME, Times};
pub(crate) use write_order::WriteOrder;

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
    /// Its key, with these bytes, belongs in another partition. Nothing has been done with it.
    Misplaced(Vec<u8>),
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
    pub(crate) times: &'a mut Times,
    /// Indexed by key group. Keys are not checked if it is empty.
    pub(crate) placements: &'a mut [placement::Placement],
    /// Holds the output back while a step may still be undone. Without it, a failure spoils the open transaction.
    pub(crate) staged: Option<&'a mut Vec<Staged>>,
    pub(crate) deferred: Deferred,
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
