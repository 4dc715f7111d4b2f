//! Each warning and error of a node is tied to a health condition in `log-messages.txt`, or is said there to need none.

use std::{fs, path::Path};

const LIST: &str = include_str!("log-messages.txt");

/// The beginnings of the paths of the code that runs in a node.
const NODE: [&str; 10] = [
    "broker/src/",
    "broker/real/src/",
    "net/src/",
    "net/security/src/",
    "broker/ottla/src/cli/serve",
    "broker/ottla/src/cli/audit_file",
    "broker/ottla/src/cli/log.rs",
    "broker/ottla/src/cli/traces/",
    "broker/ottla/src/cli/child/",
    "broker/ottla/src/cli/registry/embedded",
];

/// The macros that log, and the functions that forward to them.
const CALLS: [&str; 4] = ["warn!(", "error!(", "warn_once(", ".warn("];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// The text after the opening parenthesis of each call, on one line, and without the line's name or target.
fn messages_in(source: &str) -> Vec<String> {
    let calls = CALLS.into_iter().flat_map(|call| source.match_indices(call));
    let calls =
        calls.filter(|(at, _)| !source[..*at].ends_with("fn ") && !source[..*at].ends_with("compile_"));
    calls
        .map(|(at, call)| {
            let text = String::from_iter(source[at + call.len()..].chars().take(400)).replace("\\\n", " ");
            let text = Vec::from_iter(text.split_whitespace()).join(" ");
            let is_named = text.starts_with("name: ") || text.starts_with("target: ");
            let text = if is_named { text.split_once(", ").unwrap().1 } else { text.as_str() };
            text.trim_start_matches("&format!(").trim_start().to_owned()
        })
        .collect()
}

/// The messages of a node, each with its file as the list names it.
fn messages() -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut paths = vec![root().join("broker"), root().join("net")];
    while let Some(path) = paths.pop() {
        let name = path.strip_prefix(root()).unwrap().display().to_string();
        let is_of_node = NODE.iter().any(|start| name.starts_with(start));
        if path.is_dir() && (is_of_node || NODE.iter().any(|start| start.starts_with(&name))) {
            paths.extend(fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().path()));
        } else if is_of_node && path.extension().is_some_and(|extension| extension == "rs") {
            let file = name.strip_prefix("broker/src/").unwrap_or(&name);
            let messages = messages_in(&fs::read_to_string(&path).unwrap());
            found.extend(messages.into_iter().map(|message| (file.to_owned(), message)));
        }
    }
    found
}

#[test]
fn the_list_has_exactly_the_messages_of_a_node() {
    let rows = LIST.lines().filter(|line| line.starts_with(' '));
    let rows = Vec::from_iter(rows.map(|row| row.trim().split_once(": ").expect("a file and a message")));
    let messages = messages();
    let mut wrong = Vec::new();
    for (file, message) in &messages {
        if !rows.iter().any(|&(listed, start)| listed == file.as_str() && message.starts_with(start)) {
            wrong.push(format!("add {file}: {message:.70}"));
        }
    }
    for &(listed, start) in &rows {
        if !messages.iter().any(|(file, message)| listed == file.as_str() && message.starts_with(start)) {
            wrong.push(format!("remove {listed}: {start}"));
        }
    }
    assert!(
        wrong.is_empty(),
        "docs/tests/log-messages.txt is outdated. A problem that lasts needs a condition (broker/src/common/conditions.rs):\n{}",
        wrong.join("\n")
    );
}

#[test]
fn each_heading_has_documented_conditions_or_a_reason() {
    let reference = fs::read_to_string(root().join("docs/reference/health-conditions.md")).unwrap();
    for heading in LIST.lines().filter(|line| !line.is_empty() && !line.starts_with([' ', '#'])) {
        match heading.split_once(": ") {
            Some(("condition", ids)) => {
                for id in ids.split(", ") {
                    assert!(
                        reference.contains(&format!("| `{id}` |")),
                        "the reference has no condition {id}"
                    );
                }
            }
            Some(("passing" | "notice", reason)) => assert!(reason.ends_with('.'), "no reason: {heading}"),
            _ => panic!("not a heading: {heading}"),
        }
    }
}
