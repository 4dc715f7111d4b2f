//! Joins each flight with the weather at its airport, and counts each day's departures in the rain.

use std::time::Duration;

use ottla_streams::{Builder, JoinWindow, Result, Topology, Windows};

const DAY: Duration = Duration::from_secs(86_400);

/// Picks columns of a CSV row without quotes.
fn columns<const N: usize>(row: &str, wanted: [usize; N]) -> Result<[String; N], String> {
    let cells: Vec<&str> = row.split(',').collect();
    match wanted.iter().all(|at| *at < cells.len()) {
        true => Ok(wanted.map(|at| cells[at].to_owned())),
        false => Err(format!("the row has only {} columns", cells.len())),
    }
}

pub(crate) fn topology() -> Result<Topology> {
    let builder = Builder::new();
    let flights = builder.stream::<String, String>("flights").try_map_values(|_, row| {
        columns(row, [9, 10, 13, 5])
            .map(|[carrier, number, to, delay]| format!("{carrier}{number},{to},{delay}"))
    });
    let weather = builder
        .stream::<String, String>("weather")
        .try_map_values(|_, row| columns(row, [11, 13]).map(|[rain, visibility]| (rain, visibility)));

    // The weather is recorded on the hour, so one record is at most 59 minutes older than the flight.
    let last_hour = JoinWindow::new(Duration::from_secs(59 * 60), Duration::ZERO).grace(DAY);
    let joined = flights.left_join(&weather, "with-weather", last_hour, |flight, weather| {
        let (rain, visibility) = weather.map_or(("NA", "NA"), |(rain, visibility)| (rain, visibility));
        (format!("{flight},{rain},{visibility}"), rain.parse().unwrap_or(0.0))
    });
    joined.map_values(|_, (row, _)| row.clone()).to("flights-weather");

    joined
        .filter(|_, (_, rain)| 0.0f64 < *rain)
        .windowed(Windows::tumbling(DAY).grace(2 * DAY).final_results())
        .count("rainy")
        .updates()
        .map(|day, count| (format!("{}@{}", day.key, day.start), count.to_string()))
        .to("rainy-departures");
    builder.build()
}
