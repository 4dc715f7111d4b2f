//! The subjects of the schema registry, their versions, and the differences between them.

use futures_util::future::join_all;
use ottla_admin::schemas::settings_path;
use ottla_client::Env;
use ottla_serde::{Method, Registered, SchemaType, escaped};
use serde_json::Value;

use crate::{
    failure::Failure,
    format::counted,
    params::url,
    services::indented,
    view::{Cell, Code, Diff, Facts, Field, Form, Page, Pager, Section, Table},
    visit::Visit,
};

fn language(kind: SchemaType) -> String {
    match kind {
        SchemaType::Avro => "Avro".into(),
        SchemaType::Protobuf => "Protobuf".into(),
        SchemaType::Json => "JSON Schema".into(),
    }
}

/// The schema, indented, and followed by its references.
fn readable(version: &Registered) -> String {
    let mut text = indented(&version.definition);
    text.extend(
        version.references().map(|one| format!("reference {}={}:{}\n", one.name, one.subject, one.version)),
    );
    text
}

pub(super) async fn list<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let ((registry, _), is_wanted) =
        (visit.session.services.schemas(visit.client()).await?, visit.name_filter());
    let mut subjects: Vec<String> = registry.call(Method::GET, "/subjects", None).await?;
    subjects.retain(|subject| is_wanted(subject));
    subjects.sort();
    let ((shown, pager), mut calls) = (Pager::cut(&subjects, &visit.params), Vec::new());
    for subject in shown {
        calls.push(registry.latest(subject));
    }
    let rows = join_all(calls).await.into_iter().zip(shown).map(|(latest, subject)| {
        let latest = latest.as_ref().ok();
        vec![
            Cell::link(subject, url("schema", &[("subject", subject)])),
            latest.map(|latest| language(latest.definition.schema_type)).unwrap_or_default().into(),
            Cell::count(latest.map(|latest| latest.version)),
            Cell::Number(latest.map(|latest| latest.id.to_string()).unwrap_or_default()),
        ]
    });
    let table =
        Table::new(counted(subjects.len(), "subject"), &["Subject", "Type", "Latest version", "Id"], rows)
            .pager(pager);
    Ok(Page::new(Section::Schemas, "Schemas")
        .actions([visit.action("Register a schema", "register-schema", &[])])
        .with(Form::by_name(&visit.params, []))
        .with(table))
}

pub(super) async fn show<E: Env>(visit: &Visit<E>) -> Result<Page, Failure> {
    let ((registry, _), params) = (visit.session.services.schemas(visit.client()).await?, &visit.params);
    let subject = params.get("subject");
    let of_versions = format!("/subjects/{}/versions", escaped(subject));
    let of_config = settings_path("config", Some(subject));
    let versions: Vec<i32> = registry.call(Method::GET, &of_versions, None).await?;
    let config: Value = registry.call(Method::GET, &of_config, None).await.unwrap_or_default();
    let number = params.optional_number("version", "Version")?.or(versions.last().copied()).unwrap_or(1);
    let other = params.optional_number("against", "Compared with")?.or(versions
        .iter()
        .copied()
        .filter(|other| *other < number)
        .max());
    let version = registry.version(subject, number).await?;
    let diff = match other.filter(|other| *other != number) {
        Some(other) => {
            let earlier = readable(&registry.version(subject, other).await?);
            Some(Diff::new(
                format!("Changes from version {other} to version {number}"),
                &earlier,
                &readable(&version),
            ))
        }
        None => None,
    };

    let (level, kind) =
        (config["compatibilityLevel"].as_str().unwrap_or_default(), version.definition.schema_type);
    let facts = Facts::default()
        .with("Type", language(kind))
        .with("Version", format!("{number} of {}", versions.last().unwrap_or(&number)))
        .with("Id", version.id.to_string())
        .with("Compatibility", Cell::Code(level.into()));
    let choice =
        |name, label| Field::choice(name, label, versions.iter().rev().map(|number| (number, number)));
    let chosen =
        params.with(&[("version", &number.to_string()), ("against", &other.unwrap_or(number).to_string())]);
    let form = Form::filter(
        "Compare",
        vec![Field::hidden("subject"), choice("version", "Version"), choice("against", "Compared with")],
        &chosen,
    );
    let actions = [
        visit.action("Register a version", "register-schema", &[("subject", subject), ("from", "latest")]),
        visit.action("Set compatibility", "set-compatibility", &[("subject", subject), ("level", level)]),
        visit.action("Delete subject", "delete-subject", &[("subject", subject)]),
    ];
    Ok(Page::new(Section::Schemas, subject)
        .under("Schemas", "schemas")
        .actions(actions)
        .with(facts)
        .with_all((1 < versions.len()).then_some(form))
        .with_all(diff)
        .with(Code::new(format!("Version {number}"), readable(&version))))
}
