//! Generates changes. A story creates things with awkward names, changes them, and deletes some of them.

use proptest::{
    strategy::{Strategy, ValueTree},
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};

/// A space, a list, a prefix and a wildcard. The clusters also have what these would match if they were not taken literally.
const PATTERNS: [&str; 4] = ["a b", "a,b", "a*", "*"];
/// What a shell, an option parser or a URL would take for syntax.
const SYNTAX: [&str; 5] = ["-a", "it's \"$HOME\" `true` \\", "é=ü;#", "a/b?c&d%20", "<a>"];

/// A route, and the fields of its form.
#[derive(Clone, Debug)]
pub(super) struct Change {
    pub(super) route: &'static str,
    pub(super) fields: Vec<(&'static str, String)>,
}

impl Change {
    pub(super) fn new(route: &'static str, fields: &[(&'static str, &str)]) -> Change {
        Change { route, fields: Vec::new() }.with(fields)
    }

    /// Adds fields. The last one with a name counts.
    fn with(mut self, fields: &[(&'static str, &str)]) -> Change {
        self.fields.extend(fields.iter().map(|(name, value)| (*name, (*value).to_owned())));
        self
    }

    fn at(&self, route: &'static str) -> Change {
        Change { route, fields: self.fields.clone() }
    }

    pub(super) fn get(&self, name: &str) -> &str {
        self.fields.iter().rfind(|field| field.0 == name).map_or("", |field| field.1.as_str())
    }
}

pub(super) struct Draw(TestRunner);

impl Draw {
    pub(super) fn new(seed: u64) -> Draw {
        let random = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
        Draw(TestRunner::new_with_rng(Config::default(), random))
    }

    fn of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[(0..choices.len()).new_tree(&mut self.0).unwrap().current()]
    }

    fn name(&mut self) -> &'static str {
        self.of(&[&PATTERNS[..], &SYNTAX[..]].concat())
    }
}

pub(super) fn topics(draw: &mut Draw) -> Vec<Change> {
    let topic = ("topic", draw.of(&["orders.eu", "orders-0", "-orders"]));
    let settings =
        draw.of(&["", "cleanup.policy=compact,delete", " retention.ms = -1 \n\nsegment.ms=86400000"]);
    let (setting, value) = draw.of(&[("cleanup.policy", "delete,compact"), ("retention.bytes", "-1")]);
    let configure = Change::new("configure-topic", &[topic, ("setting", setting), ("value", value)]);
    vec![
        Change::new("create-topic", &[topic, ("partitions", draw.of(&["", "2"])), ("settings", settings)]),
        Change::new("create-topic", &[("topic", draw.of(&["orders x", "orders,x", "orders*"]))]),
        configure.clone(),
        configure.with(&[("reset", "on")]),
        Change::new("add-partitions", &[topic, ("partitions", "3")]),
        Change::new("delete-topic", &[("topic", draw.of(&["orders*", "orders.*", "orders,orders"]))]),
        Change::new("delete-topic", &[topic]),
    ]
}

pub(super) fn records(draw: &mut Draw) -> Vec<Change> {
    let record = Change::new("produce", &[("topic", "orders"), ("key", draw.name())]);
    let headers = format!("trace={}\nlist=a,b=c", draw.name());
    let value = draw.of(&["", "null", "two\nlines\n", "\ta\u{1b}'%s\\n"]);
    vec![
        record.clone().with(&[("value", value), ("headers", headers.as_str())]),
        record.clone().with(&[("key", ""), ("value", draw.name()), ("partition", "0")]),
        record.with(&[("format", "null")]),
        Change::new(
            "trim-topic",
            &[("topic", "orders"), ("partition", "0"), ("before", draw.of(&["1", "2"]))],
        ),
    ]
}

pub(super) fn groups(draw: &mut Draw) -> Vec<Change> {
    let group = ("group", draw.name());
    let reset = Change::new("reset-offsets", &[group, ("topic", "orders"), ("to", "earliest")]);
    let (to, value) =
        draw.of(&[("latest", ""), ("offset", "3"), ("shift", "1"), ("shift", "-1"), ("time", "-1h")]);
    let (topic, partition) = draw.of(&[("", ""), ("orders", ""), ("orders", "0")]);
    vec![
        reset.clone(),
        reset.with(&[("to", to), ("value", value), ("topic", topic), ("partition", partition)]),
        Change::new("delete-group", &[group]),
    ]
}

pub(super) fn brokers(draw: &mut Draw) -> Vec<Change> {
    let (setting, value) = draw.of(&[("log.retention.ms", "-1"), ("log.cleaner.backoff.ms", " 20000 ")]);
    let scope = draw.of(&["", "all"]);
    // With its next heartbeat, one broker's retention becomes the cluster's, so its reset would race with that.
    let scope = if setting == "log.retention.ms" { "all" } else { scope };
    let fields = [("broker", "1"), ("scope", scope), ("setting", setting), ("value", value)];
    let configure = Change::new("configure-broker", &fields);
    vec![configure.clone(), configure.with(&[("reset", "on")])]
}

pub(super) fn schemas(draw: &mut Draw) -> Vec<Change> {
    let subject = ("subject", draw.name());
    let (kind, schema) = draw.of(&[
        ("AVRO", r#"{"type": "record", "name": "A", "doc": "it's $1", "fields": []}"#),
        ("PROTOBUF", "syntax = \"proto3\";\nmessage A {\n  string id = 1;\n}"),
        ("JSON", r#"{"type": "object", "$comment": "100%\n"}"#),
    ]);
    vec![
        Change::new("register-schema", &[subject, ("type", kind), ("schema", schema)]),
        Change::new("set-compatibility", &[subject, ("level", draw.of(&["NONE", "FULL_TRANSITIVE"]))]),
        Change::new("delete-subject", &[subject]),
    ]
}

pub(super) fn connectors(draw: &mut Draw) -> Vec<Change> {
    let connector = ("connector", draw.name());
    let settings = "# A comment\nconnector.class = FileStreamSource\nfile=no lines.txt\ntopic=orders";
    let mut story = vec![Change::new("create-connector", &[connector, ("settings", settings)])];
    for route in ["pause-connector", "resume-connector", "restart-connector", "delete-connector"] {
        story.push(Change::new(route, &[connector]));
    }
    story
}

pub(super) fn users(draw: &mut Draw) -> Vec<Change> {
    let kept = ("user", draw.of(&["ann lee", "o'neil", "é"]));
    let deleted = ("user", draw.name());
    let password = format!(" {} and more ", draw.name());
    vec![
        Change::new("create-user", &[kept, ("password", "the first password")]),
        Change::new("set-password", &[kept, ("password", password.as_str()), ("confirmed", "yes")]),
        Change::new("create-user", &[deleted, ("password", password.as_str())]),
        Change::new("delete-user", &[deleted]),
    ]
}

pub(super) fn acls(draw: &mut Draw) -> Vec<Change> {
    let mut story = Vec::new();
    for name in PATTERNS.into_iter().chain([draw.of(&SYNTAX)]) {
        let (kind, operation) =
            draw.of(&[("Topic", "Read"), ("Topic", "All"), ("Group", "Read"), ("TransactionalId", "Write")]);
        let fields = [
            ("principal", draw.of(&["User:a", "User:a", "User:a b", "User:*", "User:CN=a,OU=b"])),
            ("permission", draw.of(&["Allow", "Allow", "Deny"])),
            ("type", kind),
            ("operation", operation),
            ("name", name),
            ("prefixed", draw.of(&["", "on"])),
            ("host", draw.of(&["*", "*", "192.0.2.1"])),
        ];
        let create = Change::new("create-acl", &fields);
        let delete = create.at("delete-acl");
        story.push(create.clone());
        // An ACL that differs in one field must survive the deletion.
        if draw.of(&[false, true]) {
            let other = draw.of(&[
                ("prefixed", ""),
                ("prefixed", "on"),
                ("host", "192.0.2.2"),
                ("operation", "Describe"),
            ]);
            story.push(create.with(&[other]));
        }
        story.push(delete);
    }
    story
}

pub(super) fn quotas(draw: &mut Draw) -> Vec<Change> {
    let quota = ("quota", draw.of(&["producer_byte_rate", "consumer_byte_rate"]));
    let user = ("user", draw.of(&["a", "a b", "CN=a,OU=b", "<default>"]));
    let of_user = Change::new("set-quota", &[user, quota, ("rate", draw.of(&["100MB", "123456789"]))]);
    let of_client = of_user.clone().with(&[("client-id", draw.name())]);
    let delete = draw.of(&[&of_user, &of_client]).at("delete-quota");
    vec![of_user, of_client, delete]
}
