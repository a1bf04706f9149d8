//! The values in the test vectors of `FindRecords`, repeated in Rust.

use thalweg_protocol::batch::{Batch, BatchBuilder, Compression, Record};
use thalweg_protocol::filter::{FieldComparison, Operator, RecordFilter};
use thalweg_protocol::native::{FindRecordsRequest, FindRecordsResponse, OffsetRange};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset, PartitionIndex, TimestampMs};

use super::samples;

/// A record with offset 0. Only a batch can create headers.
pub(crate) fn record(
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    headers: &[(&str, Option<&[u8]>)],
) -> Record {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    builder.try_append(TimestampMs::new(1_700_000_000_000), key, value, headers).unwrap();
    let records = Batch::decode(&builder.build_unsequenced()).unwrap().records().unwrap();
    records.into_iter().next().unwrap().unwrap()
}

pub(crate) fn find_records() -> (FindRecordsRequest, FindRecordsResponse) {
    let request = FindRecordsRequest {
        topic: samples::topic(),
        partition: PartitionIndex::new(2),
        leader_epoch: LeaderEpoch::new(7),
        isolation: Isolation::ReadCommitted,
        start: Offset::new(0),
        end: Offset::new(i64::MAX),
        hits_max: 1,
        bytes_max: 1_048_576,
        filter: RecordFilter::new()
            .key("net")
            .header("by", "ak")
            .field("mag", "4.1")
            .contains("ma"),
    };
    let hit = record(Some(b"net"), Some(br#"{"mag":4.1}"#), &[("by", Some(b"ak"))]);
    let response = FindRecordsResponse {
        start: Offset::new(10),
        end: Offset::new(90),
        resume: Offset::new(40),
        bytes_read: 4096,
        damaged: vec![OffsetRange { start: Offset::new(50), end: Offset::new(60) }],
        hits: vec![Record { offset: Offset::new(40), ..hit }],
        undecoded: 0,
    };
    (request, response)
}

pub(crate) fn find_records_1() -> (FindRecordsRequest, FindRecordsResponse) {
    let (mut request, response) = find_records();
    let comparison =
        FieldComparison::new("mag", Operator::GreaterOrEqual, "4").or_field("mag>", "4");
    request.filter = request.filter.compare(comparison).key_contains("ne");
    request.filter.decodes_key = true;
    (request, FindRecordsResponse { undecoded: 3, ..response })
}
