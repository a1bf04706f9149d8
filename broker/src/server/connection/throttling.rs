//! Charges the requests of one connection to its quotas, and pauses the connection while they are
//! in debt.
//!
//! Responses are never delayed: they contain the rest of the pause as their throttle time. The
//! broker itself begins no request during the pause, because librdkafka ignores the throttle time.

use std::sync::Arc;
use std::time::Duration;

use thalweg_auth::{Charge, Identity, Throttle};
use thalweg_protocol::kafka::ApiKey;
use thalweg_protocol::native::Api;
use tokio::time::Instant;

use crate::api::Service;
use crate::frontend::RequestKind::{self, Kafka, Native};

pub(super) struct Throttling {
    /// `None` if no quota can apply.
    throttle: Option<Box<Throttle>>,
    paused_until: Option<Instant>,
}

impl Throttling {
    /// Other brokers have no quotas. Nobody has quotas where they could not be removed.
    pub(super) fn new(service: &Service, identity: &Identity) -> Self {
        let throttle = match service {
            Service::Client(services) if services.config.manages_access() => {
                let buckets = Arc::clone(&services.auth.quota_buckets);
                Throttle::new(identity.clone(), buckets, services.metadata.subscribe())
                    .map(Box::new)
            }
            _ => None,
        };
        Self { throttle, paused_until: None }
    }

    pub(super) const fn paused_until(&self) -> Option<Instant> {
        self.paused_until
    }

    /// Ends the pause if its time is over.
    pub(super) fn resume_if_due(&mut self) {
        self.paused_until = self.paused_until.filter(|until| *until > Instant::now());
    }

    /// The bytes that a request may read from logs; `None` if it has no such limit.
    pub(super) fn fetch_allowance(&mut self, kind: Option<RequestKind>) -> Option<usize> {
        self.throttle.as_mut().filter(|_| reads_records(kind))?.fetch_allowance()
    }

    /// Charges a request as soon as it begins, so that the requests behind it wait.
    pub(super) fn begun(&mut self, kind: Option<RequestKind>, bytes: usize) {
        if kind.is_some_and(RequestKind::is_produce) {
            self.charge(Charge::Produced(bytes));
        }
    }

    /// Charges the time for handling a request. Heartbeats are free, so that a quota causes no
    /// rebalance.
    pub(super) fn handled(&mut self, kind: Option<RequestKind>, time: Duration) {
        let is_heartbeat = matches!(
            kind,
            Some(
                Native(Api::GroupHeartbeat | Api::QueueHeartbeat)
                    | Kafka(
                        ApiKey::Heartbeat
                            | ApiKey::ConsumerGroupHeartbeat
                            | ApiKey::ShareGroupHeartbeat
                    )
            )
        );
        if !is_heartbeat && !time.is_zero() {
            self.charge(Charge::Handled(time));
        }
    }

    /// Charges the records that were read for a response, and returns its throttle time in
    /// milliseconds.
    pub(super) fn responding(&mut self, kind: Option<RequestKind>, record_bytes: usize) -> u32 {
        if reads_records(kind) {
            self.charge(Charge::Fetched(record_bytes));
        }
        let Some(until) = self.paused_until else { return 0 };
        let left = until.saturating_duration_since(Instant::now());
        u32::try_from(left.as_micros().div_ceil(1_000)).unwrap_or(u32::MAX)
    }

    fn charge(&mut self, charge: Charge) {
        let Some(throttle) = &mut self.throttle else { return };
        let pause = throttle.charge(charge);
        if !pause.is_zero() {
            self.paused_until = self.paused_until.max(Some(Instant::now() + pause));
        }
    }
}

const fn reads_records(kind: Option<RequestKind>) -> bool {
    matches!(
        kind,
        Some(
            Native(Api::Fetch | Api::FindRecords | Api::Receive)
                | Kafka(ApiKey::Fetch | ApiKey::ShareFetch)
        )
    )
}
