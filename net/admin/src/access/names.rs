//! Principals and quotas as people write them.

use bytesize::ByteSize;
use ottla_client::quota::QuotaKind;

use crate::operation::Error;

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

/// Reads the principal of a new ACL or quota, which would silently apply to nobody after a typing mistake.
pub(super) fn new_principal(text: &str) -> Result<String, Error> {
    let whole = principal(text.trim()).map_err(Error::invalid)?;
    let (kind, name) = whole.split_once(':').unwrap_or_default();
    // The subject of a certificate has commas too.
    if name.contains(", ") && !name.contains('=') {
        return Err(Error::invalid(format!("'{name}' would be taken for one name: give one at a time")));
    }
    Ok(format!("{kind}:{}", name.trim()))
}

/// Checks the name of a new SCRAM user.
///
/// # Errors
/// ACLs could not tell the user from another principal.
pub fn check_user_name(name: &str) -> Result<(), &'static str> {
    if name.starts_with("User:") || ["*", "ANONYMOUS"].contains(&name) {
        return Err("give the name without User:, and use neither * nor ANONYMOUS");
    }
    if name.is_empty() || name != name.trim() {
        return Err("the name is empty, or begins or ends with a space");
    }
    Ok(())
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
