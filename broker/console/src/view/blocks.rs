//! Small components: notices, facts, code and differences.

use askama::Template;
use diffy::{DiffOptions, Line};

use super::{Cell, Html, Tone};
use crate::{failure::Failure, format::sentence};

/// Text in which backticks mark code.
#[derive(Clone, Template)]
#[template(path = "prose.html")]
pub(crate) struct Prose {
    parts: Vec<String>,
}

impl Prose {
    pub(crate) fn new(text: &str) -> Prose {
        let is_paired = text.matches('`').count().is_multiple_of(2);
        Prose {
            parts: if is_paired { text.split('`').map(String::from).collect() } else { vec![text.into()] },
        }
    }
}

/// A statement with its reasons, and perhaps a command.
#[derive(Clone, Template)]
#[template(path = "notice.html")]
pub(crate) struct Notice {
    tone: Tone,
    title: String,
    lines: Vec<Prose>,
    command: Option<String>,
}

impl Notice {
    pub(crate) fn new(tone: Tone, title: impl Into<String>) -> Notice {
        Notice { tone, title: title.into(), lines: Vec::new(), command: None }
    }

    pub(crate) fn of_failure(failure: &Failure) -> Notice {
        let is_absent = failure.status == ottla_http::StatusCode::NOT_IMPLEMENTED;
        Notice::new(if is_absent { Tone::Plain } else { Tone::Bad }, failure.title()).line(&failure.message)
    }

    pub(crate) fn line(self, message: &str) -> Notice {
        self.lines([message])
    }

    pub(crate) fn lines(mut self, messages: impl IntoIterator<Item = impl AsRef<str>>) -> Notice {
        self.lines.extend(messages.into_iter().map(|message| Prose::new(&sentence(message.as_ref()))));
        self
    }

    pub(crate) fn command(self, line: String) -> Notice {
        Notice { command: Some(line), ..self }
    }
}

/// A row of labelled figures.
#[derive(Default, Template)]
#[template(path = "facts.html")]
pub(crate) struct Facts {
    items: Vec<(&'static str, Cell)>,
}

impl Facts {
    pub(crate) fn with(mut self, label: &'static str, value: impl Into<Cell>) -> Facts {
        self.items.push((label, value.into()));
        self
    }
}

/// Text that keeps its layout.
#[derive(Template)]
#[template(path = "code.html")]
pub(crate) struct Code {
    pub(crate) title: String,
    pub(crate) about: String,
    pub(crate) text: String,
    pub(crate) actions: Vec<super::Action>,
}

impl Code {
    pub(crate) fn new(title: impl Into<String>, text: impl Into<String>) -> Code {
        Code { title: title.into(), about: String::new(), text: text.into(), actions: Vec::new() }
    }
}

/// The lines that differ between two texts, with some lines around them.
#[derive(Template)]
#[template(path = "diff.html")]
pub(crate) struct Diff {
    title: String,
    /// Each line with its sign: `+`, `-`, a space, or `…` for lines that are left out.
    lines: Vec<(&'static str, String)>,
}

impl Diff {
    /// The time for a comparison grows with the square of this.
    const LINES_MAX: usize = 5_000;

    pub(crate) fn new(title: String, old: &str, new: &str) -> Diff {
        if Diff::LINES_MAX < old.lines().count().max(new.lines().count()) {
            return Diff {
                title,
                lines: vec![("…", "Too long to compare here: use ottla schema diff".into())],
            };
        }
        // Line endings make no difference.
        let [old, new] =
            [old, new].map(|text| text.lines().flat_map(|line| [line, "\n"]).collect::<String>());
        let mut lines = Vec::new();
        for hunk in DiffOptions::new().set_context_len(6).create_patch(&old, &new).hunks() {
            lines.extend(lines.first().map(|_| ("…", String::new())));
            lines.extend(hunk.lines().iter().map(|line| {
                let (sign, text) = match line {
                    Line::Insert(text) => ("+", text),
                    Line::Delete(text) => ("-", text),
                    Line::Context(text) => (" ", text),
                };
                (sign, text.trim_end_matches('\n').to_owned())
            }));
        }
        Diff { title, lines }
    }
}

/// Blocks side by side, as far as the window's width allows.
#[derive(Template)]
#[template(
    source = r#"<div class="side-by-side">{% for block in self.0 %}{{ block }}{% endfor %}</div>"#,
    ext = "html"
)]
pub(crate) struct Group(pub(crate) Vec<Html>);
