//! The steps of a merge.
//!
//! 1. Check everything, and change nothing. The consumers of groups must have stopped.
//! 2. Copy and verify the records, while producers and workers go on, and joins are rejected.
//! 3. Hold the newer topic, and copy and verify its last records.
//! 4. Carry the positions of groups and queues over.
//! 5. Delete the newer topic and restore the deleted topic, in one change.
//!
//! Until the last step, the newer topic has all its records and offsets. So a failure only has to
//! end the hold and the lease, and a repetition begins at the first step.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use thalweg_client::Admin;
use thalweg_operations::topics::MergeEffects;
use thalweg_operations::trash::{MergedTopic, TrashEntry};
use thalweg_operations::{Failure, Warned};
use thalweg_protocol::native::{MergeLog, MergeStep};
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_verdicts::table::merge;
use thalweg_verdicts::table::merge::MERGE;
use thalweg_verdicts::{Finding, Ruling, Verdict};
use tokio::time::{Instant, sleep};

use super::copying::{PartitionCopy, RecordCounts};
use super::pair::{BothLogs, MergeStage, MergedPair, PARALLEL_MAX};
use super::readers::{POLL, ReaderChange, TopicReader, assigning_consumers};

/// The time in which a running transaction, or the connection of a stopped consumer, should end.
const END_WAIT: Duration = Duration::from_secs(3);

/// The most holds that a merge tries. A hold blocks a transaction that needs a further partition.
const HOLDS_MAX: u32 = 12;

/// The copy before the hold is repeated while a pass has more records, up to this number of passes.
const PASS_RECORDS_MIN: u64 = 10_000;
const PASSES_MAX: usize = 5;

/// The time that workers get for their locked jobs during the hold.
const JOB_WAIT: Duration = Duration::from_secs(7);

/// The brokers end a lease 90 seconds after its last renewal.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(20);

/// The merge of a topic in the trash with the newer topic that has its name.
pub struct Merge<'a> {
    pub(super) pair: MergedPair<'a>,
    counts: RecordCounts,
}

impl<'a> Merge<'a> {
    /// Fails if the metadata shows that the topics cannot be merged.
    pub fn new(
        admin: &'a Admin,
        entry: &'a TrashEntry,
        report: &'a dyn Fn(MergeStage),
    ) -> LocalBoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let newer = admin.describe_topic_metadata(&entry.topic).await?;
            let partitions = (0..).take(newer.partitions.len()).map(PartitionIndex::new).collect();
            let name = entry.topic.clone();
            let pair =
                MergedPair { admin, name, deleted: entry.id, newer: newer.id, partitions, report };
            pair.step(MergeStep::Check, 0).await?;
            Ok(Self { pair, counts: RecordCounts::default() })
        })
    }

    /// Changes nothing. Returns the result that the merge would have now, or its refusal.
    pub fn check(&self) -> LocalBoxFuture<'_, Result<Warned<MergedTopic>, Failure>> {
        Box::pin(async move {
            self.refuse_open_transactions().await?;
            let readers = self.stopped_readers(0).await?;
            self.for_partitions(async |partition| self.copy_of(partition).check().await).await?;
            // After the offsets, which would otherwise seem to lie beyond the ends.
            let logs = self.describe().await?;
            let mut changes = Vec::new();
            for reader in &readers {
                changes.push(reader.plan(&logs).await?);
            }
            Ok(self.result(self.counts.checked.get(), &readers, &changes))
        })
    }

    /// The settings and the records that the newer topic would lose.
    pub fn effects(&self) -> LocalBoxFuture<'_, Result<MergeEffects, Failure>> {
        Box::pin(self.pair.effects())
    }

    /// Merges the topics, after a successful [`Self::check`] and the user's consent to the
    /// [effects](Self::effects). If this future is dropped, call [`Self::release`].
    pub fn run(&self) -> LocalBoxFuture<'_, Result<Warned<MergedTopic>, Failure>> {
        Box::pin(async move {
            self.pair.step(MergeStep::Begin, 0).await?;
            let result = tokio::select! {
                result = self.copy_and_finish() => result,
                never = self.renew_lease() => match never {},
            };
            if result.is_err() {
                self.release().await;
            }
            result
        })
    }

    /// Allows writes and joins again. If this fails, the brokers do so after 90 seconds.
    pub fn release(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            // With the id 0, which no hold has, the step only ends the lease and returns the id of
            // the current hold.
            if let Ok(hold @ 1..) = self.pair.step(MergeStep::Release, 0).await {
                _ = self.pair.step(MergeStep::Release, hold).await;
            }
        })
    }

    /// A failure does no harm: at worst a consumer joins, and the merge refuses its last step.
    async fn renew_lease(&self) -> Infallible {
        loop {
            sleep(RENEWAL_INTERVAL).await;
            _ = self.pair.step(MergeStep::Begin, 0).await;
        }
    }

    async fn copy_and_finish(&self) -> Result<Warned<MergedTopic>, Failure> {
        // A consumer may have joined since the check.
        self.stopped_readers(0).await?;
        let mut verified_ends = vec![Offset::ZERO; self.pair.partitions.len()];
        for _ in 0..PASSES_MAX {
            let before = self.counts.verified.get();
            verified_ends = self.catch_up(&verified_ends).await?;
            if self.counts.verified.get() - before < PASS_RECORDS_MIN {
                break;
            }
        }
        let (hold, final_ends) = self.stop_writes().await?;
        let verified_ends = self.catch_up(&verified_ends).await?;
        if let Some(index) =
            verified_ends.iter().zip(&final_ends).position(|(done, end)| done < end)
        {
            let subject = self.pair.subject(self.pair.partitions[index]);
            return Err(self.pair.refusal([Finding::new(merge::COPY_DIFFERS, subject)]));
        }
        let result = self.move_readers(hold).await?;
        (self.pair.report)(MergeStage::Finishing);
        self.pair.step(MergeStep::Finish, hold).await?;
        Ok(result)
    }

    /// Refuses the transactions that are open now, and do not end within a few seconds.
    async fn refuse_open_transactions(&self) -> Result<(), Failure> {
        let before = self.describe().await?;
        let deadline = Instant::now() + END_WAIT;
        loop {
            let has_ended = |(logs, before): (&BothLogs, &BothLogs)| {
                logs.older.last_stable >= before.older.own_end
                    && logs.newer.last_stable >= before.newer.log_end
            };
            let logs = self.describe().await?;
            let open = self.open_transactions(logs.iter().zip(&before).map(has_ended));
            if open.is_empty() {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(self.pair.refusal(open));
            }
            sleep(POLL).await;
        }
    }

    /// The groups and queues of either topic. Refuses consumers that still run after a few seconds.
    async fn stopped_readers(&self, hold: u64) -> Result<Vec<TopicReader<'_>>, Failure> {
        let deadline = Instant::now() + END_WAIT;
        loop {
            let readers = TopicReader::find_all(&self.pair, hold).await?;
            let mut running: Vec<_> = readers.iter().filter_map(TopicReader::blocker).collect();
            // Members have connections, too.
            if running.is_empty() {
                let read = async |index| self.pair.log(self.pair.newer, index).readers().await;
                running =
                    assigning_consumers(self.for_partitions(read).await?.into_iter().flatten());
            }
            if running.is_empty() {
                return Ok(readers);
            }
            if Instant::now() >= deadline {
                return Err(self.pair.refusal(running));
            }
            sleep(5 * POLL).await;
        }
    }

    /// Holds the newer topic at a moment without an open transaction. Returns the number of the
    /// hold, and the offset behind which each partition gets no record.
    async fn stop_writes(&self) -> Result<(u64, Vec<Offset>), Failure> {
        let mut attempt = 0;
        loop {
            attempt += 1;
            (self.pair.report)(MergeStage::StoppingWrites);
            let hold = self.pair.step(MergeStep::Hold, 0).await?;
            // A transaction that is not blocked usually ends at once.
            let deadline = Instant::now() + END_WAIT * attempt / HOLDS_MAX + POLL;
            let ends = self
                .for_partitions(async |partition| self.final_end(partition, hold, deadline).await)
                .await?;
            if let Some(ends) = ends.iter().copied().collect() {
                return Ok((hold, ends));
            }
            if attempt == HOLDS_MAX {
                return Err(self
                    .pair
                    .refusal(self.open_transactions(ends.iter().map(Option::is_some))));
            }
            self.pair.step(MergeStep::Release, hold).await?;
            // Blocked producers have to end their delays between retries.
            sleep(POLL * (4 + attempt)).await;
        }
    }

    /// The end of a held partition; `None` if its leader lacks the hold or has an open transaction
    /// until the deadline.
    async fn final_end(
        &self,
        partition: PartitionIndex,
        hold: u64,
        deadline: Instant,
    ) -> Result<Option<Offset>, Failure> {
        let newer = self.pair.log(self.pair.newer, partition);
        loop {
            let MergeLog { last_stable, log_end, hold: applied_hold, .. } =
                newer.describe().await?;
            if applied_hold == hold && hold != 0 && last_stable == log_end {
                return Ok(Some(log_end));
            }
            if Instant::now() >= deadline {
                return Ok(None);
            }
            sleep(POLL / 4).await;
        }
    }

    async fn move_readers(&self, hold: u64) -> Result<Warned<MergedTopic>, Failure> {
        (self.pair.report)(MergeStage::MovingOffsets);
        let logs = self.describe().await?;
        let mut readers = self.stopped_readers(hold).await?;
        let deadline = Instant::now() + JOB_WAIT;
        let mut changes = Vec::new();
        for reader in &mut readers {
            reader.await_jobs(deadline).await?;
            let change = reader.plan(&logs).await?;
            reader.store(&change.positions).await?;
            changes.push(change);
        }
        Ok(self.result(self.counts.verified.get(), &readers, &changes))
    }

    async fn catch_up(&self, verified_ends: &[Offset]) -> Result<Vec<Offset>, Failure> {
        let passes = self.pair.partitions.iter().zip(verified_ends);
        let passes = passes
            .map(|(partition, end)| async move { self.copy_of(*partition).catch_up(*end).await });
        stream::iter(passes).buffered(PARALLEL_MAX).try_collect().await
    }

    fn copy_of(&self, partition: PartitionIndex) -> PartitionCopy<'_> {
        PartitionCopy::new(&self.pair, &self.counts, partition)
    }

    async fn describe(&self) -> Result<Vec<BothLogs>, Failure> {
        self.for_partitions(async |partition| self.pair.describe(partition).await).await
    }

    /// The results of the work on all partitions, in their order.
    async fn for_partitions<T>(
        &self,
        work: impl AsyncFn(PartitionIndex) -> Result<T, Failure>,
    ) -> Result<Vec<T>, Failure> {
        let all = stream::iter(&self.pair.partitions).map(|partition| work(*partition));
        all.buffered(PARALLEL_MAX).try_collect().await
    }

    /// A finding for each partition that is not stable.
    fn open_transactions(&self, are_stable: impl Iterator<Item = bool>) -> Vec<Finding> {
        let open = self.pair.partitions.iter().zip(are_stable).filter(|(_, is_stable)| !is_stable);
        open.map(|(partition, _)| {
            Finding::new(merge::OPEN_TRANSACTION, self.pair.subject(*partition))
        })
        .collect()
    }

    fn result(
        &self,
        records: u64,
        readers: &[TopicReader<'_>],
        changes: &[ReaderChange],
    ) -> Warned<MergedTopic> {
        let mut repeats = Vec::new();
        let mut verdict = Verdict::default();
        for (reader, change) in readers.iter().zip(changes) {
            let (repeating, findings) = reader.explain(change);
            repeats.extend(repeating);
            verdict.extend(findings);
        }
        let Ruling { warnings, codes, .. } = verdict.rule(&[MERGE]);
        let result = MergedTopic { topic_id: self.pair.newer.to_string(), records, repeats, codes };
        Warned { result, warnings }
    }
}
