//! Makes the topics, users, ACLs and quotas of a cluster match a description. [`Run`] has the steps.

mod change;
mod execute;
mod file;
mod passwords;
mod plan;
mod protection;
mod refusal;
mod run;
mod state;

pub use self::{
    change::{Change, Edits, Reason},
    file::{File, Patterns, RESOURCE_KEYS, User, WantedTopic, can_express},
    plan::{Kind, Options, Plan, plan},
    protection::{Protection, SERVICES_USER, caller},
    refusal::Refusal,
    run::Run,
    state::{State, Topic, is_throttle},
};
