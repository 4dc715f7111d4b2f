//! The three converters with the built-in registry, from a table to a topic and back to a file.

use std::{
    io::{BufRead, BufReader, Write},
    net::TcpListener,
};

use super::Site;

#[test]
fn rows_pass_through_each_format() {
    let site = Site::start();
    site.append("t.csv", "id,dep time,delay\n1,0517,2.5\n2,NA,-1\n");
    let formats = [
        ("Avro", "AvroConverter", "dep_time"),
        ("Protobuf", "ProtobufConverter", "dep_time"),
        ("Json", "JsonSchemaConverter", "dep time"),
    ];
    for (name, class, _) in formats {
        let converter =
            format!("value.converter={class} value.converter.schema.registry.url={}", site.registry);
        site.run(&format!("topic create {name}"));
        site.create(&format!("in-{name}"), &format!("connector.class=FileStreamSource file=t.csv topic={name} format=csv integer.fields=id number.fields=delay null.value=NA {converter}"));
        site.create(
            &format!("out-{name}"),
            &format!("connector.class=FileStreamSink topics={name} file={name} format=jsonl {converter}"),
        );
    }
    for (name, _, field) in formats {
        assert_eq!(
            site.lines(name, 2),
            format!(
                "{{\"id\":1,\"{field}\":\"0517\",\"delay\":2.5}}\n{{\"id\":2,\"{field}\":null,\"delay\":-1.0}}\n"
            )
        );
        assert!(site.records(name, 2, "--schema").contains("\"0517\""));
    }
}

#[test]
fn the_default_registry_of_another_cluster_is_refused() {
    // If the port is taken, whatever listens there does not belong to this cluster either.
    if let Ok(listener) = TcpListener::bind("127.0.0.1:8081") {
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
                let body = r#"{"scope":{"clusters":{"kafka-cluster":"other"}}}"#;
                _ = write!(
                    stream,
                    "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
                    body.len()
                );
            }
        });
    }
    let site = Site::start();
    site.append("t.csv", "id\n1\n");
    site.run("topic create t");
    site.create(
        "in",
        "connector.class=FileStreamSource file=t.csv topic=t format=csv value.converter=AvroConverter",
    );
    site.expect("/connectors/in/status", &["FAILED", "set schema.registry.url"]);
}
