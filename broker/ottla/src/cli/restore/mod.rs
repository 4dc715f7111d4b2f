//! `ottla restore`: makes copies of log directories the beginning of another cluster, or builds one from a bucket.

mod bucket;

use std::{
    io::{Write as _, stdout},
    os::unix::fs::MetadataExt,
    path::Path,
};

use clap::Args;
use ottla_admin::words::list;
use ottla_broker::restore::Restored;
use ottla_broker_real as real;
use ottla_core::{config::BrokerConfig, types::ClusterId};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{
    Failure, Output, counted,
    serve::{SettingsArguments, linked_partition},
    service::raise_descriptor_limit,
    terminal::{print_json, print_result},
};

#[derive(Args)]
pub(super) struct RestoreArguments {
    /// The backed-up log directories of all nodes. They are modified in place and must not be in use by a
    /// broker. With --from: an empty or new directory for each node of the new cluster.
    #[arg(long = "dir", required = true, num_args = 1.., value_name = "DIR")]
    dirs: Vec<String>,
    /// The id of the new cluster (default: random).
    #[arg(long, value_name = "ID")]
    cluster_id: Option<String>,
    /// Accepts data loss: partitions whose replicas are all missing start empty, and those whose replicas are
    /// all damaged are truncated before the damage. With --from: accepts the losses that the plan names.
    #[arg(long)]
    accept_loss: bool,
    /// Only writes the records of each directory's journal into its segments, and makes no new cluster. Do this before you copy a partition out of the directory.
    #[arg(long, conflicts_with_all = ["cluster_id", "accept_loss", "from"])]
    journal_only: bool,
    /// The brokers' properties file. Needed if message.max.bytes is above the default, and to adopt the original's
    /// object store. With --from, it supplies the store's endpoint, region and keys.
    #[arg(long)]
    config: Option<String>,
    #[command(flatten)]
    bucket: bucket::BucketArguments,
}

fn parse_cluster(id: Option<&str>) -> Result<Option<ClusterId>, Failure> {
    match id.map(str::trim) {
        Some("") => Err("--cluster-id: specify a non-empty id, or omit the option".into()),
        id => Ok(id.map(ClusterId::from)),
    }
}

fn read_config(file: Option<String>) -> Result<BrokerConfig, Failure> {
    let read = |file| SettingsArguments::of_file(file).read().map_err(|mistakes| mistakes.join("\n"));
    Ok(file.map(read).transpose()?.map_or_else(BrokerConfig::default, |read| read.config))
}

pub(super) async fn main(env: TokioEnv, arguments: RestoreArguments, output: Output) -> Result<(), Failure> {
    let RestoreArguments { dirs, cluster_id, accept_loss, journal_only, config, bucket } = arguments;
    if bucket.is_given() {
        let cluster = parse_cluster(cluster_id.as_deref())?;
        return bucket.restore(&env, &read_config(config)?, dirs, cluster, accept_loss, output).await;
    }
    if let Some(missing) = dirs.iter().find(|dir| !Path::new(dir).is_dir()) {
        return Err(format!("--dir {missing}: there is no such directory").into());
    }
    // Segments grow in place: what is written to one name of a file stands under the other, too.
    let is_linked = |dir: &&String| {
        std::fs::metadata(Path::new(dir).join("meta.properties")).is_ok_and(|found| 1 < found.nlink())
    };
    if let Some(linked) = dirs.iter().find(is_linked) {
        let why =
            "its files are hard links, so restoring would also modify the original: copy it with `cp -a`";
        return Err(format!("--dir {linked}: {why}").into());
    }
    if let Some(link) = dirs.iter().find_map(|dir| linked_partition(dir)) {
        let why = "is a link, so restoring would also modify the original: copy what it points to (tar \
             --dereference, cp -aL)";
        return Err(format!("--dir: {} {why}", link.display()).into());
    }
    let cluster = parse_cluster(cluster_id.as_deref())?;
    raise_descriptor_limit();
    let config = read_config(config)?;
    if journal_only {
        for dir in &dirs {
            let records = real::replay_journal(&env, &config, dir).await?;
            let text = format!("{dir}: restored {} from the journal", counted(records, "record"));
            print_result(output, text, json!({ "dir": dir, "records": records }))?;
        }
        return Ok(());
    }
    match (config.remote_config().map_err(|e| format!("--config: {e}"))?, bucket.take_over) {
        (Some(remote), false) => {
            return Err(format!(
                "the new cluster would take {} from the original: confirm that with --take-over, or for a drill leave the \
                 store out of --config",
                remote.store.url()
            )
            .into());
        }
        (None, true) => return Err("--take-over: name the object store in the file of --config".into()),
        _ => {}
    }
    let restored = real::restore(&env, &config, &dirs, cluster, accept_loss).await?;
    let Restored { cluster, nodes, topics, partitions, notes } = restored;
    if output == Output::Json {
        return print_json(json!({
            "cluster": cluster.to_string(), "nodes": nodes, "topics": topics, "partitions": partitions, "notes": notes,
        }));
    }
    for note in &notes {
        writeln!(stdout(), "note: {note}")?;
    }
    writeln!(
        stdout(),
        "cluster {cluster} of nodes {}: {}, {}\nStart all of its nodes, with settings that name \
         each other and no node of the old cluster. New nodes must\nname one of these in \
         controller.quorum.bootstrap.servers: otherwise they form a separate, empty cluster.\nSome \
         of them need the controller role (process.roles).",
        list(&Vec::from_iter(nodes)),
        counted(topics, "topic"),
        counted(partitions, "partition")
    )?;
    Ok(())
}
