//! The APIs for ACLs, SCRAM users and quotas.

mod acls;
mod quotas;
mod users;

use ottla_core::{
    controller::{Refusal, refuse},
    env::Env,
    errors::ErrorCode,
    limits::ACCESS_CHANGES_MAX,
};

use super::caller::Caller;
use crate::{broker::Broker, controller::Controller};

/// The parts of a broker that these APIs use.
pub(super) struct AccessApis<'a, E: Env> {
    controller: &'a Controller<E>,
    caller: &'a Caller<'a>,
}

impl<'a, E: Env> AccessApis<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>, caller: &'a Caller<'a>) -> Self {
        AccessApis { controller: &broker.channel.local, caller }
    }
}

/// One decision is one batch of the metadata log, and holds up the controller while it is made.
fn check_count(count: usize) -> Result<(), Refusal> {
    if count <= ACCESS_CHANGES_MAX {
        Ok(())
    } else {
        refuse(
            ErrorCode::PolicyViolation,
            format!("A request may change at most {ACCESS_CHANGES_MAX} entries: send several."),
        )
    }
}
