//! `ottla schema`: the subjects of a schema registry.

mod change;
mod imports;
mod register;
mod show;
mod source;
mod transfer;

use std::{
    io::{Write, stdout},
    path::PathBuf,
};

use clap::{Args, Subcommand, builder::NonEmptyStringValueParser};
use ottla_client::TokioEnv;
use ottla_serde::RegistryClient;
use serde_json::Value;

use self::source::Source;
use super::{Connect, Failure, Output, locate::Locate, printable};

#[derive(Args)]
pub(super) struct SchemaArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(flatten)]
    locate: Locate,
    #[command(subcommand)]
    command: SchemaCommand,
}

#[derive(Subcommand)]
enum SchemaCommand {
    /// Lists the subjects with their latest version, or all versions of one subject.
    List {
        /// The subject.
        subject: Option<String>,
        /// Includes soft-deleted versions.
        #[arg(long)]
        deleted: bool,
    },
    /// Prints a schema.
    Get {
        /// The subject.
        #[arg(required_unless_present = "id")]
        subject: Option<String>,
        /// A version number, or latest.
        #[arg(long, default_value = "latest", conflicts_with = "id")]
        version: String,
        /// The id that records carry.
        #[arg(long)]
        id: Option<i32>,
    },
    /// Registers a new version, unless the subject has this schema already. A .proto file is registered with its imports.
    Register {
        #[command(flatten)]
        source: Source,
        /// Sorts everything whose order has no meaning.
        #[arg(long)]
        normalize: bool,
        /// Skips the compatibility check of this subject, but not of its imports.
        #[arg(long)]
        force: bool,
    },
    /// Tests whether a schema is valid and compatible. If not, says why and exits with an error.
    Check(Source),
    /// Compares two versions or files. With one, compares it with the latest version; with none, shows the last change.
    Diff {
        /// The subject.
        subject: String,
        /// A version number, latest, or a file.
        #[arg(value_name = "VERSION_OR_FILE", num_args = 0..=2)]
        sides: Vec<String>,
    },
    /// Soft-deletes a subject or a version. Its records stay readable.
    Delete {
        /// The subject.
        subject: String,
        /// Only this version.
        #[arg(long, value_parser = NonEmptyStringValueParser::new())]
        version: Option<String>,
        /// Deletes it for good. Records that carry its ids may become unreadable.
        #[arg(long)]
        permanent: bool,
        /// Does not ask before a permanent deletion.
        #[arg(long, requires = "permanent")]
        yes: bool,
    },
    /// Shows or sets the compatibility level and the mode.
    Config(change::Settings),
    /// Prints all schemas with their ids, versions and settings, as JSON Lines.
    Export,
    /// Loads an export, and keeps its ids and versions. It can be repeated after an interruption.
    Import {
        /// The export, or - for standard input.
        file: PathBuf,
        /// Imports into this context, whose ids are its own.
        #[arg(long, value_name = "NAME")]
        context: Option<String>,
    },
}

/// A registry, and the format of results.
struct Session {
    registry: RegistryClient,
    output: Output,
}

impl Session {
    fn print(&self, text: &str, json: Value) -> Result<(), Failure> {
        match self.output {
            Output::Text => text.lines().try_for_each(|line| writeln!(stdout(), "{}", printable(line)))?,
            Output::Json => writeln!(stdout(), "{json}")?,
        }
        Ok(())
    }
}

pub(super) async fn main(env: TokioEnv, arguments: SchemaArguments, output: Output) -> Result<(), Failure> {
    let session = &Session { registry: arguments.locate.client(&env, &arguments.connect).await?, output };
    match arguments.command {
        SchemaCommand::List { subject, deleted } => show::list(session, subject.as_deref(), deleted).await,
        SchemaCommand::Get { subject, version, id } => {
            show::get(session, &subject.unwrap_or_default(), &version, id).await
        }
        SchemaCommand::Diff { subject, sides } => show::diff(session, &subject, sides).await,
        SchemaCommand::Register { source, normalize, force } => {
            register::register(session, &source, normalize, force).await
        }
        SchemaCommand::Check(source) => register::check(session, &source).await,
        SchemaCommand::Delete { subject, version, permanent, yes } => {
            change::delete(session, &subject, version, permanent, yes).await
        }
        SchemaCommand::Config(settings) => change::configure(session, settings).await,
        SchemaCommand::Export => transfer::export(session).await,
        SchemaCommand::Import { file, context } => transfer::import(session, &file, context.as_deref()).await,
    }
}
