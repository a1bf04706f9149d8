//! A steady load on three topics: for each topic and codec, an idempotent producer that numbers its
//! records.

use std::time::Duration;

use thalweg_client::{Client, ConsumedRecord, NewTopic};
use thalweg_test::history::{Journal, RecordId};

use crate::load::{CODECS, Content, Load, Writer, WriterPace, partitions};

/// A topic that is acknowledged when it is synced on disk, one that is acknowledged when it is in
/// memory, and a compacted one.
pub const TOPICS: [&str; 3] = ["synced", "replicated", COMPACTED];

pub const COMPACTED: &str = "compacted";

/// The topic in which `make chaos ALL=1` erases records.
pub const ERASED: &str = "erased";

pub const PARTITIONS: i32 = 3;

/// The number of records that a producer sends at a time, and the interval. All producers together
/// send 1,500 records per second.
const RECORDS: u32 = 5;
const PAUSE: Duration = Duration::from_millis(50);

/// The number of keys of each producer, and the number of records after which one of them is
/// deleted.
const KEYS: u32 = 20;
const DELETES: u32 = 7;

/// Small, so that segments are rolled during faults and compaction has enough to do.
const SEGMENT: &str = "64KiB";
const BATCH_BYTES: usize = 16 * 1024;

pub fn key(id: RecordId) -> String {
    format!("{}-{}", id.producer, id.number % KEYS)
}

/// `None` for a tombstone, which deletes the key.
pub fn value(id: RecordId) -> Option<String> {
    (!id.number.is_multiple_of(DELETES)).then(|| id.value(20..600))
}

/// The id is in a header, because a tombstone has no value.
fn content(id: RecordId) -> Content {
    let value = value(id).map(String::into_bytes);
    Content { key: Some(key(id)), value, id_header: Some(id.value(0..1)), timestamp: None }
}

fn identify(record: &ConsumedRecord) -> RecordId {
    let id = RecordId::of(record.headers.last("id").flatten());
    let is_whole = record.key.as_deref() == Some(key(id).as_bytes())
        && record.value.as_deref() == value(id).as_ref().map(String::as_bytes);
    if is_whole { id } else { RecordId::UNKNOWN }
}

pub async fn create_topics(client: &Client, topics: &[&str]) {
    for topic in topics {
        let new = NewTopic::new(*topic).partitions(PARTITIONS);
        let new = new.config("segment.bytes", SEGMENT).config("max.message.bytes", SEGMENT);
        let new = match *topic {
            COMPACTED => new
                .config("cleanup.policy", "compact")
                .config("min.cleanable.dirty.ratio", "0.1")
                .config("delete.retention.ms", "1000"),
            durability => new.config("durability", durability),
        };
        client.admin().create_topic(new).await.unwrap();
    }
}

pub async fn start_load(client: &Client, topics: &[&'static str]) -> Load {
    start_load_with_pause(client, topics, PAUSE).await
}

pub async fn start_load_with_pause(
    client: &Client,
    topics: &[&'static str],
    pause: Duration,
) -> Load {
    let mut writers = Vec::new();
    for &topic in topics {
        for (number, codec) in (0..).zip(CODECS) {
            let producer = client.producer().compression(codec).batch_bytes(BATCH_BYTES);
            writers.push(Writer {
                uses_partitioner: true,
                content: Box::new(content),
                pace: WriterPace::Steady { records: RECORDS, interval: pause },
                ..Writer::new(number, producer, partitions(topic, 0..PARTITIONS))
            });
        }
    }
    Load::start(&Journal::start(topics).identify_with(identify), writers).await
}
