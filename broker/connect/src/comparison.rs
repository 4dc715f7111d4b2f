//! What the worker gives to a sink that compares its copy with the source. This serves the built-in sink, and
//! is no stable API.

use std::sync::Arc;

use async_trait::async_trait;
use futures_util::future::BoxFuture;

pub use crate::store::{
    copies::CopyState,
    notes::{AlteredOffset, Note, Notes},
};
use crate::{Context, Instance, Result};

/// The setting for the share of time that comparisons take. 0 turns them off.
pub const BUDGET: &str = "comparison.budget.percent";
/// The setting for the pause between two comparisons of a table.
pub const INTERVAL: &str = "comparison.interval.ms";

pub(crate) type Comparer = Box<dyn Fn(Round) -> BoxFuture<'static, Result<()>> + Send + Sync>;

/// One round over a sink's tables. The worker drops it when one of its connectors changes.
#[non_exhaustive]
pub struct Round {
    /// The sink.
    pub sink: Instance,
    /// The running sources that have a `verify` command and write to its topics.
    pub sources: Vec<Instance>,
    /// The notes of the other sinks that keep copies.
    pub other_sinks: Vec<Notes>,
    /// The way from the sources to the sink.
    pub transit: Arc<dyn Transit>,
}

/// Shows which changes are still on their way to the sink.
#[async_trait]
pub trait Transit: Send + Sync {
    /// Returns a source's context with the offsets that are committed now.
    async fn refreshed(&self, source: &Context) -> Result<Context>;

    /// Waits until the sink has stored all records that a topic has now.
    async fn drain(&self, topic: &str) -> Result<()>;

    /// Removes the connectors' secrets from a text that is to be stored.
    fn scrub(&self, text: &str) -> String;
}
