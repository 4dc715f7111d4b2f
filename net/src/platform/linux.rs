//! The variant for Linux. The parent module describes each function.

use std::{
    fs::{self, File},
    io::{self, IoSlice, IoSliceMut},
    net::TcpStream,
    num::NonZeroU64,
    os::{
        fd::AsRawFd,
        linux::net::SocketAddrExt,
        unix::{fs::MetadataExt, net::SocketAddr},
    },
    path::{Path, PathBuf},
    time::Duration,
};

use ottla_base::types::Uuid;
use rustix::{
    fs::{Advice, FallocateFlags, Mode, OFlags, ResolveFlags, fadvise, fallocate, major, minor},
    io::{Errno, ReadWriteFlags, retry_on_intr},
    net::{SendAncillaryBuffer, SendFlags},
    process::{Resource, Rlimit, Signal, getrlimit, setrlimit},
};
use socket2::SockRef;

use super::FileSystem;

pub(super) fn allocate(file: &File, at: u64, len: u64) -> io::Result<()> {
    Ok(retry_on_intr(|| fallocate(file, FallocateFlags::empty(), at, len))?)
}

pub(super) fn preallocate(file: &File, len: u64) -> io::Result<()> {
    Ok(retry_on_intr(|| fallocate(file, FallocateFlags::KEEP_SIZE, 0, len))?)
}

pub(super) fn prefetch(file: &File, at: u64, len: u64) {
    let _ = fadvise(file, at, NonZeroU64::new(len), Advice::WillNeed);
}

#[allow(unsafe_code)]
pub(super) fn start_writeback(file: &File, at: u64, len: u64) {
    if let (Ok(at), Ok(len @ 1..)) = (i64::try_from(at), i64::try_from(len)) {
        // SAFETY: the call takes no pointer, and the descriptor is open.
        unsafe { libc::sync_file_range(file.as_raw_fd(), at, len, libc::SYNC_FILE_RANGE_WRITE) };
    }
}

pub(super) fn drop_clean_pages(file: &File) {
    // A file system that refuses this has no storage besides the cache.
    let _ = fadvise(file, 0, None, Advice::DontNeed);
}

pub(super) fn read_cached(file: &File, at: u64, buf: &mut [u8]) -> io::Result<usize> {
    Ok(rustix::io::preadv2(file, &mut [IoSliceMut::new(buf)], at, ReadWriteFlags::NOWAIT)?)
}

/// Needs Linux 5.12.
pub(super) fn open_cached(dir: &File, path: &str) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOFOLLOW;
    Ok(rustix::fs::openat2(dir, path, flags, Mode::empty(), ResolveFlags::CACHED)?.into())
}

/// syncfs(2) does so since Linux 5.8.
pub(super) fn reports_sync_errors() -> bool {
    let system = rustix::system::uname();
    let release = system.release().to_string_lossy();
    let mut numbers = release.split(|c: char| !c.is_ascii_digit()).map(|number| number.parse::<u32>().ok());
    (numbers.next().flatten(), numbers.next().flatten()) >= (Some(5), Some(8))
}

pub(super) fn sync_file_system(dir: &File) -> io::Result<()> {
    Ok(rustix::fs::syncfs(dir)?)
}

/// The kernel creates a directory in `/sys/fs` for each mount, with a new inode. The mount ids of statx(2)
/// would not do, because each container and each systemd service gets new ones for the same page cache.
pub(super) fn mount_id(device: u64) -> Option<u64> {
    let link = fs::read_link(format!("/sys/dev/block/{}:{}", major(device), minor(device))).ok()?;
    let name = link.file_name()?;
    let of_kind = |kind| fs::metadata(Path::new(kind).join(name)).ok();
    ["/sys/fs/ext4", "/sys/fs/xfs"].into_iter().find_map(of_kind).map(|found| found.ino())
}

pub(super) fn file_system(path: &Path) -> io::Result<FileSystem> {
    // The magic numbers of statfs(2).
    Ok(match rustix::fs::statfs(path)?.f_type as u64 {
        0xef53 | 0x5846_5342 => FileSystem::Ext4OrXfs,
        0x0102_1994 => FileSystem::Memory,
        0x794c_7630 => FileSystem::Overlay,
        0x6969 | 0xff53_4d42 | 0xfe53_4d42 => FileSystem::Network,
        _ => FileSystem::Other,
    })
}

pub(super) fn send_file(
    socket: &TcpStream,
    file: &File,
    mut at: u64,
    len: usize,
) -> io::Result<Option<usize>> {
    match rustix::fs::sendfile(socket, file, Some(&mut at), len) {
        // Not every file system supports sendfile(2).
        Err(Errno::INVAL | Errno::NOSYS) => Ok(None),
        sent => Ok(Some(sent?)),
    }
}

pub(super) fn send(socket: &TcpStream, slices: &[IoSlice<'_>], has_more: bool) -> io::Result<usize> {
    let mut flags = SendFlags::NOSIGNAL;
    flags.set(SendFlags::MORE, has_more);
    Ok(rustix::net::sendmsg(socket, slices, &mut SendAncillaryBuffer::default(), flags)?)
}

pub(super) fn set_send_timeout(socket: &TcpStream, timeout: Duration) -> io::Result<()> {
    SockRef::from(socket).set_tcp_user_timeout(Some(timeout))
}

/// With `SO_RCVLOWAT`, a socket is also readable when its window is full or its stream has ended. Linux
/// checks the new value at once, and lets the receive buffer grow permanently to twice as much.
#[allow(unsafe_code)]
pub(super) fn set_low_water(socket: &TcpStream, bytes: usize) {
    let bytes = libc::c_int::try_from(bytes).unwrap_or(libc::c_int::MAX);
    let size = size_of_val(&bytes) as libc::socklen_t;
    // SAFETY: the value is an int that outlives the call, and the descriptor is open. Linux refuses no
    // positive number.
    unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_RCVLOWAT,
            (&raw const bytes).cast(),
            size,
        );
    }
}

pub(super) fn can_reserve_ports() -> bool {
    true
}

pub(super) fn abstract_address(name: &str) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(name)
}

pub(super) fn boot_id() -> Option<Uuid> {
    let text = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let number = u128::from_str_radix(&text.trim().replace('-', ""), 16).ok()?;
    Some(Uuid(number.to_be_bytes()))
}

pub(super) fn resident_bytes() -> u64 {
    let statm = fs::read_to_string("/proc/self/statm").unwrap_or_default();
    let pages: u64 = statm.split(' ').nth(1).and_then(|pages| pages.parse().ok()).unwrap_or(0);
    pages * rustix::param::page_size() as u64
}

pub(super) fn storage_bytes() -> (u64, u64) {
    let counters = fs::read_to_string("/proc/self/io").unwrap_or_default();
    let count = |name| counters.lines().find_map(|line| line.strip_prefix(name)?.parse().ok()).unwrap_or(0);
    (count("read_bytes: "), count("write_bytes: "))
}

pub(super) fn descriptors_dir() -> &'static str {
    "/proc/self/fd"
}

pub(super) fn lower_thread_priority() {
    // A sandbox may refuse the change.
    let _ = rustix::process::nice(10);
}

/// This path names the running program even after an upgrade has replaced its file.
pub(super) fn own_program() -> PathBuf {
    "/proc/self/exe".into()
}

pub(super) fn name_process(name: &str) {
    let _ = fs::write("/proc/self/comm", name);
}

pub(super) fn limit_memory(bytes: u64) -> io::Result<()> {
    let _ = fs::write("/proc/self/oom_score_adj", "1000");
    let bytes = getrlimit(Resource::Data).current.map_or(bytes, |inherited| inherited.min(bytes));
    Ok(setrlimit(Resource::Data, Rlimit { current: Some(bytes), maximum: Some(bytes) })?)
}

/// The signal comes when the thread that started this process ends.
pub(super) fn signal_at_parent_death(signal: Signal) {
    let _ = rustix::process::set_parent_process_death_signal(Some(signal));
}
