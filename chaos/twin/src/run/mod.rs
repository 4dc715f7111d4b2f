//! Runs a case against one broker.

mod shares;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{Condvar, Mutex},
    time::Duration,
};

use ottla_codegen::schema::{self, Api};

use crate::{
    brokers::Broker,
    case::{Action, Case, Wait},
    connection::{Answer, Connection},
    shares::is_share_api,
    value::{Value, parse},
    wait::{QUICKLY, SLOWLY, wait_until},
};

/// The schemas of all APIs, by name.
pub type Apis = BTreeMap<String, Api>;

/// Reads the project's schemas.
///
/// # Errors
/// The file that cannot be read.
pub fn apis() -> Result<Apis, String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../net/schema");
    let mut apis = Apis::new();
    for entry in std::fs::read_dir(&folder).map_err(|e| format!("{}: {e}", folder.display()))? {
        let path = entry.map_err(|e| e.to_string())?.path();
        let text = std::fs::read_to_string(&path).map_err(|e| format!("{}: {e}", path.display()))?;
        let stem = path.file_stem().and_then(|s| s.to_str()).unwrap_or_default();
        let api = schema::parse(stem, &text).map_err(|e| format!("{}: {e}", path.display()))?;
        if api.key < FIRST_OWN_KEY {
            apis.insert(api.name.clone(), api);
        }
    }
    Ok(apis)
}

/// APIs from this key on are Ottla's own, so Kafka has nothing to compare them with.
const FIRST_OWN_KEY: i16 = 20_000;

/// The error code for a group that does not exist.
const GROUP_ID_NOT_FOUND: i64 = 69;

/// Longest wait for Kafka's metadata to reach every part of it.
const SETTLED: Duration = Duration::from_secs(20);

/// Longest time between the end of a process's connections and its own.
const DYING: Duration = Duration::from_secs(20);

/// Keeps two runs of a case side by side: timers of groups run on while requests are made, so that the slower broker
/// would meet another state.
#[derive(Default)]
pub struct Pace {
    done: Mutex<[usize; 2]>,
    moved: Condvar,
}

impl Pace {
    /// One of the two runs.
    pub fn side(&self, side: usize) -> Side<'_> {
        Side { pace: self, side }
    }
}

/// A run that is kept beside another; its end lets the other go on alone.
pub struct Side<'a> {
    pace: &'a Pace,
    side: usize,
}

impl Side<'_> {
    /// Waits until the other run has come as far.
    fn reached(&self, step: usize) {
        let mut done = self.pace.done.lock().expect("no run panics under the lock");
        done[self.side] = step;
        self.pace.moved.notify_all();
        while done[1 - self.side] < step {
            done = self.pace.moved.wait(done).expect("no run panics under the lock");
        }
    }
}

impl Drop for Side<'_> {
    fn drop(&mut self) {
        if let Ok(mut done) = self.pace.done.lock() {
            done[self.side] = usize::MAX;
            self.pace.moved.notify_all();
        }
    }
}

/// Changes an answer: the API, the request, the answer.
pub type Tamper = Box<dyn FnMut(&str, &Value, &mut Value) + Send>;

/// A broker that is asked.
pub struct Target<'a> {
    /// Where it listens.
    pub address: String,
    apis: &'a Apis,
    control: Connection,
    /// The process, if it is ours.
    broker: Option<Broker>,
    /// A mistake that is planted, to see that it is found.
    pub tamper: Option<Tamper>,
}

impl<'a> Target<'a> {
    /// Connects to a broker.
    ///
    /// # Errors
    /// The broker cannot be reached.
    pub fn new(address: &str, apis: &'a Apis) -> Result<Target<'a>, String> {
        let control = Connection::open(address)?;
        Ok(Target { address: address.into(), apis, control, broker: None, tamper: None })
    }

    /// Connects to a broker of ours.
    ///
    /// # Errors
    /// The broker cannot be reached.
    pub fn of(broker: Broker, apis: &'a Apis) -> Result<Target<'a>, String> {
        let target = Target::new(&broker.address, apis)?;
        Ok(Target { broker: Some(broker), ..target })
    }

    /// Starts a broker of ours again if it has died; returns the end of its log.
    ///
    /// # Errors
    /// The broker does not start.
    pub fn revive(&mut self) -> Result<Option<String>, String> {
        let has_died = self.has_died();
        let Some(broker) = &mut self.broker else { return Ok(None) };
        let epitaph = if has_died { broker.epitaph() } else { None };
        if epitaph.is_some() {
            broker.start()?;
        }
        self.control = Connection::open(&self.address)?;
        Ok(epitaph)
    }

    /// Whether the process, if it is ours, has ended. A process closes its sockets before it exits, so this waits for one
    /// that no longer responds.
    pub fn has_died(&mut self) -> bool {
        let Some(broker) = &mut self.broker else { return false };
        let responds = || Connection::open(&self.address).is_ok_and(|mut new| new.probe() == Answer::Silent);
        wait_until(DYING, QUICKLY, || broker.epitaph().is_some() || responds());
        broker.epitaph().is_some()
    }

    /// The process, if it is ours.
    pub fn into_broker(self) -> Option<Broker> {
        self.broker
    }

    /// Asks on a connection of the instrument's own.
    pub fn ask(&mut self, api: &str, version: i16, body: &Value) -> Answer {
        self.control.send(&self.apis[api], version, body, true);
        let answer = self.control.receive();
        if !matches!(answer, Answer::Reply(..))
            && let Ok(control) = Connection::open(&self.address)
        {
            self.control = control;
        }
        answer
    }

    /// The same with a body in the notation of scripts. `None` if there is no response.
    pub(crate) fn request(&mut self, api: &str, version: i16, body: &str) -> Option<Value> {
        if let Answer::Reply(reply, _) = self.ask(api, version, &parse(body)) { Some(reply) } else { None }
    }

    fn succeeds(&mut self, api: &str, version: i16, body: &str) -> bool {
        self.request(api, version, body).is_some_and(|reply| is_success(&reply))
    }

    /// Returns the APIs that the broker advertises: first and last version of each, by its name.
    ///
    /// # Errors
    /// The broker does not answer.
    pub fn advertised(&mut self) -> Result<BTreeMap<String, (i16, i16)>, String> {
        let reply = self.request("ApiVersions", 0, "{}");
        let reply = reply.ok_or_else(|| format!("{} does not respond to ApiVersions", self.address))?;
        let Some(Value::List(rows)) = reply.get("api_keys") else { return Err("no table of APIs".into()) };
        let int = |row: &Value, name: &str| row.get(name).and_then(Value::int).unwrap_or(-1) as i16;
        let name = |key: i16| self.apis.values().find(|api| api.key == key).map(|api| api.name.clone());
        Ok(rows
            .iter()
            .filter_map(|r| Some((name(int(r, "api_key"))?, (int(r, "min_version"), int(r, "max_version")))))
            .collect())
    }

    /// Runs a case; `name` takes the place of `~` in its texts. One answer for each step that reads one.
    ///
    /// # Errors
    /// The broker is gone: it accepts no connection.
    pub fn run(&mut self, case: &Case, name: &str, side: Side<'_>) -> Result<Vec<Option<Answer>>, String> {
        let mut connections: BTreeMap<&str, Connection> = BTreeMap::new();
        let mut variables: BTreeMap<String, Value> = BTreeMap::new();
        let mut answers = Vec::new();
        let (mut made, mut introduced) = (Vec::new(), BTreeSet::new());
        let mut are_topics_new = true;
        for (at, step) in case.steps.iter().enumerate() {
            side.reached(at);
            // A client whose connection was closed opens another.
            let is_over = connections.get(step.on.as_str()).is_some_and(Connection::is_over)
                && matches!(step.action, Action::Ask { .. });
            if is_over || !connections.contains_key(step.on.as_str()) {
                connections.insert(&step.on, Connection::open(&self.address)?);
            }
            let connection = connections.get_mut(step.on.as_str()).expect("it was just opened");
            answers.push(match &step.action {
                Action::Raw(bytes) => {
                    connection.raw(bytes);
                    None
                }
                Action::Wait => Some(connection.receive()),
                Action::Ask { api, version, body, wait, take } => {
                    let Some(api) = self.apis.get(api) else { return Err(format!("there is no API {api}")) };
                    let body = resolve(body, name, &variables);
                    are_topics_new |= matches!(api.name.as_str(), "CreateTopics" | "CreatePartitions");
                    if is_share_api(&api.name) {
                        // Kafka's coordinators hear of new partitions last.
                        if std::mem::take(&mut are_topics_new) {
                            self.ready_for_share_groups()?;
                            self.pass();
                        }
                        introduced.extend(body.get("group_id").and_then(Value::text).map(str::to_owned));
                    } else if api.name.ends_with("GroupHeartbeat")
                        && let Some(group @ Value::Text(id)) = body.get("group_id")
                        && introduced.insert(id.clone())
                    {
                        self.introduce(group, name, &made);
                    }
                    connection.send(api, *version, &body, *wait != Wait::Never);
                    match wait {
                        Wait::Later => None,
                        Wait::Never => Some(connection.probe()),
                        Wait::Now => {
                            let mut answer = connection.receive();
                            if let Answer::Reply(reply, _) = &mut answer {
                                if let Some(tamper) = &mut self.tamper {
                                    tamper(&api.name, &body, reply);
                                }
                                for (name, path) in take {
                                    let value = reply.at(path).cloned().unwrap_or(Value::Null);
                                    variables.insert(name.clone(), value);
                                }
                                let names = self.settle(&api.name, *version, &body, reply);
                                made.extend(names.into_iter().filter(|_| api.name == "CreateTopics"));
                            }
                            Some(answer)
                        }
                    }
                }
            });
        }
        drop(side);
        if !case.is_kept {
            self.clean_up(name);
        }
        Ok(answers)
    }

    /// Waits until the broker is ready for something, or says what it `lacks`.
    fn ready(
        &mut self,
        within: Duration,
        lacks: &str,
        is_ready: impl Fn(&mut Self) -> bool,
    ) -> Result<(), String> {
        if wait_until(within, SLOWLY, || is_ready(self)) {
            Ok(())
        } else {
            Err(format!("{} {lacks}", self.address))
        }
    }

    /// Right after its start a broker has no producer ids yet.
    pub(crate) fn ready_for_producers(&mut self) -> Result<(), String> {
        self.ready(Duration::from_secs(30), "gives no producer ids", |target| {
            target.succeeds("InitProducerId", 0, "{transactional_id: null, transaction_timeout_ms: 60000}")
        })
    }

    /// Waits until the topic of committed offsets is there, and every coordinator.
    pub(crate) fn ready_for_groups(&mut self) -> Result<(), String> {
        self.ready(SETTLED, "has no group coordinator", |target| {
            let is_found = target.succeeds("FindCoordinator", 3, r#"{key: "twin"}"#);
            let is_listed = target.succeeds("ListGroups", 0, "{}");
            let fetched = target.request("OffsetFetch", 8, r#"{groups: [{group_id: "twin"}]}"#);
            is_found && is_listed && fetched.is_none_or(|reply| has_no_error(&reply))
        })
    }

    /// Waits until the coordinators of transactions are there.
    pub(crate) fn ready_for_transactions(&mut self) -> Result<(), String> {
        let begin = r#"{transactional_id: "twin", transaction_timeout_ms: 60000}"#;
        self.ready(SETTLED, "has no transaction coordinator", |target| {
            let is_found = target.succeeds("FindCoordinator", 3, r#"{key: "twin", key_type: 1}"#);
            let is_listed = target.succeeds("ListTransactions", 0, "{}");
            target.succeeds("InitProducerId", 4, begin) && is_found && is_listed
        })
    }

    /// Ends the groups of a run and deletes its topics: what lists all of them stays short.
    pub fn clean_up(&mut self, name: &str) {
        self.clean_up_groups(name);
        let Some(reply) = self.request("Metadata", 4, "{topics: null}") else { return };
        // Ottla creates a dead-letter topic for a share group whose records reach the delivery limit.
        let is_mine = |topic: &str| topic.trim_start_matches("dlq.").starts_with(name);
        let mut names = column(reply.items("topics"), "name");
        names.retain(|topic| topic.text().is_some_and(is_mine));
        if !names.is_empty() {
            let names = Value::List(names);
            self.request("DeleteTopics", 5, &format!("{{topic_names: {names}, timeout_ms: 30000}}"));
        }
    }

    fn clean_up_groups(&mut self, name: &str) {
        let Some(reply) = self.request("ListGroups", 0, "{}") else { return };
        let mut mine = column(reply.items("groups"), "group_id");
        mine.retain(|group| group.text().is_some_and(|group| group.starts_with(name)));
        if mine.is_empty() {
            return;
        }
        let mine = Value::List(mine);
        let mut described = Vec::new();
        for (api, field) in [("DescribeGroups", "groups"), ("ConsumerGroupDescribe", "group_ids")] {
            let Some(reply) = self.request(api, 0, &format!("{{{field}: {mine}}}")) else { return };
            described.extend_from_slice(reply.items("groups"));
        }
        for group in &described {
            let Some(id) = group.get("group_id") else { continue };
            let members = structs("member_id", column(group.items("members"), "member_id"));
            self.request("LeaveGroup", 3, &format!("{{group_id: {id}, members: {members}}}"));
        }
        self.leave_groups("StreamsGroup", 0, &mine);
        self.leave_groups("ShareGroup", 1, &mine);
        self.request("DeleteGroups", 0, &format!("{{groups_names: {mine}}}"));
    }

    /// `kind` begins the names of the APIs that describe such groups and take their heartbeats.
    fn leave_groups(&mut self, kind: &str, version: i16, names: &Value) {
        let describe = format!("{{group_ids: {names}}}");
        let Some(reply) = self.request(&format!("{kind}Describe"), version, &describe) else { return };
        for group in reply.items("groups") {
            let Some(name) = group.get("group_id") else { continue };
            for id in column(group.items("members"), "member_id") {
                let leave = format!("{{group_id: {name}, member_id: {id}, member_epoch: -1}}");
                self.request(&format!("{kind}Heartbeat"), version, &leave);
            }
        }
    }

    /// Kafka answers before its metadata has reached every part of the broker: waits until topics that were
    /// made are there with their leaders, topics that were deleted are not, and settings are as they were set. Returns the
    /// topics.
    fn settle(&mut self, api: &str, version: i16, body: &Value, reply: &Value) -> Vec<Value> {
        let names_in = |list: &str| -> Vec<Value> {
            reply
                .items(list)
                .iter()
                .filter(|i| match i.get("error_code").and_then(Value::int) {
                    // A topic that Metadata has just made is not there yet.
                    Some(3 | 5) => api == "Metadata",
                    code => code.is_none_or(|code| code == 0),
                })
                .filter_map(|i| i.get("name").cloned())
                .collect()
        };
        let validate = body.get("validate_only") == Some(&Value::Bool(true));
        let creates = body.get("allow_auto_topic_creation") != Some(&Value::Bool(false)) || version < 4;
        let (names, is_there) = match api {
            "CreateTopics" if !validate => (names_in("topics"), true),
            "CreatePartitions" if !validate => (names_in("results"), true),
            "DeleteTopics" => (names_in("responses"), false),
            "Metadata" if creates => (names_in("topics"), true),
            "AlterConfigs"
            | "IncrementalAlterConfigs"
            | "AlterClientQuotas"
            | "AlterUserScramCredentials"
                if !validate =>
            {
                self.pass();
                return Vec::new();
            }
            "EndTxn" if is_success(reply) => {
                self.wait_for_markers(body.get("transactional_id").unwrap_or(&Value::Null));
                return Vec::new();
            }
            "ShareGroupHeartbeat" if reply.get("member_epoch").and_then(Value::int) > Some(0) => {
                self.wait_until_initialized(body.get("group_id").unwrap_or(&Value::Null));
                return Vec::new();
            }
            _ => return Vec::new(),
        };
        for name in names.iter().filter(|n| matches!(n, Value::Text(t) if !t.is_empty() && t.len() < 250)) {
            let grown = (api == "CreatePartitions").then(|| asked_count(body, name)).flatten();
            self.wait_for(name, grown, is_there);
        }
        names
    }

    /// Waits until all that was decided so far is known: a topic is made, and when it is there so is what was decided before
    /// it. It is gone again afterwards.
    pub(crate) fn pass(&mut self) {
        let name = Value::Text("twin-passes".into());
        let topic = format!("{{name: {name}, num_partitions: 1, replication_factor: 1}}");
        self.request("CreateTopics", 4, &format!("{{topics: [{topic}], timeout_ms: 30000}}"));
        self.wait_for(&name, None, true);
        self.request("DeleteTopics", 4, &format!("{{topic_names: [{name}], timeout_ms: 30000}}"));
        self.wait_for(&name, None, false);
    }

    /// Kafka responds to EndTxn before it has written the markers, and refuses the next transaction until then.
    fn wait_for_markers(&mut self, transactional_id: &Value) {
        let describe = format!("{{transactional_ids: [{transactional_id}]}}");
        wait_until(SETTLED, QUICKLY, || {
            let Some(reply) = self.request("DescribeTransactions", 0, &describe) else { return true };
            let state = reply.at("transaction_states[0].transaction_state").and_then(Value::text);
            state.is_none_or(|state| !state.starts_with("Prepare"))
        });
    }

    fn wait_for(&mut self, topic: &Value, count: Option<i64>, is_there: bool) {
        wait_until(SETTLED, QUICKLY, || self.is_topic(topic, count) == is_there);
    }

    /// The coordinator of a group hears of new topics later than all others: waits until it gives them to a member
    /// of ours, which then leaves no trace. A group that is there already stays as it is.
    fn introduce(&mut self, group: &Value, name: &str, topics: &[Value]) {
        let mut is_new = |api: &str, version: i16, field: &str| {
            let reply = self.request(api, version, &format!("{{{field}: [{group}]}}"));
            reply.and_then(|reply| reply.at("groups[0].error_code")?.int()) == Some(GROUP_ID_NOT_FOUND)
        };
        let are_new =
            [is_new("DescribeGroups", 6, "groups"), is_new("ConsumerGroupDescribe", 0, "group_ids")];
        if are_new.contains(&false) || topics.is_empty() {
            return;
        }
        let subscribed = Value::List(topics.to_vec());
        let beat = |epoch: i64| {
            format!(
                "{{group_id: {group}, member_id: \"{name}-introduces\", member_epoch: {epoch}, \
                 rebalance_timeout_ms: 60000, subscribed_topic_names: {subscribed}, topic_partitions: []}}"
            )
        };
        let mut responds = true;
        wait_until(SETTLED, QUICKLY, || {
            let reply = self.request("ConsumerGroupHeartbeat", 1, &beat(0));
            responds = reply.is_some();
            reply.is_none_or(|reply| reply.items("assignment.topic_partitions").len() == topics.len())
        });
        if responds {
            self.request("ConsumerGroupHeartbeat", 1, &beat(-1));
            self.request("DeleteGroups", 0, &format!("{{groups_names: [{group}]}}"));
        }
    }

    /// Whether a topic is there, with so many partitions if they are given.
    fn is_topic(&mut self, name: &Value, count: Option<i64>) -> bool {
        let body = format!("{{topics: [{{name: {name}}}], allow_auto_topic_creation: false}}");
        let Some(reply) = self.request("Metadata", 4, &body) else { return false };
        let Some(topic) = reply.at("topics[0]").filter(|topic| has_no_error(topic)) else { return false };
        let partitions = topic.items("partitions");
        count.is_none_or(|count| partitions.len() as i64 == count) && self.is_led(name, partitions)
    }

    /// Whether the broker serves as the leader of all partitions: that comes later than their metadata.
    fn is_led(&mut self, name: &Value, partitions: &[Value]) -> bool {
        let latest = |index| format!("{{partition_index: {index}, timestamp: -1}}");
        let asked = Vec::from_iter(column(partitions, "partition_index").into_iter().map(latest)).join(", ");
        let body = format!("{{replica_id: -1, topics: [{{name: {name}, partitions: [{asked}]}}]}}");
        self.request("ListOffsets", 1, &body).is_some_and(|reply| has_no_error(&reply))
    }
}

fn is_success(reply: &Value) -> bool {
    reply.get("error_code") == Some(&Value::Int(0))
}

/// Whether all error codes are 0, wherever they stand.
fn has_no_error(reply: &Value) -> bool {
    let mut has_none = true;
    reply.walk(&mut |part| has_none &= part.get("error_code").is_none() || is_success(part));
    has_none
}

/// One field of each item.
fn column(items: &[Value], field: &str) -> Vec<Value> {
    items.iter().filter_map(|item| item.get(field).cloned()).collect()
}

/// A list of structs, each with one of the values as its only field.
fn structs(field: &str, values: impl IntoIterator<Item = Value>) -> Value {
    Value::List(values.into_iter().map(|value| Value::Struct(vec![(field.to_owned(), value)])).collect())
}

/// How many partitions a request asks for.
fn asked_count(body: &Value, name: &Value) -> Option<i64> {
    body.items("topics").iter().find(|t| t.get("name") == Some(name))?.get("count")?.int()
}

/// Puts names and variables in their places.
pub(crate) fn resolve(value: &Value, name: &str, variables: &BTreeMap<String, Value>) -> Value {
    let inner = |v: &Value| resolve(v, name, variables);
    let fields = |fields: &[(String, Value)]| fields.iter().map(|(n, v)| (n.clone(), inner(v))).collect();
    match value {
        Value::Text(text) => match text.strip_prefix('~') {
            Some(rest) => Value::Text(format!("{name}{rest}")),
            None => value.clone(),
        },
        Value::Variable(variable) => variables.get(variable).cloned().unwrap_or(Value::Null),
        Value::List(items) => Value::List(items.iter().map(inner).collect()),
        Value::Struct(f) => Value::Struct(fields(f)),
        Value::Batch(f) => Value::Batch(fields(f)),
        Value::Null | Value::Bool(_) | Value::Int(_) | Value::Float(_) | Value::Bytes(_) | Value::Uuid(_) => {
            value.clone()
        }
    }
}
