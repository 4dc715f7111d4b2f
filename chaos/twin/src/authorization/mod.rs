//! Gives Kafka and Ottla the same generated ACLs, sends generated requests of every API as each user, and compares the verdicts.

mod generate;
mod verdict;

use std::{collections::BTreeMap, path::Path};

use self::{
    generate::{NAMES, Requests, SHARE_SUFFIX, USERS},
    verdict::Verdict,
};
use crate::{
    brokers::Broker,
    case::Case,
    connection::Connection,
    draw::Draw,
    run::{Apis, Pace, Target},
    value::{Value, parse},
};

/// Only nodes send these, to controllers. A generated one that was allowed could destroy the cluster.
const OF_NODES: [&str; 11] = [
    "AllocateProducerIds",
    "AlterPartition",
    "BeginQuorumEpoch",
    "BrokerHeartbeat",
    "BrokerRegistration",
    "EndQuorumEpoch",
    "Envelope",
    "Fetch",
    "FetchSnapshot",
    "UpdateRaftVoter",
    "Vote",
];

/// One broker. Its plaintext listener is for the anonymous super user.
struct Side<'a> {
    admin: Target<'a>,
    apis: &'a Apis,
    /// The SASL listeners of the broker and of the controller.
    addresses: [String; 2],
    connections: BTreeMap<(usize, bool), Connection>,
    /// The id of each topic, by its name.
    ids: BTreeMap<String, Value>,
}

impl<'a> Side<'a> {
    fn start(ottla: Option<&Path>, apis: &'a Apis, is_open: bool) -> Result<Side<'a>, String> {
        let (broker, addresses) = Broker::with_users(ottla, USERS, is_open)?;
        let mut side = Side {
            admin: Target::of(broker, apis)?,
            apis,
            addresses,
            connections: BTreeMap::new(),
            ids: BTreeMap::new(),
        };
        side.admin.ready_for_groups()?;
        side.admin.ready_for_transactions()?;
        side.populate()?;
        side.create_share_groups()?;
        Ok(side)
    }

    /// Runs the lines of a script as the super user.
    fn run(&mut self, lines: &str) -> Result<(), String> {
        let (case, pace) = (Case { is_kept: true, ..Case::parse(lines)? }, Pace::default());
        drop(pace.side(1));
        self.admin.run(&case, "", pace.side(0))?;
        Ok(())
    }

    /// Creates a share group for each name, with a position in every topic.
    fn create_share_groups(&mut self) -> Result<(), String> {
        let starts = NAMES
            .map(|name| format!("{{topic_name: \"{name}\", partitions: [{{partition_index: 0}}]}}"))
            .join(", ");
        let create = |name| {
            format!("s AlterShareGroupOffsets 0 {{group_id: \"{name}{SHARE_SUFFIX}\", topics: [{starts}]}}\n")
        };
        self.run(&NAMES.map(create).concat())
    }

    /// Creates a topic, a group and a transactional id of each name, where they are missing.
    fn populate(&mut self) -> Result<(), String> {
        self.admin.pass();
        let create = |name| {
            format!(
                "s CreateTopics 7 {{topics: [{{name: \"{name}\", num_partitions: 1, replication_factor: 1}}]}}\n\
            s InitProducerId 4 {{transactional_id: \"{name}\", transaction_timeout_ms: 60000}}\n"
            )
        };
        let topics = NAMES
            .map(|name| format!("{{name: \"{name}\", partitions: [{{partition_index: 0}}]}}"))
            .join(", ");
        let commit = |name| format!("s OffsetCommit 8 {{group_id: \"{name}\", topics: [{topics}]}}\n");
        self.run(&(NAMES.map(create).concat() + &NAMES.map(commit).concat()))?;
        let metadata =
            self.admin.request("Metadata", 12, "{topics: null}").ok_or("a broker lists no topics")?;
        for topic in metadata.items("topics") {
            let name = topic.get("name").and_then(Value::text).map(str::to_owned);
            self.ids.extend(name.zip(topic.get("topic_id").cloned()));
        }
        Ok(())
    }

    fn ask(
        &mut self,
        user: usize,
        to_controller: bool,
        api: &str,
        version: i16,
        body: &Value,
    ) -> Result<Verdict, String> {
        let key = (user, to_controller);
        if self.connections.get(&key).is_none_or(Connection::is_over) {
            let mut connection = Connection::open(&self.addresses[usize::from(to_controller)])?;
            let password =
                Value::Struct(vec![("auth_bytes".into(), Value::Bytes(format!("\0u{user}\0secret").into()))]);
            for (api, body) in
                [("SaslHandshake", parse("{mechanism: \"PLAIN\"}")), ("SaslAuthenticate", password)]
            {
                connection.send(&self.apis[api], 1, &body, true);
                if crate::compare::error_codes(&connection.receive()) != [0] {
                    return Err(format!("u{user} cannot authenticate"));
                }
            }
            self.connections.insert(key, connection);
        }
        let connection = self.connections.get_mut(&key).expect("it was just opened");
        if api == "ShareAcknowledge" {
            let session = ["group_id", "member_id"]
                .map(|field| (field.to_owned(), body.get(field).cloned().unwrap_or(Value::Null)));
            connection.send(&self.apis["ShareFetch"], version, &Value::Struct(session.into()), true);
            connection.receive();
        }
        connection.send(&self.apis[api], version, &crate::run::resolve(body, "", &self.ids), true);
        let answer = connection.receive();
        let verdict = Verdict::of(api, &answer, &self.ids);
        if api == "DeleteTopics" && crate::compare::error_codes(&answer).contains(&0) {
            self.populate()?;
        }
        Ok(verdict)
    }
}

/// Sends `count` requests for each version of each API, or of `only` those. An odd seed sets `allow.everyone.if.no.acl.found`.
/// Prints the differences, and returns whether there are none.
///
/// # Errors
/// A broker does not start, or has died.
pub fn compare(ottla: &Path, apis: &Apis, only: &[String], seed: u64, count: usize) -> Result<bool, String> {
    let mut sides = [Side::start(None, apis, seed % 2 == 1)?, Side::start(Some(ottla), apis, seed % 2 == 1)?];
    let mut requests = Requests::new(Draw::new(seed));
    let acls = requests.acls();
    for side in &mut sides {
        side.admin.ask("CreateAcls", 3, &acls);
        side.admin.pass();
    }
    let of_clients = sides[1]
        .admin
        .advertised()?
        .into_iter()
        .filter(|(name, _)| !name.starts_with("Sasl"))
        .map(|(name, versions)| (name, versions, false));
    let of_nodes =
        OF_NODES.map(|name| (name.to_owned(), (apis[name].versions.1, apis[name].versions.1), true));
    let mut all: Vec<_> =
        of_clients.chain(of_nodes).filter(|(name, ..)| only.is_empty() || only.contains(name)).collect();
    // Listings come before the requests that remove what they list.
    all.sort_by_key(|(name, ..)| name.contains("Delete"));
    let (mut sent, mut denied, mut different) = (0, 0, 0);
    for (name, (first, last), to_controller) in &all {
        let (api, before) = (&apis[name], different);
        for (version, n) in
            ((*first).max(api.versions.0)..=*last).flat_map(|version| (0..count).map(move |n| (version, n)))
        {
            let (user, body) = (
                if *to_controller { n % generate::WITHOUT_CLUSTER_ACTION } else { n % USERS },
                requests.request(api, version),
            );
            let [kafka, ottla] =
                sides.each_mut().map(|side| side.ask(user, *to_controller, name, version, &body));
            let (kafka, ottla) = (kafka?, ottla?);
            (sent, denied, different) =
                (sent + 1, denied + usize::from(kafka.has_denial()), different + usize::from(kafka != ottla));
            if kafka != ottla && different - before <= 3 {
                println!("DIFFERENT u{user} {name} {version} {body}\n  Kafka: {kafka:?}\n  Ottla: {ottla:?}");
            }
        }
    }
    println!(
        "authorization, seed {seed}: {sent} requests of {} APIs, {denied} with a denial, {different} with different verdicts",
        all.len()
    );
    Ok(different == 0 && 0 < denied)
}
