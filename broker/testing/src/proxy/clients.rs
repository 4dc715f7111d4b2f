//! A client's connection, in three stages that run in one task:
//!
//! 1. [`send_requests`] passes each request to the node, unless a rule loses or fails it.
//! 2. [`receive_responses`] pairs each request with the node's response. It reads ahead of the next stage, so that the delays
//!    of pipelined responses overlap instead of adding up.
//! 3. [`deliver_responses`] passes each response to the client, unless a rule loses it.
//!
//! Every request that gets a response goes through both queues, so the proxy's own responses keep their place in the order.

use std::{future::pending, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::join;
use ottla_base::{env::until, errors::ErrorCode, limits::REQUEST_SIZE_MAX_BYTES};
use ottla_net::messages::{ApiKey, generated::fetch::FetchResponse};
use tokio::{
    io::AsyncWriteExt,
    net::{
        TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{
    frames::{Frames, discard},
    request::Request,
    rules::{Rules, UnderWay, Verdict},
    session::FetchSession,
};

/// The requests, and likewise the responses, that one connection may have in its queues. A larger frame is alone there.
const QUEUED_MAX_BYTES: usize = 32 << 20;
/// What a frame counts at least, which limits their number.
const FRAME_COST_MIN_BYTES: usize = 1 << 10;
/// How long a peer has to close its side of a connection.
const LINGER: Duration = Duration::from_secs(5);

/// A request that awaits its response.
struct Sent {
    request: Arc<Request>,
    /// With `Pass`, the node responds.
    verdict: Verdict,
    _under_way: Option<UnderWay>,
    _room: OwnedSemaphorePermit,
}

/// A response that awaits its delivery.
struct Received {
    sent: Sent,
    response: Bytes,
    at: Instant,
    _room: OwnedSemaphorePermit,
}

/// Forwards until either side closes the connection, or a rule does.
pub(super) async fn forward(rules: Rules, node: i32, mut client: TcpStream, mut target: TcpStream) {
    let ((from_client, to_client), (from_node, to_node)) = (client.split(), target.split());
    let (send, sent) = mpsc::unbounded_channel();
    let (receive, received) = mpsc::unbounded_channel();
    let node_is_gone = CancellationToken::new();
    let receiving = async {
        receive_responses(&rules, from_node, sent, receive, &node_is_gone).await;
        // What has arrived is still delivered, even if the node has died since.
        pending::<()>().await;
    };
    let responses = until(receiving, deliver_responses(&rules, to_client, received, &node_is_gone));
    until(send_requests(&rules, node, from_client, to_node, send), responses).await;
    join(close(client), close(target)).await;
}

/// Returns when the client has closed the connection, or has sent something that is not a request.
async fn send_requests(
    rules: &Rules,
    node: i32,
    from_client: ReadHalf<'_>,
    mut to_node: WriteHalf<'_>,
    queue: mpsc::UnboundedSender<Sent>,
) {
    let mut frames = Frames::new(from_client, REQUEST_SIZE_MAX_BYTES);
    let (room, mut session) = (Arc::new(Semaphore::new(QUEUED_MAX_BYTES)), FetchSession::default());
    while let Some(mut request) = frames.next().await.and_then(|frame| Request::new(node, frame)) {
        let _room = reserve(&room, &request.frame).await;
        let refusal = follow_session(&mut session, &mut request);
        let request = Arc::new(request);
        let _under_way = rules.admit(&request).await;
        let verdict = match refusal {
            Some(response) => Verdict::Respond(response),
            None => {
                rules.hold_request(&request).await;
                rules.judge_request(&request)
            }
        };
        let verdict = match verdict {
            // With `acks=0`, closing the connection is the only way in which Kafka reports an error.
            Verdict::Respond(_) if !request.has_response() => Verdict::Lose,
            verdict => verdict,
        };
        let (is_passed, is_lost) = (matches!(verdict, Verdict::Pass), matches!(verdict, Verdict::Lose));
        let frame = request.frame.clone();
        if is_lost || request.has_response() {
            // If the next stage has ended, the last one closes the connection.
            let _ = queue.send(Sent { request, verdict, _under_way, _room });
        }
        if is_lost || is_passed && to_node.write_all(&frame).await.is_err() {
            // No later request may reach the node. The last stage delivers the earlier responses, and then ends.
            while frames.next().await.is_some() {}
            return;
        }
    }
}

/// Finds out which partitions a fetch is about. If that cannot be known, returns a response that asks for a full fetch.
fn follow_session(session: &mut FetchSession, request: &mut Request) -> Option<Bytes> {
    if request.api != ApiKey::Fetch {
        return None;
    }
    let Some(fetched) = session.advance(&request.body()?) else {
        let error_code = ErrorCode::FetchSessionIdNotFound.code();
        return Some(request.encode_response(&FetchResponse { error_code, ..Default::default() }));
    };
    request.fetched = fetched;
    None
}

/// Returns when the node has closed the connection, or at a request that was lost.
async fn receive_responses(
    rules: &Rules,
    from_node: ReadHalf<'_>,
    mut requests: mpsc::UnboundedReceiver<Sent>,
    queue: mpsc::UnboundedSender<Received>,
    node_is_gone: &CancellationToken,
) {
    let mut frames = Frames::new(from_node, i32::MAX as usize);
    let room = Arc::new(Semaphore::new(QUEUED_MAX_BYTES));
    while let Some(Some(sent)) = until(frames.ended(), requests.recv()).await {
        let response = match &sent.verdict {
            Verdict::Pass => {
                let Some(response) = frames.next().await else { break };
                rules.learn(&sent.request, &response);
                response
            }
            Verdict::Respond(response) => response.clone(),
            Verdict::Lose => return,
        };
        let (at, _room) = (Instant::now(), reserve(&room, &response).await);
        let _ = queue.send(Received { sent, response, at, _room });
    }
    node_is_gone.cancel();
}

/// Returns when the connection is to be closed.
async fn deliver_responses(
    rules: &Rules,
    mut to_client: WriteHalf<'_>,
    mut responses: mpsc::UnboundedReceiver<Received>,
    node_is_gone: &CancellationToken,
) {
    while let Some(Received { sent, mut response, at, _room }) = responses.recv().await {
        // If the fault of a trigger kills the node, the responses that wait behind it are lost.
        if until(node_is_gone.cancelled(), rules.wait_for_fired(&sent.request)).await.is_none() {
            return;
        }
        if matches!(sent.verdict, Verdict::Pass) {
            match rules.judge_response(&sent.request, &response) {
                Verdict::Pass => {}
                Verdict::Respond(failure) => response = failure,
                // The node has responded, so triggers count it.
                Verdict::Lose => return rules.hold_response(&sent.request, &response).await,
            }
        }
        if let Some((delay, ended)) = rules.delay(&sent.request, &response) {
            let delayed = until(ended.cancelled(), sleep(delay.saturating_sub(at.elapsed())));
            // A slow node that dies takes its late responses with it.
            if until(node_is_gone.cancelled(), delayed).await.is_none() {
                return;
            }
        }
        rules.hold_response(&sent.request, &response).await;
        if to_client.write_all(&response).await.is_err() {
            return;
        }
    }
}

/// Waits until the queues have room for a frame.
async fn reserve(room: &Arc<Semaphore>, frame: &Bytes) -> OwnedSemaphorePermit {
    let cost = frame.len().clamp(FRAME_COST_MIN_BYTES, QUEUED_MAX_BYTES);
    room.clone().acquire_many_owned(cost as u32).await.expect("the semaphore is never closed")
}

/// Closes a connection without a reset, which would discard what was written but not yet sent.
async fn close(mut stream: TcpStream) {
    if stream.shutdown().await.is_ok() {
        let _ = timeout(LINGER, discard(stream)).await;
    }
}
