//! Metrics of each kind of request, and of the HTTP API and the console.

use std::sync::OnceLock;
use std::time::Duration;

use metrics::{Counter, Gauge};
use thalweg_protocol::ErrorCode;
use thalweg_runtime::declare_metrics;
use thalweg_runtime::metrics::{Histogram, Labelled, Registry, UnderWay};

use crate::buckets::{LATENCIES, PARTS};

declare_metrics! {
    /// One kind of request of one protocol.
    #[derive(Debug)]
    pub struct RequestMetrics {
        answered: Counter = "thalweg_requests_total", Count, ["protocol", "request"],
            "Requests that were answered, or completed for a client that wants no answer.";
        error_series: Labelled<Counter> =
            "thalweg_request_errors_total", Count, ["protocol", "request", "code"],
            "Errors in answers, one for each partition or topic that failed.";
        time_series: Labelled<Histogram> =
            "thalweg_request_seconds", Seconds in LATENCIES, ["protocol", "request"],
            "From the whole request read to the last byte of its answer handed to the socket.";
        phase_series: Labelled<Histogram> =
            "thalweg_request_phase_seconds", Seconds in PARTS, ["protocol", "request", "phase"],
            "The time of requests by phase: queue, handling, waiting, sending.";
        waiting: Gauge = "thalweg_requests_waiting", Count, ["protocol", "request"],
            "Requests in flight that wait for a commit, for records, for a disk or for the metadata.";
    } with {
        /// In the order of [`ErrorCode::ALL`], then one for unknown codes. Most are created with
        /// their first error: two thousand zeros would make up most of the text.
        errors: Vec<OnceLock<Counter>>,
        times: OnceLock<RequestTimes>,
    }
}

/// The histograms of one kind of request, which appear together.
#[derive(Debug)]
pub(crate) struct RequestTimes {
    whole: Histogram,
    phases: [Histogram; PHASES.len()],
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

/// In the order of the variants.
const PHASES: [&str; 4] = ["queue", "handling", "waiting", "sending"];

impl RequestMetrics {
    pub(crate) fn new(registry: &Registry, protocol: &'static str, request: &'static str) -> Self {
        let errors = (0..=ErrorCode::ALL.len()).map(|_| OnceLock::new()).collect();
        let metrics = Self::register(registry, &[protocol, request], errors, OnceLock::new());
        for code in WATCHED_CODES {
            metrics.errors(code);
        }
        metrics
    }

    /// Creates the histograms if they do not exist.
    pub(crate) fn times(&self) -> &RequestTimes {
        self.times.get_or_init(|| RequestTimes {
            whole: self.time_series.get(&[]),
            phases: PHASES.map(|phase| self.phase_series.get(&[phase])),
        })
    }

    /// A request has left a phase after this time.
    pub fn spent(&self, phase: Phase, took: Duration) {
        self.times().phases[phase as usize].record_time(took);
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
        self.times().whole.record_time(took);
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
            self.error_series.get(&[&code])
        };
        Some(counter.get_or_init(create))
    }
}

const STATUS_CLASSES: [&str; 4] = ["2xx", "3xx", "4xx", "5xx"];

declare_metrics! {
    #[derive(Debug)]
    pub struct HttpMetrics {
        pub requests_in_flight: Gauge = "thalweg_http_requests_in_flight", Count, [],
            "Requests to the HTTP API and the console that are being served, with streams.";
        responses for STATUS_CLASSES: [Counter; STATUS_CLASSES.len()] =
            "thalweg_http_responses_total", Count, ["status"],
            "Responses of the HTTP API and the console, by the class of their status.";
    }
}

impl HttpMetrics {
    pub fn responded(&self, status: u16) {
        if let Some(counter) = self.responses.get(usize::from(status / 100).saturating_sub(2)) {
            counter.increment(1);
        }
    }
}
