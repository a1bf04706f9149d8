use super::*;

/// Failures for which a fetch has an entry without records and without an error.
const EMPTY_IN_FETCH: &[ErrorCode] = &[
    ErrorCode::TimedOut,
    ErrorCode::OutcomeUnknown,
    ErrorCode::Overloaded,
    ErrorCode::LogTruncated,
];

/// Failures of other requests. A new code has to be added either here or to `in_fetch`.
const NEVER_IN_FETCH: &[ErrorCode] = &[
    ErrorCode::MalformedRequest,
    ErrorCode::UnsupportedVersion,
    ErrorCode::InvalidRequest,
    ErrorCode::HandshakeRequired,
    ErrorCode::AuthenticationFailed,
    ErrorCode::TopicExists,
    ErrorCode::InvalidTopicName,
    ErrorCode::InvalidConfig,
    ErrorCode::InvalidPartitions,
    ErrorCode::InvalidReplicationFactor,
    ErrorCode::TooManyPartitions,
    ErrorCode::InvalidPlacement,
    ErrorCode::TopicProtected,
    ErrorCode::PolicyViolation,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::NotEnoughReplicasAfterAppend,
    ErrorCode::NotController,
    ErrorCode::CorruptBatch,
    ErrorCode::BatchTooLarge,
    ErrorCode::InvalidTimestamp,
    ErrorCode::UnsupportedCodec,
    ErrorCode::OutOfOrderSequence,
    ErrorCode::DuplicateSequence,
    ErrorCode::FencedProducerEpoch,
    ErrorCode::UnknownProducer,
    ErrorCode::TooManyProducers,
    ErrorCode::InvalidRecord,
    ErrorCode::CoordinatorLoading,
    ErrorCode::NotCoordinator,
    ErrorCode::UnknownMember,
    ErrorCode::FencedMemberEpoch,
    ErrorCode::StaleMemberEpoch,
    ErrorCode::UnknownGroup,
    ErrorCode::GroupNotEmpty,
    ErrorCode::InvalidGroup,
    ErrorCode::GroupFull,
    ErrorCode::TooManyGroups,
    ErrorCode::OffsetMetadataTooLarge,
    ErrorCode::InvalidPattern,
    ErrorCode::InstanceInUse,
    ErrorCode::OffsetBeyondEnd,
    ErrorCode::NotOwned,
    ErrorCode::GroupKind,
    ErrorCode::RebalanceInProgress,
    ErrorCode::IllegalGeneration,
    ErrorCode::InvalidSessionTimeout,
    ErrorCode::ProducerFenced,
    ErrorCode::UnknownTransactionalId,
    ErrorCode::InvalidTransactionState,
    ErrorCode::TransactionAbortable,
    ErrorCode::ConcurrentTransactions,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::InvalidTransactionTimeout,
    ErrorCode::UnstableOffsets,
    ErrorCode::TooManyTransactionalIds,
    ErrorCode::LockLost,
    ErrorCode::ReadOnlyMirror,
    ErrorCode::NotMirror,
    ErrorCode::UnexpectedEnd,
    ErrorCode::OffsetConflict,
    ErrorCode::ChecksUnfinished,
    ErrorCode::TooManyErasures,
    ErrorCode::AuthenticationRequired,
    ErrorCode::TlsRequired,
    ErrorCode::TooManyConnections,
    ErrorCode::SecurityDisabled,
    ErrorCode::UnknownUser,
    ErrorCode::UserExists,
    ErrorCode::InvalidCredential,
    ErrorCode::AccessLimit,
];

#[test]
fn every_failure_has_a_code() {
    for api in ApiKey::ALL {
        for code in ErrorCode::ALL {
            let kafka = from_code(*api, *code);
            let is_fetch = *api == ApiKey::Fetch;
            let is_empty = is_fetch && EMPTY_IN_FETCH.contains(code);
            let is_bug =
                *code == ErrorCode::Internal || (is_fetch && NEVER_IN_FETCH.contains(code));
            assert_eq!(
                (kafka == kafka::ErrorCode::NONE, kafka == kafka::ErrorCode::UNKNOWN_SERVER_ERROR),
                (is_empty, is_bug),
                "{api:?}: {code:?} becomes {kafka}"
            );
        }
    }
}

#[track_caller]
fn check(apis: &[ApiKey], rows: &[(ErrorCode, i16)]) {
    for api in apis {
        for (code, expected) in rows {
            assert_eq!(from_code(*api, *code).get(), *expected, "{api:?} {code:?}");
        }
    }
}

#[test]
fn codes_of_reads() {
    let rows = [
        (ErrorCode::Overloaded, 0),
        (ErrorCode::TimedOut, 0),
        (ErrorCode::StorageFull, 56),
        (ErrorCode::StorageOffline, 56),
        (ErrorCode::NotLeader, 6),
        (ErrorCode::ShuttingDown, 6),
        (ErrorCode::Corrupt, 2),
    ];
    check(&[ApiKey::Fetch], &rows);
    // A new leader does not know the high watermark yet.
    check(&[ApiKey::ListOffsets], &[(ErrorCode::LeaderNotAvailable, 78)]);
}

#[test]
fn codes_of_produce() {
    let rows = [
        (ErrorCode::OutcomeUnknown, 7),
        (ErrorCode::Overloaded, 19),
        (ErrorCode::TooManyProducers, 19),
        (ErrorCode::CoordinatorNotAvailable, 19),
        (ErrorCode::ConcurrentTransactions, 19),
        (ErrorCode::ProducerFenced, 47),
        (ErrorCode::DuplicateSequence, 46),
        (ErrorCode::FencedProducerEpoch, 47),
        (ErrorCode::NotEnoughReplicas, 19),
        (ErrorCode::NotEnoughReplicasAfterAppend, 20),
    ];
    check(&[ApiKey::Produce], &rows);
}

#[test]
fn codes_of_groups() {
    let apis = [
        ApiKey::JoinGroup,
        ApiKey::Heartbeat,
        ApiKey::LeaveGroup,
        ApiKey::OffsetCommit,
        ApiKey::OffsetDelete,
        ApiKey::DescribeGroups,
        ApiKey::DeleteGroups,
        ApiKey::ConsumerGroupHeartbeat,
        ApiKey::ConsumerGroupDescribe,
    ];
    let [loading, moved, overloaded] = [
        (ErrorCode::CoordinatorLoading, 14),
        (ErrorCode::NotCoordinator, 16),
        (ErrorCode::Overloaded, 15),
    ];
    check(&apis, &[loading, moved, overloaded]);
    // The Java consumer stops on the usual code in these two.
    check(&[ApiKey::SyncGroup], &[(ErrorCode::CoordinatorLoading, 27), moved, overloaded]);
    check(&[ApiKey::OffsetFetch], &[loading, moved, (ErrorCode::Overloaded, 16)]);
    let rows =
        [(ErrorCode::GroupFull, 81), (ErrorCode::InvalidGroup, 24), (ErrorCode::UnknownGroup, 69)];
    check(&apis, &rows);
    check(&[ApiKey::DeleteGroups], &[(ErrorCode::GroupNotEmpty, 68)]);
    check(&[ApiKey::ConsumerGroupHeartbeat], &[(ErrorCode::GroupKind, 69)]);
    check(&[ApiKey::JoinGroup], &[(ErrorCode::GroupKind, 23)]);
    check(&[ApiKey::OffsetCommit], &[(ErrorCode::OffsetMetadataTooLarge, 12)]);
}

#[test]
fn codes_of_topics() {
    let rows = [
        (ErrorCode::TopicExists, 36),
        (ErrorCode::InvalidTopicName, 17),
        (ErrorCode::InvalidPartitions, 37),
        (ErrorCode::InvalidReplicationFactor, 38),
        (ErrorCode::InvalidConfig, 40),
    ];
    let apis = [
        ApiKey::CreateTopics,
        ApiKey::CreatePartitions,
        ApiKey::AlterConfigs,
        ApiKey::IncrementalAlterConfigs,
    ];
    check(&apis, &rows);
}

#[test]
fn codes_of_transactions() {
    let changes = [ApiKey::AddPartitionsToTxn, ApiKey::AddOffsetsToTxn, ApiKey::EndTxn];
    // The code in these three, in `InitProducerId`, and in `TxnOffsetCommit`.
    for (code, [in_change, in_init, in_offsets]) in [
        (ErrorCode::ProducerFenced, [90, 90, 47]),
        (ErrorCode::UnknownTransactionalId, [49, 49, 49]),
        (ErrorCode::ConcurrentTransactions, [51, 14, 15]),
        (ErrorCode::TimedOut, [51, 14, 15]),
        (ErrorCode::NotCoordinator, [16, 16, 16]),
        (ErrorCode::CoordinatorLoading, [14, 14, 14]),
        (ErrorCode::CoordinatorNotAvailable, [15, 14, 15]),
        (ErrorCode::OutcomeUnknown, [15, 14, 15]),
    ] {
        check(&changes, &[(code, in_change)]);
        check(&[ApiKey::InitProducerId], &[(code, in_init)]);
        check(&[ApiKey::TxnOffsetCommit], &[(code, in_offsets)]);
    }
    let of_members = [
        (ErrorCode::StaleMemberEpoch, 22),
        (ErrorCode::UnknownMember, 25),
        (ErrorCode::InstanceInUse, 82),
    ];
    check(&[ApiKey::TxnOffsetCommit], &of_members);
    check(&[ApiKey::DescribeTransactions], &[(ErrorCode::UnknownTransactionalId, 105)]);
    check(&[ApiKey::OffsetFetch], &[(ErrorCode::UnstableOffsets, 88)]);
}

/// Some clients stop after other codes, or abort a transaction that has committed.
#[test]
fn producers_repeat_requests_of_transactions() {
    const EXPECTED: [(ApiKey, &[i16]); 5] = [
        (ApiKey::InitProducerId, &[14, 16]),
        (ApiKey::AddPartitionsToTxn, &[3, 14, 15, 16, 51]),
        (ApiKey::AddOffsetsToTxn, &[3, 14, 15, 16, 51]),
        (ApiKey::EndTxn, &[3, 14, 15, 16, 51]),
        (ApiKey::TxnOffsetCommit, &[3, 14, 15, 16, 22]),
    ];
    for code in ErrorCode::ALL.iter().filter(|code| code.is_retriable()) {
        for (api, expected) in EXPECTED {
            let kafka = from_code(api, *code);
            assert!(expected.contains(&kafka.get()), "{api:?}: {code:?} becomes {kafka}");
        }
    }
}

#[test]
fn internal_error_has_a_number_instead_of_details() {
    let reported = |code| report_internal(Failure::new(code, "details")).message;
    assert_eq!(reported(ErrorCode::NotLeader), "details");
    let message = reported(ErrorCode::Internal);
    assert!(message.starts_with("internal error ") && !message.contains("details"));
}

#[test]
fn classic_member_joins_again_if_its_group_moves() {
    let sync = from_code(ApiKey::SyncGroup, ErrorCode::CoordinatorLoading);
    assert_eq!(sync, kafka::ErrorCode::REBALANCE_IN_PROGRESS);
    let heartbeat = from_code(ApiKey::Heartbeat, ErrorCode::GroupKind);
    assert_eq!(heartbeat, kafka::ErrorCode::UNKNOWN_MEMBER_ID);
}

/// The Java consumer throws on other codes.
#[test]
fn java_consumer_repeats_requests_to_its_group() {
    const EXPECTED: [(ApiKey, &[i16]); 4] = [
        (ApiKey::JoinGroup, &[14, 15, 16, 25, 27]),
        (ApiKey::SyncGroup, &[15, 16, 22, 25, 27]),
        (ApiKey::OffsetCommit, &[3, 7, 14, 15, 16, 22, 25, 27]),
        (ApiKey::OffsetFetch, &[14, 16, 88]),
    ];
    // These do not concern the group.
    let is_of_topic =
        |code: &ErrorCode| matches!(code, ErrorCode::UnknownTopic | ErrorCode::UnknownPartition);
    for code in ErrorCode::ALL.iter().filter(|it| it.is_retriable() && !is_of_topic(it)) {
        for (api, expected) in EXPECTED {
            let kafka = from_code(api, *code);
            assert!(expected.contains(&kafka.get()), "{api:?}: {code:?} becomes {kafka}");
        }
    }
}

#[test]
fn sarama_waits_for_a_new_topic() {
    for code in [ErrorCode::TimedOut, ErrorCode::Overloaded, ErrorCode::NotController] {
        let kafka = from_code(ApiKey::Metadata, code);
        assert_eq!(kafka, kafka::ErrorCode::LEADER_NOT_AVAILABLE, "{code:?}");
    }
}

#[test]
fn java_consumer_expects_the_codes_of_fetch() {
    const EXPECTED: [i16; 13] = [-1, 0, 1, 2, 3, 6, 29, 56, 74, 75, 78, 100, 103];
    for code in ErrorCode::ALL {
        let kafka = from_code(ApiKey::Fetch, *code);
        assert!(EXPECTED.contains(&kafka.get()), "{code:?} becomes {kafka}");
    }
}

#[test]
fn old_versions_get_codes_that_they_know() {
    // The first version with the newer code, then the older code and the newer one.
    for (api, code, version, expected) in [
        (ApiKey::Produce, ErrorCode::StorageOffline, 4, [6, 56]),
        (ApiKey::Fetch, ErrorCode::StorageOffline, 6, [6, 56]),
        (ApiKey::ListOffsets, ErrorCode::StorageOffline, 3, [6, 56]),
        (ApiKey::ListOffsets, ErrorCode::LeaderNotAvailable, 5, [5, 78]),
        (ApiKey::ListOffsets, ErrorCode::TimedOut, 5, [5, 78]),
        (ApiKey::OffsetForLeaderEpoch, ErrorCode::Overloaded, 3, [5, 78]),
        (ApiKey::OffsetCommit, ErrorCode::StaleMemberEpoch, 9, [22, 113]),
        (ApiKey::InitProducerId, ErrorCode::ProducerFenced, 4, [47, 90]),
        (ApiKey::EndTxn, ErrorCode::ProducerFenced, 2, [47, 90]),
        (ApiKey::Produce, ErrorCode::TransactionAbortable, 11, [48, 120]),
        (ApiKey::TxnOffsetCommit, ErrorCode::TransactionAbortable, 4, [48, 120]),
        (ApiKey::TxnOffsetCommit, ErrorCode::CoordinatorLoading, 2, [15, 14]),
    ] {
        let sent = |version| known_in(api, version, from_code(api, code)).get();
        assert_eq!([version - 1, version].map(sent), expected, "{api:?} {code:?}");
    }
}
