//! What the comparison with Kafka Streams does not reach: processors, queries, descriptions and mistakes in topologies.

use std::time::Duration;

use ottla_streams::{
    Builder, Context, Json, KeyValueStore, OnBadRecord, Processor, Result, Schedule, Sessions, StoreHandle,
    TestDriver, TestRecord, Windows,
};

fn ms(time: u64) -> Duration {
    Duration::from_millis(time)
}

/// Sums values by key, and empties its store at each punctuation.
struct Batcher(KeyValueStore<String, i64>);

impl Processor<String, i64> for Batcher {
    type Key = String;
    type Value = String;

    fn stores(&self) -> Vec<StoreHandle> {
        vec![self.0.handle()]
    }

    fn schedules(&self) -> Vec<Schedule> {
        vec![Schedule::StreamTime(ms(10)), Schedule::WallClock(ms(1_000))]
    }

    fn process(
        &self,
        context: &mut Context<'_, '_, String, String>,
        key: &String,
        value: &i64,
    ) -> Result<()> {
        let sum = context.get(self.0, key)?.unwrap_or(0);
        context.put(self.0, key, &(sum + value))
    }

    fn punctuate(&self, context: &mut Context<'_, '_, String, String>, _: Schedule) -> Result<()> {
        context.for_each(self.0, None, None, |context, key, sum| {
            context.delete(self.0, &key)?;
            context.forward(&key, &format!("{sum}@{}", context.time()))
        })
    }
}

#[test]
fn a_processor_is_punctuated_by_stream_time_and_by_the_clock() {
    let builder = Builder::new();
    builder.stream("in").process(Batcher(builder.key_value_store("sums"))).to("out");
    let mut driver = TestDriver::new(&builder.build().unwrap());
    for (value, time) in [(1i64, 3), (2, 9), (4, 5), (8, 47), (16, 48)] {
        driver.pipe("in", "k".to_owned(), value, time).unwrap();
    }
    driver.advance_wall_clock(ms(999)).unwrap();
    assert_eq!(driver.get("sums", &"k".to_owned()), Ok(Some(16i64)));
    driver.advance_wall_clock(ms(5_000)).unwrap();
    assert_eq!(
        Vec::from_iter(driver.read::<String, String>("out").unwrap().into_iter().map(|(_, value)| value)),
        ["1@3", "14@47", "16@5999"]
    );
}

#[test]
fn windows_can_be_queried_until_their_retention_ends() {
    let builder = Builder::new();
    let input = builder.stream::<String, i64>("in");
    input.windowed(Windows::tumbling(ms(10)).grace(Duration::ZERO).retention(ms(30))).count("tumbling");
    input.sessions(Sessions::with_gap(ms(5)).grace(Duration::ZERO).retention(ms(30))).count("sessions");
    let mut driver = TestDriver::new(&builder.build().unwrap());
    for (key, time) in [("k", 1), ("k", 12), ("j", 13), ("k", 14), ("k", 35), ("k", 3)] {
        driver.pipe("in", key.to_owned(), 0i64, time).unwrap();
    }
    let of = |store| {
        Vec::from_iter(
            driver
                .windows::<_, i64>(store, &"k".to_owned(), 0..=99)
                .unwrap()
                .into_iter()
                .map(|(window, count)| (window.start, window.end, count)),
        )
    };
    assert_eq!(of("tumbling"), [(10, 20, 2), (30, 40, 1)]);
    assert_eq!(of("sessions"), [(12, 14, 2), (35, 35, 1)]);
    assert_eq!(driver.dropped(), 2);
    assert!(driver.get::<_, i64>("nope", &0i64).unwrap_err().to_string().ends_with("tumbling, sessions"));
}

#[test]
fn a_foreign_key_join_deletes_its_result_although_the_response_that_said_so_was_outdated() {
    let builder = Builder::new();
    // The changes of one record are all made before any response returns.
    let changes = builder
        .stream::<String, String>("left")
        .flat_map_values(|_, line| Vec::from_iter(line.split(' ').map(String::from)));
    let right = builder.table::<String, String>("right");
    changes
        .to_table("left")
        .join_by(&right, "joined", |row| Some(row[..1].to_owned()), |row, _| row.clone())
        .to("out");
    let mut driver = TestDriver::new(&builder.build().unwrap());
    for (topic, key, value) in [("right", "x", "-"), ("left", "k", "x1"), ("left", "k", "y2 y3")] {
        driver.pipe(topic, key.to_owned(), value.to_owned(), 0).unwrap();
    }
    assert_eq!(driver.read("out"), Ok(vec![("k".to_owned(), Some("x1".to_owned())), ("k".to_owned(), None)]));
}

#[test]
fn structs_are_json_and_headers_pass_through() {
    #[derive(Clone, serde::Serialize, serde::Deserialize)]
    struct Order {
        amount: i64,
    }
    impl Json for Order {}
    let builder = Builder::new();
    let (large, small) = builder.stream::<(), Order>("in").branch(|(), order| 9 < order.amount);
    large.to("large");
    small.to("small");
    let mut driver = TestDriver::new(&builder.build().unwrap()).on_bad_record(OnBadRecord::Skip);
    let record = |topic: &str, json: &str| TestRecord {
        topic: topic.into(),
        key: None,
        value: Some(json.into()),
        time: 1,
        headers: vec![("trace".into(), None)],
    };
    for json in [r#"{"amount": 10}"#, "{}", r#"{"amount": 9}"#] {
        driver.pipe_record(record("in", json)).unwrap();
    }
    assert_eq!(
        driver.take_records(),
        [record("large", r#"{"amount":10}"#), record("small", r#"{"amount":9}"#)]
    );
}

#[test]
fn a_topology_prints_as_text_and_as_a_diagram() {
    let builder = Builder::new();
    builder.stream::<(), String>("in").key_by(|(), word| word.clone()).count("n").to("out");
    let topology = builder.build().unwrap();
    let text = "Subtopology 0\n  0: read in\n  1: key by <- 0\n  2: write n-repartition <- 1\n\
                Subtopology 1\n  3: read n-repartition\n  4: count [n] <- 3\n  5: to stream <- 4\n  6: write out <- 5\n";
    assert_eq!(topology.to_string(), text);
    assert!(
        ["flowchart TD\n", "  s0[(\"n\")]\n", "  n2 ==> n3\n", "  n4 -.- s0\n"]
            .iter()
            .all(|line| topology.diagram().contains(line))
    );
}

#[test]
fn mistakes_in_a_topology_are_named() {
    type Input<'b> = ottla_streams::Stream<'b, String, String>;
    type Mistake = fn(&Builder, Input<'_>);
    let mistakes: [(&str, Mistake); 6] = [
        ("two stores are named n", |_, input| drop((input.count("n"), input.count("n")))),
        ("is read twice", |builder, _| drop(builder.table::<String, String>("in"))),
        ("\"a b\" cannot name", |_, input| drop(input.count("a b"))),
        ("at least 1 ms", |_, input| {
            drop(input.windowed(Windows::tumbling(ms(0)).grace(Duration::ZERO)).count("n"))
        }),
        ("more than 10000 windows", |_, input| {
            drop(input.windowed(Windows::hopping(Duration::MAX, ms(1)).grace(Duration::ZERO)).count("n"))
        }),
        ("needs a versioned table", |builder, input| {
            drop(input.with_grace(ms(1)).join_table(&builder.table::<String, String>("t"), "n", |_, _| ()))
        }),
    ];
    for (says, make) in mistakes {
        let builder = Builder::new();
        make(&builder, builder.stream("in"));
        let error = builder.build().unwrap_err().to_string();
        assert!(error.contains(says), "{error}");
    }
    let builder = Builder::new();
    builder.stream::<(), ()>("in").to("in");
    assert!(
        TestDriver::new(&builder.build().unwrap())
            .pipe("in", (), (), 0)
            .unwrap_err()
            .to_string()
            .contains("in a loop")
    );
}
