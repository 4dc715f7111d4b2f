//! Why a group's committed offset is not the last one that was confirmed.

use super::{
    culprit::{number_after, words},
    logs::{BROKERS, Logs},
    step::{Cause, Kind, Step},
};
use crate::journal::Entry;

/// The cause of a COMMIT LOST that names a group, the offset that it has, and the commit that was confirmed.
pub(super) fn lost(violation: &str, journal: &[Entry]) -> Option<Cause> {
    let group = words(violation).skip_while(|word| *word != "group").nth(1)?;
    let logs = Logs::read(journal, BROKERS);
    let commits = logs.commits();
    let last_of = |offset: i64| {
        let all = commits.iter().filter(|commit| commit.group == group && commit.offset == offset);
        all.max_by_key(|commit| commit.record.is_kept)
    };
    let confirmed = last_of(number_after(violation, "of")?)?;
    let record = confirmed.record;
    if !record.is_kept {
        let steps = [confirmed.step(), logs.replacement(record.entry, record.partition, record.offset)?];
        return Cause::new("the next coordinator's log lacks the confirmed commit", steps);
    }
    let served = last_of(number_after(violation, "offset")?).filter(|served| served.record.is_kept)?;
    if record.offset < served.record.offset {
        let finding = "the coordinator has stored another commit after the confirmed one";
        return Cause::new(finding, [confirmed.step(), served.step()]);
    }
    let (marker, _) =
        served.record.marker.filter(|(marker, commits)| *commits && record.entry.at < marker.at)?;
    let marker = Step::of(marker, Kind::Commit, "appends the commit marker of that transaction");
    Cause::new(
        "the group has the offset of a transaction that stored it before the confirmed commit, and ended after that",
        [served.step(), confirmed.step(), marker],
    )
}
