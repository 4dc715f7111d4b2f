//! Publishes the certificate that clients trust in a ConfigMap, because its secret also has the brokers' private key.

use ottla_http::Method;
use serde_json::json;

use super::{
    api::Api,
    release::Release,
    secrets::{Secrets, kept_metadata},
};

/// Writes the ConfigMap `NAME-ca`, unless the secret does not exist yet or names no authority.
pub(super) async fn publish(api: &Api, release: &Release) -> Result<(), String> {
    let secret = Secrets::new(api, release).get(&release.clients_secret).await?;
    let Some(certificate) = secret.map(|secret| secret.text("ca.crt")).filter(|text| !text.is_empty()) else {
        return Ok(());
    };
    let metadata = kept_metadata(release, &format!("{}-ca", release.name), "certificate");
    let object = json!({ "metadata": metadata, "data": { "ca.crt": certificate } });
    if api.send(Method::PATCH, &release.object("configmaps", "ca"), Some(&object)).await?.is_none() {
        api.send(Method::POST, &release.collection("configmaps"), Some(&object))
            .await?
            .ok_or("the namespace is gone")?;
    }
    Ok(())
}
