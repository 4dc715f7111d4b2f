//! Expands one grant, as a user writes it, into ACLs.

use std::collections::BTreeSet;

use ottla_core::{
    acl::{Acl, Hosts, Operation, PatternType, Permission, ResourceType, WILDCARD},
    collect::CollectTree,
};

use super::names::new_principal;
use crate::operation::Error;

/// What one principal may or may not do to some resources.
pub struct Grant<'a> {
    /// A user's name, a principal, or `*`.
    pub principal: &'a str,
    /// Whether it allows or denies.
    pub permission: Permission,
    /// The types and names of the resources.
    pub resources: &'a [(ResourceType, &'a str)],
    /// Whether the names are prefixes.
    pub prefixed: bool,
    /// Each applies to the resources that have it.
    pub operations: &'a [Operation],
    /// Adds what a producer needs.
    pub producer: bool,
    /// Adds what a consumer needs.
    pub consumer: bool,
    /// The client's address, or `None` for any.
    pub host: Option<Hosts>,
}

/// The error for an operation that a type of resource does not have.
pub fn misfit(kind: ResourceType) -> Error {
    let operations: Vec<String> = kind.operations().iter().map(ToString::to_string).collect();
    Error::invalid(format!("a {kind} has only the operations {}", operations.join(", ")))
}

impl Grant<'_> {
    /// The ACLs. For errors, `for_prefix` and `for_several` say how the user asks for a prefix and for several topics.
    ///
    /// # Errors
    /// An ACL would match nothing.
    pub fn acls(&self, for_prefix: &str, for_several: &str) -> Result<Vec<Acl>, Error> {
        let principal = new_principal(self.principal)?;
        let mut operations: BTreeSet<Operation> = self.operations.iter().copied().collect_tree();
        operations.extend(self.producer.then_some(Operation::Write));
        operations.extend(self.consumer.then_some(Operation::Read));
        let host = self.host.map_or(WILDCARD.into(), |hosts| hosts.to_string());
        let mut acls = Vec::new();
        for &(kind, name) in self.resources {
            if name.ends_with('*') && (self.prefixed || name != WILDCARD) {
                return Err(Error::invalid(format!(
                    "'{name}' would match only that very text: use '*' alone for all, or a name without * and {for_prefix}"
                )));
            }
            if kind == ResourceType::Topic
                && name != WILDCARD
                && !name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
            {
                return Err(Error::invalid(format!("no topic can be named '{name}': {for_several}")));
            }
            let pattern_type = if self.prefixed && kind != ResourceType::Cluster {
                PatternType::Prefixed
            } else {
                PatternType::Literal
            };
            let mut fitting = operations
                .iter()
                .filter(|operation| **operation == Operation::All || kind.operations().contains(operation))
                .peekable();
            if fitting.peek().is_none() {
                return Err(misfit(kind));
            }
            acls.extend(fitting.map(|operation| Acl {
                pattern_type,
                permission: self.permission,
                host: host.clone(),
                ..Acl::allow(&principal, *operation, kind, name)
            }));
        }
        match operations.iter().find(|operation| acls.iter().all(|acl| acl.operation != **operation)) {
            Some(unused) => Err(Error::invalid(format!("{unused} applies to none of these resources"))),
            None => Ok(acls),
        }
    }
}
