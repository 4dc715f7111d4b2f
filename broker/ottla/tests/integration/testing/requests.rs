//! Faults on requests, and isolation, as a client sees them on the wire.

use std::{
    io::{ErrorKind, Read, Write},
    net::TcpStream,
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use ottla_client::{ErrorCode, Str, Uuid};
use ottla_harness::{batch, wait_for};
use ottla_net::{
    header::{RequestHeader, is_flexible},
    messages::{
        ApiKey, Request, Response,
        generated::{
            fetch::{request::*, response::*},
            list_offsets::request::*,
            metadata::{request::*, response::*},
            produce::request::*,
        },
    },
    wire::{Reader, Sampler, Writer},
};
use ottla_test::{Cluster, Error, State};

const TIMEOUT: Duration = Duration::from_secs(60);

fn start(nodes: u32) -> Cluster {
    Cluster::builder().program(env!("CARGO_BIN_EXE_ottla")).nodes(nodes).start().unwrap()
}

fn until_all_applied(cluster: &Cluster) {
    let are_applied = || cluster.faults().unwrap().iter().all(|fault| fault.state == State::Applied);
    wait_for("all faults to be applied", || are_applied().then_some(()));
}

fn address(cluster: &Cluster, node: i32) -> &str {
    cluster.bootstrap().split(',').nth(node as usize - 1).unwrap()
}

/// A connection that retries nothing, and may send requests ahead of their responses.
struct Wire {
    stream: TcpStream,
    client_id: &'static str,
    sent: i32,
}

/// What is needed to read the response to a request.
struct Ticket(ApiKey, i16, i32);

impl Wire {
    fn open(cluster: &Cluster, node: i32, client_id: &'static str) -> Wire {
        let stream = TcpStream::connect(address(cluster, node)).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.set_nodelay(true).unwrap();
        Wire { stream, client_id, sent: 0 }
    }

    fn send(&mut self, version: i16, request: &Request) -> Ticket {
        self.sent += 1;
        let (api, client_id) = (request.key(), Some(self.client_id.into()));
        let header =
            RequestHeader { api_key: api as i16, api_version: version, correlation_id: self.sent, client_id };
        let mut frame = BytesMut::new();
        let mut writer = Writer::new(&mut frame, false);
        header.encode(&mut writer, is_flexible(api, version));
        request.encode(version, &mut writer);
        self.stream.write_all(&[&(frame.len() as u32).to_be_bytes()[..], &frame].concat()).unwrap();
        Ticket(api, version, self.sent)
    }

    /// `None` if the connection was closed instead.
    fn receive(&mut self, Ticket(api, version, correlation_id): Ticket) -> Option<Response> {
        let mut length = [0; 4];
        if let Err(error) = self.stream.read_exact(&mut length) {
            assert!(matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset), "{error}");
            return None;
        }
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        self.stream.read_exact(&mut frame).unwrap();
        let mut reader = Reader::new(frame.into(), is_flexible(api, version));
        assert_eq!(reader.i32(), Ok(correlation_id), "responses keep their order");
        reader.skip_tags().unwrap();
        let response = Response::decode(api, version, &mut reader).unwrap();
        assert_eq!(reader.remaining(), 0);
        Some(response)
    }

    fn ask(&mut self, version: i16, request: &Request) -> Response {
        let ticket = self.send(version, request);
        self.receive(ticket).expect("the connection stays open")
    }

    fn describe(&mut self, topic: &str, allow_auto_topic_creation: bool) -> MetadataResponseTopic {
        let topics = Some(vec![MetadataRequestTopic { name: Some(topic.into()), topic_id: Uuid::ZERO }]);
        let request = MetadataRequest { topics, allow_auto_topic_creation, ..Default::default() };
        let Response::Metadata(mut response) = self.ask(12, &Request::Metadata(request)) else {
            unreachable!()
        };
        response.topics.remove(0)
    }

    /// Creates a topic on a cluster of one node, and returns its id once it is served.
    fn create(&mut self, topic: &str) -> Uuid {
        wait_for("the topic", || {
            let described = self.describe(topic, true);
            (described.error_code == 0 && self.end_of(topic) == 0).then_some(described.topic_id)
        })
    }

    /// The end offset of partition 0, or -1 after an error.
    fn end_of(&mut self, topic: &str) -> i64 {
        let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: topic.into(), partitions }];
        let request =
            Request::ListOffsets(ListOffsetsRequest { replica_id: -1, topics, ..Default::default() });
        let Response::ListOffsets(response) = self.ask(5, &request) else { unreachable!() };
        response.topics[0].partitions[0].offset
    }

    fn send_record(&mut self, topic: &str, acks: i16) -> Ticket {
        let records = Some(batch(10, 0).0.into());
        let partition_data = vec![PartitionProduceData { index: 0, records }];
        let topic_data = vec![TopicProduceData { name: topic.into(), topic_id: Uuid::ZERO, partition_data }];
        self.send(
            9,
            &Request::Produce(ProduceRequest {
                acks,
                timeout_ms: 60_000,
                topic_data,
                transactional_id: None,
                ..Default::default()
            }),
        )
    }

    /// The offset of a record that was sent; `None` if the connection was closed.
    fn offset(&mut self, ticket: Ticket) -> Option<Result<i64, ErrorCode>> {
        let Response::Produce(response) = self.receive(ticket)? else { unreachable!() };
        let partition = &response.responses[0].partition_responses[0];
        let code = ErrorCode::from_code(partition.error_code);
        Some(if code.is_none() { Ok(partition.base_offset) } else { Err(code) })
    }

    fn produce(&mut self, topic: &str) -> Option<Result<i64, ErrorCode>> {
        let ticket = self.send_record(topic, -1);
        self.offset(ticket)
    }

    /// Fetches from offset 0 of these topics, and of the others in the session.
    fn send_fetch(
        &mut self,
        topics: &[Uuid],
        (session_id, session_epoch): (i32, i32),
        max_wait_ms: i32,
    ) -> Ticket {
        let topic = |id: &Uuid| FetchTopic {
            topic: Str::new(),
            topic_id: *id,
            partitions: vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }],
        };
        let topics = topics.iter().map(topic).collect();
        let request = FetchRequest {
            topics,
            session_id,
            session_epoch,
            max_wait_ms,
            min_bytes: 1,
            ..Default::default()
        };
        self.send(13, &Request::Fetch(request))
    }

    fn fetched(&mut self, ticket: Ticket) -> FetchResponse {
        let Some(Response::Fetch(response)) = self.receive(ticket) else {
            panic!("the connection was closed")
        };
        response
    }

    fn fetch(&mut self, topics: &[Uuid], session: (i32, i32)) -> FetchResponse {
        let ticket = self.send_fetch(topics, session, 0);
        self.fetched(ticket)
    }
}

#[test]
fn a_lost_response_leaves_the_write_and_a_lost_request_does_not() {
    let cluster = start(1);
    let open = || Wire::open(&cluster, 1, "app");
    let mut observer = Wire::open(&cluster, 1, "observer");
    observer.create("orders");

    let mut wire = open();
    assert_eq!(wire.produce("orders"), Some(Ok(0)));
    cluster.fault("lose next produce response").unwrap();
    assert_eq!(wire.produce("missing"), Some(Err(ErrorCode::UnknownTopicOrPartition)), "it took no effect");
    assert_eq!(wire.produce("orders"), None);
    assert_eq!(observer.end_of("orders"), 2);

    cluster.fault("lose next produce request from client app").unwrap();
    assert_eq!(observer.produce("orders"), Some(Ok(2)));
    let mut wire = open();
    let (lost, _behind_it) = (wire.send_record("orders", -1), wire.send_record("orders", -1));
    assert_eq!(wire.offset(lost), None);
    assert_eq!(observer.produce("orders"), Some(Ok(3)));

    // The first response may still be on its way when the trigger fires.
    cluster.fault("before 2 produce, lose next produce response").unwrap();
    let mut wire = open();
    let (first, second) = (wire.send_record("orders", -1), wire.send_record("orders", -1));
    assert_eq!((wire.offset(first), wire.offset(second)), (Some(Ok(4)), None));
    assert_eq!(observer.end_of("orders"), 6);

    // Bytes that are not a request close their own connection.
    for garbage in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0, 0, 0, 1, 0], &[0, 0, 0, 8, 99, 99, 0, 0, 0, 0, 0, 1]]
    {
        let mut wire = open();
        wire.stream.write_all(garbage).unwrap();
        assert_eq!(wire.receive(Ticket(ApiKey::Produce, 9, 1)), None);
    }
    assert_eq!(observer.end_of("orders"), 6);
    until_all_applied(&cluster);
}

#[test]
fn failed_and_delayed_responses_keep_their_place() {
    let cluster = start(1);
    let (mut wire, mut observer) = (Wire::open(&cluster, 1, "app"), Wire::open(&cluster, 1, "observer"));
    observer.create("orders");
    observer.create("audit");

    cluster.fault("fail next 2 produce on audit with NOT_ENOUGH_REPLICAS").unwrap();
    let _unacknowledged = wire.send_record("orders", 0);
    let tickets = ["orders", "audit", "orders", "audit", "audit"].map(|topic| wire.send_record(topic, -1));
    let failed = Err(ErrorCode::NotEnoughReplicas);
    assert_eq!(tickets.map(|ticket| wire.offset(ticket).unwrap()), [Ok(1), failed, Ok(2), failed, Ok(0)]);

    cluster.fault("fail next produce with NOT_LEADER_OR_FOLLOWER").unwrap();
    let unacknowledged = wire.send_record("orders", 0);
    assert_eq!(wire.offset(unacknowledged), None);
    assert_eq!(observer.end_of("orders"), 3);
    until_all_applied(&cluster);

    cluster.fault("delay next produce by 1h").unwrap();
    let mut wire = Wire::open(&cluster, 1, "app");
    let tickets = [wire.send_record("orders", -1), wire.send_record("orders", -1)];
    wait_for("both writes", || (observer.end_of("orders") == 5).then_some(()));
    until_all_applied(&cluster);
    wire.stream.set_nonblocking(true).unwrap();
    assert_eq!(wire.stream.peek(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
    wire.stream.set_nonblocking(false).unwrap();
    cluster.fault("heal").unwrap();
    assert_eq!(tickets.map(|ticket| wire.offset(ticket).unwrap()), [Ok(3), Ok(4)]);
}

#[test]
fn a_trigger_divides_requests_that_are_sent_together() {
    // The pauses must not get the node fenced.
    let builder = Cluster::builder().program(env!("CARGO_BIN_EXE_ottla"));
    let cluster = builder.set("broker.session.timeout.ms", 120_000).start().unwrap();
    let open = || Wire::open(&cluster, 1, "app");
    open().create("orders");
    // Sends 10 records on each of some connections before it reads a response, and counts those that are acknowledged.
    let acknowledged = |line: &str, connections: usize| {
        cluster.fault(&format!("pause node 1; {line}")).unwrap();
        let mut wires: Vec<Wire> = (0..connections).map(|_| open()).collect();
        let send = |wire: &mut Wire| [(); 10].map(|()| wire.send_record("orders", -1));
        let tickets: Vec<_> = wires.iter_mut().map(send).collect();
        cluster.fault("resume node 1").unwrap();
        let receive = |(mut wire, tickets): (Wire, [Ticket; 10])| {
            tickets.map(|ticket| wire.offset(ticket)).into_iter().flatten().flatten().count()
        };
        let count: usize = wires.into_iter().zip(tickets).map(receive).sum();
        until_all_applied(&cluster);
        cluster.fault("heal").unwrap();
        count
    };
    assert_eq!(acknowledged("before 5 produce, fail produce with MESSAGE_TOO_LARGE for 1h", 3), 4);
    assert_eq!(acknowledged("after 3 produce, fail next 27 produce with MESSAGE_TOO_LARGE", 3), 3);
    assert_eq!(acknowledged("after 3 produce, fill disk of node 1", 3), 3);
    assert_eq!(acknowledged("after 3 produce, kill node 1", 1), 3);
    assert_eq!(acknowledged("before 3 produce, kill node 1", 1), 2);
    assert_eq!(acknowledged("lose next produce response; after produce, kill node 1", 1), 0);
    assert_eq!(open().end_of("orders"), 16, "no other record was stored");
}

#[test]
fn a_fetch_is_matched_by_its_session_and_while_it_waits() {
    let cluster = start(1);
    let (mut wire, mut producer) = (Wire::open(&cluster, 1, "app"), Wire::open(&cluster, 1, "producer"));
    let (orders, audit) = (producer.create("orders"), producer.create("audit"));
    let errors = |response: FetchResponse| -> Vec<(Uuid, ErrorCode)> {
        let error =
            |t: &FetchableTopicResponse| (t.topic_id, ErrorCode::from_code(t.partitions[0].error_code));
        response.responses.iter().map(error).collect()
    };

    let session = wire.fetch(&[orders], (0, 0)).session_id;
    cluster.fault("fail next fetch on orders with OFFSET_OUT_OF_RANGE").unwrap();
    assert_eq!(errors(producer.fetch(&[audit], (0, -1))), [(audit, ErrorCode::None)]);
    let elsewhere = Wire::open(&cluster, 1, "app").fetch(&[], (session, 1));
    assert_eq!(elsewhere.error_code, ErrorCode::FetchSessionIdNotFound.code());
    let failed = wire.fetch(&[], (session, 1));
    assert_eq!(failed.session_id, 0, "the client begins a new session");
    assert_eq!(errors(failed), [(orders, ErrorCode::OffsetOutOfRange)]);

    let waiting = wire.send_fetch(&[orders], (0, -1), 60_000);
    cluster.fault("fail next fetch with NOT_LEADER_OR_FOLLOWER").unwrap();
    assert_eq!(producer.produce("orders"), Some(Ok(0)));
    assert_eq!(errors(wire.fetched(waiting)), [(orders, ErrorCode::NotLeaderOrFollower)]);

    // A response without records does not use up a fault.
    cluster.fault("lose next fetch response; delay next fetch by 1ms").unwrap();
    assert_eq!(errors(wire.fetch(&[audit], (0, -1))), [(audit, ErrorCode::None)]);
    assert!(cluster.faults().unwrap().iter().rev().take(2).all(|fault| fault.state == State::Waiting));
    let mut losing = Wire::open(&cluster, 1, "app");
    let lost = losing.send_fetch(&[orders], (0, -1), 0);
    assert_eq!(losing.receive(lost), None);

    // Only records of the topic fire the trigger, and the client gets them from a node that is dead by then.
    cluster.fault("after fetch on audit, kill node 1").unwrap();
    assert_eq!(wire.fetch(&[orders, audit], (0, -1)).responses.len(), 2);
    assert_eq!(producer.produce("audit"), Some(Ok(0)));
    let last = wire.fetch(&[audit], (0, -1));
    assert!(!last.responses[0].partitions[0].records.as_ref().unwrap().is_empty());
    match TcpStream::connect(address(&cluster, 1)) {
        Ok(mut closed) if ottla_net::platform::is_portable() => {
            assert_eq!(closed.read(&mut [0]).unwrap_or(0), 0)
        }
        refused => assert_eq!(refused.unwrap_err().kind(), ErrorKind::ConnectionRefused),
    }
    assert_eq!(producer.receive(Ticket(ApiKey::Produce, 9, 0)), None);
    until_all_applied(&cluster);

    cluster.fault("start node 1").unwrap();
    let mut wire = Wire::open(&cluster, 1, "app");
    wait_for("the node at its old address", || (wire.end_of("audit") == 1).then_some(()));
}

/// Fills a request so that every list has one entry, and every topic is `orders`, whose id this holds.
struct AboutOrders(Uuid);

impl Sampler for AboutOrders {
    /// As a resource type, this means a topic.
    fn i8(&mut self, _: &str) -> i8 {
        2
    }
    fn i16(&mut self, _: &str) -> i16 {
        1
    }
    fn i32(&mut self, _: &str) -> i32 {
        0
    }
    fn i64(&mut self, _: &str) -> i64 {
        0
    }
    fn u16(&mut self, _: &str) -> u16 {
        0
    }
    fn f64(&mut self, _: &str) -> f64 {
        0.0
    }
    fn bool(&mut self, _: &str) -> bool {
        false
    }
    fn uuid(&mut self, _: &str) -> Uuid {
        self.0
    }
    fn string(&mut self, _: &str) -> Str {
        "orders".into()
    }
    fn bytes(&mut self, _: &str) -> Bytes {
        Bytes::new()
    }
    fn null(&mut self, _: &str) -> bool {
        false
    }
    fn length(&mut self, _: &str) -> usize {
        1
    }
}

#[test]
fn every_api_that_is_offered_fails_in_every_version() {
    let cluster = start(1);
    let offered = |line: &str| -> Vec<String> {
        let Err(Error::Refused(message)) = cluster.fault(line) else { panic!("`{line}` was not refused") };
        let (_, names) = message.split_once("one of: ").expect(&message);
        names.lines().next().unwrap().split(", ").map(str::to_owned).collect()
    };
    let failing = offered("fail next describe-acls with POLICY_VIOLATION");
    let with_topics = offered("lose next heartbeat request on orders");
    assert!(30 < failing.len() && 15 < with_topics.len(), "{failing:?} {with_topics:?}");

    let mut wire = Wire::open(&cluster, 1, "app");
    let mut sampler = AboutOrders(wire.create("orders"));
    let error = format!("error_code: {}", ErrorCode::PolicyViolation.code());
    for name in failing {
        let is_named = |api: &ApiKey| api.spec().name.eq_ignore_ascii_case(&name.replace('-', ""));
        let api = ApiKey::ALL.into_iter().find(is_named).unwrap();
        let (first, last) = api.spec().versions;
        let filter = if with_topics.contains(&name) { " on orders" } else { "" };
        cluster
            .fault(&format!("fail next {} {name}{filter} with POLICY_VIOLATION", last - first + 1))
            .unwrap();
        for version in first..=last {
            let response = format!("{:?}", wire.ask(version, &Request::sample(api, version, &mut sampler)));
            assert!(response.contains(&error), "{name} in version {version}: {response}");
        }
    }
    until_all_applied(&cluster);
    assert_eq!(wire.end_of("orders"), 0, "the topic was neither deleted nor written to");
}

#[test]
fn an_isolated_node_is_reached_by_clients_but_not_by_other_nodes() {
    let cluster = start(3);
    let (mut inside, mut outside) = (Wire::open(&cluster, 1, "app"), Wire::open(&cluster, 2, "app"));
    cluster.fault("isolate node 1").unwrap();

    // The controller no longer hears the node.
    let no_topics = Request::Metadata(MetadataRequest { topics: Some(Vec::new()), ..Default::default() });
    wait_for("node 1 to be fenced", || {
        let Response::Metadata(response) = outside.ask(12, &no_topics) else { unreachable!() };
        response.brokers.iter().all(|broker| broker.node_id != 1).then_some(())
    });
    // Nor does the node hear what the controller decides.
    let knows_topic = |wire: &mut Wire, creates| !wire.describe("orders", creates).partitions.is_empty();
    wait_for("the others to create a topic", || knows_topic(&mut outside, true).then_some(()));
    assert!(!knows_topic(&mut inside, false));

    cluster.fault("heal").unwrap();
    wait_for("node 1 to catch up", || knows_topic(&mut inside, false).then_some(()));
}
