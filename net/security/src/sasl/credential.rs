//! What a server stores of a SCRAM password. It is enough to verify a client, but not to authenticate as one.

use std::{collections::BTreeMap, ops::RangeInclusive};

use base64::prelude::*;
use ottla_base::{collect::CollectTree, secret::Secret};

use super::mechanism::Scram;

/// The iteration counts that servers store and clients accept.
pub const ITERATIONS: RangeInclusive<u32> = 4_096..=16_384;

/// One user's credential for one variant of SCRAM.
#[derive(Clone)]
pub struct Credential {
    /// The number of iterations with which the password was hashed.
    pub iterations: u32,
    pub(super) salt: Vec<u8>,
    pub(super) stored_key: Secret<Vec<u8>>,
    pub(super) server_key: Secret<Vec<u8>>,
}

impl Credential {
    /// Derives the credential from a password.
    pub fn of_password(scram: Scram, password: &Secret, salt: &[u8], iterations: u32) -> Credential {
        Credential::of_salted(scram, &scram.salted_password(password, salt, iterations), salt, iterations)
    }

    /// Derives the credential from a salted password, as administrative clients send it.
    pub fn of_salted(scram: Scram, salted: &Secret<Vec<u8>>, salt: &[u8], iterations: u32) -> Credential {
        let stored_key = scram.hash(scram.hmac(salted, "Client Key").expose());
        Credential { iterations, salt: salt.into(), stored_key, server_key: scram.hmac(salted, "Server Key") }
    }

    /// A credential that another server has stored. `keys` are the stored key and then the server key. Returns `None` if they
    /// do not have the mechanism's length.
    pub fn of_keys(scram: Scram, keys: &[u8], salt: &[u8], iterations: u32) -> Option<Credential> {
        let length = scram.hash(&[]).expose().len();
        let (stored, server) = keys.split_at_checked(length).filter(|(_, server)| server.len() == length)?;
        let [stored_key, server_key] = [stored, server].map(|key| Secret::new(key.to_vec()));
        Some(Credential { iterations, salt: salt.into(), stored_key, server_key })
    }

    /// The salt, and the keys as [`of_keys`](Self::of_keys) takes them.
    pub fn salt_and_keys(&self) -> (&[u8], Secret<Vec<u8>>) {
        (&self.salt, Secret::new([self.stored_key.expose().as_slice(), self.server_key.expose()].concat()))
    }

    /// The text that the metadata stores.
    pub fn encode(&self) -> Secret {
        let [salt, stored, server] = [&self.salt, self.stored_key.expose(), self.server_key.expose()]
            .map(|bytes| BASE64_STANDARD.encode(bytes));
        format!("salt={salt},stored_key={stored},server_key={server},iterations={}", self.iterations).into()
    }

    /// Reads what [`encode`](Self::encode) has written.
    pub fn decode(text: &Secret) -> Option<Credential> {
        Credential::of_fields(
            &text.expose().split(',').filter_map(|field| field.split_once('=')).collect_tree(),
        )
    }

    fn of_fields(fields: &BTreeMap<&str, &str>) -> Option<Credential> {
        let bytes = |name| BASE64_STANDARD.decode(fields.get(name)?).ok();
        Some(Credential {
            iterations: fields.get("iterations")?.parse().ok()?,
            salt: bytes("salt")?,
            stored_key: Secret::new(bytes("stored_key")?),
            server_key: Secret::new(bytes("server_key")?),
        })
    }

    /// XORs the client's signature into `bytes`, which turns its key into its proof and back.
    pub(super) fn mask(&self, scram: Scram, transcript: &str, bytes: &[u8]) -> Option<Secret<Vec<u8>>> {
        let signature = scram.hmac(&self.stored_key, transcript);
        (bytes.len() == signature.expose().len())
            .then(|| Secret::new(bytes.iter().zip(signature.expose()).map(|(a, b)| a ^ b).collect()))
    }
}

/// Parses users in the syntax of `kafka-storage.sh --add-scram`, separated by semicolons. Instead of a `password`, an entry may
/// have a `salt` with a `saltedpassword`, or the fields of [`Credential::encode`].
///
/// # Errors
/// An entry is malformed. The message quotes nothing of it.
pub fn initial_users(
    mut text: &str,
    mut new_salt: impl FnMut() -> String,
) -> Result<Vec<(String, Scram, Credential)>, String> {
    let mut users = Vec::new();
    while !text.trim().is_empty() {
        let user = entry(&mut text).and_then(|(scram, fields)| {
            let name = fields.get("name").filter(|name| !name.is_empty())?;
            Some((name.to_string(), scram, initial_credential(scram, &fields, new_salt())?))
        });
        users.push(user.ok_or_else(|| format!("entry {} is malformed: write SCRAM-SHA-512=[name=NAME,password=\"PASSWORD\"], optionally with 4096 to 16384 iterations", users.len() + 1))?);
    }
    Ok(users)
}

fn entry<'a>(text: &mut &'a str) -> Option<(Scram, BTreeMap<&'a str, &'a str>)> {
    const FIELDS: [&str; 7] =
        ["name", "password", "iterations", "salt", "saltedpassword", "stored_key", "server_key"];
    let ((scram, mut rest), mut fields) = (text.split_once("=[")?, BTreeMap::new());
    loop {
        let (key, tail) = rest.trim_start().split_once('=').filter(|(key, _)| FIELDS.contains(key))?;
        let (value, tail) = match tail.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"')?,
            None => tail.split_at(tail.find([',', ']'])?),
        };
        fields.insert(key, value);
        if let Some(tail) = tail.strip_prefix(']') {
            *text = tail.trim_start().trim_start_matches(';');
            return Some((scram.trim().parse().ok()?, fields));
        }
        rest = tail.strip_prefix(',')?;
    }
}

fn initial_credential(scram: Scram, fields: &BTreeMap<&str, &str>, new_salt: String) -> Option<Credential> {
    let iterations = fields
        .get("iterations")
        .map_or(Ok(*ITERATIONS.start()), |count| count.parse())
        .ok()
        .filter(|count| ITERATIONS.contains(count))?;
    let bytes = |name| fields.get(name).map(|text| BASE64_STANDARD.decode(text)).transpose().ok();
    match (
        fields.get("password").filter(|password| !password.is_empty()),
        bytes("saltedpassword")?,
        bytes("salt")?,
    ) {
        (Some(&password), None, salt) => Some(Credential::of_password(
            scram,
            &password.into(),
            &salt.unwrap_or(new_salt.into()),
            iterations,
        )),
        (None, Some(salted), Some(salt)) => {
            Some(Credential::of_salted(scram, &Secret::new(salted), &salt, iterations))
        }
        _ => Credential::of_fields(fields),
    }
}
