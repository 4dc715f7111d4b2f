//! Principals and quotas as people write them.

use bytesize::ByteSize;
use ottla_client::quota::QuotaKind;

/// Reads a user's name or a principal.
///
/// # Errors
/// The name is empty, or has a misspelled type.
pub fn principal(text: &str) -> Result<String, &'static str> {
    match text.strip_prefix("User:").unwrap_or(text) {
        "" => Err("the name is empty"),
        name if name == text && name.to_lowercase().starts_with("user:") => Err("write the type as User:"),
        "Group:" | "Group:*" => Err("name one group, as in Group:admins"),
        name if name == text && name.starts_with("Group:") => Ok(name.into()),
        name if name == text && name.to_lowercase().starts_with("group:") => Err("write the type as Group:"),
        name => Ok(format!("User:{name}")),
    }
}

/// Reads the rate of a quota. Bytes may have a unit.
///
/// # Errors
/// The text is not a rate of this kind.
pub fn quota_rate(kind: QuotaKind, text: &str) -> Result<f64, &'static str> {
    match kind {
        QuotaKind::Produce | QuotaKind::Fetch => {
            Ok(text.parse::<ByteSize>().map_err(|_| "give bytes per second, such as 1048576 or 1MiB")?.0
                as f64)
        }
        _ => text.parse().map_err(|_| "the rate is not a number"),
    }
}
