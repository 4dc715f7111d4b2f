//! The links and mirrors that write into a cluster, for `ottla health`.

use ottla_admin::health::Condition;
use ottla_client::{Client, ClientError, ErrorCode, link::LinkStatus};
use serde_json::{Value, json};

use crate::cli::{Failure, counted};

/// A link or a flow of a mirror that works.
pub(super) struct Copying {
    kind: &'static str,
    name: String,
    partitions: usize,
    lag_records: Option<i64>,
    lag_seconds: Option<f64>,
}

impl Copying {
    pub(super) fn line(&self) -> String {
        let lag = match self.lag_records.zip(self.lag_seconds) {
            Some((records, seconds)) => format!("{} and {seconds:.1} s behind", counted(records, "record")),
            None => "the lag is not known yet".to_owned(),
        };
        format!("{} {}: {}, {lag}", self.kind, self.name, counted(self.partitions, "partition"))
    }

    pub(super) fn json(&self) -> Value {
        let Copying { kind, name, partitions, lag_records, lag_seconds } = self;
        json!({ "kind": kind, "name": name, "partitions": partitions, "lag_records": lag_records, "lag_seconds": lag_seconds })
    }
}

/// Returns the first condition of any of them. Those before it are added to `working`.
pub(super) async fn check(client: &Client, working: &mut Vec<Copying>) -> Result<Option<Condition>, Failure> {
    let failing = |id: &str, subject: String, why: &str, remedy: &str| {
        Some(Condition::new(id, &subject, format!("{subject}: {why}"), remedy))
    };
    let links = match client.links().await {
        Err(ClientError::Unsupported(_) | ClientError::Broker(ErrorCode::ClusterAuthorizationFailed, _)) => {
            Vec::new()
        }
        links => links?,
    };
    for link in links {
        if let Some(why) = link.problem() {
            let subject = format!("link {}", link.name);
            return Ok(failing("cluster-link-failing", subject, &why, "see `ottla link status`"));
        }
        let lag_seconds = LinkStatus::lag_ms_of(link.partitions.values()).map(|ms| ms as f64 / 1e3);
        let lag_records = LinkStatus::lag_of(link.partitions.values());
        let partitions = link.partitions.len();
        working.push(Copying { kind: "link", name: link.name, partitions, lag_records, lag_seconds });
    }
    for flow in ottla_mirror::flows_into(client).await? {
        if let Some(why) = flow.problems.first() {
            let subject = format!("mirror {}", flow.flow);
            return Ok(failing("mirror-failing", subject, why, "see the mirror's log"));
        }
        working.push(Copying {
            kind: "mirror",
            name: flow.flow,
            partitions: flow.partitions,
            lag_records: Some(flow.lag_records),
            lag_seconds: Some(flow.lag_seconds),
        });
    }
    Ok(None)
}
