//! `ottla profile`: named clusters.

use std::{
    collections::BTreeMap,
    io::{Write, stdout},
    path::PathBuf,
};

use clap::{Args, Subcommand};
use ottla_cli_common::profiles::{
    SERVERS, completions, current, exists, make_current, names, path, read, save,
};
use ottla_client::{ClientConfig, Security};
use serde_json::{Value, json};

use super::{Failure, Output, private_file, terminal::done};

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
