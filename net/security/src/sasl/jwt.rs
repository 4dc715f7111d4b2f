//! Validation of bearer tokens against an issuer's public keys (JWKS).

use std::{sync::Arc, time::Duration};

use jsonwebtoken::{
    Algorithm, AlgorithmFamily, DecodingKey, crypto,
    dangerous::insecure_decode_claims,
    decode_header,
    jwk::{Jwk, PublicKeyUse},
};
use ottla_base::types::Timestamp;
use parking_lot::RwLock;
use serde_json::Value;
use tokio::sync::Notify;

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
    /// Notified when a token names an unknown key, as after the issuer has rotated its keys.
    pub unknown_key: Notify,
    issuer: String,
    audiences: Vec<String>,
    user_claim: String,
    skew_ms: i64,
    keys: RwLock<Arc<[Key]>>,
}

struct Key {
    id: Option<String>,
    algorithm: Option<Algorithm>,
    key: DecodingKey,
}

impl Validator {
    /// Reads the `sasl.oauthbearer.*` settings.
    ///
    /// # Errors
    /// The keys, the issuer or the audience are not named.
    pub fn new(properties: &Properties) -> Result<Validator, String> {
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
            skew_ms: i64::from(properties.parse::<u32>("sasl.oauthbearer.clock.skew.seconds")?.unwrap_or(30))
                * 1_000,
            keys: RwLock::default(),
        })
    }

    /// Replaces the keys with the public signing keys of a JWKS document.
    ///
    /// # Errors
    /// The document has none. The previous keys stay in use.
    pub fn set_keys(&self, jwks: &[u8]) -> Result<(), String> {
        let document: Value = serde_json::from_str(&ottla_base::properties::decode_text(jwks))
            .map_err(|e| format!("it is not JSON: {e}"))?;
        let usable = |entry: &Value| {
            let jwk: Jwk = serde_json::from_value(entry.clone()).ok()?;
            // Anyone who can read a symmetric key can sign with it.
            let key = DecodingKey::from_jwk(&jwk).ok().filter(|key| key.family() != AlgorithmFamily::Hmac)?;
            let algorithm = entry["alg"].as_str().map(str::parse).transpose().ok()?;
            jwk.common
                .public_key_use
                .is_none_or(|purpose| purpose == PublicKeyUse::Signature)
                .then_some(Key { id: jwk.common.key_id, algorithm, key })
        };
        let keys: Arc<[Key]> = document["keys"].as_array().into_iter().flatten().filter_map(usable).collect();
        if keys.is_empty() {
            return Err("it has no RSA, EC or Ed25519 signing key under \"keys\"".into());
        }
        *self.keys.write() = keys;
        Ok(())
    }

    /// Returns a valid token's user, and for how long the token stays valid.
    ///
    /// # Errors
    /// Why the token is invalid, for the server's log.
    pub fn validate(&self, token: &str, now: Timestamp) -> Result<(String, Duration), &'static str> {
        self.verify_signature(token)?;
        // The library would check the claims against the system's clock instead of the environment's.
        let claims: Value = insecure_decode_claims(token).map_err(|_| "the token's claims are malformed")?;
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

    fn verify_signature(&self, token: &str) -> Result<(), &'static str> {
        const MALFORMED: &str = "the token is not a signed JWT of at most 64 KiB";
        let (message, signature) =
            token.rsplit_once('.').filter(|_| token.len() <= TOKEN_MAX_BYTES).ok_or(MALFORMED)?;
        let header = decode_header(token).ok().filter(|header| header.crit.is_none()).ok_or(MALFORMED)?;
        let keys = self.keys.read().clone();
        let mut named = keys.iter().filter(|key| header.kid.is_none() || key.id == header.kid).peekable();
        if named.peek().is_none() {
            self.unknown_key.notify_one();
            return Err("the token's key id is not among the issuer's keys");
        }
        let has_signed = |Key { algorithm, key, .. }: &Key| {
            key.family().algorithms().contains(&header.alg)
                && algorithm.is_none_or(|algorithm| algorithm == header.alg)
                && crypto::verify(signature, message.as_bytes(), key, header.alg).unwrap_or(false)
        };
        if named.any(has_signed) { Ok(()) } else { Err("the token's signature is invalid") }
    }
}

/// Saturates, whatever the claim says.
fn ms_until(seconds: &Value, now: Timestamp) -> Option<i64> {
    Some(((seconds.as_f64()? * 1e3) as i64).saturating_sub(now.0))
}
