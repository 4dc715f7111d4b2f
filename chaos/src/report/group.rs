//! The story of the group: who owns partitions, and who commits.

use super::trace::{Event, Kind, Step, Story, crashes, numbers_after, remarks};

/// How the violations of a group begin.
const IDS: [&str; 6] = ["GROUP-", "TWO OWNERS", "COMMIT ", "SKIPPED", "GENERATION", "UNSTABLE"];

const LAST_HEARTBEAT: &str = "sends the last heartbeat before the coordinator's assertion fails";

/// The story of a violation, if that is one of the group.
pub(super) fn story(violation: &str, events: &[Event<'_>]) -> Option<Story> {
    IDS.iter().any(|id| violation.starts_with(id)).then(|| {
        let is_heartbeat = |event: &&Event<'_>| {
            violation.starts_with("GROUP-") && event.what.contains(": ConsumerGroupHeartbeat")
        };
        let last = events.iter().rfind(is_heartbeat).map(|event| event.step(Kind::Client, LAST_HEARTBEAT));
        let life = [
            Vec::from_iter(last),
            remarks(events, "coordinator", Kind::Decision),
            remarks(events, "member", Kind::Client),
            crashes(events),
        ];
        Story::new("the group", life.concat(), |life| guilty(violation, life))
    })
}

fn guilty<'a>(violation: &str, life: &'a [Step]) -> Vec<&'a Step> {
    let numbers = |word| numbers_after(violation, word).collect::<Vec<_>>();
    let (members, generations) = (numbers("member"), numbers("generation"));
    let is_of = |step: &Step, start: &str, generation: i64| {
        step.what.starts_with(start) && numbers_after(&step.what, "generation").eq([generation])
    };
    let partition =
        violation.split(' ').find(|word| word.starts_with(ottla_chaos_run::TOPIC)).unwrap_or_default();
    let found = match (&members[..], &generations[..]) {
        (&[one, other], &[generation]) => [one, other].map(|member| {
            life.iter().find(|s| {
                s.node == format!("m{member}") && is_of(s, "owns", generation) && s.what.contains(partition)
            })
        }),
        (&[member], &[old, new]) => [
            life.iter().find(|s| is_of(s, "has committed", new)),
            life.iter().rfind(|s| s.node == format!("m{member}") && is_of(s, "has committed", old)),
        ],
        _ if violation.starts_with("COMMIT LOST") => {
            let offset = numbers("to").into_iter().chain(numbers("and")).next();
            let place = format!("{partition} at {} ", offset.unwrap_or_default());
            let commit = life.iter().find(|s| s.what.contains(&place));
            let is_later = |s: &&Step| commit.is_some_and(|commit| commit.at < s.at);
            [commit, life.iter().filter(is_later).find(|s| matches!(s.kind, Kind::Fault | Kind::End))]
        }
        // An assertion ends the run at once.
        _ if violation.starts_with("GROUP-") => [
            life.iter().rfind(|s| s.what.starts_with("owns")),
            life.iter().rfind(|s| s.kind == Kind::Decision),
        ],
        _ => [None, None],
    };
    // A rebalance between two owners should have begun a generation.
    let between = found[0].zip(found[1]).map(|(one, other)| one.at.min(other.at)..other.at.max(one.at));
    let given_up = between.filter(|_| members.len() == 2).and_then(|between| {
        life.iter().rfind(|s| {
            between.contains(&s.at) && s.what.starts_with("gives up") && s.what.contains(partition)
        })
    });
    found.into_iter().chain([given_up, life.iter().find(|s| s.what == LAST_HEARTBEAT)]).flatten().collect()
}
