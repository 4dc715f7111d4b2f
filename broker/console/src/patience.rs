//! Limits on waiting, so that a page reports what hangs instead of hanging with it.

use std::{pin::pin, time::Duration};

use futures_util::future::{Either, select};
use ottla_base::env::until;
use ottla_client::{Client, ClientError, Env};
use ottla_http::StatusCode;

use crate::failure::Failure;

const RETRY_FOR: Duration = Duration::from_secs(2);
/// A client prefers another broker to one that has been silent for 2 s.
const ASK_ANOTHER_AFTER: Duration = Duration::from_millis(2_100);

/// Gives up on `work` after `time`. `who` names what has not responded.
pub(crate) async fn within<T, F: Into<Failure>>(
    env: &impl Env,
    time: Duration,
    who: &str,
    work: impl Future<Output = Result<T, F>>,
) -> Result<T, Failure> {
    match until(env.sleep(time), work).await {
        Some(result) => result.map_err(Into::into),
        None => {
            let why = format!("{who} has not responded within {} s", time.as_secs());
            Err(Failure::new(StatusCode::GATEWAY_TIMEOUT, why))
        }
    }
}

/// Makes a read that must not depend on a single broker: it is retried, and sent a second time if the first is slow.
pub(crate) async fn ask<E: Env, T, F>(client: &Client<E>, call: impl Fn() -> F) -> Result<T, ClientError>
where
    F: Future<Output = Result<T, ClientError>>,
{
    let mut first = pin!(client.retry_for(RETRY_FOR, &call));
    if let Some(result) = until(client.env().sleep(ASK_ANOTHER_AFTER), first.as_mut()).await {
        return result;
    }
    match select(first, pin!(call())).await {
        Either::Left((Ok(found), _)) | Either::Right((Ok(found), _)) => Ok(found),
        Either::Left((Err(_), second)) => second.await,
        Either::Right((Err(_), first)) => first.await,
    }
}
