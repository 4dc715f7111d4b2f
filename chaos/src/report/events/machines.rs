//! The events of processes, disks and links, the nodes' log lines, and what clients note.

use ottla_chaos_run::{
    Subject,
    group::{GROUP, MemberEvent},
};
use ottla_client::assignor::Partitions;
use ottla_core::env::disk::parent;
use ottla_sim::Crash;

use super::{Event, Graph, is_broker, replicas::Replicas, subject_of};
use crate::{
    journal::{Entry, Fact},
    plan::File,
    report::step::{Kind, words},
};

/// The line that a broker logs when it has recovered a log directory.
const RECOVERED: &str = "logs opened";
/// Parts of the log lines that repeat a replica's own events.
const REPEATED: [&str; 3] =
    ["the in-sync replicas changed", "became the leader of partitions", "it diverges from the leader's"];

/// Whether a node's recovery is over with this fact. A node without logs only begins to serve.
pub(in crate::report) fn ends_recovery(fact: &Fact) -> bool {
    matches!(fact, Fact::Serves) || matches!(fact, Fact::Informed(text) if text.starts_with(RECOVERED))
}

pub(super) fn note(graph: &mut Graph, replicas: &mut Replicas, entry: &Entry) {
    let of_node = |kind, what: &str| Event::new(entry, None, kind, what);
    let of_file = |path: &str, kind, what: String| {
        let partition =
            [path, parent(path)].into_iter().find(|name| replicas.is_partition(&entry.node, name))?;
        // Indexes are rewritten all the time, and decide nothing about records.
        let matters =
            !matches!(File::of(path), File::OffsetIndex | File::TimeIndex) && !path.ends_with(".tmp");
        matters.then(|| Event::new(entry, Some(subject_of(partition)), kind, what))
    };
    let named =
        |text: &str| words(text).find(|word| replicas.is_partition(&entry.node, word)).map(subject_of);
    let event = match &entry.fact {
        Fact::Crashed(Crash::Power) => Some(of_node(Kind::Fault, "loses power")),
        Fact::Crashed(_) => Some(of_node(Kind::Fault, "crashes")),
        Fact::DiskLost => Some(of_node(Kind::Fault, "loses its disk")),
        Fact::Held(is_held) => Some(of_node(Kind::Fault, if *is_held { "is suspended" } else { "goes on" })),
        Fact::Struck(what) => Some(of_node(Kind::Fault, what)),
        Fact::Refused(why) => Some(of_node(Kind::Refusal, &format!("does not start: {why}"))),
        Fact::FinalRestart => Some(of_node(Kind::End, "restarts all nodes, as each run ends")),
        Fact::Blocked { to, is_blocked } => return note_link(graph, entry, to, *is_blocked),
        Fact::Damaged(path) => {
            let what = format!("has {path} damaged by a fault");
            of_file(path, Kind::Damage, what.clone()).or(Some(of_node(Kind::Damage, &what)))
        }
        Fact::Lost { path, from: None } => of_file(path, Kind::Damage, format!("loses the file {path}")),
        Fact::Lost { path, from: Some(from) } => {
            of_file(path, Kind::Damage, format!("loses {path} from byte {from} on"))
        }
        Fact::Truncated { path, len } if path.ends_with(".log") => {
            of_file(path, Kind::Cut, format!("truncates {path} to {len} bytes"))
        }
        Fact::Renamed { from, to } if to.ends_with(".log") || replicas.is_partition(&entry.node, from) => {
            of_file(from, Kind::Disk, format!("renames {from} to {to}"))
        }
        Fact::Renamed { to, .. } if File::of(to) == File::MetadataSnapshot && to.ends_with(".checkpoint") => {
            of_file(to, Kind::Disk, format!("completes the snapshot {to}")).map(Event::routine)
        }
        Fact::Informed(text) if text.starts_with(RECOVERED) && graph.last(&entry.node, None).is_some() => {
            let after = if text.contains("clean=true") { "a clean shutdown" } else { "a crash" };
            Some(of_node(Kind::Decision, &format!("has recovered its logs, as after {after}")))
        }
        Fact::Informed(text)
            if is_broker(&entry.node) && !REPEATED.iter().any(|part| text.contains(part)) =>
        {
            named(text)
                .map(|subject| Event::new(entry, Some(subject), Kind::Decision, format!("logs: {text}")))
        }
        Fact::Logged { is_error, text } => {
            let what = format!("logs {} {text}", if *is_error { "ERROR" } else { "WARN" });
            let subject = named(text);
            // A warning about anything else is no change of the node.
            Some(Event {
                is_routine: subject.is_none() && !is_error,
                ..Event::new(entry, subject, Kind::Trouble, what)
            })
        }
        Fact::Member(told) => of_member(told)
            .map(|what| Event::new(entry, Some(Subject::Group(GROUP.to_owned())), Kind::Client, what)),
        Fact::Noted(what) => Some(Event::new(entry, Some(Subject::Scenario), Kind::Client, what)),
        _ => None,
    };
    if matches!(entry.fact, Fact::Crashed(_)) {
        replicas.note_crash(&entry.node);
    }
    // A node that refuses to start, or retries, says the same again and again.
    let is_repeated = |event: &Event| {
        let earlier =
            graph.last(&entry.node, event.subject.as_ref()).map(|number| &graph.events[number].step);
        earlier.is_some_and(|earlier| {
            earlier.what == event.step.what && event.step.kind != Kind::Fault
                || earlier.kind == Kind::Refusal && matches!(entry.fact, Fact::Crashed(_))
        })
    };
    if let Some(event) = event.filter(|event| !is_repeated(event)) {
        graph.add(event);
    }
}

/// All links between brokers that change at one moment are one event.
fn note_link(graph: &mut Graph, entry: &Entry, to: &str, is_blocked: bool) {
    if !is_broker(&entry.node) || !is_broker(to) {
        return;
    }
    let (verb, link) = (if is_blocked { "blocks" } else { "restores" }, format!("{}→{to}", entry.node));
    let mut event = Event::new(entry, None, Kind::Fault, format!("{verb} the links {link}"));
    "network".clone_into(&mut event.step.node);
    let is_same = |last: &&mut Event| {
        (last.step.at, &last.step.node) == (event.step.at, &event.step.node)
            && last.step.what.starts_with(verb)
    };
    match graph.events.last_mut().filter(is_same) {
        Some(last) if last.step.what.ends_with(&format!("{to}→{}", entry.node)) => {
            let arrow = last.step.what.rfind('→').expect("it ends with one");
            last.step.what.replace_range(arrow..arrow + '→'.len_utf8(), "↔");
        }
        Some(last) => last.step.what += &format!(", {link}"),
        None => _ = graph.add(event),
    }
    for node in [&entry.node, to] {
        graph.last_link.insert(node.to_owned(), graph.events.len() - 1);
    }
}

fn of_member(event: &MemberEvent) -> Option<String> {
    let indexes = |partitions: &Partitions| Vec::from_iter(partitions.values().flatten().copied());
    Some(match event {
        MemberEvent::Owns(generation, owned) => {
            format!("owns the partitions {:?} in generation {generation}", indexes(owned))
        }
        MemberEvent::GaveUp(given) => format!("gives up the partitions {:?}", indexes(given)),
        MemberEvent::Lost => "learns that it has lost its partitions".to_owned(),
        MemberEvent::Read(..) | MemberEvent::Commits(..) | MemberEvent::Committed(_) => return None,
    })
}
