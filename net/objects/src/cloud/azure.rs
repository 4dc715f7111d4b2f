//! The settings of a client for Azure Blob Storage.

use object_store::azure::{AzureConfigKey as Key, MicrosoftAzureBuilder};
use ottla_base::env::objects::StoreConfig;

use super::Variables;

const VARIABLES: [(&str, Key); 8] = [
    ("AZURE_STORAGE_ACCOUNT_NAME", Key::AccountName),
    ("AZURE_STORAGE_ACCOUNT_KEY", Key::AccessKey),
    ("AZURE_STORAGE_SAS_TOKEN", Key::SasKey),
    ("AZURE_CLIENT_ID", Key::ClientId),
    ("AZURE_CLIENT_SECRET", Key::ClientSecret),
    ("AZURE_TENANT_ID", Key::AuthorityId),
    ("AZURE_AUTHORITY_HOST", Key::AuthorityHost),
    ("AZURE_FEDERATED_TOKEN_FILE", Key::FederatedTokenFile),
];

pub(super) fn builder(
    config: &StoreConfig,
    variables: Variables<'_>,
) -> Result<MicrosoftAzureBuilder, String> {
    let mut builder = MicrosoftAzureBuilder::new();
    if let Some(keys) = config.keys() {
        builder = builder.with_account(keys.id.expose()).with_access_key(keys.secret.expose());
    } else if let Some(path) = config.credentials_file() {
        let text = std::fs::read_to_string(path)
            .map_err(|e| format!("cannot read the credentials file {path}: {e}"))?;
        builder = from_connection_string(&text).ok_or_else(|| format!("{path} must hold a connection string with AccountName, and AccountKey or SharedAccessSignature"))?;
    } else {
        for (name, key) in VARIABLES {
            if let Some(value) = variables(name) {
                builder = builder.with_config(key, value);
            }
        }
        if builder.get_config_value(&Key::AccountName).is_none() {
            return Err(
                "name the storage account: as the access key's id, or in AZURE_STORAGE_ACCOUNT_NAME".into()
            );
        }
    }
    Ok(match config.endpoint() {
        Some(endpoint) => builder.with_endpoint(endpoint.to_owned()),
        None => builder,
    })
}

fn from_connection_string(text: &str) -> Option<MicrosoftAzureBuilder> {
    let field = |name: &str| {
        text.split([';', '\n']).find_map(|pair| pair.trim().strip_prefix(name)?.strip_prefix('='))
    };
    // The string for a shared access signature has only endpoints. The account's name is then used for nothing.
    let account = field("AccountName")
        .or(field("BlobEndpoint").filter(|_| field("AccountKey").is_none()).map(|_| "account"))?;
    let usual =
        || format!("https://{account}.blob.{}", field("EndpointSuffix").unwrap_or("core.windows.net"));
    let endpoint = field("BlobEndpoint").map_or_else(usual, str::to_owned);
    let builder = MicrosoftAzureBuilder::new().with_account(account).with_endpoint(endpoint);
    Some(match field("AccountKey") {
        Some(key) => builder.with_access_key(key),
        None => builder.with_config(Key::SasKey, field("SharedAccessSignature")?),
    })
}
