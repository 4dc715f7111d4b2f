//! A task on a thread of its own.

use std::{pin::Pin, sync::mpsc, thread};

use ottla_base::env::until;
use tokio::sync::oneshot;

type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Runs a task on a new thread, which calls `prepare` first, or in place if the machine gives none. Dropping the future ends
/// the task, and waits for that.
pub(super) async fn run(name: &'static str, prepare: fn(), task: Task) {
    let (give, given) = mpsc::channel::<Task>();
    let (stop, stopped) = oneshot::channel::<()>();
    let (end, ended) = oneshot::channel::<()>();
    let work = move || {
        prepare();
        // Timers alone need no descriptor.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let task = given.recv().expect("the task is sent once the thread is there");
        let stopped = async { stopped.await.unwrap_or(()) };
        runtime.expect("timers cannot fail").block_on(until(stopped, task));
        drop(end);
    };
    let Ok(thread) = thread::Builder::new().name(format!("ottla-{name}")).spawn(work) else {
        return task.await;
    };
    give.send(task).expect("the thread waits for it");
    let _running = Running(Some((stop, thread)));
    ended.await.unwrap_or(());
}

/// A thread, and the channel whose end stops it.
struct Running(Option<(oneshot::Sender<()>, thread::JoinHandle<()>)>);

impl Drop for Running {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            // A panic of the task has been reported.
            let _ = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_base::env::Env;

    use super::*;
    use crate::env::TokioEnv;

    #[test]
    fn a_task_that_blocks_holds_no_core_and_ends_with_the_environment() {
        let (release, released) = mpsc::channel();
        TokioEnv::run(1, async |env| {
            let (begin, begun) = oneshot::channel();
            env.spawn_beside("test", async move {
                begin.send(thread::current().id()).unwrap();
                released.recv_timeout(std::time::Duration::from_secs(60)).unwrap();
                std::future::pending().await
            });
            assert_ne!(begun.await.unwrap(), thread::current().id());
            release.send(()).unwrap();
        });
        assert!(release.send(()).is_err(), "the task is dropped");
    }
}
