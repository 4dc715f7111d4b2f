//! The loggers of a broker as clients see them: settings of the broker that was asked, which no log keeps.

use ottla_core::{
    controller::{Refusal, refuse},
    env::Env,
    errors::ErrorCode,
};
use ottla_net::{
    messages::generated::{
        describe_configs::response::DescribeConfigsResourceResult,
        incremental_alter_configs::request::{AlterConfigsResource, AlterableConfig},
    },
    wire::Str,
};

use super::ConfigApis;
use crate::{
    common::loggers::{LEVELS, Loggers, ROOT},
    handlers::text,
};

/// Kafka's number for where the level of a logger comes from.
const DYNAMIC_LOGGER: i8 = 6;

impl<E: Env> ConfigApis<'_, E> {
    /// Returns the loggers with their levels.
    pub(in crate::handlers) fn describe_loggers(
        &self,
        node: &str,
    ) -> Result<Vec<DescribeConfigsResourceResult>, (ErrorCode, String)> {
        let why = match node.parse::<i32>() {
            Ok(id) if id == self.node.0 => {
                let logger = |(name, level): (&str, String)| DescribeConfigsResourceResult {
                    name: Str::from(name.to_owned()),
                    value: text(level),
                    config_source: DYNAMIC_LOGGER,
                    documentation: text(""),
                    ..Default::default()
                };
                return Ok(self.loggers.levels().into_iter().map(logger).collect());
            }
            Ok(other) => format!("Unexpected broker id, expected {} but received {other}", self.node),
            Err(_) if node.is_empty() => "Broker id must not be empty".to_owned(),
            Err(_) => format!("Broker id must be an integer, but it is: {node}"),
        };
        Err((ErrorCode::InvalidRequest, why))
    }

    /// Changes levels of loggers, all or none.
    pub(in crate::handlers) fn alter_loggers(
        &self,
        resource: &AlterConfigsResource,
        validate_only: bool,
    ) -> Result<(), Refusal> {
        match resource.resource_name.parse::<i32>() {
            Ok(id) if id == self.node.0 => {}
            Ok(other) => {
                let why = format!("Unexpected node id. Expected {}, but received {other}", self.node);
                return refuse(ErrorCode::InvalidRequest, why);
            }
            Err(_) => {
                let why = format!("Node id must be an integer, but it is: {}", resource.resource_name);
                return refuse(ErrorCode::InvalidRequest, why);
            }
        }
        let changes = resource.configs.iter().map(change).collect::<Result<Vec<_>, _>>()?;
        if !validate_only {
            for (name, level) in &changes {
                let level = level.as_deref().unwrap_or("its initial level");
                tracing::warn!("a client has changed the level of the logger {name} to {level}");
            }
            self.loggers.set(&changes);
        }
        Ok(())
    }
}

/// The change of one logger's level; `None` is its first one.
fn change(config: &AlterableConfig) -> Result<(&'static str, Option<String>), Refusal> {
    let name = &config.name;
    let find = || match Loggers::find(name) {
        Some(known) => Ok(known),
        None => refuse(ErrorCode::InvalidConfig, format!("Logger {name} does not exist!")),
    };
    let verb = match config.config_operation {
        0 => {
            let (known, level) = (find()?, config.value.as_deref().unwrap_or_default());
            if LEVELS.contains(&level) {
                return Ok((known, Some(level.to_owned())));
            }
            let why = format!(
                "Cannot set the log level of {name} to {level} as it is not a supported log level. Valid log levels are {}",
                LEVELS.join(", ")
            );
            return refuse(ErrorCode::InvalidConfig, why);
        }
        1 => match find()? {
            ROOT => {
                let why = "Removing the log level of the root logger is not allowed";
                return refuse(ErrorCode::InvalidRequest, why);
            }
            known => return Ok((known, None)),
        },
        2 => "APPEND",
        3 => "SUBTRACT",
        // Kafka has nothing to say of it.
        _ => return refuse(ErrorCode::UnknownServerError, ""),
    };
    refuse(
        ErrorCode::InvalidRequest,
        format!("{verb} operation is not allowed for the BROKER_LOGGER resource"),
    )
}
