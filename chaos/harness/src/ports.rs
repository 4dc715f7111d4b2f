//! Free ports. They lie below the range that the kernel hands out, where a connection could take one before its node does.
//!
//! A port looks free until its node has started, and again while that node is down. So a process reserves the ports that it
//! hands out, and returns none twice in a short time.

use std::{collections::VecDeque, net::TcpListener, ops::Range, sync::Mutex};

/// Ports are reserved in blocks of this size, by listening on the last port of the block.
const BLOCK_SIZE: u16 = 100;

/// The blocks of a range of ports that this process has reserved.
struct Reservations {
    range: Range<u16>,
    /// One listener for each block, the oldest first.
    blocks: VecDeque<TcpListener>,
    /// The ports of the newest block that have not been handed out.
    unused: Range<u16>,
}

impl Reservations {
    const fn new(range: Range<u16>) -> Reservations {
        Reservations { range, blocks: VecDeque::new(), unused: 0..0 }
    }

    /// Returns the first of `count` consecutive ports that are all usable.
    fn take(&mut self, count: u16, is_usable: impl Fn(u16) -> bool) -> u16 {
        for _ in self.range.clone() {
            if self.unused.len() < usize::from(count) {
                self.reserve_block();
            }
            let first = self.unused.start;
            self.unused.start += count;
            if (first..first + count).all(&is_usable) {
                return first;
            }
        }
        panic!("no port in {:?} is free", self.range);
    }

    fn reserve_block(&mut self) {
        let mut starts: Vec<u16> = self.range.clone().step_by(usize::from(BLOCK_SIZE)).collect();
        // A long test program leaves half of the range to others.
        if self.blocks.len() >= starts.len() / 2 {
            self.blocks.pop_front();
        }
        let next = starts.partition_point(|start| *start < self.unused.end);
        starts.rotate_left(next);
        for start in starts {
            let last = start + BLOCK_SIZE - 1;
            if let Ok(listener) = TcpListener::bind(("127.0.0.1", last)) {
                self.blocks.push_back(listener);
                self.unused = start..last;
                return;
            }
        }
        panic!("other test programs have reserved all ports in {:?}", self.range);
    }
}

fn is_free(port: u16) -> bool {
    TcpListener::bind(("127.0.0.1", port)).is_ok()
}

/// Returns a free port.
pub fn port() -> u16 {
    static PORTS: Mutex<Reservations> = Mutex::new(Reservations::new(26_000..32_000));
    PORTS.lock().expect("earlier calls found a port").take(1, is_free)
}

/// Returns the first of ten neighbouring free ports. The ports 10,000 above them, which `ottla cluster` gives to its
/// controllers, are free too.
pub fn neighbouring_ports() -> u16 {
    static PORTS: Mutex<Reservations> = Mutex::new(Reservations::new(14_000..16_000));
    PORTS.lock().expect("earlier calls found ports").take(10, |port| is_free(port) && is_free(port + 10_000))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::Reservations;

    #[test]
    fn two_programs_never_get_the_same_port() {
        let mut programs = [(); 2].map(|()| Reservations::new(26_000..32_000));
        let ports: BTreeSet<u16> = (0..500).map(|turn| programs[turn % 2].take(1, |_| true)).collect();
        assert_eq!(ports.len(), 500);
    }
}
