//! The clock of a running broker: the machine's clock, held against [`ClockTrust`] at each use.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_protocol::TimestampMs;
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};

use crate::clock::{Clock, Monotonic};
use crate::clock_trust::{
    ClockDistrust, ClockSample, ClockTrust, PeerTimes, Stamping, StoredClock,
};

/// A thread that was stopped for longer between its readings of the two clocks reads them again.
const SAMPLE_MAX: Duration = Duration::from_millis(100);

/// A clock whose [expiry time](Clock::expiry_time) stays behind by as much as it may be wrong. It
/// has no expiry time from its creation until it is first confirmed.
#[derive(Debug)]
pub struct GuardedClock {
    machine: Arc<dyn Clock>,
    /// The state is consistent even after a panic, because no step leaves it half changed.
    trust: Mutex<ClockTrust>,
    /// A copy of the state's [`Stamping`], so that appends take no lock.
    reference_ms: AtomicI64,
    is_outvoted: AtomicBool,
}

impl GuardedClock {
    pub fn new(machine: Arc<dyn Clock>) -> Self {
        let trust = ClockTrust::new(sample(&*machine));
        let Stamping { reference_ms, is_outvoted } = trust.stamping();
        Self {
            machine,
            trust: Mutex::new(trust),
            reference_ms: AtomicI64::new(reference_ms),
            is_outvoted: AtomicBool::new(is_outvoted),
        }
    }

    /// Why the wall clock may be wrong at this moment.
    pub fn distrust(&self) -> Option<ClockDistrust> {
        self.trust.locked().distrust(sample(&*self.machine))
    }

    /// Continues from the state that an earlier process has stored.
    pub fn restore(&self, stored: &StoredClock) {
        self.step(|trust, sample| trust.restore(stored, sample));
    }

    /// Lets time pass, and returns the state for the next process. Call this regularly.
    pub fn observe(&self) -> StoredClock {
        self.step(|trust, sample| {
            trust.observe(sample);
            trust.stored(sample)
        })
    }

    /// Whether these answers confirm the clock, whatever the silent brokers would answer.
    pub fn is_confirmed_by(&self, peers: &PeerTimes) -> bool {
        peers.confirm(sample(&*self.machine))
    }

    /// Takes the result of a comparison that has just ended.
    pub fn compared(&self, peers: &PeerTimes) {
        self.step(|trust, sample| trust.compared(peers, sample));
    }

    /// Takes an operator's word that the clock is right. Returns whether that has restored the
    /// trust, or the reason why the clock stays untrusted.
    pub fn resume(&self) -> Result<bool, ClockDistrust> {
        self.step(ClockTrust::resume)
    }

    fn step<T>(&self, change: impl FnOnce(&mut ClockTrust, ClockSample) -> T) -> T {
        let mut trust = self.trust.locked();
        let result = change(&mut trust, sample(&*self.machine));
        let Stamping { reference_ms, is_outvoted } = trust.stamping();
        self.reference_ms.store(reference_ms, Ordering::Release);
        self.is_outvoted.store(is_outvoted, Ordering::Release);
        result
    }
}

impl Clock for GuardedClock {
    fn now(&self) -> Monotonic {
        self.machine.now()
    }

    fn wall(&self) -> TimestampMs {
        self.machine.wall()
    }

    fn stamp(&self) -> TimestampMs {
        if planted(Defect::StampByOwnClock) {
            return self.machine.wall();
        }
        let is_outvoted = self.is_outvoted.load(Ordering::Acquire);
        let reference_ms = self.reference_ms.load(Ordering::Acquire);
        // Unlike `sample`, this needs no retry. A delay between the readings looks like a jump back
        // of the wall clock, and the stamp then comes from the last trusted time.
        let wall = self.machine.wall();
        let now = self.machine.uptime();
        Stamping { reference_ms, is_outvoted }.stamp(ClockSample { now, wall })
    }

    fn expiry_time(&self) -> Option<TimestampMs> {
        if planted(Defect::ExpireByOwnClock) {
            return Some(self.machine.wall());
        }
        self.trust.locked().expiry_time(sample(&*self.machine))
    }

    fn trusted_time(&self) -> Option<TimestampMs> {
        let trust = self.trust.locked();
        let sample = sample(&*self.machine);
        trust.distrust(sample).is_none_or(ClockDistrust::is_weekend).then_some(sample.wall)
    }
}

fn sample(clock: &dyn Clock) -> ClockSample {
    loop {
        let now = clock.uptime();
        let wall = clock.wall();
        if clock.uptime().since(now) <= SAMPLE_MAX {
            return ClockSample { now, wall };
        }
    }
}
