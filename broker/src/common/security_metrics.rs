//! Counters of authentications and throttling. Failures and denials are counted with the other refusals.

use std::sync::atomic::AtomicU64;

use prometheus_client::{
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::{Registry, Unit},
};

#[derive(Default)]
pub(crate) struct SecurityMetrics {
    authentications: Family<[(&'static str, String); 2], Counter>,
    pub(crate) throttled: Counter<f64, AtomicU64>,
    pub(crate) unmigrated: Gauge,
}

impl SecurityMetrics {
    pub(super) fn new(registry: &mut Registry) -> SecurityMetrics {
        let metrics = SecurityMetrics::default();
        registry.register("authentications", "Successful authentications", metrics.authentications.clone());
        registry.register_with_unit(
            "throttled",
            "Time for which quotas have delayed connections",
            Unit::Seconds,
            metrics.throttled.clone(),
        );
        registry.register(
            "connections_unmigrated",
            "Plaintext connections that ottla.security.migration has let into TLS listeners",
            metrics.unmigrated.clone(),
        );
        metrics
    }

    pub(crate) fn authenticated(&self, listener: &str, mechanism: &str) {
        self.authentications
            .get_or_create(&[("listener", listener.into()), ("mechanism", mechanism.into())])
            .inc();
    }
}
