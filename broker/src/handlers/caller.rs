//! The sender of a request, and what it may do. Every decision uses the latest ACLs, also within a request that waits.

use std::{fmt::Display, sync::Arc};

use ottla_core::{
    acl::{ANONYMOUS, CLUSTER, Decision, Operation, Policy, ResourceType},
    controller::Image,
    env::Env,
    errors::ErrorCode,
    types::{NodeId, Uuid},
};
use ottla_net::messages::ApiKey;

use super::request::{Origin, Request};
use crate::{
    broker::Broker,
    common::{
        metrics::{Metrics, Refusal},
        peers::NODE_CLIENTS,
        published::Published,
    },
    security::audit::{Audit, Event, Kind},
};

#[derive(Clone, Copy)]
pub(crate) struct Caller<'a> {
    pub(crate) origin: &'a Origin,
    /// The API, or the HTTP route.
    pub(crate) action: &'a str,
    pub(crate) version: i16,
    pub(crate) client_id: &'a str,
    pub(crate) authorizer: Authorizer<'a>,
}

/// The parts of a broker that decide and record.
#[derive(Clone, Copy)]
pub(crate) struct Authorizer<'a> {
    image: &'a Published<Image>,
    policy: &'a Policy,
    audit: &'a Audit,
    metrics: &'a Metrics,
}

impl<'a> Caller<'a> {
    pub(crate) fn new<E: Env>(broker: &'a Broker<E>, origin: &'a Origin, key: ApiKey) -> Caller<'a> {
        let authorizer = Authorizer {
            image: broker.quorum.published(),
            policy: &broker.security.policy,
            audit: &broker.audit,
            metrics: &broker.metrics,
        };
        Caller { origin, action: key.spec().name, version: 0, client_id: "", authorizer }
    }

    pub(crate) fn of<E: Env>(broker: &'a Broker<E>, origin: &'a Origin, request: &'a Request) -> Caller<'a> {
        Caller {
            version: request.version,
            client_id: request.header.client_id.as_deref().unwrap_or_default(),
            ..Caller::new(broker, origin, request.key)
        }
    }

    pub(super) fn image(&self) -> Arc<Image> {
        self.authorizer.image.latest()
    }

    /// Whether an operation is allowed. Use this to filter a listing or to try an alternative: it records no denial.
    #[inline]
    pub(crate) fn may(&self, operation: Operation, kind: ResourceType, name: &str) -> bool {
        // A fetch may have been waiting since before its user was deleted.
        if self.origin.lease.as_ref().is_some_and(|lease| lease.is_revoked()) {
            return false;
        }
        let requester = &self.origin.requester;
        requester.is_unrestricted
            || self.image().access().acls().decide(requester, operation, kind, name).is_allowed()
    }

    pub(crate) fn may_on_cluster(&self, operation: Operation) -> bool {
        self.may(operation, ResourceType::Cluster, CLUSTER)
    }

    /// Whether the caller may know of a topic.
    pub(super) fn sees(&self, topic: &str) -> bool {
        self.may(Operation::Describe, ResourceType::Topic, topic)
    }

    /// Requires an operation, and records a denial.
    pub(crate) fn require(
        &self,
        operation: Operation,
        kind: ResourceType,
        name: &str,
    ) -> Result<(), ErrorCode> {
        if self.may(operation, kind, name) { Ok(()) } else { Err(self.deny(&operation, kind, name)) }
    }

    pub(crate) fn require_on_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.require(operation, ResourceType::Cluster, CLUSTER)
    }

    /// Requires an operation on a topic that is named by `id` if there is one. A topic that the caller may not see gets the error
    /// of an unknown id.
    #[inline]
    pub(super) fn require_on_topic(
        &self,
        operation: Operation,
        name: &str,
        id: Option<Uuid>,
    ) -> Result<(), ErrorCode> {
        let Some(id) = id.filter(|_| !self.origin.requester.is_unrestricted) else {
            return self.require(operation, ResourceType::Topic, name);
        };
        let image = self.image();
        let name = image.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId)?.name.as_str();
        self.require(operation, ResourceType::Topic, name)
            .map_err(|code| if self.sees(name) { code } else { ErrorCode::UnknownTopicId })
    }

    /// Requires that the caller may replicate, vote or register under this node id.
    pub(super) fn require_node(&self, node: i32) -> Result<(), ErrorCode> {
        self.require_on_cluster(Operation::ClusterAction)?;
        if self.origin.is_unmigrated
            || self.authorizer.policy.may_be_node(&self.origin.requester.principal, NodeId(node))
        {
            return Ok(());
        }
        Err(self.deny(
            &format_args!("ClusterAction as node {node} (ottla.node.principal)"),
            ResourceType::Cluster,
            CLUSTER,
        ))
    }

    /// Requires that the caller is a node, for a request that names none.
    pub(super) fn require_any_node(&self) -> Result<(), ErrorCode> {
        self.require_on_cluster(Operation::ClusterAction)?;
        if self.has_node_principal() {
            Ok(())
        } else {
            Err(self.deny(&"ClusterAction as a node (ottla.node.principal)", ResourceType::Cluster, CLUSTER))
        }
    }

    fn has_node_principal(&self) -> bool {
        self.origin.is_unmigrated || self.authorizer.policy.may_be_any_node(&self.origin.requester.principal)
    }

    /// Whether another node asks on its own behalf. Without an authorizer this rests on the client id alone, so it must not
    /// lift a quota or a limit by itself.
    pub(crate) fn is_node(&self) -> bool {
        self.has_node_client_id() && self.may_be_node()
    }

    pub(crate) fn has_node_client_id(&self) -> bool {
        NODE_CLIENTS.contains(&self.client_id)
    }

    /// Whether the caller has authenticated, and no authorizer confirms that its principal is a node's.
    pub(crate) fn is_unconfirmed_user(&self) -> bool {
        self.origin.requester.principal != ANONYMOUS && !(self.origin.has_authorizer && self.may_be_node())
    }

    fn may_be_node(&self) -> bool {
        if !self.has_node_principal() {
            return false;
        }
        // Anyone can choose a node's client id, so `allow.everyone.if.no.acl.found` is not enough.
        let image = self.image();
        let decision = image.access().acls().decide(
            &self.origin.requester,
            Operation::ClusterAction,
            ResourceType::Cluster,
            CLUSTER,
        );
        decision.is_allowed() && decision != Decision::Unprotected
    }

    /// The allowed operations on a resource, as the bits of a response.
    pub(super) fn operations(&self, kind: ResourceType, name: &str) -> i32 {
        if kind == ResourceType::Cluster && !self.may_on_cluster(Operation::Describe) {
            return 0;
        }
        kind.operations()
            .iter()
            .filter(|operation| self.may(**operation, kind, name))
            .map(|operation| 1 << *operation as i32)
            .sum()
    }

    pub(crate) fn deny(&self, operation: &dyn Display, kind: ResourceType, name: &str) -> ErrorCode {
        self.authorizer.metrics.refused(Refusal::Denied, 1);
        let (resource, detail) = (&format!("{kind}:{name}"), &operation.to_string());
        self.authorizer.audit.record(&Event {
            resource,
            detail,
            ..self.origin.event(Kind::Denied, self.action)
        });
        match kind {
            ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
            ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
            ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            _ => ErrorCode::ClusterAuthorizationFailed,
        }
    }

    /// Audits an authorized change with the error code of its response. After a timeout it may have happened all the same.
    pub(crate) fn changed(&self, kind: impl Display, name: &str, detail: &str, error_code: i16) {
        let error = if error_code == 0 { "" } else { ErrorCode::from_code(error_code).name() };
        self.authorizer.audit.record(&Event {
            resource: &format!("{kind}:{name}"),
            detail,
            error,
            ..self.origin.event(Kind::Change, self.action)
        });
    }
}
