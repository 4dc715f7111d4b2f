//! Validation of bearer tokens against an issuer's public keys (JWKS).

use std::{sync::Arc, time::Duration};

use base64::prelude::*;
use ottla_base::types::Timestamp;
use parking_lot::{Mutex, RwLock};
use serde_json::Value;
use tokio::sync::Notify;

use super::jwk::Key;
use crate::Properties;

/// The longest token.
const TOKEN_MAX_BYTES: usize = 64 << 10;
/// The setting that names the keys.
pub const KEYS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";

/// Checks tokens. It refuses all of them until it has been given keys.
pub struct Validator {
    /// Where the keys are.
    pub url: String,
    /// How often they are to be fetched.
    pub refresh: Duration,
    /// Notified when a token is signed with an unknown key, as after the issuer has rotated its keys.
    pub unknown_key: Notify,
    issuer: String,
    audiences: Vec<String>,
    user_claim: String,
    groups_claim: Option<String>,
    skew_ms: i64,
    keys: RwLock<Arc<[Key]>>,
    /// Why keys of the last document are not used. Each reason is logged once.
    dropped: Mutex<Vec<String>>,
}

impl Validator {
    /// Reads the `sasl.oauthbearer.*` settings.
    ///
    /// # Errors
    /// The keys, the issuer or the audience are not named.
    pub fn new(properties: &Properties) -> Result<Validator, String> {
        const GROUPS_CLAIM: &str = "sasl.oauthbearer.groups.claim.name";
        const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
        let required = |key, otherwise| {
            properties
                .get(key)
                .map(str::to_owned)
                .ok_or_else(|| format!("{key}: OAUTHBEARER needs this setting, or {otherwise}"))
        };
        let url = required(KEYS_URL, "anyone could forge a token")?;
        let issuer =
            required("sasl.oauthbearer.expected.issuer", "tokens of other tenants would be accepted")?;
        required(AUDIENCE, "tokens for other services would be accepted")?;
        let groups_claim = properties.get(GROUPS_CLAIM).map(str::to_owned);
        if groups_claim.as_ref().is_some_and(|name| name.contains(['$', '[', '*'])) {
            return Err(format!(
                "{GROUPS_CLAIM}: JSONPath is not supported: write a path such as realm_access.roles"
            ));
        }
        Ok(Validator {
            url,
            issuer,
            refresh: Duration::from_millis(
                properties
                    .parse("sasl.oauthbearer.jwks.endpoint.refresh.ms")?
                    .unwrap_or(3_600_000)
                    .min(u32::MAX.into()),
            ),
            unknown_key: Notify::new(),
            audiences: properties.list(AUDIENCE).into_iter().map(str::to_owned).collect(),
            user_claim: properties.get("sasl.oauthbearer.sub.claim.name").unwrap_or("sub").into(),
            groups_claim,
            skew_ms: i64::from(properties.parse::<u32>("sasl.oauthbearer.clock.skew.seconds")?.unwrap_or(30))
                * 1_000,
            keys: RwLock::default(),
            dropped: Mutex::default(),
        })
    }

    /// Replaces the keys with the public signing keys of a JWKS document, and logs those that are unusable.
    ///
    /// # Errors
    /// The document has none. The previous keys stay in use.
    pub fn set_keys(&self, jwks: &[u8]) -> Result<(), String> {
        let document: Value = serde_json::from_str(&ottla_base::text::decode_text(jwks)?)
            .map_err(|e| format!("it is not JSON: {e}"))?;
        let (mut keys, mut dropped) = (Vec::new(), Vec::new());
        let entries = document["keys"].as_array().into_iter().flatten();
        // Issuers publish their encryption keys in the same document.
        for entry in entries.filter(|entry| entry["use"].as_str().is_none_or(|purpose| purpose == "sig")) {
            match Key::parse(entry) {
                Ok(key) => keys.push(key),
                Err(why) => {
                    dropped.push(format!("the key {:.100} is not used: {why}", entry["kid"].to_string()))
                }
            }
        }
        if keys.is_empty() {
            let reason = dropped.first().map(|why| format!(": {why}")).unwrap_or_default();
            return Err(format!("it has no RSA, EC or Ed25519 signing key under \"keys\"{reason}"));
        }
        let mut logged = self.dropped.lock();
        dropped
            .iter()
            .filter(|why| !logged.contains(why))
            .for_each(|why| tracing::warn!("{}: {why}", self.url));
        *logged = dropped;
        *self.keys.write() = keys.into();
        Ok(())
    }

    /// Returns a valid token's user, and for how long the token stays valid.
    ///
    /// # Errors
    /// Why the token is invalid, for the server's log.
    pub fn validate(&self, token: &str, now: Timestamp) -> Result<(String, Duration), &'static str> {
        self.verify_signature(token)?;
        let claims = unverified_claims(token).ok_or("the token's claims are malformed")?;
        if claims["iss"] != *self.issuer {
            return Err("the token's issuer is not sasl.oauthbearer.expected.issuer");
        }
        let audiences = claims["aud"].as_array().map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
        if !audiences.iter().any(|audience| self.audiences.iter().any(|expected| audience == expected)) {
            return Err("the token's audience is not in sasl.oauthbearer.expected.audience");
        }
        if claims.get("nbf").is_some_and(|start| ms_until(start, now).is_none_or(|ms| self.skew_ms < ms)) {
            return Err("the token is not valid yet: check the clocks");
        }
        let left_ms = match ms_until(&claims["exp"], now).ok_or("the token has no expiry")? {
            ms @ 1.. => ms,
            ms if 0 < ms + self.skew_ms => ms + self.skew_ms,
            _ => return Err("the token has expired"),
        };
        let user = claims[&self.user_claim]
            .as_str()
            .filter(|user| !user.trim().is_empty())
            .ok_or("the token lacks the claim in sasl.oauthbearer.sub.claim.name")?;
        Ok((user.into(), Duration::from_millis(left_ms as u64)))
    }

    /// The groups in a token that has been validated.
    pub(super) fn groups(&self, token: &str) -> Result<Vec<String>, &'static str> {
        let Some(name) = &self.groups_claim else { return Ok(Vec::new()) };
        super::groups::read(&unverified_claims(token).ok_or("the token's claims are malformed")?, name)
    }

    fn verify_signature(&self, token: &str) -> Result<(), &'static str> {
        const MALFORMED: &str = "the token is not a signed JWT of at most 64 KiB";
        let (message, signature) =
            token.rsplit_once('.').filter(|_| token.len() <= TOKEN_MAX_BYTES).ok_or(MALFORMED)?;
        let (header, _) =
            message.split_once('.').filter(|(_, claims)| !claims.contains('.')).ok_or(MALFORMED)?;
        let header = object(header).filter(|header| header["crit"].is_null()).ok_or(MALFORMED)?;
        let (algorithm, id) = (header["alg"].as_str().ok_or(MALFORMED)?, header["kid"].as_str());
        let signature = BASE64_URL_SAFE_NO_PAD.decode(signature).map_err(|_| MALFORMED)?;
        let keys = self.keys.read().clone();
        let named = || keys.iter().filter(|key| id.is_none() || key.id.as_deref() == id);
        if named().any(|key| key.has_signed(algorithm, message.as_bytes(), &signature)) {
            return Ok(());
        }
        // The issuer may have a new key: an id is optional, and may be used again.
        self.unknown_key.notify_one();
        Err(match named().next() {
            Some(_) => "the token's signature is invalid",
            None => "the token's key id is not among the issuer's usable keys",
        })
    }
}

/// The claims of a JWT, without any check. A client may read its own token so.
pub fn unverified_claims(token: &str) -> Option<Value> {
    object(token.split('.').nth(1)?)
}

fn object(base64: &str) -> Option<Value> {
    serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(base64).ok()?).ok().filter(Value::is_object)
}

/// Saturates, whatever the claim says.
fn ms_until(seconds: &Value, now: Timestamp) -> Option<i64> {
    Some(((seconds.as_f64()? * 1e3) as i64).saturating_sub(now.0))
}
