//! `count_by_key BOOTSTRAP INPUT OUTPUT` counts the records of each key, and writes each new count as decimal text.
//!
//! Its state is in the working directory. Start it several times to share the partitions.

mod common;

use std::process::ExitCode;

use ottla_streams::{Builder, Config};

fn main() -> ExitCode {
    let [bootstrap, input, output] = &std::env::args().skip(1).collect::<Vec<_>>()[..] else {
        return common::fail("usage: count_by_key BOOTSTRAP INPUT OUTPUT");
    };
    let builder = Builder::new();
    builder
        .stream::<Option<Vec<u8>>, Option<Vec<u8>>>(input)
        .count("counts")
        .map_values(|_, count| count.to_string())
        .to(output);
    common::serve(builder.build(), bootstrap, Config::new(&format!("count-{input}")))
}
