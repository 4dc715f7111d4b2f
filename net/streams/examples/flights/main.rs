//! `flights BOOTSTRAP [APPLICATION_ID]` joins the flights of New York in 2013 with the weather.
//!
//! The topics `flights` and `weather` have rows of the nycflights13 data set as CSV, in the order of time. A record's key is the
//! airport, and its timestamp the scheduled departure or the hour of the observation. `flights --diagram` prints the topology.

#[path = "../common/mod.rs"]
mod common;
mod topology;

use std::process::ExitCode;

use ottla_streams::Config;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match (&arguments.iter().map(String::as_str).collect::<Vec<_>>()[..], topology::topology()) {
        (["--diagram"], Ok(topology)) => {
            print!("{}", topology.diagram());
            ExitCode::SUCCESS
        }
        ([bootstrap], topology) => common::serve(topology, bootstrap, Config::new("flights")),
        ([bootstrap, id], topology) => common::serve(topology, bootstrap, Config::new(id)),
        _ => common::fail("usage: flights BOOTSTRAP [APPLICATION_ID]"),
    }
}
