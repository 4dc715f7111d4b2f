//! Free ports. They lie below the range that the kernel hands out, where a connection could take one before its node does.
//! The tests of one program run in parallel, so no port is returned twice in a short time.

use std::{
    net::TcpListener,
    sync::atomic::{AtomicU32, Ordering},
};

fn is_free(port: u16) -> bool {
    TcpListener::bind(("127.0.0.1", port)).is_ok()
}

/// The numbers below `count`, each once. Every program starts elsewhere.
fn candidates(next: &AtomicU32, count: u32) -> impl Iterator<Item = u16> {
    (0..count).map(move |_| ((std::process::id() * 37 + next.fetch_add(1, Ordering::Relaxed)) % count) as u16)
}

/// Returns a free port.
pub fn port() -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    candidates(&NEXT, 6_000).map(|n| 26_000 + n).find(|port| is_free(*port)).expect("a port is free")
}

/// Returns the first of ten neighbouring free ports. The ports 10,000 above them, which `ottla cluster` gives to its
/// controllers, are free too.
pub fn neighbouring_ports() -> u16 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let are_free = |first: &u16| (*first..first + 10).all(|port| is_free(port) && is_free(port + 10_000));
    candidates(&NEXT, 200).map(|n| 14_000 + n * 10).find(are_free).expect("some ports are free")
}
