//! Prometheus' text format, for metrics that are read at each scrape.

use std::fmt::{Display, Write as _};

/// The samples of one metric.
pub(super) struct Family {
    name: &'static str,
    kind: &'static str,
    help: &'static str,
    samples: String,
}

impl Family {
    pub(super) fn gauge(name: &'static str, help: &'static str) -> Family {
        // Prometheus reserves these endings for histograms, but existing dashboards query such names.
        let kind = if name.ends_with("_sum") || name.ends_with("_count") { "untyped" } else { "gauge" };
        Family { name, kind, help, samples: String::new() }
    }

    pub(super) fn counter(name: &'static str, help: &'static str) -> Family {
        Family { name, kind: "counter", help, samples: String::new() }
    }

    /// `labels` as [`label`] has made them, with commas between.
    pub(super) fn add(&mut self, labels: &str, value: impl Display) {
        let braces = if labels.is_empty() { ["", ""] } else { ["{", "}"] };
        let written = writeln!(self.samples, "{}{}{labels}{} {value}", self.name, braces[0], braces[1]);
        written.expect("writing to memory does not fail");
    }

    pub(super) fn with(mut self, labels: &str, value: impl Display) -> Family {
        self.add(labels, value);
        self
    }

    pub(super) fn write(&self, out: &mut String) {
        if !self.samples.is_empty() {
            let Family { name, kind, help, samples } = self;
            write!(out, "# HELP {name} {help}.\n# TYPE {name} {kind}\n{samples}")
                .expect("writing to memory does not fail");
        }
    }
}

/// A label with its value, which may hold anything.
pub(super) fn label(name: &str, value: &str) -> String {
    let value = crate::common::metrics::escaped(value);
    format!("{name}=\"{value}\"")
}
