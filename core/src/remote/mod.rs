//! What a bucket holds, and what may be deleted from it. Nothing here does I/O.
//!
//! A partition's [`Manifest`] lists its uploaded segments. Each [`Entry`] names two objects: the batches, and their
//! [`SegmentIndex`]. Old entries move into [`Page`]s, so a method that may need one takes [`Pages`] and returns a
//! [`Lookup`]: the caller loads the page that the error names, and calls again. A method that changes a manifest
//! returns a new one, which counts only once it is committed.

mod builder;
mod entry;
pub mod envelope;
mod garbage;
mod index;
pub mod keys;
mod lineage;
mod manifest;
mod owner;
mod retention;

pub use builder::{BadBatch, IndexBuilder};
pub use entry::{Entry, Lookup, Page, PageRef, Pages};
pub use garbage::Referenced;
pub use index::{Block, SegmentIndex};
pub use keys::{Fence, ObjectId};
pub use lineage::{Reconciliation, ReplicaLog};
pub use manifest::{Annotations, Manifest, Segment};
pub use owner::Owner;
pub use retention::LocalBytes;
