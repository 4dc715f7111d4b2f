//! Closed loops of transactions, offset commits and small writes, on three nodes with each product's default flushing.

use std::{path::Path, thread};

use crate::{
    Options,
    client::Client,
    deployment::{Deployment, Flushing, Product},
    latency::column,
    machine::Cores,
    partitions::SETTLE,
    report::Report,
};

const PARTITIONS: i32 = 100;
const SECONDS: usize = 10;
/// Each kind of work with its description, and its numbers of clients.
const LOOPS: [(&str, &str, [usize; 2]); 3] = [
    ("transactions", "transactions of two records", [1, 32]),
    ("commits", "commits of ten offsets", [1, 32]),
    ("writes", "writes of 100 bytes", [1, 300]),
];

pub(crate) fn load(
    options: &Options,
    client: &Client,
    products: &[Product],
    tool: &Path,
    report: &mut Report,
) {
    let loops = || LOOPS.into_iter().flat_map(|(work, name, counts)| counts.map(|count| (work, name, count)));
    // One product runs at a time, because an idle JVM is not free.
    let measure = |product| {
        let deployment = Deployment::start_with_defaults(product, 3, tool);
        deployment.create_topic(PARTITIONS, Flushing::Default);
        thread::sleep(SETTLE);
        let warm_up = if deployment.is_kafka() { options.warm_up.max(2) } else { 2 };
        let run = |(work, _, clients)| {
            let arguments = format!(
                "-work {work} -clients {clients} -partitions {PARTITIONS} -warm-up {warm_up} -seconds {SECONDS}"
            );
            let mut run = client.start(&deployment, &arguments);
            let (cores, cpu) = (Cores::now(), deployment.total_cpu());
            run.wait_for_end();
            let (idle, cpu) = (cores.idle_since(), deployment.total_cpu() - cpu);
            let [count, p50] = run.figures();
            [p50, cpu / count * 1e6, count / SECONDS as f64, idle]
        };
        Vec::from_iter(loops().map(run))
    };
    let all: Vec<_> = products.iter().map(measure).collect();
    for (at, (_, name, clients)) in loops().enumerate() {
        let (name, results) =
            (format!("{name}, {clients} clients"), Vec::from_iter(all.iter().map(|of| vec![of[at]])));
        report.row_without_ratio(&format!("{name}: a second"), all.iter().map(|of| of[at][2]));
        report.row(&format!("{name}: the brokers' CPU µs for each"), column(&results, 1), Vec::new());
        report.rows_with_idle(&name, [("p50 in ms", column(&results, 0))].into_iter(), column(&results, 3));
    }
}
