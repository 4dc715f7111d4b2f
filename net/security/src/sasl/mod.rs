//! SASL as Kafka uses it: PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628).

pub mod client;
mod credential;
mod groups;
mod gs2;
mod jaas;
mod jwk;
pub mod jwt;
mod mechanism;
pub mod server;
#[doc(hidden)]
pub mod test_issuer;

pub use credential::{Credential, ITERATIONS, initial_users};
pub use jaas::Jaas;
pub use mechanism::{Mechanism, Scram};

use base64::prelude::*;

/// Makes printable text with 192 random bits, for a nonce, a salt or a password.
pub fn random_text(mut random: impl FnMut() -> u64) -> String {
    BASE64_URL_SAFE_NO_PAD.encode([random(), random(), random()].map(u64::to_be_bytes).concat())
}
