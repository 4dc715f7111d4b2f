//! The provider's client, which is built again when its credentials file changes.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use async_trait::async_trait;
use object_store::{
    ObjectStore, RetryConfig, aws::AmazonS3, azure::MicrosoftAzure, gcp::GoogleCloudStorage,
    list::PaginatedListStore, multipart::MultipartStore,
};
use ottla_base::env::objects::{StoreConfig, StoreError, StoreErrorKind, StoreLocation};
use parking_lot::Mutex;

use super::{azure, errors::no_credentials, google, http::Connector, s3};

/// The least time between two reads of the credentials file.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// What all providers offer.
#[async_trait]
pub(super) trait Service: ObjectStore + MultipartStore + PaginatedListStore {
    /// Fetches the credentials unless they are cached, so that a failure to get them is not taken for the store's.
    async fn authenticate(&self) -> Result<(), StoreError>;
}

#[async_trait]
impl Service for AmazonS3 {
    async fn authenticate(&self) -> Result<(), StoreError> {
        let fix = "configure an access key, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
        self.credentials().get_credential().await.map(drop).map_err(|e| no_credentials("AWS", fix, &e))
    }
}

#[async_trait]
impl Service for GoogleCloudStorage {
    async fn authenticate(&self) -> Result<(), StoreError> {
        let fix = "configure a credentials file, set GOOGLE_APPLICATION_CREDENTIALS";
        self.credentials().get_credential().await.map(drop).map_err(|e| no_credentials("Google", fix, &e))
    }
}

#[async_trait]
impl Service for MicrosoftAzure {
    async fn authenticate(&self) -> Result<(), StoreError> {
        let fix = "configure an access key or a credentials file, set AZURE_STORAGE_ACCOUNT_KEY";
        self.credentials().get_credential().await.map(drop).map_err(|e| no_credentials("Azure", fix, &e))
    }
}

pub(super) struct Session {
    config: StoreConfig,
    bucket: String,
    current: Mutex<Current>,
}

struct Current {
    service: Arc<dyn Service>,
    /// The contents of the credentials file before `service` was built.
    file: Option<Vec<u8>>,
    read_at: Instant,
}

impl Session {
    pub(super) fn open(config: &StoreConfig, bucket: &str) -> Result<Session, String> {
        let file = read_credentials(config);
        let current = Current { service: build(config, bucket)?, file, read_at: Instant::now() };
        Ok(Session { config: config.clone(), bucket: bucket.to_owned(), current: Mutex::new(current) })
    }

    /// Returns a client that has its credentials.
    pub(super) async fn log_in(&self) -> Result<Arc<dyn Service>, StoreError> {
        let service = self.reload().map_err(|why| StoreError::new(StoreErrorKind::Denied, why))?;
        service.authenticate().await?;
        Ok(service)
    }

    fn reload(&self) -> Result<Arc<dyn Service>, String> {
        let mut current = self.current.lock();
        if current.read_at.elapsed() >= RELOAD_INTERVAL {
            // A file that is being replaced can be missing or empty for a moment.
            let file = read_credentials(&self.config).filter(|file| !file.is_empty());
            if file.is_some() && file != current.file {
                current.service = build(&self.config, &self.bucket)?;
                current.file = file;
            }
            current.read_at = Instant::now();
        }
        Ok(current.service.clone())
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn read_credentials(config: &StoreConfig) -> Option<Vec<u8>> {
    let usual = || match config.location() {
        StoreLocation::S3 { .. } if config.keys().is_none() => s3::usual_file(&variable),
        StoreLocation::Google { .. } => variable(google::FILE_VARIABLE),
        _ => None,
    };
    std::fs::read(config.credentials_file().map(str::to_owned).or_else(usual)?).ok()
}

fn build(config: &StoreConfig, bucket: &str) -> Result<Arc<dyn Service>, String> {
    let retry = RetryConfig { max_retries: 0, ..RetryConfig::default() };
    let failed = |error| format!("cannot open {}: {error}", config.url());
    Ok(match config.location() {
        StoreLocation::Google { .. } => {
            let builder = google::builder(config, &variable).with_bucket_name(bucket);
            Arc::new(builder.with_retry(retry).with_http_connector(Connector).build().map_err(failed)?)
        }
        StoreLocation::Azure { .. } => {
            let builder = azure::builder(config, &variable)?.with_container_name(bucket);
            Arc::new(builder.with_retry(retry).with_http_connector(Connector).build().map_err(failed)?)
        }
        _ => {
            let builder = s3::builder(config, &variable)?.with_bucket_name(bucket);
            Arc::new(builder.with_retry(retry).with_http_connector(Connector).build().map_err(failed)?)
        }
    })
}
