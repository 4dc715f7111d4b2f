//! The trust store for clients of a server that has a key store, but no trust store.

use std::collections::BTreeMap;

use ottla_base::{collect::CollectTree, env::ReadFile};
use x509_parser::parse_x509_certificate;

use super::stores::Source;
use crate::{Properties, authority::Certificate};

/// Returns the client settings that trust the certificate in a server's key store. They are empty if it comes from one of the
/// system's authorities, which a client trusts by default.
///
/// # Errors
/// The key store cannot be read.
pub fn own_trust(server: &Properties, files: ReadFile<'_>) -> Result<BTreeMap<String, String>, String> {
    let Some(source) = Source::key_store(server, files)? else { return Ok(BTreeMap::new()) };
    let chain = source.parse(server)?.certificates;
    let issuers: Vec<Vec<u8>> = chain
        .iter()
        .filter_map(|der| Some(parse_x509_certificate(der).ok()?.1.issuer().as_raw().to_vec()))
        .collect();
    let is_public = rustls_native_certs::load_native_certs().certs.iter().any(|der| {
        parse_x509_certificate(der)
            .is_ok_and(|(_, root)| issuers.iter().any(|issuer| issuer == root.subject().as_raw()))
    });
    if is_public {
        return Ok(BTreeMap::new());
    }
    // A chain with an authority covers renewed certificates, and those of other nodes too.
    if 1 < chain.len() || server.get("ssl.keystore.location").is_none() {
        let text = chain.iter().filter_map(|der| Certificate::from_der(der)).map(|one| one.pem()).collect();
        return Ok([("ssl.truststore.certificates".to_owned(), text)].into());
    }
    // A lone certificate has to be read again after each renewal.
    let renamed = [
        ("ssl.keystore.location", "ssl.truststore.location"),
        ("ssl.keystore.type", "ssl.truststore.type"),
        ("ssl.keystore.password", "ssl.truststore.password"),
        ("ssl.key.password", "ssl.key.password"),
    ];
    Ok(renamed
        .iter()
        .filter_map(|(from, to)| Some(((*to).to_owned(), server.get(from)?.to_owned())))
        .collect_tree())
}
