//! The settings of a link, which the brokers store.

use std::{cell::RefCell, collections::BTreeMap, io};

use base64::{Engine, engine::general_purpose::STANDARD};
use ottla_base::{collect::CollectTree, env::ReadFile, secret::Secret};
use ottla_security::Properties;

use crate::{ClientError, Security};

/// The addresses of the source's brokers.
pub const SOURCE: &str = "bootstrap.servers";
/// The topics to follow: names or regular expressions, comma-separated.
pub const TOPICS: &str = "topics";
/// The groups whose offsets are copied, in the same form. Default: all.
pub const GROUPS: &str = "groups";
/// The topics and the groups that are left out, in the same form.
pub const EXCLUDED_TOPICS: &str = "topics.exclude";
/// See [`EXCLUDED_TOPICS`].
pub const EXCLUDED_GROUPS: &str = "groups.exclude";
/// The source's topics that the way back has created, comma-separated. It is set once that has begun.
pub const RETURNED: &str = "returned.topics";
/// The topics whose applications the way back has let return to the source, in the same form.
pub const SWITCHED_BACK: &str = "switched.back.topics";
/// The source's topic to which each transaction of the way back writes its positions.
pub const WAY_BACK_POSITIONS: &str = "mm2-offsets.ottla.internal";
/// The path of a file with an administrator's login to the source, on the machine from which the link was created.
pub const ADMIN_FILE: &str = "ottla.link.admin.file";
/// The names of the users that `ottla link prepare` creates in a source begin with this.
pub const USER_PREFIX: &str = "ottla-link-";
/// The most bytes of a list of names.
pub const LIST_MAX_BYTES: usize = 30_000;
/// The settings that a link's status shows.
pub const SHOWN: [&str; 7] = [TOPICS, EXCLUDED_TOPICS, GROUPS, EXCLUDED_GROUPS, ACLS, RETURNED, ADMIN_FILE];
/// The replication factor of new topics. Default: the cluster's.
pub const REPLICATION_FACTOR: &str = "replication.factor";
/// `true` copies the ACLs of the selected topics and groups, and of transactional ids. Default: `false`.
pub const ACLS: &str = "acls";
/// `true` copies all quotas. Default: `false`.
pub const QUOTAS: &str = "quotas";
/// In a promotion: it covers only some topics, so the link goes on looking for others.
pub const PARTIAL: &str = "partial";
/// In a promotion: it has not waited for the source.
pub const FORCED: &str = "forced";

/// The client's TLS and SASL properties, as one value so that they are replaced together.
pub const SECURITY: &str = "security";
/// Whether an unencrypted value of [`SECURITY`] has a password or a key, and not only trusted certificates.
pub fn has_credentials(value: &Secret) -> bool {
    let is_secret = |key: &String| key.starts_with("sasl.") || key.starts_with("ssl.key");
    let bundle = serde_json::from_str::<BTreeMap<String, String>>(value.expose());
    bundle.map_or(!value.expose().is_empty(), |bundle| bundle.keys().any(is_secret))
}

/// Marks a property that holds a file in Base64.
const FILE: &str = "file:";
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";

/// Settings by name. In a change, an empty value removes one.
pub type Settings = BTreeMap<String, Secret>;

/// Adds the TLS and SASL properties of a client of the source, together with the files that they name. Brokers never read a
/// file of their own for a link.
///
/// # Errors
/// A property is invalid, or a file cannot be read.
pub fn add_security(
    settings: &mut Settings,
    properties: &BTreeMap<String, String>,
    files: ReadFile<'_>,
) -> Result<(), ClientError> {
    let is_relevant =
        |name: &&String| ["security.", "ssl.", "sasl."].iter().any(|prefix| name.starts_with(prefix));
    let bundle = RefCell::new(
        properties
            .keys()
            .filter(is_relevant)
            .map(|name| (name.clone(), properties[name].clone()))
            .collect_tree::<BTreeMap<_, _>>(),
    );
    let keep = |path: &str| {
        files(path)
            .inspect(|bytes| _ = bundle.borrow_mut().insert(format!("{FILE}{path}"), STANDARD.encode(bytes)))
    };
    Security::load(&properties.iter().collect(), &keep)?;
    settings.insert(SECURITY.into(), serde_json::json!(bundle.into_inner()).to_string().into());
    security(settings).map(drop)
}

/// Checks a change to a link's settings. Stored credentials are sent only to the address that they were given for.
/// Otherwise a user who can alter a link could redirect them to another server.
///
/// # Errors
/// The change gives a link with credentials another source, but no credentials.
pub fn check_change(stored: &Settings, change: &Settings) -> Result<(), ClientError> {
    let is_moved = change.get(SOURCE).is_some_and(|source| stored.get(SOURCE) != Some(source));
    if is_moved && stored.contains_key(SECURITY) && !change.contains_key(SECURITY) {
        return Err(ClientError::Misuse(
            "the link has credentials for its present source: give --source-config together with --source"
                .into(),
        ));
    }
    Ok(())
}

/// The TLS and SASL configuration that [`add_security`] has stored.
///
/// # Errors
/// It is invalid, or would make a broker read one of its files.
pub fn security(settings: &Settings) -> Result<Security, ClientError> {
    let Some(text) = settings.get(SECURITY).map(Secret::expose).filter(|text| !text.is_empty()) else {
        return Ok(Security::default());
    };
    let bundle: BTreeMap<String, String> = serde_json::from_str(text)
        .map_err(|_| ClientError::Misuse(format!("{SECURITY}: not a JSON object of texts")))?;
    let properties: Properties = bundle.iter().collect();
    if properties.get(TOKEN_URL).is_some_and(|url| ottla_http::client::file_path(url).is_some()) {
        return Err(ClientError::Misuse(format!(
            "{TOKEN_URL}: a link cannot use a token file: give the issuer's URL"
        )));
    }
    let stored = |path: &str| {
        let text =
            bundle.get(&format!("{FILE}{path}")).ok_or(io::Error::other("it is not stored with the link"))?;
        STANDARD.decode(text).map_err(io::Error::other)
    };
    Security::read(&properties, &stored, true)
}
