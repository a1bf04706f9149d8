//! The measured requests of both protocols. They are encoded once, and sent repeatedly.

use bytes::Bytes;
use thalweg_harness::raw::{greeting, newest_frame};
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::frame::{decode_body, decode_response_header};
use thalweg_protocol::kafka;
use thalweg_protocol::native::{
    Acks, FetchPartition, FetchRequest, FetchTopic, ProducePartition, ProduceRequest,
    ProduceResponse, ProduceTopic, Request,
};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};

pub type Frame = Vec<u8>;

/// The requests of one protocol for the only partition of a topic.
pub trait MeasuredRequests {
    /// The bytes that open a connection, without the response to them.
    fn opening(&self) -> Frame;

    fn produce(&self, records: Bytes, acks_all: bool) -> Frame;

    /// Asks for all records from this offset on.
    fn fetch(&self, offset: i64) -> Frame;

    /// The offset in the response to a produce request.
    fn base_offset(&self, answer: Bytes) -> i64;
}

pub struct Native(pub TopicId);

pub struct Kafka(pub &'static str);

fn frame<R: Request>(body: &R) -> Frame {
    newest_frame(body).concat()
}

impl MeasuredRequests for Native {
    fn opening(&self) -> Frame {
        greeting()
    }

    fn produce(&self, records: Bytes, acks_all: bool) -> Frame {
        let partition = ProducePartition {
            partition: PartitionIndex::new(0),
            leader_epoch: LeaderEpoch::UNCHECKED,
            records,
        };
        let topics = vec![ProduceTopic { topic: self.0, partitions: vec![partition] }];
        frame(&ProduceRequest {
            acks: if acks_all { Acks::All } else { Acks::Leader },
            topics,
            transactional_id: None,
        })
    }

    fn fetch(&self, offset: i64) -> Frame {
        let partition = FetchPartition {
            partition: PartitionIndex::new(0),
            leader_epoch: LeaderEpoch::UNCHECKED,
            last_epoch: LeaderEpoch::UNCHECKED,
            offset: Offset::new(offset),
            bytes_max: 2 << 20,
        };
        frame(&FetchRequest {
            wait_ms_max: 10_000,
            rack: None,
            bytes_min: 1,
            bytes_max: 2 << 20,
            topics: vec![FetchTopic { topic: self.0, partitions: vec![partition] }],
            isolation: Isolation::ReadCommitted,
        })
    }

    fn base_offset(&self, answer: Bytes) -> i64 {
        let (_, body) = decode_response_header(answer).unwrap();
        let produced = &decode_body::<ProduceResponse>(body).unwrap().topics[0].partitions[0];
        assert_eq!(produced.error, None);
        produced.base_offset.get()
    }
}

/// The version that librdkafka sends.
const PRODUCE_VERSION: i16 = 10;
const FETCH_VERSION: i16 = 11;

impl MeasuredRequests for Kafka {
    fn opening(&self) -> Frame {
        let request = kafka::api_versions::ApiVersionsRequest::default();
        kafka::request_frame(0, 7, None, &request).concat()
    }

    fn produce(&self, records: Bytes, acks_all: bool) -> Frame {
        let partition =
            kafka::produce::ProducePartition { records: Some(records), ..Default::default() };
        let topic = kafka::produce::ProduceTopic {
            name: self.0.to_owned(),
            partition_data: vec![partition],
            ..Default::default()
        };
        let request = kafka::produce::ProduceRequest {
            acks: if acks_all { -1 } else { 1 },
            timeout_ms: 10_000,
            topic_data: vec![topic],
            ..Default::default()
        };
        kafka::request_frame(PRODUCE_VERSION, 7, Some("raw"), &request).concat()
    }

    fn fetch(&self, offset: i64) -> Frame {
        let partition = kafka::fetch::FetchPartition {
            fetch_offset: Offset::new(offset),
            partition_max_bytes: 2 << 20,
            ..Default::default()
        };
        let topic = kafka::fetch::FetchTopic {
            topic: self.0.to_owned(),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = kafka::fetch::FetchRequest {
            max_wait_ms: 10_000,
            min_bytes: 1,
            topics: vec![topic],
            ..Default::default()
        };
        kafka::request_frame(FETCH_VERSION, 7, Some("raw"), &request).concat()
    }

    fn base_offset(&self, answer: Bytes) -> i64 {
        let decoded =
            kafka::decode_response::<kafka::produce::ProduceRequest>(PRODUCE_VERSION, answer);
        let produced = &decoded.unwrap().1.responses[0].partition_responses[0];
        assert_eq!(produced.error_code, kafka::ErrorCode::NONE);
        produced.base_offset.get()
    }
}

/// A batch of `records` records.
pub fn batch(records: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    for _ in 0..records {
        builder
            .try_append(TimestampMs::new(1_000), Some(b"key"), Some(&[7; 100]), NO_HEADERS)
            .unwrap();
    }
    builder.build_unsequenced()
}
