//! Finds the principal of a bearer token.
//!
//! The brokers take it from a claim that only their configuration names, and no API reports it. But a login may state an
//! authorization id (RFC 7628, section 3.1), and a broker accepts that login only if the id is the token's user.

use base64::prelude::*;
use hashlink::LruCache;
use ottla_client::{Client, ClientError, Env, ErrorCode, security::Secret};
use parking_lot::Mutex;
use serde_json::{Map, Value};

/// The claims that usually name a user. They are tried before the others.
const USUAL_CLAIMS: [&str; 8] =
    ["sub", "preferred_username", "email", "upn", "username", "client_id", "azp", "appid"];
/// The most logins for one token.
const ATTEMPTS_MAX: usize = 24;
const TOKENS_MAX: usize = 256;

/// Who holds a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenHolder {
    /// The user's name, if the cluster has confirmed one.
    pub user: Option<String>,
    /// For an audit log: `User:NAME`, or else a description of the token that cannot be mistaken for a principal.
    pub principal: String,
}

/// Lets the cluster confirm the users of tokens, and remembers the results.
pub struct TokenHolders {
    /// The claim that has named the last user. Each wrong claim causes a failed login in the broker's audit log.
    claim: Mutex<Option<String>>,
    /// By the encoded claims, which are no credential without their signature.
    known: Mutex<LruCache<String, TokenHolder>>,
}

impl TokenHolders {
    /// `claim` is the brokers' `sasl.oauthbearer.sub.claim.name`, if it is known. It is tried first.
    pub fn new(claim: Option<&str>) -> TokenHolders {
        TokenHolders { claim: Mutex::new(claim.map(str::to_owned)), known: LruCache::new(TOKENS_MAX).into() }
    }

    /// Finds the holder of a `token` with which `client` has just logged in.
    ///
    /// # Errors
    /// The cluster cannot be reached.
    pub async fn find<E: Env>(&self, client: &Client<E>, token: &Secret) -> Result<TokenHolder, ClientError> {
        let Some((encoded, claims)) = claims_of(token.expose()) else {
            return Ok(TokenHolder { user: None, principal: "(token)".into() });
        };
        if let Some(holder) = self.known.lock().get(encoded) {
            return Ok(holder.clone());
        }
        let subject = claims.get("sub").map_or(String::new(), |subject| format!(" with sub {subject}"));
        let mut holder = TokenHolder { user: None, principal: format!("(token{subject})") };
        let preferred = self.claim.lock().clone();
        for (claim, user) in candidates(&claims, preferred.as_deref()) {
            let security = client.security().clone().with_token_of(user, token.clone());
            let confirming = Client::secured(client.env().clone(), client.config().clone(), security);
            match confirming.describe_topics(Some(&[])).await {
                Err(ClientError::Broker(ErrorCode::SaslAuthenticationFailed, _)) => continue,
                result => result?,
            };
            *self.claim.lock() = Some(claim.to_owned());
            holder = TokenHolder { user: Some(user.to_owned()), principal: format!("User:{user}") };
            break;
        }
        self.known.lock().insert(encoded.to_owned(), holder.clone());
        Ok(holder)
    }
}

/// The claims of a JWT, encoded and decoded.
fn claims_of(token: &str) -> Option<(&str, Map<String, Value>)> {
    let encoded = token.split('.').nth(1)?;
    Some((encoded, serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(encoded).ok()?).ok()?))
}

/// The claims that could name the user, with their values: the most likely first, and each value once.
fn candidates<'a>(claims: &'a Map<String, Value>, preferred: Option<&'a str>) -> Vec<(&'a str, &'a str)> {
    let mut found: Vec<(&str, &str)> = Vec::new();
    for claim in preferred.into_iter().chain(USUAL_CLAIMS).chain(claims.keys().map(String::as_str)) {
        // A broker ignores an empty authorization id.
        let value = claims.get(claim).and_then(Value::as_str).filter(|value| !value.trim().is_empty());
        if let Some(value) = value
            && found.len() < ATTEMPTS_MAX
            && found.iter().all(|(_, other)| *other != value)
        {
            found.push((claim, value));
        }
    }
    found
}
