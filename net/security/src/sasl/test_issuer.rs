//! A token issuer for tests and simulations. Ed25519 needs no randomness, so equal claims give equal tokens.

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use base64::prelude::*;
use serde_json::{Value, json};

/// The `iss` claim of the tokens.
pub const ISSUER: &str = "https://issuer.example";
/// Their `aud` claim.
pub const AUDIENCE: &str = "ottla";

/// Signs tokens with one key.
pub struct Issuer {
    id: String,
    key: Ed25519KeyPair,
}

impl Issuer {
    /// The issuer with the key of this number, which is also the key's id.
    pub fn new(number: u8) -> Issuer {
        Issuer {
            id: number.to_string(),
            key: Ed25519KeyPair::from_seed_unchecked(&[number; 32]).expect("any 32 bytes are a key"),
        }
    }

    /// The document with its public key.
    pub fn jwks(&self) -> String {
        let x = BASE64_URL_SAFE_NO_PAD.encode(self.key.public_key());
        json!({ "keys": [{ "kty": "OKP", "crv": "Ed25519", "kid": self.id, "x": x }] }).to_string()
    }

    /// A token that is valid until `expiry_ms` after the epoch.
    pub fn token(&self, user: &str, expiry_ms: i64) -> String {
        let claims = json!({ "iss": ISSUER, "aud": AUDIENCE, "sub": user, "exp": expiry_ms / 1_000 });
        self.sign(&json!({ "alg": "EdDSA", "kid": self.id }), &claims)
    }

    /// A token with any header and claims.
    pub fn sign(&self, header: &Value, claims: &Value) -> String {
        let message = [header, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        format!("{message}.{}", BASE64_URL_SAFE_NO_PAD.encode(self.key.sign(message.as_bytes())))
    }
}
