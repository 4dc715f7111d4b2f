//! A copy of a directory, or an old one, never passes for the original.

use std::io::{BufRead, BufReader};
use std::{fs, path::Path};

use super::{Cluster, copy, lines};
use ottla_harness::{Node, ottla, port};

#[test]
fn copies_of_running_nodes_do_not_join_their_cluster() {
    let parent = tempfile::tempdir().expect("a directory");
    let (original, copied) = (Cluster::new(parent.path(), "node"), Cluster::new(parent.path(), "copy"));
    let nodes = original.start();
    original.ottla(&["topic", "create", "flights", "-p", "3"], "");
    original.ottla(&["produce", "flights"], &lines("before", 100));
    for (from, to) in original.dirs.iter().zip(&copied.dirs) {
        copy(from, to);
    }
    let (before, quorum) = (original.status(), original.ottla(&["quorum"], ""));

    // With the settings of a cluster of their own, and one with settings that name nobody else.
    let mut copies: Vec<Node> = (1..=3).map(|node| Node::start(&copied.settings(node))).collect();
    let said: Vec<String> = copies.iter_mut().map(Node::refuses).collect();
    let alone = [format!("log.dirs={}", copied.dirs[0]), "listeners=PLAINTEXT://127.0.0.1:0".to_owned()];
    let alone = Node::start(&alone).refuses();
    for (node, said) in [(1, &said[0]), (2, &said[1]), (3, &said[2]), (1, &alone)] {
        let place = format!("is running at 127.0.0.1:{} with a copy", original.ports[node - 1].1);
        assert!(said.contains(&place) && said.contains("ottla restore"), "{said}");
    }

    assert_eq!(original.status(), before);
    let addresses = |said: &str| -> Vec<String> {
        said.split_whitespace().filter(|word| word.contains("127.0.0.1:")).map(str::to_owned).collect()
    };
    assert_eq!(addresses(&original.ottla(&["quorum"], "")), addresses(&quorum));
    original.ottla(&["produce", "flights"], &lines("after", 100));
    assert_eq!(original.ottla(&["consume", "flights"], "").lines().count(), 200);
    nodes.into_iter().for_each(Node::stop);
}

#[test]
fn an_id_that_is_taken_spoils_no_directory() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let nodes = cluster.start();
    let settings = |id: usize| {
        let mut settings = cluster.settings(1);
        settings.extend([
            format!("node.id={id}"),
            "process.roles=broker".to_owned(),
            format!("listeners=PLAINTEXT://127.0.0.1:{}", port()),
            format!("log.dirs={}", parent.path().join("new").display()),
        ]);
        settings
    };
    let said = Node::start(&settings(1)).refuses();
    assert!(said.contains("give this one a unique id"), "{said}");
    let mut node = Node::start(&settings(4));
    node.serves();
    node.stop();
    let said = Node::start(&settings(5)).refuses();
    assert!(said.contains("belongs to node 4, not 5"), "{said}");
    nodes.into_iter().for_each(Node::stop);
}

/// A node stands still for so long that a copy of it is let in. When it goes on, one of the two ends, and says so.
#[test]
fn a_copy_of_a_node_that_stands_still_is_refused() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes: Vec<Node> = (1..=3).map(|node| Node::start(&cluster.settings(node))).collect();
    nodes.iter_mut().for_each(Node::serves);
    cluster.ottla(&["topic", "create", "flights", "-p", "3"], "");
    let signal = |node: &Node, signal| {
        let pid = rustix::process::Pid::from_child(&node.0);
        rustix::process::kill_process(pid, signal).expect("it is there");
    };

    signal(&nodes[2], rustix::process::Signal::STOP);
    let copied = format!("{}-copy", cluster.dirs[2]);
    copy(&cluster.dirs[2], &copied);
    let mut moved = cluster.settings(3);
    moved.push(format!("log.dirs={copied}"));
    moved.push(format!("listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}", port(), port()));
    let said = Node::start(&moved).refuses();
    assert!(said.contains("it may be a stalled node"), "{said}");

    signal(&nodes[2], rustix::process::Signal::CONT);
    cluster.ottla(&["produce", "flights"], &lines("after", 100));
    nodes.into_iter().for_each(Node::stop);
}

/// A restored node took its own listener, which the cluster knew by another name, for an original that stands still.
#[test]
fn a_copy_may_give_its_address_another_name() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes = cluster.start();
    drop(nodes.pop());
    let copied = format!("{}-copy", cluster.dirs[2]);
    copy(&cluster.dirs[2], &copied);
    let (mut settings, (clients, controllers)) = (cluster.settings(3), cluster.ports[2]);
    settings.push(format!("log.dirs={copied}"));
    settings.push(format!("listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://0.0.0.0:{controllers}"));
    settings.push(format!(
        "advertised.listeners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://localhost:{controllers}"
    ));
    let mut node = Node::start(&settings);
    node.serves();
    node.stop();
    nodes.into_iter().for_each(Node::stop);
}

/// A controller with a new disk was ready before it voted again. An operator went on to the next disk, and the quorum was lost.
#[test]
fn disks_of_controllers_are_replaced_in_turn() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let start = |node: usize| {
        let mut settings = cluster.settings(node);
        let listener = format!("listeners=CONTROLLER://127.0.0.1:{}", cluster.ports[node - 1].1);
        settings.extend(
            ["process.roles=controller", "controller.quorum.auto.join.enable=true", &listener]
                .map(str::to_owned),
        );
        Node::start(&settings)
    };
    let mut nodes: Vec<Node> = (1..=3).map(start).collect();
    nodes.iter_mut().for_each(Node::serves);
    for node in [1, 2, 3, 1] {
        nodes.remove(0).stop();
        fs::remove_dir_all(&cluster.dirs[node - 1]).expect("it is there");
        nodes.push(start(node));
        nodes[2].serves();
    }
    nodes.into_iter().for_each(Node::stop);
}

/// The description of the only partition of the topic `alone`.
fn only_partition(cluster: &Cluster) -> serde_json::Value {
    let said = cluster.ottla(&["topic", "describe", "alone", "--output", "json"], "");
    let said: serde_json::Value = serde_json::from_str(&said).expect("it is JSON");
    said["partitions"][0].clone()
}

/// A copy was served at once, without what its original had acknowledged since.
#[test]
fn a_copy_leads_no_partition_that_its_original_alone_held() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes = cluster.start();
    cluster.ottla(&["topic", "create", "alone", "-p", "1", "-r", "1"], "");
    let holder = only_partition(&cluster)["replicas"][0].as_u64().expect("an id") as usize;
    cluster.ottla(&["produce", "alone"], &lines("earlier", 10));
    let copied = format!("{}-copy", cluster.dirs[holder - 1]);
    copy(&cluster.dirs[holder - 1], &copied);
    cluster.ottla(&["produce", "alone"], &lines("later", 10));
    nodes.remove(holder - 1).stop();

    let mut settings = cluster.settings(holder);
    settings.push(format!("log.dirs={copied}"));
    let mut node = Node::start(&settings);
    node.serves();
    assert_eq!(only_partition(&cluster)["leader"], -1);
    node.stop();
    let mut node = Node::start(&cluster.settings(holder));
    node.serves();
    assert_eq!(cluster.ottla(&["consume", "alone"], ""), lines("earlier", 10) + &lines("later", 10));
    nodes.push(node);
    nodes.into_iter().for_each(Node::stop);
}

/// A backup that was copied over its original passed for it. It led, and the other replicas cut what it lacked.
#[test]
fn a_backup_that_is_copied_over_its_original_is_a_copy() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes = cluster.start();
    cluster.ottla(&["topic", "create", "alone", "-p", "1", "-r", "1"], "");
    let holder = only_partition(&cluster)["replicas"][0].as_u64().expect("an id") as usize;
    let (dir, backup) = (&cluster.dirs[holder - 1], format!("{}-backup", cluster.dirs[holder - 1]));
    cluster.ottla(&["produce", "alone"], &lines("earlier", 10));
    copy(dir, &backup);
    cluster.ottla(&["produce", "alone"], &lines("later", 10));
    nodes.remove(holder - 1).stop();

    // As `rsync --delete --inplace` does: the note's file stays, and nothing else of the original.
    for entry in fs::read_dir(dir).expect("it is there") {
        let path = entry.expect("it can be listed").path();
        if !path.ends_with(".ottla-original") {
            fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path)).expect("it can be removed");
        }
    }
    copy(&backup, dir);
    let mut node = Node::start(&cluster.settings(holder));
    node.serves();
    assert_eq!(only_partition(&cluster)["leader"], -1);
    nodes.push(node);
    nodes.into_iter().for_each(Node::stop);
}

/// A backup that was made while the node was stopped kept its vote. It elected a node that lacked what the other two had
/// acknowledged since, and the last good copy was cut.
#[test]
fn an_old_copy_of_a_stopped_node_has_no_vote() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes = cluster.start();
    cluster.ottla(&["topic", "create", "t", "-p", "1"], "");
    cluster.ottla(&["produce", "t"], &lines("earlier", 10));
    nodes.remove(1).stop();
    let backup = format!("{}-backup", cluster.dirs[1]);
    copy(&cluster.dirs[1], &backup);
    // A copy of a node that has not run since is as good as the original.
    fs::rename(&cluster.dirs[1], format!("{}-lost", cluster.dirs[1])).expect("it is there");
    copy(&backup, &cluster.dirs[1]);
    let second = || {
        let mut node = Node::start(&cluster.settings(2));
        node.serves();
        node
    };
    nodes.insert(1, second());
    cluster.ottla(&["cluster", "status", "--wait", "60"], "");
    assert!(!cluster.ottla(&["quorum"], "").contains("observer"), "it votes");
    // The third node misses what the others acknowledge.
    drop(nodes.pop());
    cluster.ottla(&["produce", "t"], &lines("later", 10));
    nodes.clear();

    fs::remove_dir_all(&cluster.dirs[1]).expect("it is there");
    copy(&backup, &cluster.dirs[1]);
    let mut others: Vec<Node> = [1, 3].map(|node| Node::start(&cluster.settings(node))).into();
    let said = Node::start(&cluster.settings(2)).refuses();
    assert!(said.contains("has run since this copy"), "{said}");
    others.push(second());
    others.iter_mut().take(2).for_each(Node::serves);
    assert_eq!(cluster.ottla(&["consume", "t"], ""), lines("earlier", 10) + &lines("later", 10));
    others.into_iter().for_each(Node::stop);
}

/// A broker led nothing any more after a topic's directory was removed by hand.
#[test]
fn a_log_that_is_removed_by_hand_is_fetched_again() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let nodes = cluster.start();
    cluster.ottla(&["topic", "create", "t", "-p", "3"], "");
    cluster.ottla(&["produce", "t"], &lines("earlier", 30));
    for partition in 0..3 {
        fs::remove_dir_all(format!("{}/t-{partition}", cluster.dirs[0])).expect("it is there");
    }
    let log = format!("{}/t-0/00000000000000000000.log", cluster.dirs[0]);
    while !Path::new(&log).exists() {
        cluster.ottla(&["produce", "t"], &lines("meanwhile", 1));
    }
    cluster.ottla(&["cluster", "status", "--wait", "60"], "");
    let said = cluster.ottla(&["consume", "t"], "");
    assert_eq!(said.lines().filter(|line| line.starts_with("earlier")).count(), 30);
    nodes.into_iter().for_each(Node::stop);
}

/// The data was moved to another disk, and later somebody started the node with the old settings.
#[test]
fn an_old_directory_does_not_vote_after_its_data_was_moved() {
    let parent = tempfile::tempdir().expect("a directory");
    let cluster = Cluster::new(parent.path(), "node");
    let mut nodes = cluster.start();
    nodes.pop().expect("there are three").stop();
    let moved = format!("{}-moved", cluster.dirs[2]);
    copy(&cluster.dirs[2], &moved);
    let mut settings = cluster.settings(3);
    settings.push(format!("log.dirs={moved}"));
    let mut third = Node::start(&settings);
    third.serves();
    nodes.pop().expect("there are two").stop();
    // Only the nodes 1 and 3 know of this topic.
    cluster.ottla(&["topic", "create", "later", "-p", "1"], "");
    cluster.ottla(&["produce", "later"], &lines("later", 350));
    third.stop();
    nodes.pop().expect("there is one").stop();

    let mut old = Node::start(&cluster.settings(3));
    let mut second = Node::start(&cluster.settings(2));
    let said = old.refuses();
    assert!(said.contains("node 3 has run with another log directory"), "{said}");
    let said = Node::start(&cluster.settings(3)).refuses();
    assert!(said.contains("node 3 has run with another log directory"), "a second start is no other: {said}");
    let mut first = Node::start(&cluster.settings(1));
    first.serves();
    second.serves();
    assert_eq!(cluster.ottla(&["consume", "later"], "").lines().count(), 350);
    [first, second].into_iter().for_each(Node::stop);
}

#[test]
fn a_controller_on_an_old_directory_takes_no_metadata_from_a_broker() {
    let parent = tempfile::tempdir().expect("a directory");
    let (clients, controllers) = (port(), port());
    let dir = |name: &str| parent.path().join(name).display().to_string();
    let start = |id: u8, role: &str, listener: String, name: &str| {
        Node::start(&[
            format!("node.id={id}"),
            format!("process.roles={role}"),
            format!("controller.quorum.voters=1@127.0.0.1:{controllers}"),
            format!("listeners={listener}"),
            format!("log.dirs={}", dir(name)),
        ])
    };
    let controller = |name| start(1, "controller", format!("CONTROLLER://127.0.0.1:{controllers}"), name);
    let broker = || start(2, "broker", format!("PLAINTEXT://127.0.0.1:{clients}"), "broker");
    let with_both = |work: &dyn Fn()| {
        let (controller, mut broker) = (controller("latest"), broker());
        broker.serves();
        work();
        broker.stop();
        controller.stop();
    };
    with_both(&|| ());
    copy(&dir("latest"), &dir("old"));
    with_both(&|| {
        ottla(clients, &["topic", "create", "flights", "-p", "1"], "");
        ottla(clients, &["produce", "flights"], "UA 1545\n");
    });

    let old = controller("old");
    // A service manager starts the broker again and again.
    for _ in 0..3 {
        let said = broker().refuses();
        assert!(said.contains("Start node 1 with its latest log directory"), "{said}");
    }
    old.stop();
    with_both(&|| assert_eq!(ottla(clients, &["consume", "flights"], ""), "UA 1545\n"));
}

/// All directories were moved, and a node ended while it waited for the others. It had lost its vote then, and with two such
/// nodes the cluster its quorum.
#[test]
fn a_moved_directory_keeps_its_vote_when_its_first_start_is_cut_short() {
    let parent = tempfile::tempdir().expect("a directory");
    let (old, new) = (Cluster::new(parent.path(), "old"), Cluster::new(parent.path(), "new").dirs);
    let nodes = old.start();
    old.ottla(&["produce", "t"], &lines("kept", 10));
    nodes.into_iter().for_each(Node::stop);
    old.dirs.iter().zip(&new).for_each(|(from, to)| copy(from, to));
    let moved = Cluster { dirs: new, ..old };
    for (node, end) in [(1, Node::stop as fn(Node)), (2, drop)] {
        let mut alone = Node::start(&moved.settings(node));
        let mut log =
            BufReader::new(alone.0.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
        assert!(log.any(|line| line.contains("log.dirs was copied")), "it waits for the others");
        end(alone);
    }
    let nodes = moved.start();
    assert!(!moved.ottla(&["quorum"], "").contains("observer"), "all vote");
    assert_eq!(moved.ottla(&["consume", "t"], ""), lines("kept", 10));
    nodes.into_iter().for_each(Node::stop);
}
