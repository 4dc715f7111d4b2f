//! A loopback port that stands for one listener of a node, and stays reserved while the node is down.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    os::fd::AsFd,
    sync::Arc,
    time::Duration,
};

use futures_util::future::BoxFuture;
use ottla_net::platform;
use rustix::net::Shutdown;
use tokio::{
    net::{TcpListener, TcpSocket, TcpStream},
    runtime::Handle,
    task::AbortHandle,
};

/// Connections that may wait to be accepted. The kernel lowers it to its own limit.
const BACKLOG: i32 = 4096;
/// The pause after `accept` has failed, usually for lack of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(20);

/// Forwards between an accepted connection and a new one to the node, in that order.
pub(super) type Forward = Arc<dyn Fn(TcpStream, TcpStream) -> BoxFuture<'static, ()> + Send + Sync>;

pub(super) struct Port {
    socket: TcpSocket,
    address: SocketAddr,
    forward: Forward,
    runtime: Handle,
    /// Absent while the node is down. Before its first start, connections wait in the socket's backlog.
    accepting: Option<AbortHandle>,
}

impl Port {
    pub(super) fn open(port: u16, forward: Forward) -> io::Result<Port> {
        let chooser = bind((Ipv4Addr::LOCALHOST, port).into())?;
        let address = chooser.local_addr()?;
        // Linux takes back a port of its own choice when the socket stops listening, but not one that was asked for by number.
        let socket = if platform::can_reserve_ports() { bind(address)? } else { chooser };
        rustix::net::listen(&socket, BACKLOG)?;
        let runtime = Handle::try_current().map_err(io::Error::other)?;
        Ok(Port { socket, address, forward, runtime, accepting: None })
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Forwards new connections to an address, or refuses them. If the port cannot stay reserved without
    /// listening, they are accepted and closed.
    pub(super) fn route(&mut self, to: Option<SocketAddr>) -> io::Result<()> {
        if let Some(accepting) = self.accepting.take() {
            accepting.abort();
        }
        if to.is_none() && platform::can_reserve_ports() {
            // This fails only if the socket has stopped listening before.
            let _ = rustix::net::shutdown(&self.socket, Shutdown::Read);
            // Otherwise another program could take a port that is only bound.
            return self.socket.set_reuseaddr(false);
        }
        // Connections of the last period may still use the port.
        self.socket.set_reuseaddr(true)?;
        rustix::net::listen(&self.socket, BACKLOG)?;
        // Each period has its own descriptor, because tokio remembers that one was shut down.
        let _entered = self.runtime.enter();
        let listener = TcpListener::from_std(self.socket.as_fd().try_clone_to_owned()?.into())?;
        self.accepting = Some(self.runtime.spawn(accept(listener, to, self.forward.clone())).abort_handle());
        Ok(())
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        if let Some(accepting) = &self.accepting {
            accepting.abort();
        }
    }
}

fn bind(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

async fn accept(listener: TcpListener, to: Option<SocketAddr>, forward: Forward) {
    loop {
        let Ok((opener, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_RETRY).await;
            continue;
        };
        let Some(to) = to else { continue };
        let forward = forward.clone();
        tokio::spawn(async move {
            // If the node has just died, the connection is closed, as the node's own would have been.
            if let Ok(target) = TcpStream::connect(to).await
                && opener.set_nodelay(true).and(target.set_nodelay(true)).is_ok()
            {
                forward(opener, target).await;
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use ottla_net::env::TokioEnv;

    use super::*;

    #[test]
    fn a_port_cannot_be_taken_while_its_node_is_down() {
        TokioEnv::run(1, async |_| {
            let forward: Forward = Arc::new(|_, _| Box::pin(async {}));
            let mut port = Port::open(0, forward.clone()).unwrap();
            let connection = TcpStream::connect(port.address()).await.unwrap();
            port.route(None).unwrap();
            assert!(Port::open(port.address().port(), forward).is_err());
            port.route(connection.local_addr().ok()).unwrap();
        });
    }
}
