//! The pages of the manual, for tests that generate or run them.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// The path of a page or folder below `docs`.
pub fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs").join(name)
}

const UPDATE: &str = "UPDATE=1 cargo test --workspace --test integration reference";

/// Fails unless a reference page has this text. With `UPDATE=1` it writes the page instead.
pub fn assert_generated(name: &str, text: &str) {
    let page = format!("<!-- Generated from the code by `{UPDATE}`. -->\n\n{text}");
    assert_file(&format!("docs/reference/{name}"), &page);
}

/// Fails unless a file of the repository has this text. With `UPDATE=1` it writes the file instead.
pub fn assert_file(name: &str, text: &str) {
    let path = path("..").join(name);
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&path, text).expect("the file is writable");
    }
    assert!(fs::read_to_string(path).unwrap_or_default() == text, "{name} is outdated: run {UPDATE}");
}

/// The contents of a page's code blocks in one language.
pub fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    page.split(&format!("\n```{language}\n"))
        .skip(1)
        .filter_map(|rest| Some(rest.split_once("```")?.0))
        .collect()
}
