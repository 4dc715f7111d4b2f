//! The check in the production environment, for the `ottla` program.
//!
//! Generic code is compiled in the crate that chooses its types, at that crate's optimisation level. These
//! entry points choose the types here, so that the program's own crate compiles none of this one.

use std::io::Write;

use futures_util::future::LocalBoxFuture;
use ottla_client::Client;

use crate::{Config, Criteria, Operator, Report};

/// Calls [`crate::run`].
pub fn run<'a>(
    client: &'a Client,
    config: &'a Config,
    criteria: &'a Criteria,
    operator: &'a Operator,
    file: Option<Box<dyn Write>>,
) -> LocalBoxFuture<'a, Result<Report, String>> {
    Box::pin(crate::run(client, config, criteria, operator, file))
}
