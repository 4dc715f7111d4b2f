//! Runs the tests of the client with brokers that are processes. They wait most of the time, so all run at once.

use std::{collections::BTreeSet, panic, sync::Mutex, thread, time::Duration};

use ottla_client::{Client, TokioEnv};

use super::{Test, tests};

/// The longest test waits for 80 s.
const TEST_MAX: Duration = Duration::from_secs(240);

/// The threads that have had a panic. A runtime goes on after that of a task.
static PANICKED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Runs each test with each broker, given by its name and its address; returns the tests that fail.
///
/// # Panics
/// The system gives no thread.
pub fn failures(brokers: &[(&str, &str)]) -> BTreeSet<String> {
    let panicked = || PANICKED.lock().expect("nothing panics with the lock");
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |what| {
        panicked().extend(thread::current().name().map(str::to_owned));
        print(what);
    }));
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for (broker, address) in brokers {
            for test in tests() {
                let thread = thread::Builder::new().name(format!("{} with {broker}", test.name));
                threads.push(thread.spawn_scoped(scope, || run(test, address)).expect("a thread"));
            }
        }
        for thread in threads {
            let name = thread.thread().name().map(str::to_owned);
            let has_failed = thread.join().is_err();
            panicked().extend(name.filter(|_| has_failed));
        }
    });
    std::mem::take(&mut panicked())
}

fn run(test: Test<TokioEnv>, address: &str) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("an event queue");
    runtime.block_on(async {
        let client = Client::to(address).expect("it is an address");
        tokio::time::timeout(TEST_MAX, test.run(client)).await.expect("it comes to an end");
    });
}
