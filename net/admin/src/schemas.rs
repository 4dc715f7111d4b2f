//! Registers schemas, configures subjects and deletes them.

use ottla_client::Env;
use ottla_serde::{
    Definition, Error as RegistryError, Method, Reference, Registered, RegistryClient, escaped,
};
use serde_json::{Value, json};

use crate::{
    operation::{Error, Plan, Report, Risk},
    words::counted,
};

/// The compatibility levels.
pub const LEVELS: [&str; 7] =
    ["BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"];

/// Parses `NAME=SUBJECT` or `NAME=SUBJECT:VERSION`.
///
/// # Errors
/// The text has another form.
pub fn reference(text: &str) -> Result<Reference, &'static str> {
    let (name, target) = text.split_once('=').ok_or("expected NAME=SUBJECT or NAME=SUBJECT:VERSION")?;
    let versioned =
        target.rsplit_once(':').and_then(|(subject, version)| Some((subject, version.parse().ok()?)));
    let (subject, version) = versioned.unwrap_or((target.trim_end_matches(":latest"), -1));
    Ok(Reference { name: name.into(), subject: subject.into(), version })
}

/// Rewrites a registry's messages, which look like `{key: 'value', ...}`, as lines for people.
pub fn refusal(subject: &str, messages: &[String]) -> String {
    let trimmed = |text: &str| text.trim_matches(['\'', '"', '}', ' ']).to_owned();
    let value = |start: &str| {
        messages
            .iter()
            .find(|message| message.starts_with(start))
            .and_then(|message| message.rsplit(':').next())
            .map(trimmed)
    };
    let mut text = match (value("{oldSchemaVersion:"), value("{validateFields:")) {
        (Some(version), Some(level)) => {
            format!("the schema is not {level} compatible with version {version} of {subject}:")
        }
        _ => format!("{subject} refuses the schema:"),
    };
    for message in messages
        .iter()
        .filter(|message| !message.starts_with("{oldSchema") && !message.starts_with("{validateFields"))
    {
        text += &match message.strip_prefix("{errorType:").and_then(|rest| rest.split_once(", description:"))
        {
            Some((code, rest)) => format!(
                "\n  {} [{}]",
                rest.get(1..rest.len().saturating_sub(2)).unwrap_or(rest),
                trimmed(code)
            ),
            None => format!("\n  {message}"),
        };
    }
    text
}

/// How a schema is registered.
#[derive(Clone, Copy, Debug, Default)]
pub struct Registration {
    /// Sorts everything whose order has no meaning.
    pub normalizes: bool,
    /// Skips the compatibility check.
    pub is_forced: bool,
    /// Looks the schema up first, which needs no permission to write. Imports usually exist already.
    pub is_import: bool,
}

/// Plans to register a version, unless the subject has this schema already.
///
/// # Errors
/// The schema is empty, which a registry would take for the latest one.
pub fn register<E: Env>(
    registry: &RegistryClient<E>,
    subject: &str,
    definition: Definition,
    Registration { normalizes, is_forced, is_import }: Registration,
) -> Result<Plan<Registered>, Error> {
    if !is_import && definition.schema.trim().is_empty() {
        return Err(Error::invalid(format!("the schema for {subject} is empty")));
    }
    let query = format!("?normalize={normalizes}{}", if is_forced { "&force=true" } else { "" });
    let look_up = format!("/subjects/{}{query}", escaped(subject));
    let store = format!("/subjects/{}/versions{query}", escaped(subject));
    let body = Some(json!(definition));
    let registry = registry.clone();
    let subject = subject.to_owned();
    Ok(Plan::new(format!("Subject:{subject}"), async move {
        // A look-up may find a subject of the same name in another context.
        if is_import
            && let Ok(found) = registry.call::<Registered>(Method::POST, &look_up, body.clone()).await
            && found.subject == subject
        {
            return Ok(found);
        }
        match registry.call::<Registered>(Method::POST, &store, body.clone()).await {
            Err(RegistryError::Registry(409 | 40901, why)) => {
                let messages = registry.check(&subject, &definition).await.unwrap_or_default();
                let messages = if messages.is_empty() { vec![why] } else { messages };
                Err(Error::invalid(refusal(&subject, &messages)))
            }
            // Older registries respond with the id alone.
            Ok(Registered { version: 0, .. }) => {
                Ok(registry.call::<Registered>(Method::POST, &look_up, body).await?)
            }
            stored => Ok(stored?),
        }
    }))
}

/// Changes to the settings of a subject, or of all that have none of their own.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// One of [`LEVELS`], in any case.
    pub compatibility: Option<String>,
    /// The policy for JSON Schema.
    pub policy: Option<String>,
    /// Whether the subject can be changed.
    pub mode: Option<String>,
    /// Removes the settings, so that the defaults apply.
    pub resets: bool,
}

/// The path of the `config` or the `mode` that applies to a subject, or by default.
pub fn settings_path(what: &str, subject: Option<&str>) -> String {
    let scope = subject.map(|subject| format!("/{}", escaped(subject))).unwrap_or_default();
    format!("/{what}{scope}?defaultToGlobal=true")
}

/// Plans to change settings.
///
/// # Errors
/// The level is unknown, or the inherited one cannot be read.
pub async fn configure<E: Env>(
    registry: &RegistryClient<E>,
    subject: Option<&str>,
    settings: Settings,
) -> Result<Plan, Error> {
    let level = settings.compatibility.map(|level| level.replace('-', "_").to_uppercase());
    let mut changes = Vec::new();
    if level.is_some() || settings.policy.is_some() {
        let compatibility = match &level {
            Some(level) if LEVELS.contains(&level.as_str()) => json!(level),
            Some(level) => {
                return Err(Error::invalid(format!(
                    "{level} is no compatibility level: use {}",
                    LEVELS.join(", ")
                )));
            }
            // A configuration without a level would fall back to the default instead of keeping the inherited one.
            None => {
                let inherited: Value =
                    registry.call(Method::GET, &settings_path("config", subject), None).await?;
                inherited["compatibilityLevel"].clone()
            }
        };
        let mut config = json!({ "compatibility": compatibility });
        if let Some(policy) = settings.policy {
            config["compatibilityPolicy"] = policy.to_uppercase().into();
        }
        changes.push((Method::PUT, "config", Some(config)));
    }
    // The configuration of a read-only subject cannot change.
    if let Some(mode) = settings.mode.map(|mode| mode.to_uppercase()) {
        let at = if mode == "READWRITE" { 0 } else { changes.len() };
        changes.insert(at, (Method::PUT, "mode", Some(json!({ "mode": mode }))));
    }
    if settings.resets {
        changes.extend([(Method::DELETE, "mode", None), (Method::DELETE, "config", None)]);
    }
    let mut report = Report::new(match &level {
        Some(level) => format!("Set the compatibility to {level}"),
        None => "Changed the settings".to_owned(),
    });
    let resource = format!("Subject:{}", subject.unwrap_or("*"));
    let registry = registry.clone();
    let subject = subject.map(String::from);
    let mut plan = Plan::new(resource, async move {
        for (method, what, body) in changes {
            let path = settings_path(what, subject.as_deref());
            match registry.call::<Value>(method, &path, body).await {
                Ok(_) | Err(RegistryError::Registry(40401, _)) => report = report.with("changed", what),
                Err(error) => return Err(Error::from(error).after(report.steps)),
            }
        }
        Ok(report)
    });
    plan.consequence =
        level.map(|level| format!("new versions are checked by the level {level}. Existing versions stay"));
    Ok(plan)
}

/// Plans to delete one version, or the versions that the subject has now. The result has their numbers.
///
/// # Errors
/// The subject has no versions.
pub async fn delete<E: Env>(
    registry: &RegistryClient<E>,
    subject: &str,
    version: Option<i32>,
    is_permanent: bool,
) -> Result<Plan<Vec<i32>>, Error> {
    let mut path = format!("/subjects/{}", escaped(subject));
    let listing = format!("{path}/versions?deleted={is_permanent}");
    let mut what = subject.to_owned();
    let versions: Vec<i32> = match version {
        Some(number) => {
            path = format!("{path}/versions/{number}");
            what = format!("version {number} of {subject}");
            vec![number]
        }
        None => registry.call(Method::GET, &listing, None).await?,
    };
    let count = counted(versions.len(), "version");
    let registry = registry.clone();
    let name = subject.to_owned();
    let plan = Plan::new(format!("Subject:{subject}"), async move {
        if version.is_none() && registry.call::<Vec<i32>>(Method::GET, &listing, None).await? != versions {
            return Err(Error::stale(format!("the versions of {name} have changed")));
        }
        let deleted = match registry.call::<Value>(Method::DELETE, &path, None).await {
            Ok(_) | Err(RegistryError::Registry(40404 | 40406, _)) if is_permanent => {
                registry.call::<Value>(Method::DELETE, &format!("{path}?permanent=true"), None).await?
            }
            deleted => deleted?,
        };
        Ok(serde_json::from_value::<Vec<i32>>(deleted).unwrap_or(versions))
    });
    Ok(if is_permanent {
        let harm = format!("records that were written with {what} may become unreadable");
        plan.destroys(format!("this deletes {count} permanently"))
            .with_risks([Risk::new(harm, "delete it permanently")])
    } else {
        plan.destroys(format!(
            "this soft-deletes {count}. Records stay readable, but producers that look up the subject fail"
        ))
    })
}
