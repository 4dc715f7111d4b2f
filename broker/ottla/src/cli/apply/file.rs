//! Reads a file. Everything that needs no cluster is checked here.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    io::Read,
    net::IpAddr,
    path::Path,
};

use ottla_admin::{
    access::{Grant, check_user_name, principal, quota_rate},
    apply::{File, Patterns, RESOURCE_KEYS, User, WantedTopic},
};
use ottla_client::{
    acl::{Acl, CLUSTER, Operation, Permission, ResourceType},
    quota::{Entity, QuotaKind},
    security::{Scram, Secret},
};
use ottla_core::acl::Hosts;
use ottla_core::{
    config::{self, Kind, decode_text, keys::Scope},
    limits::{ACCESS_ENTRIES_MAX, ACCESS_NAME_MAX_BYTES},
    types::is_internal,
};

use super::yaml::{self, Node, nearest};
use crate::cli::private_file;

/// The export of a cluster at all its limits has about half as many, with names of usual length.
const BYTES_MAX: u64 = 128 << 20;
/// Each type of quota entity, with the keys for a named one and for the default.
pub(super) const ENTITY_KEYS: [(&str, &str, &str); 3] = [
    ("user", "user", "defaultUser"),
    ("client-id", "clientId", "defaultClientId"),
    ("ip", "ip", "defaultIp"),
];

fn patterns(items: &[Node], prefix: &str) -> Result<Patterns, String> {
    let one = |item: &Node| -> Result<String, String> {
        let name = item.name()?;
        if name.strip_suffix('*').unwrap_or(name).contains('*') {
            return Err(item.error(format_args!("{name}: a * is only allowed at the end")));
        }
        Ok(name.strip_prefix(prefix).unwrap_or(name).to_owned())
    };
    items.iter().map(one).collect::<Result<_, _>>().map(Patterns)
}

pub(super) fn read(path: &Path) -> Result<File, String> {
    let directory = path.parent().unwrap_or(Path::new(""));
    read_text(path)
        .and_then(|text| parse(&text, directory))
        .map_err(|why| format!("{}: {why}", path.display()))
}

/// Password files are relative to `directory`.
pub(super) fn parse(text: &str, directory: &Path) -> Result<File, String> {
    let (root, mut file) = (yaml::parse(text)?, File::default());
    root.check_keys(&["topics", "users", "acls", "quotas", "ignore"])?;
    let mut metric_names = BTreeMap::new();
    for node in root.list_at("topics")? {
        let (name, topic) = topic(node)?;
        match metric_names.insert(name.replace('.', "_"), name) {
            Some(other) if other == name => return Err(twice(node, &format!("the topic {name}"))),
            Some(other) => {
                return Err(
                    node.error(format_args!("{name} collides with {other}: Kafka treats . and _ alike"))
                );
            }
            None => file.topics.insert(name.to_owned(), topic),
        };
    }
    for node in root.list_at("users")? {
        let (name, user) = user(node, directory)?;
        if file.users.insert(name.to_owned(), user).is_some() {
            return Err(twice(node, &format!("the user {name}")));
        }
    }
    for node in root.list_at("acls")? {
        file.acls.extend(acls(node)?);
        check_acl_count(node, file.acls.len())?;
        if node.flag("consumer")? && node.list_at("groups")?.is_empty() {
            file.notes.push(node.error("a consumer in a group also needs Read on that group, under groups"));
        }
    }
    for node in root.list_at("quotas")? {
        let entity = entity(node)?;
        if file.quotas.insert(entity.clone(), rates(node.require("rates")?)?).is_some() {
            return Err(twice(node, &format!("the quota of {entity}")));
        }
    }
    if let Some(ignore) = root.get("ignore") {
        ignore.check_keys(&["topics", "users"])?;
        file.ignored_topics = patterns(ignore.list_at("topics")?, "")?;
        file.ignored_users = patterns(ignore.list_at("users")?, "User:")?;
    }
    Ok(file)
}

fn read_text(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = fs::File::open(path).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|e| e.to_string())? as u64 > BYTES_MAX {
        return Err(format!("the file exceeds the limit of {} MiB", BYTES_MAX >> 20));
    }
    decode_text(&bytes)
}

fn check_acl_count(node: &Node, count: usize) -> Result<(), String> {
    if count > ACCESS_ENTRIES_MAX {
        return Err(node.error(format_args!(
            "a file can have at most {ACCESS_ENTRIES_MAX} ACLs, one for each operation on each resource: use prefixes"
        )));
    }
    Ok(())
}

fn twice(node: &Node, what: &str) -> String {
    node.error(format_args!("{what} is listed twice: join the entries"))
}

fn topic(node: &Node) -> Result<(&str, WantedTopic), String> {
    node.check_keys(&["name", "partitions", "replicationFactor", "config"])?;
    let name = node.require("name")?.name()?;
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if 249 < name.len() || !name.chars().all(is_legal) {
        return Err(node.error(format_args!(
            "'{name}' is not a valid topic name: use letters, digits, '.', '_' and '-', at most 249 characters"
        )));
    }
    if is_internal(name) {
        return Err(
            node.error(format_args!("{name} belongs to the brokers: change it with `ottla topic alter`"))
        );
    }
    let mut topic = WantedTopic {
        line: node.line,
        partitions: node.get("partitions").map(count).transpose()?,
        replication_factor: node.get("replicationFactor").map(count).transpose()?,
        ..WantedTopic::default()
    };
    for (key, value) in node.get("config").map(Node::entries).transpose()?.unwrap_or_default() {
        if value.is_null() {
            return Err(value.error(format_args!(
                "{key} has no value. Put an empty value in quotes, and inside braces also one with commas"
            )));
        }
        match config::topic_setting(key).map(|setting| setting.kind) {
            Some(Kind::Int | Kind::Short | Kind::Long) => value.integer().map(drop)?,
            Some(Kind::Double) => value.number().map(drop)?,
            Some(Kind::Boolean) => value.boolean().map(drop)?,
            Some(_) => {}
            None => {
                let known = Scope::Topic.keys().map(|key| key.setting.name);
                let hint = |meant: &str| format!("Did you mean {meant} in line {}?", value.line);
                topic.hints.extend(nearest(key, known).map(hint));
            }
        }
        topic.config.insert(key.clone(), config::canonical_topic_value(key, value.text()?));
    }
    Ok((name, topic))
}

fn count<T: TryFrom<i64>>(node: &Node) -> Result<T, String> {
    match node.integer()? {
        ..1 => Err(node.error("use 1 or more, or leave the key out for the broker's default")),
        number => T::try_from(number).map_err(|_| node.error(format_args!("{number} is too large"))),
    }
}

fn user<'a>(node: &'a Node, directory: &Path) -> Result<(&'a str, User), String> {
    if let Some(password) = node.get("password") {
        return Err(
            password.error("a password does not belong in this file: use passwordFile or passwordEnv")
        );
    }
    node.check_keys(&["name", "passwordFile", "passwordEnv", "mechanisms"])?;
    let name = node.require("name")?.name()?;
    check_user_name(name).map_err(|why| node.error(why))?;
    let password = match (node.get("passwordFile"), node.get("passwordEnv")) {
        (Some(_), Some(_)) => return Err(node.error("use only one of passwordFile and passwordEnv")),
        (Some(path), None) => {
            let text =
                private_file::read_text(&directory.join(path.name()?)).map_err(|why| path.error(why))?;
            Some(Secret::from(text.lines().next().unwrap_or_default()))
        }
        (None, Some(variable)) => {
            let name = variable.name()?;
            // The error of `var` would show a value that is not UTF-8.
            let unset = |_| variable.error(format_args!("the variable {name} is not set, or is not UTF-8"));
            Some(Secret::from(env::var(name).map_err(unset)?))
        }
        (None, None) => None,
    };
    if password.as_ref().is_some_and(|password| password.expose().is_empty()) {
        return Err(node.error(format_args!("the password of {name} is empty")));
    }
    let mut mechanisms = BTreeSet::new();
    for item in node.list_at("mechanisms")? {
        let scram = item.text()?.parse::<Scram>();
        mechanisms.insert(scram.map_err(|_| item.error("use SCRAM-SHA-256 or SCRAM-SHA-512"))?);
    }
    if mechanisms.is_empty() {
        mechanisms.extend(Scram::VALUES.iter().copied());
    } else if password.is_none() {
        return Err(node.error("mechanisms need a password: add passwordFile or passwordEnv"));
    }
    Ok((name, User { line: node.line, password, mechanisms }))
}

fn acls(node: &Node) -> Result<Vec<Acl>, String> {
    node.check_keys(&[
        "principal",
        "permission",
        "operations",
        "producer",
        "consumer",
        "topics",
        "groups",
        "transactionalIds",
        "cluster",
        "prefixed",
        "host",
    ])?;
    let (mut resources, mut operations) = (Vec::new(), Vec::new());
    for (kind, key) in RESOURCE_KEYS {
        for item in node.list_at(key)? {
            resources.push((kind, item.name()?));
        }
    }
    resources.extend(node.flag("cluster")?.then_some((ResourceType::Cluster, CLUSTER)));
    if resources.is_empty() {
        return Err(node.error("name a resource with topics, groups, transactionalIds or cluster"));
    }
    check_acl_count(node, resources.len())?;
    for item in node.list_at("operations")? {
        let text = item.text()?;
        operations.push(text.parse::<Operation>().map_err(|why| item.error(format_args!("{text}: {why}")))?);
    }
    let (producer, consumer) = (node.flag("producer")?, node.flag("consumer")?);
    if operations.is_empty() && !producer && !consumer {
        return Err(node.error("say what this ACL is about, with operations, producer or consumer"));
    }
    let who = node.require("principal")?;
    // Each of the ACLs has a copy.
    if who.name()?.len() > ACCESS_NAME_MAX_BYTES {
        return Err(who.error(format_args!("a principal can have at most {ACCESS_NAME_MAX_BYTES} bytes")));
    }
    let grant = Grant {
        principal: &principal(who.name()?).map_err(|why| who.error(why))?,
        permission: match node.get("permission") {
            Some(given) => given.text()?.parse().map_err(|_| given.error("use allow or deny"))?,
            None => Permission::Allow,
        },
        resources: &resources,
        prefixed: node.flag("prefixed")?,
        operations: &operations,
        producer,
        consumer,
        host: node.get("host").filter(|host| host.text() != Ok("*")).map(address::<Hosts>).transpose()?,
    };
    let mut acls =
        grant.acls("prefixed: true", "list each topic by itself").map_err(|why| node.error(why))?;
    // Kafka compares addresses as text, and spells those of IPv6 out.
    if let Some(host) = node.get("host") {
        let host = host.text()?;
        acls.iter_mut().for_each(|acl| acl.host = host.to_owned());
    }
    Ok(acls)
}

fn address<T: std::str::FromStr>(node: &Node) -> Result<T, String> {
    let text = node.text()?;
    text.parse().map_err(|_| node.error(format_args!("'{text}' is not an IP address, or for an ACL a range")))
}

fn entity(node: &Node) -> Result<Entity, String> {
    node.check_keys(&["user", "defaultUser", "clientId", "defaultClientId", "ip", "defaultIp", "rates"])?;
    let mut components = Vec::new();
    for (kind, named, default) in ENTITY_KEYS {
        let name = match (node.get(named), node.flag(default)?) {
            (Some(_), true) => return Err(node.error(format_args!("use only one of {named} and {default}"))),
            (Some(ip), false) if kind == "ip" => Some(address::<IpAddr>(ip)?.to_canonical().to_string()),
            (Some(given), false) => {
                let name = given.name()?;
                Some(name.strip_prefix("User:").filter(|_| kind == "user").unwrap_or(name).to_owned())
            }
            (None, true) => None,
            (None, false) => continue,
        };
        components.push((kind, name));
    }
    if components.is_empty() {
        return Err(
            node.error("name the clients with user, clientId, ip, defaultUser, defaultClientId or defaultIp")
        );
    }
    Entity::from_components(components.iter().map(|(kind, name)| (*kind, name.as_deref())))
        .map_err(|why| node.error(why))
}

fn rates(node: &Node) -> Result<BTreeMap<QuotaKind, f64>, String> {
    node.check_keys(&QuotaKind::VALUES.iter().map(|kind| kind.key()).collect::<Vec<_>>())?;
    let mut rates = BTreeMap::new();
    for &kind in QuotaKind::VALUES {
        let Some(value) = node.get(kind.key()) else { continue };
        let rate = quota_rate(kind, value.number()?).map_err(|why| value.error(why))?;
        if value.text()?.parse::<f64>().is_ok_and(|exact| exact.is_finite() && exact != rate) {
            return Err(value.error("a rate in bytes must be a whole number, or have a unit as in 1.5MB"));
        }
        if !rate.is_finite() || rate <= 0.0 {
            return Err(value.error("a rate must be a number above 0"));
        }
        rates.insert(kind, rate);
    }
    if rates.is_empty() {
        Err(node.error("give at least one rate, such as producer_byte_rate: 10MB"))
    } else {
        Ok(rates)
    }
}
