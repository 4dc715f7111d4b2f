//! The broker in the production environment. Generic code is compiled where its types are chosen: that is here, once, for the
//! program and for whatever else serves real clients. The simulator does not depend on this crate, so a replay does not wait for it.

mod mounts;

use std::{future::Future, path::Path, pin::Pin, time::Duration};

use ottla_broker::{
    Broker, Running, StartError,
    preflight::{self, META_FILE},
    restore::{Restored, from_bucket, replay, restore_all},
    testing,
};
use ottla_core::{config::BrokerConfig, env::Env, types::ClusterId};
use ottla_net::env::{TokioEnv, close_to_others, read_config_file};
// Only a test uses it, but a dev-dependency cannot be optional.
#[cfg(feature = "references")]
use rdkafka as _;
use tokio_util::sync::CancellationToken;

use self::mounts::MountRecord;

/// A future, boxed so that the code that awaits it does not compile it too.
type Coming<T> = Pin<Box<dyn Future<Output = T>>>;

/// Starts a broker.
///
/// # Errors
/// As [`Broker::start`].
pub fn start(env: TokioEnv, config: BrokerConfig) -> Coming<Result<Running<TokioEnv>, StartError>> {
    let started = start_unless(env, config, CancellationToken::new());
    Box::pin(async { Ok(started.await?.expect("nobody tells it to stop")) })
}

/// Starts a broker, unless it is told to stop before.
///
/// # Errors
/// As [`Broker::start`].
pub fn start_unless(
    env: TokioEnv,
    config: BrokerConfig,
    told: CancellationToken,
) -> Coming<Result<Option<Running<TokioEnv>>, StartError>> {
    Box::pin(async move {
        let dirs = data_dirs(&config);
        check_mounts(&config)?;
        if let Some(dir) = config.get("ottla.remote.storage.url").and_then(|url| url.strip_prefix("file://"))
        {
            close_to_others(Path::new(dir));
        }
        let running = Broker::start_unless(env, config, &told).await?;
        for record in dirs.iter().filter(|_| running.is_some()).filter_map(|dir| MountRecord::of(dir)) {
            if let Err(e) = record.write() {
                tracing::warn!(
                    "{}: {e}: a later start will not notice if the disk is not mounted",
                    record.file.display()
                );
            }
        }
        Ok(running)
    })
}

fn data_dirs(config: &BrokerConfig) -> Vec<String> {
    let mut dirs = config.log_dirs();
    dirs.extend(config.get("metadata.log.dir").filter(|dir| !dir.is_empty()).map(String::from));
    dirs
}

/// Refuses a log directory without data that was on a disk which is not mounted now. The node would fill the file system below.
fn check_mounts(config: &BrokerConfig) -> Result<(), StartError> {
    // A disk that has failed returns an error instead, and goes offline alone.
    let is_empty = |dir: &&String| matches!(Path::new(dir).join(META_FILE).try_exists(), Ok(false));
    for dir in data_dirs(config).iter().filter(is_empty) {
        if let Some(record) = MountRecord::of(dir)
            && let Some(mount) = record.lost()
        {
            return Err(StartError::Refused(format!(
                "log.dirs: the data of {dir} was on a disk at {}, which is not mounted there: mount it or its replacement, or remove {} \
                 to start without that data",
                mount.display(),
                record.file.display()
            )));
        }
    }
    Ok(())
}

/// Checks a broker's settings, without changing anything.
///
/// # Errors
/// A setting does not fit the others.
pub fn check(config: &BrokerConfig) -> Result<(), StartError> {
    preflight::check(config, &|dir| !Path::new(dir).join(META_FILE).is_file(), &read_config_file)
}

/// See [`preflight::security_warnings`].
///
/// # Errors
/// As [`check`].
pub fn security_warnings(env: &TokioEnv, config: &BrokerConfig) -> Result<Vec<String>, StartError> {
    preflight::security_warnings(config, &read_config_file, env.wall())
}

/// Checks that a start would accept the log directories, without changing anything.
///
/// # Errors
/// A directory belongs to another program, node or cluster, or cannot be read.
pub fn check_directory(env: &TokioEnv, config: &BrokerConfig) -> Result<(), StartError> {
    check_mounts(config)?;
    preflight::check_directory(env, config)
}

/// Restores backups, as [`restore_all`] does.
pub fn restore<'a>(
    env: &'a TokioEnv,
    config: &'a BrokerConfig,
    dirs: &'a [String],
    cluster: Option<ClusterId>,
    accepts_loss: bool,
) -> Pin<Box<dyn Future<Output = Result<Restored, StartError>> + 'a>> {
    Box::pin(restore_all(env, config, dirs, cluster, accepts_loss))
}

/// Restores a cluster from a bucket, as [`from_bucket::restore`] does.
pub fn restore_from_bucket<'a>(
    env: &'a TokioEnv,
    config: &'a BrokerConfig,
    options: &'a from_bucket::Options,
    progress: &'a mut (dyn FnMut(&str) + Send),
) -> Pin<Box<dyn Future<Output = Result<from_bucket::Report, StartError>> + 'a>> {
    Box::pin(from_bucket::restore(env, config, options, progress))
}

/// Replays the journal of a directory that no broker uses into its segments. Returns the number of records that they lacked.
pub fn replay_journal<'a>(
    env: &'a TokioEnv,
    config: &'a BrokerConfig,
    dir: &'a str,
) -> Pin<Box<dyn Future<Output = Result<u64, StartError>> + 'a>> {
    Box::pin(replay::replay_journal(env, config, dir))
}

/// Stops it, as [`Running::stop`] does.
pub fn stop(running: Running<TokioEnv>) -> Coming<()> {
    Box::pin(running.stop())
}

/// See [`testing::fill_disk`].
pub fn fill_disk(broker: &Broker<TokioEnv>, is_full: bool) {
    testing::fill_disk(broker, is_full);
}

/// See [`testing::compact`].
pub fn compact<'a>(
    broker: &'a Broker<TokioEnv>,
    topic: &'a str,
    index: i32,
    end: Option<i64>,
    timeout: Duration,
) -> Pin<Box<dyn Future<Output = Result<i64, String>> + Send + 'a>> {
    Box::pin(testing::compact(broker, topic, index, end, timeout))
}
