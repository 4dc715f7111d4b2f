//! Creates each authority once, and issues certificates whose names have changed or that are half expired.

use std::{
    ops::Range,
    time::{Duration, UNIX_EPOCH},
};

use ottla_core::{env::Env, types::Timestamp};
use ottla_net::env::TokioEnv;
use ottla_security::authority::{Certificate, Certified};
use serde_json::json;

use super::{
    release::{CertificateRequest, Release},
    secrets::{Kind, Secret, Secrets},
};
use crate::cli::Failure;

const DAY_MS: i64 = 86_400_000;
const AUTHORITY_DAYS: i64 = 3_650;
/// For clients whose clocks are behind.
const BACKDATED_MS: i64 = 3_600_000;

fn validity(env: &TokioEnv, days: i64) -> Range<Timestamp> {
    let now = env.wall().0;
    Timestamp(now - BACKDATED_MS)..Timestamp(now + days * DAY_MS)
}

/// `in_use` names the secrets of the installed cluster.
pub(super) async fn provide(
    env: &TokioEnv,
    secrets: &mut Secrets<'_>,
    release: &Release,
    in_use: &[String],
) -> Result<(), Failure> {
    for wanted in &release.certificates {
        let name = format!("{}-{}-ca", release.name, wanted.authority);
        let authority = match secrets.get(&name).await? {
            Some(found) => {
                Certified { certificate: found.text("tls.crt"), key: found.text("tls.key").into() }
            }
            None if in_use.contains(&wanted.secret) => {
                return Err(format!("the secret {name} was not found, and nothing would trust a new authority. Restore it, or set \
                     tls.{}.existingSecret. To replace the authority, uninstall the release and install it again", wanted.authority).into());
            }
            None => {
                let subject = format!("Ottla {} CA {:08x}", wanted.authority, env.random_u64() as u32);
                let created = Certified::authority(&subject, validity(env, AUTHORITY_DAYS))?;
                secrets.stage(
                    &name,
                    Kind::Authority,
                    &[("tls.crt", &created.certificate), ("tls.key", created.key.expose())],
                );
                created
            }
        };
        let request = json!([wanted.names, wanted.days, wanted.renewal]).to_string();
        let is_current = |found: Secret| {
            (found.request() == Some(&request) || is_adoptable(&found, wanted))
                && found.text("ca.crt") == authority.certificate
                && has_half_its_life(env, &found, wanted)
        };
        if !secrets.get(&wanted.secret).await?.is_some_and(is_current) {
            let validity = validity(env, wanted.days);
            let mut expires =
                humantime::format_rfc3339(UNIX_EPOCH + Duration::from_millis(validity.end.0 as u64))
                    .to_string();
            expires.truncate("YYYY-MM-DD".len());
            let issued = authority
                .issue(&wanted.subject, &wanted.names, validity)
                .map_err(|e| format!("the authority in {name} cannot issue {}: {e}", wanted.secret))?;
            let store = issued.key_store();
            let data = [
                ("ca.crt", authority.certificate.as_str()),
                ("tls.crt", &issued.certificate),
                ("tls.key", issued.key.expose()),
                ("tls-combined.pem", store.expose()),
            ];
            secrets.stage(&wanted.secret, Kind::Certificate { request, expires }, &data);
        }
    }
    Ok(())
}

fn has_half_its_life(env: &TokioEnv, found: &Secret, wanted: &CertificateRequest) -> bool {
    let certificates = Certificate::all_in(&found.text("tls.crt"));
    certificates.first().is_some_and(|own| own.validity.end.0 - env.wall().0 > wanted.days * DAY_MS / 2)
}

/// Whether an earlier chart, whose requests are checksums, has issued a certificate with the same names.
fn is_adoptable(found: &Secret, wanted: &CertificateRequest) -> bool {
    let hosts = ottla_security::authority::names(&found.text("tls.crt")).unwrap_or_default().1;
    let has_same_names =
        hosts.len() == wanted.names.len() && wanted.names.iter().all(|name| hosts.contains(name));
    has_same_names
        && wanted.renewal.is_empty()
        && found.request().is_some_and(|request| !request.starts_with('['))
}
