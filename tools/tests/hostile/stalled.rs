//! The requests of a client that never reads its responses.

use std::io;

use thalweg_harness::raw::BlockingConnection;
use thalweg_protocol::native::{FetchPartition, FetchRequest, FetchTopic};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset, PartitionIndex, TopicId};

use super::generator::request;

/// Sends the same request repeatedly without reading. Returns true once the socket is full.
pub fn stuff(raw: &mut BlockingConnection, asked: &[u8], bytes_max: usize) -> io::Result<bool> {
    let mut sent = 0;
    let mut at = 0;
    while sent < bytes_max {
        match raw.send_some(&asked[at..]) {
            Ok(count) => {
                sent += count;
                at = (at + count) % asked.len();
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(true),
            Err(error) => return Err(error),
        }
    }
    Ok(false)
}

/// A request that reads up to `bytes_max` from the beginning of a topic.
pub fn fetch(topic: TopicId, bytes_max: u32) -> Vec<u8> {
    let partition = FetchPartition {
        partition: PartitionIndex::new(0),
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset: Offset::ZERO,
        bytes_max,
    };
    let topics = vec![FetchTopic { topic, partitions: vec![partition] }];
    request(
        3,
        &FetchRequest {
            wait_ms_max: 0,
            bytes_min: 1,
            bytes_max,
            topics,
            rack: None,
            isolation: Isolation::ReadCommitted,
        },
    )
}
