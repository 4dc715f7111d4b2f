//! Without transactions, a commit that fails halfway does not leave a deduplication ahead of the store that it feeds.
//!
//! The broker refuses the changelog of that store, because one row is too large, and would accept the other.

use ottla_client::Codec;
use ottla_streams::{
    Builder, Context, Guarantee, KeyValueStore, Processor, Result, StoreHandle, Streams, Topology,
};

use crate::{
    logs,
    site::{Site, assert_says, await_tasks, while_running},
};

/// Writes the first record of each key to its stores, and passes it on.
struct First {
    stores: Vec<KeyValueStore<String, String>>,
    /// The size of the row `big` in the last store.
    big_bytes: usize,
}

impl Processor<String, String> for First {
    type Key = String;
    type Value = String;

    fn stores(&self) -> Vec<StoreHandle> {
        self.stores.iter().map(KeyValueStore::handle).collect()
    }

    fn process(
        &self,
        context: &mut Context<'_, '_, String, String>,
        key: &String,
        value: &String,
    ) -> Result<()> {
        if context.get(self.stores[0], key)?.is_some() {
            return Ok(());
        }
        for store in &self.stores {
            context.put(*store, key, value)?;
        }
        if key == "big" {
            context.put(self.stores[self.stores.len() - 1], key, &"x".repeat(self.big_bytes))?;
        }
        context.forward(key, value)
    }
}

fn topology(is_one_processor: bool, big_bytes: usize) -> Topology {
    let builder = Builder::new();
    let [seen, kept] = ["seen", "kept"].map(|name| builder.key_value_store::<String, String>(name));
    let input = builder.stream::<String, String>("in");
    if is_one_processor {
        input.process(First { stores: vec![seen, kept], big_bytes }).to("out");
    } else {
        let unique = input.process(First { stores: vec![seen], big_bytes: 1 });
        unique.process(First { stores: vec![kept], big_bytes }).to("out");
    }
    builder.build().unwrap()
}

/// Whether the store `kept` has a key, once the instance has its task.
fn is_kept(site: &Site, streams: &Streams, key: &str) -> bool {
    let key = key.to_owned();
    let found = || site.runtime.block_on(streams.get::<String, String>("kept", &key)).ok();
    while_running(streams, "its task", found).is_some()
}

fn the_refused_row_is_written_after_a_restart(is_one_processor: bool) {
    let site = Site::start(&[]);
    site.create("in", 1);
    site.create("out", 1);
    let start = |directory: &str, big_bytes: usize| {
        let mut config = site.config(directory);
        (config.guarantee, config.codec) = (Guarantee::AtLeastOnce, Codec::None);
        site.instance(&topology(is_one_processor, big_bytes), config)
    };
    let first = start("first", 2 << 20);
    site.write("in", "before=v");
    while_running(&first, "a commit", || (0 < first.metrics().commits).then_some(()));
    site.write("in", "big=v");
    assert_says(site.failure(first), &["app-kept-changelog-0 cannot be written"]);

    let second = start("second", 1);
    site.write("in", "after=v");
    while_running(&second, "the last record", || is_kept(&site, &second, "after").then_some(()));
    assert!(is_kept(&site, &second, "big"));
}

#[test]
fn a_store_misses_nothing_behind_another_operator() {
    the_refused_row_is_written_after_a_restart(false);
}

#[test]
fn the_stores_of_one_processor_stay_in_step() {
    the_refused_row_is_written_after_a_restart(true);
}

#[test]
fn a_commit_that_fails_between_the_batches_of_a_store_is_reported() {
    logs::capture();
    let site = Site::start(&[]);
    site.create("in", 1);
    let start = |big_bytes: usize| {
        let builder = Builder::new();
        let stores = vec![builder.key_value_store::<String, String>("torn")];
        let with_small_row = |key: &String, value: &String| {
            [format!("before-{key}"), key.clone()].map(|key| (key, value.clone()))
        };
        builder.stream::<String, String>("in").flat_map(with_small_row).process(First { stores, big_bytes });
        let mut config = site.config("only");
        (config.guarantee, config.codec) = (Guarantee::AtLeastOnce, Codec::None);
        site.instance(&builder.build().unwrap(), config)
    };
    let first = start(1);
    site.write("in", "small=v");
    while_running(&first, "a commit", || (0 < first.metrics().commits).then_some(()));
    site.stop(first);

    let second = start(2 << 20);
    // Restoration would skip the records of a task's first commit, and applies those of a later one.
    site.write("in", "other=v");
    while_running(&second, "a commit", || (0 < second.metrics().commits).then_some(()));
    assert_eq!(logs::warnings_about("app-torn-changelog-0"), "", "a clean restart is not reported");
    site.write("in", "big=v");
    assert_says(site.failure(second), &["app-torn-changelog-0 cannot be written"]);

    await_tasks(&start(1), 1);
    assert_says(logs::warnings_about("app-torn-changelog-0"), &["from offset 4 on that no commit covers"]);
}
