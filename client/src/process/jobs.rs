//! Processes the jobs of a queue worker. The queue orders them, and the worker limits their number.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_core::Stream;
use futures_util::future::BoxFuture;

use super::builder::Process;
use super::calls::{FirstPoll, HandlerCall, HandlerCalls, HandlerResult, TimeSlice};
use super::error::{HandlerError, ProcessError};
use super::failure::{
    FailedAttempt, FailurePolicy, OnFailure, SendLetter, letter_producer, unsent_letter,
};
use crate::consumer::ConsumedRecord;
use crate::queue::{Confirmation, Job, Worker};

const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);

impl Worker {
    /// Runs a handler for the record of each job, as many at a time as the worker's
    /// [concurrency](crate::WorkerBuilder::concurrency). Success accepts the job, and a failure
    /// releases it by default. The handler of a job that loses its lock is cancelled.
    ///
    /// ```no_run
    /// # async fn send(_: &thalweg_client::ConsumedRecord) -> std::io::Result<()> { Ok(()) }
    /// # async fn example(client: thalweg_client::Client)
    /// #     -> Result<(), Box<dyn std::error::Error>> {
    /// let worker = client.worker("mailers").concurrency(32).build().await?;
    /// let process = worker.process().until(thalweg_client::shutdown_signal());
    /// process.run(async |mail| Ok(send(&mail).await?)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn process<'a>(self) -> Process<'a, Self> {
        Process::new(self, DRAIN_TIMEOUT).on_failure(OnFailure::Retry)
    }
}

impl Process<'_, Worker> {
    /// The time that running jobs get after the stop; default 30 s. Then they are released.
    pub const fn drain_timeout(mut self, timeout: Duration) -> Self {
        self.drain_timeout = timeout;
        self
    }

    /// Runs until the stop, the worker's last job or an error. Then it waits for the handlers, and
    /// closes the worker.
    pub async fn run<F>(
        self,
        mut handler: impl FnMut(ConsumedRecord) -> F,
    ) -> Result<(), ProcessError>
    where
        F: Future<Output = Result<(), HandlerError>>,
    {
        let Self { source: mut worker, drain_timeout, policy, mut stop, .. } = self;
        let mut run = JobRun {
            calls: HandlerCalls::new(),
            letters: HandlerCalls::new(),
            confirmations: HandlerCalls::new(),
            send_letter: letter_producer(worker.client().clone()),
            policy,
            error: None,
        };
        poll_fn(|context| {
            let mut slice = TimeSlice::begin();
            loop {
                run.advance(context);
                if run.error.is_some() || stop.has_come(context) {
                    return Poll::Ready(());
                }
                match Pin::new(&mut worker).poll_next(context) {
                    Poll::Ready(Some(Ok(job))) => {
                        let lost = job.lost_signal();
                        let call = |record| unless_lost(lost, handler(record));
                        match run.calls.start(job.record(), call, context) {
                            FirstPoll::Ended(result) => run.ended(job, result),
                            FirstPoll::Pending(call) => run.calls.push(job, call),
                        }
                    }
                    Poll::Ready(Some(Err(error))) => run.error = Some(error.into()),
                    Poll::Ready(None) if run.is_idle() => return Poll::Ready(()),
                    Poll::Ready(None) | Poll::Pending => return Poll::Pending,
                }
                if !slice.allows_more() {
                    context.waker().wake_by_ref();
                    return Poll::Pending;
                }
            }
        })
        .await;
        let closed = worker.close();
        if tokio::time::timeout(drain_timeout, poll_fn(|it| run.poll_idle(it))).await.is_err() {
            let jobs = run.calls.cancel(|_| true).into_iter().chain(run.letters.cancel(|_| true));
            for job in jobs {
                run.confirm(job.release("the worker has stopped before the job's end"));
            }
        }
        let mut closed = pin!(closed);
        let closed = poll_fn(|context| {
            let closed = closed.as_mut().poll(context);
            run.advance(context);
            closed
        });
        let closed = closed.await;
        run.error.map_or(closed.map_err(ProcessError::from), Err)
    }
}

async fn unless_lost(
    lost: impl Future<Output = ()>,
    work: impl Future<Output = HandlerResult>,
) -> HandlerResult {
    tokio::select! {
        biased;
        result = work => result,
        () = lost => Err("the job has lost its lock".into()),
    }
}

struct JobRun<'a, F> {
    calls: HandlerCalls<Job, F>,
    letters: HandlerCalls<Job, BoxFuture<'static, HandlerResult>>,
    confirmations: HandlerCalls<(), BoxFuture<'static, HandlerResult>>,
    send_letter: SendLetter,
    policy: FailurePolicy<'a>,
    /// The first error that ends the run.
    error: Option<ProcessError>,
}

impl<F: Future<Output = HandlerResult>> JobRun<'_, F> {
    fn advance(&mut self, context: &mut Context<'_>) {
        while let Some((job, result)) = self.calls.next_ended(context) {
            self.ended(job, result);
        }
        while let Some((job, result)) = self.letters.next_ended(context) {
            let Err(error) = result else {
                self.confirm(job.accept());
                continue;
            };
            let error = unsent_letter(job.record(), error);
            self.confirm(job.release(&error));
            self.error.get_or_insert(error);
        }
        while let Some(((), result)) = self.confirmations.next_ended(context) {
            if let Err(error) = result {
                tracing::warn!(%error, "a job may run again");
            }
        }
    }

    fn is_idle(&self) -> bool {
        self.calls.is_empty() && self.letters.is_empty()
    }

    fn poll_idle(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.advance(context);
        if self.is_idle() { Poll::Ready(()) } else { Poll::Pending }
    }

    fn ended(&mut self, job: Job, result: HandlerResult) {
        let error = match result {
            Ok(()) => return self.confirm(job.accept()),
            Err(error) if job.is_lost() => return self.confirm(job.release(error)),
            Err(error) => error,
        };
        let reason = error.to_string();
        let failed = FailedAttempt { record: job.record(), attempt: job.attempt().into(), error };
        match self.policy.judge(&failed) {
            OnFailure::Retry => self.confirm(job.release(reason)),
            OnFailure::Reject => self.confirm(job.reject(reason)),
            OnFailure::SendTo(topic) => {
                let sent = (self.send_letter)(topic, failed.dead_letter());
                self.letters.push(job, HandlerCall::of(sent));
            }
            OnFailure::Stop => {
                self.error.get_or_insert(failed.into_error());
                self.confirm(job.release(reason));
            }
        }
    }

    fn confirm(&mut self, confirmation: Confirmation) {
        let confirmed: BoxFuture<'static, HandlerResult> =
            Box::pin(async move { Ok(confirmation.await?) });
        self.confirmations.push((), HandlerCall::of(confirmed));
    }
}
