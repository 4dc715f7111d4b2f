//! A whole page, and the frame around it.

use askama::Template;
use ottla_http::{Response, StatusCode};

use super::{Action, Html, Notice, Tone};
use crate::{assets, failure::Failure};

/// An entry of the navigation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Section {
    #[default]
    None,
    Overview,
    Topics,
    Groups,
    Cluster,
    Schemas,
    Connectors,
    Copies,
    Access,
}

/// Each section's label, URL and icon. An icon is a path in a square of 24 units.
const NAVIGATION: [(Section, &str, &str, &str); 8] = [
    (Section::Overview, "Overview", "./", "M3 12h4l3-8 4 16 3-8h4"),
    (Section::Topics, "Topics", "topics", "M4 6h16M4 12h16M4 18h10"),
    (
        Section::Groups,
        "Groups",
        "groups",
        "M9 11a3 3 0 1 0 0-6 3 3 0 0 0 0 6M3 20a6 6 0 0 1 12 0M16 5a3 3 0 0 1 0 6M18 15a6 6 0 0 1 3 5",
    ),
    (Section::Cluster, "Cluster", "brokers", "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01"),
    (Section::Schemas, "Schemas", "schemas", "M9 4C5 4 8 12 4 12c4 0 1 8 5 8M15 4c4 0 1 8 5 8-4 0-1 8-5 8"),
    (Section::Connectors, "Connectors", "connectors", "M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4"),
    (Section::Copies, "Mirrors and links", "mirrors", "M4 8h15l-4-4M20 16H5l4 4"),
    (Section::Access, "Access", "users", "M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3"),
];

#[derive(Default)]
pub(crate) struct Page {
    title: String,
    section: Section,
    status: StatusCode,
    /// The label and URL of the page above this one.
    parent: Option<(String, String)>,
    badge: Option<(Tone, String)>,
    actions: Vec<Action>,
    /// Each tab's label and URL, and whether it is this page.
    tabs: Vec<(&'static str, String, bool)>,
    blocks: Vec<Html>,
    is_live: bool,
}

/// What surrounds every page of a visit.
#[derive(Default)]
pub(crate) struct Frame {
    pub(crate) user: Option<String>,
    pub(crate) is_read_only: bool,
    pub(crate) has_navigation: bool,
    /// The result of the change that has led here.
    pub(crate) notice: Option<Notice>,
}

#[derive(Template)]
#[template(path = "page.html")]
struct Document<'a> {
    page: &'a Page,
    frame: &'a Frame,
    navigation: &'a [(Section, &'static str, &'static str, &'static str)],
    version: u32,
}

impl Document<'_> {
    fn is_current(&self, section: &Section) -> bool {
        *section == self.page.section
    }
}

#[derive(Template)]
#[template(path = "live.html")]
struct Live {
    blocks: Vec<Html>,
}

impl Page {
    pub(crate) fn new(section: Section, title: impl Into<String>) -> Page {
        Page { title: title.into(), section, ..Page::default() }
    }

    pub(crate) fn of_failure(section: Section, failure: &Failure) -> Page {
        let title =
            NAVIGATION.iter().find(|(other, ..)| *other == section).map_or("Console", |entry| entry.1);
        Page::new(section, title).failed(failure)
    }

    /// Adds the report of a failure. A feature that the cluster does not have is no error.
    pub(crate) fn failed(self, failure: &Failure) -> Page {
        let status =
            if failure.status == StatusCode::NOT_IMPLEMENTED { StatusCode::OK } else { failure.status };
        Page { status, ..self }.with(Notice::of_failure(failure))
    }

    pub(crate) fn under(self, label: &str, href: impl Into<String>) -> Page {
        Page { parent: Some((label.into(), href.into())), ..self }
    }

    pub(crate) fn badge(self, tone: Tone, text: &str) -> Page {
        Page { badge: Some((tone, text.into())), ..self }
    }

    pub(crate) fn actions(mut self, actions: impl IntoIterator<Item = Option<Action>>) -> Page {
        self.actions.extend(actions.into_iter().flatten());
        self
    }

    pub(crate) fn tabs(self, current: &str, tabs: impl IntoIterator<Item = (&'static str, String)>) -> Page {
        Page { tabs: tabs.into_iter().map(|(label, href)| (label, href, label == current)).collect(), ..self }
    }

    pub(crate) fn with(mut self, block: impl Into<Html>) -> Page {
        self.blocks.push(block.into());
        self
    }

    pub(crate) fn with_all<B: Into<Html>>(self, blocks: impl IntoIterator<Item = B>) -> Page {
        blocks.into_iter().fold(self, Page::with)
    }

    /// Adds blocks that the browser refreshes every two seconds.
    pub(crate) fn live(self, blocks: Vec<Html>) -> Page {
        Page { is_live: true, ..self }.with(Live { blocks })
    }

    pub(crate) fn respond(&self, frame: &Frame) -> Response {
        Html::from(Document { page: self, frame, navigation: &NAVIGATION, version: *assets::VERSION })
            .respond(self.status)
    }
}
