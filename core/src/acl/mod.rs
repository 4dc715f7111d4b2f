//! Authorization, with the semantics of Kafka's `StandardAuthorizer`.

mod index;
mod policy;
#[cfg(test)]
mod tests;

pub use index::{Acls, Decision, Requester};
pub use ottla_base::acl::*;
pub use policy::{NODE_PRINCIPAL, Policy};
