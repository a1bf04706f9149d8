//! Keeps the fate of every record, and judges each lock that a worker gets.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_base::Monotonic;
use thalweg_queues::Receipt;

use crate::log::{Log, Record};

/// One delivery, as its worker sees it.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    pub receipt: Receipt,
    pub record: Record,
    pub locked_until: Monotonic,
}

#[derive(Default)]
pub struct Judge {
    /// The jobs that workers have not ended.
    pub jobs: Vec<Job>,
    /// Order is promised among the records with a higher name; `None` while it is switched off.
    pub ordered_after: Option<u64>,
    /// The time at which a verdict was confirmed after which the record must not be delivered.
    pub confirmed: BTreeMap<u64, Monotonic>,
    /// The number of acceptances of a record that were sent and not refused.
    pub accepts: BTreeMap<u64, u32>,
    /// The records with a committed dead letter, and those before the offset of a reset.
    pub settled: BTreeSet<u64>,
}

impl Judge {
    /// The workers are stopped for a reset.
    pub fn reset(&mut self, offset: i64, log: &Log) {
        let settled = log.records().filter(|it| it.0 < offset).map(|it| it.1.name).collect();
        *self = Self { ordered_after: self.ordered_after, settled, ..Self::default() };
    }

    /// The records that cannot be finished yet.
    pub fn unfinished(&self, log: &Log) -> impl Iterator<Item = (i64, Record)> {
        log.records().filter(|(_, Record { name, .. })| {
            !self.settled.contains(name) && self.accepts.get(name).is_none_or(|count| *count == 0)
        })
    }

    fn are_in_order(&self, one: Record, other: Record) -> bool {
        let is_ordered = self.ordered_after.is_some_and(|after| one.name.min(other.name) > after);
        is_ordered && one.key.is_some() && one.key == other.key
    }

    /// Judges a new or renewed lock, for which a worker has asked at the time `asked`.
    pub fn grant(
        &mut self,
        job: Job,
        asked: Monotonic,
        now: Monotonic,
        log: &Log,
    ) -> Result<(), String> {
        let Job { receipt: Receipt { offset, .. }, record, .. } = job;
        self.jobs.retain(|it| it.receipt != job.receipt || it.record != record);
        if log.has(record.name) && job.locked_until > now {
            if self.confirmed.get(&record.name).is_some_and(|time| *time < asked) {
                return Err(format!("offset {offset} is delivered after it was finished"));
            }
            if self
                .unfinished(log)
                .any(|(at, it)| at < offset.get() && self.are_in_order(it, record))
            {
                return Err(format!("offset {offset} overtakes an earlier record"));
            }
            let mut held =
                self.jobs.iter().filter(|it| it.locked_until > now && log.has(it.record.name));
            if let Some(other) =
                held.find(|it| it.record == record || self.are_in_order(it.record, record))
            {
                return Err(format!("{other:?} and {job:?} are both held at {now:?}"));
            }
        }
        self.jobs.push(job);
        Ok(())
    }
}
