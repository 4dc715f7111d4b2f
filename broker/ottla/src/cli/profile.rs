//! `ottla profile`: named clusters. A profile is a Kafka client properties file in `~/.config/ottla/profiles`.

use std::{
    collections::BTreeMap,
    env,
    fs::{self, DirBuilder},
    io::{Write, stdout},
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
};

use clap::{Args, Subcommand};
use clap_complete::{ArgValueCandidates, CompletionCandidate};
use ottla_client::{ClientConfig, Security};
use serde_json::{Value, json};

use super::{Failure, Output, private_file, terminal::done};

pub(super) const SERVERS: &str = "bootstrap.servers";
/// The file that has the name of the default profile.
const CURRENT: &str = "current";

#[derive(Args)]
pub(super) struct ProfileArguments {
    #[command(subcommand)]
    command: ProfileCommand,
}

#[derive(Subcommand)]
enum ProfileCommand {
    /// Creates a profile, or changes it. With --command-config, it takes the settings of that file.
    #[command(
        visible_alias = "create",
        override_usage = "ottla profile set [OPTIONS] --bootstrap <BOOTSTRAP> <NAME>\n       \
                          ottla profile set [OPTIONS] --command-config <FILE> <NAME>"
    )]
    Set {
        /// The profile's name.
        name: String,
        /// Bootstrap broker addresses, comma-separated.
        #[arg(long, short)]
        bootstrap: Option<String>,
    },
    /// Makes a profile the default of all commands.
    Use {
        /// The profile's name. Without it, commands use the local broker again.
        #[arg(add = completions())]
        name: Option<String>,
    },
    /// Lists the profiles, and marks the default.
    List,
    /// Deletes a profile.
    Delete {
        /// The profile's name.
        #[arg(add = completions())]
        name: String,
    },
}

fn directory() -> Result<PathBuf, &'static str> {
    let given = env::var_os("XDG_CONFIG_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let base = given.or_else(|| Some(env::home_dir()?.join(".config")));
    Ok(base.ok_or("there is no place for profiles: set HOME or XDG_CONFIG_HOME")?.join("ottla/profiles"))
}

pub(super) fn path(name: &str) -> Result<PathBuf, Failure> {
    if !(1..=100).contains(&name.len())
        || !name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
    {
        return Err("the name of a profile has 1 to 100 letters, digits, '.', '_' and '-'".into());
    }
    Ok(directory()?.join(format!("{name}.properties")))
}

/// The names of the profiles, for a shell's completion.
pub(super) fn completions() -> ArgValueCandidates {
    ArgValueCandidates::new(|| names().into_iter().map(CompletionCandidate::new).collect())
}

pub(super) fn names() -> Vec<String> {
    let entries = directory().into_iter().flat_map(fs::read_dir).flatten().flatten();
    let mut names: Vec<String> = entries
        .filter_map(|entry| Some(entry.file_name().to_str()?.strip_suffix(".properties")?.to_owned()))
        .collect();
    names.sort();
    names
}

/// The name of the default profile.
pub(super) fn current() -> Option<String> {
    Some(fs::read_to_string(directory().ok()?.join(CURRENT)).ok()?.trim().to_owned())
        .filter(|name| !name.is_empty())
}

pub(super) fn exists(name: &str) -> Result<bool, Failure> {
    Ok(path(name)?.exists())
}

pub(super) fn read(name: &str) -> Result<BTreeMap<String, String>, Failure> {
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

pub(super) fn save(name: &str, properties: &BTreeMap<String, String>) -> Result<(), Failure> {
    write(path(name)?, &private_file::properties_text(properties))
}

/// An empty name selects none.
pub(super) fn make_current(name: &str) -> Result<(), Failure> {
    write(directory()?.join(CURRENT), name)
}

pub(super) fn main(
    arguments: ProfileArguments,
    file: Option<PathBuf>,
    output: Output,
) -> Result<(), Failure> {
    match arguments.command {
        ProfileCommand::Set { name, bootstrap } => {
            let mut properties = if exists(&name)? { read(&name)? } else { BTreeMap::new() };
            if let Some(file) = file {
                properties.retain(|key, _| key == SERVERS);
                properties
                    .extend(private_file::resolve_references(&file, private_file::read_properties(&file)?)?);
                // A profile is used from any directory.
                for (_, path) in
                    properties.iter_mut().filter(|(key, path)| key.ends_with(".location") && !path.is_empty())
                {
                    *path = std::path::absolute(path.trim())?.display().to_string();
                }
                Security::from_properties(&properties)?;
            }
            properties.extend(bootstrap.map(|servers| (SERVERS.into(), servers)));
            ClientConfig::new(properties.get(SERVERS).ok_or("give the brokers' addresses with --bootstrap")?)
                .check()?;
            save(&name, &properties)?;
            done(output, "saved", &name)?;
        }
        ProfileCommand::Use { name } => {
            name.as_deref().map(read).transpose()?;
            make_current(name.as_deref().unwrap_or_default())?;
            done(output, "using", name.as_deref().unwrap_or("no profile"))?;
        }
        ProfileCommand::Delete { name } => {
            read(&name)?;
            if current().as_ref() == Some(&name) {
                make_current("")?;
            }
            private_file::remove(&path(&name)?)?;
            done(output, "deleted", &name)?;
        }
        ProfileCommand::List => {
            let row = |name: String| {
                Ok((
                    current().as_ref() == Some(&name),
                    read(&name)?.remove(SERVERS).unwrap_or_default(),
                    name,
                ))
            };
            let rows = names().into_iter().map(row).collect::<Result<Vec<_>, Failure>>()?;
            if output == Output::Json {
                let one = |(is_default, servers, name)| json!({ "name": name, "bootstrap": servers, "default": is_default });
                return Ok(writeln!(stdout(), "{}", rows.into_iter().map(one).collect::<Value>())?);
            }
            writeln!(stdout(), "  {:<20} BOOTSTRAP", "PROFILE")?;
            for (is_default, servers, name) in rows {
                writeln!(stdout(), "{} {name:<20} {servers}", if is_default { '*' } else { ' ' })?;
            }
        }
    }
    Ok(())
}
