//! `workloads count|windowed|join BOOTSTRAP APPLICATION_ID` runs a topology that `.ci/streams-benchmark` measures.

mod common;

use std::{process::ExitCode, time::Duration};

use ottla_streams::{Builder, Config, JoinWindow, Windows};

const SECOND: Duration = Duration::from_secs(1);

fn main() -> ExitCode {
    let [kind, bootstrap, id] = &std::env::args().skip(1).collect::<Vec<_>>()[..] else {
        return common::fail("usage: workloads count|windowed|join BOOTSTRAP APPLICATION_ID");
    };
    let (builder, out) = (Builder::new(), &format!("{id}-out"));
    let input = |name: &str| builder.stream::<String, String>(&format!("{id}-{name}"));
    match kind.as_str() {
        "count" => input("in").count("counts").to(out),
        "windowed" => {
            let counts =
                input("in").windowed(Windows::tumbling(10 * SECOND).grace(5 * SECOND)).count("counts");
            counts.updates().key_by(|window, _| window.key.clone()).to(out);
        }
        "join" => {
            let window = JoinWindow::within(SECOND).grace(SECOND);
            input("left")
                .join(&input("right"), "pairs", window, |left, right| format!("{left},{right}"))
                .to(out);
        }
        _ => return common::fail("the workload is count, windowed or join"),
    }
    common::serve(builder.build(), bootstrap, Config::new(id))
}
