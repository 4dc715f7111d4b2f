//! The events that end a test cluster.

use std::{
    future::pending,
    io::{self, IsTerminal, stdin},
    thread,
    time::Duration,
};

use futures_util::future::{FutureExt, select_all};
use ottla_core::env::Env;
use ottla_net::env::TokioEnv;
use ottla_net::platform::ignores_hangup;
use rustix::{
    event::{PollFd, PollFlags, poll},
    fs::{FileType, fstat},
    io::{Errno, read},
    process::{Pid, getpgrp, getppid},
    termios::tcgetpgrp,
};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::oneshot,
};

/// How often the parent is checked. The kernel's parent-death signal is of no use here: it comes when the thread that started
/// this process ends, and JUnit and Go start processes from threads that end early.
const PARENT_INTERVAL: Duration = Duration::from_millis(100);
/// How often a job in the background checks whether it may read its terminal.
const BACKGROUND_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct Ending {
    parent: Option<Pid>,
    signals: Vec<(Signal, &'static str)>,
    input_closed: oneshot::Receiver<()>,
}

impl Ending {
    /// Notes every event from now on.
    pub(super) fn watch() -> io::Result<Ending> {
        let parent = getppid();
        let mut signals = vec![
            (signal(SignalKind::terminate())?, "received SIGTERM"),
            (signal(SignalKind::interrupt())?, "received SIGINT"),
        ];
        if !ignores_hangup() {
            signals.push((signal(SignalKind::hangup())?, "received SIGHUP"));
        }
        let (closed, input_closed) = oneshot::channel();
        if can_input_close() {
            thread::Builder::new().name("ottla-input".into()).spawn(move || {
                read_input_to_end();
                let _ = closed.send(());
            })?;
        }
        Ok(Ending { parent, signals, input_closed })
    }

    /// Waits for the first event, and names it.
    pub(super) async fn wait(self, env: &TokioEnv) -> &'static str {
        let Ending { parent, signals, input_closed } = self;
        let parent_ended = async {
            while getppid() == parent {
                env.sleep(PARENT_INTERVAL).await;
            }
            "the parent process has ended"
        };
        let input_closed = async {
            if input_closed.await.is_err() {
                pending::<()>().await;
            }
            "standard input was closed"
        };
        let mut events = vec![parent_ended.boxed_local(), input_closed.boxed_local()];
        for (mut signal, name) in signals {
            events.push(async move { signal.recv().map(|_| name).await }.boxed_local());
        }
        select_all(events).await.0
    }
}

/// The end of `/dev/null` or of a file says nothing about the test.
fn can_input_close() -> bool {
    let kind = fstat(stdin()).map(|found| FileType::from_raw_mode(found.st_mode));
    matches!(kind, Ok(FileType::Fifo | FileType::Socket)) || stdin().is_terminal()
}

#[allow(clippy::disallowed_methods, reason = "this thread has no environment")]
fn read_input_to_end() {
    let (input, mut buffer) = (stdin(), [0u8; 1024]);
    loop {
        // The descriptor may be non-blocking. If this fails, so does the read.
        let _ = poll(&mut [PollFd::new(&input, PollFlags::IN)], None);
        // A job in the background would be stopped if it read its terminal.
        if tcgetpgrp(&input).is_ok_and(|foreground| foreground != getpgrp()) {
            thread::sleep(BACKGROUND_INTERVAL);
            continue;
        }
        match read(&input, &mut buffer[..]) {
            Ok(1..) | Err(Errno::INTR | Errno::AGAIN) => {}
            Ok(0) | Err(_) => return,
        }
    }
}
