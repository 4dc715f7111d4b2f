//! The components of pages. Each has a template, which escapes all text; only rendered components are [`Html`].

mod blocks;
mod chart;
mod form;
mod page;
mod table;

use std::fmt;

use askama::Template;
use ottla_http::{Response, StatusCode, response};

pub(crate) use self::{
    blocks::{Code, Diff, Facts, Group, Notice, Prose},
    chart::{Chart, Points},
    form::{Field, Form},
    page::{Frame, Page, Section},
    table::{Cell, Chip, PAGE_ROWS, Pager, Table},
};
use crate::format;

/// The output of a template.
#[derive(Clone, Default)]
pub(crate) struct Html(String);

impl<T: Template> From<T> for Html {
    fn from(template: T) -> Html {
        // Only a `Display` that fails can make a template fail, and there is none.
        Html(template.render().unwrap_or_default())
    }
}

impl fmt::Display for Html {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl askama::filters::HtmlSafe for Html {}

impl Html {
    /// All HTML leaves through here, so that no control character reaches a browser.
    pub(crate) fn respond(&self, status: StatusCode) -> Response {
        response(status, "text/html; charset=utf-8", format::visible(&self.0).into_owned())
    }
}

/// What a route returns.
pub(crate) enum Reply {
    Page(Box<Page>),
    Redirect(String),
    Other(Response),
}

impl From<Page> for Reply {
    fn from(page: Page) -> Reply {
        Reply::Page(page.into())
    }
}

/// The colour of a state. Its text always says the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tone {
    #[default]
    Plain,
    Good,
    Warning,
    Bad,
}

impl fmt::Display for Tone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Tone::Plain => "plain",
            Tone::Good => "good",
            Tone::Warning => "warning",
            Tone::Bad => "bad",
        })
    }
}

/// A link that looks like a button.
#[derive(Clone)]
pub(crate) struct Action {
    pub(crate) label: String,
    pub(crate) href: String,
    /// What it acts on, for screen readers, which list links without their rows.
    pub(crate) about: String,
    pub(crate) is_destructive: bool,
}

impl Action {
    pub(crate) fn link(label: &str, href: String) -> Action {
        Action { label: label.into(), href, about: String::new(), is_destructive: false }
    }
}
