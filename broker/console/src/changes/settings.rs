//! Changes a setting of a topic, of a broker, or of all brokers.

use ottla_admin::{
    settings::{Edits, Scope, alter_brokers},
    topics,
};
use ottla_client::Env;

use super::{Dialog, Proposal};
use crate::{
    command::Command,
    failure::Failure,
    params::{Params, url},
    view::Field,
    visit::Visit,
};

fn fields() -> [Field; 2] {
    [
        Field::text("value", "Value"),
        Field::check("reset", "Remove this value, so that the inherited one applies"),
    ]
}

/// The change that the form asks for, and the command with its option.
fn read(params: &Params, scope: Scope, command: Command) -> Result<(Edits, Command), Failure> {
    let setting = params.required("setting", "setting")?;
    let (set, removed) = match params.has("reset") {
        true => (Vec::new(), vec![setting]),
        false => (vec![format!("{setting}={}", params.get("value").trim())], Vec::new()),
    };
    let edits = Edits { is_strict: true, ..Edits::parse(scope, &set, &removed)? };
    Ok((edits, command.each("--config", set).each("--delete-config", removed)))
}

pub(super) fn topic_dialog(params: &Params) -> Dialog {
    let topic = params.get("topic");
    let title = format!("Change {} of {topic}", params.get("setting"));
    Dialog::new(title, "Change setting", url("topic-configuration", &[("topic", topic)]))
        .reviewed()
        .fields(fields())
}

pub(super) async fn of_topic<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let names = [visit.params.get("topic").to_owned()];
    let (edits, command) = read(&visit.params, Scope::Topic, Command::new("topic alter").name(&names[0]))?;
    let plan = topics::alter(&visit.session.new_client(), &names, &edits, None).await?;
    Ok(Proposal::new(plan, command))
}

pub(super) fn configure_dialog(params: &Params) -> Dialog {
    let broker = params.get("broker");
    let scopes = [("", format!("Broker {broker}")), ("all", "All brokers".into())];
    Dialog::new(
        format!("Change {}", params.get("setting")),
        "Change setting",
        url("broker", &[("broker", broker)]),
    )
    .reviewed()
    .fields(fields().into_iter().chain([Field::choice("scope", "Applies to", scopes)]))
}

pub(super) async fn configure<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let params = &visit.params;
    let node = if params.has("scope") { None } else { Some(params.number::<i32>("broker", "broker")?) };
    let (edits, command) = read(params, Scope::Broker, Command::new("cluster alter").each("--node", node))?;
    let plan = alter_brokers(&visit.session.new_client(), node, &edits).await?;
    Ok(Proposal::new(plan, command))
}
