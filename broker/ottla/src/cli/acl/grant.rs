//! Expands one grant, as `ottla acl allow` and `ottla apply` take it, into ACLs.

use std::collections::BTreeSet;

use ottla_core::acl::{Acl, Operation, PatternType, Permission, ResourceType, WILDCARD};
use ottla_core::{acl::Hosts, collect::CollectTree};

use super::resources::misfit;
use crate::cli::Failure;

pub(in crate::cli) struct Grant<'a> {
    pub(in crate::cli) principal: &'a str,
    pub(in crate::cli) permission: Permission,
    pub(in crate::cli) resources: &'a [(ResourceType, &'a str)],
    pub(in crate::cli) prefixed: bool,
    pub(in crate::cli) operations: &'a [Operation],
    pub(in crate::cli) producer: bool,
    pub(in crate::cli) consumer: bool,
    pub(in crate::cli) host: Option<Hosts>,
}

impl Grant<'_> {
    /// For errors, `for_prefix` and `for_several` say how the user asks for a prefix and for several topics.
    pub(in crate::cli) fn acls(&self, for_prefix: &str, for_several: &str) -> Result<Vec<Acl>, Failure> {
        let mut operations: BTreeSet<Operation> = self.operations.iter().copied().collect_tree();
        operations.extend(self.producer.then_some(Operation::Write));
        operations.extend(self.consumer.then_some(Operation::Read));
        let host = self.host.map_or(WILDCARD.into(), |hosts| hosts.to_string());
        let mut acls = Vec::new();
        for &(kind, name) in self.resources {
            if name.ends_with('*') && (self.prefixed || name != WILDCARD) {
                return Err(format!("'{name}' would match only that very text: use '*' alone for all, or a name without * and {for_prefix}").into());
            }
            if kind == ResourceType::Topic
                && name != WILDCARD
                && !name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
            {
                return Err(format!("no topic can be named '{name}': {for_several}").into());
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
                ..Acl::allow(self.principal, *operation, kind, name)
            }));
        }
        match operations.iter().find(|operation| acls.iter().all(|acl| acl.operation != **operation)) {
            Some(unused) => Err(format!("{unused} applies to none of these resources").into()),
            None => Ok(acls),
        }
    }
}
