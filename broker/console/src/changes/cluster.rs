//! Changes brokers' settings, reassigns partitions, elects leaders and aborts transactions.

use ottla_client::{
    ClientError, Env, ErrorCode,
    cluster_admin::{Outcome, Place},
};

use super::{
    Dialog, Plan,
    topics::{confirming_setting, setting_change, setting_done, setting_fields},
};
use crate::{
    command::Command,
    failure::Failure,
    format::{counted, list},
    params::{Params, topic_url, url},
    view::Field,
    visit::Visit,
};

const CLUSTER: &str = "Cluster:kafka-cluster";

fn place(params: &Params) -> Result<(Place, String), Failure> {
    let (topic, index): (_, i32) = (params.get("topic"), params.number("partition", "partition")?);
    Ok(((topic.to_owned(), index), format!("{topic}-{index}")))
}

fn all_succeeded(outcomes: Vec<Outcome>) -> Result<(), ClientError> {
    outcomes.into_iter().try_for_each(|(_, outcome)| outcome)
}

pub(super) fn configure_dialog(params: &Params) -> Dialog {
    let (broker, setting) = (params.get("broker"), params.get("setting"));
    let scope = Field::choice(
        "scope",
        "Applies to",
        [("", format!("Broker {broker}")), ("all", "All brokers".into())],
    );
    Dialog::new(format!("Change {setting}"), "Change setting", url("broker", &[("broker", broker)]))
        .reviewed()
        .fields(setting_fields().into_iter().chain([scope]))
}

pub(super) async fn configure<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (params, client) = (&visit.params, visit.session.new_client());
    let setting = params.required("setting", "setting")?;
    let node = if params.has("scope") { None } else { Some(params.number::<i32>("broker", "broker")?) };
    let (command, value, effect) = setting_change(params, Command::new("cluster alter").each("--node", node));
    let effect = if node.is_none() {
        format!("{effect} A broker that has a dynamic value of its own keeps that.")
    } else {
        effect
    };
    let plan = Plan::new(CLUSTER.into(), command, setting_done(params), async move {
        client.alter_broker_config(node, &setting, value.as_deref()).await
    });
    Ok(confirming_setting(plan, params.get("setting"), &effect))
}

pub(super) fn reassign_dialog(params: &Params) -> Dialog {
    let topic = params.get("topic");
    Dialog::new(format!("Reassign {topic}-{}", params.get("partition")), "Reassign", topic_url(topic))
        .reviewed()
        .fields([Field::text("brokers", "Brokers")
            .required()
            .hint("Their ids, separated by commas. The first is the preferred leader.")])
}

pub(super) async fn reassign<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let ((place, name), client) = (place(&visit.params)?, visit.session.new_client());
    let ids = visit.params.required("brokers", "Brokers")?;
    let brokers: Result<Vec<i32>, _> =
        ids.split([',', ' ']).filter(|id| !id.is_empty()).map(str::parse).collect();
    let brokers = brokers.map_err(|_| Failure::invalid("“Brokers” needs ids, as in 2, 3, 1"))?;
    let topic = visit.topic().await?.1;
    let now = topic.partitions.iter().find(|partition| partition.partition_index == place.1);
    let now = &now.ok_or_else(|| Failure::missing(format!("there is no partition {name}")))?.replica_nodes;
    if brokers == *now {
        return Err(Failure::invalid("the partition is on these brokers already"));
    }
    let consequence = format!(
        "the partition moves from brokers {} to {}. New replicas are copied without a throttle, and then the others are deleted",
        list(now),
        list(&brokers)
    );
    let is_reduced = brokers.len() < now.len();
    let command = Command::new("reassign move").name(&format!("{name}={}", list(&brokers).replace(' ', "")));
    let plan =
        Plan::new(format!("Topic:{}", place.0), command, format!("Began to reassign {name}"), async move {
            all_succeeded(client.reassign(&[(place, Some(brokers))]).await?)
        });
    let plan = plan.then("reassignments");
    Ok(if is_reduced {
        plan.destroys(format!("{consequence}. It will have fewer replicas than now"))
    } else {
        plan.asks(consequence)
    })
}

pub(super) fn cancel_dialog(params: &Params) -> Dialog {
    Dialog::new(
        format!("Cancel the reassignment of {}-{}", params.get("topic"), params.get("partition")),
        "Cancel reassignment",
        "reassignments",
    )
}

pub(super) async fn cancel<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let ((place, name), client) = (place(&visit.params)?, visit.session.new_client());
    let command = Command::new("reassign cancel").name(&name);
    let plan = Plan::new(
        format!("Topic:{}", place.0),
        command,
        format!("Cancelled the reassignment of {name}"),
        async move { all_succeeded(client.reassign(&[(place, None)]).await?) },
    );
    Ok(plan.asks("the partition stays on its former brokers, and what has been copied is deleted"))
}

pub(super) fn elect_dialog(_: &Params) -> Dialog {
    Dialog::new("Elect the preferred leaders", "Elect leaders", "brokers")
}

pub(super) async fn elect<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let client = visit.session.new_client();
    let run = Box::pin(async move {
        let mut outcomes = client.elect(None, false).await?;
        outcomes.retain(|(_, outcome)| {
            !matches!(outcome, Err(ClientError::Broker(ErrorCode::ElectionNotNeeded, _)))
        });
        let elected = outcomes.iter().filter(|(_, outcome)| outcome.is_ok()).count();
        let refused = all_succeeded(outcomes).err().map(|why| format!(". Not all could: {why}"));
        Ok(format!("{} got another leader{}", counted(elected, "partition"), refused.unwrap_or_default()))
    });
    let plan = Plan::reporting(CLUSTER.into(), Command::new("elect"), "Held the elections", run);
    Ok(plan.asks("each partition's first replica becomes its leader, if it is in sync. No record is lost"))
}

pub(super) fn abort_dialog(_: &Params) -> Dialog {
    Dialog::new("Abort a transaction", "Abort transaction", "transactions")
}

pub(super) async fn abort<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (id, client) = (visit.params.get("id").to_owned(), visit.session.new_client());
    // Aborting would create an unknown id.
    visit.client().describe_transaction(&id).await?;
    let consequence =
        format!("the records of the open transaction of {id} are discarded, and its producer is fenced");
    let plan = Plan::new(
        format!("TransactionalId:{id}"),
        Command::new("txn abort").name(&id),
        "Aborted the transaction",
        async move { client.terminate_transaction(&id).await },
    );
    Ok(plan.destroys(consequence))
}

pub(super) async fn abort_hanging<E: Env>(visit: &Visit<E>) -> Result<Plan, Failure> {
    let (((topic, index), name), client) = (place(&visit.params)?, visit.session.new_client());
    let offset: i64 = visit.params.number("offset", "offset")?;
    let found = visit
        .client()
        .hanging_transactions(&topic, index)
        .await?
        .into_iter()
        .find(|hanging| hanging.from == offset);
    let hanging = found
        .ok_or_else(|| Failure::missing(format!("no transaction hangs in {name} at offset {offset}")))?;
    let command = Command::new("txn abort")
        .option("--topic", &topic)
        .option("--partition", index)
        .option("--from", offset);
    let plan = Plan::new(format!("Topic:{topic}"), command, "Aborted the transaction", async move {
        client.abort_hanging(&hanging).await
    });
    Ok(plan.destroys(format!("the transaction's records in {name} are discarded, from offset {offset} on")))
}
