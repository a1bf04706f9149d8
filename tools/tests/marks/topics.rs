//! Writes marked and other records, erases the marked ones, and compares the others.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::Value;
use thalweg_client::{Client, Compression, Record, TimestampMs};
use thalweg_harness::{DEADLINE, Ran, say, until_blocking};
use thalweg_operations::clock::wall_clock;

const HEADER: &str = "owner";

/// The records that one call writes to each partition, without those with marks.
const OTHERS: usize = 8;

/// A topic, a partition and an offset.
type Position = (String, i64, i64);

/// The text that all records of a person have.
pub fn mark(person: u64) -> String {
    format!("marked-{person:04}-secret")
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct WrittenRecord {
    key: String,
    value: String,
    timestamp: i64,
}

/// Topics with two partitions each, and all that was written to them.
pub struct MarkedTopics {
    client: Client,
    names: Vec<&'static str>,
    /// Each acknowledged record, and whether its transaction was aborted.
    written: Mutex<BTreeMap<Position, (WrittenRecord, bool)>>,
    writes: AtomicUsize,
}

impl MarkedTopics {
    pub const PARTITIONS: i32 = 2;

    pub fn new(client: Client, names: &[&'static str]) -> Self {
        Self { client, names: names.to_vec(), written: Mutex::default(), writes: 0.into() }
    }

    /// Writes a record of each person to each partition, at a random place among other records.
    /// The codecs take turns.
    pub async fn write(&self, persons: &[u64]) {
        let (codec, records) = self.next_records(persons);
        let builder = self.client.producer().compression(codec).delivery_timeout(DEADLINE);
        let producer = builder.build().await.unwrap();
        let mut receipts = Vec::new();
        for (topic, partition, record) in &records {
            receipts.push(producer.send(to_send(topic, *partition, record)).await.unwrap());
        }
        for (receipt, (topic, partition, record)) in receipts.into_iter().zip(records) {
            self.note(topic, partition, receipt.await.unwrap().offset.get(), record, false);
        }
    }

    /// Like [`Self::write`], in a transaction.
    pub async fn transact(&self, persons: &[u64], commits: bool) {
        let (codec, records) = self.next_records(persons);
        let builder = self.client.producer().compression(codec);
        let mut producer = builder.transactional("marks").await.unwrap();
        let mut transaction = producer.begin().await.unwrap();
        let mut receipts = Vec::new();
        for (topic, partition, record) in &records {
            receipts.push(
                transaction.send_with_receipt(to_send(topic, *partition, record)).await.unwrap(),
            );
        }
        for (receipt, (topic, partition, record)) in receipts.into_iter().zip(records) {
            self.note(topic, partition, receipt.await.unwrap().offset.get(), record, !commits);
        }
        if commits { transaction.commit().await } else { transaction.abort().await }.unwrap();
    }

    fn next_records(&self, persons: &[u64]) -> (Compression, Vec<(&str, i32, WrittenRecord)>) {
        let write = self.writes.fetch_add(1, Ordering::Relaxed);
        let mut random = fastrand::Rng::with_seed(write as u64);
        let mut records = Vec::new();
        for topic in &self.names {
            for partition in 0..Self::PARTITIONS {
                let others = (0..OTHERS).map(|index| format!("other-{write}-{index}"));
                let mut keys: Vec<_> = others.chain(persons.iter().copied().map(mark)).collect();
                random.shuffle(&mut keys);
                for key in keys {
                    let noise: String = (0..100).map(|_| random.alphanumeric()).collect();
                    let value = format!(r#"{{"owner":"{key}","noise":"{noise}"}}"#);
                    let timestamp = wall_clock().get() - random.i64(0..1_000);
                    records.push((*topic, partition, WrittenRecord { key, value, timestamp }));
                }
            }
        }
        (Compression::ALL[write % Compression::ALL.len()], records)
    }

    fn note(&self, topic: &str, partition: i32, offset: i64, record: WrittenRecord, aborted: bool) {
        assert!(offset >= 0, "the offset of {record:?} is unknown");
        let position = (topic.to_owned(), partition.into(), offset);
        assert_eq!(self.written.lock().unwrap().insert(position, (record, aborted)), None);
    }

    /// The number of records that have the mark of this person.
    pub fn records_of(&self, person: u64) -> usize {
        self.written.lock().unwrap().values().filter(|it| it.0.key == mark(person)).count()
    }

    /// Asserts that consumers get exactly the records that were written, except those of the
    /// `erased` persons. Nothing may be written meanwhile.
    pub fn check(&self, run: &dyn Fn(&[&str]) -> Ran, erased: &[u64]) {
        let marks: Vec<_> = erased.iter().copied().map(mark).collect();
        let written = self.written.lock().unwrap();
        for isolation in ["read_uncommitted", "read_committed"] {
            let mut read = BTreeMap::new();
            for topic in &self.names {
                let consume = ["consume", topic, "--format", "json", "--isolation", isolation];
                let lines = run(&[&consume[..], &["--timeout", "2m"]].concat()).good().json_lines();
                read.extend(lines.iter().map(|line| parse(topic, line)));
            }
            for (position, (record, is_aborted)) in written.iter() {
                let is_hidden = *is_aborted && isolation == "read_committed";
                let expected = (!is_hidden && !marks.contains(&record.key)).then_some(record);
                assert_eq!(read.remove(position).as_ref(), expected, "{position:?}, {isolation}");
            }
            assert_eq!(read, BTreeMap::new(), "nobody has written these records");
        }
    }
}

fn to_send<'a>(topic: &'a str, partition: i32, record: &'a WrittenRecord) -> Record<'a> {
    let WrittenRecord { key, value, timestamp } = record;
    let record = Record::to(topic).partition(partition).key(key).value(value);
    record.header(HEADER, key).timestamp(TimestampMs::new(*timestamp))
}

fn parse(topic: &str, line: &Value) -> (Position, WrittenRecord) {
    let number = |field: &str| line[field].as_i64().unwrap();
    let text = |field: &str| line[field].as_str().unwrap().to_owned();
    assert_eq!(line["headers"][0][1], line["key"], "{line}");
    let record =
        WrittenRecord { key: text("key"), value: text("value"), timestamp: number("timestamp") };
    ((topic.to_owned(), number("partition"), number("offset")), record)
}

/// Repeats `thalweg erase` with these arguments, and follows its advice, until it is complete.
pub fn erase_completely(run: &dyn Fn(&[&str]) -> Ran, arguments: &[&str]) {
    let options = ["--yes", "--accept", "large-share", "--wait", "20s", "--output", "json"];
    until_blocking("the erasure is complete", || {
        let ran = run(&[&["erase"], arguments, &options].concat());
        assert!(ran.code < 2 && !ran.stdout.contains("-secret"), "{ran:?}");
        if ran.code == 0 {
            assert_eq!(ran.json()["result"], "complete");
            return Ok(());
        }
        say(&format!("        not complete yet: {}", ran.stderr.trim().replace('\n', " ")));
        if ran.stderr.contains("stray-files") {
            run(&["cluster", "stray", "--remove", "--yes"]);
        }
        Err(ran)
    });
}
