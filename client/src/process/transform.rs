//! Processes the records of a consumer in transactions.
//!
//! A transaction reads for its interval, finishes all records that it has read, and commits their
//! output with the consumer's positions. So it reads no more records than there are handlers.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::{Sleep, sleep};

use super::backlog::Order;
use super::builder::Process;
use super::calls::{HandlerResult, TimeSlice};
use super::error::{HandlerError, ProcessError};
use super::failure::SendLetter;
use super::output::TransformOutput;
use super::runner::{HandlerRunner, RunnerOptions};
use super::stop::StopSignal;
use crate::consumer::{ConsumedRecord, Consumer, Event, GroupEvent};
use crate::error::ConsumeError;
use crate::record::Record;
use crate::transaction::{TransactionError, TransactionalProducer};

const INTERVAL: Duration = Duration::from_millis(100);

/// The pause before the work of an aborted transaction is repeated.
const ABORT_PAUSE: Duration = Duration::from_millis(100);

/// The source of a [`Process`] from [`TransactionalProducer::transform`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Transform {
    producer: TransactionalProducer,
    consumer: Consumer,
    interval: Duration,
}

impl TransactionalProducer {
    /// Runs a handler for each record of `consumer`, and commits its output together with the
    /// consumer's offsets. So readers get the output of each record exactly once, although an
    /// aborted transaction runs its handlers again.
    ///
    /// The consumer needs a group and [`manual_commit`](crate::ConsumerBuilder::manual_commit).
    ///
    /// ```no_run
    /// # async fn example(client: thalweg_client::Client)
    /// #     -> Result<(), Box<dyn std::error::Error>> {
    /// use thalweg_client::{Record, shutdown_signal};
    ///
    /// let producer = client.producer().transactional("billing-1").await?;
    /// let consumer = client.consumer().group("billing").subscribe(["orders"]).manual_commit();
    /// let process = producer.transform(consumer.build().await?).until(shutdown_signal());
    /// process
    ///     .run(async |order, output| {
    ///         output.send(Record::copy_of(&order).to("invoices"));
    ///         Ok(())
    ///     })
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn transform<'a>(self, consumer: Consumer) -> Process<'a, Transform> {
        let drain_timeout = consumer.drain_timeout();
        Process::new(Transform { producer: self, consumer, interval: INTERVAL }, drain_timeout)
    }
}

impl Process<'_, Transform> {
    /// The most records that are read and not finished, from 1, the default, to 100,000. Their
    /// handlers must end within the
    /// [transaction timeout](crate::ProducerBuilder::transaction_timeout).
    pub const fn concurrency(mut self, handlers: usize) -> Self {
        self.concurrency = handlers;
        self
    }

    /// The records that run one at a time, and whose output keeps their order; by default those of
    /// each partition.
    pub const fn ordered_by(mut self, order: Order) -> Self {
        self.order = order;
        self
    }

    /// How long a transaction reads after its first record; default 100 ms. Readers of the output
    /// wait that long, too.
    pub const fn every(mut self, interval: Duration) -> Self {
        self.source.interval = interval;
        self
    }

    /// Runs until the stop, the end of the records, or an error that is not temporary, and closes
    /// the consumer. A stop commits the open transaction, and an error aborts it.
    pub async fn run<F>(
        self,
        mut handler: impl FnMut(ConsumedRecord, TransformOutput) -> F,
    ) -> Result<(), ProcessError>
    where
        F: Future<Output = Result<(), HandlerError>>,
    {
        self.check()?;
        let Self { source, concurrency, order, drain_timeout, policy, stop } = self;
        let Transform { mut producer, mut consumer, interval } = source;
        let output = TransformOutput::default();
        let collecting = |record| {
            let own = TransformOutput::default();
            keep_output(handler(record, own.clone()), own, output.clone())
        };
        consumer.want_events();
        let send_letter = letters_into(output.clone());
        let metrics = consumer.metrics();
        let options = RunnerOptions { concurrency, order, policy, send_letter, metrics };
        let mut run = TransformRun {
            runner: HandlerRunner::new(options, collecting),
            output: output.clone(),
            stop,
            interval,
            drain_timeout,
            transaction_timeout: producer.transaction_timeout(),
            stage: TransformStage::Waiting,
            stop_deadline: None,
            is_input_over: false,
            read_error: None,
        };
        let result = run.all_transactions(&mut producer, &mut consumer).await;
        drop(run);
        let closed = consumer.close().await;
        result?;
        Ok(closed?)
    }
}

async fn keep_output(
    call: impl Future<Output = HandlerResult>,
    own: TransformOutput,
    all: TransformOutput,
) -> HandlerResult {
    call.await?;
    all.records().extend(own.take());
    Ok(())
}

/// Dead letters join the transaction.
fn letters_into(output: TransformOutput) -> SendLetter {
    Box::new(move |topic, letter| {
        output.send(Record::copy_of(&letter).to(&topic));
        Box::pin(std::future::ready(Ok(())))
    })
}

enum TransformStage {
    /// For the first record.
    Waiting,
    /// Until the end of the interval.
    Reading(Pin<Box<Sleep>>),
    /// The records that were read, at most until this deadline.
    Finishing(Pin<Box<Sleep>>),
}

#[derive(PartialEq, Eq)]
enum NextStep {
    SendOutput,
    Commit,
    Abort,
}

struct TransformRun<'a, H, F> {
    runner: HandlerRunner<'a, H, F>,
    /// The output of finished records, on its way to the transaction.
    output: TransformOutput,
    stop: StopSignal<'a>,
    interval: Duration,
    drain_timeout: Duration,
    transaction_timeout: Duration,
    stage: TransformStage,
    /// Set once the stop has come.
    stop_deadline: Option<Pin<Box<Sleep>>>,
    is_input_over: bool,
    /// Ends the run after the records before it are committed.
    read_error: Option<ConsumeError>,
}

impl<H, F> TransformRun<'_, H, F>
where
    H: FnMut(ConsumedRecord) -> F,
    F: Future<Output = HandlerResult>,
{
    async fn all_transactions(
        &mut self,
        producer: &mut TransactionalProducer,
        consumer: &mut Consumer,
    ) -> Result<(), ProcessError> {
        while !self.is_input_over && !self.is_stopped().await {
            let mut result = self.transaction(producer, consumer).await;
            while matches!(result, Err(TransactionError::Unknown { can_retry: true, .. }))
                && !self.is_stopped().await
            {
                result = producer.retry_commit().await.map(|()| true);
            }
            if matches!(result, Ok(true)) {
                self.runner.forget_committed_failures();
            }
            for slot in 0..consumer.slot_count() {
                self.runner.cancel(slot);
            }
            self.output.records().clear();
            if let Some(error) = self.runner.error.take().or(self.read_error.take().map(Into::into))
            {
                return Err(error);
            }
            match result {
                Ok(true) => continue,
                Ok(false) => tracing::warn!("the handlers took too long; nothing was committed"),
                Err(error @ TransactionError::Aborted { .. }) => tracing::warn!(%error, "aborted"),
                Err(error) => return Err(error.into()),
            }
            // The consumer has gone back, and returns the transaction's records again.
            self.is_input_over = false;
            sleep(ABORT_PAUSE).await;
        }
        Ok(())
    }

    async fn is_stopped(&mut self) -> bool {
        poll_fn(|context| Poll::Ready(self.stop.has_come(context))).await
    }

    /// Runs one transaction. False if this side has aborted it.
    async fn transaction(
        &mut self,
        producer: &mut TransactionalProducer,
        consumer: &mut Consumer,
    ) -> Result<bool, TransactionError> {
        let mut transaction = producer.begin_with(consumer).await?;
        self.stage = TransformStage::Waiting;
        loop {
            let step = poll_fn(|context| self.poll(transaction.consumer(), context)).await;
            if step == NextStep::Abort {
                return transaction.abort().await.map(|()| false);
            }
            for record in self.output.take() {
                transaction.send(record.borrowed()).await?;
            }
            if step == NextStep::Commit {
                return transaction.commit().await.map(|()| true);
            }
            tokio::task::yield_now().await;
        }
    }

    fn poll(&mut self, consumer: &mut Consumer, context: &mut Context<'_>) -> Poll<NextStep> {
        if self.stop_deadline.is_none() && self.stop.has_come(context) {
            self.stop_deadline = Some(Box::pin(sleep(self.drain_timeout)));
            self.end_reading();
        }
        let mut slice = TimeSlice::begin();
        let is_settled = loop {
            if self.runner.error.is_some() {
                return Poll::Ready(NextStep::Abort);
            }
            if self.runner.backlog.count() > 0 && !self.runner.advance(context) {
                break false;
            }
            if !self.read(consumer, context) {
                break true;
            }
            if !slice.allows_more() {
                break false;
            }
        };
        if self.runner.error.is_some() {
            return Poll::Ready(NextStep::Abort);
        }
        if let TransformStage::Reading(end) = &mut self.stage
            && end.as_mut().poll(context).is_ready()
        {
            self.end_reading();
        }
        if let TransformStage::Finishing(deadline) = &mut self.stage {
            if self.runner.backlog.count() == 0 {
                return Poll::Ready(NextStep::Commit);
            }
            let mut deadlines = self.stop_deadline.iter_mut().chain([deadline]);
            if deadlines.any(|deadline| deadline.as_mut().poll(context).is_ready()) {
                return Poll::Ready(NextStep::Abort);
            }
        }
        if is_settled && self.output.records().is_empty() {
            return Poll::Pending;
        }
        Poll::Ready(NextStep::SendOutput)
    }

    /// Takes one item from the consumer. False if there is none, or no room for it.
    fn read(&mut self, consumer: &mut Consumer, context: &mut Context<'_>) -> bool {
        if matches!(self.stage, TransformStage::Finishing(_))
            || self.runner.backlog.count() >= self.runner.concurrency()
        {
            return false;
        }
        let Poll::Ready(item) = consumer.poll_event(context) else { return false };
        match item {
            Some(Ok(Event::Record(record))) => {
                if matches!(self.stage, TransformStage::Waiting) {
                    self.stage = TransformStage::Reading(Box::pin(sleep(self.interval)));
                }
                let (slot, _) = consumer.current_assignment();
                self.runner.offer(record, slot, |_| None, context);
            }
            // The next call releases revoked partitions, so commit before it.
            Some(Ok(Event::Group(GroupEvent::Revoking { .. } | GroupEvent::Lost { .. }))) => {
                self.end_reading();
            }
            Some(Ok(Event::Group(_))) => {}
            Some(Err(error @ ConsumeError::Unreachable { .. })) => {
                tracing::warn!(%error, "cannot read; retrying");
            }
            Some(Err(error)) => {
                self.read_error = Some(error);
                self.end_reading();
            }
            None => {
                self.is_input_over = true;
                self.end_reading();
            }
        }
        true
    }

    fn end_reading(&mut self) {
        if !matches!(self.stage, TransformStage::Finishing(_)) {
            self.stage = TransformStage::Finishing(Box::pin(sleep(self.transaction_timeout)));
        }
    }
}
