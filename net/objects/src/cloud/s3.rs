//! The settings of a client for S3: what the configuration gives, then AWS's environment variables and credentials file.

use std::{io::ErrorKind, sync::Arc};

use object_store::{
    StaticCredentialProvider,
    aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, AwsCredential, Checksum},
};
use ottla_base::env::objects::StoreConfig;

use super::Variables;

/// The variables that `object_store` interprets. It knows more, but those would need features that our HTTP client lacks.
const PASSED_ON: [(&str, Key); 8] = [
    ("AWS_WEB_IDENTITY_TOKEN_FILE", Key::WebIdentityTokenFile),
    ("AWS_ROLE_ARN", Key::RoleArn),
    ("AWS_ROLE_SESSION_NAME", Key::RoleSessionName),
    ("AWS_ENDPOINT_URL_STS", Key::StsEndpoint),
    ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", Key::ContainerCredentialsRelativeUri),
    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", Key::ContainerCredentialsFullUri),
    ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", Key::ContainerAuthorizationTokenFile),
    ("AWS_EC2_METADATA_SERVICE_ENDPOINT", Key::MetadataEndpoint),
];

/// Returns a builder with the endpoint, the region and the source of credentials.
pub(super) fn builder(config: &StoreConfig, variables: Variables<'_>) -> Result<AmazonS3Builder, String> {
    let variables: Variables<'_> = &|name| variables(name).filter(|value| !value.is_empty());
    let first_of =
        |names: [&'static str; 2]| names.into_iter().find_map(|name| Some((name, variables(name)?)));
    let mut config = config.clone();
    if let (None, Some((name, url))) =
        (config.endpoint(), first_of(["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]))
    {
        config = config.with_endpoint(&url).map_err(|why| format!("{name}: {why}"))?;
    }
    if let (None, Some((name, region))) = (config.region(), first_of(["AWS_REGION", "AWS_DEFAULT_REGION"])) {
        config = config.with_region(&region).map_err(|why| format!("{name}: {why}"))?;
    }

    // The signature covers the CRC, which costs a fraction of the SHA-256 that a signed payload needs.
    let mut builder = AmazonS3Builder::new().with_unsigned_payload(true).with_disable_bulk_delete(true);
    if !variables("AWS_REQUEST_CHECKSUM_CALCULATION").is_some_and(|v| v.eq_ignore_ascii_case("when_required"))
    {
        builder = builder.with_checksum_algorithm(Checksum::CRC64NVME);
    }
    if let Some(region) = config.region() {
        builder = builder.with_region(region);
    }
    builder = match config.endpoint() {
        Some(endpoint) => builder.with_endpoint(endpoint),
        // AWS's certificates do not cover a host name made from a bucket's name with dots.
        None => builder.with_virtual_hosted_style_request(is_host_label(&config)),
    };
    let keys = match config.keys() {
        Some(keys) => Some(credential(keys.id.expose(), keys.secret.expose(), None)),
        None => match config.credentials_file() {
            Some(path) => Some(keys_in_file(path, variables)?),
            None => find_keys(variables)?,
        },
    };
    if let Some(keys) = keys {
        return Ok(builder.with_credentials(Arc::new(StaticCredentialProvider::new(keys))));
    }
    for (name, key) in PASSED_ON {
        if let Some(value) = variables(name) {
            builder = builder.with_config(key, value.trim_end_matches('/'));
        }
    }
    Ok(builder)
}

fn is_host_label(config: &StoreConfig) -> bool {
    let bucket = config.url().trim_start_matches("s3://").split('/').next().unwrap_or_default();
    bucket.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

fn credential(id: &str, secret: &str, token: Option<String>) -> AwsCredential {
    AwsCredential { key_id: id.to_owned(), secret_key: secret.to_owned(), token }
}

/// Returns the keys from the environment or the credentials file, or `None` if a role is to provide them.
fn find_keys(variables: Variables<'_>) -> Result<Option<AwsCredential>, String> {
    match (variables("AWS_ACCESS_KEY_ID"), variables("AWS_SECRET_ACCESS_KEY")) {
        (Some(id), Some(secret)) => {
            return Ok(Some(credential(&id, &secret, variables("AWS_SESSION_TOKEN"))));
        }
        (None, None) => {}
        _ => return Err("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither".into()),
    }
    let has = |name| variables(name).is_some();
    if has("AWS_WEB_IDENTITY_TOKEN_FILE") && has("AWS_ROLE_ARN") {
        return Ok(None);
    }
    let (named_file, named_profile) = (variables("AWS_SHARED_CREDENTIALS_FILE"), variables("AWS_PROFILE"));
    let path = usual_file(variables);
    let text = match path.as_ref().map(|path| (path, std::fs::read_to_string(path))) {
        Some((_, Ok(text))) => text,
        // A service often cannot enter the home directory that it has inherited.
        Some((path, Err(e)))
            if named_file.is_some()
                || !matches!(e.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) =>
        {
            return Err(format!("cannot read the AWS credentials file {path}: {e}"));
        }
        _ => String::new(),
    };
    if let Some(keys) = profile_keys(&text, named_profile.as_deref().unwrap_or("default")) {
        return Ok(Some(keys));
    }
    if let Some(profile) = &named_profile {
        return Err(format!(
            "the AWS credentials file has no keys for the profile {profile}, and profiles that use a role or SSO are not \
             supported; export keys with `aws configure export-credentials --format env`"
        ));
    }
    let is_in_container = has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
        || has("AWS_CONTAINER_CREDENTIALS_FULL_URI") && has("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    if !is_in_container
        && variables("AWS_EC2_METADATA_DISABLED").is_some_and(|v| v.eq_ignore_ascii_case("true"))
    {
        return Err("there are no AWS credentials: configure an access key, or set AWS_ACCESS_KEY_ID and \
                    AWS_SECRET_ACCESS_KEY"
            .into());
    }
    Ok(None)
}

fn profile_value<'a>(text: &'a str, profile: &str, key: &str) -> Option<&'a str> {
    let header = format!("[{profile}]");
    let lines = text.lines().map(str::trim).skip_while(|line| *line != header).skip(1);
    let mut pairs = lines.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
    pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case(key)).map(|(_, value)| value.trim())
}

/// The credentials file that AWS's tools use.
pub(super) fn usual_file(variables: Variables<'_>) -> Option<String> {
    variables("AWS_SHARED_CREDENTIALS_FILE")
        .or_else(|| Some(format!("{}/.aws/credentials", variables("HOME")?)))
}

fn keys_in_file(path: &str, variables: Variables<'_>) -> Result<AwsCredential, String> {
    let text =
        std::fs::read_to_string(path).map_err(|e| format!("cannot read the credentials file {path}: {e}"))?;
    let profile = variables("AWS_PROFILE").unwrap_or_else(|| "default".into());
    profile_keys(&text, &profile).ok_or_else(|| {
        format!("{path} must have aws_access_key_id and aws_secret_access_key below [{profile}]")
    })
}

fn profile_keys(text: &str, profile: &str) -> Option<AwsCredential> {
    let value = |key| profile_value(text, profile, key);
    Some(credential(
        value("aws_access_key_id")?,
        value("aws_secret_access_key")?,
        value("aws_session_token").map(str::to_owned),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys_with(variables: &[(&str, &str)]) -> Result<Option<AwsCredential>, String> {
        find_keys(&|name| {
            variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn keys_come_from_variables_and_then_from_the_credentials_file() {
        let home = tempfile::tempdir().unwrap();
        let at_home = ("HOME", home.path().to_str().unwrap());
        assert_eq!(keys_with(&[at_home]), Ok(None));
        assert!(keys_with(&[at_home, ("AWS_EC2_METADATA_DISABLED", "true")]).unwrap_err().contains("no AWS"));

        std::fs::create_dir(home.path().join(".aws")).unwrap();
        let file = "[sso]\nregion=x\n[default]\naws_access_key_id = a\naws_secret_access_key = b=\n\
                    [other]\naws_access_key_id=c\naws_secret_access_key=d\naws_session_token=e\n";
        std::fs::write(home.path().join(".aws/credentials"), file).unwrap();
        assert_eq!(keys_with(&[at_home]), Ok(Some(credential("a", "b=", None))));
        assert_eq!(
            keys_with(&[at_home, ("AWS_PROFILE", "other")]),
            Ok(Some(credential("c", "d", Some("e".into()))))
        );
        assert!(keys_with(&[at_home, ("AWS_PROFILE", "sso")]).unwrap_err().contains("profile sso"));

        let (id, secret) = (("AWS_ACCESS_KEY_ID", "f"), ("AWS_SECRET_ACCESS_KEY", "g"));
        assert_eq!(keys_with(&[at_home, id, secret]), Ok(Some(credential("f", "g", None))));
        assert!(keys_with(&[at_home, id]).unwrap_err().contains("set both"));
    }
}
