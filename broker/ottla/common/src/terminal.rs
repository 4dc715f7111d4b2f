//! What commands share at a terminal: notes, progress bars, escapes and Ctrl-C.

use std::{
    fmt::Display,
    io::{self, Write},
};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use ottla_core::env::until;
use serde_json::{Value, json};
use tokio::signal::unix::{SignalKind, signal};

use super::{Failure, Output};

/// Writes a line to standard error, whose reader may be gone.
pub fn note(text: impl Display) {
    let _ = writeln!(io::stderr(), "{text}");
}

/// A progress bar that counts bytes. It shows only if standard error is a terminal.
pub fn progress(total_bytes: Option<u64>) -> ProgressBar {
    let (bar, template) = match total_bytes {
        Some(total) => (ProgressBar::new(total), "{wide_bar} {bytes}/{total_bytes}, {msg}, {eta} left"),
        None => (ProgressBar::no_length(), "{spinner} {bytes}, {msg}"),
    };
    bar.with_style(ProgressStyle::with_template(template).expect("the template is valid"))
        .with_finish(ProgressFinish::AndClear)
}

/// Catches SIGINT and SIGTERM from now on, and returns a future for the next of them.
pub fn interruption() -> io::Result<impl Future<Output = ()>> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    Ok(async move {
        until(async { interrupt.recv().await.unwrap_or(()) }, terminate.recv()).await;
    })
}

/// Replaces `\n`, `\r`, `\t`, `\0` and `\\` in an argument, since they are hard to type in a shell.
pub fn unescaped(text: &str) -> String {
    let part =
        |part: &str| part.replace("\\n", "\n").replace("\\r", "\r").replace("\\t", "\t").replace("\\0", "\0");
    text.split("\\\\").map(part).collect::<Vec<_>>().join("\\")
}

/// Prints a command's result in the chosen format.
///
/// # Errors
/// Standard output cannot be written.
pub fn print_result(output: Output, text: impl Display, json: Value) -> Result<(), Failure> {
    match output {
        Output::Text => Ok(writeln!(io::stdout(), "{text}")?),
        Output::Json => print_json(json),
    }
}

/// Prints a command's result as a line of JSON.
///
/// # Errors
/// Standard output cannot be written.
pub fn print_json(json: Value) -> Result<(), Failure> {
    Ok(writeln!(io::stdout(), "{json}")?)
}

/// Reports that something was done to a named thing, as in `created orders`.
pub fn done(output: Output, what: &str, name: &str) -> io::Result<()> {
    match output {
        Output::Text => writeln!(io::stdout(), "{what} {}", printable(name))?,
        Output::Json => writeln!(io::stdout(), "{}", json!({ what: name }))?,
    }
    Ok(())
}

/// A name that a client chose, for a line of a terminal: control characters are escaped.
pub fn printable(name: &str) -> String {
    name.chars().map(|c| if c.is_control() { c.escape_default().to_string() } else { c.into() }).collect()
}
