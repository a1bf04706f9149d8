//! The quotas of one connection.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_cluster::{Image, Quotas};
use thalweg_metrics::QuotaKind;
use thalweg_protocol::access::{QuotaKey, QuotaValue};
use thalweg_safeguards::MutexExt;
use tokio::sync::watch;

use super::buckets::{QuotaBuckets, TokenBucket};
use crate::identity::{CallerIdentity, Principal};

/// The longest pause. The rest of a debt causes further pauses. kafka-go repeats a batch after ten
/// seconds, which must also suffice for its login and for the commit.
const PAUSE_MAX: Duration = Duration::from_secs(7);

/// A fetch may run up the debt of this time. Otherwise a consumer at its limit would send a stream
/// of tiny fetches.
const FETCH_CREDIT: Duration = Duration::from_millis(100);

/// Something that a request has used.
#[derive(Clone, Copy, Debug)]
pub enum Charge {
    /// The bytes of a produce request.
    Produced(usize),
    /// The bytes of the records in a fetch response, or the bytes that a search has read.
    Fetched(usize),
    /// The time for handling a request, without waits.
    Handled(Duration),
}

/// Charges the requests of one connection to its buckets, and follows changes of the quotas.
/// Without a quota, and while the metadata does not change, a call only reads one atomic value.
#[derive(Debug)]
pub struct Throttle {
    identity: CallerIdentity,
    buckets: Arc<QuotaBuckets>,
    images: watch::Receiver<Arc<Image>>,
    /// The quotas from which the limits were taken.
    quotas: Quotas,
    produce: Option<Limit>,
    fetch: Option<Limit>,
    handling: Option<Limit>,
}

#[derive(Debug)]
struct Limit {
    /// Tokens per second.
    rate: f64,
    bucket: Arc<Mutex<TokenBucket>>,
}

impl Throttle {
    /// `None` for the built-in admin, who must be able to remove a quota that is too low.
    pub fn new(
        identity: CallerIdentity,
        buckets: Arc<QuotaBuckets>,
        mut images: watch::Receiver<Arc<Image>>,
    ) -> Option<Self> {
        images.mark_changed();
        let (quotas, produce, fetch, handling) = Default::default();
        let is_limited = identity.principal != Principal::Admin;
        is_limited.then_some(Self { identity, buckets, images, quotas, produce, fetch, handling })
    }

    /// Returns the time for which the connection must begin no further request.
    pub fn charge(&mut self, charge: Charge) -> Duration {
        let tokens = |bytes: usize| QuotaValue::from_whole(bytes as u64).get();
        let (kind, amount) = match charge {
            Charge::Produced(bytes) => (QuotaKind::Produce, tokens(bytes)),
            Charge::Fetched(bytes) => (QuotaKind::Fetch, tokens(bytes)),
            Charge::Handled(time) => (QuotaKind::Request, time.as_secs_f64()),
        };
        let pause = self.take(kind, amount);
        if !pause.is_zero() {
            self.buckets.metrics.throttled(kind, pause);
            self.log(kind, pause);
        }
        pause
    }

    /// The pause that the charges of earlier connections still demand. It was counted with those
    /// charges.
    pub fn debt(&mut self, kind: QuotaKind) -> Duration {
        self.take(kind, 0.0)
    }

    fn take(&mut self, kind: QuotaKind, amount: f64) -> Duration {
        self.follow_quotas();
        let limit = match kind {
            QuotaKind::Produce => &self.produce,
            QuotaKind::Fetch => &self.fetch,
            QuotaKind::Request => &self.handling,
        };
        let Some(Limit { rate, bucket }) = limit else { return Duration::ZERO };
        let now = self.buckets.clock.now();
        bucket.locked().take(amount, *rate, now).min(PAUSE_MAX)
    }

    fn log(&self, kind: QuotaKind, pause: Duration) {
        let CallerIdentity { principal, client_id, address, .. } = &self.identity;
        if !self.buckets.is_line_due(principal) {
            return;
        }
        let key = match kind {
            QuotaKind::Produce => QuotaKey::ProducerByteRate,
            QuotaKind::Fetch => QuotaKey::ConsumerByteRate,
            QuotaKind::Request => QuotaKey::RequestPercentage,
        };
        let user = principal.name();
        let limit = self.quotas.find(key, user, client_id).map(|quota| quota.value.get());
        tracing::info!(
            user, client_id = &**client_id, %address, quota = %key, limit, ?pause,
            "a quota throttles this user; `thalweg client list` shows its clients"
        );
    }

    /// The bytes that a fetch may read now, which are 0 only in debt. `None` without a quota.
    pub fn fetch_allowance(&mut self) -> Option<usize> {
        self.follow_quotas();
        let Limit { rate, bucket } = self.fetch.as_ref()?;
        let now = self.buckets.clock.now();
        let tokens = bucket.locked().refill(*rate, now);
        let bytes = if tokens < 0.0 { 0.0 } else { tokens + rate * FETCH_CREDIT.as_secs_f64() };
        Some(usize::try_from(QuotaValue::new(bytes.ceil()).whole()).unwrap_or(usize::MAX))
    }

    fn follow_quotas(&mut self) {
        if !self.images.has_changed().unwrap_or(false) {
            return;
        }
        let quotas = self.images.borrow_and_update().access().quotas().clone();
        if !quotas.is_same(&self.quotas) {
            self.quotas = quotas;
            self.produce = self.limit(QuotaKey::ProducerByteRate, 1.0);
            self.fetch = self.limit(QuotaKey::ConsumerByteRate, 1.0);
            self.handling = self.limit(QuotaKey::RequestPercentage, 0.01);
        }
    }

    /// `unit` is the number of tokens per second for a quota of 1.
    fn limit(&self, key: QuotaKey, unit: f64) -> Option<Limit> {
        let CallerIdentity { principal, client_id, .. } = &self.identity;
        let quota = self.quotas.find(key, principal.name(), client_id)?;
        let rate = (quota.value.get() * unit).max(f64::MIN_POSITIVE);
        Some(Limit { rate, bucket: self.buckets.get(key, quota, &self.identity, rate) })
    }
}
