//! Files that hold secrets.

use std::{
    collections::BTreeMap,
    fs::{self, OpenOptions},
    io::Write,
    os::unix::fs::OpenOptionsExt,
    path::Path,
};

use ottla_core::config::{decode_text, parse_properties, print_property};
use ottla_net::env::read_config_file;

/// Replaces a file in one step, with one that only its owner can read.
pub(super) fn write(path: &Path, text: &str) -> Result<(), String> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(format!(".{}.new", std::process::id()));
    let written =
        OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary).and_then(|mut file| {
            file.write_all(text.as_bytes())
                .and_then(|()| file.sync_all())
                .and_then(|()| fs::rename(&temporary, path))
                .inspect_err(|_| drop(fs::remove_file(&temporary)))
        });
    written.map_err(|e| format!("{}: {e}", path.display()))
}

pub(super) fn write_properties(path: &Path, properties: &BTreeMap<String, String>) -> Result<(), String> {
    write(path, &properties_text(properties))
}

pub(super) fn properties_text(properties: &BTreeMap<String, String>) -> String {
    properties.iter().map(|(key, value)| print_property(key, value)).collect()
}

pub(super) fn read_text(path: &Path) -> Result<String, String> {
    read_config_file(&path.to_string_lossy())
        .map(|bytes| decode_text(&bytes))
        .map_err(|e| format!("{}: {e}", path.display()))
}

pub(super) fn read_properties(path: &Path) -> Result<BTreeMap<String, String>, String> {
    parse_properties(&read_text(path)?)
        .map(BTreeMap::from_iter)
        .map_err(|line| format!("{}: line {line} is malformed", path.display()))
}
