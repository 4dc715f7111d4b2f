//! Contract tests for disks and networks.
//!
//! The durability contract of [`super::disk`] is one suite that runs on every disk: the in-memory one, the
//! simulated one, and real file systems under real power cuts. Whatever production relies on must hold on all
//! of them, and the outcomes that the simulator allows must include those of the real ones.
//!
//! The network tests cover the low-water mark of a receiver, and connections that are refused or closed.

use std::{io, time::Duration};

use bytes::{Bytes, BytesMut};

use super::{
    Chunk, Env, Incoming, Listener, Network, OutQueue, Stream,
    disk::{Disk, File, OpenMode, read_file, replace_file},
    until,
};

/// The failure that happens between writing to the disk and verifying it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The process crashed.
    Process,
    /// The machine lost power.
    Power,
}

/// Writes to an empty disk, calls `strike` to cause the failure, and verifies what is left. `strike` receives
/// the last handle of the disk and returns a new one.
///
/// # Panics
/// The disk breaks the contract, or an operation fails.
pub async fn check<D: Disk>(disk: D, loss: Loss, strike: impl AsyncFnOnce(D) -> D) {
    prepare(&disk).await;
    let disk = strike(disk).await;
    verify(&disk, loss);
}

/// Attempts invalid operations on an empty disk. Every disk must reject them with the same kind of error, and
/// change nothing.
///
/// # Panics
/// The disk breaks the contract.
pub async fn check_refusals<D: Disk>(disk: D) {
    use io::ErrorKind::{InvalidFilename, IsADirectory, NotADirectory, NotFound};
    let refuses = |what: &str, refused: io::Result<()>, kind: io::ErrorKind| {
        assert_eq!(refused.map_err(|e| e.kind()), Err(kind), "{what}");
    };
    let open = |path: &str, mode: OpenMode| disk.open(path, mode).map(drop);
    make_dir(&disk, "dir").await;
    make_file(&disk, "dir/f", bytes(b'a', 700)).await;
    make_dir(&disk, "other").await;
    make_file(&disk, "other/g", bytes(b'b', 700)).await;

    refuses("a file is made in a directory that is missing", open("missing/f", OpenMode::Create), NotFound);
    refuses("a directory is made in one that is missing", disk.create_dir("missing/dir"), NotFound);
    refuses("a file moves to a directory that is missing", disk.rename("dir/f", "missing/f"), NotFound);
    refuses("a missing path is renamed", disk.rename("missing", "found"), NotFound);
    refuses("a missing path is removed", disk.remove("missing"), NotFound);
    refuses("a directory that is missing is listed", disk.list("missing").map(drop), NotFound);

    refuses("a file is listed", disk.list("dir/f").map(drop), NotADirectory);
    refuses("a directory is opened as a file", open("dir", OpenMode::Existing), IsADirectory);
    refuses("a file takes the place of a directory", disk.rename("dir/f", "other"), IsADirectory);
    refuses("a directory takes the place of a file", disk.rename("other", "dir/f"), NotADirectory);
    // ext4 and xfs return different errors here (rename(2): ENOTEMPTY or EEXIST).
    assert!(disk.rename("dir", "other").is_err(), "a directory replaces a non-empty one");

    // NAME_MAX of Linux counts bytes (limits.h(0p)).
    let (longest, too_long) = ("n".repeat(255), "n".repeat(256));
    refuses("a name has 256 bytes", open(&too_long, OpenMode::Create), InvalidFilename);
    refuses("a name of 256 bytes is opened", open(&too_long, OpenMode::Existing), InvalidFilename);
    refuses("a directory's name has 256 bytes", disk.create_dir(&too_long), InvalidFilename);
    refuses("a new name has 256 bytes", disk.rename("dir", &too_long), InvalidFilename);
    disk.rename("dir", &longest).expect("a name may have 255 bytes");
    disk.rename(&longest, "dir").expect(MUST_SUCCEED);

    let whole = |path: &str, contents: &[u8]| {
        let found = read_file(&disk, path).expect(MUST_SUCCEED);
        assert!(found.as_deref() == Some(contents), "{path} was changed by a rejected operation");
    };
    whole("dir/f", &[b'a'; 700]);
    whole("other/g", &[b'b'; 700]);

    // An open file can still be used after it is unlinked (unlink(2)).
    let file = disk.open("dir/f", OpenMode::Existing).expect(MUST_SUCCEED);
    disk.remove("dir").expect(MUST_SUCCEED);
    disk.submit(&file, 700, &mut vec![bytes(b'c', 1)]).await.expect(MUST_SUCCEED);
    disk.sync(std::slice::from_ref(&file), &[]).await.expect(MUST_SUCCEED);
    let mut last = [0; 2];
    assert_eq!(
        (file.read_at(699, &mut last).expect(MUST_SUCCEED), last),
        (2, *b"ac"),
        "an unlinked file stays usable while it is open"
    );
    disk.sync(&[], &["dir"]).await.expect("syncing a removed directory succeeds");

    refuses("a missing path is passed to remove_beside", disk.remove_beside("missing").await, NotFound);
    for path in ["other/g", "other"] {
        disk.remove_beside(path).await.expect(MUST_SUCCEED);
        assert!(disk.open(path, OpenMode::Existing).is_err(), "{path} is removed, and still there");
    }
}

/// Locks a disk, and checks that a second lock fails and that the lock is an ordinary file.
///
/// # Panics
/// The disk breaks the contract, or an operation fails.
pub fn check_lock<D: Disk>(disk: &D) {
    disk.lock(".lock").expect(MUST_SUCCEED);
    let again = disk.lock(".lock").map_err(|e| e.kind());
    assert_eq!(again, Err(io::ErrorKind::WouldBlock), "a directory is locked twice");
    assert_eq!(disk.list("").expect(MUST_SUCCEED), [".lock"], "a lock is a file");
}

/// Checks the low-water mark on a loopback connection. A receiver that waits for many bytes gets nothing
/// until they have all arrived. It gets the available bytes once it lowers the mark, or when the stream ends.
///
/// # Panics
/// The network breaks the contract, or an operation fails.
pub async fn check_stream<E: Env>(env: &E, host: &str) {
    let finished = until(env.sleep(Duration::from_secs(30)), verify_stream(env.network(), host)).await;
    finished.expect("a receiver is woken once its bytes have arrived");
}

async fn verify_stream<N: Network>(network: &N, host: &str) {
    let (there, here) = connected(network, host).await;
    let (other_there, other_here) = connected(network, host).await;
    // Once the other connection has delivered a byte, the bytes that were sent to `here` earlier have arrived
    // too.
    let is_silent = async || {
        send(&other_there, 1).await;
        receive(&other_here, 1, |_| 1).await;
        until(std::future::ready(()), here.recv(&mut BytesMut::with_capacity(1), 1)).await.is_none()
    };
    send(&there, 100_000).await;
    receive(&here, 100_000, |left| left).await;
    here.set_low_water(100_000);
    send(&there, 30_000).await;
    assert!(is_silent().await, "30,000 bytes wake a receiver that waits for 100,000");
    send(&there, 70_000).await;
    receive(&here, 100_000, |left| left).await;
    here.set_low_water(100_000);
    send(&there, 40_000).await;
    assert!(is_silent().await, "40,000 bytes wake a receiver that waits for 100,000");
    receive(&here, 40_000, |_| 1).await;
    here.set_low_water(100_000);
    send(&there, 10).await;
    drop(there);
    let mut rest = BytesMut::with_capacity(100);
    while 0 < here.recv(&mut rest, 100).await.expect(MUST_SUCCEED) {}
    assert_eq!(rest.len(), 10, "the last bytes before the end");
}

/// Checks what a client observes when its peer does not read, closes its listener, or is not listening.
///
/// # Panics
/// The network breaks the contract, or an operation fails.
pub async fn check_connections<E: Env>(env: &E, host: &str) {
    let finished = until(env.sleep(Duration::from_secs(30)), verify_connections(env, host)).await;
    finished.expect("a client notices that its peer is gone");
}

async fn verify_connections<E: Env>(env: &E, host: &str) {
    let network = env.network();
    let kind = |error: io::Error| error.kind();
    let mut listener = network.listen(&format!("{host}:0")).await.expect(MUST_SUCCEED);
    let address = format!("{host}:{}", listener.port());
    let taken = network.listen(&address).await.map(drop).map_err(kind);
    assert_eq!(taken, Err(io::ErrorKind::AddrInUse), "two listeners have one port");

    // The receiver does not read, so the sender blocks. After the send is cancelled, its queue holds exactly
    // the bytes that the receiver will not get.
    let there = network.connect(&address).await.expect(MUST_SUCCEED);
    let here = listener.accept().await.expect(MUST_SUCCEED).open().expect(MUST_SUCCEED);
    let mut queue = OutQueue::default();
    let all = 64 * 1024 * 1024;
    queue.push(Chunk::Bytes(bytes(b'x', all)));
    let sent = until(env.sleep(Duration::from_millis(200)), there.send(&mut queue)).await;
    assert!(sent.is_none(), "{all} bytes are sent, and nobody reads them");
    let gone = all - queue.bytes() as usize;
    drop(there);
    let (mut buf, mut received) = (BytesMut::new(), 0);
    loop {
        buf.clear();
        buf.reserve(1024 * 1024);
        match here.recv(&mut buf, 1024 * 1024).await.expect(MUST_SUCCEED) {
            0 => break,
            count => received += count,
        }
    }
    assert_eq!(received, gone, "bytes that were sent before the end");

    // The listener closes before accepting, and the client must notice (tcp(7): the kernel resets the
    // connection).
    let there = network.connect(&address).await.expect(MUST_SUCCEED);
    drop(listener);
    let result = there.recv(&mut BytesMut::with_capacity(1), 1).await;
    assert!(!matches!(result, Ok(1..)), "bytes arrived on a connection that was never accepted");
    let refused = network.connect(&address).await.map(drop).map_err(kind);
    assert_eq!(refused, Err(io::ErrorKind::ConnectionRefused), "nobody listens");
}

/// Opens a connection and returns both ends.
async fn connected<N: Network>(network: &N, host: &str) -> (N::Stream, N::Stream) {
    let mut listener = network.listen(&format!("{host}:0")).await.expect(MUST_SUCCEED);
    let there = network.connect(&format!("{host}:{}", listener.port())).await.expect(MUST_SUCCEED);
    let here = listener.accept().await.expect(MUST_SUCCEED).open().expect(MUST_SUCCEED);
    (there, here)
}

async fn send<S: Stream>(stream: &S, count: usize) {
    let mut queue = OutQueue::default();
    queue.push(Chunk::Bytes(bytes(b'x', count)));
    stream.send(&mut queue).await.expect(MUST_SUCCEED);
}

/// Receives exactly `count` bytes. The buffer has space for one more, so that surplus bytes are detected.
async fn receive(stream: &impl Stream, count: usize, low_water: impl Fn(usize) -> usize) {
    let mut left = count;
    while 0 < left {
        stream.set_low_water(low_water(left));
        let capacity = left + 1;
        let taken = stream.recv(&mut BytesMut::with_capacity(capacity), capacity).await.expect(MUST_SUCCEED);
        assert!(0 < taken && taken <= left, "received {taken} bytes with {left} of {count} remaining");
        left -= taken;
    }
}

const MUST_SUCCEED: &str = "the operation is valid";

fn bytes(letter: u8, count: usize) -> Bytes {
    vec![letter; count].into()
}

async fn make_dir<D: Disk>(disk: &D, dir: &str) {
    disk.create_dir(dir).expect(MUST_SUCCEED);
    disk.sync(&[], &[""]).await.expect(MUST_SUCCEED);
}

/// Creates a file whose contents and name are durable.
async fn make_file<D: Disk>(disk: &D, path: &str, contents: Bytes) -> D::File {
    let file = disk.open(path, OpenMode::Create).expect(MUST_SUCCEED);
    disk.submit(&file, 0, &mut vec![contents]).await.expect(MUST_SUCCEED);
    disk.sync(std::slice::from_ref(&file), &[super::disk::parent(path)]).await.expect(MUST_SUCCEED);
    file
}

async fn prepare<D: Disk>(disk: &D) {
    make_dir(disk, "synced").await;
    let file = disk.open("synced/f", OpenMode::Create).expect(MUST_SUCCEED);
    let slices = || vec![bytes(b'a', 600), bytes(b'b', 1), bytes(b'c', 10_000)];
    disk.submit(&file, 0, &mut slices()).await.expect(MUST_SUCCEED);
    disk.sync(std::slice::from_ref(&file), &["synced"]).await.expect(MUST_SUCCEED);

    make_dir(disk, "entry").await;
    let file = disk.open("entry/f", OpenMode::Create).expect(MUST_SUCCEED);
    disk.submit(&file, 0, &mut vec![bytes(b'a', 5_000)]).await.expect(MUST_SUCCEED);
    disk.sync(&[file], &[]).await.expect(MUST_SUCCEED);

    make_dir(disk, "overwritten").await;
    let file = make_file(disk, "overwritten/f", bytes(b'a', 8_192)).await;
    disk.submit(&file, 1_000, &mut vec![bytes(b'b', 2_000)]).await.expect(MUST_SUCCEED);
    disk.submit(&file, 8_192, &mut vec![bytes(b'b', 4_096)]).await.expect(MUST_SUCCEED);

    make_dir(disk, "replaced").await;
    replace_file(disk, "replaced/f", bytes(b'a', 3_000)).await.expect(MUST_SUCCEED);
    replace_file(disk, "replaced/f", bytes(b'b', 2_000)).await.expect(MUST_SUCCEED);

    make_dir(disk, "renamed").await;
    make_file(disk, "renamed/old", bytes(b'a', 700)).await;
    disk.rename("renamed/old", "renamed/new").expect(MUST_SUCCEED);

    make_dir(disk, "moved").await;
    make_file(disk, "moved/old", bytes(b'a', 700)).await;
    disk.rename("moved/old", "moved/new").expect(MUST_SUCCEED);
    disk.sync(&[], &["moved"]).await.expect(MUST_SUCCEED);

    make_dir(disk, "removed").await;
    make_file(disk, "removed/f", bytes(b'a', 700)).await;
    make_file(disk, "removed/g", bytes(b'a', 700)).await;
    disk.remove("removed/f").expect(MUST_SUCCEED);
    disk.sync(&[], &["removed"]).await.expect(MUST_SUCCEED);
    disk.remove("removed/g").expect(MUST_SUCCEED);

    make_dir(disk, "cut").await;
    let file = make_file(disk, "cut/f", bytes(b'a', 8_192)).await;
    file.set_len(5_000).expect(MUST_SUCCEED);
    disk.sync(std::slice::from_ref(&file), &[]).await.expect(MUST_SUCCEED);
    file.set_len(6_000).expect(MUST_SUCCEED);
    disk.sync(&[file], &[]).await.expect(MUST_SUCCEED);

    // A sync covers every write submitted before it, awaited or not, and syncs complete in order.
    make_dir(disk, "pipelined").await;
    let file = disk.open("pipelined/f", OpenMode::Create).expect(MUST_SUCCEED);
    drop(disk.submit(&file, 0, &mut vec![bytes(b'a', 4_000)]));
    let first = disk.sync(std::slice::from_ref(&file), &["pipelined"]);
    drop(disk.submit(&file, 4_000, &mut vec![bytes(b'b', 4_000)]));
    let second = disk.sync(std::slice::from_ref(&file), &[]);
    second.await.expect(MUST_SUCCEED);
    drop(first);

    disk.create_dir("made").expect(MUST_SUCCEED);
    make_file(disk, "made/f", bytes(b'a', 700)).await;
}

fn verify<D: Disk>(disk: &D, loss: Loss) {
    let read = |path: &str| read_file(disk, path).expect("a file that is there can be read");
    let power = loss == Loss::Power;
    let is = |path: &str, contents: &[u8]| {
        let found = read(path).unwrap_or_else(|| panic!("{path} was synced, and is gone"));
        assert!(found == contents, "{path} was synced, and has changed");
    };
    let is_or_gone = |path: &str, contents: &[u8]| {
        let found = read(path);
        assert!(found.as_deref().is_none_or(|found| found == contents), "{path} has changed");
        assert!(power || found.is_some(), "{path} is gone without a power loss");
        found.is_some()
    };

    is("synced/f", &[&[b'a'; 600][..], b"b", &[b'c'; 10_000]].concat());
    is_or_gone("entry/f", &[b'a'; 5_000]);

    let found = read("overwritten/f").expect("it was synced");
    assert!(8_192 <= found.len(), "the synced part of a file was cut off");
    assert!(power || found.len() == 12_288, "a completed write is gone without a power loss");
    for (at, byte) in found.iter().enumerate() {
        let legal: &[u8] = match at {
            1_000..3_000 if power => b"ab",
            0..1_000 | 3_000..8_192 => b"a",
            8_192.. if power => b"b\0",
            _ => b"b",
        };
        assert!(legal.contains(byte), "byte {at} is {byte}, of {} bytes", found.len());
    }

    is("replaced/f", &[b'b'; 2_000]);

    let (old, new) = (read("renamed/old"), read("renamed/new"));
    assert!(power || old.is_none(), "a rename is undone without a power loss");
    let both = [old, new];
    assert_eq!(both.iter().flatten().count(), 1, "a rename is neither done nor undone");
    assert!(both.iter().flatten().all(|found| found[..] == [b'a'; 700]), "a rename changed the contents");

    is("moved/new", &[b'a'; 700]);
    assert_eq!(read("moved/old"), None, "a durable rename left its old name");
    assert_eq!(read("removed/f"), None, "a durable removal is undone");
    if power {
        is_or_gone("removed/g", &[b'a'; 700]);
    } else {
        assert_eq!(read("removed/g"), None, "a removal is undone without a power loss");
    }
    is("cut/f", &[&[b'a'; 5_000][..], &[0; 1_000]].concat());
    is("pipelined/f", &[[b'a'; 4_000], [b'b'; 4_000]].concat());
    is_or_gone("made/f", &[b'a'; 700]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::env::{mem::MemDisk, ready};

    #[test]
    fn the_disk_in_memory_keeps_the_contract() {
        let mut refused = Box::pin(check_refusals(MemDisk::default()));
        assert_eq!(ready(&mut refused), Some(()), "the in-memory disk never blocks");
        for loss in [Loss::Process, Loss::Power] {
            let strike = async |disk: MemDisk| match loss {
                Loss::Process => disk,
                Loss::Power => disk.after_power_loss(),
            };
            let mut checked = Box::pin(check(MemDisk::default(), loss, strike));
            assert_eq!(ready(&mut checked), Some(()), "the in-memory disk never blocks");
        }
    }
}
