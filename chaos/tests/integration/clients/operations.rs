//! Operations on a cluster: disks are full, hang or are replaced, controllers move, and files are gone.

use std::time::Duration;

use bytes::Bytes;
use ottla_chaos_run::start_broker;
use ottla_client::{
    Client, ClientConfig, ClientError,
    connection::Connection,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            describe_topic_partitions::{DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse},
            incremental_alter_configs::{
                IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
                request::{AlterConfigsResource, AlterableConfig},
            },
        },
    },
    wire::Str,
};
use ottla_sim::{Crash, disk::DiskFaults};

use super::nodes::{
    ALL, NODES, SESSION, all_are_in, all_are_in_sync, cluster, config, controller, leaders, read, roles,
    start, start_with, until_so, write,
};
use crate::simulate;

/// A partition with one copy stayed without a leader for good once its broker had been started with an empty disk, though
/// the disk with the records came back.
#[test]
fn records_of_an_only_copy_are_there_again_once_their_disk_is() {
    simulate(7, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let env = client.env().clone();
        let deadline = env.now() + Duration::from_secs(20);
        client.retry(deadline, || client.create_topic("alone", 3, 1, &[])).await.expect("it is made");
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        let [_, node, _] = roles(&client).await;
        let are_led = || async {
            let leaders = leaders(&client, "alone").await;
            !leaders.is_empty() && leaders.iter().all(|(leader, _)| *leader != -1)
        };
        until_so(&env, Duration::from_secs(5), "all are led", are_led).await;
        let led = leaders(&client, "alone").await.iter().position(|(leader, _)| *leader == node);
        let partition = led.expect("each node leads one") as i32;
        for value in ["a", "b", "c"] {
            write(&world, &producer, "alone", partition, value).await;
        }
        let name = NODES[node as usize - 1];
        world.crash(name, Crash::Power).await;
        let disks = world.copy_disks(name);
        world.lose_disks(name);
        start(&world, node as usize, 2);
        let is_alone = || async { leaders(&client, "alone").await.iter().any(|(leader, _)| *leader == -1) };
        until_so(&env, Duration::from_secs(30), "the copy is missed", is_alone).await;
        all_are_in_sync(&client).await;
        assert_eq!(leaders(&client, "alone").await[partition as usize].0, -1, "an empty copy does not lead");
        world.crash(name, Crash::Power).await;
        world.put_disks(name, disks);
        start(&world, node as usize, 2);
        let leads = || async {
            let leaders = leaders(&client, "alone").await;
            !leaders.is_empty() && leaders.iter().all(|(leader, _)| *leader != -1)
        };
        until_so(&env, Duration::from_secs(30), "the copy leads again", leads).await;
        write(&world, &producer, "alone", partition, "d").await;
        assert_eq!(read(&client, "alone", partition).await, ["a", "b", "c", "d"]);
        all_are_in_sync(&client).await;
    });
}

/// A broker whose disk was full stayed in sync for `replica.lag.time.max.ms`, and went on leading: every write with acks=all
/// waited for it.
#[test]
fn writes_go_on_while_one_disk_of_three_is_full() {
    // Another program may have taken what is kept for the metadata too: then a controller has to give way.
    for (role, is_all_taken) in [(0, false), (1, false), (0, true), (1, true)] {
        simulate(8, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            let env = client.env().clone();
            let deadline = env.now() + Duration::from_secs(20);
            client.retry(deadline, || client.create_topic("alone", 3, 1, &[])).await.expect("it is made");
            let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
            let node = roles(&client).await[role];
            let led = leaders(&client, "alone").await.iter().position(|(leader, _)| *leader == node);
            let partition = led.expect("each node leads one") as i32;
            write(&world, &producer, "alone", partition, "a").await;
            let name = NODES[node as usize - 1];
            let used: u64 = world.files(name).iter().map(|(_, size)| size).sum();
            let (capacity_bytes, room_taken) = (used + 5_000, if is_all_taken { 1_000_000 } else { 0 });
            let full = DiskFaults { capacity_bytes, room_taken, ..DiskFaults::default() };
            world.set_disk_faults(name, full);
            let (value, mut slowest) = ("x".repeat(1_000), Duration::ZERO);
            for at in 0..60 {
                let began = env.now();
                write(&world, &producer, "t", at % 6, &value).await;
                slowest = slowest.max(env.now().since(began));
            }
            let most = Duration::from_secs(if is_all_taken { 8 } else { 2 });
            assert!(slowest < most, "a write took {slowest:?}");
            let others_lead = || async {
                let leaders = leaders(&client, "t").await;
                !leaders.is_empty() && leaders.iter().all(|led| led.0 != node && led.1 == 2)
            };
            // The broker itself may not hear of it, and looks at its disk each second.
            let within = Duration::from_secs(if is_all_taken { 3 } else { 0 });
            until_so(&env, within, "others lead", others_lead).await;
            // The only copy of something stays with its broker, for those who read, unless that hears of no leaders any more.
            if !is_all_taken {
                assert_eq!(read(&client, "alone", partition).await, ["a"]);
            }
            world.set_disk_faults(name, DiskFaults::default());
            let is_in_sync = || async {
                let leaders = leaders(&client, "t").await;
                !leaders.is_empty() && leaders.iter().all(|(_, in_sync)| *in_sync == 3)
            };
            until_so(&env, Duration::from_secs(10), "it is in sync again", is_in_sync).await;
            write(&world, &producer, "alone", partition, "b").await;
        });
    }
}

/// Another program had taken the room that is kept for the metadata. The start ended at the file of the broker's epoch.
#[test]
fn a_start_without_any_room_waits_for_some() {
    simulate(8, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        // More than the simulated disk keeps back.
        for at in 0..6 {
            write(&world, &producer, "t", at, &"x".repeat(300_000)).await;
        }
        let [_, node, _] = roles(&client).await;
        let name = NODES[node as usize - 1];
        world.crash(name, Crash::Process).await;
        world.set_disk_faults(name, DiskFaults { capacity_bytes: 0, ..DiskFaults::default() });
        start(&world, node as usize, 2);
        client.env().sleep(5 * SESSION).await;
        world.set_disk_faults(name, DiskFaults::default());
        all_are_in(&client).await;
        all_are_in_sync(&client).await;
    });
}

/// All nodes booted without their disks, and began a cluster with the id of their settings. Nodes whose disks came back appended
/// its metadata to their own, and never started again.
#[test]
fn a_node_takes_no_metadata_from_another_cluster_with_its_id() {
    simulate(9, 0, |world| async move {
        let settings = |node| config(node, 2, 9093, &[("cluster.id", "pinned")]);
        // A start that is refused ends the process, and not the test.
        let start = |node: usize| {
            let (env, settings) = (world.boot(NODES[node - 1]), settings(node));
            world.spawn(NODES[node - 1], async move {
                let _running = start_broker(env, settings).await;
                std::future::pending::<()>().await;
            });
        };
        let (env, topics) = (world.boot("client"), ["t", "a", "b", "c", "d"]);
        let mut disks = Vec::new();
        for topics in [&topics[..1], &topics[1..]] {
            (1..=3).for_each(start);
            let client = Client::new(env.clone(), ClientConfig::new(ALL));
            all_are_in(&client).await;
            for topic in topics {
                client
                    .retry_for(15 * SESSION, || client.create_topic(topic, 1, 3, &[]))
                    .await
                    .expect("it is made");
                write(
                    &world,
                    &Producer::create(client.clone(), ProducerConfig::default()).expect("it can be"),
                    topic,
                    0,
                    "a",
                )
                .await;
            }
            if disks.is_empty() {
                for name in NODES {
                    world.crash(name, Crash::Power).await;
                    disks.push(world.copy_disks(name));
                    world.lose_disks(name);
                }
            }
        }
        let first = controller(&Client::new(env.clone(), ClientConfig::new(ALL))).await as usize;
        let mut disks: Vec<_> = (1..=3).zip(disks).collect();
        disks.rotate_left(first - 1);
        for (node, disks) in disks {
            world.crash(NODES[node - 1], Crash::Process).await;
            world.put_disks(NODES[node - 1], disks);
            start(node);
            env.sleep(5 * SESSION).await;
        }
        for node in 1..=3 {
            world.crash(NODES[node - 1], Crash::Process).await;
            start(node);
        }
        let client = Client::new(env, ClientConfig::new(ALL));
        all_are_in(&client).await;
        all_are_in_sync(&client).await;
        assert_eq!(read(&client, "t", 0).await, ["a"]);
    });
}

/// A volume behind a network can hang without an error: its broker stayed active, and every write waited for it.
#[test]
fn others_lead_while_a_disk_hangs() {
    for role in 0..2 {
        simulate(8, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            let env = client.env().clone();
            let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
            let node = roles(&client).await[role];
            let name = NODES[node as usize - 1];
            let hangs_until = world.elapsed() + Duration::from_secs(90);
            let faults = DiskFaults { syncs_from_ns: hangs_until.as_nanos() as u64, ..DiskFaults::default() };
            world.set_disk_faults(name, faults);
            // Without a sync that is waited for nobody notices.
            let waiting = producer.clone();
            world.spawn("client", async move {
                for partition in 0..6 {
                    let (topic, partition) = ("t".to_owned(), Some(partition));
                    let value = Some(Bytes::from_static(b"x"));
                    let record = ProducerRecord { topic, partition, value, ..ProducerRecord::default() };
                    drop(waiting.post(record).await);
                }
            });
            let others_lead = || async {
                let leaders = leaders(&client, "t").await;
                !leaders.is_empty() && leaders.iter().all(|(leader, _)| ![node, -1].contains(leader))
            };
            until_so(&env, Duration::from_secs(30), "others lead", others_lead).await;
            // The old one cannot write down that it has lost, and is asked at times.
            let another_controls = || async { controller(&client).await != node };
            until_so(&env, Duration::from_secs(10), "another controls", another_controls).await;
            let deadline = env.now() + Duration::from_secs(10);
            client.retry(deadline, || client.create_topic("new", 1, 2, &[])).await.expect("it is made");
            for partition in 0..6 {
                write(&world, &producer, "t", partition, "y").await;
            }
            assert!(world.elapsed() < hangs_until, "the disk hangs still");
            all_are_in_sync(&client).await;
        });
    }
}

/// A node that lost its controller heard from the others who leads, and asked at the place that the log had, for ever.
#[test]
fn controllers_find_each_other_after_all_of_them_have_moved() {
    for seed in 0..60 {
        simulate(seed, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            for port in [9094, 9095] {
                for name in NODES {
                    world.crash(name, Crash::Process).await;
                }
                (1..=3).for_each(|node| start_with(&world, node, 2, port, &[]));
                client.env().sleep(SESSION).await;
                all_are_in(&client).await;
            }
        });
    }
}

/// After the second of three new disks no controller led: a broker served while its vote was still missing.
#[test]
fn disks_are_replaced_in_turn() {
    simulate(3, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        all_are_in_sync(&client).await;
        for (node, name) in (1..).zip(NODES) {
            write(&world, &producer, "t", 0, name).await;
            world.crash(name, Crash::Power).await;
            world.lose_disks(name);
            let joins = [("controller.quorum.auto.join.enable", "true"), ("connections.max.idle.ms", "-1")];
            start_with(&world, node, 2, 9093, &joins);
            client.env().sleep(SESSION).await;
            all_are_in(&client).await;
            all_are_in_sync(&client).await;
        }
        write(&world, &producer, "t", 0, "end").await;
        assert_eq!(read(&client, "t", 0).await, ["b1", "b2", "b3", "end"]);
    });
}

/// Records that were deleted came back when their leader ended: the others had not written the new start down.
#[test]
fn what_is_deleted_stays_deleted_when_its_leader_is_lost() {
    for seed in 0..5 {
        simulate(seed, 0, |world| async move {
            let client = cluster(&world, 2).await;
            let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
            all_are_in_sync(&client).await;
            for value in ["a", "b", "c", "d"] {
                write(&world, &producer, "t", 0, value).await;
            }
            let lost = leaders(&client, "t").await[0].0;
            assert_eq!(client.delete_records("t", 0, 3).await.expect("it is there"), 3);
            for name in NODES {
                world.crash(name, Crash::Power).await;
            }
            (1..=3).filter(|node| *node as i32 != lost).for_each(|node| start(&world, node, 2));
            let is_led = || async {
                leaders(&client, "t").await.first().is_some_and(|(leader, _)| ![-1, lost].contains(leader))
            };
            until_so(client.env(), Duration::from_secs(60), "another leads", is_led).await;
            assert_eq!(read(&client, "t", 0).await, ["d"]);
        });
    }
}

#[test]
fn an_empty_replica_whose_directory_is_removed_is_rebuilt() {
    for seed in 1..=6 {
        simulate(seed, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            let within = Duration::from_secs(60);
            let topic = ottla_client::table::NewTopic::new(6, Some(3));
            client.retry_for(within, || client.ensure_topic("t", &topic)).await.expect("it is made");
            super::nodes::all_are_in_sync(&client).await;
            let (name, dirs) =
                (NODES[seed as usize % 3], Vec::from_iter((0..6).map(|index| format!("t-{index}"))));
            world.sleep(Duration::from_secs(2)).await;
            assert!(dirs.iter().all(|dir| world.lose_dir(name, dir)));
            // The leader takes a delayed fetch from the log start for the beginning of the rebuild.
            for other in NODES.into_iter().filter(|other| *other != name) {
                world.set_loss(name, other, 200_000);
            }
            let is_rebuilt = |dir: &String| world.read_file(name, &format!("{dir}/{:020}.log", 0)).is_some();
            until_so(client.env(), within, "the rebuild", || async { dirs.iter().all(is_rebuilt) }).await;
        });
    }
}

/// The checkpoint named a log only a minute after its first records. If its directory was gone after a loss of power, an
/// empty one took its place and led.
#[test]
fn a_young_log_whose_directory_is_gone_does_not_pass_for_new() {
    simulate(5, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let deadline = client.env().now() + Duration::from_secs(20);
        client.retry(deadline, || client.create_topic("alone", 1, 1, &[])).await.expect("it is made");
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        write(&world, &producer, "alone", 0, "a").await;
        let node = leaders(&client, "alone").await[0].0;
        let name = NODES[node as usize - 1];
        client.env().sleep(Duration::from_secs(2)).await;
        world.crash(name, Crash::Power).await;
        assert!(world.lose_dir(name, "alone-0"), "{:?}", world.files(name));
        start(&world, node as usize, 2);
        client.env().sleep(2 * SESSION).await;
        all_are_in(&client).await;
        let reads = async {
            let client = Client::new(client.env().clone(), ClientConfig::new(ALL));
            let mut consumer = Consumer::new(client, ConsumerConfig::default());
            consumer.assign("alone", 0, Position::Earliest).await?;
            consumer.poll().await
        };
        let read = until(client.env().sleep(Duration::from_secs(10)), reads).await;
        assert!(!matches!(read, Some(Ok(_))), "an empty log took its place: {read:?}");
    });
}

/// A controller whose log was emptied voted all the same: with another one that had been away it forgot topics.
#[test]
fn a_controller_without_its_log_has_no_vote() {
    for seed in 0..5 {
        simulate(seed, 0, |world| async move {
            let client = cluster(&world, 2).await;
            world.crash("b3", Crash::Process).await;
            let deadline = client.env().now() + Duration::from_secs(20);
            client.retry(deadline, || client.create_topic("new", 1, 2, &[])).await.expect("it is made");
            client.env().sleep(SESSION).await;
            world.crash("b1", Crash::Process).await;
            world.crash("b2", Crash::Process).await;
            let files = world.files("b1").into_iter().map(|(path, _)| path);
            let log =
                files.filter(|path| path.starts_with("__cluster_metadata-0/") && path.ends_with(".log"));
            log.for_each(|path| assert!(world.empty_file("b1", &path)));
            let started = start_broker(world.boot("b1"), config(1, 2, 9093, &[]));
            world.spawn("b1", async { assert!(started.await.is_err(), "it has no log") });
            start(&world, 3, 2);
            client.env().sleep(5 * SESSION).await;
            start(&world, 2, 2);
            let is_there = || async { !leaders(&client, "new").await.is_empty() };
            until_so(client.env(), Duration::from_secs(30), "the topic is there", is_there).await;
        });
    }
}

/// Deleting a topic, which frees room, timed out where there was none.
#[test]
fn a_topic_is_deleted_on_full_disks() {
    simulate(6, 0, |world| async move {
        let client = cluster(&world, 2).await;
        for name in NODES {
            let capacity_bytes = world.used_bytes(name);
            world.set_disk_faults(name, DiskFaults { capacity_bytes, ..DiskFaults::default() });
        }
        let began = client.env().now();
        client.delete_topic("t").await.expect("it is there");
        let took = client.env().now().since(began);
        assert!(took < Duration::from_secs(2), "{took:?}");
    });
}

/// Clients that took all of `max.connections` kept nodes out of the cluster, too.
#[test]
fn a_node_comes_back_while_clients_have_all_connections() {
    simulate(4, 0, |world| async move {
        let limits = [("max.connections", "12")];
        (1..=3).for_each(|node| start_with(&world, node, 2, 9093, &limits));
        let client = Client::new(world.boot("client"), ClientConfig::new(ALL));
        all_are_in(&client).await;
        let mut idle = Vec::new();
        for address in ["b1:9092", "b2:9092"].into_iter().cycle().take(40) {
            idle.extend(Connection::open(client.env(), address, &ClientConfig::new(address)).await);
        }
        // Those beyond the limit may ask what an operator asks, and are closed soon.
        client.env().sleep(Duration::from_secs(8)).await;
        idle.retain(|connection| !connection.is_closed());
        assert!(idle.len() < 30, "there is a limit");
        world.crash("b3", Crash::Process).await;
        client.env().sleep(2 * SESSION).await;
        start_with(&world, 3, 2, 9093, &limits);
        all_are_in(&client).await;
    });
}

/// Clients and nodes share a listener: a limit below the number of clients kept nodes out, and the operator who had set it.
#[test]
fn a_limit_that_is_too_low_is_taken_back() {
    simulate(5, 0, |world| async move {
        let client = cluster(&world, 2).await;
        all_are_in_sync(&client).await;
        let open = async |address| Connection::open(client.env(), address, &ClientConfig::new(address)).await;
        let mut idle = Vec::new();
        for address in ["b1:9092", "b2:9092", "b3:9092"].into_iter().cycle().take(90) {
            idle.push(open(address).await.expect("there is no limit"));
        }
        client.alter_broker_config(None, "max.connections", Some("10")).await.expect("it changes");
        world.crash("b3", Crash::Process).await;
        client.env().sleep(2 * SESSION).await;
        start(&world, 3, 2);
        let operator = Client::new(client.env().clone(), ClientConfig::new(ALL));
        all_are_in(&operator).await;
        all_are_in_sync(&operator).await;
        let reader = Consumer::new(operator.clone(), ConsumerConfig::default());
        drop(reader);
        operator.alter_broker_config(None, "max.connections", None).await.expect("it changes");
        assert_eq!(read(&operator, "t", 0).await, [""; 0]);
    });
}

/// `flush.ms` did nothing: what was acknowledged without a sync was on the disk only with the next checkpoint.
#[test]
fn a_record_waits_for_its_sync_no_longer_than_the_topic_says() {
    simulate(5, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let deadline = client.env().now() + Duration::from_secs(20);
        let late =
            [("flush.messages", "1000000"), ("flush.ms", "500")].map(|(n, v)| (n.to_owned(), v.to_owned()));
        client.retry(deadline, || client.create_topic("late", 1, 1, &late)).await.expect("it is made");
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        write(&world, &producer, "late", 0, "a").await;
        // The checkpoint that names a new log syncs it.
        client.env().sleep(Duration::from_secs(5)).await;
        write(&world, &producer, "late", 0, "b").await;
        client.env().sleep(Duration::from_secs(1)).await;
        let node = leaders(&client, "late").await[0].0;
        world.crash(NODES[node as usize - 1], Crash::Power).await;
        start(&world, node as usize, 2);
        let is_led = || async { leaders(&client, "late").await.iter().all(|(leader, _)| *leader == node) };
        client.env().sleep(SESSION).await;
        until_so(client.env(), Duration::from_secs(30), "its leader is back", is_led).await;
        assert_eq!(read(&client, "late", 0).await, ["a", "b"]);
    });
}

/// The connection of whoever read over a bad sector broke each time at the same place, and the copy was never given up.
#[test]
fn a_bad_sector_stops_no_reader() {
    const VALUES: usize = 60;
    for replicas in [1, 3] {
        simulate(11, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            let env = client.env().clone();
            let deadline = env.now() + Duration::from_secs(20);
            let small = [("segment.bytes".to_owned(), "1048576".to_owned())];
            let make = || client.create_topic("old", 1, replicas, &small);
            client.retry(deadline, make).await.expect("it is made");
            let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
            let value = |at: usize| format!("{at} {}", "x".repeat(30_000));
            for at in 0..VALUES {
                write(&world, &producer, "old", 0, &value(at)).await;
            }
            let leader = leaders(&client, "old").await[0].0;
            // Within the 17th record: what a reader is sent at once begins before it, and ends behind it.
            let is_there =
                world.break_sector(NODES[leader as usize - 1], "old-0/00000000000000000000.log", 500_000);
            assert!(is_there);
            let mut consumer =
                Consumer::new(Client::new(env.clone(), ClientConfig::new(ALL)), ConsumerConfig::default());
            consumer.assign("old", 0, Position::Earliest).await.expect("it has a leader");
            let (mut values, mut refused) = (Vec::new(), None);
            let deadline = env.now() + Duration::from_secs(30);
            while values.len() < VALUES && env.now() < deadline && refused != Some(ErrorCode::CorruptMessage)
            {
                match consumer.next().await {
                    Ok(Some(record)) => values.push(record.value.expect("a value")),
                    Ok(None) => {}
                    Err(ClientError::Broker(code, _)) => refused = Some(code),
                    Err(_) => env.sleep(Duration::from_millis(100)).await,
                }
            }
            // The only copy is served up to there, and its readers are told.
            let (readable, told) =
                if replicas == 1 { (16, Some(ErrorCode::CorruptMessage)) } else { (VALUES, refused) };
            assert_eq!((values.len(), refused), (readable, told));
            assert!(values.iter().enumerate().all(|(at, found)| *found == value(at)));
            let is_whole = || async {
                let led = leaders(&client, "old").await;
                led.first().is_some_and(|led| led.0 != -1 && led.1 == replicas as usize)
            };
            until_so(&env, Duration::from_secs(30), "all replicas are in sync", is_whole).await;
        });
    }
}

/// A copy without its first segments counted as whole if the checkpoint of log starts was gone, too. When it led, the others
/// deleted what it lacked.
#[test]
fn a_copy_that_may_lack_its_start_is_fetched_again() {
    simulate(12, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let deadline = client.env().now() + Duration::from_secs(20);
        let small = [("segment.bytes".to_owned(), "1048576".to_owned())];
        client.retry(deadline, || client.create_topic("old", 1, 3, &small)).await.expect("it is made");
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        for _ in 0..60 {
            write(&world, &producer, "old", 0, &"x".repeat(30_000)).await;
        }
        let node = 1 + leaders(&client, "old").await[0].0 as usize % 3;
        let (name, first) = (NODES[node - 1], "old-0/00000000000000000000.log");
        client.env().sleep(Duration::from_secs(2)).await;
        world.crash(name, Crash::Process).await;
        assert!([first, "log-start-offset-checkpoint"].iter().all(|path| world.lose_dir(name, path)));
        start(&world, node, 2);
        let is_whole = || async {
            let is_there = world.files(name).iter().any(|(path, size)| path == first && 1_000_000 < *size);
            is_there && leaders(&client, "old").await.first().is_some_and(|led| led.1 == 3)
        };
        until_so(client.env(), Duration::from_secs(60), "it has all records again", is_whole).await;
    });
}

/// `kafka-reassign-partitions --throttle` sets both sides; each holds the rate alone.
#[test]
fn a_throttled_move_takes_its_time_and_holds_up_no_producer() {
    for (side, replicas) in [("leader", "0:1"), ("follower", "0:3")] {
        simulate(1, 0, move |world| async move {
            let client = cluster(&world, 2).await;
            let env = client.env().clone();
            let deadline = env.now() + Duration::from_secs(30);
            let list = [(format!("{side}.replication.throttled.replicas"), replicas.to_owned())];
            client.retry(deadline, || client.create_topic("moved", 1, 1, &list)).await.expect("it is made");
            let move_to = async |nodes: &[i32]| {
                let moves = [(("moved".to_owned(), 0), Some(nodes.to_vec()))];
                client.reassign(&moves).await.expect("the controller is there");
            };
            let has_moved = || async { client.reassignments().await.is_ok_and(|moving| moving.is_empty()) };
            for nodes in [&[1][..], &[1, 2]] {
                move_to(nodes).await;
                until_so(&env, Duration::from_secs(30), "it has moved", has_moved).await;
            }
            let (producer, value) = (
                Producer::create(client.clone(), ProducerConfig::default()).expect("it can be"),
                "x".repeat(500_000),
            );
            for _ in 0..20 {
                write(&world, &producer, "moved", 0, &value).await;
            }
            let rate = format!("{side}.replication.throttled.rate");
            client.alter_broker_config(None, &rate, Some("500000")).await.expect("it is a rate");

            let began = env.now();
            move_to(&[1, 2, 3]).await;
            while !has_moved().await {
                let sent = env.now();
                write(&world, &producer, "moved", 0, "meanwhile").await;
                assert!(env.now().since(sent) < Duration::from_millis(200), "{side}: a producer waits");
                assert!(env.now().since(began) < Duration::from_secs(25), "{side}: 10 MB take 20 s");
                env.sleep(Duration::from_millis(300)).await;
            }
            let took = env.now().since(began);
            assert!(Duration::from_secs(14) < took, "{side}: 10 MB took only {took:?}");
        });
    }
}

/// Each change was judged without the other, so a replica stayed eligible while records were committed without it.
#[test]
fn settings_of_one_request_count_together_for_eligible_replicas() {
    simulate(1, 0, |world| async move {
        const MIN: &str = "min.insync.replicas";
        let client = cluster(&world, 3).await;
        let env = client.env().clone();
        client.alter_topic_config("t", MIN, Some("3")).await.expect("it is a number");
        let [controller, away, _] = roles(&client).await;
        world.crash(NODES[away as usize - 1], Crash::Process).await;
        let client = Client::new(env.clone(), ClientConfig::new(&format!("b{controller}:9092")));
        let eligible = || async {
            let request =
                DescribeTopicPartitionsRequest { response_partition_limit: 100, ..Default::default() };
            let told: DescribeTopicPartitionsResponse =
                client.call(ApiKey::DescribeTopicPartitions, &request).await.expect("it answers");
            let partitions = told.topics.into_iter().flat_map(|topic| topic.partitions);
            partitions.flat_map(|partition| partition.eligible_leader_replicas).flatten().count()
        };
        until_so(&env, 5 * SESSION, "the broker is eligible", || async { eligible().await == 6 }).await;

        let change = |resource_type, name: &str, value: Option<&str>| {
            let config_operation = i8::from(value.is_none());
            let config =
                AlterableConfig { name: Str::from(MIN), config_operation, value: value.map(Str::from) };
            AlterConfigsResource { resource_type, resource_name: Str::from(name), configs: vec![config] }
        };
        let (topic, brokers) = (change(2, "t", None), change(4, "", Some("2")));
        let request =
            IncrementalAlterConfigsRequest { resources: vec![topic, brokers], validate_only: false };
        let told: IncrementalAlterConfigsResponse =
            client.call(ApiKey::IncrementalAlterConfigs, &request).await.expect("it answers");
        assert!(told.responses.iter().all(|response| response.error_code == 0), "{told:?}");
        until_so(&env, SESSION, "no replica is eligible", || async { eligible().await == 0 }).await;
    });
}

/// A leader that could read neither a log nor its own epoch told nobody, and its partition took no records.
#[test]
fn damage_is_reported_though_the_disk_reads_nothing_else() {
    simulate(9, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        write(&world, &producer, "t", 0, "a").await;
        let leader = leaders(&client, "t").await[0].0;
        for path in ["t-0/00000000000000000000.log", "broker-epoch"] {
            assert!(world.break_sector(NODES[leader as usize - 1], path, 0), "{path}");
        }
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
        consumer.assign("t", 0, Position::Earliest).await.expect("it has a leader");
        let reads = async { while !consumer.poll().await.is_ok_and(|records| !records.is_empty()) {} };
        until(world.sleep(Duration::from_secs(60)), reads).await.expect("another replica leads");
    });
}

/// A crash before a new partition's first sync left its directory without the topic's id, for good. Much later, the next topic
/// of that name took the log for its own, and served the deleted records in place of acknowledged ones.
#[test]
fn a_log_that_has_lost_its_id_passes_for_no_later_topic() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let write_all = async |values: &[&str]| {
            let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
            for value in values {
                write(&world, &producer, "t", 0, value).await;
            }
        };
        let patience = Duration::from_secs(30);
        write_all(&["old"]).await;
        world.crash("b3", Crash::Process).await;
        assert!(world.empty_file("b3", "t-0/partition.metadata"));
        start(&world, 3, 2);
        all_are_in_sync(&client).await;
        world.crash("b3", Crash::Power).await;
        let id = world.read_file("b3", "t-0/partition.metadata");
        assert_eq!(id, world.read_file("b1", "t-0/partition.metadata"));

        client.retry_for(patience, || client.delete_topic("t")).await.expect("it is there");
        client.retry_for(patience, || client.create_topic("t", 1, 3, &[])).await.expect("the name is free");
        write_all(&["new"]).await;
        start(&world, 3, 2);
        all_are_in_sync(&client).await;
        let log = |node| world.read_file(node, "t-0/00000000000000000000.log").expect("it has a copy");
        assert_eq!(log("b3"), log("b1"));
    });
}

/// An operator removed the partitions and checkpoints of one node while all were down, to have them fetched again. That node
/// led, and the eligible follower cut its logs to nothing.
#[test]
fn an_eligible_follower_keeps_what_its_leader_has_lost() {
    assert!((1..=10).any(is_led_by_an_emptied_node), "the seed decides who leads");
}

fn is_led_by_an_emptied_node(seed: u64) -> bool {
    simulate(seed, 0, move |world| async move {
        let client = cluster(&world, 2).await;
        let env = client.env().clone();
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        write(&world, &producer, "t", 0, "kept").await;
        world.crash("b1", Crash::Process).await;
        // The others note their high watermarks meanwhile.
        env.sleep(Duration::from_secs(15)).await;
        for node in ["b2", "b3"] {
            world.crash(node, Crash::Process).await;
        }
        for path in ["t-0", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"] {
            assert!(world.lose_dir("b3", path), "{path}");
        }
        let log = || world.read_file("b2", "t-0/00000000000000000000.log").expect("it has a copy");
        let whole = log();
        start(&world, 3, 2);
        start(&world, 2, 2);
        env.sleep(Duration::from_secs(15)).await;
        let is_led = leaders(&client, "t").await[0].0 == 3;
        // The third replica takes the leader's log, and the second one is eligible no more.
        start(&world, 1, 2);
        env.sleep(Duration::from_secs(15)).await;
        assert!(!whole.is_empty() && log() == whole, "seed {seed}");
        is_led
    })
}

/// A voter that had stopped a moment ago counted for the new majority, and the quorum had no leader until it came back.
#[test]
fn no_voter_is_removed_right_after_another_has_stopped() {
    simulate(1, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let [leader, stopped, other] = super::nodes::roles(&client).await;
        let client = Client::new(client.env().clone(), ClientConfig::new(&format!("b{leader}:9092")));
        let voters = async || {
            client
                .describe_quorum()
                .await
                .expect("it has a leader")
                .topics
                .remove(0)
                .partitions
                .remove(0)
                .current_voters
        };
        let directory = voters()
            .await
            .iter()
            .find(|voter| voter.replica_id == other)
            .expect("it votes")
            .replica_directory_id;
        world.crash(NODES[stopped as usize - 1], Crash::Process).await;
        world.boot(NODES[stopped as usize - 1]);
        client.remove_voter(other, directory).await.expect_err("one of two is no majority");
        assert_eq!(voters().await.len(), 3);
    });
}
