//! The syntax of the REST API.

pub(crate) mod body;
pub(crate) mod media;
pub(crate) mod query;
pub(crate) mod route;
