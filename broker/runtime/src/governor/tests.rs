//! Runs a governor against a model of its work, in steps of ten seconds.

use super::*;

const MB: u64 = 1_000_000;
const STEP_SECONDS: u64 = 10;

struct Model {
    governor: Governor,
    now: Monotonic,
    backlog_bytes: u64,
    /// The bytes that the work moves for each byte of its backlog.
    cost: u64,
    /// Retention removes the rest.
    backlog_bytes_max: u64,
    /// The old bytes that the work rewrites before it turns to its backlog.
    old_bytes: u64,
}

impl Model {
    const fn new(work: BackgroundWork, fixed_rate: Option<u64>, cost: u64) -> Self {
        let governor = Governor::new(work, fixed_rate);
        Self {
            governor,
            now: Monotonic::ZERO,
            backlog_bytes: 0,
            cost,
            backlog_bytes_max: u64::MAX,
            old_bytes: 0,
        }
    }

    /// Returns whether the work was behind at any time.
    fn run(&mut self, minutes: u64, load: u64) -> bool {
        let mut was_behind = false;
        for _ in 0..minutes * 60 / STEP_SECONDS {
            let arrived_bytes = load * STEP_SECONDS;
            let done = self.governor.bytes_per_second() * STEP_SECONDS / self.cost;
            let rewritten_bytes = done.min(self.old_bytes);
            self.old_bytes -= rewritten_bytes;
            let left = (self.backlog_bytes + arrived_bytes).saturating_sub(done - rewritten_bytes);
            self.backlog_bytes = left.min(self.backlog_bytes_max);
            self.now = self.now.plus(Duration::from_secs(STEP_SECONDS));
            let sample = WorkSample {
                arrived_bytes,
                backlog_bytes: self.backlog_bytes,
                rewritten_bytes,
                was_idle: left == 0,
            };
            self.governor.observe(sample, self.now);
            was_behind |= self.governor.is_behind();
        }
        was_behind
    }
}

#[test]
fn default_rates_keep_up_with_any_load() {
    for (work, cost) in [(BackgroundWork::Compaction, 5), (BackgroundWork::KeyIndex, 1)] {
        for load in [MB, 150 * MB, 5_000 * MB] {
            let mut model = Model::new(work, None, cost);
            assert!(!model.run(120, load));
            assert_eq!(model.backlog_bytes, 0, "{work:?} at {load}");
        }
    }
}

#[test]
fn rate_returns_to_its_minimum_after_the_load() {
    let mut model = Model::new(BackgroundWork::KeyIndex, None, 1);
    model.run(1, 150 * MB);
    assert_eq!(model.governor.bytes_per_second(), 300 * MB);
    model.run(3, 0);
    assert_eq!(model.governor.bytes_per_second(), 64 << 20);
}

#[test]
fn old_backlog_neither_raises_the_rate_nor_warns() {
    let mut model = Model::new(BackgroundWork::KeyIndex, None, 1);
    model.backlog_bytes = 10_000_000 * MB;
    assert!(!model.run(600, 10 * MB));
    assert!(model.backlog_bytes > 0, "the work was never idle");
    assert_eq!(model.governor.bytes_per_second(), 64 << 20);
}

#[test]
fn long_rewrite_warns_only_if_it_is_slower_than_the_load() {
    for (fixed_rate, load, warns) in
        [(None, 1_000, false), (None, 20 * MB, false), (Some(20 * MB), 20 * MB, true)]
    {
        let mut model = Model::new(BackgroundWork::Compaction, fixed_rate, 2);
        model.old_bytes = 1_000_000 * MB;
        assert_eq!(model.run(120, load), warns, "{fixed_rate:?} at {load}");
        assert_eq!(model.backlog_bytes, 7_200 * load, "the new records have waited");
    }
}

#[test]
fn ceiling_bounds_only_a_rate_that_follows_the_load() {
    for (fixed_rate, expected) in [(None, 20 * MB), (Some(MB), MB), (Some(90 * MB), 90 * MB)] {
        let mut model = Model::new(BackgroundWork::Scrub, fixed_rate, 1);
        model.governor = Governor::new(BackgroundWork::Scrub, fixed_rate).up_to(20 * MB);
        model.run(1, 500 * MB);
        assert_eq!(model.governor.bytes_per_second(), expected);
    }
}

#[test]
fn bursts_above_a_fixed_rate_do_not_warn() {
    let mut model = Model::new(BackgroundWork::KeyIndex, Some(50 * MB), 1);
    for _ in 0..24 {
        assert!(!model.run(20, 140 * MB));
        assert!(!model.run(40, 5 * MB));
    }
}

#[test]
fn lasting_overload_warns_until_the_backlog_shrinks() {
    let mut model = Model::new(BackgroundWork::KeyIndex, Some(50 * MB), 1);
    model.backlog_bytes_max = 200_000 * MB;
    let readiness = Readiness::new();
    assert!(!model.run(39, 100 * MB));
    assert!(model.run(2, 100 * MB));
    for _ in 0..20 {
        model.run(10, 100 * MB);
        assert!(model.governor.is_behind(), "retention hides the growth");
    }
    model.governor.report(&readiness);
    let [entry] = &readiness.listed()[..] else { panic!("{readiness:?}") };
    assert_eq!(entry.kind, ProblemKind::BackgroundBehind);
    assert!(entry.text.contains("storage.key_index_bytes_per_second"), "{entry:?}");
    assert!(readiness.is_ready());

    model.run(20, 10 * MB);
    model.governor.report(&readiness);
    assert!(model.backlog_bytes > 0 && readiness.listed().is_empty());
}
