//! Creates, pauses, resumes, restarts and deletes connectors.

use ottla_client::Env;
use ottla_http::Method;
use ottla_serde::escaped;
use serde_json::{Map, Value, json};

use super::{Dialog, Plan};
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

fn call<E: Env>(
    visit: &Visit<E>,
    name: &str,
    command: Command,
    done: &str,
    (method, path, body): (Method, String, Option<Value>),
) -> Plan {
    let (services, client) = (visit.session.services.clone(), visit.client().clone());
    let command = command.name(name).option("--url", &services.connect.url);
    Plan::new(format!("Connector:{name}"), command, format!("{done} the connector {name}"), async move {
        services.call_connect(&client, method, &path, body).await
    })
}

/// A request about the connector that the page names. `rest` follows the name in its path.
fn control<E: Env>(visit: &Visit<E>, words: &'static str, done: &str, method: Method, rest: &str) -> Plan {
    let name = visit.params.get("connector");
    call(
        visit,
        name,
        Command::new(words),
        done,
        (method, format!("/connectors/{}{rest}", escaped(name)), None),
    )
}

fn control_dialog(params: &Params, verb: &'static str) -> Dialog {
    let name = params.get("connector");
    Dialog::new(format!("{verb} the connector {name}"), verb, connector_url(name))
}

pub(super) fn create_dialog(_: &Params) -> Dialog {
    Dialog::new("Create a connector", "Create connector", "connectors").fields([
        Field::text("connector", "Name").required(),
        Field::area("settings", "Configuration").required().example("connector.class=FileStreamSource").hint(
            "One `name=value` on each line. `ottla connect plugins` lists the classes and their settings.",
        ),
    ])
}

pub(super) async fn create<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let name = visit.params.required("connector", "Name")?;
    let settings = visit.params.pairs("settings", "Configuration")?;
    let config: Map<String, Value> = settings.into_iter().map(|(name, value)| (name, value.into())).collect();
    // The settings may have passwords, which belong neither on a command line nor in the audit log.
    let command = Command::new("connect create").option("--file", "connector.properties");
    let request = (Method::POST, "/connectors".into(), Some(json!({ "name": name, "config": config })));
    Ok(call(visit, &name, command, "Created", request).then(connector_url(&name)))
}

pub(super) fn pause_dialog(params: &Params) -> Dialog {
    control_dialog(params, "Pause")
}

pub(super) async fn pause<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    Ok(control(visit, "connect pause", "Paused", Method::PUT, "/pause")
        .asks("its tasks copy nothing until it is resumed"))
}

pub(super) fn resume_dialog(params: &Params) -> Dialog {
    control_dialog(params, "Resume")
}

pub(super) async fn resume<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    Ok(control(visit, "connect resume", "Resumed", Method::PUT, "/resume")
        .asks("its tasks go on from their offsets"))
}

pub(super) fn restart_dialog(params: &Params) -> Dialog {
    control_dialog(params, "Restart")
}

pub(super) async fn restart<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let plan = control(visit, "connect restart", "Restarted", Method::POST, "/restart?includeTasks=true");
    Ok(plan.asks("the connector and all its tasks start again from their offsets"))
}

pub(super) fn delete_dialog(params: &Params) -> Dialog {
    control_dialog(params, "Delete")
}

pub(super) async fn delete<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let plan = control(visit, "connect delete", "Deleted", Method::DELETE, "").then("connectors");
    Ok(plan.destroys(
        "its tasks stop, and its configuration is deleted. Its offsets stay, and so does a replication slot",
    ))
}
