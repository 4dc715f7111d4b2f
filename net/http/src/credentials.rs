//! What an HTTP client presents to prove who it is.

use base64::prelude::*;
use hyper::{
    HeaderMap,
    header::{AUTHORIZATION, HeaderValue},
};
use ottla_base::secret::Secret;

/// The other end of a connection.
#[derive(Clone, Debug)]
pub struct Peer {
    /// Its address.
    pub host: String,
    /// The subject of its verified certificate.
    pub subject: Option<String>,
}

impl Peer {
    /// A peer whose connection another process has accepted.
    pub fn new(host: String, subject: Option<String>) -> Peer {
        Peer { host, subject }
    }
}

/// The contents of an `Authorization` header.
#[derive(Clone, PartialEq)]
pub enum Credentials {
    /// A user and a password.
    Basic(String, Secret),
    /// A token.
    Bearer(Secret),
}

impl Credentials {
    /// Reads the header, if it is present and well-formed.
    pub fn of(headers: &HeaderMap) -> Option<Credentials> {
        let (scheme, value) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
        if scheme.eq_ignore_ascii_case("bearer") {
            return Some(Credentials::Bearer(value.trim().into()));
        }
        let decoded = Secret::new(
            BASE64_STANDARD.decode(value.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?,
        );
        let (user, password) = str::from_utf8(decoded.expose()).ok()?.split_once(':')?;
        Some(Credentials::Basic(user.into(), password.into()))
    }
}

/// The `Authorization` header for a user and a password.
pub fn basic_authorization(user: &str, password: &Secret) -> HeaderValue {
    let encoded = BASE64_STANDARD.encode(format!("{user}:{}", password.expose()));
    let mut value = HeaderValue::try_from(format!("Basic {encoded}")).expect("Base64 is valid in a header");
    value.set_sensitive(true);
    value
}
