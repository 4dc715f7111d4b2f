//! Aborts open and hanging transactions.

use ottla_admin::transactions::{self, Identity};
use ottla_client::Env;

use super::{Dialog, Proposal};
use crate::{command::Command, failure::Failure, params::Params, visit::Visit};

pub(super) fn abort_dialog(_: &Params) -> Dialog {
    Dialog::new("Abort a transaction", "Abort transaction", "transactions")
}

pub(super) async fn abort<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let params = &visit.params;
    let id = params.get("id");
    let client = visit.session.new_client();
    let shown = match params.optional_number("producer", "producer")? {
        Some(producer) => Some(Identity {
            producer,
            epoch: params.number("epoch", "epoch")?,
            started_ms: params.number("started", "started")?,
        }),
        None => Identity::of(&transactions::describe(&client, id).await?),
    };
    let plan = transactions::abort(&client, id, shown).await?;
    let (plan, shown) =
        plan.zip(shown).ok_or_else(|| Failure::missing(format!("{id} has no open transaction")))?;
    Ok(Proposal::new(plan, Command::new("txn abort").name(id).option("--only", shown)))
}

pub(super) async fn abort_hanging<E: Env>(visit: &Visit<E>) -> Result<Proposal, Failure> {
    let topic = visit.params.get("topic");
    let partition: i32 = visit.params.number("partition", "partition")?;
    let offset: i64 = visit.params.number("offset", "offset")?;
    let plan = transactions::abort_hanging(&visit.session.new_client(), topic, partition, offset).await?;
    let command = Command::new("txn abort")
        .option("--topic", topic)
        .option("--partition", partition)
        .option("--from", offset);
    Ok(Proposal::new(plan, command))
}
