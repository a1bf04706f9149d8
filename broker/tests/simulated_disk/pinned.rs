//! A client that does not read its responses keeps deleted segments on disk. They are counted, and
//! the connection is closed when their space is needed.

use std::path::PathBuf;

use thalweg_client::Offset;
use thalweg_harness::raw::{Connection, native_header};
use thalweg_harness::until_blocking;
use thalweg_protocol::codec::Chunks;
use thalweg_protocol::frame::request_frame;
use thalweg_protocol::native::{Api, FetchPartition, FetchRequest, FetchTopic};
use thalweg_protocol::{Isolation, LeaderEpoch, PartitionIndex, TopicId};
use thalweg_storage::fs::FileSystem;
use thalweg_units::{ByteSize, Millis};
use tokio::io::AsyncReadExt;

use crate::simulated_disk::machine::{BrokerOnDisk, TOPIC};

const SEGMENT_BYTES: usize = 8 * 1024 * 1024;

/// Enough to exceed the buffers of both sockets.
const REQUESTS: u32 = 6;

const PINNED: &str = "thalweg_pinned_deleted_bytes{directory=\"/data\"}";
const CLOSED: &str = "thalweg_connections_closed_total{reason=\"pins_deleted\"}";

fn fetch(correlation: u32, topic: TopicId) -> Chunks {
    let partition = FetchPartition {
        partition: PartitionIndex::new(0),
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset: Offset::ZERO,
        bytes_max: u32::try_from(SEGMENT_BYTES).unwrap(),
    };
    let bytes_max = partition.bytes_max;
    let topics = vec![FetchTopic { topic, partitions: vec![partition] }];
    request_frame(
        &native_header(Api::Fetch.number(), Api::Fetch.range().version_max, correlation),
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

impl BrokerOnDisk {
    /// Requests the first segment several times without reading the responses.
    fn request_without_reading(&self, topic: TopicId) -> Connection {
        let address = self.broker().addresses()[0].to_string();
        self.run(async {
            let mut raw = Connection::greeted(&address).await;
            for correlation in 2..2 + REQUESTS {
                raw.send(&fetch(correlation, topic)).await;
            }
            raw
        })
    }

    fn log_file(&self, base_offset: i64) -> PathBuf {
        self.folder(0).join(format!("{base_offset:020}.log"))
    }
}

#[test]
#[ignore = "slow: takes seconds"]
fn reader_of_deleted_segments_is_closed_for_space() {
    let mut machine = BrokerOnDisk::start_with(|config| {
        // Raise other limits, so that they do not close the connection.
        config.limits.slow_reader_ms_max = Millis::hours(1);
        config.limits.bytes_in_flight_max = ByteSize::mib(64);
    });
    let segment_bytes = SEGMENT_BYTES.to_string();
    machine.create_topic(1, &[("segment.bytes", &segment_bytes)]);
    let mut random = fastrand::Rng::with_seed(1);
    let mut records = 0;
    while machine.disk.list(&machine.folder(0)).unwrap().iter().filter(|it| is_log(it)).count() < 2
    {
        let value: String =
            std::iter::repeat_with(|| random.alphanumeric()).take(500_000).collect();
        machine.publish(0, &value);
        records += 1;
    }
    let topic = machine.run(machine.client().admin().describe_topic(TOPIC)).unwrap().id;
    let mut sleeper = machine.request_without_reading(topic);
    let begun = "thalweg_requests_total{protocol=\"native\",request=\"fetch\"}";
    until_blocking("the requests are processed", || {
        machine.metric(begun).unwrap_or_default() >= f64::from(REQUESTS)
    });
    let first = machine.log_file(0);
    let end = Offset::new(records);
    machine.run(machine.client().admin().delete_records(TOPIC, 0, end)).unwrap();
    assert!(!machine.disk.exists(&first), "vacuous: the segment was not deleted");
    let pinned = machine.metric(PINNED).unwrap();
    assert!(pinned > 7.0e6, "{pinned} bytes are pinned");
    let used = machine.disk.used_bytes();

    // With enough free space, the connection remains open.
    machine.publish(0, "there is enough space");
    assert_eq!(machine.metric(CLOSED), Some(0.0));

    machine.disk.set_capacity(Some(used));
    until_blocking("the connection is closed", || machine.metric(CLOSED) == Some(1.0));
    until_blocking("the space is released", || machine.metric(PINNED) == Some(0.0));
    // The client reads the buffered bytes and then the end of the stream.
    machine.run(async {
        let mut sink = vec![0; 1 << 20];
        while sleeper.stream.read(&mut sink).await.is_ok_and(|read| read > 0) {}
    });
    machine.publish(0, "room again");
}

fn is_log(path: &std::path::Path) -> bool {
    path.extension().is_some_and(|ending| ending == "log")
}
