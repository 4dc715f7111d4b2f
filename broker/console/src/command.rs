//! The `ottla` command that is equivalent to a change, quoted for a shell.

use crate::format::is_hidden;

#[derive(Clone, Default)]
pub(crate) struct Command {
    pub(crate) words: &'static str,
    names: Vec<String>,
    options: Vec<String>,
    input: Option<String>,
}

fn quoted(text: &str) -> String {
    if text.contains(is_hidden) {
        // A page spells such characters out, and a terminal would act on them.
        let escape = |byte: &u8| match byte {
            b' '..=b'~' if !b"'\\".contains(byte) => char::from(*byte).to_string(),
            _ => format!("\\x{byte:02x}"),
        };
        return format!("$'{}'", text.as_bytes().iter().map(escape).collect::<String>());
    }
    let is_plain =
        !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"=,:._-/".contains(&b));
    if is_plain { text.into() } else { shlex::try_quote(text).unwrap_or_default().into() }
}

impl Command {
    /// `words` are the subcommand, as in `topic create`.
    pub(crate) fn new(words: &'static str) -> Command {
        Command { words, ..Command::default() }
    }

    /// Adds a positional argument.
    pub(crate) fn name(mut self, name: &str) -> Command {
        self.names.push(name.into());
        self
    }

    pub(crate) fn flag_if(mut self, is_set: bool, flag: &str) -> Command {
        self.options.extend(is_set.then(|| flag.into()));
        self
    }

    /// Adds an option once for each value.
    pub(crate) fn each<V: ToString>(mut self, option: &str, values: impl IntoIterator<Item = V>) -> Command {
        for value in values.into_iter().map(|value| value.to_string()) {
            let separator = if value.starts_with('-') { '=' } else { ' ' };
            self.options.push(format!("{option}{separator}{}", quoted(&value)));
        }
        self
    }

    pub(crate) fn option(self, option: &str, value: impl ToString) -> Command {
        self.each(option, [value])
    }

    /// Passes text on standard input that, unlike a record, belongs in the audit log.
    pub(crate) fn here_string(mut self, text: &str) -> Command {
        self.options.push(format!("<<<{}", quoted(text)));
        self
    }

    /// Pipes text into the command.
    pub(crate) fn input(self, text: &str) -> Command {
        Command { input: Some(text.into()), ..self }
    }

    /// The command without its input, which may be the content of a record.
    pub(crate) fn for_audit(&self) -> String {
        let mut names: Vec<String> = self.names.iter().map(|name| quoted(name)).collect();
        let mut options = self.options.clone();
        if self.names.iter().any(|name| name.starts_with('-') && name != "-") {
            options.push("--".into());
            std::mem::swap(&mut names, &mut options);
        }
        [vec![format!("ottla {}", self.words)], names, options].concat().join(" ")
    }

    pub(crate) fn line(&self) -> String {
        let pipe = self.input.as_ref().map(|text| format!("printf %s {} | ", quoted(text)));
        pipe.unwrap_or_default() + &self.for_audit()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_passes_every_name_on_unchanged() {
        for name in ["orders", "-x", "a b", "$(id) `id` 'q' \"d\" \\ ! * ~", "é\n\u{1b}[2J'\\\u{202e}", ""] {
            let line = Command::new("group delete").name(name).option("--topic", name).input(name).line();
            assert!(!line.contains(is_hidden), "{line}");
            let script = format!("ottla() {{ printf '%s|' \"$@\"; cat; }}; {line}");
            let output = std::process::Command::new("bash").args(["-c", &script]).output().unwrap();
            let expected = match name {
                "-x" => "group|delete|--topic=-x|--|-x|-x".to_owned(),
                _ => format!("group|delete|{name}|--topic|{name}|{name}"),
            };
            assert_eq!(String::from_utf8(output.stdout).unwrap(), expected, "{line}");
        }
    }
}
