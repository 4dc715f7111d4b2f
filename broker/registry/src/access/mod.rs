//! Authentication and authorization. The subjects `T-key` and `T-value` have the ACLs of the topic `T`. Any other subject has
//! those of a topic with its own name, and a context has those of the cluster.

mod cluster;

use std::{fmt, sync::Arc};

use futures_util::future::BoxFuture;
use ottla_client::{
    ClientError,
    acl::{CLUSTER, Operation, ResourceType},
};
use ottla_http::{Parts, Peer};

pub use self::cluster::ClusterUsers;
use crate::model::subject;

/// An operation on a topic or on the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct Permission {
    pub operation: Operation,
    pub kind: ResourceType,
    pub name: String,
}

impl Permission {
    pub(crate) fn on(operation: Operation, scope: &str) -> Permission {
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
}

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}:{}", self.operation, self.kind, self.name)
    }
}

/// The result of an authentication: `None` if credentials are missing or wrong, an error if they cannot be checked now.
pub type Authenticated = Result<Option<Arc<dyn User>>, ClientError>;

/// The users of a registry.
pub trait Users: Send + Sync {
    /// Finds the sender of a request.
    fn authenticate<'a>(&'a self, head: &'a Parts, peer: &'a Peer) -> BoxFuture<'a, Authenticated>;
}

/// The sender of one request.
pub trait User: Send + Sync {
    /// Whether the user has a permission. If that is not known yet, returns false and leaves it to [`learn`](Self::learn).
    fn may(&self, permission: &Permission) -> bool;

    /// Finds out what [`may`](Self::may) did not know. After `true`, the registry evaluates the request again.
    fn learn(&self) -> BoxFuture<'_, Result<bool, ClientError>> {
        Box::pin(async { Ok(false) })
    }

    /// Audits a denial.
    fn denied(&self, permission: &Permission);

    /// Audits a change. `error` is empty if it has succeeded.
    fn changed(&self, resource: &str, detail: &str, error: &str);
}
