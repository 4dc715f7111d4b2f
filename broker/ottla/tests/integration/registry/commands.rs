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
