//! What the guide's commands do not show: keys, records that cannot be decoded, and moving a registry.

use ottla_harness::refused;

use super::Served;

const ROW: &str = r#"{"type":"record","name":"R","fields":[{"name":"zip","type":"string"},{"name":"n","type":["null","int"]}]}"#;

#[test]
fn rows_and_keys_are_encoded_and_a_foreign_record_is_named() {
    let served = Served::start();
    served.run("schema register t-value -", ROW);
    served.run("schema register t-key -", r#""string""#);
    served.run(
        "produce t --schema --key-schema --key-field zip --drop-unknown",
        "zip;n;more\r\n007;5;x\r\n8000;;y\r\n",
    );
    let printed = served.run("consume t --schema --key-schema --format key-value", "");
    assert_eq!(printed, "\"007\"\t{\"zip\":\"007\",\"n\":5}\n\"8000\"\t{\"zip\":\"8000\",\"n\":null}\n");
    served.run("health", "");
    served.run("serve --check", "");
    served.run("produce t", "plain\n");
    assert!(refused(&mut served.command("consume t --schema")).1.contains("offset 2 of t-0"));
    assert!(served.run("consume t --schema --keep-undecoded", "").ends_with("null}\nplain\n"));
}

#[test]
fn an_import_keeps_ids_deletions_and_settings_and_changes_nothing_on_a_conflict() {
    let (source, target, file) = (Served::start(), Served::start(), tempfile::NamedTempFile::new().unwrap());
    source.run("schema register z -", ROW);
    source.run("schema register a - --reference R=z", r#"["R"]"#);
    source.run("schema register a - --reference R=z:1", r#"["R","null"]"#);
    source.run("schema delete a --version 1", "");
    source.run("schema config a --compatibility full --mode readonly", "");
    let export = source.run("schema export", "");
    assert_eq!(target.run("schema import -", &export), "3 versions imported, 0 already present\n");
    assert_eq!(target.run("schema import -", &export), "0 versions imported, 3 already present\n");
    std::fs::write(&file, export.replace("zip", "code")).unwrap();
    assert!(refused(target.command("schema import").arg(file.path())).1.contains("nothing was imported"));
    assert_eq!(target.run("schema export", ""), export);
    target.run("schema import - --context old", &export.replace("zip", "code"));
    assert!(target.run("schema get :.old:z", "").contains("code"));
}

#[test]
fn a_proto_file_is_checked_and_registered_with_its_imports() {
    let (served, dir) = (Served::start(), tempfile::tempdir().unwrap());
    let write = |name: &str, body: &str| {
        std::fs::write(dir.path().join(name), format!("syntax = 'proto3'; {body}")).unwrap();
    };
    let run = |line: &str| ottla_harness::run(served.command(line).current_dir(&dir), "");
    let refusal = |line: &str| refused(served.command(line).current_dir(&dir)).1;
    std::fs::create_dir_all(dir.path().join("lib/shop")).unwrap();
    write(
        "order.proto",
        "import 'item.proto'; import 'shop/money.proto'; message Order { Item item = 1; Money sum = 2; }",
    );
    write(
        "item.proto",
        "import 'shop/money.proto'; import 'google/protobuf/any.proto'; message Item { Money price = 1; }",
    );
    let [register, check] =
        ["register", "check"].map(|verb| format!("schema {verb} t-value order.proto -I lib"));
    assert!(refusal(&register).contains("item.proto imports shop/money.proto, which is not in lib or ."));
    write("lib/shop/money.proto", "import 'item.proto';");
    assert!(refusal(&register).contains("cycle: item.proto -> shop/money.proto -> item.proto"));
    write("lib/shop/money.proto", "message Mony {}");
    assert!(refusal(&register).contains("item.proto: the type 'Money'"));
    write("lib/shop/money.proto", "message Money { int64 cents = 1; }");
    assert_eq!(run(&check), "compatible with t-value\n");
    assert!(!run("schema list").contains("money"));

    let expected = "shop/money.proto has this PROTOBUF schema as version 1, id 1\n\
        item.proto has this PROTOBUF schema as version 1, id 2\n\
        t-value has this PROTOBUF schema as version 1, id 3\n";
    assert_eq!([run(&register), run(&register)], [expected; 2]);
    assert_eq!(run(&check), "compatible: t-value has this schema as version 1\n");
    served.run("produce t --schema", r#"{"item":{"price":{"cents":5}}}"#);
    assert!(served.run("consume t --schema", "").contains(r#"{"price":{"cents":5}}"#));
    let named = run("schema register u-value order.proto --reference shop/money.proto=shop/money.proto");
    assert!(named.starts_with("item.proto has this PROTOBUF schema as version 1"), "{named}");
    assert!(run("schema register :.c:t-value order.proto -I lib").starts_with(":.c:shop/money.proto has"));

    // The registry cannot check the other files against this one, which it does not have.
    write("lib/shop/money.proto", "message Money { int64 cents = 1; string currency = 2; }");
    assert_eq!(run(&check), "compatible with t-value\n");
    write("order.proto", "import 'shop/money.proto'; message Order { Money sum = 2; int32 item = 1; }");
    assert!(refusal(&check).contains("not BACKWARD compatible with version 1 of t-value"));
    assert!(refusal(&register).contains("not BACKWARD compatible with version 1 of t-value"));
    assert!(run(&format!("{register} --force")).contains("t-value has this PROTOBUF schema as version 2"));
}

#[test]
fn metadata_and_rules_are_registered_and_files_must_be_utf_8() {
    let (served, dir) = (Served::start(), tempfile::tempdir().unwrap());
    let files: [(&str, &[u8]); 4] = [
        ("price.json", b"{\"const\":\"5 \xe2\x82\xac\"}"),
        ("mixed.json", b"{\"title\":\"\xc3\xa9\",\n\"const\":\"5 \x80\"}"),
        ("metadata.json", br#"{"properties":{"owner":"billing"}}"#),
        ("rules.json", br#"{"domainRules":[{"name":"positive","type":"CEL"}]}"#),
    ];
    files.iter().for_each(|(name, bytes)| std::fs::write(dir.path().join(name), bytes).unwrap());
    let refusal = |line: &str| refused(served.command(line).current_dir(&dir)).1;
    assert!(refusal("schema register s mixed.json").contains("mixed.json: line 2 is not UTF-8"));
    assert!(
        refusal("schema register s price.json --metadata rules.json").contains("\"domainRules\" is unknown")
    );
    let line = "schema register s price.json --metadata metadata.json --rules rules.json";
    ottla_harness::run(served.command(line).current_dir(&dir), "");
    let stored = served.run("schema export", "");
    assert!(["5 €", "billing", "positive"].iter().all(|part| stored.contains(part)), "{stored}");
}

#[test]
fn metrics_count_requests_schemas_and_damage() {
    let served = Served::start();
    let port = served.url.rsplit(':').next().unwrap().parse().unwrap();
    served.run("schema register t-value -", ROW);
    served.run("produce _schemas --key damaged", "x\n");
    assert_eq!(ottla_harness::get(port, "localhost", "/schemas/ids/9").0, "404");
    let text = ottla_harness::wait_for("the damaged record", || {
        let (_, text) = ottla_harness::get(port, "localhost", "/metrics");
        text.contains("ottla_registry_skipped_records_total 1\n").then_some(text)
    });
    for line in [
        r#"requests_total{operation="register",status="200"} 1"#,
        r#"requests_total{operation="get_by_id",status="404"} 1"#,
        r#"request_duration_seconds_count{operation="register"} 1"#,
        r#"schemas{type="AVRO"} 1"#,
        r#"schemas{type="JSON"} 0"#,
        "subjects 1",
        "failed_writes_total 0",
        "topic_readable 1",
    ] {
        assert!(text.contains(&format!("\nottla_registry_{line}\n")), "{line}: {text}");
    }
}
