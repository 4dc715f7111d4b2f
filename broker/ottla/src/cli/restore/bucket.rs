//! `ottla restore --from`: builds a new cluster from the bucket of tiered storage.

use std::io::{Write as _, stderr, stdout};
use std::mem::discriminant;

use clap::Args;
use ottla_broker::restore::from_bucket::Options;
use ottla_broker_real as real;
use ottla_core::{
    config::BrokerConfig,
    env::{
        Env,
        objects::{StoreConfig, StoreLocation},
    },
    types::{ClusterId, Timestamp},
};
use ottla_input::time::parse_argument;
use ottla_net::env::TokioEnv;

use crate::cli::{Failure, Output, service::raise_descriptor_limit};

#[derive(Args)]
pub(super) struct BucketArguments {
    /// Restores from tiered storage: the original cluster's ottla.remote.storage.url. The keys come from --config, or
    /// from the provider's usual sources.
    #[arg(long, value_name = "URL")]
    from: Option<String>,
    /// Copies the records to this empty prefix for the new cluster, and leaves the original's as it is.
    #[arg(long, value_name = "URL", requires = "from")]
    to: Option<String>,
    /// Restores the state at this time: a date such as 2026-12-28T14:30+01:00, or an offset such as -1h.
    #[arg(long, value_name = "TIME", requires = "from", allow_hyphen_values = true)]
    until: Option<String>,
    /// Gives the original cluster's object store to the new one. The original then cannot upload or read its tiered records.
    #[arg(long, conflicts_with_all = ["to", "journal_only"])]
    pub(super) take_over: bool,
    /// Only prints what would be restored.
    #[arg(long, requires = "from")]
    dry_run: bool,
    /// The node id for each --dir (default: the original's if it had as many brokers, else 1, 2, ...).
    #[arg(long, value_name = "IDS", value_delimiter = ',', requires = "from")]
    node_ids: Vec<i32>,
    /// The address of an S3-compatible store, such as http://localhost:8333.
    #[arg(long, value_name = "URL", requires = "from")]
    endpoint: Option<String>,
    /// The bucket's region.
    #[arg(long, requires = "from")]
    region: Option<String>,
}

impl BucketArguments {
    pub(super) fn is_given(&self) -> bool {
        self.from.is_some()
    }

    pub(super) async fn restore(
        &self,
        env: &TokioEnv,
        config: &BrokerConfig,
        dirs: Vec<String>,
        cluster: Option<ClusterId>,
        accepts_loss: bool,
        output: Output,
    ) -> Result<(), Failure> {
        let configured =
            config.remote_config().map_err(|e| format!("--config: {e}"))?.map(|remote| remote.store);
        let from = self.store("--from", self.from.as_deref().unwrap_or_default(), configured.as_ref())?;
        let to = self.to.as_deref().map(|url| self.store("--to", url, configured.as_ref())).transpose()?;
        if (self.endpoint.is_some() || self.region.is_some())
            && !is_service(&from)
            && !to.as_ref().is_some_and(is_service)
        {
            return Err("--endpoint and --region are not for file:// URLs: remove them".into());
        }
        let mut options = Options::new(from, dirs);
        options.until = self.until(env.wall())?;
        options.nodes.clone_from(&self.node_ids);
        (options.to, options.cluster, options.accepts_loss) = (to, cluster, accepts_loss);
        (options.takes_over, options.is_dry_run) = (self.take_over, self.dry_run);
        raise_descriptor_limit();
        let is_json = matches!(output, Output::Json);
        // A closed pipe must not stop a restore halfway.
        let mut progress = |text: &str| {
            let _ = if is_json { writeln!(stderr(), "{text}") } else { writeln!(stdout(), "{text}") };
        };
        let report = real::restore_from_bucket(env, config, &options, &mut progress).await?;
        match &report.cluster {
            _ if is_json => writeln!(stdout(), "{}", serde_json::to_string(&report)?)?,
            None => writeln!(stdout(), "Nothing was changed (--dry-run).")?,
            Some(cluster) => writeln!(
                stdout(),
                "Restored as cluster {cluster}.\nStart all of its nodes with remote.log.storage.system.enable=true and \
                 ottla.remote.storage.url={},\nand with settings that name each other and no node of the old cluster.",
                report.url
            )?,
        }
        Ok(())
    }

    /// The store at `url`. Flags take precedence over the brokers' settings.
    fn store(&self, flag: &str, url: &str, configured: Option<&StoreConfig>) -> Result<StoreConfig, String> {
        let mut store = StoreConfig::new(url).map_err(|why| format!("{flag}: {why}"))?;
        if !is_service(&store) {
            return Ok(store);
        }
        // One provider's credentials are never sent to another.
        let configured =
            configured.filter(|other| discriminant(other.location()) == discriminant(store.location()));
        if let Some(path) = configured.and_then(StoreConfig::credentials_file) {
            store = store.with_credentials_file(path)?;
        }
        if let Some(endpoint) = self.endpoint.as_deref().or(configured.and_then(StoreConfig::endpoint)) {
            store = store.with_endpoint(endpoint).map_err(|why| format!("--endpoint: {why}"))?;
        }
        if let Some(region) = self.region.as_deref().or(configured.and_then(StoreConfig::region)) {
            store = store.with_region(region).map_err(|why| format!("--region: {why}"))?;
        }
        match configured.and_then(StoreConfig::keys) {
            Some(keys) => store.with_keys(keys.id.clone(), keys.secret.clone()),
            None => Ok(store),
        }
    }

    fn until(&self, now: Timestamp) -> Result<Option<Timestamp>, String> {
        let Some(text) = &self.until else { return Ok(None) };
        let until = Timestamp(parse_argument(text, now.0).map_err(|why| format!("--until: {why}"))?);
        if now < until {
            return Err(format!(
                "--until: {until} is in the future: a time without a zone is in UTC. Omit the option for the newest state"
            ));
        }
        Ok(Some(until))
    }
}

fn is_service(store: &StoreConfig) -> bool {
    !matches!(store.location(), StoreLocation::Directory { .. })
}
