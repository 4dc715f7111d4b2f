//! The sentence that a violation breaks, quoted from the manual.

/// The pages that say what must hold.
// A link into the manual, which `cargo package` replaces with the file.
const INVARIANTS: &str = include_str!("../invariants.md");

/// The sentence of `docs/internals/invariants.md` for the id of a violation.
pub(crate) fn promise(id: &str) -> Option<String> {
    let mut lines = INVARIANTS.lines();
    let row = format!("| {id} | ");
    let name = format!("**{id}**");
    let is_listed = |line: &str| {
        // Several ids may share a sentence.
        line.strip_prefix("- ")
            .and_then(|line| line.split_once(": "))
            .is_some_and(|(ids, _)| ids.contains(&name))
    };
    while let Some(line) = lines.next() {
        if let Some(rest) = line.strip_prefix(&row) {
            return Some(rest.trim_end_matches([' ', '|']).to_owned());
        }
        if is_listed(line) {
            let first = line.split_once(": ").map_or(line, |(_, rest)| rest);
            let more = lines.take_while(|line| line.starts_with("  ")).map(str::trim);
            let text: Vec<&str> = [first].into_iter().chain(more).collect();
            return Some(text.join(" "));
        }
    }
    None
}
