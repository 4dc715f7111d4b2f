//! The cluster's temporary directory, and the janitor: a process that removes it if `ottla test` is killed.
//!
//! The janitor reads a pipe whose other end is open in `ottla test` and in every node. The pipe ends when the last of them is
//! gone, so nobody writes to the directory while it is removed.

use std::{
    env,
    fs::{self, DirBuilder},
    io::{self, ErrorKind, PipeWriter},
    os::unix::{fs::DirBuilderExt, process::CommandExt},
    path::{self, Path, PathBuf},
    process::{Child, Command, Stdio},
};

use ottla_net::platform;
use parking_lot::Mutex;

use super::report;

pub(super) struct Directory {
    path: PathBuf,
    janitor: Mutex<Child>,
    pipe: PipeWriter,
}

/// A command for a hidden subcommand of this program.
pub(super) fn child_command(name: &str) -> Command {
    // In a group of its own, the child gets no signal that is meant for `ottla test`.
    let mut command = Command::new(platform::own_program());
    command.arg0("ottla").args(["child", name]).process_group(0);
    // Variables such as KAFKA_LISTENERS would configure a node.
    let kept =
        ["LD_LIBRARY_PATH", "LLVM_PROFILE_FILE", "RUST_BACKTRACE", "RUST_LOG", platform::PORTABLE_VARIABLE];
    command.env_clear().envs(kept.into_iter().filter_map(|name| Some((name, env::var_os(name)?))));
    command
}

impl Directory {
    pub(super) fn create(random: u64) -> Result<Directory, String> {
        let parent = env::var_os("TMPDIR").filter(|dir| !dir.is_empty()).map_or("/tmp".into(), PathBuf::from);
        let refused = |why: &dyn std::fmt::Display| {
            format!("cannot create a directory in {}: {why}. Set TMPDIR to another one", parent.display())
        };
        let path =
            path::absolute(parent.join(format!("ottla-test-{random:016x}"))).map_err(|e| refused(&e))?;
        // log.dirs is a list, and the path is printed as JSON.
        if path.to_str().is_none_or(|text| text.contains(',')) {
            return Err(refused(&"its path has a comma or is not UTF-8"));
        }
        // The janitor starts first, so that there is no moment at which a kill leaves the directory behind.
        let start = || -> io::Result<(Child, PipeWriter)> {
            let (reader, writer) = io::pipe()?;
            Ok((child_command("janitor").arg(&path).stdin(reader).stdout(Stdio::null()).spawn()?, writer))
        };
        let (janitor, pipe) = start().map_err(|e| format!("cannot start a process: {e}"))?;
        let directory = Directory { path, janitor: Mutex::new(janitor), pipe };
        if let Err(e) = DirBuilder::new().mode(0o700).create(&directory.path) {
            directory.end_janitor();
            return Err(refused(&e));
        }
        Ok(directory)
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn log_dir(&self, node: i32) -> PathBuf {
        self.path.join(format!("node-{node}"))
    }

    /// The file that has a node's messages.
    pub(super) fn log_file(&self, node: i32) -> PathBuf {
        self.path.join(format!("node-{node}.log"))
    }

    /// A standard output for a node. The janitor waits for every process that has one.
    pub(super) fn janitor_pipe(&self) -> io::Result<Stdio> {
        Ok(self.pipe.try_clone()?.into())
    }

    /// Removes the directory. No node may be running.
    pub(super) fn remove(&self) -> Result<(), String> {
        let removed = remove(&self.path);
        self.end_janitor();
        removed.map(drop)
    }

    fn end_janitor(&self) {
        let mut janitor = self.janitor.lock();
        // Both fail only if it has ended already.
        let _ = janitor.kill();
        let _ = janitor.wait();
    }
}

/// Returns whether the directory existed.
fn remove(path: &Path) -> Result<bool, String> {
    match fs::remove_dir_all(path) {
        Ok(()) => Ok(true),
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(false),
        Err(e) => Err(format!("cannot remove {}: {e}", path.display())),
    }
}

/// The janitor's `main`: removes a test cluster's directory once standard input has ended.
///
/// # Errors
/// The path is not that of a test cluster, or the directory cannot be removed.
pub fn run_janitor(path: &Path) -> Result<(), String> {
    if !path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("ottla-test-")) {
        return Err(format!("{} is not the directory of a test cluster", path.display()));
    }
    io::copy(&mut io::stdin(), &mut io::sink()).map_err(|e| format!("cannot read standard input: {e}"))?;
    if remove(path)? {
        report(&format!("the process was killed: its nodes have ended, and {} is removed", path.display()));
    }
    Ok(())
}
