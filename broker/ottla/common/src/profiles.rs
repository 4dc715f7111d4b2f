//! The stored profiles. A profile is a Kafka client properties file in `~/.config/ottla/profiles`.

use std::{
    collections::BTreeMap,
    env,
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
};

use clap_complete::{ArgValueCandidates, CompletionCandidate};

use super::{Failure, private_file};

/// The property that holds a profile's broker addresses.
pub const SERVERS: &str = "bootstrap.servers";
/// The file that has the name of the default profile.
const CURRENT: &str = "current";

fn directory() -> Result<PathBuf, &'static str> {
    let given = env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let base = given.or_else(|| Some(env::home_dir()?.join(".config")));
    Ok(base.ok_or("there is no place for profiles: set HOME or XDG_CONFIG_HOME")?.join("ottla/profiles"))
}

/// The file of a profile, which need not exist. Fails if `name` is not a valid name.
pub fn path(name: &str) -> Result<PathBuf, Failure> {
    if !(1..=100).contains(&name.len())
        || !name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
    {
        return Err("the name of a profile has 1 to 100 letters, digits, '.', '_' and '-'".into());
    }
    Ok(directory()?.join(format!("{name}.properties")))
}

/// The names of the profiles, for a shell's completion.
pub fn completions() -> ArgValueCandidates {
    ArgValueCandidates::new(|| names().into_iter().map(CompletionCandidate::new).collect())
}

/// All saved profiles, sorted. Empty if their directory cannot be read.
pub fn names() -> Vec<String> {
    let entries = directory().into_iter().flat_map(fs::read_dir).flatten().flatten();
    let mut names: Vec<String> = entries
        .filter_map(|entry| Some(entry.file_name().to_str()?.strip_suffix(".properties")?.to_owned()))
        .collect();
    names.sort();
    names
}

/// The name of the default profile.
pub fn current() -> Option<String> {
    Some(fs::read_to_string(directory().ok()?.join(CURRENT)).ok()?.trim().to_owned())
        .filter(|name| !name.is_empty())
}

/// Whether the profile has a file. An invalid name is an error.
pub fn exists(name: &str) -> Result<bool, Failure> {
    Ok(path(name)?.exists())
}

/// Returns a profile's properties. A missing profile is an error.
pub fn read(name: &str) -> Result<BTreeMap<String, String>, Failure> {
    if !exists(name)? {
        return Err(format!("there is no profile {name}: see `ottla profile list`").into());
    }
    Ok(private_file::read_properties(&path(name)?)?)
}

fn write(path: PathBuf, text: &str) -> Result<(), Failure> {
    let directory = directory()?;
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&directory)
        .and_then(|()| private_file::sync_parent(&directory))
        .map_err(|e| format!("{}: {e}", path.display()))?;
    Ok(private_file::write(&path, text)?)
}

/// Creates or replaces a profile, and creates the directory of profiles if necessary.
pub fn save(name: &str, properties: &BTreeMap<String, String>) -> Result<(), Failure> {
    write(path(name)?, &private_file::properties_text(properties))
}

/// An empty name selects none.
pub fn make_current(name: &str) -> Result<(), Failure> {
    write(directory()?.join(CURRENT), name)
}
