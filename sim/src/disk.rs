//! A disk that crashes as real ones do.
//!
//! Each file has two images: what the page cache shows, and what the medium has. A write changes the first,
//! a sync copies the sectors that changed to the second. A process crash keeps the first. Power loss keeps
//! the second, plus a drawn choice of what was not synced: each sector of 512 bytes, the length, and each
//! directory entry survives or not on its own. A failed sync forgets which sectors had changed, so that no
//! later sync writes them (what Linux does since 4.13); names that it should have made durable wait for the next
//! sync, because ext4 and xfs keep them in a journal and shut down if that cannot be written.
//!
//! The images that this model calls legal are a superset of those that ext4 and xfs leave; renames are
//! atomic, as both promise.

use std::{
    collections::BTreeSet,
    future::Future,
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;
use ottla_base::{
    env::{
        Disk, File, OpenMode, Region,
        disk::{Volume, check_names, parent},
    },
    types::Timestamp,
};

use crate::{
    cache::Thread,
    cores,
    image::{DiskState, Entry, Inode, NameChange, PendingWrite, SECTOR},
    trace::{hash, mix},
    world::{
        Counts, Life, State, World,
        observer::Step,
        timers::{IoWaiter, SimSleep},
    },
    written,
};

pub use crate::image::DiskFaults;

/// The bytes that a full disk still takes. Records leave them to writes that must be done all the same.
const RESERVED_BYTES: u64 = 1024 * 1024;
/// With cold reads, one in so many probes of the page cache misses, and loading takes up to so long.
const COLD_ONE_IN: u64 = 24;
const COLD_READ_MAX_US: u64 = 30_000;

/// A node's handle of one of its disks.
#[derive(Clone)]
pub struct SimDisk {
    env_world: World,
    life: Arc<Life>,
    key: Arc<str>,
}

/// An open file of a simulated disk.
#[derive(Clone)]
pub struct SimFile {
    disk: SimDisk,
    inode: usize,
}

/// A range of a simulated file.
#[derive(Clone)]
pub struct SimRegion {
    pub(crate) file: SimFile,
    pub(crate) at: u64,
    pub(crate) len: u64,
}

/// A write or sync that takes simulated time.
pub struct SimTicket {
    disk: SimDisk,
    due_ns: u64,
    awaited: IoWaiter,
    what: What,
}

enum What {
    Write(u64),
    Sync { fails: bool, paths: Vec<Arc<str>> },
    Failed(Option<io::Error>),
}

impl SimDisk {
    pub(crate) fn open(world: &World, life: &Arc<Life>, dir: &str) -> SimDisk {
        let key: Arc<str> = format!("{}:{dir}", life.node).into();
        let disk = SimDisk { env_world: world.clone(), life: life.clone(), key };
        let mut state = world.state();
        let draws = state.draws;
        let entity = hash(disk.key.as_bytes());
        state.disks.entry(disk.key.to_string()).or_insert_with(|| DiskState::new(draws, entity));
        drop(state);
        disk
    }

    /// Works on the disk, if the node lives.
    fn with<T>(&self, work: impl FnOnce(&mut DiskState, &mut Counts, u64) -> io::Result<T>) -> io::Result<T> {
        self.life.check()?;
        let now = self.env_world.now_ns();
        let mut state = self.env_world.state();
        let State { disks, counts, .. } = &mut *state;
        let disk = disks.get_mut(&*self.key).expect("it was opened");
        disk.settle(now, 0);
        disk.complete_syncs(now);
        work(disk, counts, now)
    }

    /// Draws a number below `bound`, in a world [with cold reads](World::enable_cold_reads).
    fn draw_for_cache(&self, bound: u64) -> Option<u64> {
        self.env_world.state().cold_reads.as_mut().map(|draws| draws.below(bound))
    }

    fn probe_cache(&self) -> io::Result<()> {
        match self.draw_for_cache(COLD_ONE_IN) {
            Some(0) => Err(io::ErrorKind::WouldBlock.into()),
            _ => Ok(()),
        }
    }

    /// Reports that the running task waits for the device, unless its thread may.
    fn note_wait(&self, path: &str) {
        if let Thread::Serving(task) = Thread::current() {
            self.observe(Step::Blocked { task, path });
        }
    }

    fn ticket(&self, due_ns: u64, what: What) -> SimTicket {
        SimTicket { disk: self.clone(), due_ns, awaited: IoWaiter::default(), what }
    }

    /// The names of files, for readers of the trace.
    fn names(&self, inodes: &[usize]) -> String {
        let state = self.env_world.state();
        let Some(disk) = state.disks.get(&*self.key) else { return String::new() };
        let named =
            inodes.iter().filter_map(|id| disk.inodes.get(*id)).filter(|inode| !inode.path.is_empty());
        named.map(|inode| &*inode.path).collect::<Vec<_>>().join(" ")
    }

    fn observe(&self, step: Step<'_>) {
        if let Some(observer) = self.env_world.observer() {
            Thread::Outside.run(|| observer.disk_step(&self.env_world, &self.life.node, &self.key, step));
        }
    }

    fn wall_ms(&self) -> i64 {
        self.env_world.wall_ms(&self.life.machine)
    }

    fn trace(&self, event: std::fmt::Arguments<'_>) {
        self.env_world.trace(&self.life.node, event);
    }
}

fn not_found(path: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("{path} does not exist"))
}

/// Looks whether something can get this name.
fn check_place(disk: &DiskState, path: &str) -> io::Result<()> {
    check_names(path)?;
    match disk.names.get(parent(path)) {
        _ if parent(path).is_empty() => Ok(()),
        Some(Entry::Dir) => Ok(()),
        Some(Entry::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
        None => Err(not_found(path)),
    }
}

fn failing(what: &str) -> io::Error {
    io::Error::other(format!("simulated input/output error while {what}"))
}

/// Counts an operation. One that changes a frozen disk blocks its thread.
///
/// # Errors
/// The operation is the one that is to fail.
fn count(disk: &mut DiskState, is_read: bool) -> io::Result<()> {
    if !is_read && disk.faults.blocks_until_ns > 0 {
        cores::block_until(disk.faults.blocks_until_ns);
    }
    let DiskFaults { fails_at, fails_reading, .. } = &mut disk.faults;
    if *fails_at == 0 || *fails_reading && !is_read {
        return Ok(());
    }
    *fails_at -= 1;
    if *fails_at == 0 { Err(failing("one operation")) } else { Ok(()) }
}

impl Future for SimTicket {
    type Output = io::Result<()>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = &mut *self;
        if let What::Failed(e) = &mut this.what {
            return Poll::Ready(Err(e.take().unwrap_or_else(|| failing("polled again"))));
        }
        if this.disk.env_world.now_ns() < this.due_ns {
            this.awaited.wait(&this.disk.env_world, cx.waker(), this.due_ns);
            return Poll::Pending;
        }
        let result = match this.what {
            What::Write(number) => this.disk.with(|disk, _, _| {
                disk.settle(0, number);
                Ok(())
            }),
            What::Sync { fails, ref paths } => {
                let counted = this.disk.with(|_, counts, _| {
                    counts.failed_syncs += u64::from(fails);
                    Ok(())
                });
                counted.and_then(|()| {
                    this.disk.observe(Step::Synced { paths, has_failed: fails });
                    if fails { Err(failing("syncing")) } else { this.disk.life.check() }
                })
            }
            What::Failed(_) => unreachable!("it was answered above"),
        };
        Poll::Ready(result)
    }
}

impl Region for SimRegion {
    fn len(&self) -> u64 {
        self.len
    }

    fn read(&self) -> io::Result<Bytes> {
        let mut bytes = vec![0; self.len as usize];
        // A response may be sent long after its records were loaded, and the cache of this model forgets quickly.
        if Thread::Outside.run(|| self.file.read_at(self.at, &mut bytes))? < bytes.len() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(bytes.into())
    }
}

impl SimFile {
    /// Uses a range of the file, and returns the file's name if the cache lacks some of it. With `loads`, it has all afterwards.
    fn miss(&self, at: u64, len: usize, loads: bool) -> io::Result<Option<Arc<str>>> {
        self.disk.with(|disk, _, now| {
            let inode = &mut disk.inodes[self.inode];
            let bytes = at..(at + len as u64).min(inode.cached.len() as u64);
            let is_cached = !inode.dirty.is_empty() || inode.residency.has(bytes.clone(), now);
            if is_cached || loads {
                inode.residency.touch(bytes, now);
            }
            Ok((!is_cached).then(|| inode.path.clone()))
        })
    }
}

// A default of the trait would keep the code that depends on the answer out of every run.
#[deny(clippy::missing_trait_methods)]
impl File for SimFile {
    type Region = SimRegion;

    fn len(&self) -> io::Result<u64> {
        self.disk.with(|disk, _, _| Ok(disk.inodes[self.inode].cached.len() as u64))
    }

    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let path = self.disk.with(|disk, _, _| {
            count(disk, false)?;
            disk.settle(0, disk.next_number);
            disk.inodes[self.inode].set_len(len as usize);
            disk.inodes[self.inode].modified_ms = self.disk.wall_ms();
            disk.inodes[self.inode].buffered_end = (0, 0);
            Ok(disk.inodes[self.inode].path.clone())
        })?;
        self.disk.observe(Step::Truncate { path: &path, len });
        Ok(())
    }

    fn read_at(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        if Thread::current() != Thread::Outside
            && let Some(path) = self.miss(at, buf.len(), true)?
        {
            self.disk.note_wait(&path);
        }
        self.disk.with(|disk, counts, _| {
            count(disk, true)?;
            if disk.draws.chance(disk.faults.read_fails) {
                counts.failed_operations += 1;
                return Err(failing("reading"));
            }
            let inode = &disk.inodes[self.inode];
            if !inode.is_readable(at, buf.len()) {
                return Err(failing("reading a bad sector"));
            }
            let from = inode.cached.get(at as usize..).unwrap_or_default();
            let count = from.len().min(buf.len());
            buf[..count].copy_from_slice(&from[..count]);
            Ok(count)
        })
    }

    fn try_read_at(&self, at: u64, buf: &mut [u8]) -> io::Result<usize> {
        self.disk.probe_cache()?;
        if self.miss(at, buf.len(), false)?.is_some() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        // The faults of the device are left to the reads that follow.
        self.disk.with(|disk, _, _| {
            io::Read::read(&mut disk.inodes[self.inode].cached.get(at as usize..).unwrap_or_default(), buf)
        })
    }

    fn note_buffered(&self, at: u64, slices: &[Bytes]) {
        let (inode, bytes) = (self.inode, Bytes::from(slices.concat()));
        let path = self.disk.with(|disk, _, _| {
            disk.inodes[inode].buffered_end = (at + bytes.len() as u64, self.disk.life.incarnation);
            Ok(disk.inodes[inode].path.clone())
        });
        if let Ok(path) = path {
            self.disk.env_world.trace_numbers(&self.disk.life.node, &[inode as u64, at], || {
                format!(
                    "buffer inode={inode} at={at} len={}  {}",
                    bytes.len(),
                    written::with_offsets(path.to_string(), &bytes)
                )
            });
            self.disk.observe(Step::Write { path: &path, inode, at, bytes: &bytes });
        }
    }

    fn begins_with_hole(&self) -> bool {
        self.miss(0, 1, false).into_iter().flatten().for_each(|path| self.disk.note_wait(&path));
        self.disk.with(|disk, _, _| Ok(disk.inodes[self.inode].cached.starts_with(&[0; 16]))).unwrap_or(false)
    }

    fn modified(&self) -> io::Result<Option<Timestamp>> {
        self.disk.with(|disk, _, _| Ok(Some(Timestamp(disk.inodes[self.inode].modified_ms))))
    }

    fn made_at(&self) -> Option<u64> {
        self.disk.with(|disk, _, _| Ok(disk.inodes[self.inode].made_at)).ok()
    }

    /// The space is not set aside, as on a file system that copies on write.
    fn reserve(&self, until: u64) -> bool {
        self.len().is_ok_and(|len| self.disk.has_room(until.saturating_sub(len)))
    }

    fn read_cached(&self, at: u64, buf: &mut [u8]) -> bool {
        // What cannot be read from the medium is not in the cache either.
        let is_readable = self.disk.with(|disk, _, _| Ok(disk.inodes[self.inode].is_readable(at, buf.len())));
        is_readable.unwrap_or(false) && self.try_read_at(at, buf).is_ok_and(|read| read == buf.len())
    }

    // These three promise nothing, and the disk takes the worst case.
    fn prefetch(&self, _: u64, _: u64) {}

    fn write_back(&self) -> io::Result<()> {
        Ok(())
    }

    fn start_writeback(&self, _: u64, _: u64) {}

    fn region(&self, at: u64, len: u64) -> SimRegion {
        SimRegion { file: self.clone(), at, len }
    }

    fn forget_clean(&self) {
        let forgotten = self.disk.with(|disk, _, _| {
            // A page that is on its way to the medium stays, as one that is dirty.
            let (mut kept, mut has_length) = (BTreeSet::new(), false);
            for sync in &disk.syncs {
                let of_file = sync.sectors.iter().filter(|(id, ..)| *id == self.inode);
                kept.extend(of_file.map(|(_, sector, _)| *sector));
                has_length |= sync.lengths.iter().any(|(id, _)| *id == self.inode);
            }
            let inode = &mut disk.inodes[self.inode];
            kept.extend(&inode.dirty);
            let mut fresh = inode.durable.clone();
            let is_longer = inode.len_dirty || has_length;
            fresh.resize(if is_longer { inode.cached.len() } else { inode.durable.len() }, 0);
            for sector in &kept {
                let bytes = Inode::sector(&inode.cached, *sector);
                let start = (sector * SECTOR).min(fresh.len());
                let end = (start + bytes.len()).min(fresh.len());
                fresh[start..end].copy_from_slice(&bytes[..end - start]);
            }
            inode.cached = fresh;
            Ok(())
        });
        // A node that is down reads nothing any more.
        drop(forgotten);
    }
}

#[deny(clippy::missing_trait_methods)]
impl Disk for SimDisk {
    type Region = SimRegion;
    type File = SimFile;
    type Ticket = SimTicket;

    fn lock(&self, path: &str) -> io::Result<()> {
        self.with(|disk, _, _| {
            // A second lock of the same process is refused too (flock(2)).
            if disk.locked_by.is_some() {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            disk.locked_by = Some(self.life.incarnation);
            if !disk.names.contains_key(path) {
                // No draw decides whether a power loss leaves the name: nothing depends on that.
                let id = disk.new_inode();
                disk.names.insert(path.to_owned(), Entry::File(id));
                disk.durable_names.insert(path.to_owned(), Entry::File(id));
            }
            Ok(())
        })
    }

    fn check(&self) -> io::Result<()> {
        self.life.check()
    }

    fn open(&self, path: &str, mode: OpenMode) -> io::Result<SimFile> {
        if mode == OpenMode::Truncate {
            self.note_wait(path);
        }
        let mut is_emptied = false;
        let inode = self.with(|disk, _, now| {
            check_names(path)?;
            count(disk, mode == OpenMode::Existing)?;
            let found = match disk.names.get(path) {
                Some(Entry::File(id)) => Some(*id),
                Some(Entry::Dir) => return Err(io::ErrorKind::IsADirectory.into()),
                None => None,
            };
            match (found, mode) {
                (Some(id), OpenMode::Existing | OpenMode::Create) => return Ok(id),
                (Some(id), OpenMode::Truncate) => {
                    disk.settle(0, disk.next_number);
                    disk.inodes[id].set_len(0);
                    disk.inodes[id].modified_ms = self.wall_ms();
                    disk.inodes[id].buffered_end = (0, 0);
                    is_emptied = true;
                    return Ok(id);
                }
                (None, OpenMode::Existing) => return Err(not_found(path)),
                (None, OpenMode::Create | OpenMode::Truncate) => {}
            }
            check_place(disk, path)?;
            let id = disk.new_inode();
            disk.inodes[id].made_at = now + id as u64;
            disk.inodes[id].modified_ms = self.wall_ms();
            disk.change(NameChange::Set(path.to_owned(), Some(Entry::File(id))));
            Ok(id)
        })?;
        if is_emptied {
            self.observe(Step::Truncate { path, len: 0 });
        }
        Ok(SimFile { disk: self.clone(), inode })
    }

    fn try_open(&self, path: &str) -> io::Result<SimFile> {
        self.probe_cache()?;
        self.with(|disk, _, _| match disk.names.get(path) {
            Some(Entry::File(inode)) => Ok(SimFile { disk: self.clone(), inode: *inode }),
            _ => Err(not_found(path)),
        })
    }

    fn create_later(
        &self,
        path: &str,
        first: impl FnOnce(&Self) -> io::Result<()> + Send + 'static,
    ) -> io::Result<SimFile> {
        let create = || first(self).and_then(|()| Disk::open(self, path, OpenMode::Truncate));
        cores::run_on(None, || Thread::Background.run(create)).0
    }

    async fn run_blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        if let Some(wait_us) = self.draw_for_cache(COLD_READ_MAX_US) {
            SimSleep::until(&self.env_world, self.env_world.now_ns() + 1_000 * wait_us).await;
        }
        let (result, blocked) = cores::run_on(None, || Thread::Background.run(work));
        if let Some(until_ns) = blocked {
            SimSleep::until(&self.env_world, until_ns).await;
        }
        result
    }

    fn create_dir(&self, path: &str) -> io::Result<()> {
        self.with(|disk, _, _| {
            check_place(disk, path)?;
            count(disk, false)?;
            if !disk.names.contains_key(path) {
                disk.change(NameChange::Set(path.to_owned(), Some(Entry::Dir)));
            }
            Ok(())
        })
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        self.with(|disk, _, _| {
            count(disk, true)?;
            match disk.names.get(path) {
                _ if path.is_empty() => {}
                Some(Entry::Dir) => {}
                Some(Entry::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
                None => return Err(not_found(path)),
            }
            let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
            let below =
                disk.names.range::<String, _>(&prefix..).map_while(|(name, _)| name.strip_prefix(&prefix));
            Ok(below.filter(|name| !name.contains('/')).map(str::to_owned).collect())
        })
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.trace(format_args!("rename {from} {to}"));
        self.with(|disk, _, _| {
            count(disk, false)?;
            let Some(entry) = disk.names.get(from) else { return Err(not_found(from)) };
            check_place(disk, to)?;
            // The rules of rename(2) for each case.
            match (entry, disk.names.get(to)) {
                (Entry::File(_), Some(Entry::Dir)) => return Err(io::ErrorKind::IsADirectory.into()),
                (Entry::Dir, Some(Entry::File(_))) => return Err(io::ErrorKind::NotADirectory.into()),
                (Entry::Dir, Some(Entry::Dir))
                    if from != to && disk.names.keys().any(|inside| parent(inside) == to) =>
                {
                    return Err(io::ErrorKind::DirectoryNotEmpty.into());
                }
                _ => {}
            }
            disk.change(NameChange::Rename(from.to_owned(), to.to_owned()));
            Ok(())
        })?;
        self.observe(Step::Rename { from, to });
        Ok(())
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.with(|disk, _, _| {
            count(disk, false)?;
            if !disk.names.contains_key(path) {
                return Err(not_found(path));
            }
            disk.change(NameChange::Set(path.to_owned(), None));
            Ok(())
        })?;
        self.observe(Step::Remove(path));
        Ok(())
    }

    fn submit(&self, file: &SimFile, at: u64, slices: &mut Vec<Bytes>) -> SimTicket {
        let mut bytes = Vec::with_capacity(slices.iter().map(Bytes::len).sum());
        slices.drain(..).for_each(|slice| bytes.extend_from_slice(&slice));
        let bytes = Bytes::from(bytes);
        let (inode, len, hash) = (file.inode, bytes.len(), hash(&bytes));
        self.env_world.trace_numbers(&self.life.node, &[inode as u64, at, hash], || {
            let path = self.names(&[inode]);
            for remark in written::annotations(&path, &bytes) {
                self.env_world.remark(&self.life.node, format_args!("{remark}"));
            }
            format!(
                "write inode={inode} at={at} len={len} hash={hash:016x}  {}",
                written::with_offsets(path, &bytes)
            )
        });
        let is_too_large = at + len as u64 > self.file_max_bytes();
        let submitted = self.with(|disk, counts, now| {
            count(disk, false)?;
            if is_too_large {
                return Err(io::ErrorKind::FileTooLarge.into());
            }
            if disk.draws.chance(disk.faults.write_fails) {
                counts.failed_operations += 1;
                return Err(failing("writing"));
            }
            let capacity = disk.faults.capacity_bytes;
            let is_full = capacity != u64::MAX
                && capacity.saturating_add(RESERVED_BYTES) < disk.used_bytes() + bytes.len() as u64;
            let is_taken = disk.draws.chance(disk.faults.room_taken) && disk.is_large_file(file.inode);
            if is_taken || is_full {
                counts.failed_operations += 1;
                return Err(io::Error::new(
                    io::ErrorKind::StorageFull,
                    "no space left on the simulated disk",
                ));
            }
            let delayed = disk.draws.chance(disk.faults.write_delayed);
            let due_ns = if delayed { now + disk.draws.range(1_000, 3_000_000) } else { now };
            // Writes complete in the order in which they were submitted.
            let due_ns = due_ns.max(disk.last_due_ns);
            disk.last_due_ns = due_ns;
            let number = disk.next_number;
            disk.next_number += 1;
            disk.writes.push_back(PendingWrite {
                number,
                inode,
                at: at as usize,
                bytes: bytes.clone(),
                due_ns,
            });
            disk.settle(now, 0);
            disk.inodes[inode].modified_ms = self.wall_ms();
            let Inode { path, residency, buffered_end: (end, incarnation), .. } = &mut disk.inodes[inode];
            residency.touch(at..at + len as u64, now);
            let buffered = if *incarnation == self.life.incarnation { end.saturating_sub(at) } else { 0 };
            Ok((due_ns, number, path.clone(), len.min(buffered as usize)))
        });
        match submitted {
            Ok((due_ns, number, path, buffered)) => {
                let (at, bytes) = (at + buffered as u64, &bytes.slice(buffered..));
                let is_known = 0 < buffered && bytes.is_empty();
                self.observe(if is_known {
                    Step::WriteBuffered(&path)
                } else {
                    Step::Write { path: &path, inode, at, bytes }
                });
                self.ticket(due_ns, What::Write(number))
            }
            Err(e) => self.ticket(0, What::Failed(Some(e))),
        }
    }

    fn has_room(&self, bytes: u64) -> bool {
        let has_room = self.with(|disk, _, _| {
            let capacity = disk.faults.capacity_bytes;
            Ok(capacity == u64::MAX || disk.used_bytes() + bytes <= capacity)
        });
        has_room.unwrap_or_default()
    }

    fn has_reserve(&self) -> bool {
        false
    }

    fn since_last_sync(&self) -> Option<std::time::Duration> {
        None
    }

    fn file_max_bytes(&self) -> u64 {
        self.env_world.state().file_max_bytes
    }

    fn mount_id(&self) -> u64 {
        // It is combined with the boot id, which counts the same power losses.
        self.with(|disk, _, _| Ok(hash(&disk.mounts.to_be_bytes()))).unwrap_or(0)
    }

    fn holds(&self, path: &str, file: &SimFile, bytes: u64) -> bool {
        let holds = self.with(|disk, _, _| {
            let len = disk.inodes[file.inode].cached.len() as u64;
            Ok(disk.names.get(path) == Some(&Entry::File(file.inode)) && len >= bytes)
        });
        holds.unwrap_or(true)
    }

    fn remove_beside(&self, path: &str) -> impl Future<Output = io::Result<()>> + Send {
        std::future::ready(cores::run_on(None, || self.remove(path)).0)
    }

    // Free space is always known exactly, work takes no time, and changes from outside are durable at once.
    fn was_refused(&self) {}

    fn give_way(&self) {}

    fn sync_foreign(&self) -> io::Result<()> {
        Ok(())
    }

    fn try_sync_all(&self) -> bool {
        self.trace(format_args!("sync of the file system"));
        let synced = self.with(|disk, _, now| {
            let is_failing = disk.faults.sync_fails > 0 || disk.failed_for == Some(self.life.incarnation);
            Ok((!is_failing && now >= disk.faults.syncs_from_ns).then(|| disk.sync_all(now)))
        });
        matches!(synced, Ok(Some(())))
    }

    fn volume(&self) -> io::Result<Volume> {
        let path = self.key.split_once(':').map_or("", |(_, dir)| dir);
        self.with(|disk, _, _| {
            let total_bytes = disk.faults.capacity_bytes;
            let free_bytes = total_bytes.saturating_sub(disk.used_bytes());
            Ok(Volume { path: format!("/{path}"), total_bytes, free_bytes })
        })
    }

    fn sync(&self, files: &[SimFile], dirs: &[&str]) -> SimTicket {
        self.begin_sync(files, dirs, true)
    }

    fn sync_apart(&self, file: &SimFile) -> SimTicket {
        self.begin_sync(std::slice::from_ref(file), &[], false)
    }
}

impl SimDisk {
    /// Begins a sync. If it `is_ordered`, it ends after all earlier ones that are.
    fn begin_sync(&self, files: &[SimFile], dirs: &[&str], is_ordered: bool) -> SimTicket {
        let inodes: Vec<usize> = files.iter().map(|f| f.inode).collect();
        let synced = inodes.iter().map(|id| *id as u64).chain(dirs.iter().map(|dir| hash(dir.as_bytes())));
        self.env_world.trace_numbers(&self.life.node, &[synced.fold(0, mix)], || {
            format!("sync inodes={inodes:?} dirs={dirs:?}  {}", self.names(&inodes))
        });
        let begun = self.with(|disk, _, now| {
            if disk.draws.chance(disk.faults.sync_fails) {
                disk.failed_for = Some(self.life.incarnation);
            }
            let fails = disk.failed_for == Some(self.life.incarnation);
            let mut took_us = disk.draws.range(50, disk.faults.sync_max_us.max(51));
            if disk.draws.chance(disk.faults.sync_hangs) {
                took_us *= 100;
            }
            let mut done_ns = (now + took_us * 1_000).max(disk.faults.syncs_from_ns);
            if is_ordered {
                done_ns = done_ns.max(disk.last_sync_ns);
                disk.last_sync_ns = done_ns;
            }
            disk.begin_sync(&inodes, dirs, done_ns, fails);
            let paths = inodes.iter().map(|id| disk.inodes[*id].path.clone());
            Ok((done_ns, fails, paths.chain(dirs.iter().map(|dir| Arc::from(*dir))).collect::<Vec<_>>()))
        });
        if matches!(begun, Ok((_, true, _))) {
            self.env_world.trace(&self.life.node, format_args!("the sync will fail"));
        }
        match begun {
            Ok((due_ns, fails, paths)) => {
                let end = if fails { "fail" } else { "end" };
                self.env_world
                    .amend(" sync inodes=", format_args!("; is to {end} at {:.4} s", due_ns as f64 / 1e9));
                self.observe(Step::Sync(&paths));
                self.ticket(due_ns, What::Sync { fails, paths })
            }
            Err(e) => self.ticket(0, What::Failed(Some(e))),
        }
    }
}
