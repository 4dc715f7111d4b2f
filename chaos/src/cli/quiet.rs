//! Keeps the executor's messages about failed assertions off standard error.
//!
//! madsim prints a line for each run that panics, and shrinking makes hundreds of them. That cannot be turned off, so the command
//! runs again as a child process, whose errors are filtered.

use std::{
    env,
    io::{BufRead, BufReader, Write, stderr},
    os::unix::process::{CommandExt, ExitStatusExt},
    process::{Command, ExitCode, Stdio},
};

/// Set in the child.
const VARIABLE: &str = "CHAOS_IS_FILTERED";
const MESSAGE: &[u8] = b"context: node=";

/// Runs this command line in a child, and returns its exit status. `None` means that the caller is to carry it out itself.
pub(super) fn run_filtered() -> Option<ExitCode> {
    if env::var_os(VARIABLE).is_some() {
        return None;
    }
    let mut arguments = env::args_os();
    let mut command = Command::new(env::current_exe().ok()?);
    command.arg0(arguments.next()?).args(arguments).env(VARIABLE, "1").stderr(Stdio::piped());
    let mut child = command.spawn().ok()?;
    let lines = child.stderr.take().into_iter().flat_map(|errors| BufReader::new(errors).split(b'\n'));
    for mut line in lines.map_while(Result::ok).filter(|line| !line.starts_with(MESSAGE)) {
        line.push(b'\n');
        // The reader of standard error may be gone.
        let _ = stderr().write_all(&line);
    }
    let status =
        child.wait().ok().and_then(|status| status.code().or(status.signal().map(|signal| 128 + signal)));
    Some(ExitCode::from(status.map_or(super::USAGE, |code| code as u8)))
}
