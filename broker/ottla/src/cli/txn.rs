//! `ottla txn`: transactions, and those that hold up readers.

use std::io::{Write as _, stdout};

use clap::{Args, Subcommand};
use ottla_admin::transactions::{self, Identity};
use ottla_client::{Client, Str, transaction_admin::Hanging};
use ottla_core::types::Timestamp;
use ottla_net::{env::TokioEnv, messages::generated::list_transactions::response::TransactionState};
use serde_json::json;

use super::{
    Connect, Failure, Output, consent, printable,
    terminal::{print_json, print_result},
};

#[derive(Args)]
pub(super) struct TxnArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: TxnCommand,
}

#[derive(Subcommand)]
enum TxnCommand {
    /// Lists the transactional ids and their states.
    List,
    /// Describes a transactional id: its producer and the partitions in its open transaction.
    Describe {
        /// The transactional id.
        id: String,
    },
    /// Aborts a transactional id's open transaction and fences its producer, or aborts a transaction reported
    /// by `find-hanging`.
    Abort {
        /// The transactional id.
        #[arg(required_unless_present = "topic")]
        id: Option<String>,
        /// Aborts only this transaction of the id, and fails if it has ended. The form is PRODUCER:EPOCH:START, as the
        /// console shows it.
        #[arg(long, value_name = "TRANSACTION", conflicts_with = "topic")]
        only: Option<Identity>,
        /// The topic of a hanging transaction.
        #[arg(long, requires = "partition", conflicts_with = "id")]
        topic: Option<String>,
        /// The partition of the hanging transaction.
        #[arg(long, requires = "from")]
        partition: Option<i32>,
        /// The first offset of the hanging transaction.
        #[arg(long, value_name = "OFFSET")]
        from: Option<i64>,
    },
    /// Finds open transactions that no coordinator will complete. They block read_committed consumers.
    FindHanging {
        /// The topic to search (default: all topics).
        #[arg(long)]
        topic: Option<String>,
    },
}

pub(super) async fn main(env: TokioEnv, arguments: TxnArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    match arguments.command {
        TxnCommand::List => list(&client, output).await,
        TxnCommand::Describe { id } => describe(&client, &id, output).await,
        TxnCommand::Abort { id: Some(id), only, .. } => {
            let plan = transactions::abort(&client, &id, only).await?;
            let json = json!({ "aborted": id, "was_open": plan.is_some() });
            let Some(plan) = plan else {
                return print_result(output, printable(&format!("{id} had nothing open")), json);
            };
            consent::apply(plan, false, output).await?;
            print_result(output, printable(&format!("aborted what {id} had open")), json)
        }
        TxnCommand::Abort { id: None, topic, partition, from, .. } => {
            let (topic, partition, from) =
                (topic.unwrap_or_default(), partition.unwrap_or_default(), from.unwrap_or_default());
            let plan = transactions::abort_hanging(&client, &topic, partition, from).await?;
            consent::apply(plan, false, output).await?;
            let place = json!({ "topic": topic, "partition": partition, "from": from });
            let text = format!("aborted the transaction at {topic}-{partition} {from}");
            print_result(output, printable(&text), json!({ "aborted": place }))
        }
        TxnCommand::FindHanging { topic } => find_hanging(&client, topic.as_deref(), output).await,
    }
}

async fn list(client: &Client<TokioEnv>, output: Output) -> Result<(), Failure> {
    let all = client.list_transactions().await?;
    if output == Output::Json {
        let row = |t: &TransactionState| json!({ "id": &*t.transactional_id, "producer": t.producer_id, "state": &*t.transaction_state });
        return print_json(all.iter().map(row).collect());
    }
    writeln!(stdout(), "{:<40} {:>14} {:>16}", "TRANSACTIONAL ID", "STATE", "PRODUCER")?;
    for TransactionState { transactional_id, transaction_state, producer_id, .. } in &all {
        let id = printable(transactional_id);
        writeln!(stdout(), "{id:<40} {:>14} {producer_id:>16}", &**transaction_state)?;
    }
    Ok(())
}

async fn describe(client: &Client<TokioEnv>, id: &str, output: Output) -> Result<(), Failure> {
    let state = transactions::describe(client, id).await?;
    let partitions: Vec<String> = state
        .topics
        .iter()
        .flat_map(|t| t.partitions.iter().map(|partition| format!("{}-{partition}", &*t.topic)))
        .collect();
    let is_open = &*state.transaction_state == "Ongoing";
    let since = is_open.then(|| Timestamp(state.transaction_start_time_ms).to_string());
    if output == Output::Json {
        return print_json(json!({
            "id": id, "state": &*state.transaction_state, "producer": state.producer_id, "epoch": state.producer_epoch,
            "timeout_ms": state.transaction_timeout_ms, "since": since, "partitions": partitions,
        }));
    }
    writeln!(
        stdout(),
        "{}  {}  producer {}, epoch {}  timeout {} ms",
        printable(id),
        &*state.transaction_state,
        state.producer_id,
        state.producer_epoch,
        state.transaction_timeout_ms
    )?;
    if let Some(since) = since {
        writeln!(stdout(), "open since {since}, in {}", partitions.join(", "))?;
    } else if state.transaction_state.starts_with("Prepare") {
        writeln!(stdout(), "waiting to write markers to: {}", partitions.join(", "))?;
    }
    Ok(())
}

async fn find_hanging(client: &Client<TokioEnv>, topic: Option<&str>, output: Output) -> Result<(), Failure> {
    let named = topic.map(|topic| [topic]);
    let metadata = client.describe_topics(named.as_ref().map(|names| &names[..])).await?;
    let mut places = Vec::new();
    for topic in &metadata.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        ottla_client::check(topic.error_code, topic.name.as_ref()).map_err(|e| super::missing(name, e))?;
        places.extend(topic.partitions.iter().map(|partition| (Str::from(name), partition.partition_index)));
    }
    let found = client.hanging_transactions_in(&places).await?;
    if output == Output::Json {
        let row = |h: &Hanging| json!({ "topic": h.topic, "partition": h.partition, "from": h.from, "producer": h.producer, "epoch": h.epoch });
        return print_json(found.iter().map(row).collect());
    }
    if found.is_empty() {
        writeln!(stdout(), "no transaction hangs")?;
    }
    for Hanging { topic, partition, from, producer, .. } in &found {
        writeln!(
            stdout(),
            "{topic}-{partition} from offset {from}, producer {producer}: end it with `ottla txn abort --topic {topic} \
             --partition {partition} --from {from}`"
        )?;
    }
    Ok(())
}
