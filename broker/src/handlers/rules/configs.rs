//! Rules for configuration.

use ottla_core::{
    acl::{Operation::*, ResourceType::*},
    config,
    errors::ErrorCode,
};
use ottla_net::messages::generated::{
    self as m,
    alter_configs::{AlterConfigsRequest, AlterConfigsResponse},
    describe_configs::{
        DescribeConfigsRequest, DescribeConfigsResponse, request::DescribeConfigsResource,
        response::DescribeConfigsResult,
    },
    incremental_alter_configs::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse},
};

use super::{Error, Rule, sift};
use crate::handlers::caller::Caller;

/// Kafka's types of what has settings.
pub(in crate::handlers) const TOPIC: i8 = 2;
pub(in crate::handlers) const BROKER: i8 = 4;
pub(in crate::handlers) const LOGGER: i8 = 8;
pub(in crate::handlers) const CLIENT_METRICS: i8 = 16;
pub(in crate::handlers) const GROUP: i8 = 32;

refusable! {
    list_config_resources: ListConfigResourcesRequest => ListConfigResourcesResponse {},
}

refusable_entries! {
    DescribeConfigsRequest.resources => DescribeConfigsResponse.results: describe_configs_error,
    AlterConfigsRequest.resources => AlterConfigsResponse.responses: alter_configs_error,
    IncrementalAlterConfigsRequest.resources => IncrementalAlterConfigsResponse.responses: incremental_alter_configs_error,
}

whole! {
    list_config_resources: ListConfigResourcesRequest => |_, caller| caller.require_on_cluster(DescribeConfigs),
}

fn require(
    caller: &Caller<'_>,
    operation: ottla_core::acl::Operation,
    kind: i8,
    name: &str,
) -> Result<(), ErrorCode> {
    match kind {
        TOPIC => caller.require(operation, Topic, name),
        GROUP => caller.require(operation, Group, name),
        _ => caller.require_on_cluster(operation),
    }
}

/// A listener's trust store decides who can log in as whom, so changing it needs the right to change ACLs.
fn require_change<'a>(
    caller: &Caller<'_>,
    kind: i8,
    name: &str,
    mut keys: impl Iterator<Item = &'a str>,
) -> Result<(), ErrorCode> {
    require(caller, AlterConfigs, kind, name)?;
    if kind == BROKER && keys.any(|key| key.contains("ssl.truststore.")) {
        caller.require_on_cluster(Alter)?;
    }
    Ok(())
}

/// Audits the changes of one resource, each as its key, operator and value.
fn audit<'a>(
    caller: &Caller<'_>,
    kind: i8,
    name: &str,
    changes: impl Iterator<Item = (&'a str, &'a str, Option<&'a str>)>,
    error_code: i16,
) {
    let change = |(key, operator, value)| match value {
        // A refused key may be a password that was sent to the wrong place.
        Some(value) if kind == BROKER || error_code != 0 => {
            format!("{key}{operator}{}", config::printable(key, value))
        }
        Some(value) => format!("{key}{operator}{value}"),
        None => format!("delete {key}"),
    };
    let kind = match kind {
        TOPIC => "Topic",
        GROUP => "Group",
        BROKER => "Broker",
        LOGGER => "BrokerLogger",
        _ => "ClientMetrics",
    };
    caller.changed(kind, name, &changes.map(change).collect::<Vec<_>>().join(" "), error_code);
}

fn describe_configs_error(entry: &DescribeConfigsResource, error: &Error) -> DescribeConfigsResult {
    DescribeConfigsResult {
        resource_type: entry.resource_type,
        resource_name: entry.resource_name.clone(),
        error_code: error.code,
        error_message: error.message.clone(),
        ..Default::default()
    }
}

impl Rule for DescribeConfigsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        denied.results = sift(
            &mut self.resources,
            |entry| require(caller, DescribeConfigs, entry.resource_type, &entry.resource_name),
            describe_configs_error,
        );
        Ok(())
    }

    fn complete(&self, _: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        response.results.extend(denied.results);
    }
}

fn alter_configs_error(
    entry: &m::alter_configs::request::AlterConfigsResource,
    error: &Error,
) -> m::alter_configs::response::AlterConfigsResourceResponse {
    m::alter_configs::response::AlterConfigsResourceResponse {
        resource_type: entry.resource_type,
        resource_name: entry.resource_name.clone(),
        error_code: error.code,
        error_message: error.message.clone(),
    }
}

impl Rule for AlterConfigsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        denied.responses = sift(
            &mut self.resources,
            |entry| {
                // This request also deletes the settings that it leaves out.
                let image = caller.image();
                let stored = image
                    .broker_configs(entry.resource_name.parse().ok().map(ottla_core::types::NodeId))
                    .keys()
                    .map(String::as_str);
                require_change(
                    caller,
                    entry.resource_type,
                    &entry.resource_name,
                    entry.configs.iter().map(|config| &*config.name).chain(stored),
                )
            },
            alter_configs_error,
        );
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        for (asked, result) in self.resources.iter().zip(&response.responses).filter(|_| !self.validate_only)
        {
            let changes = asked.configs.iter().map(|config| (&*config.name, "=", config.value.as_deref()));
            audit(caller, asked.resource_type, &asked.resource_name, changes, result.error_code);
        }
        response.responses.extend(denied.responses);
    }
}

fn incremental_alter_configs_error(
    entry: &m::incremental_alter_configs::request::AlterConfigsResource,
    error: &Error,
) -> m::incremental_alter_configs::response::AlterConfigsResourceResponse {
    m::incremental_alter_configs::response::AlterConfigsResourceResponse {
        resource_type: entry.resource_type,
        resource_name: entry.resource_name.clone(),
        error_code: error.code,
        error_message: error.message.clone(),
    }
}

impl Rule for IncrementalAlterConfigsRequest {
    fn admit(&mut self, caller: &Caller<'_>, denied: &mut Self::Response) -> Result<(), ErrorCode> {
        denied.responses = sift(
            &mut self.resources,
            |entry| {
                require_change(
                    caller,
                    entry.resource_type,
                    &entry.resource_name,
                    entry.configs.iter().map(|config| &*config.name),
                )
            },
            incremental_alter_configs_error,
        );
        Ok(())
    }

    fn complete(&self, caller: &Caller<'_>, denied: Self::Response, response: &mut Self::Response) {
        for (asked, result) in self.resources.iter().zip(&response.responses).filter(|_| !self.validate_only)
        {
            let changes = asked.configs.iter().map(|config| {
                let operator = match config.config_operation {
                    2 => "+=",
                    3 => "-=",
                    _ => "=",
                };
                (&*config.name, operator, config.value.as_deref().filter(|_| config.config_operation != 1))
            });
            audit(caller, asked.resource_type, &asked.resource_name, changes, result.error_code);
        }
        response.responses.extend(denied.responses);
    }
}
