//! `/metrics` and `/healthz` of an instance.

use std::sync::atomic::AtomicU64;

use ottla_base::env::Env;
use ottla_http::{Parts, Peer, Request, Response, StatusCode, server::Service, text};
use prometheus_client::{
    encoding::text::encode,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};

use crate::Mirror;

type Labels = [(&'static str, String); 2];

impl<E: Env> Mirror<E> {
    fn metrics(&self) -> String {
        let gauges: [Family<Labels, Gauge<f64, AtomicU64>>; 4] = Default::default();
        let counters: [Family<Labels, Counter>; 2] = Default::default();
        for (flow, status) in self.flows.iter().zip(self.own_status()) {
            let labels = [
                ("source", flow.config().source.alias.clone()),
                ("target", flow.config().target.alias.clone()),
            ];
            let lanes = Vec::from_iter(flow.lanes.lock().values().map(|lane| lane.is_lag_exact));
            // An instance without lanes is either a spare one, or cannot join the others.
            let is_lag_exact =
                if lanes.is_empty() { status.problems.is_empty() } else { !lanes.contains(&false) };
            let values = [
                status.partitions as f64,
                status.lag().map_or(f64::NAN, |lag| lag as f64),
                if is_lag_exact { status.lag_seconds } else { f64::NAN },
                status.problems.len() as f64,
            ];
            gauges.iter().zip(values).for_each(|(gauge, value)| _ = gauge.get_or_create(&labels).set(value));
            let totals = <[u64; 2]>::from(*flow.copied.lock());
            counters
                .iter()
                .zip(totals)
                .for_each(|(counter, total)| _ = counter.get_or_create(&labels).inc_by(total));
        }
        let (mut registry, [partitions, records, seconds, problems], [copied, bytes]) =
            (Registry::with_prefix("ottla_mirror"), gauges, counters);
        registry.register("partitions", "Partitions that this instance copies", partitions);
        registry.register("lag_records", "Records that the source has and the target lacks", records);
        registry.register(
            "lag_seconds",
            "Time since the slowest partition last had all records of the source, or NaN if that is not known",
            seconds,
        );
        registry.register("problems", "Problems of the flow, which /healthz lists", problems);
        registry.register("records", "Records that this instance has committed", copied);
        registry.register("bytes", "Bytes that this instance has committed", bytes);
        let mut out = String::new();
        encode(&mut out, &registry).expect("writing to memory does not fail");
        out
    }
}

impl<E: Env> Service for Mirror<E> {
    type User = ();

    async fn authenticate(&self, _: &Parts, _: &Peer) -> Result<(), Response> {
        Ok(())
    }

    async fn respond(&self, request: Request, (): ()) -> Response {
        match request.uri().path() {
            "/metrics" => ottla_http::response(
                StatusCode::OK,
                "application/openmetrics-text; version=1.0.0; charset=utf-8",
                self.metrics(),
            ),
            "/healthz" => {
                let all = self.own_status();
                let lines: String = all
                    .iter()
                    .flat_map(|status| status.problems.iter().map(|why| format!("{}: {why}\n", status.flow)))
                    .collect();
                if lines.is_empty() {
                    text(StatusCode::OK, "ok\n")
                } else {
                    text(StatusCode::SERVICE_UNAVAILABLE, lines)
                }
            }
            _ => text(StatusCode::NOT_FOUND, "the mirror serves /metrics and /healthz\n"),
        }
    }
}
