//! A streams application that repartitions its input, and counts it with a store on its disk.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::Client;
use ottla_sim::SimEnv;
use ottla_streams::{Builder, Config, Storage, Streams, Topology};

use super::process::{Process, read_all};

pub(super) const OUTPUT: &str = "counts";
pub(super) const CHANGELOG: &str = "counter-counts-changelog";
pub(super) const REPARTITION: &str = "counter-counts-repartition";
const KEYS: u64 = 7;

fn topology(input: &str) -> Topology {
    let builder = Builder::new();
    let numbers = builder.stream::<String, String>(input);
    let keyed = numbers.key_by(|_, number| (number.trim().parse::<u64>().unwrap_or(0) % KEYS).to_string());
    keyed.count("counts").updates().map(|key, count| (key.clone(), count.to_string())).to(OUTPUT);
    builder.build().expect("the topology is valid")
}

pub(super) async fn run(Process { client, input, stopping, .. }: Process) -> Result<(), String> {
    let mut config = Config::new("counter");
    config.storage = Storage::Directory("state".into());
    (config.checkpoint_interval, config.transaction_timeout) =
        (Duration::from_secs(1), Duration::from_secs(10));

    let streams = Streams::start_in(&topology(input), client, config).map_err(|e| e.to_string())?;
    streams.run_until(stopping.cancelled()).await.map_err(|e| e.to_string())
}

pub(super) async fn compare(client: &Client<SimEnv>, input: &[u64]) -> Result<(), String> {
    let (mut expected, mut found) = (BTreeMap::<u64, u64>::new(), BTreeMap::new());
    input.iter().for_each(|number| *expected.entry(number % KEYS).or_default() += 1);
    let parse = |bytes: Option<&[u8]>| {
        serde_json::from_slice::<u64>(bytes.unwrap_or_default()).map_err(|e| e.to_string())
    };
    for record in read_all(client, OUTPUT).await? {
        found.insert(parse(record.key.as_deref())?, parse(record.value.as_deref())?);
    }
    if found == expected { Ok(()) } else { Err(format!("has counted {found:?} instead of {expected:?}")) }
}
