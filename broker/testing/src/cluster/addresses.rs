//! Where a node listens, and where others reach it through the proxy.

use std::{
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
pub(super) struct Addresses {
    clients: Port,
    nodes: Port,
    controller: Port,
}

struct Port {
    own: SocketAddr,
    advertised: SocketAddr,
    /// A socket that is bound to `own` and never listens. With `SO_REUSEADDR` the node can listen there, but the kernel gives the
    /// port to nobody who asks for a free one (socket(7)).
    reservation: Mutex<Option<TcpSocket>>,
}

impl Addresses {
    pub(super) fn take(proxy: &Proxy, node: i32, clients_port: u16) -> io::Result<Addresses> {
        let take = |listener, port| -> io::Result<Port> {
            let socket = TcpSocket::new_v4()?;
            socket.set_reuseaddr(true)?;
            socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
            Ok(Port {
                own: socket.local_addr()?,
                advertised: proxy.listen(node, listener, port)?,
                reservation: Mutex::new(Some(socket)),
            })
        };
        Ok(Addresses {
            clients: take(Listener::Clients, clients_port)?,
            nodes: take(Listener::Nodes, 0)?,
            controller: take(Listener::Controller, 0)?,
        })
    }

    /// Frees the node's own ports for its start, on a system where it cannot listen beside their
    /// reservations.
    pub(super) fn prepare_start(&self) {
        if !platform::can_reserve_ports() {
            for listener in LISTENERS {
                self.port(listener).reservation.lock().take();
            }
        }
    }

    /// Where the node's process listens.
    pub(super) fn own(&self, listener: Listener) -> SocketAddr {
        self.port(listener).own
    }

    /// Where the proxy listens for it.
    pub(super) fn advertised(&self, listener: Listener) -> SocketAddr {
        self.port(listener).advertised
    }

    fn port(&self, listener: Listener) -> &Port {
        match listener {
            Listener::Clients => &self.clients,
            Listener::Nodes => &self.nodes,
            Listener::Controller => &self.controller,
        }
    }
}
