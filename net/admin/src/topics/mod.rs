//! The operations on topics.

mod attach;
mod changes;
mod lookup;
mod propagation;
mod removal;
pub(crate) mod requests;
pub(crate) mod risks;

pub use self::{
    attach::attach,
    changes::{Creation, alter, create},
    lookup::missing,
    removal::{Review, delete, trim},
    requests::Outcome,
};
