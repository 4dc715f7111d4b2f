//! Reads of one subject.

use std::collections::BTreeSet;

use ottla_base::collect::CollectTree;

use super::{Call, Outcome, draft::Draft, settings, views};
use crate::{
    error::{Code, Error, Result, refuse},
    rest::{
        body::Submission,
        route::{Shape, Wanted},
    },
    store::{State, catalog::Version},
};

pub(super) fn unknown_subject(subject: &str) -> Error {
    Code::SubjectNotFound.because(format_args!("Subject '{subject}' not found."))
}

pub(super) fn find<'a>(
    state: &'a State,
    subject: &str,
    wanted: Wanted,
    includes_deleted: bool,
) -> Result<&'a Version> {
    let counts = |version: &&Version| includes_deleted || !version.is_deleted;
    let latest = state
        .catalog
        .live(subject)
        .next_back()
        .or(state.catalog.versions(subject).last().filter(counts))
        .ok_or_else(|| unknown_subject(subject))?;
    let Some(number) = wanted else { return Ok(latest) };
    match state.catalog.get(subject, number).filter(counts) {
        Some(found) => Ok(found),
        None => refuse!(
            VersionNotFound,
            "Version {number} of '{subject}' not found. The latest is {}.",
            latest.number
        ),
    }
}

pub(super) fn list(call: &Call<'_>, subject: &str) -> Result<Outcome> {
    let (is_listed, negates) = (call.listed(), call.query.flag("deletedAsNegative"));
    find(call.state, subject, None, is_listed(true) || negates)?;
    let versions = call
        .state
        .catalog
        .versions(subject)
        .iter()
        .filter(|version| is_listed(version.is_deleted) || negates && version.is_deleted);
    call.page(
        versions.map(|version| if negates && version.is_deleted { -version.number } else { version.number }),
    )
}

pub(super) fn get(call: &Call<'_>, subject: &str, wanted: Wanted, shape: Shape) -> Result<Outcome> {
    let includes_deleted = call.query.flag("deleted");
    let holder = call.namesakes(subject).find(|name| find(call.state, name, None, includes_deleted).is_ok());
    views::full(
        call,
        find(call.state, holder.as_deref().unwrap_or(subject), wanted, includes_deleted)?,
        shape,
    )
}

pub(super) fn referrers(call: &Call<'_>, subject: &str, wanted: Wanted) -> Result<Outcome> {
    let (all, is_listed) =
        (call.state.catalog.referrers(find(call.state, subject, wanted, true)?), call.listed());
    call.page(
        all.filter(|version| is_listed(version.is_deleted) && call.sees(&version.subject))
            .map(|version| version.id)
            .collect_tree::<BTreeSet<_>>(),
    )
}

/// Responds with the result of a search in a subject.
fn found(call: &Call<'_>, subject: &str, version: Option<&Version>) -> Result<Outcome> {
    let Some(version) = version else {
        find(call.state, subject, None, call.query.flag("deleted"))?;
        refuse!(SchemaNotFound, "Schema not found in the subject '{subject}'.");
    };
    views::full(call, version, Shape::Object)
}

pub(super) fn with_metadata(call: &Call<'_>, subject: &str) -> Result<Outcome> {
    let (wanted, is_listed): (Vec<_>, _) =
        (call.query.all("key").zip(call.query.all("value")).collect(), call.listed());
    let matches = |version: &&Version| {
        is_listed(version.is_deleted)
            && wanted.iter().all(|(key, value)| version.content.property(key) == Some(value))
    };
    found(call, subject, call.state.catalog.versions(subject).iter().rfind(matches))
}

pub(super) fn look_up(call: &Call<'_>, subject: &str) -> Result<Outcome> {
    let (submission, is_listed): (Submission, _) = (call.body()?, call.listed());
    if submission.schema.trim().is_empty() {
        return found(call, subject, None);
    }
    let holder = call.namesakes(subject).find(|name| find(call.state, name, None, is_listed(true)).is_ok());
    let subject = holder.as_deref().unwrap_or(subject);
    let config = settings::config(call, subject);
    let mut draft = Draft::new(call, subject, &submission)?;
    draft.normalize_if_asked(call, &config)?;
    let search = |draft: &Draft| draft.find(call, subject, |version| is_listed(version.is_deleted));
    let version = search(&draft).or_else(|| {
        draft.inherit(call.state, subject, &config);
        search(&draft)
    });
    found(call, subject, version)
}
