//! `ottla acl explain`: runs the brokers' own decision on the cluster's ACLs and one broker's configuration.

use std::{
    io::{Write, stdout},
    net::IpAddr,
};

use clap::Args;
use ottla_admin::{access::misfit, configuration};
use ottla_client::{Client, messages::ApiKey};
use ottla_core::{
    acl::{Acl, AclFilter, Acls, CLUSTER, Decision, EVERYONE, Operation, Policy, ResourceType},
    env::net::join_address,
};
use serde_json::{Value, json};

use super::{
    resources::{Resources, principal},
    to_json,
};
use crate::cli::{Failure, Output, printable};

#[derive(Args)]
pub(super) struct Question {
    /// A user name or a principal.
    #[arg(value_parser = principal)]
    principal: String,
    /// The operation, such as read or write.
    operation: Operation,
    #[command(flatten)]
    resources: Resources,
    /// The client's IP address (default: one that no ACL names).
    #[arg(long)]
    host: Option<IpAddr>,
    /// A group that the user's token names. May be repeated.
    #[arg(long, value_name = "NAME", value_parser = group_name)]
    member_of: Vec<String>,
}

fn group_name(text: &str) -> Result<String, std::convert::Infallible> {
    Ok(text.strip_prefix("Group:").unwrap_or(text).into())
}

async fn policy(client: &Client) -> Result<Policy, Failure> {
    let brokers = client.describe_cluster().await?.brokers;
    let broker = brokers.iter().find(|broker| !broker.is_fenced).ok_or("no broker is active")?;
    let request = configuration::request(configuration::BROKER, &broker.broker_id.to_string(), None);
    let connection = client.connection_to(&join_address(&broker.host, broker.port)).await?;
    let entries = configuration::entries(connection.call(ApiKey::DescribeConfigs, &request).await?)
        .map_err(|e| format!("reading super.users needs DescribeConfigs on the cluster: {e}"))?;
    let setting = |name: &str| entries.iter().find(|config| config.name == name);
    if ["super.users", "allow.everyone.if.no.acl.found"]
        .into_iter()
        .filter_map(setting)
        .any(|config| config.value.is_none())
    {
        crate::cli::terminal::note(format_args!(
            "this broker hides super.users or allow.everyone.if.no.acl.found, so only ACLs are considered"
        ));
    }
    Ok(Policy::read(|name| setting(name)?.value.as_deref()))
}

pub(super) async fn main(client: &Client, question: &Question, output: Output) -> Result<(), Failure> {
    let Question { principal, operation, resources, host, member_of } = question;
    let [(kind, name)] = resources.required()?[..] else { return Err("name only one resource".into()) };
    if !kind.operations().contains(operation) {
        return Err(misfit(kind).into());
    }
    let policy = policy(client).await?;
    let all =
        if policy.is_enforced() { client.describe_acls(&AclFilter::default()).await? } else { Vec::new() };
    let (acls, requester) = (
        Acls::from_iter(&all),
        policy.member(
            principal,
            member_of,
            &host.map(|ip| ip.to_canonical().to_string()).unwrap_or_default(),
        ),
    );
    // The right to create or delete on the cluster covers every topic.
    let of_cluster = (kind == ResourceType::Topic
        && matches!(operation, Operation::Create | Operation::Delete))
    .then(|| acls.decide(&requester, *operation, ResourceType::Cluster, CLUSTER));
    let of_cluster = of_cluster.filter(|decision| decision.is_allowed());
    let decision = of_cluster.unwrap_or_else(|| acls.decide(&requester, *operation, kind, name));
    let (reason, deciding) = match decision {
        Decision::Unrestricted if !policy.is_enforced() => {
            ("the broker has no authorizer (authorizer.class.name)".into(), None)
        }
        Decision::Unrestricted => (format!("{principal} is a super user"), None),
        Decision::By(acl) => (format!("by the ACL \"{acl}\""), Some(acl)),
        Decision::Unprotected => (
            format!(
                "no ACL covers {}, and allow.everyone.if.no.acl.found is true",
                of_cluster.map_or(name, |_| "the cluster")
            ),
            None,
        ),
        Decision::NotAllowed => (format!("no ACL allows {principal} to {operation} {kind} {name}"), None),
    };
    let is_related = |acl: &&Acl| {
        acl.resource_type == kind
            && acl.covers(name)
            && ([principal, EVERYONE].contains(&&*acl.principal) || acl.principal.starts_with("Group:"))
            && Some(*acl) != deciding
    };
    let related = all.iter().filter(is_related);
    if output == Output::Json {
        let (allowed, related): (bool, Value) = (decision.is_allowed(), related.map(to_json).collect());
        let answer =
            json!({ "allowed": allowed, "reason": reason, "acl": deciding.map(to_json), "related": related });
        return Ok(writeln!(stdout(), "{answer}")?);
    }
    writeln!(
        stdout(),
        "{}: {}",
        if decision.is_allowed() { "allowed" } else { "denied" },
        printable(&reason)
    )?;
    for acl in related {
        writeln!(stdout(), "  does not decide: {}", printable(&acl.to_string()))?;
    }
    Ok(())
}
