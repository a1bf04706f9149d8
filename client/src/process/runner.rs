//! Passes the records of partitions to a handler, and reacts to its failures.

use std::collections::BTreeMap;
use std::task::Context;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_protocol::Offset;

use super::backlog::{OpenRecord, Order, PartitionBacklog, RecordBacklog};
use super::calls::{FirstPoll, HandlerCall, HandlerCalls, HandlerResult, TimeSlice};
use super::error::{HandlerError, ProcessError};
use super::failure::{FailedAttempt, FailurePolicy, OnFailure, SendLetter, unsent_letter};
use crate::consumer::{ConsumedRecord, ConsumerMetrics, Work};

const RETRY_PAUSE_MIN: Duration = Duration::from_millis(100);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(10);

/// However low the concurrency, this many failing keys do not stop their partition.
const FAILED_MIN: usize = 16;

/// The step for which a failed record waits.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Remedy {
    NextAttempt,
    DeadLetter,
}

pub(super) struct RunnerOptions<'a> {
    pub(super) concurrency: usize,
    pub(super) order: Order,
    pub(super) policy: FailurePolicy<'a>,
    pub(super) send_letter: SendLetter,
    pub(super) metrics: ConsumerMetrics,
}

pub(super) struct HandlerRunner<'a, H, F> {
    options: RunnerOptions<'a>,
    calls: HandlerCalls<OpenRecord, F>,
    handler: H,
    /// The failed records. They keep their lanes, but no place among the concurrent calls.
    failed: HandlerCalls<(OpenRecord, Remedy), BoxFuture<'static, HandlerResult>>,
    /// The failed attempts in a transform, by slot and offset. They outlast an aborted transaction,
    /// whose records are read again.
    uncommitted_failures: BTreeMap<(usize, Offset), u32>,
    pub(super) backlog: RecordBacklog,
    /// The first error that ends the run.
    pub(super) error: Option<ProcessError>,
}

impl<'a, H, F> HandlerRunner<'a, H, F>
where
    H: FnMut(ConsumedRecord) -> F,
    F: Future<Output = HandlerResult>,
{
    pub(super) fn new(options: RunnerOptions<'a>, handler: H) -> Self {
        Self {
            backlog: RecordBacklog::new(options.order, options.concurrency.max(FAILED_MIN)),
            options,
            calls: HandlerCalls::new(),
            handler,
            failed: HandlerCalls::new(),
            uncommitted_failures: BTreeMap::new(),
            error: None,
        }
    }

    pub(super) const fn concurrency(&self) -> usize {
        self.options.concurrency
    }

    /// Takes a new record. `begin` is called unless the record is finished at once.
    pub(super) fn offer(
        &mut self,
        mut record: ConsumedRecord,
        slot: usize,
        begin: impl FnOnce(&ConsumedRecord) -> Option<Work>,
        context: &mut Context<'_>,
    ) {
        if self.calls.len() >= self.options.concurrency || !self.backlog.is_next(&record, slot) {
            record.detach();
            let work = begin(&record);
            if let Some(first) = self.backlog.add(record, slot, work) {
                self.backlog.make_ready(first);
            }
            return;
        }
        self.backlog.partition(slot).last_started = Some(record.offset);
        let started = self.calls.start(&record, &mut self.handler, context);
        if !matches!(started, FirstPoll::Ended(Ok(()))) {
            let work = begin(&record);
            let open = self.backlog.add(record, slot, work).expect("its lane was free");
            self.started(open, started);
        }
    }

    /// Polls the calls, and starts ready records. False if it has more to do at once.
    pub(super) fn advance(&mut self, context: &mut Context<'_>) -> bool {
        let mut slice = TimeSlice::begin();
        let had_error = self.error.is_some();
        loop {
            if let Some((open, result)) = self.calls.next_ended(context) {
                self.backlog.partition(open.slot).running -= 1;
                self.ended(open, result);
            } else if let Some(((open, remedy), result)) = self.failed.next_ended(context) {
                self.backlog.partition(open.slot).failed -= 1;
                self.remedied(open, remedy, result);
            } else if self.calls.len() < self.options.concurrency
                && let Some(open) = self.backlog.take_ready()
            {
                let last = &mut self.backlog.partition(open.slot).last_started;
                *last = Some(open.record.offset).max(*last);
                let started = self.calls.start(&open.record, &mut self.handler, context);
                self.started(open, started);
            } else {
                return true;
            }
            // The caller has to see a new error before further records start.
            if !slice.allows_more() || self.error.is_some() != had_error {
                return false;
            }
        }
    }

    fn started(&mut self, open: OpenRecord, started: FirstPoll<F>) {
        match started {
            FirstPoll::Ended(result) => self.ended(open, result),
            FirstPoll::Pending(call) => {
                self.backlog.partition(open.slot).running += 1;
                self.calls.push(open, call);
            }
        }
    }

    fn ended(&mut self, open: OpenRecord, result: HandlerResult) {
        match result {
            Ok(()) => self.finish(open),
            Err(error) => self.fail(open, error),
        }
    }

    fn finish(&mut self, open: OpenRecord) {
        self.backlog.remove(&open);
        if let Some(work) = open.work {
            work.finish();
        }
    }

    fn fail(&mut self, mut open: OpenRecord, error: HandlerError) {
        self.options.metrics.count_handler_failure();
        if open.work.is_none() {
            let count =
                self.uncommitted_failures.entry((open.slot, open.record.offset)).or_insert(0);
            open.failures = *count;
            *count = count.saturating_add(1);
        }
        open.failures = open.failures.saturating_add(1);
        let failed = FailedAttempt { record: &open.record, attempt: open.failures, error };
        let is_draining = self.backlog.partition(open.slot).end.is_some();
        let (remedy, future): (_, BoxFuture<'static, HandlerResult>) =
            match self.options.policy.judge(&failed) {
                OnFailure::Retry if is_draining => return self.give_up(&open),
                OnFailure::Retry => (Remedy::NextAttempt, Box::pin(pause(open.failures))),
                OnFailure::SendTo(topic) => {
                    (Remedy::DeadLetter, (self.options.send_letter)(topic, failed.dead_letter()))
                }
                OnFailure::Stop | OnFailure::Reject => {
                    self.error.get_or_insert(failed.into_error());
                    return self.give_up(&open);
                }
            };
        open.record.detach();
        self.backlog.partition(open.slot).failed += 1;
        self.failed.push((open, remedy), HandlerCall::of(future));
    }

    fn remedied(&mut self, open: OpenRecord, remedy: Remedy, result: HandlerResult) {
        match (remedy, result) {
            (Remedy::NextAttempt, _) => self.backlog.make_ready(open),
            (Remedy::DeadLetter, Ok(())) => {
                self.options.metrics.count_dead_letter();
                self.finish(open);
            }
            (Remedy::DeadLetter, Err(error)) => {
                self.error.get_or_insert(unsent_letter(&open.record, error));
                self.give_up(&open);
            }
        }
    }

    /// Leaves a record unfinished. No commit could cover the later records of its partition, so
    /// they do not start.
    fn give_up(&mut self, open: &OpenRecord) {
        self.backlog.truncate(open.slot, open.record.offset);
        self.backlog.remove(open);
    }

    /// Starts only those records of a partition that lie before a started one: the next owner would
    /// otherwise repeat the finished records after them. Makes no further attempt after a failure.
    pub(super) fn drain(&mut self, slot: usize) {
        let end = self.backlog.partition(slot).last_started.map_or(Offset::ZERO, Offset::next);
        self.backlog.truncate(slot, end);
        let is_waiting = |(open, remedy): &(OpenRecord, Remedy)| {
            open.slot == slot && *remedy == Remedy::NextAttempt
        };
        for (open, _) in self.failed.cancel(is_waiting) {
            self.backlog.partition(slot).failed -= 1;
            self.give_up(&open);
        }
    }

    /// Notes that a transaction has committed all records that were started.
    pub(super) fn forget_committed_failures(&mut self) {
        self.uncommitted_failures.retain(|(slot, offset), _| {
            self.backlog.partition(*slot).last_started.is_none_or(|last| last < *offset)
        });
    }

    /// Drops all records of a partition, also the running ones, and accepts new records of it.
    /// Returns the number of cancelled calls.
    pub(super) fn cancel(&mut self, slot: usize) -> usize {
        self.backlog.truncate(slot, Offset::ZERO);
        let running = self.calls.cancel(|open| open.slot == slot);
        let failed = self.failed.cancel(|(open, _)| open.slot == slot);
        for open in running.iter().chain(failed.iter().map(|(open, _)| open)) {
            self.backlog.remove(open);
        }
        let partition = self.backlog.partition(slot);
        assert_eq!(partition.bytes, 0, "a cancelled partition has no open record");
        *partition = PartitionBacklog::default();
        running.len()
    }
}

/// Waits before the attempt that follows this many failures.
async fn pause(failures: u32) -> HandlerResult {
    let pause = RETRY_PAUSE_MIN.saturating_mul(2_u32.saturating_pow(failures - 1));
    // Records that have failed together do not come back together.
    tokio::time::sleep(pause.min(RETRY_PAUSE_MAX).mul_f64(1.0 - fastrand::f64() / 4.0)).await;
    Ok(())
}
