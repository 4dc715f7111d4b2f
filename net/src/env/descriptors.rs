//! Descriptors kept back, so that a flood of connections never stops a log from being written.

use std::{
    fs, io,
    os::fd::OwnedFd,
    sync::{Arc, Mutex, MutexGuard},
};

use ottla_base::limits::{DESCRIPTORS_OF_NODES, DESCRIPTORS_RESERVED};
use rustix::process::{Resource, getrlimit};

/// Open descriptors that stand for ones to come. Files take from them when the process has no other left, and connections
/// between nodes take a part; those of clients stay only while all of them are there.
#[derive(Clone, Debug)]
pub(super) struct Reserve(Arc<Mutex<Held>>);

#[derive(Debug)]
struct Held {
    descriptors: Vec<OwnedFd>,
    wanted: usize,
    /// How many of them nodes may take.
    for_nodes: usize,
}

/// Whether the process, or the machine, has no descriptor left.
pub(super) fn is_exhausted(e: &io::Error) -> bool {
    [rustix::io::Errno::MFILE, rustix::io::Errno::NFILE]
        .iter()
        .any(|x| e.raw_os_error() == Some(x.raw_os_error()))
}

/// The other end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Peer {
    /// A node gets all that is kept for nodes.
    Node,
    /// Brokers may share a listener with clients. Those who come there get half: the rest is enough for the quorum.
    Unknown,
    /// Probes and scrapes get an eighth more.
    Operator,
}

impl Held {
    /// How many descriptors such peers leave in the reserve.
    fn left_by(&self, peer: Peer) -> usize {
        self.wanted
            - match peer {
                Peer::Node => self.for_nodes,
                Peer::Operator => self.for_nodes * 5 / 8,
                Peer::Unknown => self.for_nodes / 2,
            }
    }

    /// Fills the reserve up; says whether it is full.
    #[inline]
    fn fill(&mut self) -> bool {
        while self.descriptors.len() < self.wanted {
            // Further names of one open file: they take no memory but their place in the table.
            let next = match self.descriptors.first() {
                Some(first) => first.try_clone(),
                None => fs::File::open("/dev/null").map(OwnedFd::from),
            };
            match next {
                Ok(next) => self.descriptors.push(next),
                Err(_) => return false,
            }
        }
        self.descriptors.truncate(self.wanted);
        true
    }
}

impl Reserve {
    pub(super) fn new() -> Reserve {
        let reserve = Reserve::none();
        reserve.keep(0);
        reserve
    }

    /// Keeps none back: for a program whose only files are connections.
    pub(super) fn none() -> Reserve {
        Reserve(Arc::new(Mutex::new(Held { descriptors: Vec::new(), wanted: 0, for_nodes: 0 })))
    }

    fn held(&self) -> MutexGuard<'_, Held> {
        self.0.lock().expect("no thread panics with the lock")
    }

    /// Keeps descriptors for so many files, beside those that any process needs; no more than half of what the process
    /// may have. Says whether that is enough.
    pub(super) fn keep(&self, files: usize) -> bool {
        let limit = getrlimit(Resource::Nofile).current.map_or(usize::MAX, |limit| limit as usize);
        let wanted = files.saturating_add(DESCRIPTORS_RESERVED + DESCRIPTORS_OF_NODES);
        let mut held = self.held();
        held.wanted = wanted.min(limit / 2);
        held.for_nodes = DESCRIPTORS_OF_NODES.min(held.wanted / 4);
        held.fill();
        wanted <= limit / 2
    }

    /// Fills the reserve up; says whether it is full.
    pub(super) fn is_full(&self) -> bool {
        self.held().fill()
    }

    /// Fills the reserve up; says whether the part is there that such a peer leaves alone.
    pub(super) fn has_room_for(&self, peer: Peer) -> bool {
        let mut held = self.held();
        held.fill() || held.left_by(peer) <= held.descriptors.len()
    }

    /// Gives a descriptor up for a connection with such a peer, if there is one for that.
    pub(super) fn take_for(&self, peer: Peer) -> bool {
        let mut held = self.held();
        held.left_by(peer) < held.descriptors.len() && held.descriptors.pop().is_some()
    }

    /// Gives a descriptor up.
    pub(super) fn take(&self) {
        drop(self.held().descriptors.pop());
    }

    /// Opens a file; gives up descriptors of the reserve for it where the process has no other. One that was given up
    /// may be taken by another thread that opens a file at the same time: then the next one is.
    pub(super) fn open(&self, open: impl Fn() -> io::Result<fs::File>) -> io::Result<fs::File> {
        loop {
            match open() {
                Err(e) if is_exhausted(&e) && self.held().descriptors.pop().is_none() => return Err(e),
                Err(e) if is_exhausted(&e) => {}
                result => return result,
            }
        }
    }
}
