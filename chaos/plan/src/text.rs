//! The representation of other crates' types in a plan's text.

use ottla_core::record::Codec;
use ottla_sim::Crash;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(remote = "Codec")]
pub(super) enum CodecText {
    // `None` is a keyword in RON.
    #[serde(rename = "Uncompressed")]
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Crash")]
pub(super) enum CrashText {
    Process,
    Power,
}

#[cfg(test)]
mod tests {
    use crate::Plan;

    #[test]
    fn a_printed_plan_parses_to_the_same_plan() {
        for seed in 0..300 {
            let plan = Plan::from_seed(seed);
            assert_eq!(Plan::parse(&plan.to_string()), Ok(plan));
        }
    }

    #[test]
    fn a_mistake_is_named() {
        let text = Plan::cluster(1).to_string();
        let error_after =
            |from: &str, to: &str| Plan::parse(&text.replacen(from, to, 1)).expect_err("it is wrong");
        assert!(error_after("seconds:", "second:").contains("second"));
        assert!(error_after("min_in_sync: 2", "min_in_sync: 4").contains("min_in_sync is 4"));
        assert!(
            error_after("events: [", "events: [(at_ms: 1, fault: Reset(node: 77)),").contains("node: 77")
        );
    }
}
