//! `ottla schema register` and `check`.

use std::collections::BTreeMap;

use ottla_admin::schemas::{self, Registration, refusal, settings_path};
use ottla_registry::Level;
use ottla_schema::{Policy, Schema};
use ottla_serde::{Definition, Error, Method, Registered, RegistryClient};
use serde_json::{Value, json};

use super::{
    Session,
    imports::{File, Files},
    show,
    source::Source,
};
use crate::cli::{Failure, Output, consent::apply};

/// The version of each imported file that the registry has, by its import path.
type Versions<'a> = BTreeMap<&'a str, i32>;

/// A file with the references to its imports. `None` if one of them is not registered.
fn linked(file: &File, versions: &Versions<'_>) -> Option<Definition> {
    file.imports.iter().try_fold(file.definition.clone(), |definition, name| {
        Some(definition.with_reference(name, name, *versions.get(name.as_str())?))
    })
}

/// Registers a file after its imports. Returns the version, with a line of text about it and the same as JSON.
async fn register_file(
    session: &Session,
    file: &File,
    versions: &Versions<'_>,
    how: Registration,
) -> Result<(i32, String, Value), Failure> {
    let definition = linked(file, versions).expect("each file comes after its imports");
    let subject = &file.subject;
    let kind = definition.schema_type;
    let plan = schemas::register(&session.registry, subject, definition, how)?;
    let Registered { id, version, .. } = apply(plan, false, session.output).await?;
    let text = format!("{subject} has this {kind} schema as version {version}, id {id}");
    Ok((version, text, json!({ "subject": subject, "version": version, "id": id, "schemaType": kind })))
}

pub(super) async fn register(
    session: &Session,
    source: &Source,
    normalizes: bool,
    is_forced: bool,
) -> Result<(), Failure> {
    let (registry, files) = (&session.registry, Files::read(source)?);
    // A mistake in any file is reported before the first one is registered.
    if !files.imported.is_empty() {
        for file in files.imported.iter().chain([&files.root]) {
            files.parse(registry, file).await?;
        }
    }
    let mut versions = Versions::new();
    let mut imports = Vec::new();
    for file in &files.imported {
        let how = Registration { normalizes, is_forced: false, is_import: true };
        let (version, text, json) = register_file(session, file, &versions, how).await?;
        versions.insert(&file.name, version);
        match session.output {
            Output::Text => session.print(&text, json)?,
            Output::Json => imports.push(json),
        }
    }
    let how = Registration { normalizes, is_forced, is_import: false };
    let (_, text, mut json) = register_file(session, &files.root, &versions, how).await?;
    if !imports.is_empty() {
        json["imports"] = imports.into();
    }
    session.print(&text, json)
}

/// Applies a subject's level here, because a registry cannot check a schema whose imports it does not have.
async fn compare(registry: &RegistryClient, subject: &str, schema: &Schema) -> Result<(), Failure> {
    let numbers = match show::numbers(registry, subject).await {
        Err(Error::Registry(40401, _)) => return Ok(()),
        numbers => numbers?,
    };
    let config: Value = registry.call(Method::GET, &settings_path("config", Some(subject)), None).await?;
    let word = config["compatibilityLevel"].as_str().unwrap_or_default();
    let level: Level = word.parse()?;
    if level == Level::None {
        return Ok(());
    }
    if config["compatibilityGroup"].is_string() || config["validateFields"] == true {
        return Err(format!(
            "{subject} has compatibilityGroup or validateFields, which only the registry can apply: register the changed imports first"
        )
        .into());
    }
    for number in numbers.into_iter().rev().take(if level.is_transitive() { usize::MAX } else { 1 }) {
        let old = registry.resolve(&registry.version(subject, number).await?).await?;
        let problems =
            level.directions().iter().flat_map(|direction| schema.check(&old, *direction, Policy::Strict));
        let lines: String = problems.map(|problem| format!("\n  {problem} [{}]", problem.code)).collect();
        if !lines.is_empty() {
            return Err(format!(
                "the schema is not {word} compatible with version {number} of {subject}:{lines}"
            )
            .into());
        }
    }
    Ok(())
}

/// Checks one file. Returns the verdict in words, and the version if the subject has this schema already.
async fn check_file(
    registry: &RegistryClient,
    files: &Files,
    file: &File,
    versions: &Versions<'_>,
) -> Result<(String, Option<Registered>), Failure> {
    let subject = &file.subject;
    let Some(definition) = linked(file, versions) else {
        let schema = files.parse(registry, file).await?;
        compare(registry, subject, &schema).await?;
        return Ok((format!("compatible with {subject}"), None));
    };
    let messages = registry.check(subject, &definition).await?;
    Ok(match registry.look_up(subject, &definition).await {
        Ok(found) => {
            (format!("compatible: {subject} has this schema as version {}", found.version), Some(found))
        }
        _ if !messages.is_empty() => return Err(refusal(subject, &messages).into()),
        Err(Error::Registry(40401, _)) => (format!("compatible: {subject} has no versions yet"), None),
        Err(_) => (format!("compatible with {subject}"), None),
    })
}

pub(super) async fn check(session: &Session, source: &Source) -> Result<(), Failure> {
    let (registry, files) = (&session.registry, Files::read(source)?);
    let mut versions = Versions::new();
    for file in &files.imported {
        let (_, found) = check_file(registry, &files, file, &versions).await?;
        if let Some(found) = found.filter(|found| found.subject == file.subject) {
            versions.insert(&file.name, found.version);
        }
    }
    let (text, _) = check_file(registry, &files, &files.root, &versions).await?;
    session.print(&text, json!({ "subject": source.subject, "compatible": true }))
}
