//! Drives one round: reads its records into files, and commits each file while the next is filled.
//!
//! ```text
//!     the consumer's task      RoundReader          commit_loads
//!     fetches            ->    encodes        ->    stores and commits
//! ```

use std::mem;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use iceberg::spec::Operation;
use thalweg_client::{
    CommitOffset, ConsumeError, ConsumedBatch, Consumer, DescribedTopic, Isolation, Offset,
    OnCorrupt, OnOutOfRange, PartitionIndex, PartitionRange, StartAt,
};
use thalweg_operations::clock::wall_clock;
use thalweg_operations::values::printable;
use thalweg_operations::{Failure, FailureKind, Reservation};
use thalweg_verdicts::Finding;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use super::logs::refusal;
use super::resources::{Addition, ExportEvent, ExportResources};
use super::round::ExportRound;
use crate::columns::Columns;
use crate::maintenance::{is_due, maintain};
use crate::positions::{LastRecord, Positions};
use crate::rows::{FinishedRows, Rows, RowsError, SchemaSource};
use crate::table::{Commit, Table};

/// The property of a table with the command that has last stored its positions.
const WRITER: &str = "thalweg.writer";
const EXPORTING_WRITER: &str = "run";
const ERASING_WRITER: &str = "erase";

const FILE_BYTES_MAX: usize = 64 << 20;

/// A round may hold so many bytes beyond the shared memory, so that it never commits tiny files.
const HELD_BYTES_MIN: usize = 4 << 20;

/// A shorter round would spend most of its time on its start.
const READING_TIME_MIN: Duration = Duration::from_secs(1);

/// After this time, a round ends if another waits for its turn.
const TURN_TIME: Duration = Duration::from_secs(3);

const PREFETCH_BYTES_MAX: usize = 12 << 20;
const FETCH_BYTES_MAX: usize = 4 << 20;

/// The way in which a round has ended.
#[derive(Debug)]
pub(super) enum RoundEnd {
    /// All offsets were read, except those behind this damage.
    Complete(Vec<Finding>),
    /// The interval or the turn has ended, the run is stopping, or another writer has committed.
    Unfinished,
}

/// The reason why reading cannot go on.
enum ReadError {
    /// Nothing more is committed.
    Fatal(Failure),
    /// The rows that were read before are still committed.
    Interrupted(Failure),
}

impl From<Finding> for ReadError {
    fn from(finding: Finding) -> Self {
        Self::Fatal(refusal([finding]))
    }
}

impl From<ConsumeError> for ReadError {
    fn from(error: ConsumeError) -> Self {
        Self::Interrupted(error.into())
    }
}

/// The content of one commit.
struct Load {
    rows: FinishedRows,
    positions: Positions,
    _memory: Reservation,
    _writer: OwnedSemaphorePermit,
}

/// A table with its positions, as this exporter has last seen or committed them.
pub(super) struct ExportedTable {
    pub(super) table: Table,
    pub(super) positions: Positions,
    /// Only the first of consecutive failures causes a warning.
    has_group_failed: bool,
    has_maintenance_failed: bool,
    /// Whether the user has seen the error of an undecoded row.
    has_shown_error: bool,
}

impl ExportedTable {
    pub(super) fn new(table: Table) -> Result<Self, Failure> {
        Ok(Self {
            positions: Positions::of(&table)?,
            table,
            has_group_failed: false,
            has_maintenance_failed: false,
            has_shown_error: false,
        })
    }

    /// Runs a round that reads these ranges.
    pub(super) async fn transfer(
        &mut self,
        resources: &ExportResources,
        topic: &DescribedTopic,
        round: ExportRound,
        ranges: Vec<PartitionRange>,
    ) -> Result<RoundEnd, Failure> {
        let _turn = tokio::select! {
            turn = resources.turn() => turn,
            () = resources.stop.cancelled() => return Ok(RoundEnd::Unfinished),
        };
        let source = self.schema_source(resources, &round).await?;
        let columns = Columns::of_table(self.table.metadata())?;
        let (loads, mut receiver) = mpsc::channel(1);
        let reader = RoundReader {
            resources,
            consumer: consumer(resources, topic, &ranges).await?,
            ranges,
            rows: Rows::new(&topic.name, columns, &source),
            memory: resources.memory.reservation(),
            sent: self.positions.clone(),
            round,
            writer: Arc::new(Semaphore::new(1)),
            loads,
        };
        let reading = async { Ok(reader.read().await) };
        // An early end of the writer drops the reader with all its rows.
        let writing = async {
            while let Some(load) = receiver.recv().await {
                match self.commit(resources, Some(&load.rows), &load.positions).await {
                    Ok(Commit::Done) => drop(load),
                    ended => return Err(ended),
                }
                if self.maintain(resources).await == Commit::Conflict {
                    return Err(Ok(Commit::Conflict));
                }
            }
            Ok(())
        };
        match tokio::try_join!(reading, writing) {
            Ok((end, ())) => end,
            Err(ended) => ended.map(|_| RoundEnd::Unfinished),
        }
    }

    /// Commits the rows together with the positions after them.
    pub(super) async fn commit(
        &mut self,
        resources: &ExportResources,
        rows: Option<&FinishedRows>,
        positions: &Positions,
    ) -> Result<Commit, Failure> {
        // The owner of a foreign catalog may have changed the property.
        if Positions::of(&self.table)? != self.positions {
            return Ok(Commit::Conflict);
        }
        let mut change = self.table.change(Operation::Append);
        change.properties = positions.to_properties();
        let writer =
            if resources.options.is_for_erasure { ERASING_WRITER } else { EXPORTING_WRITER };
        change.properties.insert(WRITER.to_owned(), writer.to_owned());
        let mut addition = Addition { topic: self.table.name().to_owned(), ..Addition::default() };
        if let Some(rows) = rows {
            self.check_decoding(resources, rows).await?;
            for file in &rows.files {
                let describe = |path| file.data_file(path);
                self.table.add_file(&mut change, file.bytes.clone(), describe).await?;
            }
            change.schema = Some((*rows.schema).clone());
            addition.rows = rows.rows;
            addition.undecoded = rows.undecoded;
        }
        if self.table.commit(&change).await? == Commit::Conflict {
            return Ok(Commit::Conflict);
        }
        self.move_to(resources, positions.clone(), addition).await;
        self.copy_to_group(resources).await;
        Ok(Commit::Done)
    }

    /// Takes the positions from the table's newest version. Returns whether an exporter has moved
    /// them. An erasure does not count, because it does not go on exporting.
    pub(super) async fn refresh(&mut self, resources: &ExportResources) -> Result<bool, Failure> {
        self.table.refresh().await?;
        let stored = Positions::of(&self.table)?;
        let has_changed = stored != self.positions;
        let is_erasure = self.table.properties().get(WRITER).is_some_and(|it| it == ERASING_WRITER);
        // The commit of a new gap may be this exporter's own, with a lost response.
        let addition = Addition { topic: self.table.name().to_owned(), ..Addition::default() };
        self.move_to(resources, stored, addition).await;
        Ok(has_changed && !is_erasure)
    }

    async fn move_to(&mut self, resources: &ExportResources, positions: Positions, rows: Addition) {
        let gaps = positions.gaps_since(&self.positions);
        self.positions = positions;
        if rows.rows > 0 || !gaps.is_empty() {
            resources.report(ExportEvent::Added(Addition { gaps, ..rows })).await;
        }
    }

    /// The group serves only monitoring, so its failure does not stop the table.
    pub(super) async fn copy_to_group(&mut self, resources: &ExportResources) {
        let Some(group) = &resources.options.group else { return };
        let mut offsets = Vec::new();
        for (&partition, position) in &self.positions.partitions {
            let partition = PartitionIndex::new(partition);
            offsets.push(CommitOffset::new(self.table.name(), partition, position.next));
        }
        let copied = resources.client.admin().commit_group_offsets(group, offsets).await;
        let had_failed = mem::replace(&mut self.has_group_failed, copied.is_err());
        if !had_failed && let Err(error) = copied {
            let what = format!("the group {group} does not show the progress");
            self.warn(resources, &what, error.into()).await;
        }
    }

    async fn maintain(&mut self, resources: &ExportResources) -> Commit {
        if resources.stop.is_cancelled() || !is_due(&self.table) {
            return Commit::Done;
        }
        let maintained = maintain(&mut self.table, wall_clock()).await;
        let had_failed = mem::replace(&mut self.has_maintenance_failed, maintained.is_err());
        match maintained {
            Ok(commit) => commit,
            Err(failure) => {
                if !had_failed {
                    let what = "small files are not merged, or old files not deleted";
                    self.warn(resources, what, failure).await;
                }
                // Its commit may have taken effect, so the next round reads the pointer first.
                Commit::Conflict
            }
        }
    }

    /// Looks up the latest version of the schema for plain JSON.
    async fn schema_source(
        &self,
        resources: &ExportResources,
        round: &ExportRound,
    ) -> Result<SchemaSource, Failure> {
        let subject = round.positions().value_schema.as_deref().filter(|_| !round.is_check());
        let is_remembered = subject == self.positions.value_schema.as_deref();
        match SchemaSource::new(resources.decoder.clone(), subject).await {
            Err(RowsError::Failed(mistake @ Failure::Usage(_))) if is_remembered => {
                let cause = mistake.without_hints().into_text();
                Err(Failure::failed(format!("the table remembers {cause}")).with_hint(
                    "register it again, name another subject, or add `--value-schema off`",
                ))
            }
            source => Ok(source?),
        }
    }

    /// Tells the user why rows are undecoded. Refuses the first rows of a table if their schemas
    /// seem to be in a registry that the user has forgotten to name.
    async fn check_decoding(
        &mut self,
        resources: &ExportResources,
        rows: &FinishedRows,
    ) -> Result<(), Failure> {
        let Some(cause) = rows.first_error.as_deref().map(printable) else { return Ok(()) };
        let is_first = self.table.totals().rows == 0;
        if is_first && rows.has_other_registry && !resources.options.is_registry_chosen {
            return Err(Failure::failed(format!("no row was added, because {cause}"))
                .with_hint("name the producer's registry with `--schema-registry URL`")
                .with_hint("`--schema-registry cluster` accepts undecoded rows"));
        }
        if !mem::replace(&mut self.has_shown_error, true) {
            let topic = self.table.name();
            resources.note(format!("warning: {topic}: a row is undecoded: {cause}")).await;
        }
        Ok(())
    }

    async fn warn(&self, resources: &ExportResources, what: &str, cause: Failure) {
        let topic = self.table.name();
        resources.note(format!("warning: {topic}: {what}: {}", cause.into_text())).await;
    }
}

/// A consumer that reports every offset that it cannot return. `None` if there is nothing to read.
async fn consumer(
    resources: &ExportResources,
    topic: &DescribedTopic,
    ranges: &[PartitionRange],
) -> Result<Option<Consumer>, Failure> {
    if ranges.is_empty() {
        return Ok(None);
    }
    let builder = resources.client.consumer().ranges(ranges).isolation(Isolation::ReadCommitted);
    let builder = builder.on_out_of_range(OnOutOfRange::Fail).on_corrupt(OnCorrupt::Fail);
    let builder = builder.prefetch_bytes_max(PREFETCH_BYTES_MAX).fetch_bytes_max(FETCH_BYTES_MAX);
    let consumer = builder.check_crcs(true).build().await?;
    // The consumer has looked its topic up by name, and stays with that topic from now on.
    if resources.client.admin().describe_topic_metadata(&topic.name).await?.id != topic.id {
        return Err(changed_meanwhile(&topic.name));
    }
    Ok(Some(consumer))
}

fn changed_meanwhile(topic: &str) -> Failure {
    let text = format!("the logs of topic {topic} have changed while they were read");
    Failure::new(FailureKind::Unavailable, text)
}

/// Turns the batches of a round into loads.
struct RoundReader<'a> {
    resources: &'a ExportResources,
    consumer: Option<Consumer>,
    ranges: Vec<PartitionRange>,
    round: ExportRound,
    rows: Rows,
    memory: Reservation,
    /// The positions of the last load, or else of the table.
    sent: Positions,
    /// Has one permit, which a load holds until it is committed.
    writer: Arc<Semaphore>,
    loads: mpsc::Sender<Load>,
}

impl RoundReader<'_> {
    async fn read(mut self) -> Result<RoundEnd, Failure> {
        let read = match self.read_batches().await {
            Err(ReadError::Fatal(failure)) => return Err(failure),
            Err(ReadError::Interrupted(failure)) => Err(failure),
            Ok(is_complete) => Ok(is_complete),
        };
        self.follow_consumer().map_err(|finding| refusal([finding]))?;
        self.send_load().await?;
        if !read? {
            return Ok(RoundEnd::Unfinished);
        }
        self.round.finish().map(RoundEnd::Complete).map_err(|finding| refusal([finding]))
    }

    /// Returns whether all offsets were read.
    async fn read_batches(&mut self) -> Result<bool, ReadError> {
        let resources = self.resources;
        let interval = sleep(resources.options.interval.max(READING_TIME_MIN));
        tokio::pin!(interval);
        let turn_end = Instant::now() + TURN_TIME;
        loop {
            let Some(consumer) = &mut self.consumer else { return Ok(true) };
            // A round that ends without a row would be repeated for ever.
            let has_rows = self.rows.count() > 0;
            let batch = tokio::select! {
                biased;
                () = resources.stop.cancelled() => return Ok(false),
                () = &mut interval, if has_rows => return Ok(false),
                batch = consumer.next_batch() => batch,
            };
            match batch {
                Some(Ok(batch)) => self.add_batch(&batch).await?,
                Some(Err(error)) => self.recover(error).await?,
                None => return Ok(true),
            }
            if self.is_full().await {
                self.follow_consumer()?;
                self.send_load().await.map_err(ReadError::Fatal)?;
            }
            if has_rows && resources.has_waiting_rounds() && Instant::now() >= turn_end {
                return Ok(false);
            }
            // Encoding never waits, and the writer and the consumer need this thread, too.
            yield_now().await;
        }
    }

    async fn add_batch(&mut self, batch: &ConsumedBatch) -> Result<(), ReadError> {
        let partition = batch.partition.get();
        let decompressed = batch.records();
        let decompressed = decompressed.as_ref().map_err(ConsumeError::clone);
        let records: Vec<_> = match decompressed.and_then(|records| records.iter().collect()) {
            Ok(records) => records,
            Err(error @ ConsumeError::Corrupt { .. }) => return self.recover(error).await,
            Err(error) => {
                self.round.halt(partition);
                return Err(error.into());
            }
        };
        let history = self.round.positions().history;
        let mut last = None;
        let mut pushed = Ok(());
        for record in self.round.admit(partition, &records)? {
            pushed = self.rows.push(batch.partition, record, history).await;
            if pushed.is_err() {
                break;
            }
            last = Some(record);
        }
        if let Some(last) = last {
            self.round.exported(partition, LastRecord::of(last, batch.leader_epoch().get()));
            self.resources.progress.inc(records.len() as u64);
        }
        pushed.map_err(|error| {
            self.round.halt(partition);
            match error {
                RowsError::Unavailable(_) => ReadError::Interrupted(error.into()),
                // The record may have a row or not.
                RowsError::Failed(failure) => ReadError::Fatal(failure),
            }
        })
    }

    /// Lets the round decide about offsets that the consumer cannot return.
    async fn recover(&mut self, error: ConsumeError) -> Result<(), ReadError> {
        let Some(consumer) = &mut self.consumer else { return Err(error.into()) };
        let (ConsumeError::OffsetOutOfRange { partition, offset, .. }
        | ConsumeError::Corrupt { partition, offset, .. }
        | ConsumeError::LogTruncated { partition, offset, .. }) = error
        else {
            return Err(error.into());
        };
        let range = self.ranges.iter().find(|range| range.partition == partition);
        let PartitionRange { topic, offsets: Range { end, .. }, .. } =
            range.expect("the consumer reads only these ranges");
        let index = partition.get();
        // The consumer is already behind a batch whose records are invalid.
        let reached = consumer.position(topic.as_str(), partition).unwrap_or(Offset::ZERO);
        self.round.passed(index, reached.min(offset).get())?;
        let resume = match error {
            ConsumeError::OffsetOutOfRange { log_start, .. } if offset < log_start => {
                Some(self.round.deleted(index, log_start.get())?)
            }
            ConsumeError::Corrupt { next_good, .. } => {
                self.round.damaged(index, offset.get()..next_good.get())?
            }
            ConsumeError::LogTruncated { .. } => {
                return Err(self.round.truncated(index, offset.get()).into());
            }
            // The log has become shorter, or its new leader lags. The next round finds out.
            _ => return Err(ReadError::Interrupted(changed_meanwhile(topic.as_str()))),
        };
        let resume = StartAt::Offset(resume.map_or(*end, Offset::new));
        let sought = consumer.seek(topic.as_str(), partition, resume).await;
        Ok(sought.inspect_err(|_| self.round.halt(index))?)
    }

    /// Moves the positions past the markers and aborted records that the consumer has left out.
    fn follow_consumer(&mut self) -> Result<(), Finding> {
        let mut lags = self.consumer.iter().flat_map(Consumer::lag);
        lags.try_for_each(|lag| self.round.passed(lag.partition.get(), lag.position.get()))
    }

    /// Whether the file has its size, or memory is short even after the previous commit.
    async fn is_full(&mut self) -> bool {
        if self.rows.bytes_encoded() >= FILE_BYTES_MAX {
            return true;
        }
        let bytes = self.rows.bytes_held();
        if self.memory.try_resize(bytes) || bytes < HELD_BYTES_MIN {
            return false;
        }
        drop(self.writer.acquire().await);
        !self.memory.try_resize(bytes)
    }

    /// Waits for the previous commit, and passes the rows on unless nothing has changed.
    async fn send_load(&mut self) -> Result<(), Failure> {
        if self.round.is_check() || *self.round.positions() == self.sent {
            assert_eq!(self.rows.count(), 0, "rows move the positions");
            return Ok(());
        }
        self.sent = self.round.positions().clone();
        let rows = self.rows.finish()?;
        let mut memory = mem::replace(&mut self.memory, self.resources.memory.reservation());
        _ = memory.try_resize(rows.files.iter().map(|file| file.bytes.len()).sum());
        let writer = Arc::clone(&self.writer).acquire_owned().await.expect("it is never closed");
        let load = Load { rows, positions: self.sent.clone(), _memory: memory, _writer: writer };
        // The writer ends early only by dropping this reader.
        drop(self.loads.send(load).await);
        Ok(())
    }
}
