//! The I/O of a redrive. [`Redrive::plan`] reads the chosen letters, `execute` sends them to the
//! leaders of their jobs, and `finish` reports. All that they learn goes into the [`Ledger`].

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_client::admin::JobOutcome;
use thalweg_client::{Admin, Client, ConsumedRecord, Offset, OffsetQuery, PartitionRange, TopicId};
use thalweg_verdicts::shortened_list;
use thalweg_verdicts::table::redrive as codes;

use super::ledger::Ledger;
use super::plan::LetterSummary;
use super::report::RedriveReport;
use crate::queues::letters::{Letter, letter_topic, scan};
use crate::queues::partitions::{IN_FLIGHT_MAX, JobPartition, JobPartitions};
use crate::queues::position::LetterRange;
use crate::read::{Gap, ReadRequest, RecordAddress};
use crate::values::{self, count};
use crate::{Failure, FailureKind, MemoryBudget, Reservation};

/// The most letters in a request to a leader.
const BATCH_MAX: usize = 500;

/// The most positions and ranges of a request, which are read one by one.
const RANGES_MAX: usize = 1_000;

/// Unfinished jobs up to this many offsets apart are read together.
const READ_DISTANCE_MAX: i64 = 1_000;

/// The letters whose jobs run again.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RedriveRequest {
    /// Positions in the dead-letter topic such as `0/17`, or ranges such as `0/17-42` and `0/17-`.
    #[serde(default)]
    pub letters: Vec<String>,
    /// Instead of `letters`: all letters that the queue has now.
    #[serde(default)]
    pub all: bool,
    /// Also the letters of which the queue no longer knows whether they were redriven.
    #[serde(default)]
    pub force: bool,
    /// The codes of the refusals to accept, such as `forgotten`. `force` accepts that code and
    /// `rescued`.
    #[serde(default)]
    pub accept: Vec<String>,
}

/// The progress of reading, in offsets, or of sending, in jobs.
#[derive(Clone, Copy, Debug)]
pub struct RedriveProgress {
    pub done: u64,
    pub total: u64,
}

/// A whole redrive without progress; a dry run unless `execute` is true. The letters must fit into
/// the `budget`.
pub async fn redrive(
    client: &Client,
    group: &str,
    request: &RedriveRequest,
    execute: bool,
    budget: &MemoryBudget,
) -> Result<RedriveReport, Failure> {
    let mut redrive = Redrive::plan(client, group, request, budget, |_| ()).await?;
    if execute {
        redrive.execute(&client.admin(), |_| ()).await;
    }
    redrive.finish()
}

/// A redrive whose letters are read.
#[derive(Debug)]
pub struct Redrive {
    client: Client,
    ledger: Ledger,
    /// The log starts of the jobs' partitions, below which a job may be lost. Only fetched for
    /// repeated letters.
    log_starts: BTreeMap<JobPartition, Offset>,
    /// No log start is fetched after a failure, because each could take a whole timeout.
    has_lookup_failed: bool,
    /// The offsets that were read, in each partition with a letter of the queue.
    read: Vec<LetterRange>,
    _memory: Reservation,
}

impl Redrive {
    /// Reads the letters up to the present end of their topic, and changes nothing.
    pub async fn plan(
        client: &Client,
        group: &str,
        request: &RedriveRequest,
        budget: &MemoryBudget,
        progress: impl FnMut(RedriveProgress),
    ) -> Result<Self, Failure> {
        let chosen = request.ranges()?;
        let given = request.given()?;
        let admin = client.admin();
        let sources = JobPartitions::find(&admin, group).await?;
        let topic = letter_topic(&admin, group).await?;
        let ranges = read_ranges(client, &topic, &chosen).await?;
        let topic_id = admin.describe_topic_metadata(&topic).await?.id;
        let mut letters = Letters::new(group, topic_id, budget);
        let gaps = letters.read(client, &ranges, progress).await?;
        if let Some(range) = chosen.iter().find(|range| !letters.has_any_in(**range)) {
            let text = format!(
                "nothing was redriven: topic {topic} has no letter of queue {group} at {range}"
            );
            let queue = values::shell_word(group);
            let hint = format!("`thalweg queue letters {queue}` shows the newest letters");
            return Err(Failure::new(FailureKind::NotFound, text).with_hint(hint));
        }
        let read = ranges.iter().map(|range| LetterRange {
            first: RecordAddress {
                partition: range.partition.get(),
                offset: range.offsets.start.get(),
            },
            last: range.offsets.end.get() - 1,
        });
        let read = read.filter(|range| letters.has_any_in(*range)).collect();
        let mut ledger = Ledger { sources, letter_topic: topic, given, gaps, ..Ledger::default() };
        for (source, entries) in letters.entries {
            ledger.add(source, entries, &letters.read_starts);
        }
        Ok(Self {
            client: client.clone(),
            ledger,
            log_starts: BTreeMap::new(),
            has_lookup_failed: false,
            read,
            _memory: letters.memory,
        })
    }

    /// The ranges with which a later request chooses the same letters, and no newer letter.
    pub fn ranges(&self) -> Vec<String> {
        self.read.iter().map(ToString::to_string).collect()
    }

    pub const fn letter_count(&self) -> u64 {
        self.ledger.letters
    }

    async fn find_log_start(&mut self, admin: &Admin, source: &JobPartition) {
        let found = admin.list_offset(&source.topic, source.index(), OffsetQuery::Earliest);
        if let Ok(start) = found.await {
            self.log_starts.insert(source.clone(), start.offset);
        } else {
            self.has_lookup_failed = true;
        }
    }

    /// Sends the letters. If the future is dropped, [`Self::finish`] still reports the answers so
    /// far.
    pub async fn execute(&mut self, admin: &Admin, mut progress: impl FnMut(RedriveProgress)) {
        self.ledger.is_executed = true;
        let total = self.ledger.pending_count();
        loop {
            progress(RedriveProgress { done: total - self.ledger.pending_count(), total });
            let mut requests = Vec::new();
            for (source, entries) in self.ledger.sendable().take(IN_FLIGHT_MAX) {
                requests.push(self.send(admin, source, entries));
            }
            if requests.is_empty() {
                break;
            }
            for (source, outcomes) in join_all(requests).await {
                match outcomes {
                    Ok(outcomes) => {
                        if outcomes.contains(&JobOutcome::Repeated)
                            && !self.has_lookup_failed
                            && !self.log_starts.contains_key(&source)
                        {
                            Box::pin(self.find_log_start(admin, &source)).await;
                        }
                        let log_start = self.log_starts.get(&source).copied();
                        self.ledger.record(&source, outcomes, log_start);
                    }
                    Err(failure) => self.ledger.fail(source, failure),
                }
            }
        }
        while let Some((source, entries)) = self.ledger.uncompared.pop_first() {
            if let Err(failure) = Box::pin(self.strand_mismatches(&source, entries)).await {
                self.ledger.comparison_failure = Some(failure.into_text());
                // Each further failure could take a whole timeout.
                break;
            }
        }
    }

    /// Compares unfinished jobs with their letters. A leader goes by the offset, which a topic that
    /// was created again uses for another job.
    async fn strand_mismatches(
        &mut self,
        source: &JobPartition,
        mut entries: Vec<LetterSummary>,
    ) -> Result<(), Failure> {
        let client = self.client.clone();
        let logs = ReadRequest::new(&source.topic).ranges(&client).await?;
        let Some(log) = logs.iter().find(|log| log.partition == source.index()) else {
            return Ok(());
        };
        entries.retain(|entry| log.offsets.contains(&entry.job));
        entries.sort_unstable_by_key(|entry| entry.job);
        let groups: Vec<_> =
            entries.chunk_by(|one, next| next.job.since(one.job) <= READ_DISTANCE_MAX).collect();
        for group in groups {
            let mut range = log.clone();
            range.start_at(group[0].job);
            range.stop_before(group[group.len() - 1].job.plus(1));
            let compare = |record: &ConsumedRecord| {
                let first = group.partition_point(|entry| entry.job < record.offset);
                for entry in group[first..].iter().take_while(|entry| entry.job == record.offset) {
                    if let Some(cause) = entry.mismatch(record) {
                        self.ledger.strand(source, cause, entry);
                    }
                }
                Ok(())
            };
            scan(&client, &range, compare).await?;
        }
        Ok(())
    }

    async fn send(
        &self,
        admin: &Admin,
        source: &JobPartition,
        entries: &VecDeque<LetterSummary>,
    ) -> (JobPartition, Result<Vec<JobOutcome>, Failure>) {
        let batch = entries.iter().take(BATCH_MAX);
        let changes: Vec<_> = batch.map(|entry| entry.change(self.ledger.forces(entry))).collect();
        let group = &self.ledger.sources.group;
        let outcomes = admin.change_jobs(group, &source.topic, source.index(), changes).await;
        (source.clone(), outcomes.map_err(Failure::from))
    }

    /// The report of a dry run, unless [`Self::execute`] was called. Fails if there is nothing to
    /// report but an error.
    pub fn finish(self) -> Result<RedriveReport, Failure> {
        RedriveReport::of(&self.ledger)
    }
}

impl RedriveRequest {
    /// The names of the codes that `accept` takes.
    pub fn acceptable() -> impl Iterator<Item = &'static str> {
        codes::ALL.iter().filter(|code| code.is_acceptable()).map(|code| code.name)
    }

    /// The codes and the option that accept findings.
    fn given(&self) -> Result<Vec<&'static str>, Failure> {
        let mut given = Vec::from_iter(self.force.then_some(codes::FORCE));
        for typed in self.accept.iter().flat_map(|list| list.split(',')) {
            given.push(Self::acceptable().find(|name| *name == typed).ok_or_else(|| {
                let known = shortened_list(Self::acceptable());
                Failure::usage(format!("cannot accept the code {typed:?}; expected {known}"))
            })?);
        }
        Ok(given)
    }

    /// Empty for all letters.
    fn ranges(&self) -> Result<Vec<LetterRange>, Failure> {
        if self.all != self.letters.is_empty() {
            return Err(Failure::usage("choose either letters, such as 0/17 or 0/17-42, or all"));
        }
        if self.letters.len() > RANGES_MAX {
            let most = values::grouped(RANGES_MAX);
            return Err(Failure::usage(format!("name at most {most} letters or ranges at a time")));
        }
        self.letters.iter().map(|text| text.parse().map_err(Failure::usage)).collect()
    }
}

/// The offsets of the chosen letters, in their order; or those of all letters.
async fn read_ranges(
    client: &Client,
    topic: &str,
    chosen: &[LetterRange],
) -> Result<Vec<PartitionRange>, Failure> {
    let logs = ReadRequest::new(topic).ranges(client).await?;
    if chosen.is_empty() {
        return Ok(logs);
    }
    let narrow = |LetterRange { first, last }| {
        let log = logs.iter().find(|log| log.partition.get() == first.partition);
        let mut range =
            log.ok_or_else(|| Failure::no_partition(topic, first.partition, logs.len()))?.clone();
        range.start_at(Offset::new(first.offset).max(range.log.start));
        range.stop_before(Offset::new(last.saturating_add(1)));
        Ok(range)
    };
    LetterRange::joined(chosen).into_iter().map(narrow).collect()
}

/// The letters that were read, in the order of their positions.
struct Letters<'a> {
    group: &'a str,
    topic: TopicId,
    entries: BTreeMap<JobPartition, Vec<LetterSummary>>,
    count: usize,
    /// The positions at which reading has begun, or has continued after a gap.
    read_starts: BTreeSet<RecordAddress>,
    memory: Reservation,
}

impl<'a> Letters<'a> {
    fn new(group: &'a str, topic: TopicId, budget: &MemoryBudget) -> Self {
        Self {
            group,
            topic,
            entries: BTreeMap::new(),
            count: 0,
            read_starts: BTreeSet::new(),
            memory: budget.reservation(),
        }
    }

    /// Returns the offsets that may have letters, and were not read.
    async fn read(
        &mut self,
        client: &Client,
        ranges: &[PartitionRange],
        mut progress: impl FnMut(RedriveProgress),
    ) -> Result<Vec<Gap>, Failure> {
        let passed =
            |range: &PartitionRange, end: Offset| end.since(range.offsets.start).unsigned_abs();
        let total = ranges.iter().map(|range| passed(range, range.offsets.end)).sum();
        let mut done = 0;
        let mut all_gaps = Gap::in_ranges(ranges);
        for range in ranges {
            let add = |record: &ConsumedRecord| {
                progress(RedriveProgress { done: done + passed(range, record.offset), total });
                self.add(record)
            };
            let gaps = scan(client, range, add).await?;
            let starts = gaps.iter().filter_map(|gap| gap.end).chain([range.offsets.start.get()]);
            let partition = range.partition.get();
            self.read_starts.extend(starts.map(|offset| RecordAddress { partition, offset }));
            all_gaps.extend(gaps);
            done += passed(range, range.offsets.end);
        }
        Ok(all_gaps)
    }

    fn add(&mut self, record: &ConsumedRecord) -> Result<(), Failure> {
        let Some(letter) = Letter::parse(record, self.group) else { return Ok(()) };
        let entry = LetterSummary::new(self.topic, record, &letter);
        let source = JobPartition { topic: letter.job.topic, partition: letter.job.partition };
        self.count += 1;
        if !self.memory.try_resize(self.count * size_of::<LetterSummary>()) {
            let text = format!(
                "nothing was redriven: there is no memory for more than {}; choose ranges of letters, or use the command line",
                count(self.count - 1, "letter")
            );
            return Err(Failure::new(FailureKind::Conflict, text));
        }
        self.entries.entry(source).or_default().push(entry);
        Ok(())
    }

    fn has_any_in(&self, range: LetterRange) -> bool {
        self.entries.values().any(|entries| {
            let first = entries.partition_point(|entry| entry.letter < range.first);
            entries.get(first).is_some_and(|entry| range.contains(entry.letter))
        })
    }
}
