//! Line charts over time, as SVG.

use std::{collections::VecDeque, fmt::Write as _};

use askama::Template;

use crate::format::{UNKNOWN, clock};

/// Values by their time in milliseconds since 1970, oldest first.
pub(crate) type Points = VecDeque<(i64, f64)>;

const WIDTH: f64 = 600.0;
const HEIGHT: f64 = 100.0;
/// A young chart grows from the left of this span.
const SPAN_MIN_MS: i64 = 30_000;
/// Samples that are further apart are not joined: the console was closed, or the cluster did not respond.
const GAP_MS: i64 = 30_000;

struct Line {
    name: String,
    now: String,
    stroke: String,
    area: String,
}

#[derive(Template)]
#[template(path = "chart.html")]
pub(crate) struct Chart {
    title: &'static str,
    lines: Vec<Line>,
    /// The labels of the top, the middle and the bottom.
    scale: [String; 3],
    times: [String; 2],
    is_empty: bool,
}

/// The least of 2, 4, 6, 8 and 10 times a power of ten that is not below `value`, in units of the largest power of `base` in it.
fn ceiling(value: f64, base: f64) -> f64 {
    let unit = base.powf(value.max(1.0).log(base).floor());
    let power = 10_f64.powf((value.max(1.0) / unit).log10().floor());
    (value.max(1.0) / unit / power / 2.0).ceil() * 2.0 * power * unit
}

impl Chart {
    pub(crate) fn of_counts(title: &'static str, series: &[(String, &Points)], now_ms: i64) -> Chart {
        Chart::new(title, series, now_ms, 1_000.0, crate::format::short)
    }

    pub(crate) fn of_bytes(title: &'static str, series: &[(String, &Points)], now_ms: i64) -> Chart {
        Chart::new(title, series, now_ms, 1_024.0, |value| crate::format::bytes(value as u64))
    }

    /// `now_ms` is the time of the latest sample. A series that lacks it has no present value.
    fn new(
        title: &'static str,
        series: &[(String, &Points)],
        now_ms: i64,
        base: f64,
        label: fn(f64) -> String,
    ) -> Chart {
        let all = || series.iter().flat_map(|(_, points)| points.iter());
        let top = ceiling(all().map(|(_, value)| *value).fold(0.0, f64::max), base);
        let start = all().map(|(at, _)| *at).min().unwrap_or(now_ms);
        let end = now_ms.max(start + SPAN_MIN_MS);
        let place = |(at, value): &(i64, f64)| {
            ((at - start) as f64 / (end - start) as f64 * WIDTH, HEIGHT - value / top * HEIGHT)
        };
        let line = |(name, points): &(String, &Points)| {
            let (mut stroke, mut area, points) = (String::new(), String::new(), Vec::from((*points).clone()));
            for run in points.chunk_by(|a, b| b.0 - a.0 <= GAP_MS) {
                let path: Vec<String> =
                    run.iter().map(place).map(|(x, y)| format!("{x:.1} {y:.1}")).collect();
                let (path, left) = (path.join("L"), place(&run[0]).0);
                // Writing to a string cannot fail. `h0` makes a single sample a dot.
                let _ = (write!(stroke, "M{path}h0"), write!(area, "M{path}V{HEIGHT}H{left:.1}Z"));
            }
            let current = points.last().filter(|(at, _)| *at == now_ms);
            Line {
                name: name.clone(),
                now: current.map_or(UNKNOWN.into(), |(_, value)| label(*value)),
                stroke,
                area,
            }
        };
        Chart {
            title,
            lines: series.iter().map(line).collect(),
            scale: [top, top / 2.0, 0.0].map(label),
            times: [start, end].map(clock),
            is_empty: all().next().is_none(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_breaks_where_samples_are_missing() {
        let points = Points::from([(0, 0.0), (10_000, 35.0), (90_000, 20.0), (100_000, 10.0)]);
        let chart = Chart::of_counts("Lag", &[("all".into(), &points)], 100_000);
        assert_eq!(chart.scale, ["40", "20", "0"]);
        assert_eq!(chart.lines[0].stroke, "M0.0 100.0L60.0 12.5h0M540.0 50.0L600.0 75.0h0");
        assert_eq!(chart.lines[0].now, "10");
    }
}
