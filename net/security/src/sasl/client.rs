//! The client's side of an exchange.

use std::collections::BTreeMap;

use base64::prelude::*;
use ottla_base::secret::Secret;
use parking_lot::Mutex;

use super::{
    credential::{Credential, ITERATIONS},
    gs2,
    mechanism::Scram,
};

/// The only message of PLAIN.
pub fn plain(user: &str, password: &Secret) -> Secret {
    format!("\0{user}\0{}", password.expose()).into()
}

/// The first message of OAUTHBEARER.
pub fn bearer(token: &Secret, extensions: &BTreeMap<String, Secret>) -> Secret {
    let extensions: String =
        extensions.iter().map(|(name, value)| format!("{name}={}\x01", value.expose())).collect();
    format!("n,,\x01auth=Bearer {}\x01{extensions}\x01", token.expose()).into()
}

/// A user who authenticates with SCRAM.
pub struct ScramClient {
    /// The variant.
    pub scram: Scram,
    user: String,
    password: Secret,
    /// The last credential and its client key. Deriving them takes milliseconds, and all brokers send the same salt.
    derived: Mutex<Option<(Credential, Secret<Vec<u8>>)>>,
}

/// The signature by which a server proves that it has the user's credential.
pub struct ServerSignature(Secret<Vec<u8>>);

impl ScramClient {
    /// A client for any number of exchanges.
    pub fn new(scram: Scram, user: &str, password: Secret) -> ScramClient {
        ScramClient { scram, user: gs2::escape(user), password, derived: Mutex::default() }
    }

    /// Whether it logs in as this user.
    pub fn is_user(&self, user: &str) -> bool {
        self.user == gs2::escape(user)
    }

    /// The first message.
    pub fn first(&self, nonce: &str) -> String {
        format!("n,,n={},r={nonce}", self.user)
    }

    /// The final message, and the signature that the server has to reply with.
    ///
    /// # Errors
    /// The challenge is malformed, or would weaken the proof or take too long.
    pub fn prove(&self, nonce: &str, challenge: &[u8]) -> Result<(String, ServerSignature), String> {
        let parsed = str::from_utf8(challenge).ok().and_then(|challenge| {
            let mut fields = challenge.split(',');
            let mut field = |name| fields.next()?.strip_prefix(name);
            let both = field("r=").filter(|both| both.starts_with(nonce) && *both != nonce)?;
            Some((challenge, both, BASE64_STANDARD.decode(field("s=")?).ok()?, field("i=")?.parse().ok()?))
        });
        let (challenge, both, salt, iterations) =
            parsed.ok_or("the broker's SCRAM challenge is malformed, or has a wrong nonce")?;
        if !ITERATIONS.contains(&iterations) {
            return Err(format!(
                "the broker asks for {iterations} SCRAM iterations, and only 4096 to 16384 are accepted"
            ));
        }
        let mut derived = self.derived.lock();
        derived.take_if(|(credential, _)| credential.salt != salt || credential.iterations != iterations);
        let (credential, key) = derived.get_or_insert_with(|| {
            let salted = self.scram.salted_password(&self.password, &salt, iterations);
            (
                Credential::of_salted(self.scram, &salted, &salt, iterations),
                self.scram.hmac(&salted, "Client Key"),
            )
        });
        let unproven = format!("c=biws,r={both}");
        let transcript = format!("n={},r={nonce},{challenge},{unproven}", self.user);
        let proof = credential
            .mask(self.scram, &transcript, key.expose())
            .expect("keys and signatures have one length");
        Ok((
            format!("{unproven},p={}", BASE64_STANDARD.encode(proof.expose())),
            ServerSignature(self.scram.hmac(&credential.server_key, &transcript)),
        ))
    }
}

impl ServerSignature {
    /// Whether the server's final message has this signature.
    pub fn is_in(&self, message: &[u8]) -> bool {
        let first = message.split(|byte| *byte == b',').next().and_then(|field| field.strip_prefix(b"v="));
        first
            .and_then(|text| BASE64_STANDARD.decode(text).ok())
            .is_some_and(|signature| Secret::new(signature) == self.0)
    }
}
