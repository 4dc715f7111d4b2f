//! How the ACL commands name principals and resources.

use clap::Args;
use ottla_core::acl::{CLUSTER, ResourceType};

use crate::cli::Failure;

#[derive(Args)]
pub(super) struct Resources {
    /// A topic, or * for all.
    #[arg(long, value_name = "NAME")]
    topic: Vec<String>,
    /// A consumer group, or * for all.
    #[arg(long, value_name = "NAME")]
    group: Vec<String>,
    /// A transactional id, or * for all.
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// The cluster itself.
    #[arg(long)]
    cluster: bool,
}

impl Resources {
    pub(super) fn given(&self) -> Vec<(ResourceType, &str)> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
        ];
        let named =
            named.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name.as_str())));
        named.chain(self.cluster.then_some((ResourceType::Cluster, CLUSTER))).collect()
    }

    pub(super) fn required(&self) -> Result<Vec<(ResourceType, &str)>, &'static str> {
        Some(self.given())
            .filter(|given| !given.is_empty())
            .ok_or("name a resource with --topic, --group, --transactional-id or --cluster")
    }
}

/// The error for an operation that a type of resource does not have.
pub(super) fn misfit(kind: ResourceType) -> Failure {
    format!(
        "a {kind} has only the operations {}",
        kind.operations().iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    )
    .into()
}

/// All principals have the type `User`, so it may be left out. Names may contain colons.
pub(super) fn principal(text: &str) -> Result<String, &'static str> {
    match text.strip_prefix("User:").unwrap_or(text) {
        "" => Err("the name is empty"),
        name if name == text && name.to_lowercase().starts_with("user:") => Err("write the type as User:"),
        name if name == text && name.starts_with("Group:") => {
            Err("there are no groups of users: name each user")
        }
        name => Ok(format!("User:{name}")),
    }
}
