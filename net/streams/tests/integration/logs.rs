//! Captures the library's warnings. All tests share one process, so a test looks for a name that only it uses.

use std::{io, sync::Once};

use parking_lot::Mutex;

static TEXT: Mutex<String> = Mutex::new(String::new());

struct Writer;

impl io::Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        TEXT.lock().push_str(&String::from_utf8_lossy(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) fn capture() {
    static INSTALL: Once = Once::new();
    let subscriber = tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(|| Writer);
    INSTALL.call_once(|| subscriber.init());
}

pub(crate) fn warnings_about(name: &str) -> String {
    TEXT.lock().split_inclusive('\n').filter(|line| line.contains(name)).collect()
}
