//! Soft and permanent deletion.

use super::{
    Call, Outcome,
    removal::{check_unreferenced, purge},
    settings, versions,
};
use crate::{
    error::{Result, refuse},
    model::subject,
    rest::route::Wanted,
    store::{catalog::Version, records},
};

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
