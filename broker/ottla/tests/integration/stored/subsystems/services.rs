//! The schema registry, links, the mirror and Connect.

use std::{fs, path::Path};

use ottla_harness::{refused, wait_for};

use super::site::{ANY, JOURNAL, Site, assert_row, for_each_archive, strings};

#[test]
fn schemas_keep_their_ids_and_settings() {
    for_each_archive(ANY, |site| {
        site.start_with(&[format!("schema.registry.listeners=http://127.0.0.1:{}", site.registry)]);
        for schema in site.inputs["schemas"].as_array().unwrap() {
            let subject = schema["subject"].as_str().unwrap();
            let found = site.json(&format!("schema get {subject} --version {}", schema["version"]));
            assert_eq!(found["id"], schema["id"], "{subject}");
            assert!(found["schema"].as_str().unwrap().contains(schema["word"].as_str().unwrap()), "{found}");
        }
        assert_eq!(site.lines("consume orders --schema"), strings(&site.inputs["orders"]));
        assert!(!site.run("schema list").contains("-deleted"));
        let with_deleted = site.run("schema list --deleted");
        assert!(
            with_deleted.contains("soft-deleted") && !with_deleted.contains("hard-deleted"),
            "{with_deleted}"
        );
        assert!(site.run("schema config orders-value").contains("FULL"));

        // The highest id belonged to a schema that was deleted for good, and is not used again.
        let next_id = site.inputs["highest_schema_id"].as_i64().unwrap() + 1;
        site.feed("schema register new-value - --type avro", "\"boolean\"");
        assert_eq!(site.json("schema get new-value")["id"], next_id);
        site.feed("produce orders --schema", "{\"item\":\"oil\",\"count\":3}\n");
        if site.has(JOURNAL) {
            fs::write(site.path("text"), "no schema\n").unwrap();
            let (_, said) = refused(&mut site.command("produce orders text"));
            assert!(said.contains("confluent.value.schema.validation"), "{said}");
        }
    });
}

#[test]
fn a_link_keeps_its_credentials_and_goes_on() {
    for_each_archive(ANY, |site| {
        let _source = site.start_source();
        site.start();
        let link = &site.inputs["link"];
        let mut followed = strings(&link["followed"]);
        assert_eq!(site.lines("consume followed"), followed);
        assert_eq!(site.committed("link-readers", "followed"), link["offset"].as_i64());
        fs::write(site.path("text"), "new\n").unwrap();
        let (_, said) = refused(&mut site.command("produce followed text"));
        assert!(said.contains("link"), "{said}");
        site.run("produce promoted text");
        assert_eq!(
            site.lines("consume promoted"),
            [strings(&link["promoted"]), vec!["new".to_owned()]].concat()
        );

        // The source has another port now, and a link does not send its credentials to a new address. But it only
        // tries the old one once it has decrypted and parsed them.
        let old_address = site.json("link status east")[0]["source"].as_str().unwrap().to_owned();
        site.await_lines("link status east", &format!("the source {old_address} "));
        assert_eq!(site.json("link status east")[0]["credentials_encrypted"] == true, site.has(JOURNAL));
        if !site.has(JOURNAL) {
            // Credentials that were stored in the clear are encrypted as soon as the cluster can.
            site.start_with(&[format!("ottla.link.secret={}", "s".repeat(32))]);
            site.run("cluster finalize");
            site.await_lines("link status east -o json", r#""credentials_encrypted":true"#);
        }
        let alter = format!("link alter east --source 127.0.0.1:{}", site.source.sasl);
        let (_, said) = refused(&mut site.command(&alter));
        assert!(said.contains("the link has credentials"), "{said}");

        let login = fs::read_to_string(site.path("alice-SCRAM-SHA-512.properties")).unwrap();
        fs::write(site.path("copier.properties"), login.replace("alice", "copier")).unwrap();
        site.run(&format!("{alter} --source-config copier.properties"));
        site.run(&format!("produce followed text -b 127.0.0.1:{}", site.source.plain));
        followed.push("new".to_owned());
        assert_eq!(site.await_lines("consume followed", "new"), followed);
        site.run("link verify east --topics followed");
    });
}

#[test]
fn the_mirror_goes_on_from_its_positions() {
    for_each_archive(ANY, |site| {
        let _source = site.start_source();
        site.start();
        let mut expected = strings(&site.inputs["mirrored"]);
        assert_eq!(site.run("consume A.mirrored --read-committed").lines().count(), expected.len());
        let source = format!("127.0.0.1:{}", site.source.plain);
        site.feed(&format!("produce mirrored -b {source}"), "new\n");
        expected.push("new".to_owned());
        let clusters = format!(
            "--set A.bootstrap.servers={source} --set B.bootstrap.servers=127.0.0.1:{}",
            site.main.plain
        );
        let _mirror = site.spawn(&format!("mirror mirror.properties --http= {clusters}"));
        assert_eq!(site.await_lines("consume A.mirrored --read-committed", "new"), expected);
        // The group had read all the old records in the source.
        assert_eq!(site.run("consume A.mirrored --read-committed -g mirror-readers -n 1"), "new\n");
    });
}

/// Waits until a file has this text, and returns its lines.
fn await_file(file: &Path, text: &str) -> Vec<String> {
    let found = wait_for(text, || fs::read_to_string(file).ok().filter(|found| found.contains(text)));
    found.lines().map(str::to_owned).collect()
}

/// Leaves the S3 sink only its checkpoints to tell where it was.
fn prepare_s3_sink(site: &Site) {
    let lake = site.path("files/lake");
    fs::write(site.path("files/lake.properties"), format!("url=file://{}\n", lake.display())).unwrap();
    fs::remove_file(lake.join("topics/lines/partition=0/lines+0+0000000000.json")).unwrap();
    site.run("group delete connect-lake");
}

#[test]
fn connectors_go_on_from_their_offsets() {
    for_each_archive(ANY, |site| {
        site.start();
        let has_s3_sink = site.inputs["has_s3_sink"] == true;
        if has_s3_sink {
            prepare_s3_sink(site);
        }
        let old = strings(&site.inputs["lines"]);
        let all = [old.clone(), vec!["new".to_owned()]].concat();
        fs::write(site.path("files/lines.txt"), all.join("\n") + "\n").unwrap();
        let _worker = site.spawn("connect worker.properties");

        assert_eq!(await_file(&site.path("files/writer.txt"), "new\n"), all);
        assert_eq!(site.lines("consume lines --read-committed"), all);
        let connectors = site.await_lines("connect list", "PAUSED").join("\n");
        assert_row(&connectors, &["paused", "PAUSED"]);
        assert!(!connectors.contains("deleted"), "{connectors}");
        assert_eq!(await_file(&site.path("files/paused.txt"), "line-0"), old);
        site.run("connect resume paused");
        assert_eq!(await_file(&site.path("files/paused.txt"), "new\n"), all);

        if has_s3_sink {
            // Each object has two records, so the last old line was not written yet.
            let objects = site.path("files/lake/topics/lines/partition=0");
            assert_eq!(
                await_file(&objects.join("lines+0+0000000004.json"), "new"),
                ["\"line-4\"", "\"new\""]
            );
            assert!(!objects.join("lines+0+0000000000.json").exists(), "the sink has started over");
        }
    });
}
