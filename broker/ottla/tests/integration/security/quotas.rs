//! The quota on request time, which the simulator cannot test: its clock stands still while a broker computes.

use ottla_client::{
    TokioEnv,
    messages::{
        ApiKey,
        generated::metadata::{MetadataRequest, MetadataResponse},
    },
};

use super::node::Secured;

#[test]
fn a_user_that_has_used_up_its_request_time_is_throttled_alone() {
    let secured = Secured::start(&[]);
    secured.add_user("app");
    secured.run("quota set --user app request_percentage=0.000001");
    for (user, expected_ms) in [("app", 1_000), ("admin", 0)] {
        TokioEnv::run(1, async |env| {
            let (client, mut last) = (secured.client(&env, user, &[]), 0);
            for _ in 0..3 {
                last = client
                    .call::<_, MetadataResponse>(ApiKey::Metadata, &MetadataRequest::default())
                    .await
                    .unwrap()
                    .throttle_time_ms;
            }
            assert_eq!(last, expected_ms);
        });
    }
}
