//! The schedule of metadata refreshes, one for each producer and consumer.
//!
//! The owner reports what it needs and each outcome, and asks in every turn what to do. Nothing
//! blocks: the response arrives as an event. Pure: receives time and random numbers, sends nothing.
//!
//! - `Idle -> Wanted`: a leader is missing, or the metadata is old.
//! - `Wanted -> InFlight`: the delay after the last response has passed.
//! - `InFlight -> Idle`: a response arrived. `InFlight -> Wanted`: the request failed, or a refresh
//!   was requested meanwhile, since the response may be older than that.
//!
//! While a refresh is in flight, no other is started and no timer is set: the metadata stays old
//! until the response, so the timer would fire again and again.
//!
//! A delay follows successful refreshes, too: the metadata may still name the old leader until a
//! new one is elected. Delays are short for the first second and then grow until no refresh was
//! requested for a while. Successes do not shorten them, so that a single partition without a
//! leader does not cause endless requests.

use std::time::Duration;

use crate::clock::Instant;
use crate::error::CallError;
use crate::retry::Backoff;

/// The next step of a refresh.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RefreshStep {
    /// Send the request, and report the outcome to [`Refresh::answered`].
    Ask,
    /// Do nothing before this time.
    Sleep { until: Instant },
    /// Do nothing until a refresh is requested or the response arrives.
    Wait,
}

/// After this time without a request, the delays start again from the shortest.
const CALM: Duration = Duration::from_secs(1);

/// The schedule of metadata refreshes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Refresh {
    age_max: Duration,
    backoff: Backoff,
    is_wanted: bool,
    is_in_flight: bool,
    not_before: Instant,
}

impl Refresh {
    /// Metadata older than `age_max` is refreshed even if nothing is missing.
    pub(crate) const fn new(age_max: Duration, backoff: Backoff, started_at: Instant) -> Self {
        Self { age_max, backoff, is_wanted: false, is_in_flight: false, not_before: started_at }
    }

    /// Requests a refresh, because metadata is missing or wrong.
    pub(crate) const fn want(&mut self) {
        self.is_wanted = true;
    }

    /// The next step; `refreshed` is the time of the last response, including refreshes by others.
    pub(crate) fn turn(&mut self, refreshed: Option<Instant>, now: Instant) -> RefreshStep {
        if self.is_in_flight {
            return RefreshStep::Wait;
        }
        if !self.is_wanted {
            match refreshed.map(|at| at + self.age_max) {
                None => return RefreshStep::Wait,
                Some(old_at) if now < old_at => return RefreshStep::Sleep { until: old_at },
                Some(_) => self.is_wanted = true,
            }
        }
        if now < self.not_before {
            return RefreshStep::Sleep { until: self.not_before };
        }
        if now >= self.not_before + CALM {
            self.backoff.reset();
        }
        self.is_in_flight = true;
        self.is_wanted = false;
        RefreshStep::Ask
    }

    /// Handles the outcome; a failed refresh stays requested. `chance` is a random number from 0 to
    /// 1.
    pub(crate) fn answered(&mut self, answer: &Result<(), CallError>, now: Instant, chance: f64) {
        self.is_in_flight = false;
        self.is_wanted |= answer.is_err();
        self.not_before = now + self.backoff.soon(chance);
    }

    /// Whether a refresh is in flight.
    #[cfg(test)]
    pub(crate) const fn is_in_flight(&self) -> bool {
        self.is_in_flight
    }

    /// The end of the delay after the last response.
    #[cfg(test)]
    pub(crate) const fn not_before(&self) -> Instant {
        self.not_before
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::now;

    const MS: Duration = Duration::from_millis(1);
    const OLD: Duration = Duration::from_mins(5);
    const FAILED: Result<(), CallError> = Err(CallError::NoLeader);

    /// Delays of 20 and 40 ms for a second, then up to 100 ms, with a chance of 1.
    fn refresh(started_at: Instant) -> Refresh {
        Refresh::new(OLD, Backoff::new(20 * MS, 100 * MS), started_at)
    }

    /// The same with a refresh in flight.
    fn asked(started_at: Instant) -> Refresh {
        let mut refresh = refresh(started_at);
        refresh.want();
        assert_eq!(refresh.turn(Some(started_at), started_at), RefreshStep::Ask);
        refresh
    }

    const fn sleep(until: Instant) -> RefreshStep {
        RefreshStep::Sleep { until }
    }

    #[test]
    fn refresh_when_requested_or_old() {
        let started_at = now();
        let mut one = refresh(started_at);
        assert_eq!(
            one.turn(None, started_at),
            RefreshStep::Wait,
            "no metadata, and none requested"
        );
        assert_eq!(one.turn(Some(started_at), started_at), sleep(started_at + OLD));
        assert_eq!(one.turn(Some(started_at), started_at + OLD - MS), sleep(started_at + OLD));
        assert_eq!(one.turn(Some(started_at), started_at + OLD), RefreshStep::Ask);
        let mut one = refresh(started_at);
        one.want();
        assert_eq!(one.turn(None, started_at), RefreshStep::Ask);
    }

    /// Regression: while old metadata was being refreshed, the owner was told to wake again and
    /// again.
    #[test]
    fn no_timer_while_refresh_is_in_flight() {
        let started_at = now();
        for refreshed in [None, Some(started_at)] {
            let mut one = asked(started_at);
            for later in [Duration::ZERO, OLD, OLD * 2] {
                assert_eq!(
                    one.turn(refreshed, started_at + later),
                    RefreshStep::Wait,
                    "after {later:?}"
                );
            }
            one.want();
            assert_eq!(
                one.turn(refreshed, started_at + OLD * 3),
                RefreshStep::Wait,
                "requested meanwhile"
            );
        }
    }

    #[test]
    fn failed_refresh_is_repeated_after_delay() {
        let started_at = now();
        let mut one = asked(started_at);
        one.answered(&FAILED, started_at, 1.0);
        assert_eq!(one.turn(Some(started_at), started_at), sleep(started_at + 20 * MS));
        assert_eq!(one.turn(Some(started_at), started_at + 19 * MS), sleep(started_at + 20 * MS));
        assert_eq!(one.turn(Some(started_at), started_at + 20 * MS), RefreshStep::Ask);
        assert_eq!(one.turn(Some(started_at), started_at + 20 * MS), RefreshStep::Wait, "once");
    }

    #[test]
    fn successful_refresh_lasts_until_old() {
        let started_at = now();
        let mut one = asked(started_at);
        let came = started_at + MS;
        one.answered(&Ok(()), came, 1.0);
        assert_eq!(one.turn(Some(came), came), sleep(came + OLD), "no repetition");
        assert_eq!(one.turn(Some(came), came + OLD), RefreshStep::Ask);
    }

    /// Metadata that became old during a refresh must not cause a second one.
    #[test]
    fn metadata_that_aged_during_refresh_is_current() {
        let started_at = now();
        let mut one = asked(started_at);
        let came = started_at + OLD * 2;
        assert_eq!(one.turn(Some(started_at), came), RefreshStep::Wait);
        one.answered(&Ok(()), came, 1.0);
        assert_eq!(one.turn(Some(came), came), sleep(came + OLD));
    }

    #[test]
    fn request_during_refresh_causes_another() {
        let started_at = now();
        let mut one = asked(started_at);
        one.want();
        one.answered(&Ok(()), started_at, 1.0);
        assert_eq!(one.turn(Some(started_at), started_at), sleep(started_at + 20 * MS));
        assert_eq!(one.turn(Some(started_at), started_at + 20 * MS), RefreshStep::Ask);
    }

    #[test]
    fn delays_grow_until_calm() {
        let mut at = now();
        let mut one = asked(at);
        let mut pause = |one: &mut Refresh, answer: &Result<(), CallError>, calm: Duration| {
            one.answered(answer, at, 1.0);
            one.want();
            let RefreshStep::Sleep { until } = one.turn(Some(at), at) else { panic!("no pause") };
            let pause = until - at;
            at = until + calm;
            assert_eq!(one.turn(Some(at), at), RefreshStep::Ask);
            pause
        };
        assert_eq!(pause(&mut one, &Ok(()), MS), 20 * MS);
        for answer in [FAILED, Ok(())].iter().cycle().take(25) {
            assert_eq!(pause(&mut one, answer, MS), 40 * MS, "for a second");
        }
        assert_eq!(pause(&mut one, &Ok(()), MS), 40 * MS);
        assert_eq!(pause(&mut one, &FAILED, MS), 80 * MS);
        assert_eq!(pause(&mut one, &FAILED, MS), 100 * MS, "the longest");
        assert_eq!(pause(&mut one, &FAILED, CALM), 100 * MS);
        assert_eq!(pause(&mut one, &FAILED, MS), 20 * MS, "restarted");
    }
}
