//! The security metrics that are read at each scrape.

use std::collections::BTreeMap;

use ottla_core::env::Env;

use super::family::{Family, label};
use crate::{broker::Broker, security::setup::DAY_MS};

pub(super) fn write<E: Env>(broker: &Broker<E>, out: &mut String) {
    // During a rotation a trust store may have two certificates with one subject. The later one counts.
    let mut latest = BTreeMap::new();
    for (listener, tls) in broker.security.tls() {
        for expiry in tls.expiries() {
            let labels = [
                label("listener", listener),
                label("store", expiry.store),
                label("subject", &expiry.subject),
            ]
            .join(",");
            let known = latest.entry(labels).or_insert(expiry.not_after.0);
            *known = expiry.not_after.0.max(*known);
        }
    }
    let mut days = Family::gauge("ottla_tls_certificate_expiry_days", "Days until a certificate expires");
    for (labels, end_ms) in latest {
        days.add(&labels, format_args!("{:.3}", (end_ms - broker.env.wall().0) as f64 / DAY_MS as f64));
    }
    days.write(out);
    Family::gauge("ottla_connections_unauthenticated", "Connections that are still authenticating")
        .with("", broker.unauthenticated.count())
        .write(out);
    Family::gauge("ottla_acls", "ACLs in the cluster")
        .with("", broker.quorum.image().access().acls().count())
        .write(out);
}
