//! Requests that the active controller decides. Another node passes them on, and answers itself if no
//! controller leads the quorum or if the leader cannot be reached.

use std::time::Duration;

use bytes::Bytes;
use ottla_client::ClientError;
use ottla_core::{env::Env, errors::ErrorCode, quota::QuotaKind, types::NodeId};
use ottla_net::{
    header::is_flexible,
    messages::{
        ApiKey,
        generated::{self as m},
    },
};
use tokio_util::sync::CancellationToken;

use super::{
    apis::quota_of,
    envelope, refuse,
    request::{Origin, Reply, Request},
};
use crate::{
    broker::Broker, common::metrics::Refusal, controller::Channel, handlers::request::Close, quorum::Quorum,
};

/// How long a request looks for a controller.
const FORWARD_MAX: Duration = Duration::from_secs(10);
/// The same for a question about the quorum: that no controller leads is an answer to it.
const DESCRIBE_MAX: Duration = Duration::from_secs(4);
const DELETED_OR_NOT: &str = "The controller did not respond in time: the topics may have been deleted. \
     List them before you try again.";
const FORWARD_BACKOFF: Duration = Duration::from_millis(50);

/// The parts of a broker that pass a request on.
pub(super) struct Forwarder<'a, E: Env> {
    env: &'a E,
    node: NodeId,
    quorum: &'a Quorum<E>,
    channel: &'a Channel<E>,
    stopping: &'a CancellationToken,
}

impl<'a, E: Env> Forwarder<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>) -> Self {
        let Broker { env, node, quorum, channel, stopping, .. } = broker;
        Forwarder { env, node: *node, quorum, channel, stopping }
    }
}

impl<E: Env> Forwarder<'_, E> {
    /// Passes a request on to the active controller, wherever it is by then, and its answer back.
    pub(super) async fn forward(
        &self,
        request: &Request,
        frame: Bytes,
        origin: &Origin,
        reply: &mut Reply<E>,
    ) -> Result<(), Close> {
        let envelope = envelope::seal(frame, origin, self.quorum.image().access().acls());
        let patience = if request.key == ApiKey::DescribeQuorum { DESCRIBE_MAX } else { FORWARD_MAX };
        let deadline = self.env.now() + patience;
        let mut has_asked = false;
        // A broker that is cut off, or whose disk hangs, lets its client ask another one soon.
        while self.env.now() < deadline && !(has_asked && self.channel.reach.is_deposed()) {
            has_asked = true;
            if self.stopping.is_cancelled() {
                return Err(Close::Done);
            }
            let asked = self.channel.forward(&envelope, !origin.requester.is_unrestricted).await;
            let answer: m::envelope::EnvelopeResponse = match asked {
                Ok(answer) => answer,
                // The topic may be deleted, and another one may have its name by now.
                Err(ClientError::Timeout | ClientError::Disconnected)
                    if request.key == ApiKey::DeleteTopics =>
                {
                    return refuse(request, ErrorCode::RequestTimedOut, DELETED_OR_NOT, reply);
                }
                Err(ClientError::Unsupported(_)) => {
                    return refuse(
                        request,
                        ErrorCode::UnsupportedVersion,
                        "The controller runs a release without ACLs: upgrade all nodes first.",
                        reply,
                    );
                }
                Err(_) => {
                    self.env.sleep(FORWARD_BACKOFF).await;
                    continue;
                }
            };
            match (ErrorCode::from_code(answer.error_code), answer.response_data) {
                (ErrorCode::None, Some(data)) => {
                    reply.out.extend_from_slice(&(data.len() as i32).to_be_bytes());
                    reply.out.extend_from_slice(&data);
                    if quota_of(request.key) == QuotaKind::Mutation {
                        reply.throttle_ms = throttle_of(request, &data).unwrap_or(0);
                    }
                    return Ok(());
                }
                (code @ ErrorCode::ClusterAuthorizationFailed, _) => {
                    return refuse(
                        request,
                        code,
                        "The controller does not accept this broker as a node: see its audit log.",
                        reply,
                    );
                }
                (ErrorCode::NotController, _) => self.env.sleep(FORWARD_BACKOFF).await,
                _ => return Err(Close::Refused(Refusal::Undecodable)),
            }
        }
        let client = &request.header.client_id;
        tracing::warn!(
            "{:?} from client {:?} failed: no controller was reachable for {patience:?}",
            request.key,
            client.as_deref().unwrap_or_default()
        );
        let silence = self.quorum.time_since_leader_contact().unwrap_or_default().max(patience);
        let why = format!(
            "Broker {} could not reach a controller for {} s: try another broker, or check that a majority \
             of the controllers is up.",
            self.node,
            silence.as_secs()
        );
        refuse(request, ErrorCode::RequestTimedOut, &why, reply)
    }
}

/// The throttle time of a response that begins with one.
fn throttle_of(request: &Request, response: &[u8]) -> Option<i32> {
    let header = 4 + usize::from(is_flexible(request.key, request.version));
    Some(i32::from_be_bytes(*response.get(header..)?.first_chunk()?))
}

#[cfg(test)]
mod tests {
    use bytes::{BufMut, BytesMut};
    use ottla_net::{env::TokioEnv, header::RequestHeader, wire::Reader};

    use super::*;
    use crate::{
        common::topology::ListenerType,
        handlers::apis::{APIS, Decider},
    };

    #[test]
    fn every_api_that_is_passed_on_has_an_answer_for_a_missing_controller() {
        for api in APIS.iter().filter(|api| api.decider == Decider::Controller) {
            let (key, (min, max)) =
                (api.key, api.versions(ListenerType::Clients).expect("clients may ask it"));
            for version in min..=max {
                let flexible = ottla_net::header::is_flexible(key, version);
                // An empty request of any of these APIs: compact lengths are one more than they say.
                let mut empty = BytesMut::new();
                empty.put_bytes(u8::from(flexible), 64);
                let header = RequestHeader {
                    api_key: key as i16,
                    api_version: version,
                    correlation_id: 7,
                    client_id: None,
                };
                let request = Request { key, header, version, body: Reader::new(empty.freeze(), flexible) };
                let mut reply = Reply::<TokioEnv>::default();
                let refused = refuse(&request, ErrorCode::RequestTimedOut, "why", &mut reply);
                assert!(refused.is_ok() && 8 < reply.out.len(), "{key:?} {version}: {refused:?}");
            }
        }
    }
}
