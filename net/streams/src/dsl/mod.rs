//! The operators from which topologies are built. Each is described and implemented in one place.

mod aggregate;
mod builder;
mod foreign_key;
mod lineage;
mod lookup_join;
mod processor;
mod sessions;
mod sliding;
mod stream;
mod stream_join;
mod suppress;
mod table;
mod table_aggregate;
mod table_join;
pub(crate) mod versioned;
mod windowed;
pub(crate) mod windows;

pub use builder::Builder;
pub use lookup_join::{DelayedStream, GlobalTable};
pub use processor::{Context, KeyValueStore, Processor, StoreHandle};
pub use stream::Stream;
pub use stream_join::JoinWindow;
pub use table::Table;
pub use table_aggregate::GroupedTable;
pub use windowed::{SessionStream, WindowedStream};
pub use windows::{Sessions, Windows};

/// A function that a topology can hold.
pub trait Shared: Send + Sync + 'static {}

impl<T: Send + Sync + 'static> Shared for T {}
