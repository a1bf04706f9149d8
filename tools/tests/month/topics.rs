//! The topics of the month, and the content of their records.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use thalweg_client::{Admin, ConsumedRecord, NewQueue, NewTopic};
use thalweg_harness::run;
use thalweg_test::history::RecordId;

use crate::load::{Content, JOBS, QUEUE};

pub const PLAIN: &str = "events";
pub const COMPACTED: &str = "profiles";
/// Gets records only on the first day.
pub const QUIET: &str = "archive";
pub const TOPICS: [&str; 4] = [PLAIN, COMPACTED, JOBS, QUIET];
pub const PARTITIONS: i32 = 3;

pub async fn create(admin: &Admin) {
    for name in TOPICS {
        let mut topic = NewTopic::new(name).partitions(PARTITIONS);
        if name == COMPACTED {
            topic = topic.config("cleanup.policy", "compact");
        }
        admin.create_topic(topic).await.unwrap();
    }
    admin.create_queue(NewQueue::new(QUEUE).topic(JOBS)).await.unwrap();
}

/// Each load has a new producer for each topic.
pub fn producer(load: u32, topic: &str) -> u32 {
    let index = TOPICS.iter().position(|name| *name == topic).unwrap();
    10 * load + u32::try_from(index).unwrap()
}

const fn load_of(id: RecordId) -> u32 {
    id.producer / 10
}

/// Every second load replaces or deletes the keys of the load before. So the group has read a
/// record before compaction may remove it.
pub fn key(id: RecordId) -> String {
    format!("{}-{}", load_of(id) / 2, id.number)
}

pub fn is_tombstone(topic: &str, id: RecordId) -> bool {
    topic == COMPACTED && load_of(id) % 2 == 1 && id.number.is_multiple_of(2)
}

/// The header identifies tombstones, too, and can be found in files.
pub fn content(topic: &str, id: RecordId) -> Content {
    let value = (!is_tombstone(topic, id)).then(|| id.value(20..30).into_bytes());
    Content { key: Some(key(id)), value, id_header: Some(format!("<id {id}>")), timestamp: None }
}

pub fn identify(record: &ConsumedRecord) -> RecordId {
    let header = record.headers.last("id").flatten();
    let id = header.and_then(|bytes| parse_header(str::from_utf8(bytes).ok()?));
    id.filter(|id| content(record.topic.as_str(), *id).value.as_deref() == record.value.as_deref())
        .unwrap_or(RecordId::UNKNOWN)
}

/// The records whose bytes are in the segments below this folder.
pub fn stored_in(folder: &Path) -> BTreeSet<RecordId> {
    let mut grep = Command::new("grep");
    grep.env("LC_ALL", "C").args(["-rahoE", "--include=*.log", "<id [0-9]+/[0-9]+>"]).arg(folder);
    run(&mut grep, b"").stdout.lines().filter_map(parse_header).collect()
}

fn parse_header(header: &str) -> Option<RecordId> {
    let (producer, number) = header.strip_prefix("<id ")?.strip_suffix('>')?.split_once('/')?;
    Some(RecordId { producer: producer.parse().ok()?, number: number.parse().ok()? })
}
