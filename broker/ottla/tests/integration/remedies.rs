//! Runs the commands in an alert's description, for the tests that provoke its cause.

use std::{process::Command, sync::LazyLock};

use ottla_harness::{get, program, run, wait_for};
use regex::Regex;

static RULES: LazyLock<String> =
    LazyLock::new(|| run(Command::new(program()).args(["generate", "alerts"]), ""));

/// How a description quotes a label for the shell.
const QUOTING: &str = r#"| reReplaceAll "'" "'\\''" | printf "'%s'" -}}"#;

/// Returns all commands of an alert, each in a shell with the environment and directory of `like`.
///
/// `labels` has the values of the alert's labels, and of placeholders such as `TOPIC`.
pub(crate) fn remedies<const N: usize>(alert: &str, like: &Command, labels: &[(&str, &str)]) -> [Command; N] {
    let pattern = format!(r"alert: {alert}\n(?s:.*?)description: (.*\n(?: {{12}}.*\n)*)");
    let description = &Regex::new(&pattern).unwrap().captures(&RULES).expect("the alert exists")[1];
    let in_shell = |text: &str| {
        let mut line = text.strip_prefix("ottla ").expect("a command of Ottla").to_owned();
        for (label, value) in labels {
            if description.contains(&format!("$name := $labels.{label} {QUOTING}")) {
                line = line.replace("{{ $name }}", &format!("'{}'", value.replace('\'', r"'\''")));
            }
            let is_placeholder = label.starts_with(char::is_uppercase);
            line = line.replace(
                &if is_placeholder { (*label).to_owned() } else { format!("{{{{ $labels.{label} }}}}") },
                value,
            );
        }
        assert!(!line.contains("{{"), "{alert}: a label is missing in {line}");
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec \"$0\" {line}"), program()]);
        for (name, value) in like.get_envs() {
            match value {
                Some(value) => shell.env(name, value),
                None => shell.env_remove(name),
            };
        }
        if let Some(dir) = like.get_current_dir() {
            shell.current_dir(dir);
        }
        shell
    };
    let commands = Vec::from_iter(description.split('`').skip(1).step_by(2).map(in_shell));
    commands.try_into().unwrap_or_else(|all| panic!("{alert} has other commands: {all:?}"))
}

/// Repeats a command until its output or its error has this text.
pub(crate) fn until_says(command: &mut Command, text: &str) {
    wait_for(&format!("{command:?} to say {text:?}"), || {
        let output = command.output().unwrap();
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).contains(text).then_some(())
    });
}

/// Waits until the metrics at this port have a line that begins with this text.
pub(crate) fn until_served(port: u16, start: &str) {
    wait_for(start, || {
        get(port, "localhost", "/metrics").1.lines().any(|line| line.starts_with(start)).then_some(())
    });
}
