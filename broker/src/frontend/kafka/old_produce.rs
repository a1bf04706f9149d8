//! Produce requests of versions 0 to 2, which hold records in formats that no broker stores any
//! more.
//!
//! `ApiVersions` lists these versions, because old releases of librdkafka do not compress
//! otherwise. So clients expect a response.

use thalweg_protocol::ErrorCode::UnsupportedVersion;
use thalweg_protocol::Offset;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::frame::frame;
use thalweg_protocol::kafka::produce::ProduceTopic;
use thalweg_protocol::kafka::{ApiKey, ErrorCode, RequestHeader, Wire};

use super::old_format::has_old_format;
use crate::frontend::{EncodedResponse, IncomingRequest, RequestKind, Work};

/// The version whose topics have the same form.
const SIMILAR_VERSION: u16 = 3;

/// Whether the request has one of these versions.
pub(super) fn is_old_produce(header: &RequestHeader) -> bool {
    header.api_key == ApiKey::Produce.number()
        && has_old_format(ApiKey::Produce, header.api_version)
}

/// Refuses each partition.
pub(super) fn refuse(header: &RequestHeader, body: Reader) -> Result<IncomingRequest, DecodeError> {
    let mut body = body.in_version(SIMILAR_VERSION);
    let acks = i16::decode(&mut body, "ProduceRequest.acks")?;
    i32::decode(&mut body, "ProduceRequest.timeout_ms")?;
    let topics = Vec::<ProduceTopic>::decode(&mut body, "ProduceRequest.topic_data")?;
    body.finish("ProduceRequest")?;
    if acks == 0 {
        // No response is expected, so only the end of the connection can report the failure.
        return Err(DecodeError::Value { what: "ProduceRequest.acks", found: 0 });
    }
    let chunks = frame(|writer| {
        header.correlation_id.encode(writer);
        count(topics.len(), writer);
        for topic in &topics {
            topic.name.encode(writer);
            count(topic.partition_data.len(), writer);
            for partition in &topic.partition_data {
                partition.index.encode(writer);
                ErrorCode::UNSUPPORTED_VERSION.encode(writer);
                Offset::NONE.encode(writer);
                if header.api_version >= 2 {
                    // The time of the append.
                    (-1_i64).encode(writer);
                }
            }
        }
        if header.api_version >= 1 {
            // The throttle time.
            0_i32.encode(writer);
        }
    });
    Ok(IncomingRequest {
        kind: Some(RequestKind::Kafka(ApiKey::Produce)),
        version: Some(header.api_version),
        software: None,
        timeout: None,
        is_exclusive: false,
        work: Work::Respond(EncodedResponse::new(vec![UnsupportedVersion], chunks)),
    })
}

fn count(elements: usize, writer: &mut Writer) {
    i32::try_from(elements).expect("the request had as many elements").encode(writer);
}
