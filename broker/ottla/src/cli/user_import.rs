//! `ottla user import`: finds and replays the files of Apache Kafka's metadata.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use clap::Args;
use ottla_admin::access::{kafka_users::KafkaUsers, users};
use ottla_client::Client;

use super::{Failure, Output, consent::apply, printable, terminal};

const METADATA_DIR: &str = "__cluster_metadata-0";

#[derive(Args)]
pub(super) struct Import {
    /// The log directory of a Kafka node, its __cluster_metadata-0, or one snapshot in that.
    path: PathBuf,
    /// Only these users, comma-separated.
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    users: Vec<String>,
    /// Also replaces the passwords of users that exist here.
    #[arg(long)]
    replace: bool,
}

/// The files with this extension, by the offsets in their names.
fn numbered(dir: &Path, extension: &str) -> Result<BTreeMap<i64, PathBuf>, String> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(dir).map_err(|e| format!("{}: {e}", dir.display()))? {
        let path = entry.map_err(|e| format!("{}: {e}", dir.display()))?.path();
        let offset = path.file_name().and_then(|name| name.to_str()?.get(..20)?.parse().ok());
        found.extend(
            offset
                .filter(|_| path.extension().is_some_and(|own| own == extension))
                .map(|offset| (offset, path)),
        );
    }
    Ok(found)
}

/// Returns the offset that follows the file.
fn replay(users: &mut KafkaUsers, path: &Path, from: i64, is_last_segment: bool) -> Result<i64, String> {
    let replayed = fs::read(path).map_err(|e| e.to_string()).and_then(|bytes| users.replay(&bytes, from));
    match replayed {
        Ok((next, is_whole)) if is_whole || is_last_segment => Ok(next),
        Ok(_) => Err(format!("{}: it is truncated, or is not Kafka's metadata", path.display())),
        Err(why) => Err(format!("{}: {why}", path.display())),
    }
}

fn read(path: &Path) -> Result<KafkaUsers, String> {
    let mut users = KafkaUsers::default();
    if path.is_file() {
        if path.extension().is_some_and(|extension| extension == "log") {
            return Err(format!(
                "{}: one segment may lack users, or their later passwords: give its directory",
                path.display()
            ));
        }
        return replay(&mut users, path, 0, false).map(|_| users);
    }
    let dir = Some(path.join(METADATA_DIR)).filter(|dir| dir.is_dir()).unwrap_or(path.into());
    let (snapshot, segments) = (numbered(&dir, "checkpoint")?.pop_last(), numbered(&dir, "log")?);
    if snapshot.is_none() && segments.is_empty() {
        return Err(format!(
            "{} has no metadata log: give Kafka's metadata.log.dir, or the first of its log.dirs. With ZooKeeper, use `ottla user create`",
            path.display()
        ));
    }
    let mut next = 0;
    if let Some((end, snapshot)) = snapshot {
        replay(&mut users, &snapshot, 0, false)?;
        next = end;
    }
    let first = segments.range(..=next).next_back().map_or(next, |(base, _)| *base);
    let last = segments.keys().next_back().copied();
    for (&base, segment) in segments.range(first..) {
        if base > next {
            return Err(format!(
                "{}: the offsets {next} to {} are missing: copy the whole directory",
                dir.display(),
                base - 1
            ));
        }
        next = replay(&mut users, segment, next, Some(base) == last)?;
    }
    Ok(users)
}

impl Import {
    pub(super) async fn run(&self, client: &Client, output: Output) -> Result<(), Failure> {
        let plan = users::import(client, read(&self.path)?, &self.users, self.replace).await?;
        let imported = apply(plan, false, output).await?;
        let text = format!("imported {}", ottla_admin::words::counted(imported.len(), "user"));
        let names = if imported.is_empty() {
            String::new()
        } else {
            format!(": {}", printable(&imported.join(", ")))
        };
        terminal::print_result(output, text + &names, serde_json::json!({ "imported": imported }))
    }
}
