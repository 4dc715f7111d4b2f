//! Connections to the listeners for nodes and controllers. Their bytes are forwarded unread, unless a node is isolated.

use std::{collections::BTreeSet, io, pin::pin, sync::Arc, time::Instant};

use futures_util::{FutureExt, future::join};
use ottla_base::env::until;
use parking_lot::Mutex;
use tokio::{io::copy_bidirectional_with_sizes, net::TcpStream, sync::watch, task::spawn_blocking};

use super::{
    frames::discard,
    openers::{Opener, Openers},
};

/// The buffer of each direction.
const BUFFER_BYTES: usize = 64 << 10;

/// Which nodes are cut off from all others.
#[derive(Default)]
pub(super) struct Isolation {
    nodes: watch::Sender<BTreeSet<i32>>,
    openers: Mutex<Openers>,
}

impl Isolation {
    pub(super) fn set_process(&self, node: i32, pid: u32) {
        self.openers.lock().set_process(node, pid);
    }

    pub(super) fn set(&self, node: i32, is_isolated: bool) -> io::Result<()> {
        if is_isolated {
            self.openers.lock().scan()?;
        }
        self.nodes
            .send_if_modified(|nodes| if is_isolated { nodes.insert(node) } else { nodes.remove(&node) });
        Ok(())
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
    let Some(Cut { other, is_new }) =
        copy_until_cut(&isolation, &mut isolated, node, &mut accepted, &mut target).await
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
    isolation: &Arc<Isolation>,
    isolated: &mut watch::Receiver<BTreeSet<i32>>,
    node: i32,
    accepted: &mut TcpStream,
    target: &mut TcpStream,
) -> Option<Cut> {
    let (from, to, accepted_at) = (accepted.peer_addr().ok()?, accepted.local_addr().ok()?, Instant::now());
    let mut copy =
        pin!(copy_bidirectional_with_sizes(accepted, target, BUFFER_BYTES, BUFFER_BYTES).map(drop));
    // Looked up at the first isolation, which most tests never have.
    let mut opener = None;
    let mut is_new = true;
    loop {
        let nodes = isolated.borrow_and_update().clone();
        if opener.is_none() && !nodes.is_empty() {
            // The other connections go on meanwhile, or the nodes would time out and open ever more.
            let isolation = isolation.clone();
            let found = spawn_blocking(move || isolation.openers.lock().find(from, to, accepted_at));
            opener = Some(found.await.ok()??);
            continue;
        }
        if let Some(Opener::Node(other)) = opener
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
