//! The thread that owns the metadata log. On the controller it executes requests and serves
//! observers; on an observer it stores the data that the controller sends.

mod core;

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;

use thalweg_problems::{ProblemKind, Readiness};
use thalweg_protocol::{BrokerId, TopicId};
use thalweg_runtime::{Clock, Tasks};
use tokio::sync::mpsc;

pub use self::core::ControllerCore;
use crate::controller::Rules;
use crate::handle::MetadataHandle;
use crate::job::{MetadataJob, Work};
use crate::log::metadata_log::MetadataLog;
use crate::log::publisher::Publisher;

/// The maximum number of requests that are committed with one entry, and so with one sync.
const REQUESTS_PER_ENTRY_MAX: usize = 64;

#[derive(Clone, Debug)]
pub struct MetadataOptions {
    /// The broker on which it runs.
    pub broker: BrokerId,
    /// The random number of the broker's start.
    pub incarnation: u64,
    /// Limits and defaults for topics.
    pub rules: Rules,
    /// The size of the queue. When it is full, further requests fail immediately.
    pub requests_max: usize,
    /// The source of the times in entries.
    pub clock: Arc<dyn Clock>,
}

/// Owns the metadata log. Syncs block, so the worker runs on its own thread and never on an async
/// worker.
#[derive(Debug)]
pub struct MetadataWorker {
    readiness: Readiness,
    core: ControllerCore,
    clock: Arc<dyn Clock>,
    jobs: mpsc::Receiver<MetadataJob>,
}

impl MetadataWorker {
    /// Creates a worker for `log`, and the handle to it. The publisher must have been created with
    /// the log's image.
    pub fn new(
        options: MetadataOptions,
        mut log: impl MetadataLog,
        mut publisher: Publisher,
    ) -> (Self, MetadataHandle) {
        let (sender, jobs) = mpsc::channel(options.requests_max.max(1));
        let current = publisher.current();
        let newest = publisher.subscribe();
        assert_eq!(
            current.load().index(),
            log.image().index(),
            "the publisher shows the log's image"
        );
        log.subscribe(Box::new(move |image| publisher.publish(image)));
        let handle =
            MetadataHandle::new(current, newest, sender, options.broker, options.incarnation);
        let random = || u128::from_be_bytes(*TopicId::random().as_bytes());
        let core = ControllerCore::new(log, options.rules, random);
        let readiness = Readiness::new();
        (Self { readiness, core, clock: options.clock, jobs }, handle)
    }

    /// Reports a log that accepts no more entries to `readiness`, because the broker can then
    /// change no metadata.
    #[must_use]
    pub fn reporting_to(self, readiness: Readiness) -> Self {
        Self { readiness, ..self }
    }

    /// Runs on a new thread until every handle is dropped.
    pub fn spawn(self) -> io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("metadata".to_owned()).spawn(move || self.run())
    }

    /// Like [`spawn`](Self::spawn), but `threads` counts and reports a panic of the thread.
    pub fn spawn_on(self, threads: &Tasks) -> io::Result<JoinHandle<()>> {
        threads.spawn_thread("metadata", move || self.run())
    }

    /// Processes jobs until every handle is dropped. Blocks.
    pub fn run(mut self) {
        while let Some(first) = self.jobs.blocking_recv() {
            let mut jobs = vec![first];
            while jobs.len() < REQUESTS_PER_ENTRY_MAX
                && let Ok(job) = self.jobs.try_recv()
            {
                jobs.push(job);
            }
            self.process(jobs);
        }
    }

    /// Commits all requests with one entry, then serves observers.
    fn process(&mut self, jobs: Vec<MetadataJob>) {
        let mut requests = Vec::new();
        let mut answers = Vec::new();
        let mut others = Vec::new();
        for job in jobs.into_iter().filter(|job| job.state.start()) {
            match job.work {
                Work::Request { id, request, answer } => {
                    requests.push((id, request));
                    answers.push(answer);
                }
                Work::Usage(usage) => self.core.set_usage(usage),
                other => others.push(other),
            }
        }
        let asked: Vec<_> = requests.iter().map(|(id, request)| (*id, request)).collect();
        let results = self.core.execute_all(&asked, self.clock.wall());
        for (answer, result) in answers.into_iter().zip(results) {
            // Sending fails if the caller's deadline has passed.
            drop(answer.send(result));
        }
        for other in others {
            self.serve(other);
        }
        if let Some(failure) = self.core.failure() {
            let reason = format!("no topic can be created or changed until a restart: {failure}");
            self.readiness.fail("metadata", ProblemKind::BrokerFailed, reason);
        }
    }

    fn serve(&mut self, work: Work) {
        match work {
            Work::Read { position, bytes_max, answer } => {
                drop(answer.send(Ok(self.core.read_after(position, bytes_max))));
            }
            Work::TakeOver { part, answer } => drop(answer.send(self.core.take_over(part))),
            Work::Fullness(fullness) => self.core.set_fullness(fullness),
            Work::Request { .. } | Work::Usage(_) => {}
        }
    }
}
