//! A tiered topic as an operator sees it: in `topic describe`, `health` and the metrics. The store is a directory.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use ottla_harness::{broker, get, ottla, port, refused, run, tool, wait_for};
use serde_json::Value;
use tempfile::TempDir;

use crate::remedies::{remedies, until_says, until_served};

/// The settings of a broker that uploads at once, and whose metrics have all of their series soon.
pub(crate) fn store(bucket: &TempDir) -> Vec<String> {
    vec![
        "remote.log.storage.system.enable=true".into(),
        format!("ottla.remote.storage.url=file://{}", bucket.path().display()),
        "ottla.remote.upload.max.delay.ms=1".into(),
        "ottla.remote.backup.interval.ms=500".into(),
        "log.retention.check.interval.ms=100".into(),
    ]
}

/// Creates the topic `tiered`, and waits until `lines` are only in the store and a restore point covers them.
pub(crate) fn upload(at: u16, operators: u16, lines: &str) {
    let settings = ["-c", "remote.storage.enable=true", "-c", "local.retention.bytes=0"];
    ottla(at, &[&["topic", "create", "tiered", "-p", "1"], &settings[..]].concat(), "");
    ottla(at, &["produce", "tiered"], lines);
    wait_for("the upload", || {
        (tiers(at)["partitions"][0]["local_start"] == lines.lines().count()).then_some(())
    });
    wait_for("the metrics", || {
        let served = get(operators, "localhost", "/metrics").1;
        let series = ["ottla_restore_point_uploaded_age_seconds ", "ottla_tier_remote_bytes{"];
        series.iter().all(|series| served.contains(series)).then_some(())
    });
}

fn tiers(at: u16) -> Value {
    let described = ottla(at, &["topic", "describe", "tiered", "--output", "json"], "");
    serde_json::from_str::<Value>(&described).unwrap()["tiers"].clone()
}

fn logs(dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_log = |path: &Path| path.extension().is_some_and(|extension| extension == "log");
    entries.flat_map(|path| if is_log(&path) { vec![path] } else { logs(&path) }).collect()
}

#[test]
fn sizes_are_shown_and_a_missing_or_corrupt_object_fails_the_health_check() {
    let (dir, bucket, operators) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap(), port());
    let settings = [store(&bucket), vec![format!("ottla.http.listener=127.0.0.1:{operators}")]].concat();
    let (node, at) = broker(&dir, &settings);
    let lines: String = (0..3_000).map(|number| format!("{number:01000}\n")).collect();
    upload(at, operators, &lines);
    let objects = logs(&bucket.path().join("topics"));
    let bodies: Vec<Vec<u8>> = objects.iter().map(|path| fs::read(path).unwrap()).collect();
    let described = tiers(at);
    assert_eq!(described["remote_bytes"], bodies.iter().map(Vec::len).sum::<usize>(), "{described}");
    assert_eq!(
        (&described["local_bytes"], &described["pending_age_ms"]),
        (&0.into(), &0.into()),
        "{described}"
    );
    assert!(ottla(at, &["topic", "describe", "tiered"], "").contains("remote; all records are uploaded"));
    assert!(ottla(at, &["health"], "").starts_with("all is well"));

    objects.iter().for_each(|path| fs::remove_file(path).unwrap());
    let start_reader = || {
        let mut reader = tool(at, &["consume", "tiered"]);
        ottla_harness::Node::of(
            reader.stdout(std::process::Stdio::null()).stderr(std::process::Stdio::null()).spawn().unwrap(),
        )
    };
    let reader = start_reader();
    wait_for("the problem", || tiers(at)["partitions"][0]["problem"].is_string().then_some(()));
    drop(reader);
    let (_, said) = refused(&mut tool(at, &["health"]));
    assert!(
        said.contains("tiered-0") && said.contains(".log is missing") && said.contains("put the object back"),
        "{said}"
    );

    // Only a read finds corruption, so the restarted broker knows of it through the stored loss.
    for (path, body) in objects.iter().zip(&bodies) {
        fs::write(path, Vec::from_iter(body.iter().map(|byte| !byte))).unwrap();
    }
    let (reader, loss) =
        (start_reader(), r#"ottla_condition{id="object-corrupt",subject="partition tiered-0""#);
    until_served(operators, loss);
    // The metric also shows a loss that the controller has yet to store.
    let has_loss = |path| fs::read(path).is_ok_and(|log| log.windows(14).any(|id| id == b"object-corrupt"));
    wait_for("the stored loss", || logs(dir.path()).into_iter().any(has_loss).then_some(()));
    drop(reader);
    node.stop();
    let (_node, at) = broker(&dir, &settings);
    until_served(operators, loss);
    let [mut health, mut acknowledge] = remedies("OttlaTieredPartitionsFailing", &tool(at, &[]), &[]);
    until_says(&mut health, ".log is damaged");

    // The new leader's scrub must not see an object that is too short.
    for (path, body) in objects.iter().zip(&bodies) {
        fs::File::options().write(true).open(path).unwrap().write_all(body).unwrap();
    }
    run(&mut acknowledge, "");
    until_says(&mut health, "all is well");
    assert!(ottla(at, &["consume", "tiered"], "") == lines, "the records differ");

    ottla(
        at,
        &["topic", "alter", "tiered", "-c", "remote.log.copy.disable=true", "-c", "local.retention.bytes=-2"],
        "",
    );
    ottla(at, &["produce", "tiered"], "late\n");
    let [mut describe, mut find_hanging, _] =
        remedies("OttlaUploadsAreBehind", &tool(at, &[]), &[("topic", "tiered")]);
    until_says(&mut describe, "remote.log.copy.disable");
    run(&mut find_hanging, "");
}
