//! `ottla schema delete` and `config`.

use clap::{Args, builder::NonEmptyStringValueParser};
use ottla_serde::{Error, Method, escaped};
use serde_json::{Value, json};

use super::{Session, show};
use crate::cli::{Failure, consent};

pub(super) async fn delete(
    session: &Session,
    subject: &str,
    version: Option<String>,
    is_permanent: bool,
    is_confirmed: bool,
) -> Result<(), Failure> {
    let (registry, mut path, mut what) =
        (&session.registry, format!("/subjects/{}", escaped(subject)), subject.to_owned());
    if let Some(word) = version {
        // After the soft deletion, `latest` would name another version.
        let number = show::version(registry, subject, &word).await?.version;
        (path, what) = (format!("{path}/versions/{number}"), format!("version {number} of {subject}"));
    }
    if is_permanent && !is_confirmed {
        let harm = format!("records that were written with {what} may become unreadable");
        consent(false, &harm, "delete it permanently")?;
    }
    let versions: Value = match registry.call(Method::DELETE, &path, None).await {
        Ok(_) | Err(Error::Registry(40404 | 40406, _)) if is_permanent => {
            registry.call(Method::DELETE, &format!("{path}?permanent=true"), None).await?
        }
        deleted => deleted?,
    };
    let versions = if versions.is_array() { versions } else { json!([versions]) };
    let how = if is_permanent { "permanently deleted" } else { "soft-deleted" };
    session.print(
        &format!("{how} {what}"),
        json!({ "subject": subject, "versions": versions, "permanent": is_permanent }),
    )
}

#[derive(Args)]
pub(super) struct Settings {
    /// The subject (default: all subjects without settings of their own).
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    subject: Option<String>,
    /// none, backward, forward or full. With _transitive, a schema is compared with all versions.
    #[arg(long, value_name = "LEVEL")]
    compatibility: Option<String>,
    /// For JSON Schema: strict, or lenient to allow adding and removing optional properties.
    #[arg(long)]
    policy: Option<String>,
    /// readwrite, readonly or readonly_override.
    #[arg(long, ignore_case = true, hide_possible_values = true, value_parser = ["readwrite", "readonly", "readonly_override"])]
    mode: Option<String>,
    /// Removes these settings, so that the defaults apply again.
    #[arg(long, conflicts_with_all = ["compatibility", "policy", "mode"])]
    reset: bool,
}

pub(super) async fn configure(session: &Session, settings: Settings) -> Result<(), Failure> {
    let scope = settings.subject.map(|subject| format!("/{}", escaped(&subject))).unwrap_or_default();
    let call = async |method, what: &str, body| {
        session.registry.call::<Value>(method, &format!("/{what}{scope}?defaultToGlobal=true"), body).await
    };
    let mut changes = Vec::new();
    if settings.compatibility.is_some() || settings.policy.is_some() {
        // A configuration without a level would fall back to the default instead of keeping the inherited one.
        let inherited = call(Method::GET, "config", None).await?["compatibilityLevel"].take();
        let mut config = json!({ "compatibility": settings.compatibility.map_or(inherited, |level| level.replace('-', "_").into()) });
        settings
            .policy
            .iter()
            .for_each(|policy| config["compatibilityPolicy"] = policy.to_uppercase().into());
        changes.push((Method::PUT, "config", Some(config)));
    }
    // The configuration of a read-only subject cannot change.
    if let Some(mode) = settings.mode.map(|mode| mode.to_uppercase()) {
        changes.insert(
            if mode == "READWRITE" { 0 } else { changes.len() },
            (Method::PUT, "mode", Some(json!({ "mode": mode }))),
        );
    }
    changes.extend(
        ["mode", "config"].into_iter().filter(|_| settings.reset).map(|what| (Method::DELETE, what, None)),
    );
    for (method, what, body) in changes {
        match call(method, what, body).await {
            Ok(_) | Err(Error::Registry(40401, _)) => {}
            Err(e) => return Err(e.into()),
        }
    }
    let mut all: serde_json::Map<_, _> = serde_json::from_value(call(Method::GET, "config", None).await?)?;
    all.insert("mode".into(), call(Method::GET, "mode", None).await?["mode"].clone());
    let text: String = all
        .iter()
        .map(|(name, value)| {
            format!("{name:<20} {}\n", value.as_str().map_or_else(|| value.to_string(), str::to_owned))
        })
        .collect();
    session.print(&text, all.into())
}
