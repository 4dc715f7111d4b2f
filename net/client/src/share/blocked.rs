//! Retries or skips the failed records that block their keys in an ordered queue.

use ottla_base::env::Env;
use ottla_net::messages::{
    ApiKey,
    generated::{
        share_acknowledge::{
            ShareAcknowledgeRequest, ShareAcknowledgeResponse,
            request::{AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch},
        },
        share_fetch::{ShareFetchRequest, ShareFetchResponse},
    },
};

use crate::{Client, ClientError, Str, check};

/// What becomes of a blocked record. The numbers are Ottla's own acknowledge types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// It gets one more delivery, and blocks its key again if that fails.
    Retry = 102,
    /// It gets a dead letter, and its key continues.
    Skip = 103,
}

impl<E: Env> Client<E> {
    /// Retries or skips all of these blocked records of a partition, or none. The `offsets` must ascend.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, share::Resolution};
    /// # async fn retry(client: &Client) -> Result<(), ClientError> {
    /// client.resolve_blocked("billing", "payments", 0, &[17], Resolution::Retry).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// `INVALID_RECORD_STATE` if a record is not blocked. After other errors, the change may have been made.
    pub async fn resolve_blocked(
        &self,
        group: &str,
        topic: &str,
        partition: i32,
        offsets: &[i64],
        resolution: Resolution,
    ) -> Result<(), ClientError> {
        let (leader, info) = self.leader(topic, partition).await?;
        let group_id = Some(Str::from(group));
        let member_id = Some(Str::from(format!("operator-{:016x}", self.env().random_u64())));
        // Acknowledgements need a share session. This one fetches nothing, and they close it.
        let open = ShareFetchRequest {
            group_id: group_id.clone(),
            member_id: member_id.clone(),
            ..Default::default()
        };
        let opened: ShareFetchResponse = leader.call(ApiKey::ShareFetch, &open).await?;
        check(opened.error_code, opened.error_message.as_ref())?;
        let batch = |offset: &i64| AcknowledgementBatch {
            first_offset: *offset,
            last_offset: *offset,
            acknowledge_types: vec![resolution as i8],
        };
        let acknowledgement_batches = offsets.iter().map(batch).collect();
        let partitions = vec![AcknowledgePartition { partition_index: partition, acknowledgement_batches }];
        let topics = vec![AcknowledgeTopic { topic_id: info.id, partitions }];
        let request = ShareAcknowledgeRequest {
            group_id,
            member_id,
            share_session_epoch: -1,
            is_renew_ack: false,
            topics,
        };
        let response: ShareAcknowledgeResponse = leader.call(ApiKey::ShareAcknowledge, &request).await?;
        check(response.error_code, response.error_message.as_ref())?;
        let result = response
            .responses
            .first()
            .and_then(|topic| topic.partitions.first())
            .ok_or(ClientError::Decode)?;
        self.doubt(topic, check(result.error_code, result.error_message.as_ref()))
    }
}
