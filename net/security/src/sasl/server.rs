//! The server's side of an exchange.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use base64::prelude::*;
use ottla_base::{limits::ACCESS_NAME_MAX_BYTES, secret::Secret, types::Timestamp};

use super::{
    credential::{Credential, ITERATIONS},
    gs2,
    jwt::Validator,
    mechanism::{Mechanism, Scram},
};

/// The mechanisms of a listener, and their configuration.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Server {
    /// The enabled mechanisms.
    pub mechanisms: Vec<Mechanism>,
    /// The passwords of PLAIN, by user.
    pub plain_users: BTreeMap<String, Secret>,
    /// The validator of OAUTHBEARER.
    pub tokens: Option<Arc<Validator>>,
}

/// What an exchange needs from its node.
pub trait Context {
    /// The wall clock.
    fn now(&self) -> Timestamp;
    /// Unpredictable text without a comma.
    fn nonce(&self) -> String;
    /// A user's current credential.
    fn credential(&self, user: &str, scram: Scram) -> Option<Credential>;
    /// A key that clients do not know and that is the same on all nodes. It gives unknown users a stable salt.
    fn decoy_key(&self) -> Secret<Vec<u8>>;
}

/// A successful authentication.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Authenticated {
    /// The user's name.
    pub user: String,
    /// How long the credential stays valid, if it expires.
    pub valid_for: Option<Duration>,
    /// The groups that the user's token names.
    pub groups: Vec<String>,
}

impl Authenticated {
    pub(crate) fn new(user: String) -> Authenticated {
        Authenticated { user, valid_for: None, groups: Vec::new() }
    }
}

/// A failed authentication.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Failure {
    /// Who the client claimed to be, if it got that far.
    pub user: String,
    /// The cause, for the server's log. The client must not learn it.
    pub reason: &'static str,
}

fn failure(user: &str, reason: &'static str) -> Failure {
    Failure { user: user[..user.floor_char_boundary(ACCESS_NAME_MAX_BYTES)].into(), reason }
}

const MALFORMED: &str = "the SASL message is malformed";
const FOREIGN_ID: &str = "the authorization id differs from the authenticated user";
const WRONG_PASSWORD: &str = "the password is wrong";
const UNKNOWN_USER: &str = "the user does not exist for this mechanism";
/// The challenge with which OAUTHBEARER reports a failure (RFC 7628, section 3.2.2).
pub const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;
/// The longest first message of SCRAM, which is kept until the second.
const SCRAM_MESSAGE_MAX_BYTES: usize = 4 << 10;

/// The result of one message, with the server's reply.
pub enum Step {
    /// The client has to send another message.
    Challenge(String, Pending),
    /// The client is authenticated.
    Done(String, Authenticated),
}

/// A SCRAM exchange that waits for the client's proof.
pub struct Pending {
    scram: Scram,
    user: String,
    header: String,
    client_nonce: String,
    nonce: String,
    transcript: String,
}

impl Server {
    /// Handles the client's first message.
    ///
    /// # Errors
    /// The authentication has failed.
    pub fn begin(
        &self,
        mechanism: Mechanism,
        message: &[u8],
        context: &dyn Context,
    ) -> Result<Step, Failure> {
        let malformed = || failure("", MALFORMED);
        let message = str::from_utf8(message).map_err(|_| malformed())?;
        let (authorization_id, authenticated) = match mechanism {
            Mechanism::Scram(scram) => return challenge(scram, message, context),
            Mechanism::Gssapi => return Err(failure("", "GSSAPI needs a Kerberos acceptor")),
            Mechanism::Plain => {
                let [id, user, password] = message.splitn(4, '\0').collect::<Vec<_>>()[..] else {
                    return Err(malformed());
                };
                (id.to_owned(), self.check_plain(user, password)?)
            }
            Mechanism::OAuthBearer => {
                let (id, token) = bearer(message).ok_or_else(malformed)?;
                (id, self.check_token(token, context)?)
            }
        };
        if !authorization_id.is_empty() && authorization_id != authenticated.user {
            return Err(failure(&authenticated.user, FOREIGN_ID));
        }
        Ok(Step::Done(String::new(), authenticated))
    }

    fn check_plain(&self, user: &str, password: &str) -> Result<Authenticated, Failure> {
        // Hashes have one length, so the time reveals neither the password's length nor whether the user exists.
        let known = self.plain_users.get(user);
        let [expected, given] = [known.map_or("", |known| known.expose()), password]
            .map(|text| Scram::Sha256.hash(text.as_bytes()));
        match (known, expected == given && !password.is_empty()) {
            (Some(_), true) => Ok(Authenticated::new(user.into())),
            (Some(_), false) => Err(failure(user, WRONG_PASSWORD)),
            (None, _) => Err(failure(user, UNKNOWN_USER)),
        }
    }

    /// Checks a bearer token outside of SASL.
    ///
    /// # Errors
    /// The token is invalid.
    pub fn check_token(&self, token: &str, context: &dyn Context) -> Result<Authenticated, Failure> {
        let tokens = self.tokens.as_ref().ok_or_else(|| failure("", "OAUTHBEARER is not enabled"))?;
        let (user, left) = tokens.validate(token, context.now()).map_err(|reason| failure("", reason))?;
        let groups = tokens.groups(token).map_err(|reason| failure("", reason))?;
        Ok(Authenticated { user, valid_for: Some(left), groups })
    }

    /// Checks a password outside of SASL, against every enabled mechanism. For SCRAM this takes milliseconds.
    ///
    /// # Errors
    /// No mechanism accepts it.
    pub fn check_password(
        &self,
        user: &str,
        password: &Secret,
        context: &dyn Context,
    ) -> Result<Authenticated, Failure> {
        let is_right = |mechanism: &Mechanism| match *mechanism {
            Mechanism::Plain => self.check_plain(user, password.expose()).is_ok(),
            Mechanism::Scram(scram) => {
                let stored = context.credential(user, scram).unwrap_or_else(|| decoy(scram, user, context));
                Credential::of_password(scram, password, &stored.salt, stored.iterations).stored_key
                    == stored.stored_key
            }
            Mechanism::OAuthBearer | Mechanism::Gssapi => false,
        };
        match self.mechanisms.iter().any(is_right) {
            true => Ok(Authenticated::new(user.into())),
            false => Err(failure(user, "the user or the password is wrong")),
        }
    }
}

fn bearer(message: &str) -> Option<(String, &str)> {
    let (id, rest) = gs2::split(message)?;
    let mut pairs = rest.strip_prefix('\x01')?.strip_suffix("\x01\x01")?.split('\x01');
    let (scheme, token) = pairs.find_map(|pair| pair.strip_prefix("auth="))?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| (id, token.trim()))
}

/// A credential for a user that does not exist. No hash equals its empty key.
fn decoy(scram: Scram, user: &str, context: &dyn Context) -> Credential {
    let salt = BASE64_URL_SAFE_NO_PAD.encode(&scram.hmac(&context.decoy_key(), user).expose()[..24]).into();
    Credential {
        iterations: *ITERATIONS.start(),
        salt,
        stored_key: Secret::default(),
        server_key: Secret::default(),
    }
}

fn challenge(scram: Scram, message: &str, context: &dyn Context) -> Result<Step, Failure> {
    let parsed =
        gs2::split(message).filter(|_| message.len() <= SCRAM_MESSAGE_MAX_BYTES).and_then(|(id, bare)| {
            let mut fields = bare.split(',');
            let user = gs2::unescape(fields.next()?.strip_prefix("n=")?)?;
            Some((id, bare, user, fields.next()?.strip_prefix("r=").filter(|nonce| !nonce.is_empty())?))
        });
    let (id, bare, user, client_nonce) = parsed.ok_or_else(|| failure("", MALFORMED))?;
    if !id.is_empty() && id != user {
        return Err(failure(&user, FOREIGN_ID));
    }
    if bare.split(',').any(|field| field == "tokenauth=true") {
        return Err(failure(&user, "delegation tokens are not supported"));
    }
    let credential = context.credential(&user, scram).unwrap_or(decoy(scram, &user, context));
    let nonce = format!("{client_nonce}{}", context.nonce());
    let reply =
        format!("r={nonce},s={},i={}", BASE64_STANDARD.encode(&credential.salt), credential.iterations);
    let (header, transcript) =
        (BASE64_STANDARD.encode(&message[..message.len() - bare.len()]), format!("{bare},{reply}"));
    Ok(Step::Challenge(
        reply,
        Pending { scram, user, header, client_nonce: client_nonce.into(), nonce, transcript },
    ))
}

impl Pending {
    /// Handles the client's final message.
    ///
    /// # Errors
    /// The authentication has failed.
    pub fn finish(self, message: &[u8], context: &dyn Context) -> Result<Step, Failure> {
        let Pending { scram, user, .. } = &self;
        let parsed = str::from_utf8(message).ok().and_then(|message| {
            let (unproven, proof) = message.rsplit_once(",p=")?;
            let mut fields = unproven.split(',');
            fields.next()?.strip_prefix("c=").filter(|header| *header == self.header)?;
            Some((unproven, fields.next()?.strip_prefix("r=")?, BASE64_STANDARD.decode(proof).ok()?))
        });
        let (unproven, nonce, proof) = parsed.ok_or_else(|| failure(user, MALFORMED))?;
        // librdkafka before 2.6.1 repeats its own nonce in front. That form has the server's nonce too, so it cannot be replayed.
        if nonce != self.nonce && nonce.strip_prefix(&self.client_nonce) != Some(&self.nonce) {
            return Err(failure(user, "the nonce is wrong"));
        }
        // The user may have been deleted since the challenge.
        let known = context.credential(user, *scram);
        let reason = if known.is_some() { WRONG_PASSWORD } else { UNKNOWN_USER };
        let (credential, transcript) =
            (known.unwrap_or(decoy(*scram, user, context)), format!("{},{unproven}", self.transcript));
        if credential
            .mask(*scram, &transcript, &proof)
            .is_none_or(|key| scram.hash(key.expose()) != credential.stored_key)
        {
            return Err(failure(user, reason));
        }
        let signature = BASE64_STANDARD.encode(scram.hmac(&credential.server_key, &transcript).expose());
        Ok(Step::Done(format!("v={signature}"), Authenticated::new(self.user)))
    }
}
