//! The links and mirrors that write into a cluster, for `ottla health`.

use ottla_admin::health::Condition;
use ottla_client::{Client, ClientError, ErrorCode, link::lag};
use serde_json::{Value, json};

use crate::cli::{Failure, counted};

/// A link or a flow of a mirror that works.
pub(super) struct Copying {
    kind: &'static str,
    name: String,
    partitions: usize,
    lag_records: i64,
    lag_seconds: f64,
}

impl Copying {
    pub(super) fn line(&self) -> String {
        let (partitions, records) =
            (counted(self.partitions, "partition"), counted(self.lag_records, "record"));
        format!("{} {}: {partitions}, {records} and {:.1} s behind", self.kind, self.name, self.lag_seconds)
    }

    pub(super) fn json(&self) -> Value {
        let Copying { kind, name, partitions, lag_records, lag_seconds } = self;
        json!({ "kind": kind, "name": name, "partitions": partitions, "lag_records": lag_records, "lag_seconds": lag_seconds })
    }
}

/// Returns all of them, or the first condition of any.
pub(super) async fn check(client: &Client) -> Result<Result<Vec<Copying>, Condition>, Failure> {
    let links = match client.links().await {
        Err(ClientError::Unsupported(_) | ClientError::Broker(ErrorCode::ClusterAuthorizationFailed, _)) => {
            Vec::new()
        }
        links => links?,
    };
    let mut all = Vec::new();
    for link in links {
        if let Some(why) = link.problem() {
            let subject = format!("link {}", link.name);
            return Ok(Err(Condition::new(
                "cluster-link-failing",
                &subject,
                format!("{subject}: {why}"),
                "see `ottla link status`",
            )));
        }
        let lag_seconds =
            link.partitions.values().map(|partition| partition.lag_ms).max().unwrap_or(0) as f64 / 1e3;
        let (partitions, lag_records) = (link.partitions.len(), link.partitions.values().map(lag).sum());
        all.push(Copying { kind: "link", name: link.name, partitions, lag_records, lag_seconds });
    }
    for flow in ottla_mirror::flows_into(client).await? {
        if let Some(why) = flow.problems.first() {
            let subject = format!("mirror {}", flow.flow);
            return Ok(Err(Condition::new(
                "mirror-failing",
                &subject,
                format!("{subject}: {why}"),
                "see the mirror's log",
            )));
        }
        all.push(Copying {
            kind: "mirror",
            name: flow.flow,
            partitions: flow.partitions,
            lag_records: flow.lag_records,
            lag_seconds: flow.lag_seconds,
        });
    }
    Ok(Ok(all))
}
