//! The values in the test vectors of messages and versions for transactions, repeated in Rust.

use bytes::Bytes;
use thalweg_protocol::native::*;
use thalweg_protocol::{
    AbortedTransaction, ErrorCode, Isolation, LeaderEpoch, MemberEpoch, Offset, PartitionIndex,
    ProducerEpoch, ProducerId, TimestampMs,
};

use super::{group_samples, samples};

const ID: &str = "billing-1";
const PRODUCER: ProducerId = ProducerId::new(4000);
const EPOCH: ProducerEpoch = ProducerEpoch::new(3);

fn writer() -> TransactionalWriter {
    TransactionalWriter { transactional_id: ID.into(), producer: PRODUCER, epoch: EPOCH }
}

fn described(topics: Vec<TransactionTopic>) -> DescribedTransaction {
    DescribedTransaction {
        transactional_id: ID.into(),
        state: TransactionState::Open,
        producer: PRODUCER,
        epoch: EPOCH,
        timeout_ms: 60_000,
        start_time: Some(TimestampMs::new(1_700_000_000_000)),
        topics,
    }
}

pub(crate) fn produce_1() -> (ProduceRequest, ProduceResponse) {
    let transactional_id = Some(ID.into());
    let request = ProduceRequest { acks: Acks::All, topics: Vec::new(), transactional_id };
    (request, ProduceResponse { topics: Vec::new() })
}

pub(crate) fn fetch_2() -> (FetchRequest, FetchResponse) {
    let (request, mut response) = samples::fetch(Bytes::new());
    let partitions = &mut response.topics[0].partitions;
    partitions.truncate(1);
    partitions[0].last_stable = Some(Offset::new(40));
    partitions[0].aborted =
        vec![AbortedTransaction { producer: PRODUCER, first_offset: Offset::new(17) }];
    let isolation = Isolation::ReadUncommitted;
    (FetchRequest { bytes_max: 1_048_576, topics: Vec::new(), isolation, ..request }, response)
}

pub(crate) fn list_offsets_1() -> (ListOffsetsRequest, ListOffsetsResponse) {
    let request = ListOffsetsRequest {
        topics: Vec::new(),
        isolation: Isolation::ReadCommitted,
        for_lag: false,
    };
    (request, ListOffsetsResponse { topics: Vec::new() })
}

pub(crate) fn init_producer_1() -> (InitProducerRequest, InitProducerResponse) {
    let request = InitProducerRequest {
        transactional_id: Some(ID.into()),
        producer: ProducerId::NONE,
        epoch: ProducerEpoch::NONE,
        transaction_timeout_ms: 60_000,
    };
    (request, InitProducerResponse { producer: PRODUCER, epoch: EPOCH })
}

pub(crate) fn find_coordinator_1() -> (FindCoordinatorRequest, FindCoordinatorResponse) {
    let (_, mut response) = group_samples::find_coordinator();
    response.coordinators.truncate(1);
    response.coordinators[0].group = ID.into();
    (FindCoordinatorRequest { groups: vec![ID.into()], transactional: true }, response)
}

pub(crate) fn commit_offsets_1() -> (CommitOffsetsRequest, CommitOffsetsResponse) {
    let request = CommitOffsetsRequest {
        group: "alerts".into(),
        member: String::new(),
        epoch: MemberEpoch::NONE,
        topics: Vec::new(),
        transaction: Some(writer()),
    };
    (request, CommitOffsetsResponse { topics: Vec::new() })
}

pub(crate) fn fetch_offsets_1() -> (FetchOffsetsRequest, FetchOffsetsResponse) {
    let group = "alerts".into();
    let member = String::new();
    let request = FetchOffsetsRequest { group, member, epoch: MemberEpoch::NONE, topics: None };
    let unstable = PartitionOffset {
        partition: PartitionIndex::new(0),
        error: Some(ApiError::new(ErrorCode::UnstableOffsets, "pending")),
        offset: Offset::NONE,
        leader_epoch: LeaderEpoch::UNCHECKED,
        metadata: String::new(),
        commit_time: TimestampMs::NONE,
    };
    let topics = vec![TopicOffsets { topic: samples::topic(), partitions: vec![unstable] }];
    (request, FetchOffsetsResponse { topics })
}

pub(crate) fn end_transaction() -> (EndTransactionRequest, EndTransactionResponse) {
    let response = EndTransactionResponse { producer: PRODUCER, epoch: ProducerEpoch::new(4) };
    (EndTransactionRequest { writer: writer(), commit: true }, response)
}

pub(crate) fn list_transactions() -> (ListTransactionsRequest, ListTransactionsResponse) {
    let error = ApiError::new(ErrorCode::CoordinatorLoading, "loading");
    let missing = vec![MissingShard { shard: PartitionIndex::new(7), error }];
    let response = ListTransactionsResponse { transactions: vec![described(Vec::new())], missing };
    (ListTransactionsRequest { open_only: true }, response)
}

pub(crate) fn describe_transaction() -> (DescribeTransactionRequest, DescribeTransactionResponse) {
    let partitions = [0, 2].map(PartitionIndex::new).into();
    let transaction = described(vec![TransactionTopic { name: "earthquakes".into(), partitions }]);
    let request = DescribeTransactionRequest { transactional_id: ID.into() };
    (request, DescribeTransactionResponse { transaction })
}
