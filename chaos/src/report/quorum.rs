//! The story of the quorum: votes, leaders and commits.

use std::collections::BTreeSet;

use ottla_chaos_run::is_invariant;

use super::{
    life,
    trace::{Event, Kind, Step, Story, crashes, number_after, numbers_after, remarks},
};

/// The story of a violation, if that is one of the quorum.
pub(super) fn story(violation: &str, events: &[Event<'_>]) -> Option<Story> {
    let life = [remarks(events, "quorum", Kind::Decision), crashes(events)].concat();
    // Nodes that disagree about committed metadata break other invariants too.
    let is_caused =
        (is_invariant(violation) || violation.starts_with("STUCK")) && lost_commit(&life).is_some();
    if !["RAFT", "META", "REPL-1: the quorum"].iter().any(|id| violation.starts_with(id)) && !is_caused {
        return None;
    }
    let story = Story::new("the quorum", life, |life| match number_after(violation, "epoch") {
        Some(epoch) if violation.starts_with("RAFT-2") => two_leaders(life, epoch),
        _ => lost_commit(life).unwrap_or_else(|| {
            life.iter().rfind(|step| step.what.starts_with("leads")).into_iter().collect()
        }),
    });
    Some(with_copies(story, events))
}

/// Adds to each guilty commit of the quorum who had written it: that tells a wrong commit from a wrong vote.
fn with_copies(mut story: Story, events: &[Event<'_>]) -> Story {
    for commit in story.guilty.iter_mut().filter(|step| step.what.starts_with("commits")) {
        let last = numbers_after(&commit.what, "offset").next().unwrap_or_default() - 1;
        let writes = life::of_files("__cluster_metadata-0", last, events);
        let nodes: BTreeSet<&str> =
            writes.iter().filter(|write| write.at <= commit.at).map(|write| &*write.node).collect();
        let what = format!("{}, which {} had written", commit.what, Vec::from_iter(nodes).join(", "));
        story.life.iter_mut().filter(|step| *step == commit).for_each(|step| step.what.clone_from(&what));
        commit.what = what;
    }
    story
}

/// The votes and leaders of an epoch, and a crash between two votes of one node.
fn two_leaders(life: &[Step], epoch: i64) -> Vec<&Step> {
    let of_epoch = |start: &'static str| {
        life.iter().filter(move |step| {
            step.what.starts_with(start) && number_after(&step.what, "epoch") == Some(epoch)
        })
    };
    let twice = of_epoch("votes").find_map(|first| {
        Some((first, of_epoch("votes").find(|other| other.node == first.node && other.what != first.what)?))
    });
    let Some((first, second)) = twice else { return of_epoch("votes").chain(of_epoch("leads")).collect() };
    let crash = life
        .iter()
        .find(|s| s.kind == Kind::Fault && s.node == first.node && (first.at..second.at).contains(&s.at));
    [first, second].into_iter().chain(crash).collect()
}

/// A leader that lacks what another node commits, with that commit and the votes of others.
fn lost_commit(life: &[Step]) -> Option<Vec<&Step>> {
    let all = |start: &'static str| life.iter().filter(move |step| step.what.starts_with(start));
    let [epoch, offset] = ["epoch", "offset"].map(|word| move |step: &Step| number_after(&step.what, word));
    all("leads").find_map(|lead| {
        let commit =
            all("commits").find(|commit| epoch(commit) < epoch(lead) && offset(lead) < offset(commit))?;
        let for_it = format!("votes for {} ", lead.node);
        let votes = all("votes").filter(|vote| epoch(vote) == epoch(lead) && vote.what.starts_with(&for_it));
        Some(votes.filter(|vote| vote.node != lead.node).chain([commit, lead]).collect())
    })
}

/// Whether the controller saw the commit of the decision with which `events` begin.
pub(super) fn is_committed(events: &[Event<'_>]) -> bool {
    let own = events.iter().filter(|event| event.node == events[0].node);
    let mut remarks =
        own.take_while(|event| !event.what.starts_with("crash ")).filter_map(|event| event.remark("quorum"));
    let appended = remarks.next().unwrap_or_default();
    remarks.any(|what| {
        what.starts_with("commits")
            && number_after(what, "epoch") == number_after(appended, "epoch")
            && number_after(appended, "offset") <= number_after(what, "offset")
    })
}
