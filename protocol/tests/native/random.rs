//! Tests that random messages of every kind are decoded to equal values. A failure names its seed.

use std::fmt::Debug;

use fastrand::Rng;
use thalweg_protocol::access::*;
use thalweg_protocol::frame::{
    FrameReader, decode_body, decode_request_header, decode_response_header, error_frame,
    request_frame, response_frame,
};
use thalweg_protocol::native::*;
use thalweg_protocol::testing::Sample;
use thalweg_protocol::with_native_request;

/// The number of messages of each kind.
const ROUNDS: u64 = 300;

/// Encodes and decodes one random request and response of each kind.
fn round_trip<R>(seed: u64)
where
    R: Request + Sample + PartialEq + Debug,
    R::Response: Sample + PartialEq + Debug,
{
    let rng = &mut Rng::with_seed(seed);
    let mut header = RequestHeader::sample(rng);
    let request = R::sample(rng);
    // Older versions omit fields.
    header.version = header.version.max(R::API.range().version_max);
    let mut answer = ResponseHeader::sample(rng);
    let failed = answer.clone();
    answer.error = None;
    let response = R::Response::sample(rng);

    let mut frames = FrameReader::new(usize::MAX);
    let mut sent = request_frame(&header, &request);
    sent.extend(response_frame(&answer, Some(&response)));
    if failed.error.is_some() {
        sent.extend(error_frame(&failed));
    }
    for chunk in sent {
        assert!(!chunk.is_empty());
        frames.buffer().extend_from_slice(&chunk);
    }
    let mut next = || frames.next_frame().unwrap().unwrap();

    let (found, body) = decode_request_header(next()).unwrap();
    assert_eq!(found, header, "{:?}, seed {seed}", R::API);
    assert_eq!(decode_body::<R>(body), Ok(request), "{:?}, seed {seed}", R::API);
    let (found, body) = decode_response_header(next()).unwrap();
    assert_eq!(found, answer, "{:?}, seed {seed}", R::API);
    assert_eq!(decode_body::<R::Response>(body), Ok(response), "{:?}, seed {seed}", R::API);
    if failed.error.is_some() {
        let (found, body) = decode_response_header(next()).unwrap();
        assert_eq!(found, failed, "{:?}, seed {seed}", R::API);
        assert_eq!(body.remaining(), 0);
    }
    assert_eq!(frames.buffered_bytes(), 0);
}

#[test]
fn random_messages_round_trip() {
    for api in Api::ALL {
        for seed in 0..ROUNDS {
            with_native_request!(api, R => round_trip::<R>(seed));
        }
    }
}

/// The size of the smallest encoded value. Limits of array counts depend on it.
fn fewest_bytes<T: Wire + Sample>() {
    for seed in 0..100 {
        let mut writer = thalweg_protocol::codec::Writer::new();
        T::sample(&mut Rng::with_seed(seed)).encode(&mut writer);
        let name = std::any::type_name::<T>();
        assert!(writer.len() >= T::BYTES_MIN, "{name}, seed {seed}: {} bytes", writer.len());
    }
}

#[test]
fn minimum_sizes_are_correct() {
    fewest_bytes::<RequestHeader>();
    fewest_bytes::<ResponseHeader>();
    fewest_bytes::<Tags>();
    fewest_bytes::<ProduceTopic>();
    fewest_bytes::<FetchedPartition>();
    fewest_bytes::<ReplicaFetchPartition>();
    fewest_bytes::<ReplicaFetchedPartition>();
    fewest_bytes::<DescribedTopic>();
    fewest_bytes::<OffsetQuery>();
    fewest_bytes::<Acl>();
    fewest_bytes::<AclFilter>();
    fewest_bytes::<AccessChange>();
    fewest_bytes::<Quota>();
    fewest_bytes::<ScramCredential>();
    fewest_bytes::<Vec<String>>();
    fewest_bytes::<Option<EpochEnd>>();
}
