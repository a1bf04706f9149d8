use super::ClockDistrust::{Differs, Jumped, LongStop, Unconfirmed};
use super::*;

const START_MS: i64 = 1_800_000_000_000;
const HOUR: i64 = 3_600_000;
const MONTH: i64 = 30 * DAY_MS;

/// A broker whose wall clock is `error_ms` ahead of the true time.
struct Broker {
    trust: ClockTrust,
    true_ms: i64,
    started_ms: i64,
    error_ms: i64,
}

impl Broker {
    fn start(error_ms: i64) -> Self {
        let first =
            ClockSample { now: Monotonic::ZERO, wall: TimestampMs::new(START_MS + error_ms) };
        Self { trust: ClockTrust::new(first), true_ms: START_MS, started_ms: START_MS, error_ms }
    }

    fn single() -> Self {
        let mut broker = Self::start(0);
        broker.find_no_peer();
        broker
    }

    fn confirmed() -> Self {
        let mut broker = Self::start(0);
        broker.compare(&[0, 0], 0);
        broker
    }

    fn sample(&self) -> ClockSample {
        let now = Monotonic::from_ms((self.true_ms - self.started_ms).unsigned_abs());
        ClockSample { now, wall: TimestampMs::new(self.true_ms + self.error_ms) }
    }

    fn distrust(&self) -> Option<ClockDistrust> {
        self.trust.distrust(self.sample())
    }

    /// How far the expiry time is ahead of the true time.
    fn expiry_error_ms(&self) -> Option<i64> {
        self.trust.expiry_time(self.sample()).map(|time| time.get() - self.true_ms)
    }

    /// Lets time pass in steps, in which the reference follows no jump as a drift.
    fn run(&mut self, hours: i64) {
        for _ in 0..hours * 4 {
            self.pass(HOUR / 4);
        }
    }

    /// How far a stamp is ahead of the true time.
    fn stamp_error_ms(&self) -> i64 {
        self.trust.stamping().stamp(self.sample()).get() - self.true_ms
    }

    fn pass(&mut self, ms: i64) {
        self.true_ms += ms;
        self.trust.observe(self.sample());
    }

    fn set_clock(&mut self, error_ms: i64) {
        self.error_ms = error_ms;
        self.pass(0);
    }

    /// Compares the clock with brokers whose clocks have these errors.
    fn compare(&mut self, errors_ms: &[i64], silent: usize) {
        let now = self.sample().now;
        let answer = |error_ms: &i64| {
            let time = TimestampMs::new(self.true_ms + error_ms);
            PeerTime { sent: now, received: now, time }
        };
        let answers = errors_ms.iter().map(answer).collect();
        self.trust.compared(&PeerTimes { answers, silent, is_alone: false }, self.sample());
    }

    fn find_no_peer(&mut self) {
        self.trust.compared(&PeerTimes { is_alone: true, ..PeerTimes::default() }, self.sample());
    }

    /// Restarts a single broker.
    fn restart(&mut self, downtime_ms: i64, error_ms: i64) {
        let stored = self.trust.stored(self.sample());
        self.true_ms += downtime_ms;
        self.started_ms = self.true_ms;
        self.error_ms = error_ms;
        self.trust.restore(&stored, self.sample());
        self.find_no_peer();
    }
}

#[test]
fn first_comparison_decides_trust_and_stamps() {
    let check = |own, peers: &[i64], silent| {
        let mut broker = Broker::start(own);
        assert_eq!(broker.distrust(), Some(Unconfirmed));
        broker.compare(peers, silent);
        (broker.distrust(), broker.stamp_error_ms())
    };
    let differs = |ahead_ms, brokers| Some(Differs { ahead_ms, brokers });
    assert_eq!(check(0, &[0, 4_000], 0), (None, 0));
    assert_eq!(check(0, &[0], 1), (None, 0));
    assert_eq!(check(0, &[0, MONTH], 0), (None, 0), "only the wrong clock is untrusted");
    assert_eq!(check(0, &[0, 0, MONTH, MONTH], 0), (None, 0));
    assert_eq!(check(MONTH, &[0, 0], 0), (differs(MONTH, 2), 0));
    assert_eq!(check(-MONTH, &[0, 0], 0), (differs(-MONTH, 2), 0));
    assert_eq!(check(MONTH, &[MONTH, 0, 0, 0], 0), (differs(MONTH, 3), 0));
    assert_eq!(check(MONTH, &[], 2), (Some(Unconfirmed), MONTH));
    assert_eq!(check(MONTH, &[], 0), (Some(Unconfirmed), MONTH), "the others are fenced");
    assert_eq!(check(MONTH, &[MONTH], 3), (Some(Unconfirmed), MONTH), "two of five");
    // Of two clocks, the later clock stamps.
    assert_eq!(check(-MONTH, &[0], 0), (differs(-MONTH, 1), 0));
    assert_eq!(check(0, &[-MONTH], 0), (differs(MONTH, 1), 0));
}

#[test]
fn jump_is_untrusted_before_it_is_observed() {
    for ahead_ms in [6_000, MONTH, -MONTH] {
        let mut broker = Broker::confirmed();
        broker.error_ms = ahead_ms;
        assert_eq!(broker.distrust(), Some(Jumped { ahead_ms }));
        assert_eq!(broker.stamp_error_ms(), ahead_ms.max(0));
        assert_eq!(broker.expiry_error_ms(), Some(ahead_ms.min(0)));
    }
}

#[test]
fn trust_returns_as_soon_as_the_brokers_agree() {
    let mut broker = Broker::confirmed();
    broker.set_clock(MONTH);
    broker.compare(&[0, 0], 0);
    assert_eq!(broker.stamp_error_ms(), 0);
    // All machines were paused, and have corrected their clocks.
    broker.compare(&[MONTH, 0], 0);
    assert_eq!((broker.distrust(), broker.stamp_error_ms()), (None, MONTH));
}

#[test]
fn two_brokers_lose_trust_and_stamp_the_agreed_time() {
    for (own, other) in [(MONTH, 0), (-MONTH, 0), (0, MONTH), (0, -MONTH)] {
        let mut broker = Broker::confirmed();
        broker.set_clock(own);
        broker.compare(&[other], 0);
        assert_eq!(broker.distrust(), Some(Differs { ahead_ms: own - other, brokers: 1 }));
        assert_eq!(broker.stamp_error_ms(), 0);
        assert_eq!(broker.expiry_error_ms(), Some(own.min(other)));
        broker.compare(&[], 1);
        assert_eq!(broker.distrust().is_some(), own != 0, "only a jump outlasts the other broker");
    }
}

/// A broker whose only peer is removed has nobody left to ask.
#[test]
fn contradiction_outlasts_the_peer_and_a_restart() {
    for was_alone in [false, true] {
        let mut broker = Broker::start(MONTH);
        if was_alone {
            broker.find_no_peer();
        }
        broker.compare(&[0], 0);
        broker.compare(&[], 1);
        assert_eq!(broker.distrust(), Some(Unconfirmed));
        broker.find_no_peer();
        assert_eq!(broker.distrust(), Some(Jumped { ahead_ms: MONTH }));
        broker.restart(HOUR, MONTH);
        assert!(broker.distrust().is_some());
        broker.set_clock(0);
        assert_eq!(broker.distrust(), None);
    }
}

#[test]
fn neither_time_nor_operator_overrules_other_brokers() {
    let mut broker = Broker::start(MONTH);
    broker.compare(&[0, 0], 0);
    broker.pass(48 * HOUR);
    let differs = Differs { ahead_ms: MONTH, brokers: 2 };
    assert_eq!(broker.trust.resume(broker.sample()), Err(differs));
    broker.compare(&[], 2);
    assert_eq!(broker.distrust(), Some(Jumped { ahead_ms: MONTH }));
}

#[test]
fn round_trip_is_no_difference_of_clocks() {
    let [sent, received] = [10_000, 11_500].map(Monotonic::from_ms);
    let difference = |theirs| {
        let answer = PeerTime { sent, received, time: TimestampMs::new(theirs) };
        answer.difference(received, TimestampMs::new(11_500)).as_millis()
    };
    assert_eq!([4_000, 10_000, 11_500, 18_500].map(difference), [6_000, 0, 0, 7_000]);
}

#[test]
fn answer_across_a_suspension_confirms_nothing() {
    let mut broker = Broker::start(-HOUR);
    broker.pass(2 * HOUR);
    let time = TimestampMs::new(START_MS);
    let answers = vec![PeerTime { sent: Monotonic::ZERO, received: broker.sample().now, time }];
    broker.trust.compared(&PeerTimes { answers, ..PeerTimes::default() }, broker.sample());
    assert_eq!(broker.distrust(), Some(Unconfirmed));
}

#[test]
fn single_broker_resumes_by_return_time_or_command() {
    let ends: [fn(&mut Broker); 3] = [
        |broker| broker.set_clock(0),
        |broker| broker.pass(HOUR),
        |broker| assert_eq!(broker.trust.resume(broker.sample()), Ok(true)),
    ];
    for (end, ahead_ms) in ends.into_iter().flat_map(|end| [(end, MONTH), (end, -MONTH)]) {
        let mut broker = Broker::single();
        broker.set_clock(ahead_ms);
        broker.pass(23 * HOUR);
        broker.find_no_peer();
        assert_eq!(broker.distrust(), Some(Jumped { ahead_ms }));
        end(&mut broker);
        assert_eq!((broker.distrust(), broker.stamp_error_ms()), (None, broker.error_ms));
        assert_eq!(broker.trust.resume(broker.sample()), Ok(false));
    }
}

#[test]
fn only_an_unconfirmed_reference_pauses() {
    let check = |own, peers: &[i64], silent| {
        let mut broker = Broker::start(own);
        assert_eq!(broker.expiry_error_ms(), None);
        broker.compare(peers, silent);
        broker.expiry_error_ms()
    };
    assert_eq!(check(MONTH, &[0, 0], 0), Some(0));
    assert_eq!(check(-8_000, &[0, 0], 0), Some(-8_000));
    assert_eq!(check(0, &[MONTH, MONTH], 0), Some(0));
    assert_eq!(check(MONTH, &[0], 1), None);
    assert_eq!(check(0, &[MONTH], 0), None);
    assert_eq!(check(0, &[], 2), None);
}

#[test]
fn drifting_clock_of_two_expires_nothing_early() {
    let mut broker = Broker::confirmed();
    for _ in 0..1_000 {
        broker.error_ms += 500;
        broker.pass(1_000_000);
        broker.compare(&[0], 0);
        assert!(broker.expiry_error_ms().unwrap() <= DIFFERENCE_MAX_MS);
    }
}

#[test]
fn each_step_is_adopted_after_its_own_24_hours() {
    let mut broker = Broker::single();
    broker.set_clock(HOUR);
    broker.run(23);
    broker.set_clock(MONTH);
    assert_eq!(broker.expiry_error_ms(), Some(0));
    broker.run(1);
    assert_eq!(broker.expiry_error_ms(), Some(HOUR));
    broker.run(22);
    assert_eq!(broker.distrust(), Some(Jumped { ahead_ms: MONTH - HOUR }));
    broker.run(1);
    assert_eq!((broker.distrust(), broker.expiry_error_ms()), (None, Some(MONTH)));
}

#[test]
fn only_the_lasting_part_of_a_step_is_adopted() {
    for (between_ms, adopted_ms) in [(HOUR, HOUR), (-HOUR, 0)] {
        let mut broker = Broker::single();
        broker.set_clock(MONTH);
        broker.run(12);
        broker.set_clock(between_ms);
        broker.set_clock(MONTH);
        broker.run(12);
        assert_eq!(broker.expiry_error_ms(), Some(adopted_ms));
    }
}

#[test]
fn unconfirmed_clock_adopts_no_late_step() {
    let mut broker = Broker::start(0);
    broker.compare(&[], 2);
    broker.run(23);
    broker.set_clock(MONTH);
    assert_eq!(broker.expiry_error_ms(), None);
    broker.run(1);
    assert_eq!(broker.expiry_error_ms(), Some(0));
}

/// A virtual machine on a laptop runs for 8 hours a day, and is stepped by the other 16.
#[test]
fn daily_steps_keep_the_delay_bounded() {
    for restarts in [false, true] {
        let mut broker = Broker::single();
        for _ in 0..60 {
            broker.set_clock(broker.error_ms + 16 * HOUR);
            broker.run(8);
            if restarts {
                broker.restart(60_000, broker.error_ms);
            }
            let delay_ms = broker.error_ms - broker.expiry_error_ms().unwrap();
            assert!((0..=3 * 16 * HOUR).contains(&delay_ms), "{delay_ms}");
        }
    }
}

#[test]
fn restart_keeps_the_size_of_a_jump() {
    let mut broker = Broker::single();
    broker.set_clock(6_000);
    broker.restart(HOUR, 6_000);
    assert_eq!(broker.distrust(), Some(Jumped { ahead_ms: 6_000 }));
    assert_eq!(broker.expiry_error_ms(), Some(0));
}

#[test]
fn restart_gives_a_large_step_no_older_wait() {
    let mut broker = Broker::single();
    broker.set_clock(60_000);
    broker.run(23);
    broker.set_clock(MONTH);
    broker.restart(HOUR, MONTH);
    broker.run(23);
    assert_eq!(broker.expiry_error_ms(), Some(60_000), "only the small step has lasted");
}

#[test]
fn restart_keeps_the_wait_of_each_step() {
    let mut broker = Broker::single();
    broker.set_clock(MONTH);
    broker.run(23);
    broker.set_clock(MONTH + HOUR);
    broker.restart(HOUR, MONTH + HOUR);
    broker.run(1);
    assert_eq!(broker.expiry_error_ms(), Some(MONTH));
    broker.run(22);
    assert_eq!(broker.expiry_error_ms(), Some(MONTH));
    broker.run(1);
    assert_eq!(broker.distrust(), None);
}

#[test]
fn step_back_during_a_stop_gets_no_older_wait() {
    let mut broker = Broker::single();
    broker.set_clock(-HOUR);
    broker.run(23);
    broker.restart(0, -MONTH);
    broker.run(23);
    assert_eq!(broker.stamp_error_ms(), -HOUR);
}

#[test]
fn suspension_restart_and_drift_are_no_jumps() {
    let mut broker = Broker::single();
    broker.pass(MONTH);
    assert_eq!(broker.distrust(), None);
    broker.restart(HOUR / 5, 0);
    for _ in 0..2_000 {
        assert_eq!(broker.distrust(), None);
        broker.error_ms += 5;
        broker.pass(10_000);
    }
}

#[test]
fn leap_during_a_stop_is_untrusted_until_it_is_corrected() {
    let leaps = [HOUR / 2, 22 * HOUR, 3 * DAY_MS, 5 * DAY_MS, 12 * MONTH];
    for (ahead_ms, restarts) in leaps.into_iter().flat_map(|leap| [(leap, false), (leap, true)]) {
        let mut broker = Broker::single();
        broker.restart(HOUR, ahead_ms);
        broker.pass(HOUR / 12);
        assert_eq!(broker.distrust(), Some(LongStop { ahead_ms: ahead_ms + HOUR }));
        assert_eq!((broker.expiry_error_ms(), broker.stamp_error_ms()), (Some(-HOUR), ahead_ms));
        if restarts {
            broker.restart(HOUR, 0);
        }
        broker.set_clock(0);
        broker.pass(HOUR / 12);
        assert_eq!((broker.distrust(), broker.expiry_error_ms()), (None, Some(0)));
    }
}

#[test]
fn step_during_the_wait_after_a_stop_is_a_jump() {
    let mut broker = Broker::single();
    broker.restart(8 * HOUR, 0);
    broker.set_clock(DAY_MS);
    broker.pass(HOUR / 6);
    assert_eq!(broker.distrust(), Some(Jumped { ahead_ms: DAY_MS }));
    assert_eq!(broker.expiry_error_ms(), Some(0));
}

#[test]
fn short_runs_add_up_to_the_wait_after_a_long_stop() {
    for (stop_ms, runs) in [(HOUR, 1), (2 * DAY_MS, 1), (14 * DAY_MS, 6), (12 * MONTH, 24 * 6)] {
        let mut broker = Broker::single();
        broker.restart(stop_ms, 0);
        for _ in 0..runs {
            broker.restart(16 * HOUR, 0);
            assert!(matches!(broker.distrust(), Some(LongStop { .. })));
            broker.pass(HOUR / 6);
        }
        assert_eq!((broker.distrust(), broker.expiry_error_ms()), (None, Some(0)));
    }
}

#[test]
fn longest_stop_decides_the_wait() {
    let mut broker = Broker::single();
    for _ in 0..12 {
        broker.restart(7 * DAY_MS, 0);
        assert_eq!(broker.distrust(), Some(LongStop { ahead_ms: 7 * DAY_MS }));
        broker.pass(HOUR / 12);
    }
    assert_eq!((broker.distrust(), broker.expiry_error_ms()), (None, Some(0)));
}

#[test]
fn waiting_jump_hides_no_leap_during_a_stop() {
    let mut broker = Broker::single();
    broker.set_clock(60_000);
    broker.run(23);
    broker.restart(0, 12 * MONTH);
    assert_eq!(broker.expiry_error_ms(), Some(0));
    broker.run(23);
    assert_eq!(broker.expiry_error_ms(), Some(60_000));
}

#[test]
fn other_brokers_confirm_a_long_stop_at_once() {
    let mut broker = Broker::confirmed();
    let stored = broker.trust.stored(broker.sample());
    broker.true_ms += 12 * MONTH;
    broker.started_ms = broker.true_ms;
    broker.trust.restore(&stored, broker.sample());
    broker.compare(&[0], 1);
    assert_eq!((broker.distrust(), broker.expiry_error_ms()), (None, Some(0)));
}

#[test]
fn small_steps_add_up_to_a_jump() {
    let mut broker = Broker::single();
    for _ in 0..3 {
        broker.error_ms += 2_000;
        broker.pass(500);
    }
    assert!(matches!(broker.distrust(), Some(Jumped { .. })));
}

#[test]
fn restart_continues_the_wait() {
    for ahead_ms in [MONTH, -MONTH] {
        let mut broker = Broker::single();
        broker.set_clock(ahead_ms);
        for _ in 0..2 {
            broker.pass(11 * HOUR);
            broker.restart(HOUR, ahead_ms);
            assert!(matches!(broker.distrust(), Some(Jumped { .. })));
        }
        broker.pass(2 * HOUR);
        assert_eq!(broker.distrust(), None);
    }
}

#[test]
fn clock_may_be_corrected_during_or_after_a_restart() {
    for ahead_ms in [MONTH, -MONTH] {
        for at_start in [0, ahead_ms] {
            let mut broker = Broker::single();
            broker.set_clock(ahead_ms);
            broker.restart(HOUR, at_start);
            broker.set_clock(0);
            broker.pass(HOUR / 6);
            assert_eq!((broker.distrust(), broker.stamp_error_ms()), (None, 0));
            broker.set_clock(HOUR);
            assert_eq!(broker.distrust(), Some(Jumped { ahead_ms: HOUR }));
        }
    }
}

#[test]
fn start_before_the_last_stop_is_a_jump() {
    let mut broker = Broker::single();
    broker.restart(HOUR, -MONTH);
    assert_eq!(broker.distrust(), Some(Jumped { ahead_ms: HOUR - MONTH }));
    assert_eq!(broker.stamp_error_ms(), -HOUR, "only the downtime is unknown");
}

#[test]
fn state_is_stored_after_changes_and_rarely_otherwise() {
    let is_stored = |change: fn(&mut Broker)| {
        let mut broker = Broker::single();
        let before = broker.trust.stored(broker.sample());
        change(&mut broker);
        before.is_outdated_by(&broker.trust.stored(broker.sample()))
    };
    assert!(!is_stored(|broker| broker.pass(HOUR / 7)));
    assert!(is_stored(|broker| broker.pass(HOUR / 6)));
    assert!(!is_stored(|broker| broker.set_clock(3_000)));
    assert!(is_stored(|broker| broker.set_clock(6_000)));
}
