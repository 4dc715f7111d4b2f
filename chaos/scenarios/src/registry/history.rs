//! What the registries have told their clients, and the checks on it.

use std::collections::BTreeMap;

use ottla_serde::Registered;

/// The start of the names of subjects that are never deleted.
pub(super) const LASTING: &str = "lasting-";
/// The start of the names of subjects whose schemas are not compatible with each other.
pub(super) const CONFLICTING: &str = "conflicting-";
/// Each schema's text has this, and then its own number. That survives any formatting.
pub(super) const MARK: &str = "mark_";

/// What the last acknowledged change has made of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Live,
    SoftDeleted,
    Gone,
}

#[derive(Default)]
pub(super) struct History {
    /// The schema of each id, by context.
    schemas: BTreeMap<(String, i32), u64>,
    /// The id of each version of the subjects that are never deleted, and the version of each of their schemas.
    ids: BTreeMap<(String, i32), i32>,
    versions: BTreeMap<(String, u64), i32>,
    /// The versions that no request will change any more.
    pub(super) settled: BTreeMap<(String, i32), Status>,
    /// The same for settings: the path that reads one, and a part of its response, or `None` if it was removed.
    pub(super) settings: BTreeMap<String, Option<&'static str>>,
}

/// The number of a schema.
pub(super) fn number_of(found: &Registered) -> Result<u64, String> {
    let digits = found.definition.schema.split_once(MARK).map_or("", |(_, rest)| rest);
    let number = digits.split(|sign: char| !sign.is_ascii_digit()).next().unwrap_or_default();
    number
        .parse()
        .map_err(|_| format!("REG-1: id {} names a schema that nobody has sent: {found:?}", found.id))
}

impl History {
    /// The ids of a context that responses have shown.
    pub(super) fn ids(&self, context: &str) -> Vec<i32> {
        self.schemas.keys().filter(|(of, _)| of == context).map(|(_, id)| *id).collect()
    }

    /// Checks a version in a response against all earlier responses.
    pub(super) fn observe(&mut self, found: &Registered) -> Result<(), String> {
        let (Registered { subject, version, id, .. }, number) = (found, number_of(found)?);
        let earlier = *self.schemas.entry((found.context().to_owned(), *id)).or_insert(number);
        if earlier != number {
            return Err(format!(
                "REG-1: the id {id} of {subject} names schema {number}, and has named schema {earlier}"
            ));
        }
        if !subject.contains(LASTING) {
            return Ok(());
        }
        let earlier = *self.ids.entry((subject.clone(), *version)).or_insert(*id);
        if earlier != *id {
            return Err(format!("REG-2: version {version} of {subject} has two ids: {earlier} and {id}"));
        }
        let earlier = *self.versions.entry((subject.clone(), number)).or_insert(*version);
        if earlier != *version {
            return Err(format!(
                "REG-2: schema {number} is both version {earlier} and version {version} of {subject}"
            ));
        }
        self.settled.insert((subject.clone(), *version), Status::Live);
        Ok(())
    }

    /// Checks a list of all versions, with the soft-deleted ones. It may be outdated.
    pub(super) fn observe_all(&mut self, all: &[Registered]) -> Result<(), String> {
        let (mut ids, mut conflicts) = (BTreeMap::new(), BTreeMap::new());
        for found in all {
            self.observe(found)?;
            let Registered { subject, version, id, .. } = found;
            // An outdated list may still have a version that was deleted, and whose schema has got another id since.
            if subject.contains(LASTING)
                && let other = *ids.entry((found.context(), number_of(found)?)).or_insert(id)
                && other != id
            {
                return Err(format!(
                    "REG-2: the schema of version {version} of {subject} has the ids {other} and {id}"
                ));
            }
            if subject.starts_with(CONFLICTING) && conflicts.insert(subject, version).is_some() {
                return Err(format!("REG-4: {subject} has two versions that are not compatible"));
            }
            for reference in found.references() {
                if !all
                    .iter()
                    .any(|other| (&other.subject, other.version) == (&reference.subject, reference.version))
                {
                    return Err(format!(
                        "REG-4: {subject} refers to {}, which was deleted permanently",
                        reference.subject
                    ));
                }
            }
        }
        Ok(())
    }
}

/// Checks a list that must be current against the versions that were settled before it was requested.
pub(super) fn check_complete(
    host: &str,
    settled: &BTreeMap<(String, i32), Status>,
    all: &[Registered],
) -> Result<(), String> {
    for ((subject, version), expected) in settled {
        let status = match all.iter().find(|found| (&found.subject, &found.version) == (subject, version)) {
            Some(found) if found.deleted => Status::SoftDeleted,
            Some(_) => Status::Live,
            None => Status::Gone,
        };
        if status != *expected {
            return Err(format!(
                "REG-3: version {version} of {subject} was acknowledged as {expected:?}, and is {status:?} at {host}"
            ));
        }
    }
    Ok(())
}
