//! Codes that depend on who asked: what each group API answers while its coordinator cannot, and what a version answers
//! that is older than a code. Both as in Kafka 4.3 (`GroupCoordinatorService`, `ReplicaManager`, `KafkaApis`).

use ottla_core::errors::ErrorCode::{
    self, CoordinatorLoadInProgress, CoordinatorNotAvailable, KafkaStorageError, LeaderNotAvailable,
    ListenerNotFound, NotCoordinator, NotLeaderOrFollower, OffsetNotAvailable,
};
use ottla_net::messages::ApiKey;

use crate::coordinators::shard::ShardError;

/// The codes for clients where the coordinator's log is read, is elsewhere, cannot be appended to, is not committed in time.
type Row = (ApiKey, [ErrorCode; 4]);

/// The codes of most APIs.
const USUAL: [ErrorCode; 4] =
    [CoordinatorLoadInProgress, NotCoordinator, CoordinatorNotAvailable, CoordinatorNotAvailable];

/// The group APIs.
const COORDINATORS: &[Row] = &[
    (ApiKey::JoinGroup, USUAL),
    (ApiKey::SyncGroup, USUAL),
    // Some clients end their session at any other code (sarama), though nothing is wrong with it.
    (ApiKey::Heartbeat, [ErrorCode::None, NotCoordinator, CoordinatorNotAvailable, CoordinatorNotAvailable]),
    (ApiKey::LeaveGroup, USUAL),
    (ApiKey::ConsumerGroupHeartbeat, USUAL),
    (ApiKey::OffsetCommit, USUAL),
    // Java's consumers before 3.9 throw at COORDINATOR_NOT_AVAILABLE here.
    (ApiKey::OffsetFetch, [CoordinatorLoadInProgress, NotCoordinator, NotCoordinator, NotCoordinator]),
    (ApiKey::OffsetDelete, USUAL),
    (ApiKey::DescribeGroups, USUAL),
    (ApiKey::ConsumerGroupDescribe, USUAL),
    (ApiKey::StreamsGroupHeartbeat, USUAL),
    (ApiKey::StreamsGroupDescribe, USUAL),
    // The groups of a partition that has moved meanwhile are listed by the broker that has it now.
    (
        ApiKey::ListGroups,
        [CoordinatorLoadInProgress, ErrorCode::None, CoordinatorNotAvailable, CoordinatorNotAvailable],
    ),
    (ApiKey::DeleteGroups, USUAL),
    (ApiKey::ShareGroupHeartbeat, USUAL),
    (ApiKey::ShareGroupDescribe, USUAL),
    (ApiKey::DescribeShareGroupOffsets, USUAL),
    (ApiKey::AlterShareGroupOffsets, USUAL),
    (ApiKey::DeleteShareGroupOffsets, USUAL),
];

/// Returns the code for a client that asked `api`, if its coordinator does not answer.
pub(super) fn of_coordinator(api: ApiKey, why: ShardError) -> ErrorCode {
    let row = COORDINATORS.iter().find(|row| row.0 == api);
    let [loading, moved, too_few_in_sync, late] = row.map_or(USUAL, |row| row.1);
    match why {
        ShardError::Loading => loading,
        ShardError::NotCoordinator => moved,
        ShardError::TooFewInSync => too_few_in_sync,
        ShardError::CommitTimeout => late,
        // The transaction has ended since its coordinator was asked. The client asks again, and hears how.
        ShardError::Refused(ErrorCode::InvalidTxnState) => loading,
        ShardError::Refused(code) => code,
    }
}

/// The code, or the one that stands for it in a version whose clients do not know it: they would not try again.
pub(super) fn known_to(api: ApiKey, version: i16, code: ErrorCode) -> ErrorCode {
    match (api, code) {
        (ApiKey::ListOffsets, OffsetNotAvailable) if version < 5 => LeaderNotAvailable,
        (ApiKey::Fetch, KafkaStorageError) if version < 6 => NotLeaderOrFollower,
        (ApiKey::Metadata, ListenerNotFound) if version < 6 => LeaderNotAvailable,
        _ => code,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::handlers::apis::APIS;

    #[test]
    fn clients_of_groups_are_told_what_they_know() {
        let whys = [
            ShardError::Loading,
            ShardError::NotCoordinator,
            ShardError::TooFewInSync,
            ShardError::CommitTimeout,
        ];
        let told = |api| whys.map(|why| of_coordinator(api, why).code());
        assert_eq!(told(ApiKey::Heartbeat), [0, 16, 15, 15]);
        assert_eq!(told(ApiKey::OffsetFetch), [14, 16, 16, 16]);
        assert_eq!(told(ApiKey::ListGroups), [14, 0, 15, 15]);
        for api in [
            ApiKey::JoinGroup,
            ApiKey::SyncGroup,
            ApiKey::LeaveGroup,
            ApiKey::ConsumerGroupHeartbeat,
            ApiKey::OffsetCommit,
            ApiKey::OffsetDelete,
            ApiKey::DescribeGroups,
            ApiKey::ConsumerGroupDescribe,
            ApiKey::DeleteGroups,
        ] {
            assert_eq!(told(api), [14, 16, 15, 15], "{api:?}");
        }
        // A group API that is served some day needs a row.
        let is_of_groups = |api: &ApiKey| {
            let name = format!("{api:?}");
            // The share coordinator's APIs are between brokers, and have their codes in `share_state`.
            name.contains("Group") && !name.contains("GroupState")
                || matches!(
                    api,
                    ApiKey::OffsetCommit | ApiKey::OffsetFetch | ApiKey::OffsetDelete | ApiKey::Heartbeat
                )
        };
        let served = APIS.iter().map(|api| api.key).filter(is_of_groups);
        assert!(served.clone().all(|api| COORDINATORS.iter().any(|row| row.0 == api)));
        assert_eq!(served.count(), COORDINATORS.len());
    }

    #[test]
    fn an_old_version_is_told_a_code_that_it_knows() {
        let told = |api, code: ErrorCode, versions: [i16; 2]| versions.map(|v| known_to(api, v, code).code());
        assert_eq!(told(ApiKey::ListOffsets, OffsetNotAvailable, [4, 5]), [5, 78]);
        assert_eq!(told(ApiKey::Fetch, KafkaStorageError, [5, 6]), [6, 56]);
        assert_eq!(told(ApiKey::Metadata, ListenerNotFound, [5, 6]), [5, 72]);
        assert_eq!(told(ApiKey::ListOffsets, KafkaStorageError, [1, 5]), [56, 56]);
    }
}
