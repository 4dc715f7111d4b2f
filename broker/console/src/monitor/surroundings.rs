//! The problems that a cluster's status does not show: hanging transactions, a failing object store, stuck queues, and stalled
//! links, mirrors and connectors.

use ottla_admin::{nodes::Nodes, queues::QueueCheck, status::Survey, tiers, transactions};
use ottla_client::Env;
use ottla_http::{Method, StatusCode};

use crate::services::{Services, has_failed};

/// What cannot be asked is left out: the user may lack the permission, and a missing broker is reported anyway.
pub(super) async fn problems<E: Env>(
    nodes: &Nodes<E>,
    services: &Services<E>,
    survey: &Survey,
) -> Vec<String> {
    let (client, mut problems) = (&nodes.client, Vec::new());
    problems.extend(survey.status.why_no_groups(nodes).await.ok().flatten());
    let hanging =
        transactions::hanging(nodes, &survey.status.responding(), &survey.metadata).await.unwrap_or_default();
    problems.extend(
        hanging
            .first()
            .map(|first| format!("{}: abort it under Cluster, Transactions", transactions::harm(first))),
    );
    problems.extend(tiers::problems(&tiers::ask(nodes, &survey.status.responding(), None).await));
    let queues = QueueCheck::run(client, &survey.metadata).await;
    problems.extend(queues.stuck.iter().map(|(group, why)| format!("share group {group}: {why}")));
    for link in client.links().await.unwrap_or_default() {
        problems.extend(link.problem().map(|why| format!("link {}: {why}", link.name)));
    }
    for flow in ottla_admin::mirror_status::flows_into(client).await.unwrap_or_default() {
        problems.extend(flow.problems.first().map(|why| format!("mirror {}: {why}", flow.flow)));
    }
    match services.call_connect(client, Method::GET, "/connectors?expand=status", None).await {
        Ok(all) => {
            let failed =
                all.as_object().into_iter().flatten().filter(|(_, about)| has_failed(&about["status"]));
            problems.extend(
                failed.map(|(name, _)| format!("connector {name} has failed: its page has the cause")),
            );
        }
        Err(failure) if failure.status == StatusCode::BAD_GATEWAY => problems.push(failure.message),
        Err(_) => {}
    }
    problems
}
