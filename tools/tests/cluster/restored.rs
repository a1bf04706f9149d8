//! Restores a backup, and compares the restored cluster with the original and with the manifest.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::{Value, json};
use thalweg_client::{
    Admin, AdminError, Client, ConsumedRecord, Consumer, Isolation, NewTopic, Offset, OffsetQuery,
    Record, StartAt,
};
use thalweg_harness::{Broker, DEADLINE, run, thalweg};
use thalweg_queues::{UnfinishedJobs, import_save};
use tokio::time::timeout;

use super::brokers::all_topics;
use super::workload::ERASED;

/// The offsets of a partition before a run. The backup must have the records below them.
#[derive(Clone, Copy, Debug)]
struct Floor {
    last_stable: i64,
    high_watermark: i64,
}

/// The floors by topic, in the order of the partitions.
#[derive(Clone, Debug)]
pub struct Floors(BTreeMap<String, Vec<Floor>>);

impl Floors {
    /// Call this before a run.
    pub async fn ask(admin: &Admin) -> Result<Self, AdminError> {
        let mut floors = BTreeMap::new();
        for topic in all_topics(admin).await? {
            let name = topic.name.clone();
            let partitions: Vec<_> = topic.partitions.iter().map(|it| it.partition).collect();
            let stable = admin.last_stable_offsets(&name, &partitions).await?;
            let ends = admin.list_offsets(&name, OffsetQuery::Latest).await?;
            let both = stable.iter().zip(&ends).map(|(stable, end)| Floor {
                last_stable: stable.get(),
                high_watermark: end.offset.get(),
            });
            floors.insert(name, both.collect());
        }
        Ok(Self(floors))
    }
}

/// The manifest of a restored backup.
pub struct Manifest(pub Value);

/// Writes a data folder, with these further options.
pub fn restore(backup: &Path, data: &Path, options: &[&str]) -> Manifest {
    let mut restore = thalweg();
    restore.args(["backup", "restore"]).arg(backup).arg("--data-dir").arg(data).args(options);
    run(&mut restore, b"").good();
    let text = std::fs::read(backup.join("manifest.json")).unwrap();
    Manifest(serde_json::from_slice::<Value>(&text).unwrap()["backup"].take())
}

impl Manifest {
    fn topic(&self, name: &str) -> &Value {
        let found = self.0["topics"].as_array().unwrap().iter().find(|it| it["name"] == name);
        found.unwrap_or_else(|| panic!("the backup lacks topic {name}"))
    }

    pub fn log_end(&self, topic: &str, partition: i32) -> i64 {
        let index = usize::try_from(partition).unwrap();
        self.topic(topic)["partitions"][index]["log_end"].as_i64().unwrap()
    }

    /// Checks that the copy has the original's records up to the ends in the manifest, and that no
    /// end is below its floor. In the `transactional` topics, it also shows the transactions that
    /// were committed before the run, and no aborted transaction. Returns the number of equal
    /// records.
    pub async fn check_records(
        &self,
        floors: &Floors,
        clusters: Clusters<'_>,
        transactional: &[&str],
    ) -> u64 {
        assert_eq!(self.0["topics"].as_array().unwrap().len(), floors.0.len(), "{floors:?}");
        let mut equal = 0;
        for (topic, floors) in &floors.0 {
            let is_compacted = self.topic(topic)["settings"]["cleanup.policy"] == "compact";
            for (partition, floor) in (0..).zip(floors) {
                let end = self.log_end(topic, partition);
                assert!(
                    end >= floor.high_watermark,
                    "{topic}:{partition} ends at {end}: {floor:?}"
                );
                let is_erased = topic == ERASED;
                let log = Log { clusters, topic, partition, end, is_compacted, is_erased };
                equal += log.compare(Isolation::ReadUncommitted, end).await;
                if transactional.contains(&topic.as_str()) {
                    log.compare(Isolation::ReadCommitted, floor.last_stable).await;
                }
            }
        }
        equal
    }

    /// Checks that the copy has these groups and queues with the offsets of the manifest, none of
    /// which skips a record.
    pub async fn check_offsets(&self, copy: &Client, groups: &[&str]) {
        for name in groups {
            let group = self.0["groups"].as_array().unwrap().iter().find(|it| it["name"] == *name);
            let group = group.unwrap_or_else(|| panic!("the backup lacks group {name}"));
            let named = group["offsets"].as_array().unwrap();
            let restored = copy.admin().group_offsets(name).await.unwrap();
            assert_eq!(restored.len(), named.len(), "{restored:?}: {group}");
            assert!(restored.iter().any(|it| it.offset.get() > 0), "vacuous: {group}");
            for it in restored {
                let topic = it.topic.as_str();
                let partition = it.partition.get();
                let is_same = |it: &&Value| it["topic"] == topic && it["partition"] == partition;
                let saved = named.iter().find(is_same).unwrap();
                if saved["offset"] != it.offset.get() {
                    let skipped = skipped_job(copy, &group["queue"], saved, it.offset).await;
                    assert_eq!(skipped, None, "{name} is at {} instead of {saved}", it.offset);
                }
                assert!(it.offset.get() <= self.log_end(topic, partition), "{name}: {it:?}");
            }
        }
    }
}

/// The first job that a queue has skipped since its `saved` offset of the manifest. A queue moves
/// without a worker, because it passes markers and aborted records, and writes dead letters.
async fn skipped_job(
    copy: &Client,
    queue: &Value,
    saved: &Value,
    restored: Offset,
) -> Option<Offset> {
    let start = Offset::new(saved["offset"].as_i64().unwrap());
    assert!(queue.is_object() && start < restored, "{restored} instead of {saved}");
    // Without entries, all jobs from the start on must run.
    let export = saved["entries"].as_str().map(|text| Bytes::from(STANDARD.decode(text).unwrap()));
    let isolation = match queue["settings"]["share.isolation.level"].as_str() {
        Some("read_committed") => Isolation::ReadCommitted,
        _ => Isolation::ReadUncommitted,
    };
    let topic = saved["topic"].as_str().unwrap();
    let partition = i32::try_from(saved["partition"].as_i64().unwrap()).unwrap();
    let consumer = copy.consumer().assign([(topic, partition, StartAt::Offset(start))]);
    let mut consumer = consumer.isolation(isolation).stop_at_end().build().await.unwrap();
    while let Some(job) = next(&mut consumer).await.filter(|job| job.offset < restored) {
        if export.as_ref().is_none_or(|export| must_run(export, job.offset, job.key.as_deref())) {
            return Some(job.offset);
        }
    }
    None
}

/// Whether a job is neither finished nor dead in the export of its queue.
fn must_run(export: &Bytes, job: Offset, key: Option<&[u8]>) -> bool {
    let dead_below = |end| import_save(export, end).unwrap().progress.dead;
    let is_dead = dead_below(job.plus(1)) > dead_below(job);
    UnfinishedJobs::of_export(export).unwrap().contains(job, key) && !is_dead
}

#[derive(Clone, Copy)]
pub struct Clusters<'a> {
    pub copy: &'a Client,
    pub original: &'a Client,
}

/// A partition in both clusters.
struct Log<'a> {
    clusters: Clusters<'a>,
    topic: &'a str,
    partition: i32,
    /// The end in the backup.
    end: i64,
    /// Each cluster compacts at its own times, so either may lack a record.
    is_compacted: bool,
    /// The original may have erased records since the backup.
    is_erased: bool,
}

impl Log<'_> {
    /// The copy must have only records of the original, and all records below `complete_end`.
    /// Returns the number of equal records.
    async fn compare(&self, isolation: Isolation, complete_end: i64) -> u64 {
        let Self { topic, partition, is_compacted, .. } = *self;
        let open = async |client: &Client| {
            let consumer = client.consumer().assign([(topic, partition, StartAt::Earliest)]);
            consumer.isolation(isolation).stop_at_end().build().await.unwrap()
        };
        let mut copy = open(self.clusters.copy).await;
        let mut original = open(self.clusters.original).await;
        let mut ours = self.next_restored(&mut copy).await;
        let mut theirs = next(&mut original).await;
        let mut equal = 0;
        let at = format!("{topic}:{partition} with {isolation:?}");
        while ours.is_some() || offset(theirs.as_ref()) < complete_end {
            let our_offset = offset(ours.as_ref());
            let their_offset = offset(theirs.as_ref());
            match our_offset.cmp(&their_offset) {
                Ordering::Less => {
                    assert!(is_compacted || self.is_erased, "{at}: only the copy has {ours:?}");
                }
                Ordering::Greater => {
                    let may_lack = is_compacted || their_offset >= complete_end;
                    assert!(may_lack, "{at}: the copy lacks {theirs:?}");
                }
                Ordering::Equal => {
                    assert_eq!(ours, theirs, "{at}");
                    equal += 1;
                }
            }
            if our_offset <= their_offset {
                ours = self.next_restored(&mut copy).await;
            }
            if their_offset <= our_offset {
                theirs = next(&mut original).await;
            }
        }
        equal
    }

    /// Returns the copy's next record from the backup. Only dead letters may follow the backup's
    /// end: a restored queue writes the letters that were still due.
    async fn next_restored(&self, copy: &mut Consumer) -> Option<ConsumedRecord> {
        loop {
            let record = next(copy).await?;
            if record.offset.get() < self.end {
                return Some(record);
            }
            let is_letter = record.headers.last("__dlq.errors.group").is_some();
            assert!(is_letter, "{record:?} is beyond the backup's end, {}", self.end);
        }
    }
}

async fn next(consumer: &mut Consumer) -> Option<ConsumedRecord> {
    timeout(DEADLINE, consumer.next()).await.unwrap().map(Result::unwrap)
}

/// The end of a log comes after all records.
fn offset(record: Option<&ConsumedRecord>) -> i64 {
    record.map_or(i64::MAX, |it| it.offset.get())
}

#[test]
fn restored_queue_may_pass_only_dead_and_finished_jobs() {
    const AVAILABLE: u8 = 1;
    const DEAD: u8 = 4;
    // An export of version 1 that is scanned up to offset 9, with no waiting records.
    let mut export = [&1_u16.to_be_bytes()[..], &9_i64.to_be_bytes(), &[0; 8]].concat();
    for (offset, state) in [(3_i64, DEAD), (5, AVAILABLE)] {
        let attempts = 1_u16;
        export.extend(offset.to_be_bytes());
        export.push(state);
        export.extend(attempts.to_be_bytes());
    }
    let export = Bytes::from(export);
    let jobs: Vec<_> = (0..11).filter(|at| must_run(&export, Offset::new(*at), None)).collect();
    assert_eq!(jobs, [5, 9, 10]);
}

#[tokio::test]
async fn restored_queue_may_pass_a_marker_without_entries() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(folder.path());
    let client = Client::builder().bootstrap(&broker.address).build().unwrap();
    client.admin().create_topic(NewTopic::new("jobs").partitions(1)).await.unwrap();
    // The jobs get the offsets 0 and 2, and the markers 1 and 3.
    let mut producer = client.producer().transactional("sender").await.unwrap();
    for value in ["finished", "ready"] {
        let mut transaction = producer.begin().await.unwrap();
        transaction.send(Record::to("jobs").value(value)).await.unwrap();
        transaction.commit().await.unwrap();
    }
    let queue = json!({ "settings": {} });
    let saved = json!({ "topic": "jobs", "partition": 0, "offset": 1 });
    for (restored, skipped) in [(2, None), (3, Some(Offset::new(2)))] {
        assert_eq!(skipped_job(&client, &queue, &saved, Offset::new(restored)).await, skipped);
    }
}
