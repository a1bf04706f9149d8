//! Carries out a *redrive*, which lets the dead jobs of a queue run again at their own offsets.
//!
//! A *letter* is the record about a dead job in the dead-letter topic; it names the job's partition
//! (`Source`) and offset. `Redrive::plan` reads the chosen letters, `execute` sends them to the
//! leaders of their jobs, and `finish` reports. A letter is *stranded* if its job cannot run again,
//! for example because its record is gone. A job is *lost* if retention deleted it unfinished.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use futures_util::future::join_all;
use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_client::{
    Admin, Client, ConsumedRecord, JobOutcome, Offset, OffsetQuery, PartitionRange, TopicId,
};

use super::plan::{self, Entry};
use super::report::{Cause, RedriveReport, StrandedLetters, Stranding};
use crate::queues::letters::{Letter, letter_topic, scan};
use crate::queues::partitions::{IN_FLIGHT_MAX, Source, Sources, failure_of};
use crate::queues::position::LetterRange;
use crate::read::{Gap, Place, ReadRequest};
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
    sources: Sources,
    is_forced: bool,
    /// The letters that are not sent yet, by the partitions of their jobs.
    pending: BTreeMap<Source, VecDeque<Entry>>,
    /// The offset of each job with the position of its letter. The report sorts by that offset, so
    /// that the commands that it suggests keep the order of a key.
    stranded: BTreeMap<Stranding, Vec<(Offset, Place)>>,
    /// The log starts of the jobs' partitions, below which a job may be lost. Only fetched for
    /// repeated letters.
    log_starts: BTreeMap<Source, Offset>,
    /// No log start is fetched after a failure, because each could take a whole timeout.
    has_lookup_failed: bool,
    /// The letters of earlier redrives whose jobs may have been stranded or lost, by the jobs'
    /// topic.
    possibly_lost: BTreeMap<String, Vec<(Offset, Place)>>,
    /// The letters at whose offsets the leaders have unfinished jobs, which may be other jobs.
    unfinished: BTreeMap<Source, Vec<Entry>>,
    /// The partitions that have no room for further jobs.
    full: BTreeSet<Source>,
    failed: BTreeMap<Source, Failure>,
    /// The jobs whose letters their leaders have not recorded as written.
    still_dead: u64,
    report: RedriveReport,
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
        let admin = client.admin();
        let sources = Sources::find(&admin, group).await?;
        let topic = letter_topic(&admin, group).await?;
        let ranges = read_ranges(client, &topic, &chosen).await?;
        let topic_id = admin.describe_topic_metadata(&topic).await?.id;
        let mut letters = Letters::new(group, topic_id, budget);
        let gaps = letters.read(client, &ranges, progress).await?;
        if let Some(range) = chosen.iter().find(|range| !letters.has_any_in(**range)) {
            let text = format!(
                "nothing was redriven: topic {topic} has no letter of queue {group} at {range}\n  \
                 hint: `thalweg queue letters {}` shows the newest letters",
                values::shell_word(group)
            );
            return Err(Failure::new(FailureKind::NotFound, text));
        }
        let unread = Gap::describe_all(&topic, &gaps).into_iter();
        let report = RedriveReport {
            group: group.to_owned(),
            dead_letter_topic: topic,
            letters: letters.count as u64,
            problems: unread.map(|gap| format!("letters were not read in {gap}")).collect(),
            ..RedriveReport::default()
        };
        Ok(Self::new(client.clone(), sources, letters, report, request.force))
    }

    async fn find_log_start(&mut self, admin: &Admin, source: &Source) {
        let found = admin.list_offset(&source.topic, source.index(), OffsetQuery::Earliest);
        if let Ok(start) = found.await {
            self.log_starts.insert(source.clone(), start.offset);
        } else {
            self.has_lookup_failed = true;
        }
    }

    fn new(
        client: Client,
        sources: Sources,
        letters: Letters<'_>,
        report: RedriveReport,
        is_forced: bool,
    ) -> Self {
        let mut redrive = Self {
            client,
            sources,
            is_forced,
            pending: BTreeMap::new(),
            stranded: BTreeMap::new(),
            log_starts: BTreeMap::new(),
            has_lookup_failed: false,
            possibly_lost: BTreeMap::new(),
            unfinished: BTreeMap::new(),
            full: BTreeSet::new(),
            failed: BTreeMap::new(),
            still_dead: 0,
            report,
            _memory: letters.memory,
        };
        for (source, mut entries) in letters.entries {
            plan::prepare(&mut entries, &letters.read_starts);
            redrive.report.jobs += entries.len() as u64;
            // A topic that is not listed may only be hidden. Its leader then names the missing
            // right.
            if redrive.sources.all.contains(&source) || redrive.sources.hidden_topics > 0 {
                redrive.pending.insert(source, entries.into());
                continue;
            }
            for entry in &entries {
                redrive.strand(&source, Cause::TopicGone, entry);
            }
        }
        redrive
    }

    /// Sends the letters. If the future is dropped, [`Self::finish`] still reports the answers so
    /// far.
    pub async fn execute(&mut self, admin: &Admin, mut progress: impl FnMut(RedriveProgress)) {
        self.report.executed = true;
        let total = self.pending_count();
        loop {
            progress(RedriveProgress { done: total - self.pending_count(), total });
            let mut requests = Vec::new();
            for (source, entries) in self.sendable().take(IN_FLIGHT_MAX) {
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
                        self.record(&source, outcomes);
                    }
                    Err(failure) => drop(self.failed.insert(source, failure)),
                }
            }
        }
        while let Some((source, entries)) = self.unfinished.pop_first() {
            if let Err(failure) = Box::pin(self.strand_mismatches(&source, entries)).await {
                self.report.summary.push(format!(
                    "not all unfinished jobs were compared with their letters: {}",
                    failure.into_text()
                ));
                // Each further failure could take a whole timeout.
                break;
            }
        }
    }

    /// Compares unfinished jobs with their letters. A leader goes by the offset, which a topic that
    /// was created again uses for another job.
    async fn strand_mismatches(
        &mut self,
        source: &Source,
        mut entries: Vec<Entry>,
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
                        self.report.unfinished -= 1;
                        self.strand(source, cause, entry);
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
        source: &Source,
        entries: &VecDeque<Entry>,
    ) -> (Source, Result<Vec<JobOutcome>, Failure>) {
        let batch = entries.iter().take(BATCH_MAX);
        let changes: Vec<_> = batch.map(|entry| entry.change(self.is_forced)).collect();
        let group = &self.sources.group;
        let outcomes = admin.change_jobs(group, &source.topic, source.index(), changes).await;
        (source.clone(), outcomes.map_err(Failure::from))
    }

    fn sendable(&self) -> impl Iterator<Item = (&Source, &VecDeque<Entry>)> {
        self.pending.iter().filter(|(source, entries)| {
            !entries.is_empty() && !self.full.contains(source) && !self.failed.contains_key(source)
        })
    }

    fn pending_count(&self) -> u64 {
        self.pending.values().map(|entries| entries.len() as u64).sum()
    }

    /// The outcomes are those of the first pending letters of the partition.
    fn record(&mut self, source: &Source, outcomes: Vec<JobOutcome>) {
        let mut entries = self.pending.remove(source).unwrap_or_default();
        for outcome in outcomes {
            let Some(entry) = entries.pop_front() else { break };
            match outcome {
                JobOutcome::Changed => self.report.redriven += 1,
                JobOutcome::Repeated => self.note_repeated(source, &entry),
                JobOutcome::Unfinished => {
                    self.report.unfinished += 1;
                    self.unfinished.entry(source.clone()).or_default().push(entry);
                }
                JobOutcome::Gone => self.strand(source, Cause::Gone, &entry),
                JobOutcome::Differs => self.strand(source, Cause::Differs, &entry),
                JobOutcome::Forgotten => self.strand(source, Cause::Forgotten, &entry),
                JobOutcome::Dead => self.still_dead += 1,
                JobOutcome::Full => {
                    self.full.insert(source.clone());
                    entries.push_back(entry);
                }
                other => {
                    let text = format!("the leader reports {other:?} for letter {}", entry.letter);
                    self.failed.insert(source.clone(), Failure::new(FailureKind::Conflict, text));
                    entries.push_back(entry);
                }
            }
        }
        self.pending.insert(source.clone(), entries);
    }

    fn note_repeated(&mut self, source: &Source, entry: &Entry) {
        self.report.repeated += 1;
        let log_start = self.log_starts.get(source);
        let may_be_gone = log_start.map_or(self.sources.lost_jobs > 0, |start| entry.job < *start);
        if may_be_gone && entry.has_copy() {
            self.possibly_lost
                .entry(source.topic.clone())
                .or_default()
                .push((entry.job, entry.letter));
        }
    }

    fn strand(&mut self, source: &Source, cause: Cause, entry: &Entry) {
        let cause = if entry.is_rescued && !self.is_forced { Cause::Rescued } else { cause };
        let stranding =
            Stranding { topic: source.topic.clone(), cause, has_copy: entry.has_copy() };
        self.stranded.entry(stranding).or_default().push((entry.job, entry.letter));
    }

    /// The report of a dry run, unless [`Self::execute`] was called. Fails if there is nothing to
    /// report but an error.
    pub fn finish(self) -> Result<RedriveReport, Failure> {
        let remaining = self.pending_count() + self.still_dead;
        let is_interrupted = self.report.executed && self.sendable().next().is_some();
        let hidden = self.pending.iter().filter(|(source, _)| !self.sources.all.contains(*source));
        let hidden_jobs: usize = hidden.map(|(_, entries)| entries.len()).sum();
        let rescued = self.pending.values().flatten().filter(|entry| entry.is_rescued).count();
        let mut report = RedriveReport { remaining, ..self.report };
        if let Some(failure) = failure_of(self.failed) {
            let failure = failure.map_text(|text| format!("cannot redrive the jobs in {text}"));
            if remaining == report.jobs {
                return Err(failure);
            }
            report.problems.push(failure.into_text());
        }
        if !self.full.is_empty() {
            report.problems.push(format!(
                "there is no room for further unfinished jobs in {}; a repetition continues once workers have finished some",
                values::names(self.full.iter().map(ToString::to_string))
            ));
        }
        if self.still_dead > 0 {
            let jobs = count(self.still_dead, "job");
            report.problems.push(format!("the queue is still writing the letters of {jobs}"));
        }
        if is_interrupted {
            report.problems.push("the redrive was interrupted".to_owned());
        }
        if report.executed && remaining > 0 {
            let jobs = count(remaining, "job");
            report
                .problems
                .push(format!("repeat the redrive for {jobs}; no job runs twice by that"));
        }
        for (stranding, letters) in self.stranded {
            let letters = in_job_order(letters);
            report.stranded.push(StrandedLetters::new(
                stranding,
                &report.dead_letter_topic,
                letters,
            ));
        }
        report.conclude();
        if !report.executed && hidden_jobs > 0 {
            report.summary.push(format!(
                "the redrive would fail for {} in topics that this user may not describe, or that are gone",
                count(hidden_jobs, "job")
            ));
        }
        if !report.executed && !self.is_forced && rescued > 0 {
            let letters = count(rescued, "rescued letter");
            report.summary.push(format!(
                "the redrive needs --force for {letters}, unless it was forced before"
            ));
        }
        for (topic, letters) in self.possibly_lost {
            report.note_losses(self.sources.lost_jobs, &topic, &in_job_order(letters));
        }
        if self.sources.is_paused && report.redriven > 0 {
            report.summary.push("the queue is paused, so the jobs run once it is resumed".into());
        }
        Ok(report)
    }
}

impl RedriveRequest {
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

fn in_job_order(mut letters: Vec<(Offset, Place)>) -> Vec<String> {
    letters.sort_unstable();
    letters.into_iter().map(|(_, letter)| letter.to_string()).collect()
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
    entries: BTreeMap<Source, Vec<Entry>>,
    count: usize,
    /// The positions at which reading has begun, or has continued after a gap.
    read_starts: BTreeSet<Place>,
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
            self.read_starts.extend(starts.map(|offset| Place { partition, offset }));
            all_gaps.extend(gaps);
            done += passed(range, range.offsets.end);
        }
        Ok(all_gaps)
    }

    fn add(&mut self, record: &ConsumedRecord) -> Result<(), Failure> {
        let Some(letter) = Letter::parse(record, self.group) else { return Ok(()) };
        let entry = Entry::new(self.topic, record, &letter);
        let source = Source { topic: letter.job.topic, partition: letter.job.partition };
        self.count += 1;
        if !self.memory.try_resize(self.count * size_of::<Entry>()) {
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
