//! Throttles with a clock that the test sets.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{AccessEdit, Image};
use thalweg_config::BrokerConfig;
use thalweg_metrics::{Metrics, QuotaKind};
use thalweg_protocol::TimestampMs;
use thalweg_protocol::access::QuotaKey::{ConsumerByteRate, ProducerByteRate, RequestPercentage};
use thalweg_protocol::access::{Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue};
use thalweg_runtime::{Clock, ManualClock, Monotonic};
use tokio::sync::watch;

use super::Charge::{Fetched, Handled, Produced};
use super::buckets::BUCKETS_MAX;
use super::{Charge, QuotaBuckets, Throttle};
use crate::identity::{CallerIdentity, Principal};

const EACH_USER: QuotaEntity = QuotaEntity { user: Some(QuotaName::Default), client_id: None };
const EACH_CLIENT: QuotaEntity = QuotaEntity { user: None, client_id: Some(QuotaName::Default) };
const EACH_PAIR: QuotaEntity =
    QuotaEntity { user: Some(QuotaName::Default), client_id: Some(QuotaName::Default) };

struct Broker {
    clock: Arc<ManualClock>,
    buckets: Arc<QuotaBuckets>,
    images: watch::Sender<Arc<Image>>,
}

impl Broker {
    fn new() -> Self {
        let clock = Arc::new(ManualClock::new(TimestampMs::new(0)));
        let metrics = Arc::clone(&Metrics::new(&BrokerConfig::default()).security);
        let buckets = Arc::new(QuotaBuckets::new(Arc::<ManualClock>::clone(&clock), metrics));
        Self { clock, buckets, images: watch::Sender::default() }
    }

    fn advance_to(&self, now: Monotonic) {
        self.clock.advance(now.since(self.clock.now()));
    }

    /// The pause, rounded to milliseconds.
    fn pause_ms(&self, throttle: &mut Throttle, charge: Charge, now_ms: u64) -> u128 {
        self.advance_to(Monotonic::from_ms(now_ms));
        (throttle.charge(charge).as_micros() + 500) / 1_000
    }

    fn with(entity: QuotaEntity, key: QuotaKey, value: f64) -> Self {
        let broker = Self::new();
        broker.set(entity, key, value);
        broker
    }

    fn set(&self, entity: QuotaEntity, key: QuotaKey, value: f64) {
        self.edit(AccessEdit::SetQuota {
            quota: Quota { entity, key, value: QuotaValue::new(value) },
        });
    }

    fn edit(&self, edit: AccessEdit) {
        self.images.send_modify(|image| *image = Arc::new(image.with_access(&[edit]).unwrap()));
    }

    fn throttle(&self, principal: Principal, client_id: &str) -> Option<Throttle> {
        let identity = CallerIdentity::new(principal, Ipv4Addr::LOCALHOST.into(), client_id);
        Throttle::new(identity, Arc::clone(&self.buckets), self.images.subscribe())
    }

    fn connect(&self, user: &str, client_id: &str) -> Throttle {
        self.throttle(Principal::User(user.into()), client_id).unwrap()
    }
}

#[test]
fn bucket_holds_one_second_and_a_debt_is_a_pause() {
    let broker = Broker::with(EACH_USER, ProducerByteRate, 1_000.0);
    let mut throttle = broker.connect("ann", "app");
    for (now_ms, bytes, expected_ms) in [
        (0, 1_000, 0),
        (0, 250, 250),
        (100, 0, 150),
        (60_000, 1_500, 500),
        // One pause is limited, but the debt stays.
        (60_500, 25_000, 7_000),
        (80_500, 0, 5_000),
        // Five minutes after any excess, the debt is paid.
        (100_000, usize::MAX, 7_000),
        (399_000, 0, 1_000),
    ] {
        assert_eq!(
            broker.pause_ms(&mut throttle, Produced(bytes), now_ms),
            expected_ms,
            "at {now_ms}"
        );
    }
}

#[test]
fn new_connection_finds_the_debt_of_the_last() {
    let broker = Broker::with(EACH_USER, ProducerByteRate, 1_000.0);
    let debt_ms = |user| broker.connect(user, "app").debt(QuotaKind::Produce).as_millis();
    broker.pause_ms(&mut broker.connect("ann", "app"), Produced(1_000), 0);
    assert_eq!(debt_ms("ann"), 0, "a client within its quota never waits");
    broker.pause_ms(&mut broker.connect("ann", "app"), Produced(3_000), 0);
    assert_eq!([debt_ms("ann"), debt_ms("ann"), debt_ms("bob")], [3_000, 3_000, 0]);
    broker.advance_to(Monotonic::from_ms(3_000));
    assert_eq!(debt_ms("ann"), 0);
}

#[test]
fn each_throttled_user_is_logged_once_a_minute() {
    let broker = Broker::new();
    let is_due = |user: &str, now_ms| {
        broker.advance_to(Monotonic::from_ms(now_ms));
        broker.buckets.is_line_due(&Principal::User(user.into()))
    };
    assert!(is_due("ann", 0) && is_due("bob", 1_000));
    assert!(!is_due("ann", 59_999));
    assert!(is_due("ann", 60_000) && !is_due("bob", 60_000));
    assert_eq!((0..2_000).filter(|user| is_due(&user.to_string(), 60_000)).count(), 998);
}

#[test]
fn each_quota_counts_only_its_own_charges() {
    let charges = [Produced(100), Fetched(100), Handled(Duration::from_secs(1))];
    for (key, expected) in [
        (ProducerByteRate, [1_000, 0, 0]),
        (ConsumerByteRate, [0, 1_000, 0]),
        (RequestPercentage, [0, 0, 1_000]),
        (QuotaKey::ConnectionsMax, [0, 0, 0]),
    ] {
        let broker = Broker::with(EACH_USER, key, 50.0);
        let mut throttle = broker.connect("ann", "app");
        assert_eq!(
            charges.map(|charge| broker.pause_ms(&mut throttle, charge, 0)),
            expected,
            "{key}"
        );
    }
}

#[test]
fn entity_decides_who_shares_a_bucket() {
    let others = [("ann", "app"), ("ann", "other"), ("bob", "app"), ("app", "ann")];
    for (entity, expected) in [
        (EACH_USER, [true, true, false, false]),
        (EACH_CLIENT, [true, false, true, false]),
        (EACH_PAIR, [true, false, false, false]),
    ] {
        let broker = Broker::with(entity.clone(), ProducerByteRate, 1_000.0);
        // The connection ends at once, and its debt outlasts a sweep.
        broker.pause_ms(&mut broker.connect("ann", "app"), Produced(100_000), 0);
        let shares =
            |(user, id)| broker.pause_ms(&mut broker.connect(user, id), Produced(1), 50_000) > 0;
        assert_eq!(others.map(shares), expected, "{entity}");
    }
}

#[test]
fn open_connection_follows_changes_of_its_quota() {
    let broker = Broker::new();
    let mut throttle = broker.connect("ann", "app");
    assert_eq!(broker.pause_ms(&mut throttle, Produced(9_000), 0), 0);
    broker.set(EACH_USER, ProducerByteRate, 1_000.0);
    assert_eq!(broker.pause_ms(&mut throttle, Produced(5_000), 0), 4_000);
    broker.set(EACH_USER, ProducerByteRate, 8_000.0);
    assert_eq!(broker.pause_ms(&mut throttle, Produced(0), 0), 500);
    broker.edit(AccessEdit::RemoveQuota { entity: EACH_USER, key: ProducerByteRate });
    assert_eq!(broker.pause_ms(&mut throttle, Produced(9_000), 0), 0);
}

#[test]
fn fetch_gets_its_tokens_and_nothing_in_debt() {
    let broker = Broker::new();
    let mut throttle = broker.connect("ann", "app");
    assert_eq!(throttle.fetch_allowance(), None);
    broker.set(EACH_USER, ConsumerByteRate, 1_000.0);
    assert_eq!(throttle.fetch_allowance(), Some(1_100));
    assert_eq!(broker.pause_ms(&mut throttle, Fetched(2_000), 0), 1_000);
    broker.advance_to(Monotonic::from_ms(500));
    assert_eq!(throttle.fetch_allowance(), Some(0));
    broker.advance_to(Monotonic::from_ms(1_000));
    assert_eq!(throttle.fetch_allowance(), Some(100));
}

#[test]
fn only_the_built_in_admin_is_exempt() {
    let broker = Broker::with(EACH_USER, ProducerByteRate, 1.0);
    assert!(broker.throttle(Principal::Admin, "app").is_none());
    let mut anonymous = broker.throttle(Principal::Anonymous, "app").unwrap();
    assert_eq!(broker.pause_ms(&mut anonymous, Produced(2), 0), 1_000);
}

#[test]
fn new_client_ids_cannot_fill_the_memory() {
    let broker = Broker::with(EACH_PAIR, ProducerByteRate, 1_000.0);
    let produce = |user, id: usize, now_ms| {
        broker.pause_ms(&mut broker.connect(user, &id.to_string()), Produced(1_000), now_ms)
    };
    assert!((0..=BUCKETS_MAX).all(|id| produce("ann", id, 0) == 0));
    assert_eq!(produce("ann", BUCKETS_MAX + 1, 0), 1_000, "late ids share a bucket");
    assert_eq!(produce("bob", 0, 0), 0, "but not with another user");
    assert_eq!(broker.buckets.count(), BUCKETS_MAX + 2);

    let mut open = broker.connect("ann", "0");
    broker.pause_ms(&mut open, Produced(0), 0);
    produce("bob", 0, 60_000);
    assert_eq!(broker.buckets.count(), 2, "only buckets in use remain");
}

/// Connections send requests of random sizes as soon as their pauses end.
#[test]
fn greedy_connections_together_get_their_rate() {
    const RATE: u32 = 100_000;
    const SECONDS: u64 = 200;
    for seed in 0..20 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let broker = Broker::with(EACH_USER, ProducerByteRate, f64::from(RATE));
        let connect = |_| (Monotonic::ZERO, broker.connect("ann", "app"));
        let mut connections: Vec<_> = (0..rng.u8(1..8)).map(connect).collect();
        let mut total = 0;
        loop {
            let (next, throttle) = connections.iter_mut().min_by_key(|(next, _)| *next).unwrap();
            if next.get().as_secs() >= SECONDS {
                break;
            }
            let bytes = rng.usize(1..50_000);
            total += bytes as u64;
            broker.advance_to(*next);
            *next = next.plus(throttle.charge(Produced(bytes)) + Duration::from_millis(1));
        }
        let percent = total * 100 / (u64::from(RATE) * SECONDS);
        assert!((99..=102).contains(&percent), "seed {seed}: {percent} %");
    }
}
