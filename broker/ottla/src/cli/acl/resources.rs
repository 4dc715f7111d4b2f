//! How the ACL commands name principals and resources.

use clap::Args;
pub(super) use ottla_admin::access::principal;
use ottla_core::acl::{CLUSTER, ResourceType};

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
