//! Messages to systemd (`Type=notify`, sd_notify(3)): the broker is ready, lives, or stops.

use std::{
    env,
    os::unix::net::{SocketAddr, UnixDatagram},
    time::Duration,
};

/// The supervisor that has started this process, if it wants to know anything.
pub(super) struct Supervisor {
    socket: Option<(UnixDatagram, SocketAddr)>,
    /// How often it wants to hear that the process lives.
    pub(super) hears_every: Option<Duration>,
}

impl Supervisor {
    /// Finds it by the environment.
    pub(super) fn found() -> Supervisor {
        let socket = || {
            let place = env::var("NOTIFY_SOCKET").ok()?;
            let address = match place.strip_prefix('@') {
                Some(name) => ottla_net::platform::abstract_address(name),
                None => SocketAddr::from_pathname(&place),
            };
            let socket = UnixDatagram::unbound().ok()?;
            // A supervisor that reads nothing must not hold up a core.
            socket.set_nonblocking(true).ok()?;
            Some((socket, address.ok()?))
        };
        let is_meant = env::var("WATCHDOG_PID").map_or(true, |id| id == std::process::id().to_string());
        let patience_us = env::var("WATCHDOG_USEC").ok().and_then(|us| us.parse().ok());
        // Twice in its time: one word may come late.
        let hears_every = patience_us.filter(|_| is_meant).map(|us: u64| Duration::from_micros(us / 2));
        Supervisor { socket: socket(), hears_every: hears_every.filter(|every| !every.is_zero()) }
    }

    /// Tells it something. A broker does not need its supervisor: who cannot be told is not.
    pub(super) fn tell(&self, what: &str) {
        if let Some((socket, address)) = &self.socket {
            let _ = socket.send_to_addr(what.as_bytes(), address);
        }
    }
}
