//! Finalizing an upgrade.

use ottla_client::{
    Client, ClientError, Env, check,
    messages::{
        ApiKey,
        generated::update_features::{
            UpdateFeaturesRequest, UpdateFeaturesResponse, request::FeatureUpdateKey,
        },
    },
};
use ottla_core::controller::records::Feature;

use crate::{
    operation::{Error, Plan},
    outcomes::CLUSTER,
};

/// Raises `ottla.version` to the newest level of this release. The plan's result is that name and level.
pub fn finalize<E: Env>(client: &Client<E>) -> Plan<(&'static str, i16)> {
    let client = client.clone();
    let plan = Plan::new(CLUSTER, async move {
        let update = FeatureUpdateKey {
            feature: Feature::VERSION.into(),
            max_version_level: Feature::VERSION_MAX,
            ..Default::default()
        };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        let response: UpdateFeaturesResponse = match client.call(ApiKey::UpdateFeatures, &request).await {
            // A broker closes the connection if its controller does not know the request.
            Err(e @ (ClientError::Unsupported(_) | ClientError::Disconnected)) => {
                let message = format!("{e}: upgrade all nodes first");
                return Err(Error::from(e).worded(message));
            }
            response => response?,
        };
        check(response.error_code, response.error_message.as_ref())?;
        Ok((Feature::VERSION, Feature::VERSION_MAX))
    });
    plan.destroys("the newest formats are enabled, and nodes cannot be downgraded")
}
