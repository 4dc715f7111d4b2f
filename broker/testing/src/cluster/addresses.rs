//! Where a node listens, and where others reach it through the proxy.

use std::{
    collections::BTreeMap,
    io,
    net::{Ipv4Addr, SocketAddr},
};

use ottla_net::platform;
use parking_lot::Mutex;
use tokio::net::TcpSocket;

use crate::proxy::{Listener, Proxy};

/// A node's listeners, in the order in which it binds them.
pub(super) const LISTENERS: [Listener; 3] = [Listener::Clients, Listener::Nodes, Listener::Controller];

/// The addresses of one node. They stay the same when it restarts.
pub(super) struct Addresses(BTreeMap<Listener, Port>);

struct Port {
    own: SocketAddr,
    advertised: SocketAddr,
    /// A socket that is bound to `own` and never listens. With `SO_REUSEADDR` the node can listen there, but the kernel gives the
    /// port to nobody who asks for a free one (socket(7)).
    reservation: Mutex<Option<TcpSocket>>,
}

impl Addresses {
    pub(super) fn take(proxy: &Proxy, node: i32, clients_port: u16) -> io::Result<Addresses> {
        let mut ports = BTreeMap::new();
        for listener in LISTENERS {
            let socket = TcpSocket::new_v4()?;
            socket.set_reuseaddr(true)?;
            socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
            let own = socket.local_addr()?;
            let port = if listener == Listener::Clients { clients_port } else { 0 };
            let advertised = proxy.listen(node, listener, port)?;
            ports.insert(listener, Port { own, advertised, reservation: Mutex::new(Some(socket)) });
        }
        Ok(Addresses(ports))
    }

    /// Frees the node's own ports for its start, on a system where it cannot listen beside their
    /// reservations.
    pub(super) fn prepare_start(&self) {
        if !platform::can_reserve_ports() {
            for port in self.0.values() {
                port.reservation.lock().take();
            }
        }
    }

    /// Where the node's process listens.
    pub(super) fn own(&self, listener: Listener) -> SocketAddr {
        self.0[&listener].own
    }

    /// Where the proxy listens for it.
    pub(super) fn advertised(&self, listener: Listener) -> SocketAddr {
        self.0[&listener].advertised
    }
}
