//! Encrypts the credentials of links in the metadata, if the nodes have `ottla.link.secret`.

use ottla_client::link::settings::{SECURITY, has_credentials};
use ottla_core::{
    config::BrokerConfig,
    controller::{Image, Refusal, links::LinkSettings, records::Feature, refuse},
    errors::ErrorCode,
};
use ottla_security::sealing::{SECRET_MIN_BYTES, SealingKey, is_sealed};

/// The setting that encrypts, and the one that only decrypts.
const SECRETS: [&str; 2] = ["ottla.link.secret", "ottla.link.old.secret"];

fn secret<'a>(config: &'a BrokerConfig, name: &str) -> Option<&'a str> {
    config.get(name).map(str::trim).filter(|secret| !secret.is_empty())
}

/// Refuses a secret that could be guessed.
pub(crate) fn check_secrets(config: &BrokerConfig) -> Result<(), String> {
    match SECRETS
        .into_iter()
        .find(|name| secret(config, name).is_some_and(|secret| secret.len() < SECRET_MIN_BYTES))
    {
        Some(name) => Err(format!(
            "{name}: it needs at least {SECRET_MIN_BYTES} random characters: make them with `openssl rand -base64 32`"
        )),
        None => Ok(()),
    }
}

/// Whether the credentials in these settings are encrypted, if there are any.
pub(super) fn is_encrypted(settings: &LinkSettings) -> Option<bool> {
    settings.get(SECURITY).filter(|value| has_credentials(value)).map(is_sealed)
}

/// Whether this node can encrypt credentials that an earlier release has stored in the clear. That waits for the finalized
/// upgrade, because a rollback may lack the secret.
pub(super) fn can_seal_stored(image: &Image, config: &BrokerConfig, stored: &LinkSettings) -> bool {
    is_encrypted(stored) == Some(false)
        && secret(config, SECRETS[0]).is_some()
        && image.feature(Feature::VERSION) >= Feature::VERSION_SAFE_DEFAULTS
}

/// Encrypts the credentials that a user has given.
///
/// # Errors
/// This node has no secret. They are encrypted already, so they may be taken from a backup.
pub(super) fn seal(
    config: &BrokerConfig,
    link: &str,
    given: &mut LinkSettings,
    random: impl FnMut() -> u64,
) -> Result<(), Refusal> {
    let Some(value) = given.get_mut(SECURITY).filter(|value| !value.expose().is_empty()) else {
        return Ok(());
    };
    if is_sealed(value) {
        return refuse(ErrorCode::InvalidConfig, "Give the credentials themselves, with --source-config.");
    }
    let Some(secret) = secret(config, SECRETS[0]) else {
        let why = format!(
            "Credentials are stored only encrypted: give all nodes the same secret as {}, from `openssl rand -base64 32`.",
            SECRETS[0]
        );
        return if has_credentials(value) { refuse(ErrorCode::InvalidConfig, why) } else { Ok(()) };
    };
    *value = SealingKey::new(secret).seal(link, value, random);
    Ok(())
}

/// Returns a link's stored settings with its credentials decrypted.
///
/// # Errors
/// This node lacks the secret.
pub(crate) fn open(config: &BrokerConfig, link: &str, stored: &LinkSettings) -> Result<LinkSettings, String> {
    let mut settings = stored.clone();
    if let Some(value) = settings.get_mut(SECURITY).filter(|value| is_sealed(value)) {
        let mut keys = SECRETS.into_iter().filter_map(|name| secret(config, name)).map(SealingKey::new);
        *value = keys.find_map(|key| key.open(link, value)).ok_or_else(|| {
            format!(
                "the credentials are encrypted with a secret that a broker lacks: give all nodes the same {}, or replace the \
                 credentials with `ottla link alter {link} --source-config FILE`",
                SECRETS[0]
            )
        })?;
    }
    Ok(settings)
}
