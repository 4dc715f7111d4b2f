//! Tables, their cells, and paging.

use askama::Template;

use super::{Action, Prose, Tone};
use crate::{
    format::{self, UNKNOWN},
    params::Params,
};

pub(crate) const PAGE_ROWS: usize = 50;

/// A broker's id in a list of replicas.
#[derive(Clone)]
pub(crate) struct Chip {
    pub(crate) text: String,
    pub(crate) class: &'static str,
    /// What its look means.
    pub(crate) meaning: &'static str,
}

#[derive(Clone, Template)]
#[template(path = "cell.html")]
pub(crate) enum Cell {
    Text(String),
    Number(String),
    Code(String),
    /// The text and the URL.
    Link(String, String),
    Badge(Tone, String),
    /// A share from 0 to 1, and the same in words.
    Meter(f64, String),
    Chips(Vec<Chip>),
    /// A cell with an explanation below it.
    Explained(Box<Cell>, Prose),
    Actions(Vec<Action>),
}

impl Cell {
    pub(crate) fn count<N: TryInto<i64>>(number: Option<N>) -> Cell {
        Cell::Number(number.map_or(UNKNOWN.into(), format::count))
    }

    pub(crate) fn bytes(size: Option<u64>) -> Cell {
        Cell::Number(size.map_or(UNKNOWN.into(), format::bytes))
    }

    pub(crate) fn rate(per_second: Option<f64>) -> Cell {
        Cell::Number(per_second.map_or(UNKNOWN.into(), format::short))
    }

    pub(crate) fn link(text: impl Into<String>, href: String) -> Cell {
        Cell::Link(text.into(), href)
    }

    pub(crate) fn badge(tone: Tone, text: impl Into<String>) -> Cell {
        Cell::Badge(tone, text.into())
    }

    pub(crate) fn actions(actions: impl IntoIterator<Item = Option<Action>>) -> Cell {
        Cell::Actions(actions.into_iter().flatten().collect())
    }

    pub(crate) fn explained(self, text: &str) -> Cell {
        if text.is_empty() { self } else { Cell::Explained(self.into(), Prose::new(text)) }
    }

    fn class(&self) -> &'static str {
        match self {
            Cell::Number(_) => "number",
            Cell::Actions(_) => "actions",
            Cell::Explained(cell, _) => cell.class(),
            Cell::Text(_)
            | Cell::Code(_)
            | Cell::Link(..)
            | Cell::Badge(..)
            | Cell::Meter(..)
            | Cell::Chips(_) => "text",
        }
    }
}

impl From<String> for Cell {
    fn from(text: String) -> Cell {
        Cell::Text(if text.is_empty() { UNKNOWN.into() } else { text })
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Cell {
        text.to_owned().into()
    }
}

/// The place of one page in a long list.
#[derive(Default)]
pub(crate) struct Pager {
    range: String,
    links: Vec<Action>,
}

impl Pager {
    /// Returns the items of the page that the parameter `page` selects.
    pub(crate) fn cut<'a, T>(all: &'a [T], params: &Params) -> (&'a [T], Pager) {
        let last = all.len().div_ceil(PAGE_ROWS).max(1);
        let page = params.get("page").parse().unwrap_or(1).clamp(1, last);
        let (start, end) = ((page - 1) * PAGE_ROWS, all.len().min(page * PAGE_ROWS));
        let others = [
            ("First", 1, 2 < page),
            ("Previous", page - 1, 1 < page),
            ("Next", page + 1, page < last),
            ("Last", last, page + 1 < last),
        ];
        let link = |(label, page, _): (&str, usize, bool)| {
            Action::link(label, params.link(&[("page", &page.to_string())]))
        };
        let [from, to, total] = [start + 1, end, all.len()].map(format::count);
        let links = others.into_iter().filter(|(.., exists)| *exists).map(link).collect();
        (&all[start..end], Pager { range: format!("{from}–{to} of {total}"), links })
    }
}

struct Column {
    name: &'static str,
    /// The URL that sorts by it, and the order if it is in force.
    sort: Option<(String, Option<&'static str>)>,
}

#[derive(Template)]
#[template(path = "table.html")]
pub(crate) struct Table {
    title: String,
    columns: Vec<Column>,
    rows: Vec<Vec<Cell>>,
    empty: Prose,
    about: String,
    pager: Pager,
}

impl Table {
    pub(crate) fn new(
        title: impl Into<String>,
        columns: &[&'static str],
        rows: impl IntoIterator<Item = Vec<Cell>>,
    ) -> Table {
        let mut rows: Vec<Vec<Cell>> = rows.into_iter().collect();
        let mut columns: Vec<Column> = columns.iter().map(|name| Column { name, sort: None }).collect();
        // A read-only console has no actions.
        if rows.iter().all(|row| matches!(row.last(), Some(Cell::Actions(actions)) if actions.is_empty())) {
            columns.pop();
            rows.iter_mut().for_each(|row| drop(row.pop()));
        }
        Table {
            title: title.into(),
            columns,
            rows,
            empty: Prose::new("None."),
            about: String::new(),
            pager: Pager::default(),
        }
    }

    /// A table with one page of `all`.
    pub(crate) fn paged<T>(
        title: impl Into<String>,
        columns: &[&'static str],
        (all, params): (&[T], &Params),
        row: impl FnMut(&T) -> Vec<Cell>,
    ) -> Table {
        let (page, pager) = Pager::cut(all, params);
        Table::new(title, columns, page.iter().map(row)).pager(pager)
    }

    pub(crate) fn pager(self, pager: Pager) -> Table {
        Table { pager, ..self }
    }

    /// What stands in place of the table if it has no rows.
    pub(crate) fn or(self, empty: &str) -> Table {
        Table { empty: Prose::new(empty), ..self }
    }

    pub(crate) fn about(self, about: impl Into<String>) -> Table {
        Table { about: about.into(), ..self }
    }

    /// Links these columns to the parameter `sort`. The first is the default and ascends; the others are figures, and descend.
    pub(crate) fn sortable(mut self, params: &Params, keys: &[(&str, &str)]) -> Table {
        for (at, (name, key)) in keys.iter().enumerate() {
            let order =
                (params.get("sort") == *key).then_some(if at == 0 { "ascending" } else { "descending" });
            if let Some(column) = self.columns.iter_mut().find(|column| column.name == *name) {
                column.sort = Some((params.link(&[("sort", key), ("page", "")]), order));
            }
        }
        self
    }

    fn class_of(&self, column: &usize) -> &'static str {
        self.rows.first().and_then(|row| row.get(*column)).map_or("text", Cell::class)
    }
}
