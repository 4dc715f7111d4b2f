//! Reads partitions without a group: which ones, between which offsets, and the fetches. `ottla consume` and the console share this.

mod bounds;
mod latecomers;
mod reader;

pub use self::{
    bounds::{Bounds, Ranges, Start},
    latecomers::Latecomers,
    reader::{ENDLESS, Gap, Part, Reader},
};
