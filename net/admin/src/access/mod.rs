//! Changes ACLs, quotas and SCRAM users.

pub mod acls;
mod grant;
pub mod kafka_users;
mod names;
pub mod quotas;
pub mod users;

pub use self::{
    grant::{Grant, misfit},
    names::{check_user_name, principal, quota_rate},
};
