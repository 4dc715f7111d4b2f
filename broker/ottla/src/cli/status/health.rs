//! `ottla health`: whether all is well, and otherwise each condition with its cause and its remedy.

use std::io::{self, Write as _, stdout};

use clap::Args;
use ottla_admin::{
    health::{self, Condition, Severity},
    nodes::Nodes,
    queues::QueueCheck,
    status::{NAMED_MAX, Status},
    tiers, transactions,
};
use ottla_client::{Client, messages::generated::metadata::MetadataResponse};
use ottla_net::env::TokioEnv;
use serde_json::{Value, json};

use super::{connectors, copies};
use crate::cli::table::age;
use crate::cli::{Connect, Failure, Output, counted, printable, terminal::note};

#[derive(Args)]
pub(in crate::cli) struct HealthArguments {
    #[command(flatten)]
    pub(in crate::cli) connect: Connect,
    /// Accepts the losses with this id, such as `unclean-election`, so that they no longer fail the check.
    #[arg(long, value_name = "ID")]
    acknowledge: Option<String>,
    /// Accepts only the loss with this subject, such as 'partition orders-0'.
    #[arg(long, requires = "acknowledge")]
    subject: Option<String>,
}

/// Prints the conditions, and fails with a sentence about the gravest.
pub(in crate::cli) async fn main(
    env: &TokioEnv,
    arguments: &HealthArguments,
    output: Output,
) -> Result<(), Failure> {
    let client = arguments.connect.client(env).await?;
    if let Some(id) = &arguments.acknowledge {
        return acknowledge(&client, id, arguments.subject.as_deref(), output).await;
    }
    let (mut status, unled) = Status::ask(&client).await?;
    let metadata = client.describe_topics(None).await?;
    status.under_replicated -= status.being_reassigned;
    let nodes = Nodes::new(&client);
    let no_controller =
        |why| Condition::new("no-controller", "cluster", why, "start the missing controllers");
    let mut conditions = Vec::from_iter(unled.iter().map(no_controller).chain(status.conditions()));
    // A past loss must not hide a present failure.
    let is_serving = unled.is_none() && status.is_well() && status.risk().is_none();
    let mut gravest = unled.or_else(|| status.gravest());
    let mut copies = Vec::new();
    if let Some(why) = gravest.as_mut().filter(|_| !is_serving) {
        // A lasting risk must not hide a failing object store, which fills the disks.
        if let Some(also) =
            tiers::problems(&tiers::ask(&nodes, &status.responding(), None).await).into_iter().next()
        {
            *why = format!("{why}. Also, {also}");
            conditions.push(of_tiers(also));
        }
    } else {
        let failures = match check_subsystems(&nodes, &status, &metadata).await? {
            Some(condition) => vec![condition],
            None => match copies::check(&client, &mut copies).await? {
                Some(condition) => vec![condition],
                None => connectors::check(&client, &metadata).await?,
            },
        };
        if let Some(first) = failures.first() {
            gravest = Some(first.to_string());
            copies.clear();
        }
        conditions.splice(..0, failures);
    }

    let (restorable_ms, unsaved) = ottla_admin::store::restorable(&nodes, &status.responding()).await.unzip();
    let unsaved = unsaved.unwrap_or_default();
    let backup_age_ms = restorable_ms.map(|ms| (ottla_client::Env::wall(env).0 - ms).max(0));
    let (brokers, partitions) = (status.brokers.len(), status.partitions);
    if output == Output::Json {
        let mut all = json!({ "well": gravest.is_none(), "brokers": brokers, "partitions": partitions });
        if !conditions.is_empty() {
            all["conditions"] = conditions.iter().map(json).collect();
        }
        if let Some(ms) = backup_age_ms {
            all["restorable_age_ms"] = ms.into();
            all["topics_without_backup"] = unsaved.clone().into();
        }
        if !copies.is_empty() {
            all["copies"] = copies.iter().map(copies::Copying::json).collect();
        }
        writeln!(stdout(), "{all}")?;
    } else {
        if gravest.is_none() {
            writeln!(
                stdout(),
                "all is well: {}, {}",
                counted(brokers, "broker"),
                counted(partitions, "partition")
            )?;
        }
        match backup_age_ms {
            Some(ms) if unsaved.is_empty() => {
                writeln!(stdout(), "backup: the newest state that can be restored whole is {} old", age(ms))?;
            }
            Some(ms) => writeln!(
                stdout(),
                "backup: the newest restore point is {} old, and lacks the records of {} ({}): to add them, run `ottla cluster \
                 alter --config ottla.remote.backup.all.topics=true`",
                age(ms),
                counted(unsaved.len(), "topic"),
                unsaved[..unsaved.len().min(10)].join(", ")
            )?,
            None => {}
        }
        copies.iter().try_for_each(|copy| writeln!(stdout(), "{}", printable(&copy.line())))?;
        print(&conditions)?;
    }
    gravest.map_or(Ok(()), |why| Err(why.into()))
}

/// The first condition of groups, transactions, tiered storage or queues. They are checked only on healthy brokers.
async fn check_subsystems(
    nodes: &Nodes<TokioEnv>,
    status: &Status,
    metadata: &MetadataResponse,
) -> Result<Option<Condition>, Failure> {
    if let Some(why) = status.why_no_groups(nodes).await? {
        let (cause, remedy) = why.split_once(". ").unwrap_or((&why, ""));
        return Ok(Some(Condition::new("groups-unavailable", "cluster", cause, remedy.to_lowercase())));
    }
    let (hanging, gap) = transactions::hanging(nodes, &status.responding(), metadata).await?;
    if let Some(gap) = gap {
        note(gap);
    }
    if let Some(hanging) = hanging.first() {
        return Ok(Some(Condition::new(
            "transaction-hanging",
            "cluster",
            transactions::harm(hanging),
            "see `ottla txn find-hanging`",
        )));
    }
    if let Some(why) = tiers::check(nodes, &status.responding()).await {
        return Ok(Some(of_tiers(why)));
    }
    let queues = QueueCheck::run(&nodes.client, metadata).await;
    if let Some((group, why)) = queues.stuck.first_key_value() {
        let others = match queues.stuck.len() - 1 {
            0 => String::new(),
            more => format!(" (and {})", counted(more, "other group")),
        };
        let cause = format!("share group {group}{others}: {}", why.trim_end_matches('.'));
        return Ok(Some(Condition::new(
            "queue-stuck",
            format!("share group {group}"),
            cause,
            "see `ottla group describe`",
        )));
    }
    if let Some(group) = queues
        .dropping
        .as_ref()
        .filter(|_| status.conditions().iter().all(|known| known.id != "queue-dropped"))
    {
        let subject = format!("share group {group}");
        return Ok(Some(
            Condition::new(
                "queue-dropped",
                &subject,
                format!("{subject} has just dropped records"),
                "see `ottla group describe`",
            )
            .with_severity(Severity::Loss),
        ));
    }
    if let Some(why) = &queues.unknown {
        note(printable(&format!("whether a queue is stuck is not known: {why}")));
    }
    Ok(None)
}

fn of_tiers(cause: String) -> Condition {
    Condition::new("tiering-failing", "cluster", cause, "see docs/operations/tiered-storage.md")
}

fn print(conditions: &[Condition]) -> io::Result<()> {
    for alike in conditions.chunk_by(|one, other| one.id == other.id) {
        for condition @ Condition { id, subject, cause, remedy, .. } in alike.iter().take(NAMED_MAX) {
            let [id, subject, cause, remedy] = [id, subject, cause, remedy].map(|text| printable(text));
            let severity = match condition.severity() {
                Severity::Failure => String::new(),
                other => format!(" ({})", other.name()),
            };
            writeln!(stdout(), "{id}{severity}: {subject}\n  cause:  {cause}\n  remedy: {remedy}")?;
        }
        if alike.len() > NAMED_MAX {
            writeln!(stdout(), "and {} more like this, which `-o json` lists", alike.len() - NAMED_MAX)?;
        }
    }
    Ok(())
}

pub(super) fn json(condition: &Condition) -> Value {
    let Condition { id, subject, cause, remedy, .. } = condition;
    json!({ "id": id, "severity": condition.severity().name(), "subject": subject, "cause": cause, "remedy": remedy })
}

async fn acknowledge(
    client: &Client,
    id: &str,
    subject: Option<&str>,
    output: Output,
) -> Result<(), Failure> {
    let subjects = health::acknowledge(client, id, subject).await?;
    Ok(match output {
        Output::Json => writeln!(stdout(), "{}", json!({ "id": id, "acknowledged": subjects })),
        Output::Text => subjects
            .iter()
            .try_for_each(|subject| writeln!(stdout(), "acknowledged {id} of {}", printable(subject))),
    }?)
}
