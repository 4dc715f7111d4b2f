//! The offsets that earlier releases have stored are read whole.

use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{
    position::Stored,
    state::{Notice, Request, TableState},
};

/// The offsets of a source of commit 74cf791d, as `ottla connect offsets -o json` lists them. After its first snapshot,
/// `orders` lost the column `old` and got the key `code` instead of `id`, `parts_1` was truncated, and `gone` was
/// dropped. The source was paused during a second snapshot of `big`, and then asked for one of `orders` with `--truncate`.
const OFFSETS: &str = include_str!("../../tests/stored/offsets-74cf791d.jsonl");

/// The offset whose partition has this member, with a value that begins with `prefix`.
fn offset(member: &str, prefix: &str) -> Json {
    let mut entries = OFFSETS.lines().map(|line| serde_json::from_str::<Json>(line).unwrap());
    let is_wanted =
        |entry: &Json| entry["partition"][member].as_str().is_some_and(|name| name.starts_with(prefix));
    entries.find(is_wanted).unwrap()["offset"].clone()
}

/// Whether `new` has all that `old` has. Its objects may have further members.
fn includes(new: &Json, old: &Json) -> bool {
    match (new, old) {
        (Json::Object(_), Json::Object(members)) => {
            members.iter().all(|(name, old)| includes(&new[name], old))
        }
        (Json::Array(new), Json::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| includes(new, old))
        }
        _ => new == old,
    }
}

fn table(name: &str) -> TableState {
    let stored = offset("topic", &format!("shop.public.{name}"));
    let state = TableState::deserialize(&stored).unwrap();
    assert!(includes(&json!(state), &stored), "{state:?} lacks a part of {stored}");
    state
}

#[test]
fn the_position_is_read() {
    let stored = offset("server", "shop");
    let Ok(Stored::Own(checkpoint)) = Stored::read(&stored) else {
        panic!("{stored} is not the source's own")
    };
    assert!(includes(&json!(checkpoint), &stored), "{checkpoint:?} lacks a part of {stored}");
    assert_eq!(checkpoint.publication.as_deref(), Some("shop"));
    assert_eq!(checkpoint.loss, None);
}

#[test]
fn the_states_of_tables_are_read() {
    let orders = table("orders");
    assert_eq!(orders.former_key, ["id"]);
    assert!(orders.former_columns.contains("old"));
    assert!(orders.notices.contains(&Notice::Removed));
    assert!(table("parts_1").notices.contains(&Notice::Truncated));
    assert!(table("gone").is_gone);
    let snapshot = table("big").snapshot.unwrap();
    assert!(snapshot.has_begun());
    assert_eq!(snapshot.end, Some(vec!["20000".to_owned()]));
}

#[test]
fn a_request_for_a_snapshot_is_read() {
    let request = Request::deserialize(&offset("snapshot", "")).unwrap();
    assert_eq!(Vec::from_iter(request.topics), ["shop.public.orders"]);
    assert!(request.truncate && !request.dismiss);
}
