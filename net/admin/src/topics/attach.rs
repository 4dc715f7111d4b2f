//! Brings a deleted topic, or the deleted records of a tiered one, back from the object store.

use ottla_client::{
    Client, ClientError, Env, ErrorCode, messages::generated::attach_history::response::AttachedPartition,
};
use ottla_input::time::parse_argument;

use super::propagation::await_brokers;
use crate::{
    operation::{Error, Plan},
    store::{self, Attach},
};

/// Plans to attach the records that `name` had at the time `at`, or all. See [`Attach`] for the other inputs.
///
/// Checking them costs the store as many calls as attaching, so that is left to a plan with `is_dry_run`. The result has each
/// partition's offsets, and its problem if records may be missing.
///
/// # Errors
/// `at` is not a time.
pub fn attach<E: Env>(
    client: &Client<E>,
    name: &str,
    new_name: Option<&str>,
    at: Option<&str>,
    is_dry_run: bool,
) -> Result<Plan<Vec<AttachedPartition>>, Error> {
    let at_ms = at.map(|text| parse_argument(text, client.env().wall().0)).transpose();
    let at_ms = at_ms.map_err(|why| Error::invalid(format!("--at: {why}")))?.map(|ms| ms.max(0));
    let target = new_name.unwrap_or(name).to_owned();
    let name = name.to_owned();
    let new_name = new_name.map(str::to_owned);
    let client = client.clone();
    Ok(Plan::new(format!("Topic:{target}"), async move {
        let attach = Attach { topic: &name, new_name: new_name.as_deref(), at_ms, is_dry_run };
        let partitions = store::attach(&client, &attach).await.map_err(|error| match error {
            ClientError::Broker(ErrorCode::InvalidRequest, why) => Error::invalid(why),
            error => Error::from(error),
        })?;
        if !is_dry_run {
            await_brokers(&client, std::slice::from_ref(&target), 1..=usize::MAX).await;
        }
        Ok(partitions)
    }))
}
