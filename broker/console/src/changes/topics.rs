//! Creates topics, adds partitions, and deletes records and topics.

use ottla_admin::{
    settings::{Edits, Scope},
    topics::{self, Creation, Review},
};
use ottla_client::Env;

use super::{Dialog, Proposal};
use crate::{
    command::Command,
    failure::Failure,
    params::{Params, topic_url},
    view::Field,
    visit::Visit,
};

pub(super) fn create_dialog(_: &Params) -> Dialog {
    Dialog::new("Create a topic", "Create topic", "topics").fields([
        Field::text("topic", "Name").required().hint("Letters, digits, dots, hyphens and underscores."),
        Field::text("partitions", "Partitions")
            .hint("A group can have one consumer for each. Empty for the broker's default."),
        Field::text("replicas", "Replication factor")
            .hint("On how many brokers each partition is stored. Empty for the broker's default."),
        Field::area("settings", "Configuration")
            .example("retention.ms=86400000")
            .hint("One `name=value` on each line."),
    ])
}

pub(super) async fn create<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let params = &visit.params;
    let names = [params.required("topic", "Name")?];
    let partitions: Option<i32> = params.optional_number("partitions", "Partitions")?;
    let replicas: Option<i16> = params.optional_number("replicas", "Replication factor")?;
    let configs: Vec<String> = params
        .pairs("settings", "Configuration")?
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    let creation = Creation {
        partitions: partitions.unwrap_or(-1),
        replicas: replicas.unwrap_or(-1),
        settings: Edits::parse(Scope::Topic, &configs, &[])?,
        if_not_exists: false,
    };
    let plan = topics::create(&visit.session.new_client(), &names, creation).await?;
    let command = Command::new("topic create")
        .name(&names[0])
        .each("--partitions", partitions)
        .each("--replication-factor", replicas)
        .each("--config", configs);
    Ok(Proposal::new(plan, command).then(topic_url(&names[0])))
}

pub(super) fn add_partitions_dialog(params: &Params) -> Dialog {
    let topic = params.get("topic");
    Dialog::new(format!("Add partitions to {topic}"), "Add partitions", topic_url(topic))
        .reviewed()
        .fields([Field::text("partitions", "New number of partitions").required()])
}

pub(super) async fn add_partitions<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let names = [visit.params.get("topic").to_owned()];
    let count: i32 = visit.params.number("partitions", "New number of partitions")?;
    let plan = topics::alter(&visit.session.new_client(), &names, &Edits::default(), Some(count)).await?;
    Ok(Proposal::new(plan, Command::new("topic alter").name(&names[0]).option("--partitions", count)))
}

pub(super) fn trim_dialog(params: &Params) -> Dialog {
    let topic = params.get("topic");
    let before =
        Field::text("before", "First offset to keep").required().hint("All records before it are deleted.");
    Dialog::new(format!("Trim {topic}-{}", params.get("partition")), "Delete records", topic_url(topic))
        .reviewed()
        .fields([before])
}

pub(super) async fn trim<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let name = visit.params.get("topic");
    let partition: i32 = visit.params.number("partition", "partition")?;
    let before: i64 = visit.params.number("before", "First offset to keep")?;
    let plan = topics::trim(&visit.session.new_client(), name, partition, before, Review::Shown).await?;
    let command =
        Command::new("topic trim").name(name).option("--partition", partition).option("--before", before);
    Ok(Proposal::new(plan, command))
}

pub(super) fn delete_dialog(params: &Params) -> Dialog {
    Dialog::new(
        format!("Delete the topic {}", params.get("topic")),
        "Delete topic",
        topic_url(params.get("topic")),
    )
}

pub(super) async fn delete<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    // A topic that the user may not describe has no figures to confirm.
    visit.topic().await?;
    let names = [visit.params.get("topic").to_owned()];
    let plan = topics::delete(&visit.session.new_client(), &names, Review::Shown).await?;
    Ok(Proposal::new(plan, Command::new("topic delete").name(&names[0])).then("topics"))
}
