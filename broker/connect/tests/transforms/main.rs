//! The transforms against what those of Kafka Connect 4.3.1 have done.
//!
//! The first line of `transforms.jsonl` has the records. Each other line has a configuration and, for each record, the members that
//! Kafka has changed, `null` if it has dropped the record, or `"error"`.

mod debezium;

use ottla_connect::{
    Config, Plugins, Result,
    converters::Converter,
    data::{Data, Record},
    transforms::Chain,
};
use serde_json::{Value as Json, json};

fn converter(class: &str, has_schemas: bool) -> Box<dyn Converter> {
    let config = [("schemas.enable", has_schemas.to_string()), ("replace.null.with.default", "false".into())];
    Plugins::default().converter(class, &config.into_iter().collect()).unwrap()
}

fn read(given: &Json) -> Record {
    let data = |value: &Json| {
        converter("JsonConverter", value.get("payload").is_some()).decode(&value.to_string().into()).unwrap()
    };
    let header = |pair: &Json| {
        (
            pair[0].as_str().unwrap().into(),
            converter("SimpleHeaderConverter", false)
                .decode(&pair[1].as_str().unwrap().to_owned().into())
                .unwrap(),
        )
    };
    let mut record =
        Record::new(given["topic"].as_str().unwrap(), data(&given["value"])).with_key(data(&given["key"]));
    (record.partition, record.offset, record.timestamp) = (
        given["partition"].as_i64().map(|index| index as i32),
        given["offset"].as_i64(),
        given["timestamp"].as_i64(),
    );
    record.headers = given["headers"].as_array().unwrap().iter().map(header).collect();
    record
}

fn changes(record: Record, given: &Json) -> Result<Json> {
    let data = |data: &Data| {
        Ok::<_, ottla_connect::Error>(
            converter("JsonConverter", data.schema.is_some())
                .encode(data)?
                .map(|bytes| serde_json::from_slice::<Json>(&bytes).unwrap()),
        )
    };
    let text = |data| {
        converter("SimpleHeaderConverter", false)
            .encode(data)
            .unwrap()
            .map(|bytes| String::from_utf8(bytes.into()).unwrap())
    };
    let headers: Vec<_> = record.headers.iter().map(|(name, value)| json!([&**name, text(value)])).collect();
    let mut all = json!({"topic": &*record.topic, "key": data(&record.key)?, "value": data(&record.value)?, "headers": headers});
    all.as_object_mut().unwrap().retain(|name, value| given[name] != *value);
    Ok(all)
}

#[test]
fn transforms_do_what_those_of_kafka_do() {
    let mut lines = include_str!("transforms.jsonl").lines().map(|line| line.parse::<Json>().unwrap());
    let (records, mut differences) = (lines.next().unwrap(), Vec::new());
    for (case, line) in lines.zip(2..) {
        let config: Config = case["config"]
            .as_object()
            .unwrap()
            .iter()
            .map(|(name, value)| (name, value.as_str().unwrap()))
            .collect();
        // The results were recorded with Kafka's default for this setting.
        let aliases = config.list("transforms").into_iter();
        let defaults =
            Vec::from_iter(aliases.map(|alias| format!("transforms.{alias}.replace.null.with.default")));
        let config: Config = defaults.iter().map(|name| (&**name, "true")).chain(config.iter()).collect();
        let mut chain = Chain::new(&Plugins::default(), &config).unwrap();
        for (at, given) in records.as_array().unwrap().iter().enumerate() {
            let own = chain
                .apply(read(given))
                .and_then(|record| record.map_or(Ok(Json::Null), |record| changes(record, given)));
            if own.clone().unwrap_or(json!("error")) != case["changes"][at] {
                println!(
                    "line {line}, record {at}: {}\n  Kafka: {}\n  Ottla: {}",
                    case["config"],
                    case["changes"][at],
                    own.unwrap_or_else(|e| json!(e.to_string()))
                );
                differences.push((line, at));
            }
        }
    }
    // Kafka fails on a tombstone in MaskField, on a primitive in SetSchemaMetadata, and on a date without a schema. Its
    // SetSchemaMetadata also replaces a null by the field's default.
    assert_eq!(differences, [(20, 2), (21, 2), (26, 0), (26, 4), (30, 1)]);
}
