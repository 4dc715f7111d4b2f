//! One request, with its session.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_admin::nodes::Nodes;
use ottla_base::{collect::CollectTree, env::net::join_address};
use ottla_client::{
    Client, ClientError, Env, ErrorCode, check,
    messages::generated::metadata::{MetadataResponse, response::MetadataResponseTopic},
};

use crate::{
    ConsoleConfig,
    failure::Failure,
    params::{Params, url},
    patience,
    session::Session,
    view::Action,
};

pub(crate) struct Visit<E: Env> {
    pub(crate) config: Arc<ConsoleConfig>,
    pub(crate) session: Arc<Session<E>>,
    pub(crate) params: Params,
    /// The browser's address.
    pub(crate) address: String,
}

impl<E: Env> Visit<E> {
    pub(crate) fn nodes(&self) -> &Nodes<E> {
        &self.session.nodes
    }

    pub(crate) fn client(&self) -> &Client<E> {
        &self.session.nodes.client
    }

    pub(crate) fn env(&self) -> &E {
        self.client().env()
    }

    /// The same visitor, for work that outlives the request.
    pub(crate) fn detached(&self) -> Visit<E> {
        let (config, session, address) = (self.config.clone(), self.session.clone(), self.address.clone());
        Visit { config, session, params: Params::default(), address }
    }

    pub(crate) async fn ask<T, F>(&self, call: impl Fn() -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        patience::ask(self.client(), call).await
    }

    /// The metadata of the topic that the parameter `topic` names, with its partitions in order.
    pub(crate) async fn topic(&self) -> Result<(MetadataResponse, MetadataResponseTopic), Failure> {
        let name = self.params.get("topic");
        let missing = || Failure::missing(format!("there is no topic “{name}”"));
        let names = [name];
        let mut metadata = self.ask(|| self.client().describe_topics(Some(&names))).await?;
        // This broker may not have learned yet of a topic that was just created.
        if self.params.has("done") && metadata.topics.iter().all(|topic| topic.partitions.is_empty()) {
            self.env().sleep(Duration::from_secs(1)).await;
            metadata = self.ask(|| self.client().describe_topics(Some(&names))).await?;
        }
        metadata.topics.iter_mut().for_each(|topic| topic.partitions.sort_by_key(|p| p.partition_index));
        let topic = metadata.topics.first().cloned().ok_or_else(missing)?;
        match check(topic.error_code, topic.name.as_ref()) {
            Err(ClientError::Broker(
                ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException,
                _,
            )) => Err(missing()),
            checked => Ok(checked.map(|()| (metadata, topic))?),
        }
    }

    /// The addresses of the active brokers, without those that the monitor has just found to hang.
    pub(crate) fn responding(&self, metadata: &MetadataResponse) -> BTreeMap<i32, String> {
        let silent = self.session.monitor.silent_brokers();
        let brokers = metadata.brokers.iter().filter(|broker| !silent.contains(&broker.node_id));
        brokers.map(|broker| (broker.node_id, join_address(&broker.host, broker.port))).collect_tree()
    }

    /// A link to a change, unless the console is read-only.
    pub(crate) fn action(&self, label: &str, route: &str, pairs: &[(&str, &str)]) -> Option<Action> {
        let about = pairs.first().map_or("", |(_, name)| name);
        let is_destructive = ["delete-", "abort-"].iter().any(|verb| route.starts_with(verb));
        (!self.config.is_read_only).then(|| Action {
            label: label.into(),
            href: url(route, pairs),
            about: about.into(),
            is_destructive,
        })
    }

    /// What an empty list says.
    pub(crate) fn none_of(&self, things: &str) -> String {
        match (self.params.has("q"), &self.session.user) {
            (true, _) => format!("No {things} have this in their name."),
            (false, Some(_)) => format!("There are no {things} that you may see."),
            (false, None) => format!("There are no {things} yet."),
        }
    }

    /// Whether a name contains the text of a list's filter.
    pub(crate) fn name_filter(&self) -> impl Fn(&str) -> bool + use<E> {
        let wanted = self.params.get("q").trim().to_lowercase();
        move |name| wanted.is_empty() || name.to_lowercase().contains(&wanted)
    }

    /// Writes an event to the audit log. `error` is empty after a success.
    pub(crate) fn audit(&self, event: &str, resource: &str, detail: &str, error: &str) {
        let [resource, detail, error] =
            [resource, detail, error].map(|text| Some(text).filter(|text| !text.is_empty()));
        let (principal, address) = (self.session.principal.as_str(), self.address.as_str());
        tracing::info!(target: "ottla::audit", event, principal, address, listener = "HTTP", action = "Console", resource, detail, error);
    }
}
