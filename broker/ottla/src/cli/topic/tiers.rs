//! The part of `ottla topic describe` that says where the records of a tiered topic are.

use std::io::{self, Write as _, stdout};

use ottla_admin::{
    nodes::{Nodes, active_brokers},
    tiers::{self, TierStatus, Tiers, TopicTiers},
};
use ottla_client::{Client, Env};
use serde_json::{Value, json};

use crate::cli::{
    printable,
    sizes::readable,
    table::{self, age},
};

pub(super) struct TierReport {
    total: TopicTiers,
    /// By index. A partition whose leader has not reported has no status.
    partitions: Vec<Option<TierStatus>>,
    problems: Vec<String>,
    now_ms: i64,
}

impl TierReport {
    /// Asks the leaders. Returns `None` if the topic is neither tiered nor backed up, or the cluster is not Ottla.
    pub(super) async fn ask(
        client: &Client,
        topic: &str,
        count: usize,
        is_tiered: bool,
    ) -> Option<TierReport> {
        let (all, mut problems) = match active_brokers(client).await {
            Ok(active) => (tiers::ask(&Nodes::new(client), &active, Some(topic)).await, Vec::new()),
            Err(e) => (Tiers::default(), vec![format!("the brokers cannot be listed: {e}")]),
        };
        if all.brokers.is_empty() && problems.is_empty() || !is_tiered && all.partitions.is_empty() {
            return None;
        }
        problems.extend(tiers::problems(&all));
        if problems.is_empty() {
            problems.extend(tiers::why_unknown(&all));
        }
        let now_ms = client.env().wall().0;
        Some(TierReport {
            total: TopicTiers::of(&all, topic, count, now_ms).unwrap_or_default(),
            partitions: (0..count as i32).map(|index| tiers::status(&all, topic, index).cloned()).collect(),
            problems,
            now_ms,
        })
    }

    /// A figure that is not known is null.
    pub(super) fn json(&self) -> Value {
        let partition = |(index, status): (usize, &Option<TierStatus>)| {
            let status = status.as_ref();
            json!({
                "partition": index,
                "local_start": status.map(|s| s.local_start),
                "uploaded_end": status.and_then(|s| s.uploaded_end),
                "local_bytes": status.map(|s| s.local_bytes),
                "remote_bytes": status.and_then(|s| s.remote_bytes),
                "remote_segments": status.and_then(|s| s.remote_segments),
                "pending_age_ms": status.and_then(|s| tiers::pending_age_ms(s, self.now_ms)),
                "problem": status.and_then(|s| s.problem.as_ref()),
            })
        };
        json!({
            "local_bytes": self.total.local_bytes,
            "remote_bytes": self.total.remote_bytes,
            "pending_age_ms": self.total.pending_age_ms,
            "partitions": Vec::from_iter(self.partitions.iter().enumerate().map(partition)),
            "problems": self.problems,
        })
    }

    pub(super) fn print(&self) -> io::Result<()> {
        let pending = match self.total.pending_age_ms {
            None => String::new(),
            Some(0) => "; all records are uploaded".to_owned(),
            Some(ms) => format!("; the oldest record that is not uploaded is {} old", age(ms)),
        };
        let (local, remote) = (readable(self.total.local_bytes), readable(self.total.remote_bytes));
        writeln!(stdout(), "\ntiers: {local} local, {remote} remote{pending}")?;
        let shown = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        let row = |(index, status): (usize, &Option<TierStatus>)| {
            let status = status.as_ref();
            let pending = status.and_then(|s| tiers::pending_age_ms(s, self.now_ms));
            [
                index.to_string(),
                shown(status.map(|s| s.local_start.to_string())),
                shown(status.and_then(|s| s.uploaded_end).map(|end| end.to_string())),
                readable(status.map(|s| s.local_bytes)),
                readable(status.and_then(|s| s.remote_bytes)),
                shown(status.and_then(|s| s.remote_segments).map(|count| count.to_string())),
                shown(pending.map(|ms| if ms == 0 { "none".to_owned() } else { age(ms) })),
            ]
        };
        let head = ["PARTITION", "LOCAL-START", "UPLOADED-END", "LOCAL", "REMOTE", "SEGMENTS", "PENDING"];
        table::print(head, self.partitions.iter().enumerate().map(row))?;
        self.problems.iter().try_for_each(|problem| writeln!(stdout(), "{}", printable(problem)))
    }
}
