//! Connections to the listeners for nodes and controllers. Their bytes are forwarded unread, unless a node is isolated.

use std::{collections::BTreeSet, pin::pin, sync::Arc};

use futures_util::{FutureExt, future::join};
use ottla_base::env::until;
use tokio::io::AsyncReadExt;
use tokio::{io::copy_bidirectional_with_sizes, net::TcpStream, sync::watch};

use super::frames::discard;

/// The buffer of each direction.
const BUFFER_BYTES: usize = 64 << 10;

/// A node begins each connection with its id and this bit, which the length of a Kafka request never has.
const MARK: u8 = 0x80;

/// The byte with which a node begins its connections.
pub(crate) fn mark_of(node: i32) -> u8 {
    MARK | node as u8
}

/// Takes the mark of the node that has opened a connection. A client has none.
async fn read_opener(stream: &mut TcpStream) -> Option<i32> {
    let mut first = [0];
    stream.peek(&mut first).await.ok().filter(|_| first[0] & MARK != 0)?;
    Some((stream.read_u8().await.ok()? & !MARK).into())
}

/// Which nodes are cut off from all others.
#[derive(Default)]
pub(super) struct Isolation {
    nodes: watch::Sender<BTreeSet<i32>>,
}

impl Isolation {
    pub(super) fn set(&self, node: i32, is_isolated: bool) {
        self.nodes
            .send_if_modified(|nodes| if is_isolated { nodes.insert(node) } else { nodes.remove(&node) });
    }
}

/// A connection that crosses an isolation.
struct Cut {
    /// The node that has opened it.
    other: i32,
    /// It was opened during the isolation.
    is_new: bool,
}

/// Forwards between the opener of a connection and `node`.
pub(super) async fn forward(
    isolation: Arc<Isolation>,
    node: i32,
    mut accepted: TcpStream,
    mut target: TcpStream,
) {
    let mut isolated = isolation.nodes.subscribe();
    let Some(Cut { other, is_new }) = copy_until_cut(&mut isolated, node, &mut accepted, &mut target).await
    else {
        return;
    };
    // Neither side learns anything from now on, not even that the other has closed the connection. Bytes are missing when the
    // isolation ends, so the connection is closed then, and the nodes open a new one without waiting for a timeout.
    let healed = isolated.wait_for(|nodes| !nodes.contains(&node) && !nodes.contains(&other)).map(drop);
    if is_new {
        // The node has received nothing on it. Keeping its side open would cost a descriptor for every attempt to reconnect.
        drop(target);
        until(healed, discard(accepted)).await;
    } else {
        until(healed, join(discard(accepted), discard(target))).await;
    }
}

/// Returns once either end is isolated, or with `None` if the connection has ended.
async fn copy_until_cut(
    isolated: &mut watch::Receiver<BTreeSet<i32>>,
    node: i32,
    accepted: &mut TcpStream,
    target: &mut TcpStream,
) -> Option<Cut> {
    let opener = read_opener(accepted).await;
    let mut copy =
        pin!(copy_bidirectional_with_sizes(accepted, target, BUFFER_BYTES, BUFFER_BYTES).map(drop));
    let mut is_new = true;
    loop {
        let nodes = isolated.borrow_and_update().clone();
        if let Some(other) = opener
            && other != node
            && (nodes.contains(&node) || nodes.contains(&other))
        {
            return Some(Cut { other, is_new });
        }
        // A change is seen first, so nothing is copied after `Isolation::set` has returned.
        until(copy.as_mut(), isolated.changed()).await?.ok()?;
        is_new = false;
    }
}
