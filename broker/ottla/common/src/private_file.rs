//! Files that hold secrets.

use std::{
    collections::BTreeMap,
    env,
    fs::{self, File, OpenOptions, Permissions},
    io::{self, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown},
    path::Path,
};

use ottla_core::{
    collect::CollectTree,
    config::{decode_properties, decode_text, parse_properties, print_property, resolve_providers},
};
use ottla_net::env::read_config_file;

/// Replaces a file in one durable step, with one that only its owner can read.
pub fn write(path: &Path, text: &str) -> Result<(), String> {
    install(path, text, |_| Ok(())).map_err(|e| format!("{}: {e}", path.display()))
}

/// Like [`write`], for a file that everyone may read.
pub fn write_public(path: &Path, text: &str) -> Result<(), String> {
    install(path, text, |file| file.set_permissions(Permissions::from_mode(0o644)))
        .map_err(|e| format!("{}: {e}", path.display()))
}

/// Like [`write`], but an existing file keeps its owner and its mode, and a symbolic link is followed. A service that runs
/// under another account can then still read it.
pub fn update(path: &Path, text: &str) -> Result<(), String> {
    let (Ok(target), Ok(old)) = (fs::canonicalize(path), fs::metadata(path)) else {
        return write(path, text);
    };
    let keep_access = |file: &File| {
        let new = file.metadata()?;
        if (new.uid(), new.gid()) != (old.uid(), old.gid()) {
            fchown(file, Some(old.uid()), Some(old.gid()))?;
        }
        file.set_permissions(old.permissions())
    };
    install(&target, text, keep_access).map_err(|e| format!("{}: {e}", path.display()))
}

/// Removes a file durably.
pub fn remove(path: &Path) -> Result<(), String> {
    fs::remove_file(path).and_then(|()| sync_parent(path)).map_err(|e| format!("{}: {e}", path.display()))
}

fn install(path: &Path, text: &str, set_access: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(format!(".{}.new", std::process::id()));
    // A killed run may have left it, and in a container every run has the same process id.
    let _ = fs::remove_file(&temporary);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
    file.write_all(text.as_bytes())
        .and_then(|()| set_access(&file))
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(&temporary, path))
        .inspect_err(|_| drop(fs::remove_file(&temporary)))?;
    sync_parent(path)
}

/// Makes the creation, renaming or removal of `path` durable.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    File::open(parent)?.sync_all()
}

/// Writes a client's properties to a private file, formatted by [`properties_text`].
pub fn write_properties(path: &Path, properties: &BTreeMap<String, String>) -> Result<(), String> {
    write(path, &properties_text(properties))
}

/// Formats a client's file: one [`client_property`] line for each entry, sorted by key.
pub fn properties_text(properties: &BTreeMap<String, String>) -> String {
    properties.iter().map(|(key, value)| client_property(key, value)).collect()
}

/// A line of a client's file. Java reads such a file as ISO 8859-1, so its own setting for passwords has only ASCII.
pub fn client_property(key: &str, value: &str) -> String {
    if key.ends_with("sasl.jaas.config") { java_property(key, value) } else { print_property(key, value) }
}

/// A line of a file that only Java reads.
pub fn java_property(key: &str, value: &str) -> String {
    let line = print_property(key, value);
    let escaped = |unit: u16| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    line.encode_utf16().map(escaped).collect()
}

/// Reads a text file with `decode`. An error names the file.
pub fn read_with(path: &Path, decode: fn(&[u8]) -> Result<String, String>) -> Result<String, String> {
    let bytes = read_config_file(&path.to_string_lossy()).map_err(|e| format!("{}: {e}", path.display()))?;
    decode(&bytes).map_err(|why| format!("{}: {why}", path.display()))
}

/// Reads and decodes a whole file. An error names the file.
pub fn read_text(path: &Path) -> Result<String, String> {
    read_with(path, decode_text)
}

/// Like [`read_text`], for a properties file, which may also be Latin-1.
pub fn read_properties_text(path: &Path) -> Result<String, String> {
    read_with(path, decode_properties)
}

/// Parses a properties file, leaving references unresolved. An error names the file and any malformed line.
pub fn read_properties(path: &Path) -> Result<BTreeMap<String, String>, String> {
    parse_properties(&read_properties_text(path)?)
        .map(BTreeMap::from_iter)
        .map_err(|line| format!("{}: line {line} is malformed", path.display()))
}

/// Replaces references such as `${env:PASSWORD}` in the properties of `path`, by the `config.providers` that they declare.
pub fn resolve_references(
    path: &Path,
    properties: BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, String> {
    let variables = env::vars_os()
        .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
        .collect_tree();
    resolve_providers(properties, &variables, &read_config_file)
        .map_err(|why| format!("{}: {why}", path.display()))
}

/// A properties file without some keys, and with its comments.
pub fn without(text: &str, is_dropped: impl Fn(&str) -> bool) -> String {
    let (mut kept, mut continues, mut drops) = (String::new(), false, false);
    for line in text.replace("\r\n", "\n").split_terminator(['\n', '\r']) {
        let is_comment = !continues && line.trim_start().starts_with(['#', '!']);
        if !continues {
            drops = line.trim_start().split(['=', ':', ' ', '\t']).next().is_some_and(&is_dropped);
        }
        continues = !is_comment && (line.len() - line.trim_end_matches('\\').len()) % 2 == 1;
        if !drops {
            kept.extend([line, "\n"]);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_keeps_the_mode_and_the_link_and_a_write_is_private() {
        let dir = tempfile::tempdir().unwrap();
        let (file, link) = (dir.path().join("file"), dir.path().join("link"));
        let state = || (fs::read_to_string(&file).unwrap(), fs::metadata(&file).unwrap().mode() & 0o777);
        fs::write(dir.path().join(format!("file.{}.new", std::process::id())), "left over").unwrap();
        write_public(&file, "a").unwrap();
        std::os::unix::fs::symlink(&file, &link).unwrap();
        update(&link, "b").unwrap();
        assert_eq!(state(), ("b".into(), 0o644));
        write(&file, "c").unwrap();
        assert_eq!(state(), ("c".into(), 0o600));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 2);
    }

    #[test]
    fn a_password_for_java_is_written_in_ascii() {
        let line = client_property("sasl.jaas.config", "a\\é😀");
        assert_eq!(line, "sasl.jaas.config=a\\\\\\u00e9\\ud83d\\ude00\n");
        assert_eq!(parse_properties(&line).unwrap()[0].1, "a\\é😀");
    }
}
