//! Records go in time and never early, through copies, kills and changes of the retention. All
//! records have old timestamps, so only the times of their appends keep them.

use super::*;

const HOUR_MS: i64 = 60 * 60 * 1_000;
const WEEK: i64 = 7 * 24;

fn at(hour: i64) -> TimestampMs {
    NOW.plus(hour * HOUR_MS)
}

impl Fixture {
    fn keeping(hours: Option<i64>) -> Self {
        let mut fixture = Self::with(LogOptions { preallocate: false, ..LogOptions::default() });
        fixture.keep(hours);
        fixture
    }

    fn keep(&mut self, hours: Option<i64>) {
        self.options.retention_ms = hours.map(|hours| hours * HOUR_MS);
        let options = self.options.clone();
        self.log().set_options(options);
    }

    fn append_in(&mut self, hour: i64) {
        self.log().append(&batch(1, 100), LeaderEpoch::FIRST, at(hour)).unwrap();
    }

    fn fetch_all(&mut self, leader: &Self, hour: i64) {
        let leader = leader.reader();
        loop {
            let from = self.log().log_end();
            let read = leader.read_replica(from, 1 << 20, true).unwrap();
            let times = leader.append_times(&(from..read.next()));
            if self.log().append_copied(read.bytes(), &times, at(hour)).unwrap() == 0 {
                return;
            }
        }
    }

    /// The check of a leader. Returns the log start.
    fn expire_in(&mut self, hour: i64) -> i64 {
        let log = self.log();
        let end = log.log_end();
        log.apply_retention(at(hour), end).unwrap();
        log.delete_overdue(Some(at(hour)), end).unwrap();
        self.free_in(hour);
        self.log().local_start().get()
    }

    /// The part of the check that followers run, too.
    fn free_in(&mut self, hour: i64) {
        let log = self.log();
        log.thin_append_times(at(hour));
        if log.has_overdue_bytes(Some(at(hour))) {
            while log.reclaim().unwrap().0 == Reclaiming::Continues {}
        }
        log.check_invariants().unwrap();
    }

    fn store_times(&mut self) {
        let end = self.reader().sync().unwrap();
        let appends = self.log().segment_appends();
        self.dir.write_last_appends([(partition(), appends)]).unwrap();
        let times = self.reader().lasting_append_times(end);
        self.dir.write_append_times(1, [(partition(), times)]).unwrap();
    }

    fn kill_until(&mut self, hour: i64) {
        self.log = None;
        self.disk.kill();
        self.dir = open_dir(&self.disk, &self.files, 0);
        let opened = Log::open(&self.dir, partition(), self.options.clone(), at(hour));
        self.log = Some(opened.unwrap().0);
    }

    fn file_starts(&self) -> Vec<i64> {
        let segments = self.reader().shared.segments.load_full();
        segments.as_slice().iter().map(|segment| segment.base_offset().get()).collect()
    }
}

#[test]
fn new_replica_gets_the_segments_and_ages_of_its_leader() {
    let mut leader = Fixture::keeping(Some(WEEK));
    (0..WEEK).for_each(|hour| leader.append_in(hour));
    leader.expire_in(WEEK);
    let mut follower = Fixture::keeping(Some(WEEK));
    follower.kill_until(WEEK);
    follower.fetch_all(&leader, WEEK);
    assert_eq!(follower.log().segment_appends(), leader.log().segment_appends());
    assert!((10..=11).contains(&follower.file_starts().len()));
}

#[test]
fn kill_leaves_the_age_of_a_quiet_log() {
    let mut quiet = Fixture::keeping(Some(WEEK));
    quiet.append_in(0);
    quiet.store_times();
    quiet.kill_until(WEEK - 1);
    assert_eq!([WEEK, WEEK + 1].map(|hour| quiet.expire_in(hour)), [0, 1]);
}

#[test]
fn leader_corrects_the_estimate_after_a_kill() {
    let mut leader = Fixture::keeping(Some(WEEK));
    let mut follower = Fixture::keeping(Some(WEEK));
    leader.append_in(0);
    follower.fetch_all(&leader, 0);
    follower.kill_until(WEEK - 1);
    follower.fetch_all(&leader, WEEK - 1);
    assert_eq!([WEEK, WEEK + 1].map(|hour| follower.expire_in(hour)), [0, 1]);
}

#[test]
fn record_after_the_checkpoint_gets_no_stored_time() {
    for truncates in [false, true] {
        let mut replica = Fixture::keeping(None);
        (0..2).for_each(|_| replica.append_in(0));
        replica.store_times();
        if truncates {
            replica.log().truncate(offset(1), at(50)).unwrap();
        }
        let young = replica.log().log_end().get();
        replica.append_in(50);
        replica.log().roll().unwrap();
        replica.kill_until(50);
        replica.keep(Some(10));
        assert!(replica.expire_in(60) <= young, "{truncates}");
        assert_eq!(replica.expire_in(61), young + 1);
    }
}

#[test]
fn smaller_size_frees_a_part_of_the_active_segment() {
    let mut quiet = Fixture::keeping(None);
    for _ in 0..30 {
        quiet.log().append(&batch(1, 100_000), LeaderEpoch::FIRST, NOW).unwrap();
    }
    let options = LogOptions { retention_bytes: Some(500_000), ..quiet.options.clone() };
    quiet.log().set_options(options);
    assert_eq!(quiet.expire_in(0), 25);
    assert_eq!(quiet.file_starts()[0], 25);
}

#[test]
fn overdue_records_wait_for_their_witnesses() {
    let mut leader = Fixture::keeping(None);
    (0..100).for_each(|hour| leader.append_in(hour));
    leader.keep(Some(10));
    leader.log().delete_overdue(None, offset(100)).unwrap();
    assert_eq!(leader.log().local_start(), offset(0), "the clock is unconfirmed");
    leader.log().delete_overdue(Some(at(100)), offset(7)).unwrap();
    assert_eq!(leader.log().local_start(), offset(7), "only committed records");
}

#[test]
fn steady_traffic_needs_no_split() {
    let mut leader = Fixture::keeping(Some(50));
    let mut follower = Fixture::keeping(Some(50));
    for hour in 0..200 {
        leader.append_in(hour);
        follower.fetch_all(&leader, hour);
        let files = follower.file_starts();
        assert!(files.contains(&leader.expire_in(hour)), "hour {hour}");
        follower.log().delete_below(leader.log().local_start()).unwrap();
        assert!(!follower.log().has_overdue_bytes(Some(at(hour))));
        assert!(files.len() <= 22);
    }
}

#[test]
fn random_histories_delete_in_time_and_never_early() {
    (0..8).for_each(check_history);
}

fn check_history(seed: u64) {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut kept = None;
    let mut leader = Fixture::keeping(kept);
    let mut follower = Fixture::keeping(kept);
    // The hour of each offset.
    let mut appended = Vec::new();
    let mut hour = 0;
    for _ in 0..200 {
        hour += if rng.u8(..40) == 0 { 60 } else { 1 };
        let start = leader.log().local_start();
        match rng.u8(..30) {
            0 => kept = rng.choice([None, Some(3), Some(24), Some(50), Some(WEEK)]).unwrap(),
            1 => {
                follower = Fixture::keeping(kept);
                follower.log().reset(start, at(hour)).unwrap();
            }
            2 => leader.kill_until(hour),
            3 | 4 => std::mem::swap(&mut leader, &mut follower),
            _ => {
                leader.append_in(hour);
                appended.push(hour);
            }
        }
        leader.keep(kept);
        follower.keep(kept);
        follower.fetch_all(&leader, hour);
        let new_start = leader.expire_in(hour);
        follower.log().delete_below(offset(new_start)).unwrap();
        follower.free_in(hour);
        let age = |record: i64| appended.get(usize::try_from(record).unwrap()).map(|it| hour - it);
        let due = kept.unwrap_or(hour);
        let is_early = new_start > start.get() && age(new_start - 1) <= Some(due);
        assert!(!is_early, "seed {seed}: too early in hour {hour}");
        for replica in [&mut leader, &mut follower] {
            let oldest = age(replica.file_starts()[0]);
            assert!(oldest <= Some(due + due / 10), "seed {seed}: {oldest:?} of {due} hours");
            replica.store_times();
        }
    }
}
