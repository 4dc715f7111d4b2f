//! Why a plan cannot be made or carried out.

use std::fmt::Display;

use ottla_client::{ClientError, ErrorCode};

const SHOWN_MAX: usize = 20;

/// Why nothing can be changed.
#[derive(Debug)]
#[allow(missing_docs)]
pub struct Refusal {
    pub why: String,
    /// A cluster that is still starting could be the cause, so `--wait` tries again.
    pub is_temporary: bool,
}

impl Refusal {
    pub(super) fn permanent(why: impl Display) -> Refusal {
        Refusal { why: why.to_string(), is_temporary: false }
    }

    /// A refusal that may pass.
    pub fn temporary(why: impl Display) -> Refusal {
        Refusal { why: why.to_string(), is_temporary: true }
    }

    pub(super) fn of(what: impl Display, error: &ClientError) -> Refusal {
        let lacks_brokers = matches!(error, ClientError::Broker(ErrorCode::InvalidReplicationFactor, _));
        Refusal { why: format!("{what}: {error}"), is_temporary: lacks_brokers || error.is_retriable() }
    }

    /// Fails with a line for each refusal, if there are any.
    pub(super) fn check(all: &[Refusal]) -> Result<(), Refusal> {
        if all.is_empty() {
            return Ok(());
        }
        let mut lines: Vec<String> = all.iter().take(SHOWN_MAX).map(|one| one.why.clone()).collect();
        if SHOWN_MAX < all.len() {
            lines.push(format!("and {} more", all.len() - SHOWN_MAX));
        }
        Err(Refusal { why: lines.join("\n"), is_temporary: all.iter().all(|one| one.is_temporary) })
    }
}
