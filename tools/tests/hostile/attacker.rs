//! A hostile client: opens connections, sends hostile input, and counts the broker's reactions.

use std::collections::BTreeMap;
use std::io;
use std::ops::AddAssign;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use fastrand::Rng;
use thalweg_harness::raw::BlockingConnection;
use thalweg_protocol::ErrorCode;

use super::generator::{Generator, SENTINEL, sentinel};
use super::kinds::HostileKind;

/// Limits for the objects that mutated requests may create, as an operator would set them.
pub const SETTINGS: &[&str] =
    &["limits.topics_max=50", "limits.partitions_max=200", "log.level=error"];

/// Frames that are sent before their responses are read.
const BURST: usize = 32;

/// Bursts per connection.
const BURSTS: usize = 50;

/// The frames, rate and end of all hostile clients together.
#[derive(Debug)]
pub struct Schedule {
    /// The number of frames that all clients together still have to send.
    pub frames_left: AtomicU64,
    /// Stop at this time in any case.
    pub until: Option<Instant>,
    /// The start time and the frames per second. `None` means as fast as possible.
    pub rate: Option<(Instant, u32)>,
    /// Frames sent so far.
    pub sent: AtomicU64,
    /// Send only this kind.
    pub only: Option<HostileKind>,
}

impl Schedule {
    /// Sends frames of every kind as fast as possible.
    pub const fn new(frames: u64, until: Option<Instant>) -> Self {
        let frames_left = AtomicU64::new(frames);
        let sent = AtomicU64::new(0);
        Self { frames_left, until, rate: None, sent, only: None }
    }

    pub fn stop(&self) {
        self.frames_left.store(0, Ordering::Relaxed);
    }

    fn continues(&self) -> bool {
        self.frames_left.load(Ordering::Relaxed) > 0
            && self.until.is_none_or(|until| Instant::now() < until)
    }

    /// The number of frames to send at once: a sixtieth of a second's frames, but at most
    /// [`BURST`].
    fn burst(&self) -> usize {
        self.rate.map_or(BURST, |(_, rate)| usize::try_from(rate / 60).unwrap().clamp(1, BURST))
    }

    fn done(&self, frames: u64) {
        let less = |left: u64| Some(left.saturating_sub(frames));
        let _ = self.frames_left.try_update(Ordering::Relaxed, Ordering::Relaxed, less);
        let sent = self.sent.fetch_add(frames, Ordering::Relaxed) + frames;
        if let Some((began, rate)) = self.rate {
            let due = began + Duration::from_secs(1) * u32::try_from(sent).unwrap() / rate;
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
        }
    }
}

/// Counts the sent frames and the broker's reactions.
#[derive(Clone, Debug, Default)]
pub struct FrameCounts {
    /// Frames that the broker has processed.
    pub frames: BTreeMap<HostileKind, u64>,
    pub connections: u64,
    /// Connections that the broker closed.
    pub closed_by_broker: u64,
    /// Responses with an error instead of a body, by error code.
    pub errors: BTreeMap<ErrorCode, u64>,
    /// Responses with a body. Some mutations are harmless, and produce errors are reported in the
    /// body.
    pub bodies: u64,
}

impl FrameCounts {
    pub fn total(&self) -> u64 {
        self.frames.values().sum()
    }
}

impl AddAssign<&Self> for FrameCounts {
    fn add_assign(&mut self, other: &Self) {
        for (kind, count) in &other.frames {
            *self.frames.entry(*kind).or_default() += count;
        }
        for (code, count) in &other.errors {
            *self.errors.entry(*code).or_default() += count;
        }
        self.connections += other.connections;
        self.closed_by_broker += other.closed_by_broker;
        self.bodies += other.bodies;
    }
}

/// Sends hostile input until the schedule ends.
pub fn attack(address: &str, generator: &Generator, schedule: &Schedule, seed: u64) -> FrameCounts {
    let mut rng = Rng::with_seed(seed);
    let mut tally = FrameCounts::default();
    while schedule.continues() {
        let before = match schedule.only {
            Some(kind) => HostileKind::BEFORE_HANDSHAKE.contains(&kind),
            None => rng.u8(0..8) == 0,
        };
        let done = if before {
            schedule.done(1);
            before_handshake(address, generator, schedule, &mut rng, &mut tally)
        } else {
            after_handshake(address, generator, schedule, &mut rng, &mut tally)
        };
        done.unwrap_or_else(|error| panic!("SEED={seed}: {error}; so far {tally:?}"));
    }
    tally
}

/// Opens one connection and sends hostile input instead of a valid handshake.
fn before_handshake(
    address: &str,
    generator: &Generator,
    schedule: &Schedule,
    rng: &mut Rng,
    tally: &mut FrameCounts,
) -> io::Result<()> {
    let kind =
        schedule.only.unwrap_or_else(|| *rng.choice(&HostileKind::BEFORE_HANDSHAKE).unwrap());
    let mut raw = BlockingConnection::connect(address)?;
    tally.connections += 1;
    // The broker may close the connection while the bytes are sent.
    drop(raw.send(&generator.make(kind, rng)));
    if kind.is_cut_short() || kind == HostileKind::Garbage {
        // The broker may wait for more, because garbage can look like the start of a longer
        // message.
        raw.finish();
    } else {
        tally.closed_by_broker += 1;
    }
    if kind == HostileKind::NoHandshake {
        let error = raw.answer()?.and_then(|header| header.error);
        assert_eq!(error.map(|error| error.code), Some(ErrorCode::HandshakeRequired));
    }
    raw.closed()?;
    *tally.frames.entry(kind).or_default() += 1;
    Ok(())
}

/// Opens one connection and sends bursts of hostile requests.
fn after_handshake(
    address: &str,
    generator: &Generator,
    schedule: &Schedule,
    rng: &mut Rng,
    tally: &mut FrameCounts,
) -> io::Result<()> {
    let mut raw = BlockingConnection::greeted(address)?;
    tally.connections += 1;
    for _ in 0..BURSTS {
        if !schedule.continues() {
            return Ok(());
        }
        let kinds = burst(rng, schedule);
        let last = *kinds.last().unwrap();
        let mut bytes: Vec<u8> = kinds.iter().flat_map(|kind| generator.make(*kind, rng)).collect();
        if !last.ends_connection() {
            bytes.extend(sentinel());
        }
        drop(raw.send(&bytes));
        if last.is_cut_short() {
            raw.finish();
        }
        let (answers, ended) = answers(&mut raw, tally)?;
        // The frame that made the broker close the connection is processed; the ones after it are
        // not.
        let dealt_with = if ended && !last.ends_connection() {
            (answers + 1).min(kinds.len())
        } else {
            kinds.len()
        };
        for kind in &kinds[..dealt_with] {
            *tally.frames.entry(*kind).or_default() += 1;
        }
        schedule.done(u64::try_from(dealt_with).unwrap());
        if ended {
            tally.closed_by_broker += u64::from(!last.is_cut_short() || dealt_with < kinds.len());
            return Ok(());
        }
    }
    Ok(())
}

/// Random kinds for one burst. Only the last one may end the connection.
fn burst(rng: &mut Rng, schedule: &Schedule) -> Vec<HostileKind> {
    let size = schedule.burst();
    if let Some(kind) = schedule.only {
        return vec![kind; if kind.ends_connection() { 1 } else { size }];
    }
    let mut kinds: Vec<_> =
        (0..size).map(|_| *rng.choice(&HostileKind::AFTER_HANDSHAKE).unwrap()).collect();
    if rng.u8(0..8) == 0 {
        kinds.push(*rng.choice(&HostileKind::RARE).unwrap());
    }
    kinds
}

/// Reads responses until that of the sentinel or until the connection ends. Returns their number
/// and whether the connection ended.
fn answers(raw: &mut BlockingConnection, tally: &mut FrameCounts) -> io::Result<(usize, bool)> {
    let mut count = 0;
    while let Some(header) = raw.answer()? {
        match header.error {
            _ if header.correlation == SENTINEL => return Ok((count, false)),
            Some(error) => {
                assert_ne!(error.code, ErrorCode::Internal, "{error}");
                *tally.errors.entry(error.code).or_default() += 1;
            }
            None => tally.bodies += 1,
        }
        count += 1;
    }
    Ok((count, true))
}
