//! What an incremental fetch may leave out.

use ottla_core::errors::ErrorCode;
use ottla_net::{
    messages::{
        ApiKey,
        generated::fetch::{
            FetchRequest, FetchResponse,
            request::{FetchPartition, FetchTopic},
        },
    },
    wire::Str,
};

use super::{
    connect_to_leader,
    nodes::{cluster, roles},
    produce,
};
use crate::simulate;

#[test]
fn the_high_watermark_is_sent_again_after_a_divergence() {
    simulate(6, 0, |world| async move {
        let client = cluster(&world, 2).await;
        let [_, leader, _] = roles(&client).await;
        let (connection, partition) = connect_to_leader(&client, leader).await;
        assert_eq!(produce(&connection, partition, 10_000).await, ErrorCode::None);
        let fetch = async |session_id, session_epoch, fetch_offset| -> FetchResponse {
            let partitions =
                vec![FetchPartition { partition, fetch_offset, last_fetched_epoch: 0, ..Default::default() }];
            let topics = vec![FetchTopic { topic: Str::from("t"), partitions, ..Default::default() }];
            let request = FetchRequest { session_id, session_epoch, topics, ..Default::default() };
            connection.call_version(ApiKey::Fetch, 12, &request).await.expect("it responds")
        };
        let diverged = fetch(0, 0, 5).await;
        assert_eq!(diverged.responses[0].partitions[0].diverging_epoch.end_offset, 1);
        let truncated = fetch(diverged.session_id, 1, 1).await;
        let sent = truncated.responses.first().map(|topic| topic.partitions[0].high_watermark);
        assert_eq!(sent, Some(1));
    });
}
