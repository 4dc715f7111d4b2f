//! `ottla schema list`, `get` and `diff`.

use std::path::Path;

use ottla_schema::{Schema, json::Json, limits::TEXT_MAX_BYTES};
use ottla_serde::{
    Definition, Error, Method, Registered, RegistryClient, SchemaType, escaped, wire::SchemaId,
};
use serde_json::{Value, json};

use super::{Session, source};
use crate::cli::{Failure, Output, table};

/// All pages of `/schemas`.
pub(super) async fn all(registry: &RegistryClient, prefix: &str, query: &str) -> Result<Vec<Value>, Error> {
    let (mut all, mut limit) = (Vec::new(), 1_000);
    loop {
        let path =
            format!("/schemas?subjectPrefix={}&{query}&offset={}&limit={limit}", escaped(prefix), all.len());
        match registry.call::<Vec<Value>>(Method::GET, &path, None).await {
            Ok(page) if page.is_empty() || all.ends_with(&page) => return Ok(all),
            // The page has too many bytes.
            Err(Error::Registry(422, _)) if 1 < limit => limit /= 10,
            page => all.extend(page?),
        }
    }
}

pub(super) async fn list(
    session: &Session,
    subject: Option<&str>,
    includes_deleted: bool,
) -> Result<(), Failure> {
    let subject = match subject {
        Some(name) if includes_deleted => Some(session.registry.version(name, -1).await?.subject),
        Some(name) => Some(session.registry.latest(name).await?.subject),
        None => None,
    };
    let query = format!("deleted={includes_deleted}&latestOnly={}", subject.is_none());
    let mut found: Vec<Registered> = serde_json::from_value(
        all(&session.registry, subject.as_deref().unwrap_or(":*:"), &query).await?.into(),
    )?;
    found.retain(|one| subject.as_ref().is_none_or(|subject| *subject == one.subject));
    if session.output == Output::Json {
        return session.print("", json!(found));
    }
    let row = |one: Registered| {
        [
            one.subject,
            one.version.to_string(),
            one.id.to_string(),
            one.definition.schema_type.to_string(),
            if one.deleted { "deleted" } else { "" }.into(),
        ]
    };
    Ok(table::print(["SUBJECT", "VERSION", "ID", "TYPE", ""], found.into_iter().map(row))?)
}

/// The text with one item a line.
fn readable(definition: &Definition) -> String {
    let json =
        definition.schema.parse::<Json>().ok().filter(|_| definition.schema_type != SchemaType::Protobuf);
    json.map_or_else(|| definition.schema.clone(), |json| format!("{json:#}\n"))
}

pub(super) async fn version(
    registry: &RegistryClient,
    subject: &str,
    word: &str,
) -> Result<Registered, Failure> {
    if word == "latest" {
        return Ok(registry.latest(subject).await?);
    }
    let number = word.parse().map_err(|_| format!("'{word}' is not a version: use a number, or latest"))?;
    Ok(registry.version(subject, number).await?)
}

/// The numbers of a subject's versions.
pub(super) async fn numbers(registry: &RegistryClient, subject: &str) -> Result<Vec<i32>, Error> {
    registry.call(Method::GET, &format!("/subjects/{}/versions", escaped(subject)), None).await
}

pub(super) async fn get(
    session: &Session,
    subject: &str,
    word: &str,
    id: Option<i32>,
) -> Result<(), Failure> {
    let found = match id {
        Some(id) => session.registry.by_id(SchemaId::Id(id), subject).await?,
        None => version(&session.registry, subject, word).await?,
    };
    session.print(&readable(&found.definition), json!(found))
}

fn is_version(word: &str) -> bool {
    word == "latest" || word.parse::<i32>().is_ok()
}

/// The title and the text of one side of a comparison.
async fn side(registry: &RegistryClient, subject: &str, word: &str) -> Result<(String, String), Failure> {
    let mut found = version(registry, subject, if is_version(word) { word } else { "latest" }).await?;
    let mut title = format!("{subject} version {}", found.version);
    if !is_version(word) {
        // The file is put into its stored form where possible, so that its layout makes no difference.
        let text = source::read_text(Path::new(word), TEXT_MAX_BYTES)?;
        let latest = registry.resolve(&found).await?;
        title = word.into();
        found.definition.schema =
            Schema::parse(latest.kind(), &text, latest.imports()).map_or(text, |schema| schema.text().into());
    }
    let mut text = readable(&found.definition);
    text.extend(
        found.references().map(|one| format!("reference {}={}:{}\n", one.name, one.subject, one.version)),
    );
    text.extend(
        [("metadata", &found.definition.metadata), ("rules", &found.definition.rule_set)]
            .iter()
            .filter_map(|(name, value)| Some(format!("{name} {:#}\n", value.as_ref()?))),
    );
    Ok((title, text))
}

pub(super) async fn diff(session: &Session, subject: &str, mut sides: Vec<String>) -> Result<(), Failure> {
    match &sides[..] {
        [] => {
            let versions = numbers(&session.registry, subject).await?;
            let Some(last) = versions.last_chunk::<2>() else {
                return Err(format!("{subject} has only one version: name a file to compare it with").into());
            };
            sides.extend(last.iter().map(i32::to_string));
        }
        [only] => sides.insert(usize::from(is_version(only)), "latest".into()),
        _ => {}
    }
    let (from, old) = side(&session.registry, subject, &sides[0]).await?;
    let (to, new) = side(&session.registry, subject, &sides[1]).await?;
    let mut options = diffy::DiffOptions::new();
    let patch = options
        .set_original_filename(from.clone())
        .set_modified_filename(to.clone())
        .create_patch(&old, &new);
    let format = diffy::PatchFormatter::new().suppress_blank_empty(false);
    let diff = if patch.hunks().is_empty() { String::new() } else { format.fmt_patch(&patch).to_string() };
    session.print(
        if diff.is_empty() { "no difference" } else { &diff },
        json!({ "from": from, "to": to, "diff": diff }),
    )
}
