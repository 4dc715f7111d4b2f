//! Gives a link's user the rights that it needs in the source.

use std::{collections::BTreeSet, time::Duration};

use ottla_client::{Client, ClientError, Env, ErrorCode};
use ottla_core::{
    acl::{Acl, AclFilter, CLUSTER, Operation, ResourceType, WILDCARD},
    collect::CollectTree,
};

use crate::operation::{Error, Plan};

const RIGHTS: [(ResourceType, [Operation; 2]); 3] = [
    (ResourceType::Topic, [Operation::Read, Operation::DescribeConfigs]),
    (ResourceType::Group, [Operation::Describe, Operation::DescribeConfigs]),
    (ResourceType::Cluster, [Operation::Describe, Operation::DescribeConfigs]),
];

/// Plans the ACLs with which `principal` can read these topics, or all if there are none. `link` is a client with that login. The
/// plan's result is the new ACLs.
///
/// With `allow.everyone.if.no.acl.found`, a resource's first ACL locks everybody else out. So unless the link's user is refused a
/// resource that nobody has named, it gets rights only on the names and prefixes that have ACLs already.
///
/// # Errors
/// The administrator may not describe ACLs, or the link's user cannot log in.
pub async fn grant_access<E: Env>(
    administrator: &Client<E>,
    link: &Client<E>,
    principal: &str,
    topics: &[String],
) -> Result<Plan<Vec<Acl>>, Error> {
    let mut new = BTreeSet::new();
    let present: BTreeSet<Acl> = match administrator.describe_acls(&AclFilter::default()).await {
        Err(ClientError::Broker(ErrorCode::SecurityDisabled, _)) => {
            return Ok(Plan::new("Cluster", async { Ok(Vec::new()) }));
        }
        acls => acls?.into_iter().collect_tree(),
    };
    let unused = format!("{:x}", link.env().random_u64());
    for (kind, operations) in RIGHTS {
        let probe = match kind {
            ResourceType::Topic => link.topic_configs(&unused).await.map(drop),
            // The first request for a group makes Kafka create its topic of offsets.
            ResourceType::Group => {
                link.retry_for(Duration::from_secs(30), || link.committed(&unused)).await.map(drop)
            }
            _ => link.describe_acls(&AclFilter::default()).await.map(drop),
        };
        let names = match kind {
            ResourceType::Topic if !topics.is_empty() => Vec::from_iter(topics.iter().map(String::as_str)),
            ResourceType::Cluster => vec![CLUSTER],
            _ => vec![WILDCARD],
        };
        let resources: Vec<Acl> = if is_denied(probe)? {
            names.iter().map(|name| Acl::allow(principal, Operation::All, kind, name)).collect()
        } else {
            let is_needed = |acl: &&Acl| {
                acl.resource_type == kind && names.iter().any(|name| *name == WILDCARD || acl.covers(name))
            };
            present.iter().filter(is_needed).cloned().collect()
        };
        for resource in resources {
            let grant = |operation| Acl {
                pattern_type: resource.pattern_type,
                ..Acl::allow(principal, operation, kind, &resource.name)
            };
            new.extend(operations.map(grant).into_iter().filter(|acl| !present.contains(acl)));
        }
    }
    let (administrator, new) = (administrator.clone(), Vec::from_iter(new));
    Ok(Plan::new(principal, async move {
        for some in new.chunks(super::ACLS_AT_ONCE) {
            administrator.create_acls(some).await?;
        }
        Ok(new)
    }))
}

fn is_denied(probe: Result<(), ClientError>) -> Result<bool, ClientError> {
    use ErrorCode::*;
    match probe {
        Err(ClientError::Broker(
            TopicAuthorizationFailed | GroupAuthorizationFailed | ClusterAuthorizationFailed,
            _,
        )) => Ok(true),
        Ok(()) | Err(ClientError::Broker(UnknownTopicOrPartition | GroupIdNotFound, _)) => Ok(false),
        Err(error) => Err(error),
    }
}
