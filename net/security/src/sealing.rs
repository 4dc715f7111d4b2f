//! Encrypts secrets that have to be stored, with a key that the operator keeps elsewhere.
//!
//! A sealed secret is `sealed:1:` and then, in Base64, a nonce of 12 bytes and the output of AES-256-GCM-SIV. The key is derived
//! from the operator's secret by HKDF-SHA-256.

use aws_lc_rs::{
    aead::{AES_256_GCM_SIV, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hkdf::{HKDF_SHA256, Salt},
};
use base64::{Engine, engine::general_purpose::STANDARD};
use ottla_base::secret::Secret;
use zeroize::Zeroizing;

const PREFIX: &str = "sealed:1:";

/// The least length of an operator's secret. It is not stretched, so it has to be random.
pub const SECRET_MIN_BYTES: usize = 32;

/// Whether a stored value is encrypted.
pub fn is_sealed(value: &Secret) -> bool {
    value.expose().starts_with(PREFIX)
}

/// The key that an operator's secret stands for.
pub struct SealingKey(LessSafeKey);

impl SealingKey {
    /// Derives the key.
    pub fn new(secret: &str) -> SealingKey {
        let extracted = Salt::new(HKDF_SHA256, PREFIX.as_bytes()).extract(secret.as_bytes());
        let expanded = extracted.expand(&[], &AES_256_GCM_SIV).expect("the key is short enough");
        SealingKey(LessSafeKey::new(UnboundKey::from(expanded)))
    }

    /// Encrypts a value, so that it can be opened only for the same `owner`.
    pub fn seal(&self, owner: &str, value: &Secret, mut random: impl FnMut() -> u64) -> Secret {
        let nonce: [u8; NONCE_LEN] = std::array::from_fn(|_| random() as u8);
        let mut bytes = Zeroizing::new(value.expose().clone().into_bytes());
        self.0
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(owner), &mut *bytes)
            .expect("the value is short enough");
        format!("{PREFIX}{}", STANDARD.encode([&nonce[..], &bytes].concat())).into()
    }

    /// Decrypts a value, unless it has another key or owner, or was changed.
    pub fn open(&self, owner: &str, sealed: &Secret) -> Option<Secret> {
        let mut bytes = Zeroizing::new(STANDARD.decode(sealed.expose().strip_prefix(PREFIX)?).ok()?);
        let (nonce, rest) = bytes.split_first_chunk_mut()?;
        let plain =
            self.0.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(owner), rest).ok()?;
        Some(str::from_utf8(plain).ok()?.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_key_and_owner_open_a_secret() {
        let (key, password) = (SealingKey::new("one"), Secret::from("hunter2"));
        let sealed = key.seal("east", &password, || 7);
        assert!(is_sealed(&sealed) && !is_sealed(&password) && !sealed.expose().contains("hunter2"));
        assert!(key.open("east", &sealed) == Some(password));
        assert!(
            key.open("west", &sealed).is_none() && SealingKey::new("two").open("east", &sealed).is_none()
        );
        assert!(key.open("east", &Secret::from(&sealed.expose()[..20])).is_none());
    }
}
