//! Waits until the brokers know of a change to a topic.
//!
//! The controller responds once a change is committed. Brokers learn of it a moment later, and the next command may ask any of them.

use std::time::Duration;

use futures_util::future::join_all;
use ottla_client::{
    Client, ClientError, Str,
    messages::{
        ApiKey,
        generated::metadata::{MetadataRequest, MetadataResponse, request::MetadataRequestTopic},
    },
};
use ottla_core::env::{Env, until};
use ottla_net::env::TokioEnv;

/// The change is made in any case, so a broker that is down or far behind is not waited for longer.
const WAIT_MAX: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(5);

/// Returns once each broker reports a number of partitions that `is_current` accepts. A missing topic has none.
pub(super) async fn await_brokers(
    client: &Client<TokioEnv>,
    topic: &str,
    is_current: impl Fn(usize) -> bool,
) {
    let asked = MetadataRequestTopic { name: Some(Str::from(topic)), ..Default::default() };
    let request =
        MetadataRequest { topics: Some(vec![asked]), allow_auto_topic_creation: false, ..Default::default() };
    let await_one = async |address: String| -> Result<(), ClientError> {
        let connection = client.connection_to(&address).await?;
        loop {
            let response: MetadataResponse = connection.call(ApiKey::Metadata, &request).await?;
            // A user may be allowed to change a topic without being allowed to see it.
            let is_hidden = |code| code == ottla_client::ErrorCode::TopicAuthorizationFailed.code();
            if response.topics.iter().all(|t| is_hidden(t.error_code) || is_current(t.partitions.len())) {
                return Ok(());
            }
            client.env().sleep(PAUSE).await;
        }
    };
    let await_all = async {
        let Ok(cluster) = client.describe_topics(Some(&[])).await else { return };
        let addresses =
            cluster.brokers.iter().map(|b| ottla_core::env::net::join_address(&b.host, b.port as u16));
        join_all(addresses.map(await_one)).await;
    };
    until(client.env().sleep(WAIT_MAX), await_all).await;
}
