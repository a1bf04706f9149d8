//! Measures how hostile clients affect a well-behaved one: throughput and latency with and without them, in turn, five times.
//!
//! `make bench-hostile` runs them on an optimised build. The results are printed, not asserted, and need a quiet machine.
//! `MEASURE=latency` and `MEASURE=speed` run only one part. `KIND` selects one kind of frames, and `RATE` their number per
//! second.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use thalweg_client::{Acks, Client, Record};
use tokio::runtime::Runtime;

use crate::attacker::{Schedule, attack};
use crate::generator::Generator;
use crate::good::{self, Figures, TARGET, TOPIC, at_full_speed, at_rate};
use crate::kinds::Kind;
use crate::raw::Raw;
use crate::readers::{fetch, stuff};
use crate::storm::SETTINGS;
use crate::support::{Broker, number, say};

pub const ROUNDS: usize = 5;

/// Records of 1,000 bytes per second: a third of what our slowest machine achieves.
pub const RATE: u32 = 2_000;

pub const PART: Duration = Duration::from_secs(3);

const HOSTILE_FRAMES_PER_SECOND: u32 = 2_000;

const STALLED_READERS: usize = 1_000;

pub struct Fixture {
    pub temp: tempfile::TempDir,
    pub broker: Broker,
    pub runtime: Runtime,
    pub client: Client,
}

pub fn fixture(settings: &[&str]) -> Fixture {
    let temp = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&temp.path().join("data"), settings, &[]);
    let (runtime, client) = (good::runtime(), good::client(&broker));
    runtime.block_on(async {
        good::create(&client, TOPIC, &[("retention.bytes", "2000000000")]).await;
        good::create(&client, TARGET, &[("segment.bytes", "67108864")]).await;
    });
    Fixture { temp, broker, runtime, client }
}

/// The results of all rounds, with or without the hostile clients.
#[derive(Default)]
pub struct Side {
    p99_us: Vec<u64>,
    full_speed: Vec<f64>,
}

impl Side {
    pub fn latency(&mut self, fixture: &Fixture) {
        let at_rate: Figures = fixture.runtime.block_on(at_rate(&fixture.client, RATE, PART));
        self.p99_us.push(at_rate.p99_us());
    }

    fn speed(&mut self, fixture: &Fixture) {
        let fast = fixture.runtime.block_on(at_full_speed(&fixture.client, PART));
        self.full_speed.push(fast.per_second());
    }

    pub fn report(mut self, what: &str) {
        self.p99_us.sort_unstable();
        self.full_speed.sort_by(f64::total_cmp);
        if let ([first, .., last], middle) = (&*self.p99_us, self.p99_us.len() / 2) {
            let p99_us = self.p99_us[middle];
            say(&format!("MEASURE {what}: p99 at {RATE}/s {p99_us} us ({first} to {last})"));
        }
        if let ([first, .., last], middle) = (&*self.full_speed, self.full_speed.len() / 2) {
            let fast = self.full_speed[middle];
            say(&format!(
                "MEASURE {what}: full speed {fast:.0} records/s ({first:.0} to {last:.0})"
            ));
        }
    }
}

/// One part of the measurement.
type Half = fn(&mut Side, &Fixture);

/// Measures with and without the other clients in turn. All latencies come first, because the disk is busy for seconds
/// after the measurements at full speed. `beside` starts the other clients and then calls the function that it receives.
fn in_turn(fixture: &Fixture, mut beside: impl FnMut(usize, &mut dyn FnMut())) -> (Side, Side) {
    let (mut without, mut with) = (Side::default(), Side::default());
    let halves: [(&str, Half); 2] = [("latency", Side::latency), ("speed", Side::speed)];
    let wanted = std::env::var("MEASURE").unwrap_or_default();
    for (_, measure) in halves.iter().filter(|(name, _)| wanted.is_empty() || wanted == *name) {
        for round in 0..ROUNDS {
            measure(&mut without, fixture);
            beside(round, &mut || measure(&mut with, fixture));
        }
    }
    (without, with)
}

#[test]
#[ignore = "benchmark"]
fn measure_hostile_frames() {
    let fixture = fixture(SETTINGS);
    let target =
        fixture.runtime.block_on(fixture.client.admin().describe_topic(TARGET)).unwrap().id;
    let generator = Generator::new(target);
    let (only, rate) = (kind(), rate());
    let mut frames = 0;
    let (without, with) = in_turn(&fixture, |round, measure| {
        let schedule = Schedule { only, ..Schedule::paced(rate) };
        std::thread::scope(|scope| {
            let (schedule, generator, address) = (&schedule, &generator, &fixture.broker.address);
            let seed = u64::try_from(round).unwrap() + 1;
            let attacker = scope.spawn(move || attack(address, generator, schedule, seed));
            measure();
            schedule.stop();
            frames += attacker.join().unwrap().total();
        });
    });
    without.report("without hostile frames");
    let what = only.map_or_else(|| "hostile frame".to_owned(), |kind| kind.to_string());
    with.report(&format!("with {rate} of {what} a second ({frames} in all)"));
}

/// The only kind of frames to send, by a part of its name. Shows which kind has the largest effect.
fn kind() -> Option<Kind> {
    let name = std::env::var("KIND").ok().filter(|name| !name.is_empty())?;
    let mut all = Kind::BEFORE_HANDSHAKE.iter().chain(&Kind::AFTER_HANDSHAKE).chain(&Kind::RARE);
    let found = all.find(|kind| kind.to_string().contains(&name));
    Some(*found.unwrap_or_else(|| panic!("KIND={name} names no kind")))
}

/// The number of hostile frames per second.
fn rate() -> u32 {
    number("RATE").map_or(HOSTILE_FRAMES_PER_SECOND, |rate| u32::try_from(rate).unwrap())
}

#[test]
#[ignore = "benchmark"]
fn measure_stalled_readers() {
    let settings = [
        "limits.slow_reader_ms_max=10m",
        "limits.connections_per_address_max=2000",
        "log.level=error",
    ];
    let fixture = fixture(&settings);
    fill(&fixture, 8 << 20);
    let target =
        fixture.runtime.block_on(fixture.client.admin().describe_topic(TARGET)).unwrap().id;
    let asked = fetch(target, 1 << 20).repeat(100);
    let (before_kib, mut largest_kib) = (fixture.broker.anonymous_kib().unwrap(), 0);
    let (without, with) = in_turn(&fixture, |_, measure| {
        let stalled = |_| {
            let mut raw = Raw::open(&fixture.broker.address).unwrap();
            stuff(&mut raw, &asked, asked.len()).unwrap();
            raw
        };
        let readers: Vec<Raw> = (0..STALLED_READERS).map(stalled).collect();
        measure();
        largest_kib = largest_kib.max(fixture.broker.anonymous_kib().unwrap());
        drop(readers);
        fixture.broker.metrics_until("the readers are disconnected", |now| {
            now.sum("thalweg_connections", "") < 20.0
        });
    });
    without.report("without stalled readers");
    with.report(&format!(
        "with {STALLED_READERS} stalled readers (memory {before_kib} to {largest_kib} KiB)"
    ));
}

/// Publishes this many bytes to the target topic.
pub fn fill(fixture: &Fixture, bytes: usize) {
    fixture.runtime.block_on(async {
        let producer = fixture.client.producer().acks(Acks::Leader).build().await.unwrap();
        let value = vec![9; 100_000];
        let mut last = None;
        for _ in 0..bytes / value.len() {
            last = Some(producer.send(Record::to(TARGET).value(&value)).await.unwrap());
        }
        if let Some(last) = last {
            last.await.unwrap();
        }
        producer.flush().await.unwrap();
    });
}

impl Schedule {
    /// Sends this many frames per second, until stopped.
    pub fn paced(frames_per_second: u32) -> Self {
        Self {
            rate: Some((Instant::now(), frames_per_second)),
            ..crate::storm::schedule(u64::MAX, None)
        }
    }

    fn stop(&self) {
        self.frames_left.store(0, Ordering::Relaxed);
    }
}
