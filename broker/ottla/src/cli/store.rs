//! `ottla cluster adopt-store`.

use std::io::{Write as _, stdout};

use ottla_admin::store;
use ottla_client::{Client, ClientError, ErrorCode};
use serde_json::json;

use super::{Failure, Output, printable};

/// Shows a broker's refusal of an operation on the object store without its error code.
pub(super) fn explain(error: ClientError) -> Failure {
    match error {
        ClientError::Broker(ErrorCode::InvalidRequest, why) => why.into(),
        error => error.into(),
    }
}

pub(super) async fn adopt(client: &Client, take_over: bool, output: Output) -> Result<(), Failure> {
    let notes = store::adopt(client, take_over).await.map_err(explain)?;
    if output == Output::Json {
        return Ok(writeln!(stdout(), "{}", json!({ "notes": notes }))?);
    }
    notes.iter().try_for_each(|note| writeln!(stdout(), "note: {}", printable(note)))?;
    Ok(writeln!(stdout(), "This cluster owns its object store. Check the result with `ottla health`.")?)
}
