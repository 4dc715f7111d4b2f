//! Refuses state that was written with other windows, another kind of store or other types.
//!
//! A store's definition is saved in the task's file, and in a header of the first changelog record of each commit. Compaction
//! retains that of the last commit unless its record is a tombstone. State from release 0.2.0 has none, and is taken as it is.

use super::{
    progress::{Note, Progress, hash},
    task::{Purpose, Task},
};
use crate::{Config, Error, Result, TaskId, engine::Graph};

pub(super) const HEADER: &[u8] = b"__streams.definition";

/// A hash of the definitions of a task's stores.
pub(super) fn summary(graph: &Graph, task: TaskId) -> u32 {
    let definitions = graph.part(task).stores.iter().map(|store| graph.stores[*store].definition.as_str());
    hash(definitions.collect::<String>().as_bytes())
}

/// Whether a task's last commit was made with other definitions, which may or may not be compatible.
pub(super) fn has_changed(graph: &Graph, task: TaskId, progress: &Progress) -> bool {
    progress.note(Note::Task).is_some_and(|(committed, _)| committed != summary(graph, task))
}

/// Whether rows written under the old definition can be read under the new one. That may add fields and variants, which are the
/// lists in braces. Definitions from release 0.3.0 have only the top level of a type.
fn is_compatible(old: &str, new: &str) -> bool {
    let with_braces = |text: &str| {
        let add =
            |text: String, kind: &&str| text.replace(kind, &format!("{kind} {{}}")).replace("{} {", "{");
        ["JSON list", "JSON map"].iter().fold(text.to_owned(), add)
    };
    let texts = [old, new].map(with_braces);
    let [old, new] = texts.each_ref().map(|text| text.split(['{', '}']).collect::<Vec<_>>());
    let values_from = old.iter().position(|part| part.contains(" and values of ")).unwrap_or(old.len());
    let matches = |(at, (old, new)): (usize, (&&str, &&str))| {
        let has = |members: &str, member: &str| members.split(", ").any(|own| own == member);
        let is_nested = |member: &str| member.contains(['/', '*']);
        // A key with another field has other bytes, and so is another key.
        let is_in_new_variant = |member: &str| {
            member.match_indices('/').any(|(end, _)| has(new, &member[..end]) && !has(old, &member[..end]))
        };
        let may_be_added = |member: &str| {
            values_from < at
                || !member.contains(": ")
                || is_nested(member) && !is_nested(old)
                || is_in_new_variant(member)
        };
        old == new
            || at % 2 == 1
                && old.split(", ").all(|member| member.is_empty() || has(new, member))
                && new.split(", ").all(|member| has(old, member) || may_be_added(member))
    };
    old.len() == new.len() && old.iter().zip(&new).enumerate().all(matches)
}

impl Task {
    /// Compares each restored store with the topology, and adopts the topology's definition.
    pub(super) fn check_definitions(&mut self, graph: &Graph, config: &Config) -> Result<()> {
        for feed in &mut self.feeds {
            let Purpose::Changelog(store) = feed.purpose else { continue };
            let (name, new) = (&graph.stores[store].name, &graph.stores[store].definition);
            match &feed.definition {
                Some(old) if !is_compatible(old, new) && !config.accept_changed_stores.contains(name) => {
                    return Err(Error::invalid(format!(
                        "the store {name} was written as {old}, but is now defined as {new}. Go back to the old definition, or {}. If the new one reads the old bytes correctly, add the store to Config::accept_changed_stores",
                        config.how_to_reset()
                    )));
                }
                Some(_) => {}
                None => feed.definition = (0 < feed.backlog.position).then(|| new.clone()),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::is_compatible;

    #[test]
    fn only_added_members_of_values_and_variants_are_compatible() {
        let table = |key: &str, value: &str| format!("a table, with keys of {key} and values of {value}");
        let (one, two) = ("JSON struct {a: integer}", "JSON struct {a: integer, b: float}");
        assert!(is_compatible(&table("string", one), &table("string", two)));
        assert!(is_compatible(&table("JSON enum {A}", "i64"), &table("JSON enum {B, A}", "i64")));
        let nested = |kind: &str| format!("JSON struct {{a: struct, a/b: {kind}}}");
        assert!(is_compatible(
            &table("JSON struct {a: struct}", "JSON list"),
            &table(&nested("float"), "JSON list {*: float}")
        ));
        assert!(!is_compatible(&table("string", &nested("integer")), &table("string", &nested("float"))));
        assert!(!is_compatible(&table("string", two), &table("string", one)));
        assert!(!is_compatible(&table("string", one), &table("string", "JSON struct {a: float}")));
        assert!(!is_compatible(&table(one, "i64"), &table(two, "i64")));
        assert!(!is_compatible(&table("string", "i64"), &table("string", "f64")));
    }
}
