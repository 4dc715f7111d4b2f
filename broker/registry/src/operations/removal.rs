//! What all operations that remove versions share.

use std::collections::BTreeSet;

use ottla_base::collect::CollectTree;
use ottla_client::table::Change;

use super::Call;
use crate::{
    error::{Result, refuse},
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
    let contexts: BTreeSet<&str> = versions.iter().map(|version| version.context()).collect_tree();
    let ids = contexts.into_iter().map(|context| records::highest_id(context, state.highest_id(context)));
    ids.chain(versions.iter().rev().copied().map(records::tombstone)).collect()
}
