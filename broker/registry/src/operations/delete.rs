//! Soft and permanent deletion.

use std::collections::BTreeSet;

use ottla_client::table::Change;

use super::{Call, Outcome, settings, versions};
use crate::{
    error::{Result, refuse},
    model::subject,
    rest::route::Wanted,
    store::{State, catalog::Version, records},
};

/// Refuses if a schema that stays refers to `version`. Soft-deleted schemas count only against a permanent deletion.
pub(super) fn check_unreferenced(
    call: &Call<'_>,
    version: &Version,
    is_permanent: bool,
    stays: impl Fn(&Version) -> bool,
) -> Result<()> {
    let Some(other) = call
        .state
        .catalog
        .referrers(version)
        .find(|other| (is_permanent || !other.is_deleted) && stays(other))
    else {
        return Ok(());
    };
    let who = if call.sees(&other.subject) {
        format!("version {} of '{}'", other.number, other.subject)
    } else {
        "another schema".into()
    };
    let how = if is_permanent { " permanently" } else { "" };
    refuse!(
        Referenced,
        "{who} refers to version {} of '{}': delete that{how} first",
        version.number,
        version.subject
    )
}

/// The records that remove versions for good, and keep their ids from being given again.
pub(super) fn purge(state: &State, versions: &[&Version]) -> Vec<Change> {
    let contexts: BTreeSet<&str> = versions.iter().map(|version| version.context()).collect();
    let ids = contexts.into_iter().map(|context| records::highest_id(context, state.highest_id(context)));
    ids.chain(versions.iter().rev().copied().map(records::tombstone)).collect()
}

pub(super) fn subject(call: &Call<'_>, name: &str) -> Result<Outcome> {
    let (state, is_permanent) = (call.state, call.query.flag("permanent"));
    let last = state.catalog.versions(name).last().ok_or_else(|| versions::unknown_subject(name))?;
    let affected: Vec<&Version> =
        state.catalog.versions(name).iter().filter(|version| is_permanent || !version.is_deleted).collect();
    if affected.is_empty() {
        refuse!(
            SubjectSoftDeleted,
            "the subject '{name}' is already soft-deleted: only a permanent deletion is left"
        );
    }
    settings::check_writable(state, name)?;
    affected.iter().try_for_each(|version| {
        check_unreferenced(call, version, is_permanent, |other| *other.subject != *name)
    })?;
    let outcome = Outcome::json(&affected.iter().map(|version| version.number).collect::<Vec<_>>());
    if !is_permanent {
        return Ok(outcome.after([records::delete_subject(name, last.number)]));
    }
    if affected.iter().any(|version| !version.is_deleted) {
        refuse!(
            SubjectNotSoftDeleted,
            "the subject '{name}' has live versions: soft-delete it before deleting it permanently"
        );
    }
    let (mode, config) = (
        state.modes.get(name).map(|_| records::mode(name, None)),
        state.configs.get(name).map(|_| records::config(name, None)),
    );
    Ok(outcome.after(purge(state, &affected).into_iter().chain(mode).chain(config)))
}

pub(super) fn version(call: &Call<'_>, subject: &str, wanted: Wanted) -> Result<Outcome> {
    let is_permanent = call.query.flag("permanent");
    let version = versions::find(call.state, subject, wanted, is_permanent || wanted.is_some())?;
    let number = version.number;
    if version.is_deleted && !is_permanent {
        refuse!(
            VersionSoftDeleted,
            "version {number} of '{subject}' is already soft-deleted: only a permanent deletion is left"
        );
    }
    settings::check_writable(call.state, subject)?;
    check_unreferenced(call, version, is_permanent, |other| !std::ptr::eq(other, version))?;
    if is_permanent && !version.is_deleted {
        refuse!(
            VersionNotSoftDeleted,
            "version {number} of '{subject}' is live: soft-delete it before deleting it permanently"
        );
    }
    Ok(Outcome::json(&number).after(if is_permanent {
        purge(call.state, &[version])
    } else {
        vec![records::schema(version, true)]
    }))
}

pub(super) fn context(call: &Call<'_>, scope: &str) -> Result<Outcome> {
    let name = subject::context(scope);
    if call.state.catalog.within(scope).next().is_some() {
        refuse!(ContextNotEmpty, "the context '{name}' has subjects: delete them permanently first");
    }
    Ok(Outcome::default().after(call.state.contexts.get(name).map(|_| records::context(name, false))))
}
