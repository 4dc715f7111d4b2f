//! Key stores and trust stores, as PEM, PKCS#12 or JKS.

use ottla_base::{env::ReadFile, secret::Secret, text::decode_text};
use p12_keystore::{KeyStore, KeyStoreEntry, Pkcs12ImportPolicy};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::{encrypted_key, jks};
use crate::Properties;

/// The unparsed contents of a store, which a reload compares with the last ones.
#[derive(PartialEq)]
pub(super) struct Source {
    /// `ssl.keystore` or `ssl.truststore`.
    prefix: &'static str,
    /// The setting and the file, for messages.
    pub(super) origin: String,
    path: String,
    bytes: Secret<Vec<u8>>,
}

#[derive(Default)]
pub(super) struct Store {
    pub(super) key: Option<PrivateKeyDer<'static>>,
    pub(super) certificates: Vec<CertificateDer<'static>>,
}

impl Source {
    /// The keys after Kafka's are librdkafka's.
    pub(super) fn key_store(properties: &Properties, files: ReadFile<'_>) -> Result<Option<Source>, String> {
        let paths = ["ssl.keystore.location", "ssl.key.location", "ssl.certificate.location"];
        let texts =
            ["ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.key.pem", "ssl.certificate.pem"];
        Source::read("ssl.keystore", &paths, &texts, properties, files)
    }

    pub(super) fn trust_store(
        properties: &Properties,
        files: ReadFile<'_>,
    ) -> Result<Option<Source>, String> {
        let (paths, texts) =
            (["ssl.truststore.location", "ssl.ca.location"], ["ssl.truststore.certificates", "ssl.ca.pem"]);
        Source::read("ssl.truststore", &paths, &texts, properties, files)
    }

    fn read(
        prefix: &'static str,
        paths: &[&str],
        texts: &[&str],
        properties: &Properties,
        files: ReadFile<'_>,
    ) -> Result<Option<Source>, String> {
        let kind = properties.get(&format!("{prefix}.type")).unwrap_or("PEM").to_uppercase();
        if !["PEM", "PKCS12", "JKS"].contains(&&*kind) {
            return Err(format!("{prefix}.type: {kind} is not supported: use PEM, PKCS12 or JKS"));
        }
        let [paths, texts]: [Vec<(&str, &str)>; 2] = [paths, texts]
            .map(|keys| keys.iter().filter_map(|key| Some((*key, properties.get(key)?))).collect());
        let (origin, path) = match (paths.first(), texts.first()) {
            (None, None) => return Ok(None),
            (Some((path, _)), Some((text, _))) => {
                return Err(format!("{path}: {text} is set too: remove one of them"));
            }
            (Some((key, path)), None) => (format!("{key}: {path}"), path.to_string()),
            (None, Some((key, _))) => (key.to_string(), String::new()),
        };
        let mut bytes: Vec<u8> = texts.iter().flat_map(|(_, text)| text.bytes()).collect();
        for (key, path) in paths {
            if path.contains("-----BEGIN") {
                return Err(format!("{key}: the value is PEM text: give the path of a file"));
            }
            bytes.extend(files(path).map_err(|e| format!("{key}: {path}: {e}"))?);
        }
        Ok(Some(Source { prefix, origin, path, bytes: Secret::new(bytes) }))
    }

    /// Recognizes the format by the contents: Java reads both PKCS#12 and JKS under either type.
    pub(super) fn parse(&self, properties: &Properties) -> Result<Store, String> {
        let (bytes, path) = (self.bytes.expose(), &self.path);
        let text = decode_text(bytes).map(Secret::new);
        let parsed = match bytes[..] {
            _ if bytes.starts_with(&jks::MAGIC) => self.parse_jks(properties),
            [0xce, 0xce, 0xce, 0xce, ..] => {
                let converted = format!("{}.p12", path.trim_end_matches(".jceks"));
                Err(format!(
                    "the JCEKS format is not supported. Convert the file with `keytool -importkeystore -srcstoretype JCEKS -srckeystore {} -destkeystore {} \
                     -deststoretype PKCS12`, and use the new one",
                    quoted(path),
                    quoted(&converted)
                ))
            }
            _ if let Ok(text) = &text
                && text.expose().contains("-----BEGIN ") =>
            {
                from_pem(text.expose(), properties.get("ssl.key.password"))
            }
            _ if x509_parser::parse_x509_certificate(bytes).is_ok() => {
                Ok(Store { key: None, certificates: vec![bytes.clone().into()] })
            }
            [0x30, ..] => self.parse_pkcs12(properties),
            _ => match &text {
                Ok(_) => Err("this is neither PEM nor PKCS#12 nor JKS".into()),
                Err(why) => Err(format!("this is neither PEM nor PKCS#12 nor JKS. Read as PEM, {why}")),
            },
        };
        match parsed {
            Ok(store) if store.certificates.is_empty() => {
                Err(format!("{}: it contains no certificate", self.origin))
            }
            parsed => parsed.map_err(|why| format!("{}: {why}", self.origin)),
        }
    }

    /// As in Java, a store opens without its password, but then its checksum is not checked.
    fn parse_jks(&self, properties: &Properties) -> Result<Store, String> {
        let (bytes, setting) = (self.bytes.expose(), format!("{}.password", self.prefix));
        let entries = jks::entries(bytes).ok_or("this JKS file is truncated or malformed")?;
        let password = properties.get(&setting);
        if password.is_some_and(|password| !jks::is_intact(bytes, password)) {
            return Err(format!("the password is wrong, or this JKS file is damaged: check {setting}"));
        }
        let der = |certificate: &&[u8]| CertificateDer::from(certificate.to_vec());
        let mut keys =
            entries.iter().filter_map(|entry| Some((entry.encrypted_key?, &entry.certificates))).peekable();
        if self.prefix != "ssl.keystore" || keys.peek().is_none() {
            let trusted = entries.iter().filter_map(|entry| entry.certificates.first());
            return Ok(Store { key: None, certificates: trusted.map(der).collect() });
        }
        let password = properties.get("ssl.key.password").or(password).unwrap_or_default();
        let (key, chain) = keys.find_map(|(key, chain)| Some((jks::decrypt(key, password)?, chain))).ok_or(
            "the key cannot be decrypted: check ssl.key.password, whose default is ssl.keystore.password",
        )?;
        Ok(Store {
            key: Some(PrivateKeyDer::Pkcs8(key.into())),
            certificates: chain.iter().map(der).collect(),
        })
    }

    fn parse_pkcs12(&self, properties: &Properties) -> Result<Store, String> {
        let setting = format!("{}.password", self.prefix);
        let store = KeyStore::from_pkcs12(
            self.bytes.expose(),
            properties.get(&setting).unwrap_or_default(),
            Pkcs12ImportPolicy::Relaxed,
        )
        .map_err(|e| format!("it cannot be opened as PKCS#12 ({e}): check {setting}"))?;
        let der =
            |certificate: &p12_keystore::Certificate| CertificateDer::from(certificate.as_der().to_vec());
        if let ("ssl.keystore", Some((_, chain))) = (self.prefix, store.private_key_chain()) {
            let key = PrivateKeyDer::Pkcs8(chain.key().as_der().to_vec().into());
            return Ok(Store { key: Some(key), certificates: chain.certs().iter().map(der).collect() });
        }
        let trusted = store.entries().filter_map(|(_, entry)| match entry {
            KeyStoreEntry::Certificate(certificate) => Some(certificate),
            KeyStoreEntry::PrivateKeyChain(chain) => chain.certs().first(),
            KeyStoreEntry::Secret(_) => None,
        });
        Ok(Store { key: None, certificates: trusted.map(der).collect() })
    }
}

/// Quotes a path for a shell.
fn quoted(path: &str) -> String {
    format!("'{}'", path.replace('\'', "'\\''"))
}

fn from_pem(text: &str, password: Option<&str>) -> Result<Store, String> {
    // The library's errors may quote the text.
    let sections =
        pem::parse_many(text).ok().filter(|sections| sections.len() == text.matches("-----BEGIN ").count());
    let mut store = Store::default();
    for section in sections.ok_or("a PEM section is truncated or malformed")? {
        let der = section.contents().to_vec();
        match section.tag() {
            _ if section.headers().get("DEK-Info").is_some() => return Err(encrypted_key::UNSUPPORTED.into()),
            "CERTIFICATE" => store.certificates.push(der.into()),
            "PRIVATE KEY" => store.key = Some(PrivateKeyDer::Pkcs8(der.into())),
            "RSA PRIVATE KEY" => store.key = Some(PrivateKeyDer::Pkcs1(der.into())),
            "EC PRIVATE KEY" => store.key = Some(PrivateKeyDer::Sec1(der.into())),
            "ENCRYPTED PRIVATE KEY" => {
                let password = password.ok_or("the key is encrypted: set ssl.key.password")?;
                store.key = Some(PrivateKeyDer::Pkcs8(encrypted_key::decrypt(&der, password)?.into()));
            }
            _ => {}
        }
    }
    Ok(store)
}
