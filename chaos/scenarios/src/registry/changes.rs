//! Sequences of changes, each to subjects of its own. One ends at a request whose outcome is unknown, since that may still take effect.
//!
//! A registry may refuse on an outdated state. It stores a change only on the current one.

use std::collections::BTreeMap;

use futures_util::future::try_join;
use ottla_serde::{Definition, Method, SchemaType, escaped};
use serde_json::{Value, json};

use super::{
    history::{CONFLICTING, MARK, Status},
    requests::{Registries, Response, schema},
};

const NOT_FOUND: u32 = 404;
const INCOMPATIBLE: u32 = 40901;
const INVALID_SCHEMA: u32 = 42201;
const NOT_PERMITTED: u32 = 42205;
const REFERENCED: u32 = 42206;

/// Deletes something that exists. Returns whether that was acknowledged.
pub(super) async fn delete(at: &Registries, path: &str, is_permanent: bool) -> Result<bool, String> {
    let (instance, path) = (at.any(), format!("{path}?permanent={is_permanent}"));
    match at.call(instance, (Method::DELETE, &path), None, &[NOT_FOUND, REFERENCED]).await? {
        Response::Refused(code) if code != REFERENCED && at.must_be_current() => Err(format!(
            "REG-3: {} refuses DELETE {path} with {code}, after an acknowledged change",
            at.host(instance)
        )),
        response => Ok(response.done().is_some()),
    }
}

/// Notes what has become of a subject's only version.
fn settle(at: &Registries, subject: &str, status: Status) {
    at.history.borrow_mut().settled.insert((subject.to_owned(), 1), status);
}

/// The versions that a subject has had, by their numbers.
type Versions = BTreeMap<i32, (Status, Definition)>;

fn numbers_with(versions: &Versions, wanted: Status) -> Vec<i32> {
    versions.iter().filter(|(_, (status, _))| *status == wanted).map(|(number, _)| *number).collect()
}

/// Registers a new schema, or that of a soft-deleted version, which it then replaces. Returns whether that is known to be done.
async fn add_version(
    at: &Registries,
    subject: &str,
    versions: &mut Versions,
    replaced: Option<i32>,
) -> Result<bool, String> {
    let definition =
        replaced.map_or_else(|| schema("int", at.new_number()), |number| versions[&number].1.clone());
    let Some(found) = at.register(at.any(), subject, (&definition, Value::Null), &[]).await?.done() else {
        return Ok(false);
    };
    let next = 1 + versions
        .iter()
        .rfind(|(_, (status, _))| *status != Status::Gone)
        .map_or(0, |(number, _)| *number);
    if found.version != next {
        // An outdated instance finds the deleted schema still there, and changes nothing.
        return match replaced.is_some() && !at.must_be_current() {
            true => Ok(false),
            false => {
                Err(format!("REG-2: {subject} has got version {} where {next} is the next", found.version))
            }
        };
    }
    versions.extend(replaced.map(|number| (number, (Status::Gone, definition.clone()))));
    versions.insert(next, (Status::Live, definition));
    Ok(true)
}

/// Registers and deletes versions of one subject in any order, and follows that in a model.
pub(super) async fn delete_versions(at: &Registries) -> Result<(), String> {
    let (subject, mut versions) = (format!("brief-{}", at.new_number()), Versions::new());
    for _ in 0..2 + at.below(5) {
        let (live, deleted) =
            (numbers_with(&versions, Status::Live), numbers_with(&versions, Status::SoftDeleted));
        let any_of = |numbers: &[i32]| numbers[at.below(numbers.len() as u64) as usize];
        // The versions to delete, whether that is permanent, and whether the request names the whole subject.
        let (numbers, is_permanent, is_whole) = match at.below(8) {
            0 | 1 if !live.is_empty() => (vec![any_of(&live)], false, false),
            2 | 3 if !live.is_empty() => (live, false, true),
            0..=2 if !deleted.is_empty() => (deleted, true, true),
            4 if !deleted.is_empty() => (vec![any_of(&deleted)], true, false),
            kind => {
                let replaced = (kind == 5 && !deleted.is_empty()).then(|| any_of(&deleted));
                if add_version(at, &subject, &mut versions, replaced).await? {
                    continue;
                }
                return Ok(());
            }
        };
        let version = if is_whole { String::new() } else { format!("/versions/{}", numbers[0]) };
        if !delete(at, &format!("/subjects/{subject}{version}"), is_permanent).await? {
            return Ok(());
        }
        for (_, (status, _)) in versions.iter_mut().filter(|(number, _)| numbers.contains(number)) {
            *status = if is_permanent { Status::Gone } else { Status::SoftDeleted };
        }
        at.run.count(if is_permanent { "permanent deletions" } else { "soft deletions" }, 1);
    }
    let settled = versions.into_iter().map(|(number, (status, _))| ((subject.clone(), number), status));
    at.history.borrow_mut().settled.extend(settled);
    Ok(())
}

/// Sends two instances a first version for one subject at once. Neither can read the other's records.
pub(super) async fn conflict(at: &Registries) -> Result<(), String> {
    let subject = format!("{CONFLICTING}{}", at.new_number());
    let register = async |of_type: &str| {
        let definition = schema(of_type, at.new_number());
        at.register(at.any(), &subject, (&definition, Value::Null), &[INCOMPATIBLE]).await.map(Response::done)
    };
    match try_join(register("int"), register("boolean")).await? {
        (Some(_), Some(_)) => {
            Err(format!("REG-4: {subject} has accepted two schemas that are not compatible"))
        }
        (None, None) => Ok(()),
        _ => {
            settle(at, &subject, Status::Live);
            at.run.count("conflicts", 1);
            Ok(())
        }
    }
}

/// Deletes a schema while another one is registered that refers to it.
pub(super) async fn refer(at: &Registries) -> Result<(), String> {
    let record = |name: &str, of_type: &str| {
        let field = json!({ "name": format!("{MARK}{}", at.new_number()), "type": of_type });
        Definition::new(
            SchemaType::Avro,
            &json!({ "type": "record", "name": name, "fields": [field] }).to_string(),
        )
    };
    let number = at.new_number();
    let (target, referrer) = (format!("target-{number}"), format!("referrer-{number}"));
    if at.register(at.any(), &target, (&record("Inner", "int"), Value::Null), &[]).await?.done().is_none() {
        return Ok(());
    }
    let (definition, path) =
        (record("Outer", "Inner").with_reference("Inner", &target, 1), format!("/subjects/{target}"));
    let purge = async { Ok::<_, String>(delete(at, &path, false).await? && delete(at, &path, true).await?) };
    let register = at.register(at.any(), &referrer, (&definition, Value::Null), &[INVALID_SCHEMA]);
    match try_join(purge, register).await? {
        (true, Response::Done(_)) => {
            return Err(format!("REG-4: {referrer} refers to {target}, which was deleted permanently"));
        }
        (true, _) => settle(at, &target, Status::Gone),
        (false, Response::Done(_)) => settle(at, &referrer, Status::Live),
        (false, _) => return Ok(()),
    }
    at.run.count("references", 1);
    Ok(())
}

/// Gives a subject a setting that forbids a new version, and sometimes removes it again.
pub(super) async fn restrict(at: &Registries) -> Result<(), String> {
    let subject = format!("strict-{}", at.new_number());
    // A reader of `long` can read `int`, but not the other way round.
    let (path, field, value, code) = if at.below(2) == 0 {
        (format!("/mode/{subject}"), "mode", "READONLY", NOT_PERMITTED)
    } else {
        (format!("/config/{subject}"), "compatibility", "FULL", INCOMPATIBLE)
    };
    if at.register_new(&subject).await?.is_none()
        || at.call(at.any(), (Method::PUT, &path), Some(json!({ field: value })), &[]).await?.done().is_none()
    {
        return Ok(());
    }
    let definition = schema("long", at.new_number());
    match at.register(at.any(), &subject, (&definition, Value::Null), &[code]).await? {
        Response::Done(_) => {
            return Err(format!("REG-4: {subject} has accepted a schema that {value} forbids"));
        }
        Response::Unknown => return Ok(()),
        Response::Refused(_) => at.run.count("restrictions", 1),
    }
    let is_removed = at.below(3) == 0;
    if !is_removed || at.call(at.any(), (Method::DELETE, &path), None, &[NOT_FOUND]).await?.done().is_some() {
        at.history.borrow_mut().settings.insert(path, (!is_removed).then_some(value));
    }
    Ok(())
}

/// Imports two schemas under one id at once, into a new context, and then lets the registry choose an id there.
pub(super) async fn import(at: &Registries) -> Result<(), String> {
    let context = format!(":.import{}:", at.new_number());
    let (path, id) = (format!("/mode/{}", escaped(&context)), 1 + at.below(2));
    let set_mode = async |mode: &str| {
        let response = at.call(at.any(), (Method::PUT, &path), Some(json!({ "mode": mode })), &[]).await;
        response.map(|response| response.done().is_some())
    };
    let register = async |name: &str, more: Value| {
        let (subject, definition) = (format!("{context}{name}"), schema("int", at.new_number()));
        let response = at.register(at.any(), &subject, (&definition, more), &[NOT_PERMITTED]).await?;
        if let Response::Done(found) = response {
            at.history.borrow_mut().settled.insert((subject, found.version), Status::Live);
            at.run.count("imports", 1);
        }
        Ok::<(), String>(())
    };
    if set_mode("IMPORT").await? {
        try_join(register("one", json!({ "id": id })), register("other", json!({ "id": id }))).await?;
        if set_mode("READWRITE").await? {
            register("new", Value::Null).await?;
        }
    }
    Ok(())
}
