//! Authentication and authorization. The subjects `T-key` and `T-value` have the ACLs of the topic `T`. Any other subject has
//! those of a topic with its own name, and a context has those of the cluster.

pub use ottla_access::{Authenticated, ClusterUsers, Permission, User, Users};
use ottla_client::acl::{CLUSTER, Operation, ResourceType};

use crate::model::subject;

pub(crate) fn permission_on(operation: Operation, scope: &str) -> Permission {
    let (kind, name) = match subject::split(scope).1 {
        "" => (ResourceType::Cluster, CLUSTER),
        name => (
            ResourceType::Topic,
            name.strip_suffix("-key")
                .or(name.strip_suffix("-value"))
                .filter(|topic| !topic.is_empty())
                .unwrap_or(name),
        ),
    };
    Permission { operation, kind, name: name.into() }
}
