//! The problems that a cluster's status does not show: hanging transactions, a failing object store, stuck queues, and stalled
//! links, mirrors and connectors.

use ottla_admin::{
    nodes::Nodes,
    operation::{Error, ErrorKind},
    queues::QueueCheck,
    status::Survey,
    tiers, transactions,
};
use ottla_client::{ClientError, Env, acl::Operation};
use ottla_http::StatusCode;

use crate::{
    failure::Failure,
    services::{Services, has_failed},
};

/// Returns what a check has found. Its failure is a problem, unless the user lacks the permission or the cluster the feature.
fn checked<T: Default>(problems: &mut Vec<String>, what: &str, result: Result<T, ClientError>) -> T {
    result.map_err(Error::from).unwrap_or_else(|error| {
        if !matches!(error.kind, ErrorKind::Denied | ErrorKind::Unsupported) {
            problems.push(format!("{what} cannot be checked: {error}"));
        }
        T::default()
    })
}

pub(super) async fn problems<E: Env>(
    nodes: &Nodes<E>,
    services: &Services<E>,
    survey: &Survey,
) -> Vec<String> {
    let (client, mut problems) = (&nodes.client, Vec::new());
    problems.extend(survey.status.why_no_groups(nodes).await.ok().flatten());
    let hanging = transactions::hanging(nodes, &survey.status.responding(), &survey.metadata).await;
    let (hanging, gap) = checked(&mut problems, "transactions", hanging);
    problems.extend(
        hanging
            .first()
            .map(|first| format!("{}: abort it under Cluster, Transactions", transactions::harm(first))),
    );
    problems.extend(gap);
    problems.extend(tiers::problems(&tiers::ask(nodes, &survey.status.responding(), None).await));
    let queues = QueueCheck::run(client, &survey.metadata).await;
    problems.extend(queues.stuck.iter().map(|(group, why)| format!("share group {group}: {why}")));
    let links = client.links().await;
    for link in checked(&mut problems, "links", links) {
        problems.extend(link.problem().map(|why| format!("link {}: {why}", link.name)));
    }
    let flows = ottla_admin::mirror_status::flows_into(client).await;
    for flow in checked(&mut problems, "mirrors", flows) {
        problems.extend(flow.problems.first().map(|why| format!("mirror {}: {why}", flow.flow)));
    }
    let statuses = match services.worker(client, Operation::Describe).await {
        Ok(worker) => worker.get("/connectors?expand=status").await.map_err(Failure::from),
        Err(failure) => Err(failure),
    };
    match statuses {
        Ok(all) => {
            let failed =
                all.as_object().into_iter().flatten().filter(|(_, about)| has_failed(&about["status"]));
            problems.extend(
                failed.map(|(name, _)| format!("connector {name} has failed: its page has the cause")),
            );
        }
        Err(failure) if [StatusCode::FORBIDDEN, StatusCode::NOT_IMPLEMENTED].contains(&failure.status) => {}
        Err(failure) => problems.push(format!("connectors cannot be checked: {}", failure.message)),
    }
    problems
}
