//! Runs the `console` blocks of each guide in one shell, against a new broker.
//!
//! A line that starts with `$ ` is a command, and must succeed. The lines below it must appear in its output, in order. Runs of
//! spaces are equal, and `...` matches anything.

use std::{fs, path::Path, process::Command};

use ottla_harness::{broker, manual, program, run, without_settings};

const END: &str = "-- end of a command --";

/// The commands of a page, each with the output that it shows.
fn commands(page: &str) -> Vec<(String, Vec<&str>)> {
    let mut found: Vec<(String, Vec<&str>)> = Vec::new();
    for line in manual::blocks(page, "console").into_iter().flat_map(str::lines) {
        match (line.strip_prefix("$ "), found.last_mut()) {
            (Some(command), _) => found.push((command.to_owned(), Vec::new())),
            (None, Some((command, _))) if command.ends_with('\\') => *command += &format!("\n{line}"),
            (None, last) => last.expect("a block starts with a command").1.push(line),
        }
    }
    found
}

fn matches(shown: &str, printed: &str) -> bool {
    let [shown, printed] = [shown, printed].map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    let parts: Vec<String> = shown.split("...").map(regex::escape).collect();
    regex::Regex::new(&format!("^{}$", parts.join(".*"))).unwrap().is_match(&printed)
}

#[test]
fn commands_print_what_the_guides_show() {
    let (mut count, mut wrong) = (0, Vec::new());
    let pages = fs::read_dir(manual::path("guides")).unwrap().map(|entry| entry.unwrap().path());
    for path in pages.filter(|path| path.extension().is_some_and(|extension| extension == "md")) {
        let (page, data, home) =
            (fs::read_to_string(&path).unwrap(), tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let registry = format!("http://127.0.0.1:{}", ottla_harness::port());
        let ((_node, at), commands) =
            (broker(&data, &[format!("schema.registry.listeners={registry}")]), commands(&page));
        // `cargo chaos` is the program that was built with this test.
        let mut script = String::from("exec 2>&1; cargo() { \"$@\"; }\n");
        script += "trap 'for job in $(jobs -rp); do kill $job; done' EXIT\n";
        script.extend(commands.iter().map(|(command, _)| format!("{command}\necho '{END}'\n")));
        let programs = Path::new(program()).parent().unwrap().display();
        let mut shell = Command::new("bash");
        without_settings(&mut shell);
        shell.args(["-e", "-c", &script]).current_dir(&home).env("XDG_CONFIG_HOME", home.path());
        shell
            .env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap()))
            .env("OTTLA_REGISTRY", registry)
            .env("OTTLA_CONNECT", format!("http://127.0.0.1:{}", ottla_harness::port()))
            .env("OTTLA_BOOTSTRAP", format!("127.0.0.1:{at}"));
        for ((command, shown), output) in commands.iter().zip(run(&mut shell, "").split(END)) {
            let mut printed = output.lines();
            let mut shown = shown.iter().filter(|line| !matches!(line.trim(), "" | "..."));
            let missing = shown.find(|shown| !printed.any(|line| matches(shown, line)));
            wrong.extend(
                missing.map(|line| {
                    format!("{}: `{command}` does not print\n{line}\nbut{output}", path.display())
                }),
            );
            count += 1;
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(20 < count, "the commands were found");
}
