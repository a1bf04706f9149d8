//! Decides by which time this broker may expire things by age. Pure.
//!
//! The wall clock is held against two witnesses: the clocks of the other brokers, and the
//! *reference*, which is the last trusted time continued by the monotonic clock. The monotonic
//! clock counts suspensions, so a suspension is no jump.
//!
//! Clocks are compared by the *clock offset*, which is a clock's time minus the monotonic time. A
//! *stamp* is the time that is stored with an append or a commit. In each state but "trusted" the
//! clock is *untrusted*.
//!
//! ```text
//!     start       -> Unconfirmed
//!     Unconfirmed -> trusted: there is no other broker to ask
//!     any         -> trusted: the clock agrees with a majority of the brokers
//!     any         -> Differs: most brokers that answer have another time
//!     trusted     -> Jumped : the clock leaves the reference
//!     Jumped      -> trusted: the clock returns to the reference
//!     Jumped, Unconfirmed -> trusted: each step lasts 24 hours, or an operator confirms the clock
//!     Unconfirmed -> LongStop: there is no other broker, and the stop seems longer than a restart
//!     LongStop    -> trusted: the clock is corrected or confirmed, has waited, or a disk is full
//! ```
//!
//! A single broker cannot tell a long stop from a clock that was set ahead during the stop. So it
//! trusts the length of a restart at once, that of a night or a long weekend after ten minutes of
//! running, that of a holiday after an hour, and any longer time after 24 hours. Short runs add up,
//! and the longest stop between them decides the wait. A step ahead during the wait is a jump.
//!
//! | state | things expire by |
//! |---|---|
//! | trusted | the wall clock |
//! | untrusted, with a confirmed reference | the earliest of wall clock, reference and contradicting brokers |
//! | untrusted, with an unconfirmed reference | nothing: expiry *pauses* |
//!
//! Invariant: no stamp is more than [`CLOCK_DIFFERENCE_MAX`] before the reference, so a clock that
//! falls behind makes nothing look older than it is.
//!
//! While the clock may be wrong, appends and commits get the time of the majority, or else the
//! later of the clock and the reference. After a start without a right clock, the reference is too
//! early by the downtime and up to ten minutes more. The expiry time of an untrusted clock may be
//! too early, so it never becomes a stamp.
//!
//! An untrusted clock does not affect sessions, locks and the timeouts of transactions, which use
//! the monotonic clock. Followers still delete what their leader deletes. At the limit of
//! transactional ids, a pause refuses a new id.

mod steps;
#[cfg(test)]
mod tests;

use std::fmt;
use std::time::Duration;

use thalweg_protocol::TimestampMs;

pub use self::steps::StoredStep;
use self::steps::{DIFFERENCE_MAX_MS, Steps, WAIT, is_small};
use crate::clock::Monotonic;

/// Two clocks agree up to this difference, and a smaller step of a clock is no jump.
pub const CLOCK_DIFFERENCE_MAX: Duration = Duration::from_millis(DIFFERENCE_MAX_MS.unsigned_abs());

/// The time after which the stored reference is replaced, although nothing else has changed.
const STORE_INTERVAL_MS: i64 = 10 * 60 * 1_000;

/// The growth of a wait that is stored, so that short runs add up.
const STORED_WAIT_STEP: Duration = Duration::from_mins(1);

const DAY_MS: i64 = 24 * 60 * 60 * 1_000;

/// The longest stop that needs no witness: the age of the stored reference, and a reboot. A clock
/// that is set to another time zone is further ahead.
const SHORT_STOP_MS_MAX: i64 = STORE_INTERVAL_MS + 5 * 60 * 1_000;

/// The longest stop that counts as a weekend.
const WEEKEND_MS_MAX: i64 = 4 * DAY_MS;

/// The running time after which a weekend is trusted. NTP corrects a clock within minutes.
const WEEKEND_WAIT: Duration = Duration::from_mins(10);

/// The longest stop that counts as a holiday.
const HOLIDAY_MS_MAX: i64 = 28 * DAY_MS;

/// The running time after which a holiday is trusted.
const HOLIDAY_WAIT: Duration = Duration::from_hours(1);

/// Both clocks of this broker at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClockSample {
    pub(crate) now: Monotonic,
    pub(crate) wall: TimestampMs,
}

impl ClockSample {
    fn offset_ms(self) -> i64 {
        offset_ms(self.wall, self.now)
    }
}

/// The wall-clock time at the start of the monotonic clock. It stays the same until the wall clock
/// jumps.
fn offset_ms(wall: TimestampMs, now: Monotonic) -> i64 {
    wall.get().saturating_sub(now.as_ms())
}

/// The wall clock of another broker, which it has read between `sent` and `received`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerTime {
    pub sent: Monotonic,
    pub received: Monotonic,
    pub time: TimestampMs,
}

impl PeerTime {
    /// The least difference between the other broker's clock and a clock that shows `wall` at
    /// `now`.
    pub fn difference(&self, now: Monotonic, wall: TimestampMs) -> Duration {
        Duration::from_millis(self.lead_of(offset_ms(wall, now)).unsigned_abs())
    }

    /// How far a clock with this offset is certainly ahead of the other broker's clock.
    fn lead_of(&self, offset: i64) -> i64 {
        let earliest = offset_ms(self.time, self.received);
        offset.saturating_sub(offset.max(earliest).min(self.latest_offset_ms()))
    }

    fn latest_offset_ms(&self) -> i64 {
        offset_ms(self.time, self.sent)
    }
}

/// The result of asking the other brokers for their time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerTimes {
    pub answers: Vec<PeerTime>,
    /// The number of unfenced brokers that have not answered.
    pub silent: usize,
    /// Whether the cluster has no other broker that could answer, running or not.
    pub is_alone: bool,
}

impl PeerTimes {
    /// The answers that prove something. A slow answer would agree with too many clocks.
    fn prompt(&self) -> impl Iterator<Item = &PeerTime> {
        self.answers
            .iter()
            .filter(|answer| answer.received.since(answer.sent) <= CLOCK_DIFFERENCE_MAX)
    }

    fn agreeing_with(&self, offset: i64) -> usize {
        self.prompt().filter(|answer| is_small(answer.lead_of(offset))).count()
    }

    /// Whether this broker and those that agree with it are a majority.
    pub(crate) fn confirm(&self, sample: ClockSample) -> bool {
        let agreeing = self.agreeing_with(sample.offset_ms());
        let others = self.answers.len() + self.silent;
        agreeing > 0 && 2 * agreeing >= others
    }
}

/// Why the wall clock may be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockDistrust {
    /// Too few brokers have answered since the start.
    Unconfirmed,
    /// Most brokers that answer have another time. `ahead_ms` is negative for a clock that is
    /// behind.
    Differs { ahead_ms: i64, brokers: usize },
    /// The clock has left the reference, and too few brokers have answered since.
    Jumped { ahead_ms: i64 },
    /// The clock has advanced by 15 minutes or more while the broker was stopped. `ahead_ms` is the
    /// longest of the stops that are not accepted yet.
    LongStop { ahead_ms: i64 },
}

impl ClockDistrust {
    /// How far the wall clock may be wrong, if that is known.
    pub const fn size(self) -> Option<Duration> {
        match self {
            Self::Unconfirmed => None,
            Self::Differs { ahead_ms, .. }
            | Self::Jumped { ahead_ms }
            | Self::LongStop { ahead_ms } => Some(Duration::from_millis(ahead_ms.unsigned_abs())),
        }
    }

    /// Whether a night or a weekend explains the clock. That is ordinary, so only expiry waits.
    pub const fn is_weekend(self) -> bool {
        matches!(self, Self::LongStop { ahead_ms } if ahead_ms < WEEKEND_MS_MAX)
    }

    /// Whether a holiday explains the clock.
    pub const fn is_holiday(self) -> bool {
        matches!(self, Self::LongStop { ahead_ms } if ahead_ms <= HOLIDAY_MS_MAX)
    }

    /// The running time after which a clock that nobody contradicts is accepted.
    pub const fn wait(self) -> Duration {
        if self.is_weekend() {
            WEEKEND_WAIT
        } else if self.is_holiday() {
            HOLIDAY_WAIT
        } else {
            WAIT
        }
    }
}

impl fmt::Display for ClockDistrust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |ms: i64| ms.unsigned_abs() / 1_000;
        match *self {
            Self::Unconfirmed => {
                f.write_str("too few brokers have answered since the start to confirm the clock")
            }
            Self::Differs { ahead_ms, brokers } => write!(
                f,
                "the clock differs by {} s from {} (it is {})",
                seconds(ahead_ms),
                if brokers == 1 { "another broker's" } else { "most other brokers'" },
                if ahead_ms > 0 { "ahead" } else { "behind" },
            ),
            Self::Jumped { ahead_ms } => write!(
                f,
                "the clock has jumped {} by {} s",
                if ahead_ms > 0 { "ahead" } else { "back" },
                seconds(ahead_ms),
            ),
            Self::LongStop { ahead_ms } if ahead_ms < DAY_MS => write!(
                f,
                "the clock has advanced by {} minutes while this broker was stopped",
                seconds(ahead_ms) / 60
            ),
            Self::LongStop { ahead_ms } => write!(
                f,
                "the clock has advanced by {} days while this broker was stopped",
                ahead_ms / DAY_MS
            ),
        }
    }
}

/// The part of the state that survives a restart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredClock {
    /// The reference when this was stored. The true time of the next start is not earlier.
    pub reference: TimestampMs,
    /// How far the wall clock was ahead of the reference; 0 without a jump. After a long stop it is
    /// 0, too, and `stops` has that number.
    pub jump_ms: i64,
    /// The part of the wait of the newest step, or of a long stop, that had passed.
    pub waited: Duration,
    /// The other steps that wait, the oldest first. Without them, they wait with the newest step.
    pub earlier_steps: Vec<StoredStep>,
    pub stops: StoredStops,
}

/// The long stops that are not accepted yet; zeros without such a stop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredStops {
    pub total_ms: i64,
    pub longest_ms: i64,
}

impl StoredClock {
    /// Whether `current` is worth a write to the disk.
    pub fn is_outdated_by(&self, current: &Self) -> bool {
        !is_small(current.jump_ms.saturating_sub(self.jump_ms))
            || !is_small(current.stops.total_ms.saturating_sub(self.stops.total_ms))
            || !(-DIFFERENCE_MAX_MS..STORE_INTERVAL_MS)
                .contains(&current.reference.since(self.reference))
            || current.waited.checked_sub(self.waited).is_none_or(|more| more >= STORED_WAIT_STEP)
    }
}

/// The rule for the times that are stored with appends and commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stamping {
    pub(crate) reference_ms: i64,
    /// Whether a majority vouches for the reference, and against the wall clock.
    pub(crate) is_outvoted: bool,
}

impl Stamping {
    /// For an untrusted clock the later time counts: a late stamp only keeps things longer.
    pub(crate) fn stamp(self, sample: ClockSample) -> TimestampMs {
        let ahead_ms = sample.offset_ms().saturating_sub(self.reference_ms);
        let is_wall = is_small(ahead_ms) || (ahead_ms > 0 && !self.is_outvoted);
        if is_wall { sample.wall } else { sample.wall.plus(ahead_ms.saturating_neg()) }
    }
}

/// The source that has confirmed the reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Witness {
    None,
    /// Only this broker's clock, because there was no other broker to ask, or an operator.
    Own,
    Majority,
}

/// The answers of the last comparison, if most of them had another time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Dissent {
    ahead_ms: i64,
    /// The offset of their time.
    offset_ms: i64,
    brokers: usize,
    stamping: Stamping,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClockTrust {
    /// The offset of the reference from the monotonic clock.
    reference_ms: i64,
    witness: Witness,
    dissent: Option<Dissent>,
    /// After a restart the reference lacks the downtime. A smaller lead of the wall clock counts as
    /// that downtime.
    downtime_ms_max: Option<i64>,
    /// The running time since a stop whose length is not accepted yet. `None` if a jump ahead from
    /// before the stop still waits.
    since_stop: Option<Duration>,
    /// The stops before the last one. They count only with `since_stop`.
    earlier_stops: StoredStops,
    /// The clock offset when the wait after a long stop began in this process.
    after_stop_ms: Option<i64>,
    steps: Steps,
    observed: Monotonic,
}

impl ClockTrust {
    pub(crate) fn new(sample: ClockSample) -> Self {
        Self {
            reference_ms: sample.offset_ms(),
            witness: Witness::None,
            dissent: None,
            downtime_ms_max: None,
            since_stop: None,
            earlier_stops: StoredStops::default(),
            after_stop_ms: None,
            steps: Steps::default(),
            observed: sample.now,
        }
    }

    /// Continues from the state of an earlier process. A short stop is no jump, but time
    /// never runs backwards, and a clock that had jumped ahead must have come back most of the way.
    pub(crate) fn restore(&mut self, stored: &StoredClock, sample: ClockSample) {
        *self = Self::new(sample);
        self.reference_ms = offset_ms(stored.reference, sample.now);
        let further_ms = self.jump_ms(sample).saturating_sub(stored.jump_ms);
        if stored.jump_ms <= 0 {
            self.downtime_ms_max = Some(SHORT_STOP_MS_MAX);
            self.earlier_stops = stored.stops;
            self.since_stop =
                Some(if stored.jump_ms == 0 { stored.waited } else { Duration::ZERO });
        } else if further_ms < 0 {
            self.downtime_ms_max = Some(WEEKEND_MS_MAX.min(stored.jump_ms / 2));
        } else if further_ms < WEEKEND_MS_MAX {
            // The jump stays untrusted, and the rest of the lead is the downtime.
            self.reference_ms = sample.offset_ms().saturating_sub(stored.jump_ms);
        }
        let newest = StoredStep { jump_ms: stored.jump_ms, waited: stored.waited };
        let steps = stored.earlier_steps.iter().chain([&newest]);
        self.steps = Steps::restored(self.reference_ms, steps);
        self.observe(sample);
    }

    pub(crate) fn stored(&self, sample: ClockSample) -> StoredClock {
        let jump_ms = self.jump_ms(sample);
        let mut earlier_steps = self.steps.stored(self.reference_ms);
        let newest = earlier_steps.pop();
        let reference = sample.wall.plus(jump_ms.saturating_neg());
        if let Some(waited) = self.waited_after_long_stop(sample) {
            let stops = StoredStops { total_ms: jump_ms, longest_ms: self.longest_stop_ms(sample) };
            return StoredClock { reference, jump_ms: 0, waited, earlier_steps: Vec::new(), stops };
        }
        StoredClock {
            reference,
            jump_ms: if is_small(jump_ms) { 0 } else { jump_ms },
            waited: newest.map_or(Duration::ZERO, |step| step.waited),
            earlier_steps,
            stops: StoredStops::default(),
        }
    }

    /// `None` if the wall clock of this sample is trusted.
    pub(crate) fn distrust(&self, sample: ClockSample) -> Option<ClockDistrust> {
        if let Some(Dissent { ahead_ms, brokers, .. }) = self.dissent {
            return Some(ClockDistrust::Differs { ahead_ms, brokers });
        }
        if self.witness == Witness::None {
            return Some(ClockDistrust::Unconfirmed);
        }
        if self.waited_after_long_stop(sample).is_some() {
            return Some(ClockDistrust::LongStop { ahead_ms: self.longest_stop_ms(sample) });
        }
        let ahead_ms = self.jump_ms(sample);
        (!is_small(ahead_ms)).then_some(ClockDistrust::Jumped { ahead_ms })
    }

    /// `None` unless this broker is alone, and has not accepted its long stop yet.
    fn waited_after_long_stop(&self, sample: ClockSample) -> Option<Duration> {
        let is_long = self.witness == Witness::Own && self.jump_ms(sample) >= SHORT_STOP_MS_MAX;
        self.since_stop.filter(|_| is_long)
    }

    /// A correction of the clock may have shortened the earlier stops.
    fn longest_stop_ms(&self, sample: ClockSample) -> i64 {
        let total_ms = self.jump_ms(sample);
        let last_ms = total_ms.saturating_sub(self.earlier_stops.total_ms);
        last_ms.max(self.earlier_stops.longest_ms).min(total_ms)
    }

    /// The latest time that all witnesses have reached; `None` during a pause.
    pub(crate) fn expiry_time(&self, sample: ClockSample) -> Option<TimestampMs> {
        if self.witness == Witness::None {
            return None;
        }
        if self.distrust(sample).is_none() {
            return Some(sample.wall);
        }
        // The reference follows a drift of the wall clock, so the other brokers count, too.
        let others_ms = self.dissent.map_or(i64::MAX, |dissent| dissent.offset_ms);
        let ahead_ms = sample.offset_ms().saturating_sub(self.reference_ms.min(others_ms));
        Some(sample.wall.plus(-ahead_ms.max(0)))
    }

    pub(crate) fn stamping(&self) -> Stamping {
        let own = Stamping { reference_ms: self.reference_ms, is_outvoted: false };
        self.dissent.map_or(own, |dissent| dissent.stamping)
    }

    /// Lets time pass. Call this regularly.
    pub(crate) fn observe(&mut self, sample: ClockSample) {
        let former = std::mem::replace(&mut self.observed, sample.now);
        let jump_ms = self.jump_ms(sample);
        // The two clocks may drift apart by a millisecond in each second.
        let drift_ms_max = (sample.now.as_ms() / 1_000 - former.as_ms() / 1_000).max(0);
        let drift_ms = jump_ms.clamp(-drift_ms_max, drift_ms_max);
        let is_downtime = |max: i64| is_small(jump_ms) || (0..max).contains(&jump_ms);
        if self.downtime_ms_max.is_some_and(is_downtime) {
            self.downtime_ms_max = None;
            self.since_stop = None;
            self.reference_ms = sample.offset_ms();
        } else if is_small(jump_ms - drift_ms) {
            self.reference_ms += drift_ms;
        }
        let elapsed = sample.now.since(former);
        match self.waited_after_long_stop(sample) {
            Some(waited) => self.adopt_long_stop(sample, waited.saturating_add(elapsed)),
            None => self.adopt_lasting_steps(sample, elapsed),
        }
    }

    fn adopt_long_stop(&mut self, sample: ClockSample, waited: Duration) {
        self.since_stop = Some(waited);
        self.steps = Steps::default();
        let stop = ClockDistrust::LongStop { ahead_ms: self.longest_stop_ms(sample) };
        let after_stop_ms = *self.after_stop_ms.get_or_insert(sample.offset_ms());
        if waited >= stop.wait() {
            self.trust(after_stop_ms.min(sample.offset_ms()), Witness::Own);
        }
    }

    fn adopt_lasting_steps(&mut self, sample: ClockSample, elapsed: Duration) {
        if self.dissent.is_some() || self.distrust(sample).is_none() {
            self.steps = Steps::default();
            return;
        }
        let wall_ms = sample.offset_ms();
        self.steps.observe(self.reference_ms, wall_ms, elapsed);
        let Some(lasting_ms) = self.steps.take_lasting() else { return };
        if is_small(wall_ms.saturating_sub(lasting_ms)) {
            self.trust(wall_ms, Witness::Own);
        } else {
            let later_steps = std::mem::take(&mut self.steps);
            self.trust(lasting_ms, Witness::Own);
            self.steps = later_steps;
        }
    }

    /// Takes the result of a comparison that has just ended.
    pub(crate) fn compared(&mut self, peers: &PeerTimes, sample: ClockSample) {
        self.dissent = None;
        let agreeing = peers.agreeing_with(sample.offset_ms());
        if peers.confirm(sample) {
            self.trust(sample.offset_ms(), Witness::Majority);
        } else if peers.prompt().count() > 2 * agreeing {
            self.dissent = Some(self.contradicted(peers, sample));
        } else if peers.is_alone && self.witness == Witness::None {
            self.witness = Witness::Own;
        }
        self.observe(sample);
    }

    /// Adopts the time of the others if it has more witnesses than the wall clock. A reference that
    /// a majority has confirmed is a witness, too.
    fn contradicted(&mut self, peers: &PeerTimes, sample: ClockSample) -> Dissent {
        let own = sample.offset_ms();
        let support = |offset: i64| {
            let is_reference = is_small(offset.saturating_sub(self.reference_ms));
            peers.agreeing_with(offset)
                + usize::from(is_reference && self.witness == Witness::Majority)
        };
        let others = || peers.prompt().filter(|answer| !is_small(answer.lead_of(own)));
        let offsets = || others().map(PeerTime::latest_offset_ms);
        let theirs = offsets().max_by_key(|offset| (support(*offset), *offset)).unwrap_or(own);
        let is_outvoted = support(theirs) > peers.agreeing_with(own) + 1;
        if is_outvoted {
            self.trust(theirs, Witness::Majority);
        }
        let reference_ms = match self.witness {
            Witness::Majority => self.reference_ms,
            Witness::None | Witness::Own => offsets().fold(self.reference_ms, i64::max),
        };
        if self.witness != Witness::Majority {
            // Keep the others' time as an unconfirmed reference. If they stop answering, or this
            // process restarts, the difference then counts as a jump, and the clock stays
            // untrusted.
            self.trust(theirs, Witness::None);
        }
        Dissent {
            ahead_ms: own.saturating_sub(theirs),
            offset_ms: theirs,
            brokers: others().count(),
            stamping: Stamping { reference_ms, is_outvoted },
        }
    }

    /// Takes an operator's word for the wall clock, unless other brokers contradict it. Returns
    /// whether that has restored the trust.
    pub(crate) fn resume(&mut self, sample: ClockSample) -> Result<bool, ClockDistrust> {
        match self.distrust(sample) {
            None => Ok(false),
            Some(distrust @ ClockDistrust::Differs { .. }) => Err(distrust),
            Some(_) => {
                self.trust(sample.offset_ms(), Witness::Own);
                Ok(true)
            }
        }
    }

    fn trust(&mut self, offset_ms: i64, witness: Witness) {
        self.reference_ms = offset_ms;
        self.witness = witness;
        self.downtime_ms_max = None;
        self.since_stop = None;
        self.steps = Steps::default();
    }

    fn jump_ms(&self, sample: ClockSample) -> i64 {
        sample.offset_ms().saturating_sub(self.reference_ms)
    }
}
