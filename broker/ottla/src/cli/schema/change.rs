//! `ottla schema delete` and `config`.

use clap::{Args, builder::NonEmptyStringValueParser};
use ottla_admin::schemas::{self, settings_path};
use ottla_serde::Method;
use serde_json::{Value, json};

use super::{Session, show};
use crate::cli::{Failure, consent::apply};

pub(super) async fn delete(
    session: &Session,
    subject: &str,
    version: Option<String>,
    is_permanent: bool,
    is_confirmed: bool,
) -> Result<(), Failure> {
    // After the soft deletion, `latest` would name another version.
    let number = match version {
        Some(word) => Some(show::version(&session.registry, subject, &word).await?.version),
        None => None,
    };
    let plan = schemas::delete(&session.registry, subject, number, is_permanent).await?;
    let versions = apply(plan, is_confirmed, session.output).await?;
    let what = number.map_or_else(|| subject.to_owned(), |number| format!("version {number} of {subject}"));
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
    let Settings { subject, compatibility, policy, mode, reset } = settings;
    let subject = subject.as_deref();
    let changes = schemas::Settings { compatibility, policy, mode, resets: reset };
    apply(schemas::configure(&session.registry, subject, changes).await?, false, session.output).await?;
    let read = async |what: &str| {
        session.registry.call::<Value>(Method::GET, &settings_path(what, subject), None).await
    };
    let mut all: serde_json::Map<_, _> = serde_json::from_value(read("config").await?)?;
    all.insert("mode".into(), read("mode").await?["mode"].clone());
    let text: String = all
        .iter()
        .map(|(name, value)| {
            format!("{name:<20} {}\n", value.as_str().map_or_else(|| value.to_string(), str::to_owned))
        })
        .collect();
    session.print(&text, all.into())
}
