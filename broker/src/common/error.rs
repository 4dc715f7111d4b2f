//! Why a node does not start.

use std::{fmt, io, time::Duration};

use ottla_core::env::{Env, disk::Trouble};

/// The setting of the operator's endpoints.
pub(crate) const HTTP_LISTENER: &str = "ottla.http.listener";

/// Why a broker did not start.
#[derive(Debug)]
pub enum StartError {
    /// The disk's contents or the settings forbid the start; the sentence says how to fix it.
    Refused(String),
    /// The world failed while we were `doing` this.
    Failed {
        /// The step.
        doing: String,
        /// The answer.
        source: io::Error,
    },
}

impl StartError {
    pub(crate) fn disk(doing: &str, source: io::Error) -> StartError {
        StartError::Failed { doing: doing.to_owned(), source }
    }
}

/// The pause before something is written again for which there was no room.
pub(crate) const DISK_FULL_BACKOFF: Duration = Duration::from_secs(1);

/// Takes a step of a start again and again while it lacks room on the disk, or a descriptor.
pub(crate) async fn with_room<F>(env: &impl Env, doing: &str, step: impl Fn() -> F) -> Result<(), StartError>
where
    F: Future<Output = io::Result<()>>,
{
    let mut is_said = false;
    loop {
        match step().await {
            Err(e) if matches!(Trouble::of(&e), Trouble::Full | Trouble::Exhausted) => {
                if !std::mem::replace(&mut is_said, true) {
                    tracing::error!(
                        name: "start-waits-for-space",
                        "{doing} failed: {e}; startup continues when disk space is freed"
                    );
                }
            }
            result => return result.map_err(|e| StartError::disk(doing, e)),
        }
        env.sleep(DISK_FULL_BACKOFF).await;
    }
}

/// Mistakes in settings, which are told together: a line each.
#[derive(Default)]
pub(crate) struct Mistakes(Vec<String>);

impl Mistakes {
    /// Collects the result of a check.
    pub(crate) fn take<T>(&mut self, checked: Result<T, StartError>) -> Option<T> {
        let found = checked.map_err(|e| e.to_string());
        for why in found.as_ref().err().map_or("", String::as_str).lines() {
            if !self.0.iter().any(|told| told == why) {
                self.0.push(why.to_owned());
            }
        }
        found.ok()
    }

    /// Refuses the start if there are any.
    pub(crate) fn end(self) -> Result<(), StartError> {
        if self.0.is_empty() { Ok(()) } else { Err(StartError::Refused(self.0.join("\n"))) }
    }
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartError::Refused(why) => f.write_str(why),
            StartError::Failed { doing, source }
                if source.kind() == io::ErrorKind::PermissionDenied && source.raw_os_error().is_some() =>
            {
                write!(
                    f,
                    "{doing} failed: {source}: make this user the owner of all files in log.dirs \
                     with chown -R"
                )
            }
            StartError::Failed { doing, source }
                if source.kind() == io::ErrorKind::AddrInUse && doing.contains(HTTP_LISTENER) =>
            {
                write!(
                    f,
                    "{doing} failed: {source}: use another port, or disable the listener with --set \
                     {HTTP_LISTENER}="
                )
            }
            StartError::Failed { doing, source } if source.kind() == io::ErrorKind::AddrInUse => write!(
                f,
                "{doing} failed: {source}: stop the process using the port, or use another one, for \
                 example with --set listeners=PLAINTEXT://127.0.0.1:9192"
            ),
            StartError::Failed { doing, source } => write!(f, "{doing} failed: {source}"),
        }
    }
}

impl std::error::Error for StartError {}
