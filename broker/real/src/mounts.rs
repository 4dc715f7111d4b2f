//! Remembers the mount point of each log directory, so that a disk which is not mounted does not look like a new one.
//!
//! The memory must survive the disk's absence, so it is a file in the user's state directory: `$XDG_STATE_HOME/ottla/mounts`, or
//! `~/.local/state/ottla/mounts`. It names the path and not the device, so replacing the disk or deleting its data changes nothing.

use std::{
    env, fs, io,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::{self, Path, PathBuf},
};

/// The mount point that contains `path`, or its nearest ancestor that exists.
fn mount_point(path: &Path) -> Option<PathBuf> {
    let path = path::absolute(path).ok()?.ancestors().find_map(|path| path.canonicalize().ok())?;
    let device = |path: &Path| fs::metadata(path).map(|found| found.dev()).ok();
    path.ancestors().take_while(|above| device(above) == device(&path)).last().map(Path::to_owned)
}

/// The file that remembers the mount point of one log directory.
pub(super) struct MountRecord {
    dir: PathBuf,
    pub(super) file: PathBuf,
}

impl MountRecord {
    /// Returns `None` if the user has no state directory.
    pub(super) fn of(dir: &str) -> Option<MountRecord> {
        let variable = |name| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
        let state = variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))?;
        let dir = path::absolute(dir).ok()?;
        let name = format!("{:08x}", ottla_core::record::crc32c(dir.as_os_str().as_bytes()));
        Some(MountRecord { file: state.join("ottla/mounts").join(name), dir })
    }

    /// The mount point that the directory was last used on, unless a disk is mounted there or further down.
    pub(super) fn lost(&self) -> Option<PathBuf> {
        let text = fs::read_to_string(&self.file).ok()?;
        let (dir, mount) = text.split_once('\n')?;
        let mount = PathBuf::from(mount.trim_end_matches('\n'));
        (Path::new(dir) == self.dir && !mount_point(&self.dir).is_some_and(|now| now.starts_with(&mount)))
            .then_some(mount)
    }

    /// Remembers the present mount point, unless its absence would not be noticed or would not matter.
    pub(super) fn write(&self) -> io::Result<()> {
        let ignored = [Path::new("/"), &env::temp_dir(), &self.file].map(mount_point);
        let Some(mount) = Some(mount_point(&self.dir)).filter(|mount| !ignored.contains(mount)).flatten()
        else {
            return if self.file.exists() { fs::remove_file(&self.file) } else { Ok(()) };
        };
        let text = format!("{}\n{}\n", self.dir.display(), mount.display());
        if fs::read_to_string(&self.file).is_ok_and(|old| old == text) {
            return Ok(());
        }
        fs::create_dir_all(self.file.parent().expect("the file is in a folder"))?;
        fs::write(&self.file, text)?;
        fs::File::open(&self.file)?.sync_all()
    }
}
