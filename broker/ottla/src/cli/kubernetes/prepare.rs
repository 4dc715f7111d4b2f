//! `ottla cluster prepare`: the hook that makes the chart's decisions before each installation, upgrade and
//! rollback.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use clap::Args;
use ottla_client::{Client, ClientConfig};
use ottla_core::{
    collect::{CollectTree, FromItems},
    env::Env,
};
use ottla_http::Method;
use ottla_net::{env::TokioEnv, platform};
use serde_json::{Value, json};

use super::{
    api::Api, authority, certificates, layout::Installed, passwords, release::Release, rollout,
    secrets::Secrets, settings,
};
use crate::cli::{Failure, terminal::note};

const PAUSE: Duration = Duration::from_secs(1);
/// After this time, a request goes to another broker.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const CLIENT_FILE: &str = "node-client.properties";

#[derive(Args)]
pub(in crate::cli) struct PrepareArguments {
    /// The directory in which the chart describes the release.
    dir: PathBuf,
    /// How long to wait for a cluster that is healthy enough to restart.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = humantime::parse_duration)]
    wait: Duration,
    /// Goes on although the cluster is unhealthy. For repairs.
    #[arg(long)]
    force: bool,
    /// The release returns to an earlier revision.
    #[arg(long)]
    rollback: bool,
    /// Only publishes the clients' authority, whose secret may have come with the installation.
    #[arg(long)]
    authority_only: bool,
}

pub(in crate::cli) async fn main(env: &TokioEnv, arguments: &PrepareArguments) -> Result<(), Failure> {
    let api = Api::of_this_pod(env)?;
    let release = read_release(&arguments.dir.join("release.json"))?;
    if arguments.authority_only {
        return Ok(authority::publish(&api, &release).await?);
    }
    if arguments.rollback {
        let applied = api.get(&release.object("configmaps", "applied")).await?.unwrap_or_default();
        passwords::check_rollback(&release, &stored_json(&applied, "logins.json")?)?;
    }
    crate::cli::apply::check_file(&arguments.dir.join("content.json"))?;
    let installed = Installed::find(&api, &release).await?;
    installed.as_ref().map_or(Ok(()), |installed| installed.check_change(&release))?;
    let running = installed.as_ref().filter(|installed| installed.is_running());

    // Volumes hold passwords, but only running nodes depend on their authorities.
    let mut secrets = Secrets::new(&api, &release);
    passwords::provide(
        env,
        &mut secrets,
        &release,
        installed.as_ref().map_or(&[], |old| &old.layout.secrets),
    )
    .await?;
    certificates::provide(env, &mut secrets, &release, running.map_or(&[], |old| &old.layout.secrets))
        .await?;

    let hook = Hook { env, api: &api, release: &release, arguments };
    hook.check_settings(&secrets, running.is_some()).await?;
    if let Some(installed) = &installed {
        hook.approve_deletions().await?;
        hook.unless_forced(hook.await_health(installed).await)?;
        if release.layout.brokers < installed.layout.brokers {
            hook.drain().await?;
        }
    }
    secrets.commit().await?;
    authority::publish(&api, &release).await?;
    note(format_args!("{} is prepared", release.name));
    Ok(())
}

fn read_release(path: &Path) -> Result<Release, String> {
    let bytes = fs::read(path).map_err(|e| format!("{}: {e}", path.display()))?;
    serde_json::from_slice(&bytes)
        .map_err(|e| format!("{}: {e}: use the chart of this image's version", path.display()))
}

/// The JSON that a ConfigMap has under `key`, or null.
fn stored_json(map: &Value, key: &str) -> serde_json::Result<Value> {
    serde_json::from_str(map["data"][key].as_str().unwrap_or("null"))
}

/// A file for `ottla apply --previous` with the users and ACLs of all `files`.
fn access_of(files: [&Value; 2]) -> Value {
    let all = |section: &'static str| {
        files.into_iter().flat_map(move |file| file[section].as_array().into_iter().flatten())
    };
    let users = BTreeSet::from_items(all("users").filter_map(|user| user["name"].as_str()));
    let users = Vec::from_iter(users.into_iter().map(|name| json!({ "name": name })));
    json!({ "users": users, "acls": Vec::from_iter(all("acls")) })
}

struct Hook<'a> {
    env: &'a TokioEnv,
    api: &'a Api,
    release: &'a Release,
    arguments: &'a PrepareArguments,
}

impl Hook<'_> {
    fn client(&self) -> Result<Client, Failure> {
        let client = Client::from_file(&self.arguments.dir.join(CLIENT_FILE).to_string_lossy())?;
        Ok(client.reconfigured(ClientConfig { request_timeout: REQUEST_TIMEOUT, ..client.config().clone() }))
    }

    fn unless_forced(&self, result: Result<(), Failure>) -> Result<(), Failure> {
        match result {
            Err(why) if self.arguments.force => {
                note(format_args!("warning: upgrade.force overrides this: {why}"))
            }
            Err(why) => {
                return Err(
                    format!("{why}\nNothing was changed. To go on anyway, set upgrade.force=true").into()
                );
            }
            Ok(()) => {}
        }
        Ok(())
    }

    async fn check_settings(&self, secrets: &Secrets<'_>, is_running: bool) -> Result<(), Failure> {
        let missing = settings::write_files(secrets, self.release).await?;
        if !self.release.checks_settings {
            note("warning: upgrade.checkSettings is off");
            return Ok(());
        }
        let checked = match missing.first() {
            Some(secret) => {
                Err(format!("the nodes need the secret {secret}, which does not exist yet").into())
            }
            None => settings::check(self.release, &self.arguments.dir),
        };
        match checked {
            // What is missing may come with this installation, which has no node to lose.
            Err(why) if !is_running && (self.release.has_extras || !missing.is_empty()) => {
                note(format_args!("warning: the settings are not verified: {why}"));
                Ok(())
            }
            Err(why) if self.release.has_extras || !missing.is_empty() => {
                Err(format!("{why}\nIf this upgrade brings what is missing, set upgrade.checkSettings=false")
                    .into())
            }
            checked => checked,
        }
    }

    /// Lets `apply.delete` remove only the topics that this change takes out of the values. Others may have
    /// been migrated here, also those that only a failed upgrade has listed. Users and grants that the values have had
    /// are always revoked.
    async fn approve_deletions(&self) -> Result<(), Failure> {
        let installed = self.api.get(&self.release.object("configmaps", "apply")).await?.unwrap_or_default();
        let installed = stored_json(&installed, "cluster.json")?;
        let applied = self.api.get(&self.release.object("configmaps", "applied")).await?.unwrap_or_default();
        let previous = access_of([&installed, &stored_json(&applied, "access.json")?]);
        let applied: BTreeSet<&str> =
            applied["data"]["topics"].as_str().unwrap_or_default().split(',').collect_tree();
        let names =
            installed["topics"].as_array().into_iter().flatten().filter_map(|topic| topic["name"].as_str());
        let removed: Vec<&str> =
            names.filter(|name| applied.contains(name) && !self.release.topics.contains(*name)).collect();
        let patch = json!({ "data": { "topics": removed.join(","), "previous.json": previous.to_string() } });
        self.api.send(Method::PATCH, &self.release.object("configmaps", "deletable"), Some(&patch)).await?;
        Ok(())
    }

    async fn await_health(&self, installed: &Installed) -> Result<(), Failure> {
        // cert-manager may not have issued the nodes' certificate yet.
        let client = match self.client() {
            Err(_) if !installed.is_running() => return Ok(()),
            client => client?,
        };
        let began = self.env.now();
        let mut reported = String::new();
        while let Err(why) = rollout::check(self.api, &client, self.release, &installed.replicas).await {
            if self.arguments.force || self.env.now().since(began) >= self.arguments.wait {
                return Err(why.into());
            }
            if why != reported {
                note(format_args!("waiting: {why}"));
            }
            reported = why;
            self.env.sleep(PAUSE).await;
        }
        Ok(())
    }

    async fn drain(&self) -> Result<(), Failure> {
        // A job outlives Helm's timeout, and would move replicas onto the brokers that are being emptied.
        let job = self.release.object("jobs", "scale");
        self.api.send(Method::DELETE, &format!("{job}?propagationPolicy=Foreground"), None).await?;
        while self.api.get(&job).await?.is_some() {
            self.env.sleep(PAUSE).await;
        }
        let status = Command::new(platform::own_program())
            .args(["cluster", "scale", "--drain-only", "--command-config"])
            .arg(self.arguments.dir.join(CLIENT_FILE))
            .args(self.release.drain.iter().flatten())
            .status()?;
        if status.success() { Ok(()) } else { Err("the brokers were not drained, so their pods stay".into()) }
    }
}
