//! The command `chaos model`.

use std::{fs, process::Command};

use serde_json::Value;

/// Runs a command that must end with `code`, and returns its output and its errors.
fn model(words: &str, code: i32) -> String {
    let ended = Command::new(env!("CARGO_BIN_EXE_chaos"))
        .arg("model")
        .args(words.split_whitespace())
        .output()
        .unwrap();
    let output = String::from_utf8(if code == 2 { ended.stderr } else { ended.stdout }).unwrap();
    assert_eq!(ended.status.code(), Some(code), "{words}: {output}");
    output
}

#[test]
fn it_says_whether_the_bounds_are_covered() {
    assert!(model("", 0).contains("elections=2"));
    assert!(model("offsets --set commits=2", 0).contains("\ncomplete: "));
    assert!(model("offsets --states 10", 0).contains("\nincomplete: "));
    let json: Value = serde_json::from_str(&model("offsets --random --seeds 3 --json", 0)).unwrap();
    assert_eq!((json["result"].as_str(), json["schedules"].as_u64()), (Some("passed"), Some(3)));
}

/// Before KIP-890, a late request can open a transaction that has ended.
#[test]
fn its_output_replays() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("found");
    for format in ["", "--json"] {
        fs::write(&file, model(&format!("transactions-v1 --set delays=1 --set producers=1 {format}"), 1))
            .unwrap();
        assert!(model(&format!("--replay {}", file.display()), 1).contains("violation: TORN: "));
    }
}

/// A new leader has not read the key of the skipped record, so it acquires that key's next record at once, and sends it later.
#[test]
fn a_delivery_that_waits_for_its_write_keeps_the_key_order() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let schedule = "model: queue
bounds: members=1 records=6 dead_letters=0 keys=3 blocks=1
  1. member a fetches all records
  2. member a acknowledges offsets 2 to 2 with Reject
  3. the leader changes just after its write is stored
  4. an operator skips offset 2
  5. member a fetches all records";
    fs::write(&file, schedule).unwrap();
    assert!(model(&format!("--replay {}", file.path().display()), 0).contains("it gets offsets 5 to 5"));
}

#[test]
fn bad_input_is_refused_with_the_remedy() {
    for (words, remedy) in [
        ("paxos", "choose one of raft"),
        ("raft --set nodes=3", "it has voters"),
        ("raft --set voters=0", "from 1 to 7"),
        ("raft --set voters", "NAME=VALUE"),
        ("raft --seed 3", "--random"),
        ("controller --set replicas=4", "raise `brokers`"),
        ("controller --random --set replicas=4 --set brokers=3", "raise `brokers`"),
        ("--replay Cargo.toml", "exactly one line"),
    ] {
        let output = model(words, 2);
        assert!(output.contains(remedy), "{words}: {output}");
    }
}
