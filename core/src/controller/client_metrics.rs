//! Client metrics subscriptions (KIP-714), which specify the metrics to collect, the clients and the
//! interval.

use super::{Refusal, refuse};
use crate::{errors::ErrorCode, pattern::Pattern};

const INTERVAL: &str = "interval.ms";
const MATCH: &str = "match";
/// The settings of a subscription with their defaults, in the order of their names.
pub const CLIENT_METRICS: [(&str, &str); 3] = [(INTERVAL, "300000"), (MATCH, ""), ("metrics", "")];
/// The client properties that a subscription can match on.
const PROPERTIES: [&str; 6] = [
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// Checks a setting of a subscription.
///
/// # Errors
/// The setting is unknown, or the value is invalid.
pub(super) fn check(name: &str, value: &str) -> Result<(), Refusal> {
    if !CLIENT_METRICS.iter().any(|(known, _)| *known == name) {
        return refuse(ErrorCode::InvalidRequest, format!("Unknown client metrics configuration: {name}"));
    }
    match name {
        INTERVAL => match value.trim().parse::<i32>() {
            Ok(100..=3_600_000) => Ok(()),
            Ok(ms) => refuse(
                ErrorCode::InvalidRequest,
                format!(
                    "Invalid value {ms} for interval.ms, interval must be between 100 and 3600000 (1 hour)"
                ),
            ),
            Err(_) => refuse(
                ErrorCode::InvalidConfig,
                format!("Invalid value {value} for configuration interval.ms: Not a number of type INT"),
            ),
        },
        MATCH => {
            let is_legal = |pattern: &str| {
                let found = pattern.split_once('=').map(|(property, regex)| (property.trim(), regex.trim()));
                found.is_some_and(|(property, regex)| {
                    PROPERTIES.contains(&property) && Pattern::new(regex).is_ok()
                })
            };
            let mut patterns = value.split(',').map(str::trim).filter(|pattern| !pattern.is_empty());
            match patterns.find(|pattern| !is_legal(pattern)) {
                Some(illegal) => {
                    refuse(ErrorCode::InvalidConfig, format!("Illegal client matching pattern: {illegal}"))
                }
                None => Ok(()),
            }
        }
        _ => Ok(()),
    }
}
