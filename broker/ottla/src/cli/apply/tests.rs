//! The reader's errors, and the planner against a model of a cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use ottla_admin::apply::{Change, Edits, File, Kind, Options, Plan, Protection, State, Topic, User, plan};
use ottla_client::{
    acl::{Acl, Operation, PatternType, Permission, ResourceType},
    quota::{Entity, QuotaKind, Selector},
    security::Scram,
};
use proptest::{
    collection::{btree_map, btree_set},
    prelude::*,
    sample::{select, subsequence},
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};

use super::{export::Export, file};

const KINDS: [Kind; 5] = Kind::ALL;
const TOPICS: [&str; 6] = ["no", "0123", "null", "_schemas", "app-store-changelog", "connect-offsets"];
/// The first is the caller.
const USERS: [&str; 3] = ["admin", "a: \"b\" #c", "1e3"];

fn parse(text: &str) -> Result<File, String> {
    file::parse(text, Path::new(""))
}

fn planned(file: &File, state: &State, delete: &[Kind], allow_empty: bool) -> Result<Plan, String> {
    let options = Options {
        previous: &File::default(),
        is_rollback: false,
        generated_users: &[],
        deletable_topics: None,
        delete,
        allow_empty,
        caller: Some(USERS[0]),
    };
    plan(file, state, &BTreeMap::new(), &options).map_err(|refusal| refusal.why)
}

#[test]
fn a_mistake_is_named_with_its_line() {
    for (text, expected) in [
        ("topic: []", "line 1: unknown key topic: did you mean topics?"),
        (
            "topics:\n- name: a\n  replication_factor: 1",
            "line 3: unknown key replication_factor: did you mean replicationFactor?",
        ),
        ("topics: []\r\ntopics: []\r\n", "line 2: the key topics is given twice"),
        ("topics:\n- name: a\n- name: a", "line 3: the topic a is listed twice"),
        ("topics:\n- name: a.b\n- name: a_b", "line 3: a_b collides with a.b"),
        ("topics:\n- {name: a, partitions: 010}", "line 2: 010 could be octal"),
        ("topics:\n- {name: a, partitions: 0}", "line 2: use 1 or more"),
        ("topics:\n- {name: a, config: {retention.ms: 1e3}}", "'1e3' is not a whole number"),
        ("topics:\n- {name: a, config: {preallocate: no}}", "'no': write true or false"),
        ("topics:\n- {name: a, config: {cleanup.policy: compact,delete}}", "delete has no value"),
        ("topics:\n- name: null", "line 2: a value is missing"),
        ("topics:\n- name: !!str a", "tags are not supported"),
        ("topics:\n\t- name: a", "invalid YAML"),
        ("topics: []\n\0users: []", "line 2: a NUL character"),
        ("{\"topics\": *a}", "line 1, column 12: invalid YAML"),
        ("topics: []\n---\nusers: []", "a second document"),
        ("topics: [[[[[[[[[[[[a]]]]]]]]]]]]", "nested too deeply"),
        ("users:\n- {name: a, password: hunter2}", "use passwordFile or passwordEnv"),
        ("acls:\n- {principal: a, producer: true, topics: [a*]}", "prefixed: true"),
        ("acls:\n- {principal: a, producer: true, groups: [a]}", "a Group has only the operations"),
        ("quotas:\n- {user: a, rates: {request_percentage: nan}}", "above 0"),
        ("quotas:\n- {user: a, rates: {producer_byte_rate: 1.5}}", "whole number"),
    ] {
        let why = parse(text).err().unwrap_or_default();
        assert!(why.contains(expected) && !why.contains("hunter2"), "{text}: {why}");
    }
}

#[test]
fn aliases_expand_within_limits() {
    let topics = Vec::from_iter((0..1_000).map(|n| format!("t{n}"))).join(",");
    let mut text = format!("acls:\n- {{principal: first, producer: true, topics: &all [{topics}]}}\n");
    text.extend((0..200).map(|n| format!("- {{principal: u{n}, producer: true, topics: *all}}\n")));
    assert!(parse(&text).err().unwrap().starts_with("line 202: a file can have at most 200000 ACLs"));
    let text = format!("ignore:\n  topics: [&long {}{}]", "a".repeat(128_000), ", *long".repeat(5_000));
    assert!(parse(&text).err().unwrap().contains("with its aliases expanded"));
}

#[test]
fn a_large_export_is_read_back() {
    let acl = |n: u32| Acl::allow("User:a", Operation::Read, ResourceType::Group, &format!("g{n:0999}"));
    let state = State { acls: (0..4_500).map(acl).collect(), ..State::default() };
    let text = Export::of(&state, &Protection { file: &File::default(), caller: None }).to_yaml();
    assert!(text.len() > 4 << 20);
    let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    std::fs::write(&path, text).unwrap();
    assert!(file::read(&path).unwrap().acls == state.acls);
}

#[test]
fn text_stays_text() {
    let file = parse("topics:\r\n- name: no\r\n  config: &c {retention.ms: 5}\r\n- {name: 0123, config: *c}\r\n- name: 1e3\r\n").unwrap();
    assert_eq!(Vec::from_iter(file.topics.keys()), ["0123", "1e3", "no"]);
    assert_eq!(file.topics["0123"].config["retention.ms"], "5");
    assert!(parse("# nothing\n").unwrap().topics.is_empty());
}

#[test]
fn harmful_plans_are_refused() {
    let topic = Topic { replicas: vec![3, 3], min_isr: 2, ..Topic::default() };
    let state = State { topics: BTreeMap::from([("a".to_owned(), topic)]), ..State::default() };
    let refusal =
        |text: &str| planned(&parse(text).unwrap(), &state, &KINDS, false).err().unwrap_or_default();
    assert!(refusal("").contains("--allow-empty"));
    assert!(refusal("topics: [{name: a, partitions: 1}]").contains("cannot lose any"));
    assert!(refusal("topics: [{name: a, replicationFactor: 1}]").contains("min.insync.replicas"));
    assert_eq!(refusal("topics: [{name: a, replicationFactor: 1, config: {min.insync.replicas: 1}}]"), "");
}

#[test]
fn more_in_sync_replicas_are_demanded_only_once_they_exist() {
    let topic = Topic { replicas: vec![1], min_isr: 1, ..Topic::default() };
    let state = State { topics: BTreeMap::from([("a".to_owned(), topic)]), ..State::default() };
    let file = parse("topics: [{name: a, replicationFactor: 3, config: {min.insync.replicas: 2}}]").unwrap();
    let changes = planned(&file, &state, &[], false).unwrap().changes;
    assert!(matches!(
        changes[..],
        [Change::Replicate { .. }, Change::Configure { awaits_replicas: true, .. }]
    ));
}

#[test]
fn an_acl_is_exported_and_matched_in_any_spelling_of_its_address() {
    let file = |host: &str| {
        parse(&format!(
            "acls:\n- {{principal: a, permission: deny, producer: true, topics: [t], host: '{host}'}}"
        ))
        .unwrap()
    };
    let state = State { acls: file("0:0:0:0:0:0:0:1").acls, ..State::default() };
    assert_eq!(Vec::from_iter(file_of(&state).acls.iter().map(|acl| acl.host.as_str())), ["0:0:0:0:0:0:0:1"]);
    assert!(planned(&file("::1"), &state, &KINDS, false).unwrap().changes.is_empty());
    assert_eq!(planned(&file("::2"), &state, &KINDS, false).unwrap().changes.len(), 2);
}

fn names(all: &[&str]) -> impl Strategy<Value = String> + use<> {
    select(all.iter().map(|name| name.to_string()).collect::<Vec<_>>())
}

fn states() -> impl Strategy<Value = State> {
    let overrides = btree_map(names(&["retention.ms", "segment.ms"]), names(&["1000", "2000"]), 0..3);
    let topic = (1..4_usize, 1..4_usize, overrides).prop_map(|(partitions, replicas, overrides)| Topic {
        replicas: vec![replicas; partitions],
        overrides,
        min_isr: 1,
        ..Topic::default()
    });
    let credentials = btree_map(select(Scram::VALUES.to_vec()), Just(4096), 1..3);
    let acl = (names(&[USERS[0], USERS[1], "*"]), names(&["n", "no"]), any::<bool>(), any::<bool>());
    let acl = acl.prop_map(|(user, name, is_prefix, denies)| Acl {
        pattern_type: if is_prefix { PatternType::Prefixed } else { PatternType::Literal },
        permission: if denies { Permission::Deny } else { Permission::Allow },
        ..Acl::allow(&format!("User:{user}"), Operation::Read, ResourceType::Topic, &name)
    });
    let entity = names(&USERS).prop_map(|name| Entity { user: Selector::Named(name), ..Entity::default() });
    let rates =
        btree_map(select(vec![QuotaKind::Produce, QuotaKind::Request]), select(vec![50.0, 1e7]), 1..3);
    let parts = (
        btree_map(names(&TOPICS), topic, 0..4),
        btree_map(names(&USERS), credentials, 0..3),
        btree_set(acl, 0..6),
        btree_map(entity, rates, 0..3),
    );
    parts.prop_map(|(topics, users, acls, quotas)| State {
        topics,
        users,
        acls,
        quotas,
        may_hide_topics: false,
    })
}

/// The exported file of a state, with passwords added.
fn file_of(state: &State) -> File {
    let export = Export::of(state, &Protection { file: &File::default(), caller: None });
    let (mut file, json) = (parse(&export.to_yaml()).unwrap(), parse(&export.to_json().to_string()).unwrap());
    assert_eq!((&file.acls, &file.quotas), (&json.acls, &json.quotas));
    assert!(planned(&file, state, &KINDS, false).unwrap().changes.is_empty(), "an export has no drift");
    for (name, found) in &state.users {
        let user =
            User { line: 0, password: Some("secret".into()), mechanisms: found.keys().copied().collect() };
        assert!(file.users.insert(name.clone(), user).is_some());
    }
    file
}

fn edit<K: Ord + Clone, V: Clone>(values: &mut BTreeMap<K, V>, edits: &Edits<K, V>) {
    for (key, (_, new)) in edits {
        values.remove(key);
        values.extend(new.clone().map(|new| (key.clone(), new)));
    }
}

/// What a cluster does with a change.
fn carry_out(state: &mut State, change: &Change) {
    match change {
        Change::CreateTopic { name, partitions, replicas, config } => {
            let replicas = vec![replicas.unwrap() as usize; partitions.unwrap() as usize];
            let topic = Topic { replicas, overrides: config.clone(), min_isr: 1, ..Topic::default() };
            assert!(state.topics.insert(name.clone(), topic).is_none());
        }
        Change::Configure { name, edits, .. } => {
            edit(&mut state.topics.get_mut(name).unwrap().overrides, edits)
        }
        Change::AddPartitions { name, to, .. } => {
            let replicas = &mut state.topics.get_mut(name).unwrap().replicas;
            let first = replicas[0];
            assert!(replicas.len() < *to as usize);
            replicas.resize(*to as usize, first);
        }
        Change::Replicate { name, to, .. } => state.topics.get_mut(name).unwrap().replicas.fill(*to),
        Change::DeleteTopic { name, .. } => assert!(state.topics.remove(name).is_some()),
        Change::SetPassword { name, credentials, .. } => {
            let credentials = credentials.iter().map(|(scram, count)| (*scram, *count as i32));
            state.users.entry(name.clone()).or_default().extend(credentials);
        }
        Change::DeleteUser { name, mechanisms, .. } => {
            state.users.get_mut(name).unwrap().retain(|scram, _| !mechanisms.contains(scram));
            state.users.retain(|_, credentials| !credentials.is_empty());
        }
        Change::AddAcl(acl) => assert!(state.acls.insert(acl.clone())),
        Change::DeleteAcl(acl) => assert!(state.acls.remove(acl)),
        Change::AlterQuota { entity, edits } => {
            edit(state.quotas.entry(entity.clone()).or_default(), edits);
            state.quotas.retain(|_, rates| !rates.is_empty());
        }
    }
}

/// Who can log in and read which topic.
fn rights(state: &State) -> BTreeSet<(String, &'static str)> {
    let all = state.users.keys().flat_map(|user| ["n", "no", "null"].map(|topic| (user.clone(), topic)));
    let is_allowed = |(user, topic): &(String, &str)| {
        let applies = |acl: &&Acl| acl.covers(topic) && [user.as_str(), "*"].contains(&&acl.principal[5..]);
        state.acls.iter().filter(applies).map(|acl| acl.permission).collect::<BTreeSet<_>>()
            == BTreeSet::from([Permission::Allow])
    };
    all.filter(is_allowed).collect()
}

/// Everything in a state, each with its kind and whether it is protected.
fn inventory(state: &State) -> BTreeSet<(Kind, bool, String)> {
    let mut all = BTreeSet::new();
    for (name, topic) in &state.topics {
        all.insert((Kind::Topics, TOPICS[3..].contains(&name.as_str()), name.clone()));
        all.extend(
            topic
                .overrides
                .keys()
                .map(|key| (Kind::Configs, TOPICS[3..].contains(&name.as_str()), format!("{name} {key}"))),
        );
    }
    for (name, credentials) in &state.users {
        all.extend(
            credentials
                .keys()
                .map(|scram| (Kind::Users, name == USERS[0], format!("{name} {}", scram.name()))),
        );
    }
    all.extend(state.acls.iter().map(|acl| (Kind::Acls, acl.principal == "User:admin", acl.to_string())));
    for (entity, rates) in &state.quotas {
        all.extend(rates.keys().map(|kind| {
            (Kind::Quotas, entity.to_string() == "user=admin", format!("{entity} {}", kind.key()))
        }));
    }
    all
}

fn check_plan(before: &State, mut wanted: State, delete: &[Kind]) {
    wanted.topics.retain(|name, _| TOPICS[..3].contains(&name.as_str()));
    let file = file_of(&wanted);
    let shrinks = |(name, topic): (&String, &Topic)| {
        before.topics.get(name).is_some_and(|old| topic.replicas.len() < old.replicas.len())
    };
    let result = planned(&file, before, delete, true);
    assert_eq!(result.is_err(), wanted.topics.iter().any(shrinks));
    let Ok(Plan { changes, .. }) = result else { return };

    let mut steps = vec![before.clone()];
    for change in &changes {
        let mut next = steps[steps.len() - 1].clone();
        carry_out(&mut next, change);
        steps.push(next);
    }
    let after = &steps[changes.len()];
    let (old, new) = (rights(before), rights(after));
    for (done, step) in steps.iter().enumerate() {
        let now = rights(step);
        assert!(
            now.is_subset(&(&old | &new)) && now.is_superset(&(&old & &new)),
            "rights after {done} of {changes:?}"
        );
        let mut resumed = step.clone();
        planned(&file, step, delete, true)
            .unwrap()
            .changes
            .iter()
            .for_each(|change| carry_out(&mut resumed, change));
        assert_eq!(&resumed, after, "a run that was interrupted after {done} of {changes:?}");
    }
    assert!(planned(&file, after, delete, true).unwrap().changes.is_empty());

    let stays = |(kind, is_protected, name): &(Kind, bool, String)| {
        let topic = name.split(' ').next().unwrap();
        let kind =
            if *kind == Kind::Configs && !wanted.topics.contains_key(topic) { Kind::Topics } else { *kind };
        *is_protected || !delete.contains(&kind)
    };
    let expected: BTreeSet<_> =
        inventory(before).into_iter().filter(stays).chain(inventory(&wanted)).collect();
    assert_eq!(inventory(after), expected);
    for (name, topic) in &wanted.topics {
        assert_eq!(after.topics[name].replicas, topic.replicas);
        assert!(topic.overrides.iter().all(|(key, value)| after.topics[name].overrides[key] == *value));
    }
    for (entity, rates) in &wanted.quotas {
        assert!(rates.iter().all(|(kind, rate)| after.quotas[entity][kind] == *rate));
    }
}

#[test]
fn a_plan_reaches_the_file_safely_from_any_state() {
    let config = Config { cases: 400, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let cases = (states(), states(), subsequence(KINDS.to_vec(), 0..=5));
    let checked = runner.run(&cases, |(before, wanted, delete)| {
        check_plan(&before, wanted, &delete);
        Ok(())
    });
    checked.unwrap();
}

#[test]
fn a_guess_only_spares_a_topic_from_deletion() {
    let names = ["east.orders", "eastern", "mm2-offsets.east.internal", "product-changelog"];
    let topics = names.map(|name| (name.to_owned(), Topic { replicas: vec![1], ..Topic::default() }));
    let state = State { topics: topics.into(), ..State::default() };
    assert!(file_of(&state).topics.keys().eq(names));
    let Plan { changes, notes, .. } = planned(&File::default(), &state, &[Kind::Topics], true).unwrap();
    assert!(matches!(&changes[..], [Change::DeleteTopic { name, .. }] if name == "eastern"));
    assert!(notes[0].contains("east.orders") && notes[0].contains("product-changelog"));
}
