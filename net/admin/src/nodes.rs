//! Requests that only one particular node can answer.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{
    Client, ClientConfig, ClientError, Env,
    messages::{ApiKey, generated::describe_cluster::response::DescribeClusterBroker},
};
use ottla_core::{collect::CollectTree, env::net::join_address};
use ottla_net::wire::Message;
use parking_lot::Mutex;

/// The time in which a single node has to respond.
pub const NODE_WITHIN: Duration = Duration::from_secs(2);

/// Where a broker listens, as a client is told it.
pub fn address(broker: &DescribeClusterBroker) -> String {
    join_address(&broker.host, broker.port)
}

/// The address of each broker that is not fenced.
///
/// # Errors
/// No broker responds.
pub async fn active_brokers<E: Env>(client: &Client<E>) -> Result<BTreeMap<i32, String>, ClientError> {
    let brokers = client.describe_cluster().await?.brokers;
    let active = brokers.iter().filter(|broker| !broker.is_fenced);
    Ok(active.map(|broker| (broker.broker_id, address(broker))).collect_tree())
}

/// A client that sends its requests to one node.
pub fn client_at<E: Env>(client: &Client<E>, address: &str) -> Client<E> {
    let bootstrap = vec![address.to_owned()];
    client.reconfigured(ClientConfig { bootstrap, request_timeout: NODE_WITHIN, ..client.config().clone() })
}

/// A client of the cluster, and a connection to each node that has been asked.
pub struct Nodes<E: Env> {
    /// The client for requests that any broker can answer.
    pub client: Client<E>,
    direct: Mutex<BTreeMap<String, Client<E>>>,
}

impl<E: Env> Nodes<E> {
    /// Connects on first use, with the configuration and credentials of `client`.
    pub fn new(client: &Client<E>) -> Nodes<E> {
        Nodes { client: client.clone(), direct: Mutex::default() }
    }

    /// Sends a request to the node at an address.
    ///
    /// # Errors
    /// The node cannot be reached, or does not respond within [`NODE_WITHIN`].
    pub async fn call<Q: Message, A: Message>(
        &self,
        address: &str,
        key: ApiKey,
        request: &Q,
    ) -> Result<A, ClientError> {
        let new = || client_at(&self.client, address);
        let client = self.direct.lock().entry(address.to_owned()).or_insert_with(new).clone();
        let response = client.call(key, request).await;
        if response.as_ref().is_err_and(|e| !matches!(e, ClientError::Unsupported(_))) {
            // After a failure, the client may have learned of other brokers, and would ask those.
            self.direct.lock().remove(address);
        }
        response
    }
}
