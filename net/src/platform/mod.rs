//! Everything that differs between operating systems. This module is for Ottla's own crates.
//!
//! Each function has a variant for Linux, and a portable one that needs only POSIX and that macOS uses. A
//! debug build for Linux has both, and [`PORTABLE_VARIABLE`] selects the portable one, so that it can be
//! tested there.
//!
//! Syncs need no variant: on macOS, the standard library's `sync_data` and `sync_all` use `F_FULLFSYNC`. A
//! direct call of fsync(2) would leave the data in the drive's cache there.

// This module is below `Env`.
#![allow(clippy::disallowed_methods)]

#[cfg(target_os = "linux")]
mod linux;
mod portable;

use std::{
    fs::File,
    io::{self, IoSlice},
    net::TcpStream,
    os::unix::net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use ottla_base::types::Uuid;
use rustix::process::Signal;

/// The environment variable that makes a debug build for Linux use the portable variant.
pub const PORTABLE_VARIABLE: &str = "TEST_PORTABLE_PLATFORM";

/// Whether the portable variant is in use.
pub fn is_portable() -> bool {
    static IS_REQUESTED: std::sync::LazyLock<bool> =
        std::sync::LazyLock::new(|| std::env::var_os(PORTABLE_VARIABLE).is_some());
    !cfg!(target_os = "linux") || cfg!(debug_assertions) && *IS_REQUESTED
}

/// The kinds of file system that Ottla treats differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileSystem {
    /// ext4 or XFS. On others, such as FUSE, syncfs(2) may return before the device has the changes.
    Ext4OrXfs,
    /// tmpfs.
    Memory,
    /// A container's own layer.
    Overlay,
    /// NFS or SMB.
    Network,
    /// Any other, or an unknown one.
    Other,
}

/// Defines functions that call the function of the same name in the variant that is in use.
macro_rules! dispatch {
    ($($(#[$doc:meta])* $vis:vis fn $name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {$(
        $(#[$doc])*
        #[inline]
        $vis fn $name($($argument: $type),*) $(-> $result)? {
            #[cfg(target_os = "linux")]
            if !is_portable() {
                return linux::$name($($argument),*);
            }
            portable::$name($($argument),*)
        }
    )*};
}

dispatch! {
    /// Allocates disk space for a range, and extends the file to its end.
    pub(crate) fn allocate(file: &File, at: u64, len: u64) -> io::Result<()>;
    /// Allocates disk space for the first `len` bytes, and leaves the file's length as it is.
    pub(crate) fn preallocate(file: &File, len: u64) -> io::Result<()>;
    /// Starts to read a range into the page cache.
    pub(crate) fn prefetch(file: &File, at: u64, len: u64);
    /// Starts to write a range to the device. The next sync reports any error.
    pub(crate) fn start_writeback(file: &File, at: u64, len: u64);
    /// Drops the file's clean pages from the page cache.
    pub(crate) fn drop_clean_pages(file: &File);
    /// Reads from the page cache only.
    pub(crate) fn read_cached(file: &File, at: u64, buf: &mut [u8]) -> io::Result<usize>;
    /// Opens a file below `dir` for reading, if the kernel has cached its name. Allocates nothing.
    pub(crate) fn open_cached(dir: &File, path: &str) -> io::Result<File>;
    /// Syncs the whole file system without opening a file.
    pub(crate) fn sync_file_system(dir: &File) -> io::Result<()>;
    /// Whether that fails if an earlier write has.
    pub(crate) fn reports_sync_errors() -> bool;
    /// Identifies the mount of a device, which changes when its page cache is lost.
    pub(crate) fn mount_id(device: u64) -> Option<u64>;
    /// The kind of the file system that has `path`.
    pub fn file_system(path: &Path) -> io::Result<FileSystem>;

    /// Sends a part of a file without copying it. `None` if the caller has to read it into memory.
    pub fn send_file(socket: &TcpStream, file: &File, at: u64, len: usize) -> io::Result<Option<usize>>;
    /// Sends from memory. With `has_more`, the kernel may wait for the next call to fill a packet.
    pub fn send(socket: &TcpStream, slices: &[IoSlice<'_>], has_more: bool) -> io::Result<usize>;
    /// Closes the connection if sent data stays unacknowledged for this long.
    pub(crate) fn set_send_timeout(socket: &TcpStream, timeout: Duration) -> io::Result<()>;
    /// Allows the kernel to report the socket as readable only when this many bytes have arrived.
    pub(crate) fn set_low_water(socket: &TcpStream, bytes: usize);
    /// Whether a bound socket that does not listen keeps its port reserved and refuses connections, while
    /// `SO_REUSEADDR` lets it or another socket listen there later.
    pub fn can_reserve_ports() -> bool;
    /// The address of a Unix socket that has no file.
    pub fn abstract_address(name: &str) -> io::Result<SocketAddr>;

    /// Identifies this boot of the machine.
    pub(crate) fn boot_id() -> Option<Uuid>;
    /// The resident memory of this process.
    pub(crate) fn resident_bytes() -> u64;
    /// The bytes that this process has read from storage devices, and written to them.
    pub(crate) fn storage_bytes() -> (u64, u64);
    /// The directory that lists this process's file descriptors.
    pub(crate) fn descriptors_dir() -> &'static str;
    /// Lowers the priority of the calling thread. A busy core leaves it a tenth of a processor.
    pub(crate) fn lower_thread_priority();
    /// The path with which this program starts another instance of itself.
    pub fn own_program() -> PathBuf;
    /// Names this process for `top`.
    pub fn name_process(name: &str);
    /// Limits the heap and the stacks, and makes this process the first to be killed for lack of memory.
    pub fn limit_memory(bytes: u64) -> io::Result<()>;
    /// Has this process receive `signal` when its parent ends. The caller checks whether it has ended
    /// already.
    pub fn signal_at_parent_death(signal: Signal);
}

/// Whether this process was started to ignore SIGHUP, as by `nohup`.
#[allow(unsafe_code)]
pub fn ignores_hangup() -> bool {
    // SAFETY: zeros are a valid `sigaction`. Without a new action, the call only writes the current one
    // there.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGHUP, std::ptr::null(), &raw mut action) == 0
            && action.sa_sigaction == libc::SIG_IGN
    }
}
