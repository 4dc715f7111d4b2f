//! The variant that needs only POSIX, but for `sync_file_system`. The parent module describes each function.
//!
//! Hints to the kernel do nothing here. The callers of an unsupported function have a slower way, which they
//! also take on a Linux file system that lacks the feature.

use std::{
    fs::File,
    io::{self, ErrorKind::Unsupported, IoSlice, Write},
    net::TcpStream,
    os::unix::net::SocketAddr,
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use ottla_base::types::Uuid;
use rustix::process::{Signal, getpid, getppid, kill_process};

use super::FileSystem;

const PARENT_POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn allocate(_: &File, _: u64, _: u64) -> io::Result<()> {
    Err(Unsupported.into())
}

pub(super) fn preallocate(_: &File, _: u64) -> io::Result<()> {
    Err(Unsupported.into())
}

pub(super) fn prefetch(_: &File, _: u64, _: u64) {}

pub(super) fn start_writeback(_: &File, _: u64, _: u64) {}

pub(super) fn drop_clean_pages(_: &File) {}

pub(super) fn read_cached(_: &File, _: u64, _: &mut [u8]) -> io::Result<usize> {
    Err(Unsupported.into())
}

pub(super) fn open_cached(_: &File, _: &str) -> io::Result<File> {
    Err(Unsupported.into())
}

pub(super) fn reports_sync_errors() -> bool {
    false
}

#[cfg(target_vendor = "apple")]
#[allow(unsafe_code)]
pub(super) fn sync_file_system(dir: &File) -> io::Result<()> {
    use std::{ffi::c_int, os::fd::AsRawFd};
    const SYNC_VOLUME_FULLSYNC: c_int = 1;
    const SYNC_VOLUME_WAIT: c_int = 2;
    // SAFETY: this is the declaration in unistd.h, and the function takes no pointer.
    unsafe extern "C" {
        safe fn fsync_volume_np(fd: c_int, flags: c_int) -> c_int;
    }
    match fsync_volume_np(dir.as_raw_fd(), SYNC_VOLUME_FULLSYNC | SYNC_VOLUME_WAIT) {
        0 => Ok(()),
        -1 => Err(io::Error::last_os_error()),
        code => Err(io::Error::from_raw_os_error(code)),
    }
}

/// POSIX has no such call: its sync(2) need not wait.
#[cfg(target_os = "linux")]
pub(super) use super::linux::sync_file_system;

pub(super) fn mount_id(_: u64) -> Option<u64> {
    None
}

pub(super) fn file_system(_: &Path) -> io::Result<FileSystem> {
    Ok(FileSystem::Other)
}

pub(super) fn send_file(_: &TcpStream, _: &File, _: u64, _: usize) -> io::Result<Option<usize>> {
    Ok(None)
}

/// Raises no SIGPIPE: Rust programs ignore it, and on macOS mio and socket2 also set `SO_NOSIGPIPE`.
pub(super) fn send(mut socket: &TcpStream, slices: &[IoSlice<'_>], _: bool) -> io::Result<usize> {
    socket.write_vectored(slices)
}

pub(super) fn set_send_timeout(_: &TcpStream, _: Duration) -> io::Result<()> {
    Ok(())
}

pub(super) fn set_low_water(_: &TcpStream, _: usize) {}

pub(super) fn can_reserve_ports() -> bool {
    false
}

pub(super) fn abstract_address(_: &str) -> io::Result<SocketAddr> {
    Err(Unsupported.into())
}

/// Without an id, a node treats every crash as a power loss.
pub(super) fn boot_id() -> Option<Uuid> {
    None
}

/// POSIX has only the peak.
#[allow(unsafe_code)]
pub(super) fn resident_bytes() -> u64 {
    // SAFETY: zeros are a valid `rusage`, and the call writes only there.
    let usage = unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_SELF, &raw mut usage);
        usage
    };
    usage.ru_maxrss as u64 * if cfg!(target_vendor = "apple") { 1 } else { 1024 }
}

pub(super) fn storage_bytes() -> (u64, u64) {
    (0, 0)
}

pub(super) fn descriptors_dir() -> &'static str {
    "/dev/fd"
}

/// nice(2) would slow the whole process down.
pub(super) fn lower_thread_priority() {}

pub(super) fn own_program() -> PathBuf {
    std::env::current_exe().unwrap_or_else(|_| "ottla".into())
}

pub(super) fn name_process(_: &str) {}

/// macOS refuses an `RLIMIT_DATA` below the address space that every process has reserved.
pub(super) fn limit_memory(_: u64) -> io::Result<()> {
    Ok(())
}

/// This also ends a stopped process that leads its own group: the kernel sends SIGHUP and SIGCONT to a group
/// that is orphaned.
pub(super) fn signal_at_parent_death(signal: Signal) {
    let parent = getppid();
    let _ = thread::Builder::new().name("ottla-parent".into()).spawn(move || {
        while getppid() == parent {
            thread::sleep(PARENT_POLL_INTERVAL);
        }
        kill_process(getpid(), signal)
    });
}
