//! The rules by which a topic follows the topic of another cluster: what is selected, which configuration is copied, and
//! whether two logs hold the same records. The state of links is in [`controller::links`](crate::controller::links).

pub mod compare;
pub mod configs;
mod selection;
mod tail;

pub use selection::Selection;
pub use tail::{Finding, Tail};
