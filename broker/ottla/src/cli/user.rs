//! `ottla user`: SCRAM users. Passwords never come from arguments, which other users of the machine can see.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use ottla_admin::{
    access::users::{self, Password},
    operation::ErrorKind,
};
use ottla_client::{
    Client, Env, TokioEnv,
    security::{Scram, Secret},
};
use ottla_core::collect::CollectTree;
use ottla_security::sasl::{ITERATIONS, Jaas, random_text};
use serde_json::json;

use super::{
    Connect, Failure, Output,
    consent::{apply, carry_out},
    printable, private_file, profiles,
    stored_passwords::Change,
    table, terminal,
};

#[derive(Args)]
pub(super) struct UserArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    #[command(subcommand)]
    command: UserCommand,
}

#[derive(Subcommand)]
enum UserCommand {
    /// Creates a user, by default with a random password that is printed once.
    #[command(alias = "add")]
    Create(NewPassword),
    /// Replaces a user's password. Your own is also replaced in your profiles, and in the files of `ottla secure init`.
    #[command(alias = "alter")]
    Password(NewPassword),
    /// Imports Apache Kafka's SCRAM users from its metadata log. They keep their passwords.
    Import(super::user_import::Import),
    /// Lists the users and their mechanisms.
    List,
    /// Deletes a user. Its open connections end, and its ACLs and quotas remain.
    Delete {
        /// The user's name.
        name: String,
    },
}

#[derive(Args)]
struct NewPassword {
    /// The user's name, without `User:`.
    name: String,
    /// Reads the password from the first line of a file, or of standard input with -.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Sets the password only for SCRAM-SHA-256, or only for SCRAM-SHA-512 (default: both).
    #[arg(long)]
    mechanism: Option<Scram>,
    /// How often the password is hashed, up to 16384.
    #[arg(long, default_value_t = *ITERATIONS.start())]
    iterations: u32,
    /// Writes a client properties file for this user, instead of printing the password.
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
}

pub(super) async fn main(env: TokioEnv, arguments: UserArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    match &arguments.command {
        UserCommand::Create(new) => new.set(&client, &arguments.connect, true, output).await,
        UserCommand::Password(new) => new.set(&client, &arguments.connect, false, output).await,
        UserCommand::Import(import) => import.run(&client, output).await,
        UserCommand::Delete { name } => carry_out(users::delete(&client, name).await?, false, output).await,
        UserCommand::List if output == Output::Json => {
            let users = client.list_users().await?;
            let one = |(name, credentials): (&String, &BTreeMap<Scram, i32>)| {
                let iterations: BTreeMap<_, _> =
                    credentials.iter().map(|(scram, count)| (scram.name(), count)).collect_tree();
                json!({ "name": name, "iterations": iterations })
            };
            terminal::print_json(users.iter().map(one).collect())
        }
        UserCommand::List => {
            let users = client.list_users().await?;
            let rows = users.iter().map(|(name, credentials)| {
                [name.clone(), credentials.keys().map(|scram| scram.name()).collect::<Vec<_>>().join(", ")]
            });
            Ok(table::print(["USER", "MECHANISMS"], rows)?)
        }
    }
}

impl NewPassword {
    async fn set(
        &self,
        client: &Client,
        connect: &Connect,
        is_new: bool,
        output: Output,
    ) -> Result<(), Failure> {
        let password: Secret = match self.password_file.as_deref() {
            Some(path) if path == "-" => {
                std::io::stdin().lines().next().transpose()?.unwrap_or_default().into()
            }
            Some(path) => private_file::read_text(path)?.lines().next().unwrap_or_default().into(),
            None => random_text(|| client.env().random_u64()).into(),
        };
        let stored = Password { secret: password.clone(), only: self.mechanism, iterations: self.iterations };
        let (verb, plan) = match is_new {
            true => ("created", users::create(client, &self.name, stored).await?),
            false => ("altered", users::set_password(client, &self.name, stored).await?),
        };
        let is_own = client.security().scram_of(&self.name).is_some();
        if let Err(failure) = apply(plan, false, output).await {
            let is_uncertain = failure.downcast_ref::<ottla_admin::operation::Error>().is_some_and(|error| {
                !error.steps.is_empty() || matches!(error.kind, ErrorKind::Timeout | ErrorKind::Unavailable)
            });
            if is_uncertain && is_own && self.password_file.is_none() {
                terminal::note(format_args!("the password may have been changed to {}", password.expose()));
            }
            return Err(failure);
        }
        let notes = Change { connect, user: &self.name, only: self.mechanism, password: &password }.store();
        let saved = self.save.as_deref().map(|path| self.write_client(path, connect, &password));
        // A generated password that is in no file would be lost.
        let shown = (self.password_file.is_none() && saved != Some(Ok(()))).then(|| password.expose());
        let suffix = shown.map_or(String::new(), |password| format!(" with the password {password}"));
        let text = format!("{verb} {}{suffix}", printable(&self.name));
        terminal::print_result(output, text, json!({ verb: self.name, "password": shown }))?;
        notes.iter().for_each(terminal::note);
        if is_own {
            terminal::note("other files and running programs that have the old password need the new one");
        }
        Ok(saved.unwrap_or(Ok(()))?)
    }

    fn write_client(&self, path: &Path, connect: &Connect, password: &Secret) -> Result<(), String> {
        let own = &connect.properties;
        let scram =
            self.mechanism.or_else(|| own.get("sasl.mechanism")?.parse().ok()).unwrap_or(Scram::Sha512);
        private_file::write_properties(
            path,
            &scram_properties(own, &connect.bootstrap, scram, &self.name, password),
        )
    }
}

/// The properties of a new client. It trusts what the client with the properties `own` trusts, and gets none of its credentials.
pub(super) fn scram_properties(
    own: &BTreeMap<String, String>,
    bootstrap: &str,
    scram: Scram,
    user: &str,
    password: &Secret,
) -> BTreeMap<String, String> {
    let is_shared = |key: &str| {
        ["ssl.truststore.", "ssl.ca.", "ssl.endpoint."].iter().any(|prefix| key.starts_with(prefix))
    };
    let mut properties: BTreeMap<String, String> =
        own.clone().into_iter().filter(|(key, _)| is_shared(key)).collect_tree();
    let protocol = own
        .get("security.protocol")
        .map(String::as_str)
        .filter(|protocol| protocol.eq_ignore_ascii_case("SASL_PLAINTEXT"))
        .unwrap_or("SASL_SSL");
    let login = Jaas::scram_login(user, password);
    let added = [
        (profiles::SERVERS, bootstrap),
        ("security.protocol", protocol),
        ("sasl.mechanism", scram.name()),
        ("sasl.jaas.config", login.expose()),
    ];
    properties.extend(added.map(|(key, value)| (key.into(), value.into())));
    properties
}
