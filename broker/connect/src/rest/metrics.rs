//! `/metrics`: the tasks of this worker.

use ottla_base::env::Env;
use ottla_http::{Response, StatusCode};
use prometheus_client::{
    encoding::text::encode,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};

use super::Api;
use crate::store::status::{FAILED, RUNNING};

type Labels = [(&'static str, String); 2];

impl<E: Env> Api<E> {
    pub(super) fn metrics(&self) -> Response {
        let gauges: [Family<Labels, Gauge>; 3] = Default::default();
        let counters: [Family<Labels, Counter>; 3] = Default::default();
        for ((name, task), report) in self.worker.reports.lock().iter() {
            let Some(task) = task else { continue };
            // The encoder does not escape the values of labels.
            let labels = [("connector", name.replace(['"', '\\', '\n'], "_")), ("task", task.to_string())];
            let ((state, trace), totals) = (report.status(), report.counters());
            for (gauge, value) in
                gauges.iter().zip([state == RUNNING, state == FAILED, state != FAILED && trace.is_some()])
            {
                gauge.get_or_create(&labels).set(value.into());
            }
            for (counter, total) in counters.iter().zip([totals.records, totals.skipped, totals.failures]) {
                counter.get_or_create(&labels).inc_by(total);
            }
        }
        let (mut registry, [running, failed, warning], [records, skipped, failures]) =
            (Registry::with_prefix("ottla_connect"), gauges, counters);
        let problems = Gauge::<i64>::default();
        problems.set(self.worker.problems.lock().len() as i64);
        registry.register("worker_problems", "Problems of the worker, which /health lists", problems);
        registry.register("task_running", "1 if the task is running", running);
        registry.register("task_failed", "1 if the task has failed and has not recovered yet", failed);
        registry.register("task_warning", "1 if the task's status has a warning", warning);
        registry.register("task_records", "Records that the task has committed or stored", records);
        registry.register(
            "task_skipped_records",
            "Bad records that were skipped or became dead letters",
            skipped,
        );
        registry.register("task_failures", "Attempts of the task that have failed", failures);
        let mut out = String::new();
        encode(&mut out, &registry).expect("writing to memory does not fail");
        ottla_http::response(
            StatusCode::OK,
            "application/openmetrics-text; version=1.0.0; charset=utf-8",
            out,
        )
    }
}
