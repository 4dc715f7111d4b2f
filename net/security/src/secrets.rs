//! Recognizes secrets among settings whose types are unknown, such as those of a connector.

/// Words in the name of a secret. `_` and `-` count as `.`.
const WORDS: [&str; 22] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "jaas.config",
    "user.info",
    "authorization",
    "keystore.key",
    "key.pem",
    "api.key",
    "apikey",
    "private.key",
    "privatekey",
    "access.key",
    "accesskey",
    "account.key",
    "accountkey",
    "master.key",
    "credentials.json",
    "keyfile",
    "pwd",
];

/// Endings of the query parameters that hold a credential.
const PARAMETERS: [&str; 11] =
    ["key", "sig", "signature", "auth", "code", "pwd", "pass", "password", "secret", "token", "credential"];

/// Whether a value has a private key, or a URL with a login or with a credential in its query.
pub fn has_credentials(value: &str) -> bool {
    let is_credential = |parameter: &str| {
        let name = parameter.split_once('=').map_or("", |(name, _)| name).to_lowercase();
        // This one is the path of a file.
        name != "sslkey" && PARAMETERS.iter().any(|word| name.ends_with(word))
    };
    let in_url = |rest: &str| {
        let is_login = |login: &str| login.contains(':') || value.starts_with("http") && !login.contains('/');
        rest.split_once('@').is_some_and(|(login, _)| is_login(login))
            || rest.split(['?', '&', ';']).skip(1).any(is_credential)
    };
    value.contains("PRIVATE KEY") || value.split("://").skip(1).any(in_url)
}

/// For the URL of a webhook, whose path may be its only credential: the scheme and the host, and the rest.
pub fn split_webhook<'a>(name: &str, value: &'a str) -> Option<(&'a str, &'a str)> {
    let is_webhook = name == "http.api.url" || name.to_lowercase().contains("webhook");
    let host = value.find("://").filter(|_| is_webhook)? + "://".len();
    let (origin, rest) = value.split_at(host + value[host..].find(['/', '?'])?);
    (rest != "/").then_some((origin, rest))
}

/// Whether the name or the value of a setting suggests a secret.
pub fn looks_secret(name: &str, value: &str) -> bool {
    let (name, lower_value) = (name.to_lowercase().replace(['_', '-'], "."), value.to_lowercase());
    has_credentials(value)
        || split_webhook(&name, value).is_some()
        || name.rsplit('.').next() == Some("pass")
        || oracle_login(value).is_some()
        || ["authorization:", "api-key:", "\"private_key\""].iter().any(|header| lower_value.contains(header))
        || WORDS.iter().any(|word| name.contains(word) || lower_value.contains(&format!("{word}=")))
}

/// The texts to remove from an error that may quote a secret value: all of it, and the passwords within a URL
/// or a JAAS line.
#[doc(hidden)]
pub fn quotable(value: &str) -> impl Iterator<Item = &str> {
    let options = value.split(['?', '&', ';', ' ']).filter_map(|option| option.split_once('='));
    let login = value.split_once("://").and_then(|(_, rest)| rest.split_once('@')?.0.split_once(':'));
    let parts = options
        .filter(|(name, _)| looks_secret(name, ""))
        .chain(login.or(oracle_login(value)))
        .map(|(_, part)| part.trim_matches(['"', '\'']));
    [value].into_iter().chain(parts).filter(|part| part.len() >= 3)
}

/// The user and the password in `jdbc:oracle:thin:USER/PASSWORD@HOST`.
fn oracle_login(value: &str) -> Option<(&str, &str)> {
    value.strip_prefix("jdbc:oracle:")?.split_once('@')?.0.split_once('/')
}
