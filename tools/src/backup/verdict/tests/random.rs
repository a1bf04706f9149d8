//! Updates a backup through random histories of a cluster: each run refuses, or its verdict names
//! every record that the backup loses or skips.
//!
//! Each record has a unique id. The ground truth compares the ids in the cluster with the ids in
//! the backup, and uses neither the manifest nor a verdict.

use std::collections::BTreeMap;

use fastrand::Rng;
use thalweg_client::PartitionIndex;
use thalweg_harness::{histories, totals};
use thalweg_verdicts::Verdict;
use thalweg_verdicts::table::backup::{self, PRUNE, SKIP_DAMAGED};

use super::{file, gap, inventory, manifest, tiered, topic};
use crate::backup::losses;
use crate::backup::manifest::{BackedUpPartition, BackedUpTopic, Manifest};
use crate::backup::verdict::{self, InventoryFacts, LogFacts, PartitionName, ReuseFacts};

const RUNS: usize = 12;

/// The number of the compacted topic, which each run copies anew.
const COMPACTED: u8 = 2;

totals! { healthy_runs, refused_runs, lost_records, last_copies, skipped_records, mixed_histories }

#[derive(Clone, Copy)]
struct Record {
    id: u64,
    is_damaged: bool,
    /// An older data folder can bring a deleted record back, which the backup need not copy again.
    was_deleted: bool,
}

#[derive(Clone, Default)]
struct Log {
    /// All records by their offsets, including the deleted records.
    records: BTreeMap<i64, Record>,
    start: i64,
    local_start: i64,
    end: i64,
}

/// The number of a topic, and the index of its partition.
type LogId = (u8, u8);

/// The ids of a partition's records in the backup, by their offsets.
type Copied = BTreeMap<i64, u64>;

#[derive(Default)]
struct Cluster {
    logs: BTreeMap<LogId, Log>,
    last_topic: u8,
    last_record: u64,
}

struct Backup {
    manifest: Manifest,
    records: BTreeMap<LogId, Copied>,
    /// The end of each log when it was copied.
    ends: BTreeMap<LogId, i64>,
}

/// One run. It acts as `create.rs` and `copy.rs` do, but on records in memory.
struct Update<'a> {
    former: Option<&'a Backup>,
    options: Vec<&'static str>,
    is_without_remote: bool,
    has_damaged_files: bool,
    /// The ends of the copies cannot be read in the logs.
    is_unreadable: bool,
    /// The number of replaced logs that an unreadable end has hidden.
    mixed_logs: u64,
    verdict: Verdict,
}

impl Cluster {
    fn grow(&mut self, rng: &mut Rng) {
        if self.logs.is_empty() || rng.u8(..6) == 0 {
            self.last_topic += 1;
            for index in 0..rng.u8(1..=2) {
                self.logs.insert((self.last_topic, index), Log::default());
            }
        }
        for log in self.logs.values_mut() {
            for _ in 0..rng.u8(..4) {
                self.last_record += 1;
                let record = Record { id: self.last_record, is_damaged: false, was_deleted: false };
                log.records.insert(log.end, record);
                log.end += 1;
            }
            log.local_start = rng.i64(log.local_start..=log.end);
        }
    }

    fn harm(&mut self, rng: &mut Rng) {
        let Some(id) = rng.choice(self.logs.keys().copied()) else { return };
        let log = self.logs.get_mut(&id).unwrap();
        let offset = rng.i64(0..=log.end);
        match rng.u8(..12) {
            0 => self.logs.retain(|(number, _), _| *number != id.0),
            1 => self.logs.retain(|(number, index), _| *number != id.0 || *index == 0),
            2..=4 => log.go_back(offset, rng.i64(0..=offset)),
            5..=7 => log.delete_before(offset),
            _ => {
                if let Some(record) = log.records.get_mut(&offset) {
                    record.is_damaged = !record.is_damaged;
                }
            }
        }
    }

    /// The topics, with an empty entry for each partition.
    fn topics(&self) -> BTreeMap<u8, BackedUpTopic> {
        let mut topics = BTreeMap::new();
        for &(number, _) in self.logs.keys() {
            let new = || {
                let plain = topic(number, Vec::new());
                if is_tiered(number) { tiered(plain) } else { plain }
            };
            topics
                .entry(number)
                .or_insert_with(new)
                .partitions
                .push(BackedUpPartition::empty(0, 0));
        }
        topics
    }
}

fn is_tiered(topic_number: u8) -> bool {
    !topic_number.is_multiple_of(2)
}

impl Log {
    /// An unclean election, or a start from an older data folder.
    fn go_back(&mut self, end: i64, start: i64) {
        self.records.retain(|offset, _| *offset < end);
        self.start = self.start.min(start);
        self.local_start = self.local_start.min(end);
        self.end = end;
    }

    fn delete_before(&mut self, start: i64) {
        self.start = self.start.max(start);
        self.local_start = self.local_start.max(start);
        for (_, record) in self.records.range_mut(..start) {
            record.was_deleted = true;
        }
    }

    fn can_read(&self, offset: i64, id: u64) -> bool {
        self.records.get(&offset).is_some_and(|record| record.id == id && !record.is_damaged)
    }
}

impl Update<'_> {
    fn run(&mut self, cluster: &Cluster) -> Backup {
        let former = self.former.map(|former| &former.manifest);
        let mut topics = cluster.topics();
        let listed: Vec<_> = topics.values().cloned().collect();
        let facts = InventoryFacts {
            is_without_remote: self.is_without_remote,
            ..inventory(former, &listed)
        };
        self.verdict.extend(facts.verdict());

        let mut records = BTreeMap::new();
        for (&id, log) in &cluster.logs {
            let topic = topics.get_mut(&id.0).unwrap();
            let (partition, copied) = self.copy(topic, id, log);
            topic.partitions[usize::from(id.1)] = partition;
            records.insert(id, copied);
        }
        let manifest = manifest(topics.into_values().collect());
        self.verdict.extend(verdict::of_manifest(&manifest, former));
        if let Some(former) = former {
            self.verdict.extend(losses::verdict(former, &manifest));
        }
        let ends = cluster.logs.iter().map(|(id, log)| (*id, log.end)).collect();
        Backup { manifest, records, ends }
    }

    /// The offset from which the backup should have the records of this log.
    fn first_wanted(&self, id: LogId, log: &Log) -> i64 {
        if self.is_without_remote && is_tiered(id.0) { log.local_start } else { log.start }
    }

    fn copy(&mut self, topic: &BackedUpTopic, id: LogId, log: &Log) -> (BackedUpPartition, Copied) {
        let name = PartitionName::new(topic, PartitionIndex::new(id.1.into()));
        let former_topics = self.former.map(|former| former.manifest.topics.as_slice());
        let former_topic = former_topics.unwrap_or_default().iter().find(|it| it.id == topic.id);
        let former = former_topic.and_then(|topic| topic.partitions.get(usize::from(id.1)));
        let former_records = self.former.and_then(|former| former.records.get(&id));
        let mut records = former_records.cloned().unwrap_or_default();
        let start = self.first_wanted(id, log);
        records.retain(|offset, _| *offset >= start);

        let is_replaced = records.last_key_value().is_some_and(|(offset, copied)| {
            log.records.get(offset).is_some_and(|record| record.id != *copied)
        });
        let is_unreadable = self.is_unreadable && !records.is_empty();
        self.mixed_logs += u64::from(is_replaced && is_unreadable);
        let facts = LogFacts {
            name,
            former,
            wanted: start..log.end,
            is_without_remote: self.is_without_remote && is_tiered(id.0),
            is_replaced: is_replaced && !is_unreadable,
        };
        self.verdict.extend(facts.verdict());

        let kept = facts.kept().filter(|_| id.0 != COMPACTED && !self.has_damaged_files);
        if kept.is_none() {
            records.clear();
        }
        let mut partition = kept.unwrap_or_else(|| BackedUpPartition::empty(start, 0));
        partition.remote_start = facts.is_without_remote.then_some(log.start);
        let gaps = partition.segments.iter().filter(|file| file.is_gap());
        let reuse = ReuseFacts {
            comparison_failure: is_unreadable.then(|| "timeout".to_owned()),
            has_damaged_file: self.has_damaged_files,
            lost_ranges: gaps.map(|gap| gap.base_offset..gap.end_offset).collect(),
        };
        self.verdict.extend(reuse.verdict(name));

        for (&offset, record) in log.records.range(partition.log_end..) {
            let next = offset + 1;
            if record.is_damaged {
                self.verdict.extend(verdict::of_damage(name, former, offset..next));
                partition.segments.push(gap(offset..next));
            } else {
                records.insert(offset, record.id);
                partition.segments.push(file(offset..next));
            }
            partition.log_end = next;
        }
        (partition, records)
    }

    fn demand_name(&self, (number, index): LogId, offset: i64, harm: &str) -> Result<(), String> {
        if self.verdict.names_record(&format!("t{number}"), index.into(), offset) {
            return Ok(());
        }
        Err(format!("t{number}:{index} {harm} offset {offset} silently: {:?}", self.verdict))
    }

    /// A record that leaves the backup is named. Its last copy goes only with `--prune`, unless the
    /// cluster has deleted the record.
    fn check_losses(
        &self,
        cluster: &Cluster,
        new: &Backup,
        totals: &mut Totals,
    ) -> Result<(), String> {
        for (&id, former_records) in self.former.into_iter().flat_map(|former| &former.records) {
            for (&offset, &record) in former_records {
                if new.has(id, offset, record) {
                    continue;
                }
                totals.lost_records += 1;
                self.demand_name(id, offset, "loses")?;
                let is_last_copy = cluster.logs.get(&id).is_none_or(|log| {
                    offset >= self.first_wanted(id, log) && !log.can_read(offset, record)
                });
                totals.last_copies += u64::from(is_last_copy);
                if is_last_copy && !self.options.contains(&PRUNE) && self.mixed_logs == 0 {
                    return Err(format!("{id:?} loses the last copy of offset {offset} unasked"));
                }
            }
        }
        Ok(())
    }

    /// A record that the backup lacks is named, if the cluster has that record, or has written and
    /// deleted it since the former run.
    fn check_skips(
        &self,
        cluster: &Cluster,
        new: &Backup,
        totals: &mut Totals,
    ) -> Result<(), String> {
        for (&id, log) in &cluster.logs {
            let former_end = self.former.and_then(|former| former.ends.get(&id));
            for (&offset, record) in &log.records {
                let is_due = !record.was_deleted || former_end.is_some_and(|end| offset >= *end);
                if is_due && !new.has(id, offset, record.id) {
                    totals.skipped_records += 1;
                    self.demand_name(id, offset, "skips")?;
                }
            }
        }
        Ok(())
    }
}

impl Backup {
    fn has(&self, id: LogId, offset: i64, record: u64) -> bool {
        self.records.get(&id).and_then(|copied| copied.get(&offset)) == Some(&record)
    }
}

fn run_history(seed: u64, totals: &mut Totals) -> Result<(), String> {
    let mut rng = Rng::with_seed(seed);
    let is_healthy = rng.u8(..8) == 0;
    let mut cluster = Cluster::default();
    let mut former = None;
    for _ in 0..RUNS {
        for _ in 0..rng.u8(1..=2) {
            cluster.grow(&mut rng);
            if !is_healthy && rng.bool() {
                cluster.harm(&mut rng);
            }
        }
        let mut one_in = |runs: u8| !is_healthy && rng.u8(..runs) == 0;
        let mut update = Update {
            former: former.as_ref(),
            options: [PRUNE, SKIP_DAMAGED].into_iter().filter(|_| one_in(2)).collect(),
            is_without_remote: one_in(5),
            has_damaged_files: one_in(10),
            is_unreadable: one_in(8),
            mixed_logs: 0,
            verdict: Verdict::default(),
        };
        let new = update.run(&cluster);
        if is_healthy && !update.verdict.findings().is_empty() {
            return Err(format!("a healthy run has findings: {:?}", update.verdict));
        }
        totals.healthy_runs += u64::from(is_healthy);
        if !update.verdict.rule(&update.options).refusals.is_empty() {
            totals.refused_runs += 1;
            continue;
        }
        update.check_losses(&cluster, &new, totals)?;
        update.check_skips(&cluster, &new, totals)?;
        if update.mixed_logs > 0 {
            // The remedy is a new backup, because no later run can notice the mixture.
            assert!(update.verdict.has(backup::UNCOMPARED_RECORDS), "SEED={seed}");
            totals.mixed_histories += 1;
            former = None;
        } else {
            former = Some(new);
        }
    }
    Ok(())
}

#[test]
fn update_refuses_or_names_every_missing_record() {
    histories::run_all(300, run_history);
}
