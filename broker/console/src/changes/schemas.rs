//! Registers schemas, sets their compatibility level, and deletes subjects.

use ottla_admin::schemas::refusal;
use ottla_client::{Env, acl::Operation};
use ottla_serde::{Definition, Error, Method, RegistryClient, SchemaType, escaped};
use serde_json::{Value, json};

use super::{Dialog, Plan};
use crate::{
    command::Command,
    failure::Failure,
    params::{Params, url},
    view::Field,
    visit::Visit,
};

const INCOMPATIBLE: u32 = 40_901;
const LEVELS: [&str; 7] =
    ["BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"];

fn subject_url(subject: &str) -> String {
    if subject.is_empty() { "schemas".into() } else { url("schema", &[("subject", subject)]) }
}

/// The registry if the visitor may change it, and the start of a command for it.
async fn begin<E: Env>(
    visit: &Visit<E>,
    words: &'static str,
    subject: &str,
) -> Result<(RegistryClient<E>, Command), Failure> {
    let services = &visit.session.services;
    services.registry.authorize(visit.client(), Operation::Alter).await?;
    let command = Command::new(words).name(subject).option("--registry", &services.registry.url);
    Ok((services.schemas(visit.client()).await?.0.clone(), command))
}

pub(super) fn register_dialog(_: &Params) -> Dialog {
    Dialog::new("Register a schema", "Register", "schemas").fields([
        Field::text("subject", "Subject")
            .required()
            .hint("`TOPIC-value` for the values of a topic, and `TOPIC-key` for its keys."),
        Field::choice("type", "Type", [("AVRO", "Avro"), ("PROTOBUF", "Protobuf"), ("JSON", "JSON Schema")]),
        Field::area("schema", "Schema").required(),
    ])
}

pub(super) async fn register<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (subject, text) =
        (visit.params.required("subject", "Subject")?, visit.params.required("schema", "Schema")?);
    let kind: SchemaType =
        visit.params.get("type").parse().map_err(|_| Failure::invalid("choose the schema's type"))?;
    let (registry, command) = begin(visit, "schema register", &subject).await?;
    let command = command.name("-").option("--type", kind.to_string().to_lowercase()).input(&text);
    let (resource, next) = (format!("Subject:{subject}"), subject_url(&subject));
    let run = Box::pin(async move {
        let definition = Definition::new(kind, &text);
        let registered = match registry.register(&subject, &definition).await {
            Err(Error::Registry(INCOMPATIBLE | 409, _)) => {
                return Err(Failure::invalid(refusal(
                    &subject,
                    &registry.check(&subject, &definition).await?,
                )));
            }
            registered => registered?,
        };
        Ok(format!("it is version {}, with the id {}", registered.version, registered.id))
    });
    Ok(Plan::reporting(resource, command, "Registered the schema", run).then(next))
}

pub(super) fn compatibility_dialog(params: &Params) -> Dialog {
    let subject = params.get("subject");
    let hint = "Backward: consumers with a new version can read older records. Forward: older consumers can read new records.";
    Dialog::new(format!("Set the compatibility of {subject}"), "Set compatibility", subject_url(subject))
        .reviewed()
        .fields([Field::choice("level", "Level", LEVELS.map(|level| (level, level))).hint(hint)])
}

pub(super) async fn set_compatibility<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (subject, level) =
        (visit.params.required("subject", "subject")?, visit.params.required("level", "Level")?);
    let (registry, command) = begin(visit, "schema config", &subject).await?;
    let command = command.option("--compatibility", level.to_lowercase());
    let path = format!("/config/{}", escaped(&subject));
    let consequence = format!("new versions are checked by the level {level}. Existing versions stay");
    let plan = Plan::new(
        format!("Subject:{subject}"),
        command,
        format!("Set the compatibility to {level}"),
        async move { registry.call::<Value>(Method::PUT, &path, Some(json!({ "compatibility": level }))).await },
    );
    Ok(plan.asks(consequence))
}

pub(super) fn delete_dialog(params: &Params) -> Dialog {
    Dialog::new(
        format!("Delete the subject {}", params.get("subject")),
        "Delete subject",
        subject_url(params.get("subject")),
    )
}

pub(super) async fn delete<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let subject = visit.params.get("subject");
    let (registry, command) = begin(visit, "schema delete", subject).await?;
    registry.latest(subject).await?;
    let path = format!("/subjects/{}", escaped(subject));
    let plan = Plan::new(
        format!("Subject:{subject}"),
        command,
        format!("Deleted the subject {subject}"),
        async move { registry.call::<Value>(Method::DELETE, &path, None).await },
    );
    Ok(plan.then("schemas").destroys(
        "all versions are soft-deleted. Records stay readable, but producers that look up the subject fail",
    ))
}
