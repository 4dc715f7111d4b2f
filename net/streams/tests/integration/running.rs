//! Instances that start, stop, share the work and answer queries.

use ottla_harness::wait_for;
use ottla_serde::{Definition, Part, RegistryClient, SchemaType, Serializer};
use ottla_streams::{
    Builder, Endpoint, ErrorKind, Guarantee, Registered, Storage, Streams, TaskState, Topic,
};

use crate::site::{Site, counting};

fn has_tasks(streams: &Streams, state: TaskState, count: usize) -> Option<()> {
    (streams.metrics().tasks.iter().filter(|task| task.state == state).count() == count).then_some(())
}

#[test]
fn a_restart_reads_only_what_its_storage_lacks() {
    let site = Site::start(&[]);
    site.create("in", 1);
    let mut in_memory = site.config("a");
    (in_memory.storage, in_memory.guarantee) = (Storage::Memory, Guarantee::AtLeastOnce);
    let mut restored = Vec::new();
    for (round, config) in (1..).zip([site.config("a"), site.config("a"), in_memory, site.config("a")]) {
        site.write("in", "k=v");
        let streams = site.instance(&counting(), config);
        assert_eq!(site.read("out", round).last(), Some(&format!("k={round}")));
        restored.push(
            wait_for("the metrics", || {
                streams.metrics().tasks.pop().filter(|task| task.processed == 1 && task.lag == 0)
            })
            .restored,
        );
        site.stop(streams);
    }
    assert_eq!(restored, [0, 0, 2, 1]);
}

#[test]
fn two_instances_say_which_has_a_key_and_a_standby_takes_over() {
    let site = Site::start(&["group.streams.num.standby.replicas=1"]);
    site.create("in", 2);
    let [a, b] = [1, 2].map(|port| {
        let mut config = site.config(&port.to_string());
        config.endpoint = Some(Endpoint { host: "here".into(), port });
        site.instance(&counting(), config)
    });
    wait_for("the balance", || {
        [&a, &b].iter().try_for_each(|one| {
            has_tasks(one, TaskState::Running, 1).and(has_tasks(one, TaskState::Standby, 1))
        })
    });
    site.write("in", "k=1 k=2 k=3");
    let key = &"k".to_owned();
    let location = wait_for("the endpoints", || {
        a.locate("counts", key).ok().filter(|found| found.active.is_some() && found.standbys.len() == 1)
    });
    assert!(site.run("group describe app").contains("streams"));
    let (owner, other) = if location.is_local { (a, b) } else { (b, a) };
    let count = |streams: &Streams| site.runtime.block_on(streams.get::<String, i64>("counts", key));
    wait_for("the count", || (count(&owner) == Ok(Some(3))).then_some(()));
    assert_eq!(
        site.runtime.block_on(owner.range::<String, i64>("counts", None, None, 9)),
        Ok(vec![(key.clone(), 3)])
    );
    let elsewhere =
        wait_for("the endpoint", || count(&other).err().filter(|error| error.to_string().contains("here:")));
    assert!(
        elsewhere.kind() == ErrorKind::Elsewhere
            && elsewhere.to_string().ends_with(&location.active.unwrap().to_string()),
        "{elsewhere}"
    );
    wait_for("the standby", || other.metrics().tasks.iter().any(|task| 0 < task.restored).then_some(()));
    site.stop(owner.clone());
    assert_eq!(count(&owner).unwrap_err().kind(), ErrorKind::Unavailable);
    wait_for("the takeover", || (count(&other) == Ok(Some(3))).then_some(()));
    assert!(other.metrics().to_string().contains("ottla_streams_lag{task=\"0_1\"} 0\n"));
}

#[test]
fn records_with_schemas_are_read_and_written() {
    #[derive(serde::Serialize, serde::Deserialize)]
    struct Order {
        amount: i32,
    }
    let url = format!("http://127.0.0.1:{}", ottla_harness::port());
    let site = Site::start(&[&format!("schema.registry.listeners={url}")]);
    site.create("in", 1);
    let schema = Definition::new(
        SchemaType::Avro,
        r#"{"type":"record","name":"Order","fields":[{"name":"amount","type":"int"}]}"#,
    );
    let (registry, serializer) = site.runtime.block_on(async {
        let registry = RegistryClient::to(&url).unwrap();
        loop {
            match Serializer::register(&registry, "orders-value", &schema).await {
                Ok(serializer) => return (registry, serializer),
                Err(error) => assert!(error.is_retriable(), "{error}"),
            }
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
    });
    site.create("orders", 1);
    let orders = Topic::<String, Order>::with_value_format(
        "orders",
        Registered::new(&registry, "orders", Part::Value).writing(serializer),
    );
    let builder = Builder::new();
    builder
        .stream::<String, String>("in")
        .try_map_values(|_, text| text.parse().map(|amount| Order { amount }))
        .to(&orders);
    builder.stream(&orders).map_values(|_, order| (2 * order.amount).to_string()).to("out");
    let streams = site.instance(&builder.build().unwrap(), site.config("a"));
    site.write("in", "k=21");
    assert_eq!(site.read("out", 1), ["k=42"]);
    site.write("orders", "k=\0\0\0\x01\x01x");
    assert!(site.failure(streams).starts_with("topic orders, partition 0, offset 2: it cannot be decoded: "));
}
