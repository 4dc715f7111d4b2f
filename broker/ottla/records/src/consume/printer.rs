//! Standard output whose reader may be slow: a thread writes, so that other work goes on meanwhile.

use std::{
    io::{self, Write, stdout},
    thread,
    time::Duration,
};

use rustix::fs::{FileType, fstat};
use tokio::sync::mpsc;

/// The longest pause between two looks at a pipe.
const LOOK_EVERY: Duration = Duration::from_millis(10);

pub(super) fn is_pipe() -> bool {
    fstat(stdout()).is_ok_and(|status| FileType::from_raw_mode(status.st_mode) == FileType::Fifo)
}

/// Whether standard output is a socket. Unlike a pipe, it does not show through `FIONREAD` what its reader has yet to take.
pub(super) fn is_socket() -> bool {
    fstat(stdout()).is_ok_and(|status| FileType::from_raw_mode(status.st_mode) == FileType::Socket)
}

/// Waits until the reader has emptied the pipe. No system call waits for that.
#[allow(clippy::disallowed_methods, reason = "this thread has no environment")]
fn await_reader() -> io::Result<()> {
    let mut pause = Duration::from_micros(10);
    loop {
        // A reader may take its last bytes and end between the two calls.
        let is_gone = super::is_unread();
        if rustix::io::ioctl_fionread(stdout())? == 0 {
            return Ok(());
        } else if is_gone {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        thread::sleep(pause);
        pause = LOOK_EVERY.min(pause + pause / 2);
    }
}

/// The thread that writes.
pub(super) struct Printer {
    lines: mpsc::Sender<Vec<u8>>,
    written: mpsc::Receiver<io::Result<()>>,
    /// Lines were given to the thread, and it has not answered yet.
    is_busy: bool,
}

impl Printer {
    /// With `awaits_reader`, lines count as written only once they have left the pipe.
    ///
    /// # Errors
    /// There is no thread left.
    pub(super) fn new(awaits_reader: bool) -> io::Result<Printer> {
        let (lines, mut wanted) = mpsc::channel::<Vec<u8>>(1);
        let (told, written) = mpsc::channel(1);
        let write = move || {
            while let Some(bytes) = wanted.blocking_recv() {
                let mut out = stdout().lock();
                let result = out
                    .write_all(&bytes)
                    .and_then(|()| out.flush())
                    .and_then(|()| if awaits_reader { await_reader() } else { Ok(()) });
                if told.blocking_send(result).is_err() {
                    return;
                }
            }
        };
        thread::Builder::new().name("ottla-stdout".into()).spawn(write)?;
        Ok(Printer { lines, written, is_busy: false })
    }

    /// Writes lines, once those before them are written.
    ///
    /// # Errors
    /// Standard output takes them not.
    pub(super) async fn write(&mut self, lines: Vec<u8>) -> io::Result<()> {
        self.written().await?;
        let gone = || io::Error::other("the output thread has exited");
        self.is_busy = true;
        self.lines.send(lines).await.map_err(|_| gone())?;
        self.written().await
    }

    /// Waits until all lines are written.
    ///
    /// # Errors
    /// As [`Printer::write`].
    pub(super) async fn written(&mut self) -> io::Result<()> {
        if !self.is_busy {
            return Ok(());
        }
        let result = self.written.recv().await.unwrap_or(Ok(()));
        self.is_busy = false;
        result
    }
}
