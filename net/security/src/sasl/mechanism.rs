//! The mechanisms, and the hash functions of SCRAM.

use std::{fmt, num::NonZeroU32, str::FromStr};

use aws_lc_rs::{digest, hmac, pbkdf2};
use ottla_base::secret::Secret;

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
#[non_exhaustive]
pub enum Mechanism {
    Plain,
    Scram(Scram),
    OAuthBearer,
    Gssapi,
}

/// A variant of SCRAM, with its number on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
#[non_exhaustive]
pub enum Scram {
    Sha256 = 1,
    Sha512 = 2,
}

impl Mechanism {
    /// Every supported mechanism.
    pub const VALUES: &[Mechanism] = &[
        Self::Plain,
        Self::Scram(Scram::Sha256),
        Self::Scram(Scram::Sha512),
        Self::OAuthBearer,
        Self::Gssapi,
    ];

    /// The registered name.
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => "PLAIN",
            Mechanism::Scram(scram) => scram.name(),
            Mechanism::OAuthBearer => "OAUTHBEARER",
            Mechanism::Gssapi => "GSSAPI",
        }
    }
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Mechanism {
    type Err = String;

    fn from_str(name: &str) -> Result<Mechanism, String> {
        Self::VALUES.iter().copied().find(|mechanism| mechanism.name().eq_ignore_ascii_case(name)).ok_or_else(
            || {
                format!(
                    "{name} is not supported: use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI"
                )
            },
        )
    }
}

impl FromStr for Scram {
    type Err = String;

    fn from_str(name: &str) -> Result<Scram, String> {
        match name.parse() {
            Ok(Mechanism::Scram(scram)) => Ok(scram),
            _ => Err("use SCRAM-SHA-256 or SCRAM-SHA-512".into()),
        }
    }
}

impl Scram {
    /// Both variants.
    pub const VALUES: &[Scram] = &[Scram::Sha256, Scram::Sha512];

    /// The variant that has this number on the wire.
    pub fn from_code(code: i8) -> Option<Scram> {
        Self::VALUES.iter().copied().find(|scram| *scram as i8 == code)
    }

    /// The name of the mechanism.
    pub fn name(self) -> &'static str {
        match self {
            Scram::Sha256 => "SCRAM-SHA-256",
            Scram::Sha512 => "SCRAM-SHA-512",
        }
    }

    fn algorithms(self) -> (hmac::Algorithm, pbkdf2::Algorithm) {
        match self {
            Scram::Sha256 => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
            Scram::Sha512 => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
        }
    }

    /// `SaltedPassword` of RFC 5802. As in Kafka, the password's UTF-8 is used without normalization.
    pub fn salted_password(self, password: &Secret, salt: &[u8], iterations: u32) -> Secret<Vec<u8>> {
        let (hmac, pbkdf2) = self.algorithms();
        let mut salted = vec![0; hmac.digest_algorithm().output_len()];
        pbkdf2::derive(
            pbkdf2,
            NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN),
            salt,
            password.expose().as_bytes(),
            &mut salted,
        );
        Secret::new(salted)
    }

    pub(super) fn hmac(self, key: &Secret<Vec<u8>>, message: &str) -> Secret<Vec<u8>> {
        Secret::new(
            hmac::sign(&hmac::Key::new(self.algorithms().0, key.expose()), message.as_bytes())
                .as_ref()
                .to_vec(),
        )
    }

    pub(super) fn hash(self, bytes: &[u8]) -> Secret<Vec<u8>> {
        Secret::new(digest::digest(self.algorithms().0.digest_algorithm(), bytes).as_ref().to_vec())
    }
}
