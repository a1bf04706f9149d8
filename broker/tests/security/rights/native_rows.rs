//! The rights that the requests of the native protocol need.

use bytes::Bytes;
use thalweg_harness::raw::native_response;
use thalweg_protocol::access::Operation::{
    Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs, IdempotentWrite, Read, Write,
};
use thalweg_protocol::access::ResourceKind::{Cluster, Group, Topic};
use thalweg_protocol::access::{AclFilter, Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue};
use thalweg_protocol::native::{self as n, AccessChange};
use thalweg_protocol::{
    BrokerEpoch, BrokerId, Isolation, LeaderEpoch, MemberEpoch, Offset, TopicId,
};

use super::row::{Refusal, RightsRow, native};
use super::setup::{
    FIRST, USER, allow, commit, create, discard, fetch, find, init, join, list_jobs, produce,
    receive,
};

const ABSENT_BROKER: BrokerId = BrokerId::new(99);

pub fn all() -> Vec<RightsRow> {
    [
        records(),
        topics(),
        merges(),
        groups(),
        queues(),
        cluster(),
        moves(),
        remote(),
        mirrors(),
        access(),
        between_brokers(),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn records() -> Vec<RightsRow> {
    let compact = |topic, run| n::CompactTopicsRequest {
        topics: vec![n::CompactTopic { topic, partitions: vec![FIRST] }],
        run,
        end: None,
    };
    let leader_epoch = LeaderEpoch::UNCHECKED;
    vec![
        native(&[(Write, Topic)], |it| produce(it.id)).by_id(),
        native(&[(Read, Topic)], |it| fetch(it.id, 0, 0)).by_id(),
        native(&[(Read, Topic)], |it| find(it.id)).by_id(),
        native(&[(Describe, Topic)], move |it| {
            let partition = n::ListOffsetsPartition {
                partition: FIRST,
                leader_epoch,
                query: n::OffsetQuery::Latest,
            };
            n::ListOffsetsRequest {
                topics: vec![n::ListOffsetsTopic { topic: it.id, partitions: vec![partition] }],
                for_lag: false,
                isolation: Isolation::ReadCommitted,
            }
        })
        .by_id(),
        native(&[(Describe, Topic)], move |it| {
            let partition = n::LeaderEpochPartition {
                partition: FIRST,
                leader_epoch,
                wanted: LeaderEpoch::FIRST,
            };
            n::LeaderEpochRequest {
                topics: vec![n::LeaderEpochTopic { topic: it.id, partitions: vec![partition] }],
            }
        })
        .by_id(),
        native(&[(Delete, Topic)], |it| {
            let partitions =
                vec![n::DeleteRecordsPartition { partition: FIRST, before: Offset::new(1) }];
            n::DeleteRecordsRequest {
                topics: vec![n::DeleteRecordsTopic { topic: it.id, partitions }],
            }
        })
        .or((Delete, Cluster))
        .by_id(),
        native(&[(Delete, Topic), (Read, Topic)], |it| n::EraseRecordsRequest {
            topic: it.id,
            partition: FIRST,
            ranges: Vec::new(),
            validate_only: false,
        })
        .or((Delete, Cluster))
        .by_id(),
        native(&[(Describe, Topic)], |it| n::DescribeErasuresRequest {
            topics: vec![it.id],
            lists_leftovers: true,
            lists_store: true,
            metadata_index_min: 0,
        })
        .by_id(),
        native(&[(Delete, Topic)], |it| n::SweepTopicRequest { topic: it.id })
            .or((Delete, Cluster))
            .by_id(),
        native(&[(Describe, Topic)], move |it| compact(it.id, false)).by_id(),
        native(&[(Alter, Topic)], move |it| compact(it.id, true)).by_id(),
        native(&[(Write, Topic)], |_| init(None)).or((IdempotentWrite, Cluster)).on_any_topic(),
    ]
}

fn remote() -> Vec<RightsRow> {
    vec![
        native(&[(Describe, Topic)], |it| n::DescribeTiersRequest { names: Some(vec![it.topic]) })
            .refusal(Refusal::Omission),
        native(&[(Describe, Cluster)], |_| n::DescribeRemoteRequest {}),
        native(&[(Alter, Cluster)], |it| n::VerifyRemoteRequest {
            topic: it.id,
            partition: FIRST,
            from: Offset::ZERO,
            records: false,
        }),
        native(&[(Alter, Cluster)], |_| n::ListCatalogsRequest { before: None }),
        native(&[], |_| n::AttachRemoteRequest {
            catalog: None,
            take_over: false,
            ignore_catalog: false,
            discard_local: false,
            accept_unread: false,
            accepted: Vec::new(),
            validate_only: true,
        })
        .refusal(Refusal::Always),
    ]
}

fn mirrors() -> Vec<RightsRow> {
    vec![
        native(&[(Create, Topic), (Alter, Cluster)], |it| {
            let mut request = create(&it.topic);
            let entry = |(key, value): (&str, &str)| n::ConfigEntry {
                key: key.to_owned(),
                value: value.to_owned(),
            };
            request.topics[0].configs =
                [("mirror.source", "a/b"), ("mirror.first.epoch", "9")].map(entry).into();
            request
        })
        .or((Create, Cluster)),
        native(&[(Alter, Cluster)], |it| n::AppendMirroredRequest {
            partitions: vec![n::MirroredPartition {
                topic: it.id,
                partition: FIRST,
                leader_epoch: LeaderEpoch::UNCHECKED,
                expected_end: Offset::NONE,
                fill_to: Offset::NONE,
                batches: Bytes::new(),
            }],
        }),
        native(&[(Alter, Cluster)], |it| n::PromoteTopicsRequest { names: vec![it.topic] }),
        native(&[(Read, Group), (Read, Topic)], |it| n::CopyOffsetsRequest {
            group: it.group,
            is_queue: false,
            partitions: vec![n::CopiedPartition {
                topic: it.id,
                partition: FIRST,
                offset: Offset::new(1),
                metadata: String::new(),
                replaced_offset: Offset::NONE,
                replaced_time: thalweg_protocol::TimestampMs::NONE,
                entries: Bytes::new(),
                entries_end: Offset::NONE,
            }],
        })
        .by_id(),
    ]
}

fn topics() -> Vec<RightsRow> {
    let clients = |topic| n::ListClientsRequest { user: None, topic, clients_max: 10 };
    let alter = |name, partitions, configs, replication_factor| n::AlterTopicsRequest {
        topics: vec![n::AlterTopic { name, partitions, configs, replication_factor }],
        validate_only: false,
    };
    let setting = || vec![n::ConfigChange { key: "retention.ms".to_owned(), value: None }];
    let replicas = |names| n::DescribeReplicasRequest { names, behind_only: false };
    vec![
        native(&[(Describe, Topic)], |it| n::MetadataRequest {
            names: Some(vec![it.topic]),
            ids: Vec::new(),
        }),
        native(&[(Describe, Topic)], |it| n::MetadataRequest {
            names: Some(Vec::new()),
            ids: vec![it.id],
        })
        .by_id(),
        native(&[(Describe, Topic)], |_| n::MetadataRequest { names: None, ids: Vec::new() })
            .refusal(Refusal::Omission),
        native(&[(Describe, Topic)], |it| n::DescribeTopicsRequest { names: Some(vec![it.topic]) }),
        native(&[(Describe, Topic)], |_| n::DescribeTopicsRequest { names: None })
            .refusal(Refusal::Omission),
        native(&[(Describe, Topic)], move |it| replicas(Some(vec![it.topic])))
            .refusal(Refusal::Omission),
        native(&[(Describe, Topic)], move |_| replicas(None)).refusal(Refusal::Omission),
        native(&[(Describe, Topic)], |it| n::DescribeInvalidRecordsRequest {
            topic: Some(it.topic),
        }),
        native(&[(Describe, Cluster)], move |_| clients(None)),
        native(&[(Describe, Cluster), (Describe, Topic)], move |it| clients(Some(it.topic))),
        native(&[(Describe, Topic)], |it| n::DescribeTopicLimitsRequest { topic: it.topic }),
        native(&[(Create, Topic)], |it| create(&it.topic)).or((Create, Cluster)),
        native(&[(Delete, Topic)], |it| n::DeleteTopicsRequest { names: vec![it.topic] })
            .or((Delete, Cluster)),
        native(&[(Delete, Topic)], |it| n::DeleteTopicRequest {
            name: it.topic,
            purge: true,
            validate_only: false,
        })
        .or((Delete, Cluster)),
        native(&[(Describe, Topic)], |_| n::ListTrashRequest { assumed: None })
            .refusal(Refusal::Omission),
        native(&[(Alter, Cluster)], |it| n::RestoreTopicRequest {
            topic: it.id,
            name: None,
            displaced_name: None,
            check_groups_only: false,
        }),
        native(&[(Delete, Topic)], |it| n::PurgeTopicRequest { topic: it.trashed })
            .or((Delete, Cluster))
            .by_id(),
        native(&[(Alter, Topic)], move |it| alter(it.topic, Some(2), Vec::new(), None)),
        native(&[(AlterConfigs, Topic)], move |it| alter(it.topic, None, setting(), None)),
        native(&[(AlterConfigs, Topic)], move |it| alter(it.topic, None, Vec::new(), None)),
        native(&[(Alter, Topic), (Alter, Cluster), (AlterConfigs, Topic)], move |it| {
            alter(it.topic, Some(2), setting(), Some(1))
        })
        .since(1),
    ]
}

fn merges() -> Vec<RightsRow> {
    vec![
        native(&[(Alter, Cluster)], |it| n::MergeTopicRequest {
            topic: it.id,
            newer: it.id,
            step: n::MergeStep::Release,
            hold: 0,
        }),
        native(&[(Alter, Cluster)], |it| n::MergePartitionRequest {
            topic: it.id,
            partition: FIRST,
            newer: it.id,
            action: n::MergeAction::Describe,
            offset: Offset::NONE,
            end: Offset::NONE,
            batches: Bytes::new(),
        }),
        native(&[(Alter, Cluster)], |it| n::MergeGroupRequest {
            group: it.group,
            topic: it.id,
            newer: it.id,
            hold: 0,
            needs_no_members: false,
            positions: Vec::new(),
        }),
    ]
}

fn groups() -> Vec<RightsRow> {
    let partitions = |topic: TopicId| vec![n::GroupPartitions { topic, partitions: vec![FIRST] }];
    vec![
        native(&[(Describe, Group)], |it| n::FindCoordinatorRequest {
            groups: vec![it.group],
            transactional: false,
        }),
        native(&[(Read, Group), (Describe, Topic)], |it| join(&it.group, &[&it.topic], None)),
        native(&[(Read, Group), (Read, Topic)], |it| commit(&it.group, it.id, 1)).by_id(),
        native(&[(Describe, Group), (Describe, Topic)], move |it| n::FetchOffsetsRequest {
            group: it.group,
            member: String::new(),
            epoch: MemberEpoch::NONE,
            topics: Some(partitions(it.id)),
        })
        .by_id(),
        native(&[(Delete, Group), (Read, Topic)], move |it| n::DeleteOffsetsRequest {
            group: it.group,
            topics: partitions(it.id),
        })
        .by_id(),
        native(&[(Describe, Group)], |it| n::DescribeGroupsRequest { groups: vec![it.group] }),
        native(&[(Describe, Group)], |_| n::ListGroupsRequest { states: Vec::new(), topic: None })
            .or((Describe, Cluster))
            .refusal(Refusal::Omission),
        native(&[(Delete, Group)], |it| n::DeleteGroupsRequest { groups: vec![it.group] }),
    ]
}

fn queues() -> Vec<RightsRow> {
    let settings = |group, changes| n::GroupSettingsRequest { group, changes };
    vec![
        native(&[(Read, Group), (Read, Topic)], |it| receive(&it.group, it.id)).by_id(),
        native(&[(Describe, Group), (Read, Topic)], |it| list_jobs(&it.group, it.id)).by_id(),
        native(&[(Describe, Group)], |it| n::DescribeLostLocksRequest { groups: vec![it.group] }),
        native(&[(Read, Group), (Read, Topic)], |it| discard(&it.group, it.id, 0)).by_id(),
        native(&[(Describe, Group)], |it| n::ExportQueueRequest { group: it.group }),
        native(&[(Read, Group), (Describe, Topic)], |it| n::QueueHeartbeatRequest {
            group: it.group,
            member: "member".to_owned(),
            epoch: MemberEpoch::JOIN,
            topics: Some(vec![it.topic]),
        }),
        native(&[(Read, Group), (Read, Topic)], |it| {
            let topics = commit(&it.group, it.id, 1).topics;
            n::StartQueueRequest { group: it.group, is_reset: true, topics }
        })
        .by_id(),
        native(&[(DescribeConfigs, Group)], move |it| settings(it.group, Vec::new())),
        native(&[(AlterConfigs, Group)], move |it| {
            let value = Some("key".to_owned());
            settings(it.group, vec![n::ConfigChange { key: "share.ordering".to_owned(), value }])
        }),
    ]
}

fn cluster() -> Vec<RightsRow> {
    vec![
        native(&[(Describe, Cluster)], |_| n::DescribeClusterRequest {}),
        native(&[(Describe, Cluster)], |_| n::CheckClusterRequest { stop: None }),
        native(&[(Describe, Cluster)], |_| n::ListProblemsRequest { stop: None }),
        native(&[(Describe, Cluster)], |_| n::DescribeDisksRequest {}),
        diagnostics(),
        native(&[(Describe, Cluster)], |_| n::VotersRequest { choose: None, accept_single: false }),
        native(&[(Alter, Cluster)], |_| n::VotersRequest {
            choose: Some(Vec::new()),
            accept_single: false,
        }),
        native(&[(Describe, Cluster)], |_| n::StrayReplicasRequest { remove: Vec::new() }),
        native(&[(Alter, Cluster)], |it| n::StrayReplicasRequest {
            remove: vec![n::StrayId { topic: it.id, partition: FIRST }],
        }),
        native(&[(Alter, Cluster)], |it| {
            let election = n::Election {
                topic: it.id,
                partition: FIRST,
                leader: BrokerId::NONE,
                unclean: false,
            };
            n::ElectLeadersRequest { elections: vec![election] }
        }),
        native(&[(Alter, Cluster)], |_| n::RebuildReplicasRequest { broker: ABSENT_BROKER }),
        native(&[(Alter, Cluster)], |_| n::ResumeExpiryRequest { broker: ABSENT_BROKER }),
        native(&[(DescribeConfigs, Cluster)], |_| log_level(None)),
        native(&[(AlterConfigs, Cluster)], |_| log_level(Some("debug"))),
        native(&[(Alter, Cluster)], |_| n::RemoveBrokerRequest {
            broker: ABSENT_BROKER,
            accept_loss: false,
        }),
        native(&[(Alter, Cluster)], |_| n::UpgradeClusterRequest { validate_only: false }),
    ]
}

/// Leaves the metrics out of the response's text, because their labels name the codes of errors.
fn diagnostics() -> RightsRow {
    RightsRow {
        decode: |version, frame| {
            let response = native_response::<n::DiagnosticsRequest>(version.cast_unsigned(), frame);
            format!("{:?}", response.map(|response| response.system))
        },
        ..native(&[(Alter, Cluster)], |_| n::DiagnosticsRequest {})
    }
}

fn log_level(levels: Option<&str>) -> n::LogLevelRequest {
    let levels = levels.map(str::to_owned);
    n::LogLevelRequest { broker: ABSENT_BROKER, levels, duration_ms: 1_000 }
}

fn moves() -> Vec<RightsRow> {
    let reset = || n::ConfigChange { key: "heal_after_ms".to_owned(), value: None };
    vec![
        native(&[(Describe, Cluster)], |_| n::DescribeMovesRequest {}),
        native(&[(Alter, Cluster)], |it| {
            let action = n::MoveAction::Start;
            let to = vec![BrokerId::new(1)];
            let moves = vec![n::PartitionMove { topic: it.topic, partition: FIRST, action, to }];
            n::MoveReplicasRequest { moves, validate_only: false }
        }),
        native(&[(Alter, Cluster)], |_| n::DrainBrokerRequest {
            broker: ABSENT_BROKER,
            cancel: false,
            validate_only: false,
        }),
        native(&[(Describe, Cluster)], |_| n::DescribeDiskMovesRequest {}),
        native(&[(Alter, Cluster)], |_| n::MoveBetweenDisksRequest {
            broker: ABSENT_BROKER,
            directory: "/absent".to_owned(),
            replicas: Vec::new(),
            drain: None,
        }),
        native(&[(DescribeConfigs, Cluster)], |_| n::BrokerSettingsRequest {}),
        native(&[(DescribeConfigs, Cluster)], |_| n::ClusterSettingsRequest {
            changes: Vec::new(),
        }),
        native(&[(AlterConfigs, Cluster)], move |_| n::ClusterSettingsRequest {
            changes: vec![reset()],
        }),
    ]
}

fn access() -> Vec<RightsRow> {
    let describe = |users, acls, quotas| n::DescribeAccessRequest { users, acls, quotas };
    let alter = |changes| n::AlterAccessRequest { changes, validate_only: false };
    let add_acl = || AccessChange::AddAcl(allow(Read, Topic, "granted"));
    let set_quota = || {
        let entity =
            QuotaEntity { user: Some(QuotaName::Named("added".to_owned())), client_id: None };
        AccessChange::SetQuota(Quota {
            entity,
            key: QuotaKey::ProducerByteRate,
            value: QuotaValue::new(1e6),
        })
    };
    vec![
        native(&[(Describe, Cluster)], move |_| describe(true, None, false)),
        native(&[(Describe, Cluster)], move |_| describe(false, Some(AclFilter::default()), false)),
        native(&[(DescribeConfigs, Cluster)], move |_| describe(false, None, true)),
        native(&[(Alter, Cluster)], move |_| alter(vec![add_acl()])),
        native(&[(Alter, Cluster)], move |_| {
            alter(vec![AccessChange::AddUser {
                user: "added".to_owned(),
                password: "another password".into(),
            }])
        }),
        native(&[(Alter, Cluster)], |_| n::RotatePasswordRequest {
            user: "absent".to_owned(),
            password: "another password".into(),
            keep_former_ms: 1_000,
        }),
        native(&[(Alter, Cluster)], |_| n::EndFormerPasswordRequest { user: USER.to_owned() }),
        native(&[(AlterConfigs, Cluster)], move |_| alter(vec![set_quota()])),
        native(&[(Alter, Cluster), (AlterConfigs, Cluster)], move |_| {
            alter(vec![add_acl(), set_quota()])
        }),
        native(&[(Describe, Cluster)], |_| n::ExplainAccessRequest {
            user: USER.to_owned(),
            host: None,
            operation: Read,
            resource: Topic,
            name: "orders".to_owned(),
        }),
        native(&[(Describe, Cluster)], |_| n::SecurityStatusRequest {}),
        native(&[], |_| n::ExportAccessRequest {}).refusal(Refusal::Always),
    ]
}

/// No ACL grants these requests.
fn between_brokers() -> Vec<RightsRow> {
    let broker = ABSENT_BROKER;
    let broker_epoch = BrokerEpoch::new(1);
    let rows = [
        native(&[], |_| n::ProbeRequest {}),
        native(&[], |_| n::ClusterCallRequest { body: Bytes::new() }),
        native(&[], |_| n::ShardCallRequest { body: Bytes::new() }),
        native(&[], move |_| n::ReplicaSyncedRequest { broker, broker_epoch, topics: Vec::new() }),
        native(&[], move |_| n::ReplicaFetchRequest {
            broker,
            broker_epoch,
            session: 1,
            sequence: 0,
            wait_ms_max: 0,
            bytes_max: 1_000,
            catch_up_bytes_max: 1_000,
            topics: Vec::new(),
            forgotten: Vec::new(),
        }),
        native(&[], move |it| n::ReplicaReadRequest {
            broker,
            broker_epoch,
            topic: it.id,
            partition: FIRST,
            leader_epoch: LeaderEpoch::FIRST,
            from: Offset::ZERO,
            bytes_max: 1_000,
        }),
    ];
    rows.into_iter().map(|row| row.refusal(Refusal::Always)).collect()
}
