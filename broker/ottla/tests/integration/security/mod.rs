//! Secured nodes as real processes. A test that is named after a CVE shows that the mistake behind it is absent.

mod apply;
mod authentication;
mod authorization;
mod configuration;
mod connect;
mod console;
mod deployments;
mod groups;
mod http;
mod link_access;
mod link_secret;
mod links;
mod migration;
mod node;
mod quotas;
mod registry;
mod rotation;
