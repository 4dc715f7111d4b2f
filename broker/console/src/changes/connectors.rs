//! Creates, pauses, resumes, restarts and deletes connectors.

use ottla_admin::{
    connectors::{self, Action, Connector},
    operation::Plan,
};
use ottla_client::{Env, acl::Operation};

use super::{Dialog, Proposal};
use crate::{
    command::Command,
    failure::Failure,
    params::{Params, url},
    view::Field,
    visit::Visit,
};

fn connector_url(name: &str) -> String {
    url("connector", &[("connector", name)])
}

fn proposal<E: Env>(visit: &Visit<E>, plan: Plan, command: Command) -> Proposal {
    let service = &visit.session.services.connect;
    Proposal::new(service.guard(visit.client(), plan), command.option("--url", &service.url))
}

/// An action on the connector that the page names.
async fn control<E: Env>(visit: &Visit<E>, words: &'static str, action: Action) -> Result<Proposal, Failure> {
    let name = visit.params.get("connector");
    let worker = visit.session.services.worker(visit.client(), Operation::Alter).await?;
    let plan = connectors::control(&worker, name, action).await?;
    Ok(proposal(visit, plan, Command::new(words).name(name)))
}

fn control_dialog(params: &Params, verb: &'static str) -> Dialog {
    let name = params.get("connector");
    Dialog::new(format!("{verb} the connector {name}"), verb, connector_url(name))
}

pub(super) fn create_dialog(_: &Params) -> Dialog {
    Dialog::new("Create a connector", "Create connector", "connectors").fields([
        Field::text("connector", "Name").required(),
        Field::area("settings", "Configuration").required().example("connector.class=FileStreamSource").hint(
            "One `name=value` on each line, as in a properties file, or JSON. `ottla connect plugins` lists the classes and their settings.",
        ),
    ])
}

pub(super) async fn create<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let name = visit.params.required("connector", "Name")?;
    let settings = connectors::parse(visit.params.get("settings"))
        .map_err(|why| Failure::invalid(format!("“Configuration”: {why}")))?;
    let worker = visit.session.services.worker(visit.client(), Operation::Alter).await?;
    let plan = connectors::create(&worker, Connector::new(Some(name.clone()), settings)?)?;
    // The settings may have passwords, which belong neither on a command line nor in the audit log.
    let command = Command::new("connect create").option("--file", "connector.properties");
    // The command would take a name with an equals sign for a setting.
    let command = command.name(&if name.contains('=') { format!("name={name}") } else { name.clone() });
    Ok(proposal(visit, plan, command).then(connector_url(&name)))
}

pub(super) fn pause_dialog(params: &Params) -> Dialog {
    control_dialog(params, "Pause")
}

pub(super) async fn pause<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    control(visit, "connect pause", Action::Pause).await
}

pub(super) fn resume_dialog(params: &Params) -> Dialog {
    control_dialog(params, "Resume")
}

pub(super) async fn resume<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    control(visit, "connect resume", Action::Resume).await
}

pub(super) fn restart_dialog(params: &Params) -> Dialog {
    control_dialog(params, "Restart")
}

pub(super) async fn restart<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    control(visit, "connect restart", Action::Restart { task: None, only_failed: false }).await
}

pub(super) fn delete_dialog(params: &Params) -> Dialog {
    control_dialog(params, "Delete")
}

pub(super) async fn delete<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    Ok(control(visit, "connect delete", Action::Delete).await?.then("connectors"))
}
