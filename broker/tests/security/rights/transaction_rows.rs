//! The rights that the requests of transactions need, in both protocols.

use bytes::Bytes;
use thalweg_protocol::access::Operation::{Alter, Describe, Read, Write};
use thalweg_protocol::access::ResourceKind::{Cluster, Group, Topic, TransactionalId};
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::{Offset, ProducerPair, Sequence, TimestampMs, kafka as k, native as n};

use super::kafka_rows::with;
use super::row::{Names, Refusal, Right, RightsRow, kafka, native};
use super::setup::{FIRST, TRANSACTION_TIMEOUT_MS, commit, init, produce};

const WRITE_ID: Right = (Write, TransactionalId);
const DESCRIBE_ID: Right = (Describe, TransactionalId);

pub fn all() -> Vec<RightsRow> {
    [kafka_producers(), kafka_tools(), native_requests()].into_iter().flatten().collect()
}

fn batch(pair: ProducerPair) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    builder.try_append(TimestampMs::new(1), None, Some(b"value"), NO_HEADERS).unwrap();
    builder.build_transactional(pair.id, pair.epoch, Sequence::FIRST)
}

fn kafka_producers() -> Vec<RightsRow> {
    vec![
        kafka(&[DESCRIBE_ID], |it| k::find_coordinator::FindCoordinatorRequest {
            key: it.group.clone(),
            key_type: 1,
            coordinator_keys: vec![it.group],
        })
        .since(1),
        kafka(&[WRITE_ID], |it| {
            with!(init_producer_id::InitProducerIdRequest {
                transactional_id: Some(it.group),
                transaction_timeout_ms: TRANSACTION_TIMEOUT_MS.cast_signed()
            })
        }),
        kafka(&[WRITE_ID, (Write, Topic)], |it| {
            let data = vec![with!(produce::ProducePartition { records: Some(batch(it.pair)) })];
            let topic =
                k::produce::ProduceTopic { name: it.topic, topic_id: it.id, partition_data: data };
            with!(produce::ProduceRequest {
                transactional_id: Some(it.group),
                acks: -1,
                topic_data: vec![topic]
            })
        })
        .by_id_since(13),
        kafka(&[WRITE_ID, (Write, Topic)], |it| {
            use k::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsTopic};
            let topic = AddPartitionsTopic { name: it.topic, partitions: vec![FIRST] };
            AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: it.group,
                v3_and_below_producer_id: it.pair.id,
                v3_and_below_producer_epoch: it.pair.epoch,
                v3_and_below_topics: vec![topic],
            }
        }),
        kafka(&[WRITE_ID, (Read, Group)], |it| k::add_offsets_to_txn::AddOffsetsToTxnRequest {
            transactional_id: it.group.clone(),
            producer_id: it.pair.id,
            producer_epoch: it.pair.epoch,
            group_id: it.group,
        }),
        kafka(&[WRITE_ID, (Read, Group), (Read, Topic)], |it| {
            let partition =
                with!(txn_offset_commit::TxnCommitPartition { committed_offset: Offset::new(1) });
            let topic = k::txn_offset_commit::TxnCommitTopic {
                name: it.topic,
                partitions: vec![partition],
            };
            with!(txn_offset_commit::TxnOffsetCommitRequest {
                transactional_id: it.group.clone(),
                group_id: it.group,
                producer_id: it.pair.id,
                producer_epoch: it.pair.epoch,
                topics: vec![topic]
            })
        }),
        kafka(&[WRITE_ID], |it| k::end_txn::EndTxnRequest {
            transactional_id: it.group,
            producer_id: it.pair.id,
            producer_epoch: it.pair.epoch,
            committed: false,
        }),
    ]
}

fn kafka_tools() -> Vec<RightsRow> {
    vec![
        kafka(&[DESCRIBE_ID], |it| k::describe_transactions::DescribeTransactionsRequest {
            transactional_ids: vec![it.group],
        }),
        kafka(&[DESCRIBE_ID], |_| with!(list_transactions::ListTransactionsRequest {}))
            .refusal(Refusal::Omission),
        kafka(&[(Alter, Cluster), (Describe, Topic)], |it| {
            use k::write_txn_markers::{TxnMarkerTopic, WriteTxnMarkersRequest};
            let topic = TxnMarkerTopic { name: it.topic, partition_indexes: vec![FIRST] };
            let marker = with!(write_txn_markers::TxnMarker {
                producer_id: it.pair.id,
                topics: vec![topic]
            });
            WriteTxnMarkersRequest { markers: vec![marker] }
        }),
    ]
}

fn writer(names: &Names) -> n::TransactionalWriter {
    let ProducerPair { id: producer, epoch } = names.pair;
    n::TransactionalWriter { transactional_id: names.group.clone(), producer, epoch }
}

fn native_requests() -> Vec<RightsRow> {
    vec![
        native(&[DESCRIBE_ID], |it| n::FindCoordinatorRequest {
            groups: vec![it.group],
            transactional: true,
        })
        .since(1),
        native(&[WRITE_ID], |it| init(Some(it.group))),
        native(&[WRITE_ID, (Write, Topic)], |it| {
            let mut request = produce(it.id);
            request.topics[0].partitions[0].records = batch(it.pair);
            n::ProduceRequest { transactional_id: Some(it.group), ..request }
        })
        .since(1)
        .by_id(),
        native(&[WRITE_ID, (Read, Group), (Read, Topic)], |it| n::CommitOffsetsRequest {
            transaction: Some(writer(&it)),
            ..commit(&it.group, it.id, 1)
        })
        .since(1)
        .by_id(),
        native(&[WRITE_ID], |it| n::EndTransactionRequest { writer: writer(&it), commit: false }),
        native(&[DESCRIBE_ID], |it| n::DescribeTransactionRequest { transactional_id: it.group }),
        native(&[], |_| n::ExportCommitsRequest { from: Vec::new() }),
        native(&[DESCRIBE_ID], |_| n::ListTransactionsRequest { open_only: false })
            .refusal(Refusal::Omission),
    ]
}
