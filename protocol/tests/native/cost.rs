//! Tests the cost of frequent messages: records are never copied, and each request needs only a few
//! allocations.

use bytes::Bytes;
use thalweg_counting::{Heap, measure};
use thalweg_protocol::frame::{
    FrameReader, decode_body, decode_request_header, decode_response_header, request_frame,
    response_frame,
};
use thalweg_protocol::native::{
    FetchResponse, ProduceRequest, Request, RequestHeader, ResponseHeader, Tags,
};

use super::vectors;

const BATCH_BYTES: usize = 1 << 20;

fn batch() -> Bytes {
    Bytes::from(vec![7; BATCH_BYTES])
}

fn produce_request() -> ProduceRequest {
    let mut request: ProduceRequest = vectors::named("produce_1_request").message();
    request.topics[0].partitions[0].records = batch();
    request
}

fn fetch_response() -> FetchResponse {
    let mut response: FetchResponse = vectors::named("fetch_2_response").message();
    response.topics.truncate(1);
    response.topics[0].partitions[0].records = batch();
    response
}

fn header() -> RequestHeader {
    let api = ProduceRequest::API.number();
    RequestHeader { api, version: 1, correlation: 1, timeout_ms: 0, tags: Tags::default() }
}

fn check(what: &str, heap: Heap, allocations_max: usize) {
    assert!(heap.allocations <= allocations_max, "{what}: {heap:?}");
    assert!(heap.bytes_peak < 4096, "{what}: {heap:?}");
}

#[test]
fn batch_is_sent_without_copy() {
    let request = produce_request();
    let (chunks, heap) = measure(|| request_frame(&header(), &request));
    check("produce request", heap, 4);
    assert_eq!(chunks.iter().map(Bytes::len).max(), Some(BATCH_BYTES));

    let response = fetch_response();
    let (_, heap) = measure(|| response_frame(&ResponseHeader::ok(1), Some(&response)));
    check("fetch response", heap, 6);
}

#[test]
fn batch_is_received_without_copy() {
    let request = produce_request();
    let frame: Bytes = request_frame(&header(), &request).concat().into();
    let ((), heap) = measure(|| {
        let (_, body) = decode_request_header(frame.slice(4..)).unwrap();
        let decoded = decode_body::<ProduceRequest>(body).unwrap();
        let records = &decoded.topics[0].partitions[0].records;
        // The absent transactional id follows the batch.
        assert_eq!(records.as_ptr(), frame[frame.len() - BATCH_BYTES - 1..].as_ptr());
    });
    // Two lists, and the reference counter of the shared frame.
    check("produce request", heap, 3);

    let response = fetch_response();
    let frame: Bytes = response_frame(&ResponseHeader::ok(1), Some(&response)).concat().into();
    let ((), heap) = measure(|| {
        let (_, body) = decode_response_header(frame.slice(4..)).unwrap();
        decode_body::<FetchResponse>(body).unwrap();
    });
    // The same, and the messages of two errors.
    check("fetch response", heap, 5);
}

#[test]
fn small_frames_share_one_allocation() {
    let mut stream = Vec::new();
    for number in 0..1000_u32 {
        stream.extend_from_slice(&16_u32.to_be_bytes());
        stream.extend_from_slice(&[number.to_be_bytes(); 4].concat());
    }
    let mut frames = FrameReader::new(1 << 20);
    let (count, heap) = measure(|| {
        frames.buffer().extend_from_slice(&stream);
        let mut count = 0;
        while let Some(frame) = frames.next_frame().unwrap() {
            assert_eq!(frame.len(), 16);
            count += 1;
        }
        count
    });
    assert_eq!(count, 1000);
    // The buffer and its reference counter.
    assert!(heap.allocations <= 2, "{heap:?}");
}
