//! Encrypted PKCS#8 keys: PBES2, which OpenSSL writes by default, and PBE-SHA1-3DES, which keys for Kafka often use.

use cbc::cipher::{BlockModeDecrypt, KeyIvInit, block_padding::Pkcs7};
use pkcs8::{EncryptedPrivateKeyInfoRef, der::Decode};
use pkcs12::{
    PKCS_12_PBE_WITH_SHAAND3_KEY_TRIPLE_DES_CBC,
    kdf::{Pkcs12KeyType, derive_key_utf8},
    pbe_params::{EncryptedPrivateKeyInfo, Pkcs12PbeParams},
};

pub(super) const UNSUPPORTED: &str =
    "the key's encryption is not supported: convert it with `openssl pkcs8 -topk8 -v2 aes-256-cbc`";
const WRONG_PASSWORD: &str = "the key cannot be decrypted: check ssl.key.password";

pub(super) fn decrypt(der: &[u8], password: &str) -> Result<Vec<u8>, &'static str> {
    let info = EncryptedPrivateKeyInfo::from_der(der).map_err(|_| UNSUPPORTED)?;
    if info.encryption_algorithm.oid == PKCS_12_PBE_WITH_SHAAND3_KEY_TRIPLE_DES_CBC {
        return triple_des(&info, password).ok_or(WRONG_PASSWORD);
    }
    let info = EncryptedPrivateKeyInfoRef::from_der(der)
        .ok()
        .filter(|info| info.encryption_algorithm.pbes2().is_some());
    Ok(info.ok_or(UNSUPPORTED)?.decrypt(password).map_err(|_| WRONG_PASSWORD)?.as_bytes().to_vec())
}

/// RFC 7292, appendix B.
fn triple_des(info: &EncryptedPrivateKeyInfo, password: &str) -> Option<Vec<u8>> {
    let Pkcs12PbeParams { salt, iterations } =
        info.encryption_algorithm.parameters.as_ref()?.decode_as().ok()?;
    let derive = |purpose, length| {
        derive_key_utf8::<sha1::Sha1>(password, salt.as_bytes(), purpose, iterations, length).ok()
    };
    let (key, iv) = (derive(Pkcs12KeyType::EncryptionKey, 24)?, derive(Pkcs12KeyType::Iv, 8)?);
    cbc::Decryptor::<des::TdesEde3>::new_from_slices(&key, &iv)
        .ok()?
        .decrypt_padded_vec::<Pkcs7>(info.encrypted_data.as_bytes())
        .ok()
}
