//! House rules that a compiler does not check.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

/// The hand-written files with this extension, each by its path in the repository and with its text.
fn files(extension: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut dirs: Vec<PathBuf> =
        ["core", "net", "sim", "broker", "chaos", "docs"].iter().map(|d| root().join(d)).collect();
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() && !path.ends_with("generated") && !path.ends_with("target") {
                dirs.push(path);
            } else if path.extension().is_some_and(|e| e == extension) && !path.is_symlink() {
                let name = path.strip_prefix(root()).unwrap().display().to_string();
                found.push((name, fs::read_to_string(path).unwrap()));
            }
        }
    }
    found
}

fn sources() -> Vec<(String, String)> {
    let found = files("rs");
    assert!(40 < found.len(), "the sources were found");
    found
}

#[test]
fn every_file_says_what_it_is_first() {
    for (name, text) in sources() {
        assert!(text.starts_with("//! "), "{name} does not begin with a sentence");
    }
}

/// The folders of `broker/src`, from the ground up. A folder uses those of the floors below it.
const FLOORS: &[&[&str]] = &[
    &["common"],
    &["security"],
    &["storage"],
    &["quorum"],
    &["controller"],
    &["remote"],
    &["coordinators", "replication"],
    &["links", "queues", "schema_ids"],
    &["backup", "health"],
    &["broker"],
    &["handlers"],
    &["server"],
    &["node"],
];

/// The folders that a file names behind `crate::`, each with the text in which it does.
fn imported(text: &str) -> Vec<(String, String)> {
    let code: String = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let mut found = Vec::new();
    for (at, _) in code.match_indices("crate::") {
        let rest = &code[at + "crate::".len()..];
        let import = rest.split(';').next().unwrap_or_default();
        // In `use crate::{a::X, b::{Y, Z}};` the folders stand one level deep.
        let is_group = import.starts_with('{');
        let (mut depth, mut is_name, mut name) = (0, !is_group, String::new());
        for c in import.chars().chain([',']) {
            match c {
                _ if is_name && (c.is_ascii_lowercase() || c == '_') => name.push(c),
                _ if !name.is_empty() => {
                    found.push((std::mem::take(&mut name), format!("crate::{}", import.trim())));
                    is_name = false;
                }
                _ => {}
            }
            depth += i32::from(c == '{') - i32::from(c == '}');
            is_name |= is_group && depth == 1 && matches!(c, '{' | ',');
            if !is_group && !is_name {
                break;
            }
        }
    }
    found
}

#[test]
fn folders_of_the_broker_use_only_those_below_them() {
    let floor = |folder: &str| FLOORS.iter().position(|floor| floor.contains(&folder));
    let mut count = 0;
    for (name, text) in sources() {
        let Some((folder, _)) = name.strip_prefix("broker/src/").and_then(|path| path.split_once('/')) else {
            continue;
        };
        let own = floor(folder).unwrap_or_else(|| panic!("{name}: which floor is {folder} on?"));
        for (used, line) in imported(&text).into_iter().filter(|(used, _)| used != folder) {
            let below = floor(&used).unwrap_or_else(|| panic!("{name}: {used} is no folder: {line}"));
            assert!(below < own, "{name} is in {folder}, which stands below {used}: {line}");
            count += 1;
        }
    }
    assert!(100 < count, "imports were found: {count}");
}

/// Expands a path with groups: `a::{b, c::{d, e}}` names three.
fn expand(path: &str) -> Vec<String> {
    let Some((prefix, group)) = path.split_once('{') else { return vec![path.trim().to_owned()] };
    let mut depth = 0;
    let parts = group.trim_end().strip_suffix('}').unwrap_or(group).split(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        c == ',' && depth == 0
    });
    parts.flat_map(expand).map(|rest| format!("{}{rest}", prefix.trim())).collect()
}

/// The modules of a crate, each by its path, with the paths that its `use` lines name.
fn modules(sources: &[(String, String)], src: &str) -> BTreeMap<Vec<String>, Vec<Vec<String>>> {
    let module = |(name, text): &(String, String)| {
        let file = name.strip_prefix(src)?.strip_suffix(".rs").filter(|file| !file.ends_with("tests"))?;
        let own: Vec<String> = file.split('/').filter(|part| *part != "mod").map(str::to_owned).collect();
        let resolve = |path: String| {
            let mut found = own.clone();
            for part in path.split("::") {
                match part {
                    "crate" => found.clear(),
                    "super" => drop(found.pop()),
                    part => found.push(part.to_owned()),
                }
            }
            found
        };
        let lines = text.split("\nuse ").skip(1).filter_map(|rest| rest.split(';').next());
        let used = lines.flat_map(expand).map(resolve).collect();
        Some((own, used))
    };
    sources.iter().filter_map(module).collect()
}

/// A module and its own children may use each other. Neighbours in a folder may not, also by way of others.
#[test]
fn no_neighbours_import_each_other() {
    let sources = sources();
    let crates: BTreeSet<&str> =
        sources.iter().filter_map(|(name, _)| Some(&name[..name.find("/src/")? + "/src/".len()])).collect();
    assert!(25 < crates.len(), "the crates were found");
    let mut count = 0;
    for src in crates {
        let modules = modules(&sources, src);
        let mut uses = BTreeSet::new();
        for (own, used) in modules.iter().flat_map(|(own, all)| all.iter().map(move |used| (own, used))) {
            let parts_at = own.iter().zip(used).position(|(a, b)| a != b);
            if let Some(at) = parts_at.filter(|at| modules.contains_key(&used[..=*at])) {
                uses.insert((own[..=at].join("::"), used[..=at].join("::")));
            }
        }
        // A small crate may have no imports between neighbours.
        assert!(modules.len() < 25 || 10 < uses.len(), "imports were found in {src}");
        count += uses.len();
        // An import of a module that uses no other, or from a module that no other uses, is in no loop.
        loop {
            let before = uses.clone();
            uses.retain(|(from, to)| {
                before.iter().any(|(a, _)| a == to) && before.iter().any(|(_, b)| b == from)
            });
            if uses == before {
                break;
            }
        }
        assert!(uses.is_empty(), "{src} has a loop of imports: {uses:?}");
    }
    assert!(1_000 < count, "imports were found: {count}");
}

#[test]
fn every_invariant_in_the_code_is_written_down() {
    let page = fs::read_to_string(root().join("docs/internals/invariants.md")).unwrap();
    for (name, text) in sources().iter().filter(|(name, _)| !name.starts_with("docs")) {
        for prefix in ["LOG-", "META-", "QUEUE-", "RAFT-", "REPL-", "TIER-"] {
            for (at, _) in text.match_indices(&format!("\"{prefix}")) {
                let id: String =
                    text[at + 1..].chars().take_while(|c| c.is_ascii_alphanumeric() || *c == '-').collect();
                assert!(
                    page.contains(&format!("| {id} |")),
                    "{name} asserts {id}, which docs/internals/invariants.md lacks"
                );
            }
        }
    }
}

/// Whether a page exists, and has a heading with this anchor if one is given.
fn has_section(page: &Path, anchor: &str) -> bool {
    let Ok(text) = fs::read(page) else { return false };
    let text = String::from_utf8_lossy(&text);
    let mut headings =
        text.lines().filter_map(|line| line.strip_prefix("##")?.trim_start_matches('#').strip_prefix(' '));
    anchor.is_empty() || headings.any(|heading| anchor_of(heading) == anchor)
}

/// The anchor that GitHub gives a heading.
fn anchor_of(heading: &str) -> String {
    heading.to_lowercase().replace(' ', "-").replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "")
}

#[test]
fn links_and_messages_lead_to_pages_that_exist() {
    let pages: Vec<String> = files("md").into_iter().map(|(name, _)| name).collect();
    assert!(20 < pages.len(), "the pages were found");
    for name in pages.into_iter().chain(["README.md".into(), "CHANGELOG.md".into()]) {
        let page = root().join(name);
        let text = fs::read_to_string(&page).unwrap();
        let links = text.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
        for link in links.filter(|link| !link.starts_with("https://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            assert!(target.is_dir() || has_section(&target, anchor), "{}: {link}", page.display());
        }
    }
    for (name, text) in sources().into_iter().filter(|(name, _)| name.starts_with("broker/")) {
        let text = text.split_whitespace().filter(|word| *word != "\\").collect::<Vec<_>>().join(" ");
        for (before, rest) in text.match_indices("docs/").map(|(at, _)| text.split_at(at)) {
            let Some((page, _)) = rest.split_once(".md").filter(|(page, _)| !page.contains(' ')) else {
                continue;
            };
            let heading = before.strip_suffix("' in ").and_then(|before| before.rsplit('\'').next());
            let anchor = anchor_of(heading.unwrap_or_default());
            assert!(has_section(&root().join(format!("{page}.md")), &anchor), "{name}: {page}.md#{anchor}");
        }
    }
}

#[test]
fn the_core_knows_no_runtime() {
    for (name, text) in
        sources().iter().filter(|(name, _)| name.starts_with("core/src") || name.starts_with("core/base/src"))
    {
        for word in ["tokio::", "madsim::", "std::net", "std::fs", "std::thread"] {
            assert!(!text.contains(word), "{name} uses {word}");
        }
    }
    for (name, text) in sources().iter().filter(|(name, _)| name.starts_with("broker/src")) {
        for word in
            ["tokio::spawn", "tokio::time", "tokio::net", "madsim", "std::net", "std::fs", "std::thread"]
        {
            assert!(!text.contains(word), "{name} uses {word}");
        }
    }
}

#[test]
fn the_top_level_is_what_it_was_agreed_to_be() {
    let allowed = [
        "Cargo.toml",
        "Cargo.lock",
        "LICENSE",
        "CHANGELOG.md",
        "README.md",
        "core",
        "net",
        "sim",
        "broker",
        "chaos",
        "docs",
    ];
    // Only tracked files count: the README's commands and a user's own leave others.
    let listed = Command::new("git").arg("ls-files").current_dir(root()).output();
    let Some(listed) = listed.ok().filter(|listed| listed.status.success() && !listed.stdout.is_empty())
    else {
        return ottla_harness::skipped("git lists no files here");
    };
    for path in String::from_utf8(listed.stdout).unwrap().lines() {
        let name = path.split('/').next().unwrap();
        assert!(name.starts_with('.') || allowed.contains(&name), "{name} lies at the top");
    }
}
