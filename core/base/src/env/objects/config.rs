//! Where an object store is, and how to log in to it.

use std::fmt;

use crate::{env::net::split_port, secret::Secret};

const URL_FORMS: &str =
    "use s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIRECTORY";

/// What a store's URL names.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StoreLocation {
    /// A bucket of S3 or of a compatible store.
    S3 {
        /// The bucket's name.
        bucket: String,
        /// The folder within the bucket, without a slash at either end. It may be empty.
        prefix: String,
    },
    /// A bucket of Google Cloud Storage.
    Google {
        /// The bucket's name.
        bucket: String,
        /// The folder within the bucket, as for S3.
        prefix: String,
    },
    /// A container of Azure Blob Storage.
    Azure {
        /// The container's name.
        container: String,
        /// The folder within the container, as for S3.
        prefix: String,
    },
    /// A directory of this machine.
    Directory {
        /// The absolute path, without a final slash.
        path: String,
    },
}

/// An access key and its secret.
#[derive(Clone, PartialEq)]
#[non_exhaustive]
pub struct StaticKeys {
    /// The access key's id.
    pub id: Secret,
    /// The secret access key.
    pub secret: Secret,
}

/// A validated description of an object store. `Debug` leaves the keys out.
///
/// The errors of its methods are sentences that the caller prefixes with the setting's name.
#[derive(Clone, PartialEq)]
pub struct StoreConfig {
    url: String,
    location: StoreLocation,
    endpoint: Option<String>,
    region: Option<String>,
    keys: Option<StaticKeys>,
    credentials_file: Option<String>,
}

impl Eq for StoreConfig {}

impl StoreConfig {
    /// Parses `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX` or `file:///DIRECTORY`.
    /// The text is taken literally, without percent-decoding.
    ///
    /// # Errors
    /// The URL has another form. The message never repeats the URL, which might hold a password.
    pub fn new(url: &str) -> Result<StoreConfig, String> {
        let location = match url.split_once("://") {
            Some((scheme @ ("s3" | "gs" | "az"), rest)) => parse_bucket(scheme, rest)?,
            Some(("file", path)) => parse_directory(path)?,
            Some(("http" | "https", _)) => {
                return Err(format!("a server's address belongs in the endpoint; for the URL {URL_FORMS}"));
            }
            _ => return Err(format!("the URL has no known scheme; {URL_FORMS}")),
        };
        let url = url.trim_end_matches('/').to_owned();
        Ok(StoreConfig { url, location, endpoint: None, region: None, keys: None, credentials_file: None })
    }

    /// Sends requests to `http://HOST:PORT` or `https://HOST:PORT` instead of to AWS, with the bucket in the path.
    ///
    /// # Errors
    /// The endpoint has another form, or the store is a directory.
    pub fn with_endpoint(mut self, endpoint: &str) -> Result<StoreConfig, String> {
        self.require_service("endpoint")?;
        let endpoint = endpoint.trim_end_matches('/');
        let rest = endpoint.strip_prefix("http://").or_else(|| endpoint.strip_prefix("https://"));
        let Some(rest) = rest else {
            return Err(
                "the endpoint must be http:// or https:// and a host, as in http://localhost:8333".into()
            );
        };
        if rest.contains('@') {
            return Err("the endpoint must not hold a user or password; give them as access keys".into());
        }
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._:[]/".contains(c);
        let authority = rest.split('/').next().unwrap_or(rest);
        // An invalid port stays in the host, which is then refused for its colon.
        let (host, _) = split_port(authority);
        let is_host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
            Some(address) => address.parse::<core::net::Ipv6Addr>().is_ok(),
            None => !host.is_empty() && !host.contains([':', '[', ']']),
        };
        if !rest.chars().all(is_allowed) || !is_host {
            return Err("the endpoint needs a host and an optional port, as in http://localhost:8333".into());
        }
        self.endpoint = Some(endpoint.to_owned());
        Ok(self)
    }

    /// Sets the bucket's region.
    ///
    /// # Errors
    /// The text is not a region name, or the store is not on S3.
    pub fn with_region(mut self, region: &str) -> Result<StoreConfig, String> {
        self.require_service("region")?;
        if !matches!(self.location, StoreLocation::S3 { .. }) {
            return Err("only an s3:// store has a region; remove it".into());
        }
        if region.is_empty() || !region.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c)) {
            return Err(format!("{region:?} is not the name of a region, such as eu-west-1"));
        }
        self.region = Some(region.to_owned());
        Ok(self)
    }

    /// Logs in with these keys instead of with the usual credential sources. For Azure, the id is the account's name.
    ///
    /// # Errors
    /// A key is empty or malformed, or the store is a directory.
    pub fn with_keys(mut self, id: Secret, secret: Secret) -> Result<StoreConfig, String> {
        self.require_service("access key")?;
        if matches!(self.location, StoreLocation::Google { .. }) {
            return Err(
                "a gs:// store has no access key; give a service account's key as the credentials file"
                    .into(),
            );
        }
        if id.expose().is_empty() || secret.expose().is_empty() {
            return Err("give both the access key's id and its secret, or neither".into());
        }
        if !id.expose().chars().all(|c| c.is_ascii_graphic()) {
            return Err("the access key's id may only have ASCII letters, digits and punctuation".into());
        }
        self.keys = Some(StaticKeys { id, secret });
        Ok(self)
    }

    /// Logs in with the credentials in a file, which is read again when it changes: an AWS credentials file, a Google service
    /// account's key, or an Azure connection string.
    ///
    /// # Errors
    /// The store is a directory, or has static keys.
    pub fn with_credentials_file(mut self, path: &str) -> Result<StoreConfig, String> {
        self.require_service("credentials file")?;
        if self.keys.is_some() {
            return Err("give either an access key or a credentials file".into());
        }
        self.credentials_file = Some(path.to_owned());
        Ok(self)
    }

    /// The path of the credentials file, if one was given.
    pub fn credentials_file(&self) -> Option<&str> {
        self.credentials_file.as_deref()
    }

    fn require_service(&self, what: &str) -> Result<(), String> {
        match self.location {
            StoreLocation::Directory { .. } => {
                Err(format!("a file:// store has no {what}; remove it, or use an s3:// URL"))
            }
            _ => Ok(()),
        }
    }

    /// The URL without a final slash. It holds no secret.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// What the URL names.
    pub fn location(&self) -> &StoreLocation {
        &self.location
    }

    /// The endpoint without a final slash, if there is one.
    pub fn endpoint(&self) -> Option<&str> {
        self.endpoint.as_deref()
    }

    /// The region, if one was given.
    pub fn region(&self) -> Option<&str> {
        self.region.as_deref()
    }

    /// The static keys, if there are any.
    pub fn keys(&self) -> Option<&StaticKeys> {
        self.keys.as_ref()
    }
}

impl fmt::Debug for StoreConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreConfig")
            .field("url", &self.url)
            .field("endpoint", &self.endpoint)
            .field("region", &self.region)
            .finish_non_exhaustive()
    }
}

fn parse_bucket(scheme: &str, rest: &str) -> Result<StoreLocation, String> {
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    if rest.contains(['@', '?', '#']) {
        return Err(
            "the URL must not hold '@', '?' or '#'; keys, region and endpoint have their own settings".into(),
        );
    }
    if bucket.contains(':') {
        return Err(format!(
            "{scheme}:// is followed by the bucket's name; a host and port belong in the endpoint"
        ));
    }
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    if !bucket.starts_with(|c: char| c.is_ascii_alphanumeric()) || !bucket.chars().all(is_allowed) {
        return Err(format!(
            "{scheme}:// must be followed by a bucket's name, made of letters, digits, '-', '.' and '_'"
        ));
    }
    let prefix = prefix.trim_end_matches('/');
    if !prefix.is_empty() {
        check_folders(prefix)?;
    }
    let bucket = bucket.to_owned();
    let prefix = prefix.to_owned();
    Ok(match scheme {
        "gs" => StoreLocation::Google { bucket, prefix },
        "az" => StoreLocation::Azure { container: bucket, prefix },
        _ => StoreLocation::S3 { bucket, prefix },
    })
}

fn parse_directory(path: &str) -> Result<StoreLocation, String> {
    let path = path.trim_end_matches('/');
    let Some(folders) = path.strip_prefix('/') else {
        return Err(
            "file:// must be followed by a directory's absolute path, as in file:///var/lib/ottla-remote"
                .into(),
        );
    };
    check_folders(folders)?;
    Ok(StoreLocation::Directory { path: path.to_owned() })
}

fn check_folders(path: &str) -> Result<(), String> {
    let is_bad = |part: &str| matches!(part, "" | "." | "..") || part.chars().any(|c| c.is_ascii_control());
    if path.split('/').any(is_bad) {
        return Err(
            "the URL's path must not have a double slash, a control character, or a part '.' or '..'".into(),
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_name_a_bucket_or_a_directory() {
        let location = |url| StoreConfig::new(url).unwrap().location().clone();
        let s3 = |prefix: &str| StoreLocation::S3 { bucket: "logs".into(), prefix: prefix.into() };
        assert_eq!(location("s3://logs"), s3(""));
        assert_eq!(location("s3://logs/"), s3(""));
        assert_eq!(location("s3://logs/eu/prod/"), s3("eu/prod"));
        assert_eq!(location("file:///mnt/a b/"), StoreLocation::Directory { path: "/mnt/a b".into() });
        assert_eq!(StoreConfig::new("s3://logs/eu/").unwrap().url(), "s3://logs/eu");
    }

    #[test]
    fn bad_urls_are_refused_without_repeating_them() {
        for (url, advice) in [
            ("/mnt/hunter2", "file:///DIRECTORY"),
            ("https://hunter2.example/logs", "endpoint"),
            ("s3://me:hunter2@logs", "own settings"),
            ("s3://me:a/hunter2@logs", "own settings"),
            ("s3://hunter2:9000/logs", "endpoint"),
            ("s3:///hunter2", "bucket's name"),
            ("s3://logs/../hunter2", "'..'"),
            ("file://hunter2/logs", "absolute path"),
            ("file:///", "absolute path"),
            ("file:///mnt//hunter2", "double slash"),
        ] {
            let error = StoreConfig::new(url).unwrap_err();
            assert!(error.contains(advice) && !error.contains("hunter2"), "{url}: {error}");
        }
    }

    #[test]
    fn endpoints_and_keys_are_checked_and_only_for_s3() {
        let s3 = || StoreConfig::new("s3://logs").unwrap();
        for good in ["http://127.0.0.1:8333", "https://localhost/s3", "http://[::1]", "http://[::1]:9"] {
            assert_eq!(s3().with_endpoint(&format!("{good}/")).unwrap().endpoint(), Some(good));
        }
        for bad in ["localhost:1", "http://", "http://:1", "http://a:b@c", "http://a:99999", "http://a b"] {
            assert!(s3().with_endpoint(bad).is_err(), "{bad}");
        }
        assert!(s3().with_keys("id".into(), "".into()).is_err());
        let with_keys = s3().with_keys("id".into(), "hunter2".into()).unwrap();
        assert!(!format!("{with_keys:?}").contains("hunter2"));
        let directory = StoreConfig::new("file:///mnt/remote").unwrap();
        assert!(directory.with_region("eu-west-1").unwrap_err().contains("has no region"));
    }
}
