//! Which node has opened a connection.
//!
//! Nodes connect from the same address, and not every request names its sender. The kernel knows: `/proc/net/tcp` has the inode
//! of the socket at each end of a connection, and `/proc/PID/fd` has the inodes of a process's sockets (proc(5)).

use std::{
    collections::{BTreeMap, VecDeque},
    fs, io,
    net::{Ipv4Addr, SocketAddr},
    time::Instant,
};

/// The table of sockets is not read atomically, so a scan can miss one while others open and close.
const SCANS_MAX: usize = 3;

#[derive(Clone, Copy)]
pub(super) enum Opener {
    Node(i32),
    /// `ottla test` itself, or any other process.
    Other,
}

struct Scan {
    began: Instant,
    /// The owners of loopback sockets, by local and remote port.
    sockets: BTreeMap<(u16, u16), Opener>,
}

#[derive(Default)]
pub(super) struct Openers {
    /// The process id of each node.
    processes: BTreeMap<i32, u32>,
    /// The latest scans, the newest first.
    scans: VecDeque<Scan>,
}

impl Openers {
    pub(super) fn set_process(&mut self, node: i32, pid: u32) {
        self.processes.insert(node, pid);
    }

    /// The owner of the socket at `from` that is connected to `to`; `None` if it has been closed.
    ///
    /// A scan takes long on a machine with many sockets, so all connections that wait share each one.
    pub(super) fn find(&mut self, from: SocketAddr, to: SocketAddr, accepted_at: Instant) -> Option<Opener> {
        loop {
            // In a scan from before the connection, its ports may belong to another.
            let later = self.scans.iter().take_while(|scan| scan.began > accepted_at);
            let found = later.clone().find_map(|scan| scan.sockets.get(&(from.port(), to.port())));
            if found.is_some() || later.count() == SCANS_MAX {
                return found.copied();
            }
            self.scan().ok()?;
        }
    }

    pub(super) fn scan(&mut self) -> io::Result<()> {
        let began = Instant::now();
        let mut owners = BTreeMap::new();
        for (node, pid) in &self.processes {
            owners.extend(socket_inodes(*pid).map(|inode| (inode, Opener::Node(*node))));
        }
        // A child that is just starting still shares this process's sockets.
        owners.extend(socket_inodes(std::process::id()).map(|inode| (inode, Opener::Other)));
        let table = fs::read_to_string("/proc/net/tcp")?;
        let owner = |inode: u64| owners.get(&inode).copied().unwrap_or(Opener::Other);
        let sockets =
            table.lines().filter_map(parse_socket).map(|(ports, inode)| (ports, owner(inode))).collect();
        self.scans.push_front(Scan { began, sockets });
        self.scans.truncate(SCANS_MAX);
        Ok(())
    }
}

/// The inodes of a process's sockets. One that has ended has none.
fn socket_inodes(pid: u32) -> impl Iterator<Item = u64> {
    fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().filter_map(|descriptor| {
        let file = fs::read_link(descriptor.ok()?.path()).ok()?;
        file.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
    })
}

/// The local and remote port and the inode in a line of `/proc/net/tcp`, if it is a loopback socket that a process has open.
fn parse_socket(line: &str) -> Option<((u16, u16), u64)> {
    let port = |address: &str| {
        let (host, port) = address.split_once(':')?;
        let host = Ipv4Addr::from(u32::from_str_radix(host, 16).ok()?.to_ne_bytes());
        u16::from_str_radix(port, 16).ok().filter(|_| host.is_loopback())
    };
    let mut fields = line.split_ascii_whitespace();
    let ports = (port(fields.nth(1)?)?, port(fields.next()?)?);
    let inode: u64 = fields.nth(6)?.parse().ok()?;
    (inode != 0).then_some((ports, inode))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closed_connections_share_their_scans() {
        let mut openers = Openers::default();
        let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let accepted_at = Instant::now();
        assert!(openers.find(address(1), address(2), accepted_at).is_none());
        let last = openers.scans[0].began;
        assert!(openers.find(address(3), address(2), accepted_at).is_none());
        assert_eq!(openers.scans[0].began, last);
    }
}
