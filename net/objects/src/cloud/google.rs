//! The settings of a client for Google Cloud Storage.

use object_store::gcp::GoogleCloudStorageBuilder;
use ottla_base::env::objects::StoreConfig;

use super::Variables;

pub(super) const FILE_VARIABLE: &str = "GOOGLE_APPLICATION_CREDENTIALS";

pub(super) fn builder(config: &StoreConfig, variables: Variables<'_>) -> GoogleCloudStorageBuilder {
    let mut builder = GoogleCloudStorageBuilder::new().with_disable_bulk_delete(true);
    if let Some(endpoint) = config.endpoint() {
        builder = builder.with_base_url(endpoint);
    }
    match (config.credentials_file(), variables(FILE_VARIABLE)) {
        (Some(path), _) => builder.with_service_account_path(path),
        (None, Some(path)) => builder.with_application_credentials(path),
        (None, None) => builder,
    }
}
