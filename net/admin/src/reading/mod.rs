//! Which partitions a reader without a group reads, and between which offsets. `ottla consume` and the console share this.

mod bounds;
mod latecomers;

pub use self::{
    bounds::{Bounds, Ranges, Start},
    latecomers::Latecomers,
};
