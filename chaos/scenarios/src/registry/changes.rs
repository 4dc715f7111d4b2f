//! Sequences of changes, each to subjects of its own. One ends at a request whose outcome is unknown, since that may still take effect.
//!
//! A registry may refuse on an outdated state. It stores a change only on the current one.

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

fn settle(at: &Registries, subject: &str, statuses: &[Status]) {
    let versions = (1..).zip(statuses).map(|(version, status)| ((subject.to_owned(), version), *status));
    at.history.borrow_mut().settled.extend(versions);
}

/// Deletes a subject, or the second of its two versions.
pub(super) async fn delete_versions(at: &Registries) -> Result<(), String> {
    let subject = format!("brief-{}", at.new_number());
    let Some(first) = at.register_new(&subject).await? else { return Ok(()) };
    let (is_whole, is_permanent) = (at.below(2) == 0, at.below(3) != 0);
    if !is_whole && at.register_new(&subject).await?.is_none() {
        return Ok(());
    }
    let path =
        if is_whole { format!("/subjects/{subject}") } else { format!("/subjects/{subject}/versions/2") };
    if !delete(at, &path, false).await? || is_permanent && !delete(at, &path, true).await? {
        return Ok(());
    }
    let status = if is_permanent { Status::Gone } else { Status::SoftDeleted };
    if !is_whole {
        settle(at, &subject, &[Status::Live, status]);
    } else if at.below(3) != 0 {
        settle(at, &subject, &[status]);
    } else {
        // The deleted schema must not lose its id to this one.
        let definition =
            if at.below(2) == 0 { first.definition.clone() } else { schema("int", at.new_number()) };
        let again = at.register(at.any(), &subject, (&definition, Value::Null), &[]).await?.done();
        // An outdated instance finds the schema still there, and changes nothing.
        if let Some(again) = again.filter(|again| (again.version, again.id) != (first.version, first.id)) {
            at.history.borrow_mut().settled.insert((subject, again.version), Status::Live);
        }
    }
    at.run.count(if is_permanent { "permanent deletions" } else { "soft deletions" }, 1);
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
            settle(at, &subject, &[Status::Live]);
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
        (true, _) => settle(at, &target, &[Status::Gone]),
        (false, Response::Done(_)) => settle(at, &referrer, &[Status::Live]),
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
