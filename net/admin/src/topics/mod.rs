//! The operations on topics.

mod attach;
mod changes;
mod lookup;
mod propagation;
mod removal;
pub mod requests;
pub mod risks;

pub use self::{
    attach::attach,
    changes::{Creation, alter, create},
    removal::{Review, delete, trim},
};
