//! Registers schemas, sets their compatibility level, and deletes subjects.

use ottla_admin::{
    operation::{Plan, Report},
    schemas::{self, LEVELS, Registration, Settings},
};
use ottla_client::{Env, acl::Operation};
use ottla_serde::{Definition, Reference, Registered, RegistryClient, SchemaType};

use super::{Dialog, Proposal};
use crate::{
    command::Command,
    failure::Failure,
    params::{Params, url},
    services::indented,
    view::Field,
    visit::Visit,
};

fn subject_url(subject: &str) -> String {
    if subject.is_empty() { "schemas".into() } else { url("schema", &[("subject", subject)]) }
}

/// The registry, if the visitor may change it.
async fn registry<E: Env>(visit: &Visit<E>) -> Result<&RegistryClient<E>, Failure> {
    let services = &visit.session.services;
    services.registry.authorize(visit.client(), Operation::Alter).await?;
    Ok(&services.schemas(visit.client()).await?.0)
}

fn proposal<E: Env>(visit: &Visit<E>, plan: Plan, command: Command) -> Proposal {
    let service = &visit.session.services.registry;
    Proposal::new(service.guard(visit.client(), plan), command.option("--registry", &service.url))
}

fn written(references: &[Reference]) -> Vec<String> {
    let version = |number: i32| if number < 0 { "latest".to_owned() } else { number.to_string() };
    references.iter().map(|one| format!("{}={}:{}", one.name, one.subject, version(one.version))).collect()
}

/// The values of a new form. With `from`, they are those of the subject's latest version, which may be too long for a URL.
pub(super) async fn initial_values<E: Env>(visit: &Visit<E>) -> Result<Params, Failure> {
    if !visit.params.has("from") {
        return Ok(visit.params.clone());
    }
    let (registry, _) = visit.session.services.schemas(visit.client()).await?;
    let latest = registry.latest(visit.params.get("subject")).await?.definition;
    let kind = latest.schema_type.to_string();
    let text = indented(&latest);
    let references = written(&latest.references).join("\n");
    Ok(visit.params.with(&[
        ("type", kind.as_str()),
        ("schema", text.as_str()),
        ("references", references.as_str()),
    ]))
}

pub(super) fn register_dialog(_: &Params) -> Dialog {
    Dialog::new("Register a schema", "Register", "schemas").fields([
        Field::text("subject", "Subject")
            .required()
            .hint("`TOPIC-value` for the values of a topic, and `TOPIC-key` for its keys."),
        Field::choice("type", "Type", [("AVRO", "Avro"), ("PROTOBUF", "Protobuf"), ("JSON", "JSON Schema")]),
        Field::area("schema", "Schema").required(),
        Field::area("references", "References")
            .hint("One `NAME=SUBJECT` or `NAME=SUBJECT:VERSION` on each line, for each type name, import path or `$ref`."),
    ])
}

pub(super) async fn register<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let subject = visit.params.required("subject", "Subject")?;
    let text = visit.params.required("schema", "Schema")?;
    let kind: SchemaType =
        visit.params.get("type").parse().map_err(|_| Failure::invalid("choose the schema's type"))?;
    let mut definition = Definition::new(kind, &text);
    for line in visit.params.get("references").lines().map(str::trim).filter(|line| !line.is_empty()) {
        let reference =
            schemas::reference(line).map_err(|why| Failure::invalid(format!("“{line}”: {why}")))?;
        definition.references.push(reference);
    }
    let command = Command::new("schema register")
        .name(&subject)
        .name("-")
        .option("--type", kind.to_string().to_lowercase())
        .each("--reference", written(&definition.references))
        .input(&text);
    let plan = schemas::register(registry(visit).await?, &subject, definition, Registration::default())?;
    let plan = plan.map(|Registered { version, id, .. }| {
        Report::new(format!("Registered the schema. It is version {version}, with the id {id}"))
    });
    Ok(proposal(visit, plan, command).then(subject_url(&subject)))
}

pub(super) fn compatibility_dialog(params: &Params) -> Dialog {
    let subject = params.get("subject");
    let hint = "Backward: consumers with a new version can read older records. Forward: older consumers can read new records.";
    Dialog::new(format!("Set the compatibility of {subject}"), "Set compatibility", subject_url(subject))
        .reviewed()
        .fields([Field::choice("level", "Level", LEVELS.map(|level| (level, level))).hint(hint)])
}

pub(super) async fn set_compatibility<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let subject = visit.params.required("subject", "subject")?;
    let level = visit.params.required("level", "Level")?;
    let command =
        Command::new("schema config").name(&subject).option("--compatibility", level.to_lowercase());
    let settings = Settings { compatibility: Some(level), ..Settings::default() };
    let plan = schemas::configure(registry(visit).await?, Some(subject.as_str()), settings).await?;
    Ok(proposal(visit, plan, command))
}

pub(super) fn delete_dialog(params: &Params) -> Dialog {
    Dialog::new(
        format!("Delete the subject {}", params.get("subject")),
        "Delete subject",
        subject_url(params.get("subject")),
    )
}

pub(super) async fn delete<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let subject = visit.params.get("subject");
    let plan = schemas::delete(registry(visit).await?, subject, None, false).await?;
    let report = Report::new(format!("Deleted the subject {subject}"));
    Ok(proposal(visit, plan.map(|_| report), Command::new("schema delete").name(subject)).then("schemas"))
}
