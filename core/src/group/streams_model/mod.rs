//! The data of [streams groups](super::streams): topologies, durable state, requests and responses.

pub mod messages;
pub mod stored;
pub mod topology;
