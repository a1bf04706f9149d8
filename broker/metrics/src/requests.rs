//! Metrics of each kind of request.

use std::sync::OnceLock;
use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_protocol::ErrorCode;

use super::connections::UnderWay;
use super::histogram::Histogram;
use super::names;
use super::registry::Registry;

/// One kind of request of one protocol, which the released label `door` names.
#[derive(Debug)]
pub struct RequestMetrics {
    registry: Registry,
    door: &'static str,
    request: &'static str,
    answered: Counter,
    waiting: Gauge,
    seconds: Histogram,
    phases: [Histogram; Phase::ALL.len()],
    /// In the order of [`ErrorCode::ALL`], then one for unknown codes. Most are created with their
    /// first error: two thousand zeros would make up most of the text.
    errors: Vec<OnceLock<Counter>>,
}

/// Codes that alerts watch. Their series exist from the start, because `rate` misses the first
/// error if that creates the series.
const WATCHED_CODES: [ErrorCode; 9] = [
    ErrorCode::Internal,
    ErrorCode::TimedOut,
    ErrorCode::OutcomeUnknown,
    ErrorCode::Overloaded,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::NotEnoughReplicasAfterAppend,
    ErrorCode::Corrupt,
    ErrorCode::StorageFull,
    ErrorCode::StorageOffline,
];

/// The phases of a request, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Read, but waiting for earlier requests of its connection.
    Queue,
    /// Being decoded and executed.
    Handling,
    /// Waiting for a commit, for records, for a disk or for the metadata.
    Waiting,
    /// The response is encoded and sent after earlier ones.
    Sending,
}

impl Phase {
    const ALL: [Self; 4] = [Self::Queue, Self::Handling, Self::Waiting, Self::Sending];

    const fn label(self) -> &'static str {
        match self {
            Self::Queue => "queue",
            Self::Handling => "handling",
            Self::Waiting => "waiting",
            Self::Sending => "sending",
        }
    }
}

impl RequestMetrics {
    pub(super) fn new(registry: &Registry, door: &'static str, request: &'static str) -> Self {
        let phase = |phase: Phase| {
            registry.histogram(names::REQUEST_PHASE_SECONDS, &[door, request, phase.label()])
        };
        let metrics = Self {
            registry: registry.clone(),
            door,
            request,
            answered: registry.counter(names::REQUESTS, &[door, request]),
            waiting: registry.gauge(names::REQUESTS_WAITING, &[door, request]),
            seconds: registry.histogram(names::REQUEST_SECONDS, &[door, request]),
            phases: Phase::ALL.map(phase),
            errors: (0..=ErrorCode::ALL.len()).map(|_| OnceLock::new()).collect(),
        };
        for code in WATCHED_CODES {
            metrics.errors(code);
        }
        metrics
    }

    /// A request has left a phase after this time.
    pub fn spent(&self, phase: Phase, took: Duration) {
        let [queue, handling, waiting, sending] = &self.phases;
        let histogram = match phase {
            Phase::Queue => queue,
            Phase::Handling => handling,
            Phase::Waiting => waiting,
            Phase::Sending => sending,
        };
        histogram.record_time(took);
    }

    /// A request waits until the returned guard is dropped.
    pub fn wait(&self) -> UnderWay {
        UnderWay::new(&self.waiting)
    }

    /// A request was executed, with or without success.
    pub fn answered(&self) {
        self.answered.increment(1);
    }

    /// The response was sent, `took` after the request was read.
    pub fn ended(&self, took: Duration) {
        self.seconds.record_time(took);
    }

    /// A request, or one partition or topic of it, failed.
    pub fn failed(&self, code: ErrorCode) {
        if let Some(counter) = self.errors(code) {
            counter.increment(1);
        }
    }

    fn errors(&self, code: ErrorCode) -> Option<&Counter> {
        let known = ErrorCode::ALL.iter().position(|known| *known == code);
        let counter = self.errors.get(known.unwrap_or(ErrorCode::ALL.len()))?;
        let create = || {
            let code = known.map_or_else(|| "Unknown".to_owned(), |_| format!("{code:?}"));
            self.registry.counter(names::REQUEST_ERRORS, &[self.door, self.request, &code])
        };
        Some(counter.get_or_init(create))
    }
}
