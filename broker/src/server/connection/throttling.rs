//! Charges the requests of one connection to its quotas, and pauses the connection while they are
//! in debt.
//!
//! Responses are never delayed: they contain the rest of the pause as their throttle time. The
//! broker itself begins no request during the pause, because librdkafka ignores the throttle time.
//!
//! A client could escape its pause on a new connection, so the first request that a quota charges
//! waits for that quota's debt. A fetch need not wait, because it gets no records in debt.
//!
//! A client may also give up during a pause, and send its batch again on a new connection. The
//! connection then drops the write that has waited, unless that has `acks=0`.

use std::sync::Arc;
use std::time::Duration;

use thalweg_auth::{CallerIdentity, Charge, Principal, Throttle};
use thalweg_metrics::QuotaKind;
use thalweg_protocol::kafka::ApiKey;
use thalweg_protocol::native::Api;
use thalweg_service::api::{ClientMeter, Service};
use tokio::time::Instant;

use crate::frontend::Frontend;
use crate::frontend::RequestKind::{self, Kafka, Native};

pub(super) struct Throttling {
    /// `None` if no quota can apply.
    throttle: Option<Box<Throttle>>,
    principal: Principal,
    paused_until: Option<Instant>,
    has_paused: bool,
    /// Whether the debts of these quotas are still to be checked.
    may_owe_bytes: bool,
    may_owe_time: bool,
}

impl Throttling {
    /// Other brokers have no quotas. Nobody has quotas where they could not be removed.
    pub(super) fn new(service: &Service, identity: &CallerIdentity) -> Self {
        let throttle = match service {
            Service::Client(services) if services.config.manages_access() => {
                let buckets = Arc::clone(&services.auth.quota_buckets);
                Throttle::new(identity.clone(), buckets, services.metadata.subscribe())
                    .map(Box::new)
            }
            _ => None,
        };
        let may_owe = throttle.is_some();
        let principal = identity.principal.clone();
        Self {
            throttle,
            principal,
            paused_until: None,
            has_paused: false,
            may_owe_bytes: may_owe,
            may_owe_time: may_owe,
        }
    }

    /// Changes to the quotas of the user who has logged in.
    pub(super) fn follow(&mut self, service: &Service, identity: &CallerIdentity) {
        if identity.principal != self.principal {
            *self = Self::new(service, identity);
        }
    }

    /// Pauses the connection if the next request, which begins with the `received` bytes, has to
    /// wait for the debt of earlier connections. The rest of its frame stays in the socket
    /// meanwhile, and takes none of the memory that other clients need.
    pub(super) fn awaits_debt(&mut self, frontend: Frontend, received: &[u8]) -> bool {
        if !self.may_owe_bytes && !self.may_owe_time {
            return false;
        }
        let Some(throttle) = &mut self.throttle else { return false };
        let Some(kind) = RequestKind::of_partial_frame(frontend, received) else { return false };
        let mut pause = Duration::ZERO;
        if kind.is_produce() && std::mem::take(&mut self.may_owe_bytes) {
            pause = throttle.debt(QuotaKind::Produce);
        }
        if !is_heartbeat(kind) && !is_greeting(kind) && std::mem::take(&mut self.may_owe_time) {
            pause = pause.max(throttle.debt(QuotaKind::Request));
        }
        self.pause(pause);
        !pause.is_zero()
    }

    pub(super) const fn paused_until(&self) -> Option<Instant> {
        self.paused_until
    }

    /// Whether the connection has ever been paused, so that its requests may have waited for long.
    pub(super) const fn has_paused(&self) -> bool {
        self.has_paused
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
    pub(super) fn begun(&mut self, kind: Option<RequestKind>, bytes: usize, meter: &ClientMeter) {
        if kind.is_some_and(RequestKind::is_produce) {
            self.charge(Charge::Produced(bytes), meter);
        }
    }

    /// Charges the time for handling a request. Heartbeats are free, so that a quota causes no
    /// rebalance.
    pub(super) fn handled(
        &mut self,
        kind: Option<RequestKind>,
        time: Duration,
        meter: &ClientMeter,
    ) {
        if !kind.is_some_and(is_heartbeat) && !time.is_zero() {
            self.charge(Charge::Handled(time), meter);
        }
    }

    /// Charges the records that were read for a response, and returns its throttle time in
    /// milliseconds.
    pub(super) fn responding(
        &mut self,
        kind: Option<RequestKind>,
        record_bytes: usize,
        meter: &ClientMeter,
    ) -> u32 {
        if reads_records(kind) {
            self.charge(Charge::Fetched(record_bytes), meter);
        }
        let Some(until) = self.paused_until else { return 0 };
        let left = until.saturating_duration_since(Instant::now());
        u32::try_from(left.as_micros().div_ceil(1_000)).unwrap_or(u32::MAX)
    }

    fn charge(&mut self, charge: Charge, meter: &ClientMeter) {
        let Some(throttle) = &mut self.throttle else { return };
        let pause = throttle.charge(charge);
        if !pause.is_zero() {
            meter.throttled(pause);
            self.pause(pause);
        }
    }

    fn pause(&mut self, pause: Duration) {
        if !pause.is_zero() {
            self.has_paused = true;
            self.paused_until = self.paused_until.max(Some(Instant::now() + pause));
        }
    }
}

const fn is_heartbeat(kind: RequestKind) -> bool {
    matches!(
        kind,
        Native(Api::GroupHeartbeat | Api::QueueHeartbeat)
            | Kafka(
                ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat | ApiKey::ShareGroupHeartbeat
            )
    )
}

/// Whether the request comes before a login has shown whose debt counts.
const fn is_greeting(kind: RequestKind) -> bool {
    matches!(
        kind,
        Native(Api::Authenticate)
            | Kafka(ApiKey::ApiVersions | ApiKey::SaslHandshake | ApiKey::SaslAuthenticate)
    )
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
