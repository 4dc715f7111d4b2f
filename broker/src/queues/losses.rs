//! Reports the records that a queue has dropped although no worker asked for that.
//!
//! The stored totals say how many the controller knows of, so the next leader repeats a report that a crash has cut off.

use std::{sync::Arc, time::Duration};

use ottla_core::{
    env::Env,
    health::Condition,
    share::{Refusal, state::Totals},
};

use super::queue::Queue;

const CONFIRMATION_POLL: Duration = Duration::from_millis(100);
/// Each report is a write to the metadata.
const PAUSE: Duration = Duration::from_secs(5);

pub(super) async fn report<E: Env>(queue: Arc<Queue<E>>) {
    queue.context.common.stopping.run_until_cancelled(report_once(&queue)).await;
}

async fn report_once<E: Env>(queue: &Arc<Queue<E>>) -> Result<(), Refusal> {
    let common = &queue.context.common;
    let (totals, skipped) = queue.with(|active, _| (active.totals, active.machine.skipped()))?;
    queue.flush().await?;
    let loss = condition(queue, &totals, skipped);
    tracing::warn!("{}", loss.cause);
    let alerts = &common.replicas.node_wide().alerts;
    alerts.raise(loss.clone());
    let began = common.env.now();
    while alerts.has(&loss) {
        common.env.sleep(if common.env.now().since(began) < PAUSE { CONFIRMATION_POLL } else { PAUSE }).await;
        queue.ending().map_or(Ok(()), Err)?;
    }
    queue.with(|active, _| {
        active.totals.reported = totals.lost(skipped);
        active.machine.request_write();
    })?;
    common.env.sleep(PAUSE).await;
    queue.with(|active, _| active.is_reporting = false)
}

fn condition<E: Env>(queue: &Queue<E>, totals: &Totals, skipped: i64) -> Condition {
    let causes = [
        (totals.exhausted, "at the delivery limit"),
        (skipped, "by retention or a trim"),
        (totals.compacted, "by compaction (perhaps before its start or a reset)"),
        (totals.letters_dropped, "without a copy in a dead letter"),
    ];
    let causes = Vec::from_iter(
        causes.iter().filter(|(count, _)| *count > 0).map(|(count, cause)| format!("{count} {cause}")),
    );
    let subject = format!("share group {:.255}", queue.key.group);
    let cause = format!(
        "{subject} has dropped records, most recently of {}-{}: in that partition so far {}",
        queue.log.topic,
        queue.log.index,
        causes.join(", ")
    );
    let mut loss = Condition::loss("queue-dropped", subject, cause);
    let (group, topic) = (format!("{:.255}", queue.key.group).replace('\'', r"'\''"), &queue.log.topic);
    loss.remedy = format!(
        "see `ottla group describe -- '{group}'` for all partitions, and resend the jobs if you need them. \
         `ottla queue create --group='{group}' -- {topic}` gives the group settings that keep them. Then run \
         `ottla health --acknowledge queue-dropped`"
    );
    loss
}
