//! Getting records in and out with `ottla produce` and `ottla consume`.

use std::{fs, io::Write, process::Stdio};

use ottla_harness::{Node, broker, ottla, refused, run, tool, wait_for};
use rustix::process::{Pid, Signal, kill_process};

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn an_export_loads_without_loss() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, at) = broker(&dir, &["num.partitions=2".into()]);
    let exported = concat!(
        r#"{"headers":[["h","1"],["h",null],["�","�","/w==","/g=="]],"key":"a\tb","offset":0,"partition":1,"timestamp":5,"value":"x\r\ny"}"#,
        "\n",
        r#"{"headers":[],"key":"","offset":1,"partition":1,"timestamp":6,"value":null}"#,
        "\n",
        r#"{"headers":[],"key":null,"offset":2,"partition":1,"timestamp":-1,"value":"\u0000�","value_base64":"AP4="}"#,
        "\n",
    );
    ottla(at, &words("produce copy --keep-partitions"), exported);
    assert_eq!(ottla(at, &words("consume copy -o json"), ""), exported);
}

#[test]
fn records_are_selected_by_place_time_and_content() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, at) = broker(&dir, &["transaction.state.log.num.partitions=1".into()]);
    for row in ["a;2020-01-01", "b;2020-01-02", "c;2020-01-03"] {
        ottla(
            at,
            &words("produce t1 --transaction --key-field id --timestamp-field day"),
            &format!("id;day\r\n{row}\r\n"),
        );
    }
    ottla(at, &words("produce t2 --key d -H trace=77"), "now\n");
    for (arguments, keys) in [
        ("t1 --from -2", "bc"),
        ("t1 --from -9", "abc"),
        ("t1 --from 2020-01-03", "c"),
        ("t1 --until 2020-01-03", "ab"),
        ("t1 --from -1 --until 4", "b"),
        ("t1 t2 --from -1h", "d"),
        ("t. --regex --grep ^77", "d"),
        ("t1 t2 --key c -n 1", "c"),
    ] {
        assert_eq!(ottla(at, &words(&format!("consume --template %k {arguments}")), ""), keys, "{arguments}");
    }
    assert!(refused(&mut tool(at, &words("consume t1 --from @20261228"))).1.contains("not a plausible time"));
    ottla(at, &words("group reset-offsets g --from-file /dev/stdin --execute"), "t1,0,4\n");
    assert_eq!(ottla(at, &words("consume t1 -g g --template %k"), ""), "c");
}

#[test]
fn a_load_that_stops_resumes_or_leaves_nothing() {
    let (dir, file) = (tempfile::tempdir().unwrap(), tempfile::NamedTempFile::new().unwrap());
    let (_node, at) = broker(&dir, &["transaction.state.log.num.partitions=1".into()]);
    ottla(at, &words("topic create plain atomic long -c max.message.bytes=1000"), "");
    for (topic, flag, outcome) in [
        ("plain", "--acks=all", "2 records written to plain; resume with --skip 2"),
        ("atomic", "--transaction", "aborted"),
    ] {
        let mut load = Node::of(
            tool(at, &["produce", topic, flag]).stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap(),
        );
        load.0.stdin.as_mut().unwrap().write_all(b"1\n2\n").unwrap();
        wait_for("both records", || {
            (ottla(at, &["consume", topic, "--read-uncommitted"], "") == "1\n2\n").then_some(())
        });
        kill_process(Pid::from_child(&load.0), Signal::INT).unwrap();
        let said = load.refuses();
        assert!(said.contains(outcome), "{said}");
    }
    ottla(at, &words("produce plain --skip 2"), "1\n2\n3\n");
    assert_eq!(ottla(at, &words("consume plain atomic --read-committed"), ""), "1\n2\n3\n");

    fs::write(&file, format!("1\n{}\n3\n", "x".repeat(2_000))).unwrap();
    let (_, said) = refused(tool(at, &words("produce long")).arg(file.path()));
    assert!(
        said.contains("line 2") && said.contains("max.message.bytes is 1000") && said.contains("--skip 1"),
        "{said}"
    );
    assert_eq!(ottla(at, &words("consume long"), ""), "1\n");
}

#[test]
fn oversized_input_is_refused_with_its_limit() {
    let (dir, name) = (tempfile::tempdir().unwrap(), "n".repeat(40_000));
    let (_node, at) = broker(&dir, &[]);
    for command in ["topic create", "group describe", "txn describe", "consume", "produce"] {
        let (status, said) = refused(tool(at, &words(command)).arg(&name));
        assert!(status == 1 && said.contains("limit of 32767 bytes"), "{command}: {said}");
    }
    assert!(refused(&mut tool(at, &words("produce t /dev/zero"))).1.contains("limit of 67108864 bytes"));
}

#[test]
fn a_profile_names_the_cluster_for_commands_and_completion() {
    let (dir, home) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (_node, at) = broker(&dir, &[]);
    let command = |line: &str| {
        let mut command = tool(ottla_harness::port(), &words(line));
        command.env("XDG_CONFIG_HOME", home.path());
        command
    };
    run(&mut command(&format!("profile set test -b 127.0.0.1:{at}")), "");
    run(&mut command("topic create orders --profile test"), "");
    run(&mut command("profile use test"), "");
    assert!(run(command("topic list").env_remove("OTTLA_BOOTSTRAP"), "").contains("orders"));
    assert!(
        refused(&mut command("topic list")).1.contains("can be reached"),
        "the variable wins over the default profile"
    );
    assert_eq!(
        run(command("-- ottla consume --profile test or").env("_OTTLA_COMPLETE", "fish"), ""),
        "orders\n"
    );
}
