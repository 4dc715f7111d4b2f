//! What a node does for safety without being asked.

use std::{
    fs,
    os::unix::fs::{MetadataExt, PermissionsExt, symlink},
    path::Path,
    process::Command,
};

use ottla_client::{
    Client, ClientConfig, ErrorCode, TokioEnv,
    messages::{
        ApiKey,
        generated::fetch::{
            FetchRequest, FetchResponse,
            request::{FetchPartition, FetchTopic},
        },
    },
};
use ottla_harness::{Node, broker, ottla, port, program, skipped};

#[test]
fn a_corrupt_record_is_not_sent_to_a_client_that_verifies_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (node, at) = broker(&dir, &[]);
    for amount in ["first=100\n", "second=100\n", "third=100\n"] {
        ottla(at, &["produce", "t"], amount);
    }
    node.stop();
    let (_node, at) = broker(&dir, &[]);
    let segment = dir.path().join("t-0/00000000000000000000.log");
    let mut bytes = fs::read(&segment).unwrap();
    let digit = bytes.windows(7).position(|part| part == b"second=").unwrap() + 7;
    bytes[digit] = b'9';
    std::os::unix::fs::FileExt::write_all_at(
        &fs::File::options().write(true).open(&segment).unwrap(),
        &bytes,
        0,
    )
    .unwrap();

    TokioEnv::run(1, async |env| {
        let client = Client::new(env, ClientConfig::new(&format!("127.0.0.1:{at}")));
        let topic_id = client.describe_topics(Some(&["t"])).await.unwrap().topics[0].topic_id;
        let fetch = async |fetch_offset| {
            let partitions =
                vec![FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() }];
            let topics = vec![FetchTopic { topic: "t".into(), topic_id, partitions }];
            let request = FetchRequest { topics, max_bytes: 1 << 20, ..Default::default() };
            let response: FetchResponse = client.call(ApiKey::Fetch, &request).await.unwrap();
            let data = &response.responses[0].partitions[0];
            (
                data.error_code,
                String::from_utf8_lossy(data.records.as_deref().unwrap_or_default()).into_owned(),
            )
        };
        let (code, records) = fetch(0).await;
        assert!(
            code == 0 && records.contains("first=100") && !records.contains("second"),
            "{code}: {records:?}"
        );
        assert_eq!(fetch(1).await, (ErrorCode::CorruptMessage.code(), String::new()));
    });
}

fn is_closed(path: &Path) -> bool {
    let found = fs::metadata(path).unwrap();
    found.mode() & 0o007 == 0
        && (!found.is_dir() || fs::read_dir(path).unwrap().all(|entry| is_closed(&entry.unwrap().path())))
}

#[test]
fn other_accounts_have_no_access_to_the_data() {
    let dir = tempfile::tempdir().unwrap();
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let (node, at) = broker(&dir, &[]);
    ottla(at, &["produce", "t"], "secret\n");
    node.stop();
    assert!(is_closed(dir.path()));
    assert_eq!(fs::metadata(dir.path()).unwrap().mode() & 0o777, 0o750);
}

#[test]
fn a_node_does_not_start_without_its_disk() {
    let home = tempfile::tempdir().unwrap();
    let device = |path: &Path| fs::metadata(path).unwrap().dev();
    let Some(disk) =
        tempfile::tempdir_in("/dev/shm").ok().filter(|disk| device(disk.path()) != device(home.path()))
    else {
        return skipped("a disk that is not mounted: /dev/shm is no file system of its own");
    };
    let data = home.path().join("data");
    let start_with = |more: &[&str]| {
        let mut command = Command::new(program());
        command.env("XDG_STATE_HOME", home.path().join("state"));
        let mut settings = vec![
            format!("log.dirs={}", data.display()),
            format!("listeners=PLAINTEXT://127.0.0.1:{}", port()),
        ];
        settings.extend(more.iter().map(|setting| setting.to_string()));
        Node::start_by(command, &settings)
    };
    let start = || start_with(&[]);
    let serve = || {
        let mut node = start();
        node.serves();
        node.stop();
    };
    symlink(disk.path(), &data).unwrap();
    serve();
    // The data is deleted on purpose.
    fs::remove_dir_all(disk.path()).and_then(|()| fs::create_dir(disk.path())).unwrap();
    serve();

    fs::remove_file(&data).and_then(|()| fs::create_dir(&data)).unwrap();
    let voters = format!("controller.quorum.bootstrap.servers=127.0.0.1:{}", port());
    let in_cluster = ["process.roles=broker", "node.id=2", "controller.listener.names=CONTROLLER", &voters];
    for settings in [&[][..], &in_cluster] {
        let said = start_with(settings).refuses();
        assert!(said.contains("which is not mounted there"), "{said}");
    }
    fs::remove_dir_all(home.path().join("state")).unwrap();
    serve();
}
