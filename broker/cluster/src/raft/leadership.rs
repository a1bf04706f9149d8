//! Decides whether a voter may lead, and whether a majority follows it.
//!
//! Pure. A voter that may not lead still votes and stores entries.
//!
//! | the voter | may lead again |
//! |---|---|
//! | has resigned, because its broker stops | never |
//! | has stepped down | after its pause, or once no voter has led for [`VACANT_MAX`] |
//! | waits for a write that hangs; a leader also steps down | when the write has ended |
//!
//! A write hangs after 2 s, or after five times as long as the other voters need to sync and
//! answer. So a cluster whose disks are all slow keeps its leader. Once the voters notice that
//! there is no leader, electing a new one takes about seven syncs and three round trips.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_runtime::Monotonic;

use super::elections::SILENCE_MAX;
use crate::metadata::voters::{VoterId, Voters};

/// A write hangs after this time, unless the other voters are slow, too.
const WRITE_MAX: Duration = Duration::from_secs(2);

/// A write may take this many times as long as the other voters need to sync and answer. It can
/// consist of several syncs.
const SLOWER_MAX: u32 = 5;

/// The pause of a leader whose disk hangs.
pub(super) const HANG_PAUSE: Duration = Duration::from_secs(30);

/// The time without a leader that ends a pause. All voters may have stepped down, or only this one
/// has all entries.
const VACANT_MAX: Duration = Duration::from_secs(5);

/// The time in which a leader that has stepped down repeats its notice. A message that was still on
/// its way undoes the notice.
const NOTICE_PERIOD: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct QuorumLeadership {
    has_resigned: bool,
    pause: Option<Pause>,
    hangs: bool,
    notifies_until: Monotonic,
    /// The time at which each other voter last accepted this one as its leader or candidate.
    followed: BTreeMap<VoterId, Monotonic>,
    /// The times that each other voter took for its last two answers that needed a sync. The
    /// shorter counts, so that one outlier does not excuse a hang hours later.
    stored_in: BTreeMap<VoterId, StoreTimes>,
    /// The last message of another leader, unless it has resigned or may have been replaced since.
    last_message: Option<Monotonic>,
    /// The value of `last_message` at this voter's last election.
    silent_since: Option<Monotonic>,
}

#[derive(Clone, Copy, Debug)]
struct Pause {
    began: Monotonic,
    until: Monotonic,
}

#[derive(Debug)]
struct StoreTimes {
    earlier: Duration,
    last: Duration,
}

impl QuorumLeadership {
    pub(super) const fn may_lead(&self) -> bool {
        !self.has_resigned && self.pause.is_none() && !self.hangs
    }

    pub(super) const fn resign(&mut self) {
        self.has_resigned = true;
    }

    /// Begins a pause, or extends it. `leads`: whether the other voters must be told.
    pub(super) fn step_down(&mut self, now: Monotonic, pause: Duration, leads: bool) {
        let until = now.plus(pause);
        let running = self.pause.get_or_insert(Pause { began: now, until });
        running.until = running.until.max(until);
        if leads {
            self.notifies_until = now.plus(NOTICE_PERIOD);
        }
    }

    /// Whether the other voters must be told that this one has stepped down.
    pub(super) fn must_notify(&self, now: Monotonic) -> bool {
        now < self.notifies_until
    }

    /// Ends the pause if it is over. `last_led` is the last sign of any leader.
    pub(super) fn review_pause(&mut self, now: Monotonic, last_led: Monotonic) {
        let is_vacant = |pause: &Pause| now.since(last_led.max(pause.began)) >= VACANT_MAX;
        self.pause.take_if(|pause| now >= pause.until || is_vacant(pause));
    }

    /// Notes for how long the oldest write has been running. Returns whether it has begun to hang.
    ///
    /// A successor needs a majority of quicker voters. Without them, each leader would step down at
    /// its first write.
    pub(super) fn review_disk(&mut self, writing_for: Duration, voters: &Voters) -> bool {
        let all = voters.all();
        let times = all.iter().filter_map(|voter| self.stored_in.get(voter));
        let mut times: Vec<_> = times.map(|times| times.earlier.min(times.last)).collect();
        times.sort_unstable();
        // The time within which enough other voters for a majority have synced and answered.
        let majority_time = times.get(all.len() / 2).or(times.last()).copied().unwrap_or_default();
        let hangs = all.len() > 1 && writing_for > WRITE_MAX.max(majority_time * SLOWER_MAX);
        let hung_before = std::mem::replace(&mut self.hangs, hangs);
        hangs && !hung_before
    }

    /// Notes that `voter` has accepted a request. `stored_in` is the time of an answer that needed
    /// a sync.
    pub(super) fn followed(&mut self, voter: VoterId, now: Monotonic, stored_in: Option<Duration>) {
        self.followed.insert(voter, now);
        if let Some(time) = stored_in {
            let times =
                self.stored_in.entry(voter).or_insert(StoreTimes { earlier: time, last: time });
            *times = StoreTimes { earlier: times.last, last: time };
        }
    }

    /// Whether a majority has accepted the voter `own` recently.
    pub(super) fn is_followed(&self, own: VoterId, voters: &Voters, now: Monotonic) -> bool {
        let is_recent = |at: &Monotonic| now.since(*at) < SILENCE_MAX;
        voters.is_majority(|voter| *voter == own || self.followed.get(voter).is_some_and(is_recent))
    }

    pub(super) const fn leader_seen(&mut self, now: Monotonic) {
        self.last_message = Some(now);
    }

    /// Notes that the leader has resigned, has ended, or has a successor, so that its silence means
    /// nothing.
    pub(super) const fn forget_leader(&mut self) {
        self.last_message = None;
    }

    /// Notes that this voter asks for votes.
    pub(super) fn began_election(&mut self) {
        self.silent_since = self.last_message;
        self.followed.clear();
        self.stored_in.clear();
    }

    /// The time since the last message of the leader that this voter has replaced; zero if that is
    /// unknown.
    pub(super) fn leader_silence(&self, now: Monotonic) -> Duration {
        self.silent_since.map_or(Duration::ZERO, |since| now.since(since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(ms: u64) -> Monotonic {
        Monotonic::from_ms(ms)
    }

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn voters(count: u64) -> Voters {
        Voters { groups: vec![(1..=count).map(VoterId::from).collect()], ..Voters::default() }
    }

    #[test]
    fn pause_lasts_while_another_voter_leads() {
        let mut leadership = QuorumLeadership::default();
        leadership.step_down(at(1_000), ms(30_000), true);
        assert!(leadership.must_notify(at(1_999)) && !leadership.must_notify(at(2_000)));
        leadership.review_pause(at(30_999), at(30_900));
        assert!(!leadership.may_lead());
        leadership.review_pause(at(31_000), at(30_900));
        assert!(leadership.may_lead());
    }

    #[test]
    fn pause_ends_if_no_voter_leads() {
        let mut leadership = QuorumLeadership::default();
        leadership.step_down(at(1_000), ms(30_000), true);
        leadership.step_down(at(5_000), ms(30_000), false);
        leadership.review_pause(at(5_999), at(0));
        assert!(!leadership.may_lead());
        leadership.review_pause(at(6_000), at(0));
        assert!(leadership.may_lead());
    }

    #[test]
    fn write_hangs_only_if_a_majority_is_quicker() {
        // The number of voters, the times of the others, and the longest write that does not hang.
        let rows: [(u64, &[u64], u64); 5] = [
            (3, &[], 2_000),
            (3, &[5, 300], 2_000),
            (3, &[5, 3_000], 15_000),
            (5, &[5, 5, 5, 3_000], 2_000),
            (5, &[5, 5, 800, 3_000], 4_000),
        ];
        for (count, times, longest) in rows {
            let mut leadership = QuorumLeadership::default();
            let voters = voters(count);
            for (voter, time) in (2_u64..).zip(times) {
                leadership.followed(voter.into(), at(0), Some(ms(*time)));
            }
            assert!(!leadership.review_disk(ms(longest), &voters), "{times:?}");
            assert!(leadership.review_disk(ms(longest + 1), &voters), "{times:?}");
            assert!(!leadership.review_disk(ms(longest + 2), &voters), "reported once");
            assert!(!leadership.may_lead());
            leadership.review_disk(ms(0), &voters);
            assert!(leadership.may_lead());
        }
        assert!(
            !QuorumLeadership::default().review_disk(ms(60_000), &voters(1)),
            "nobody else can lead"
        );
    }

    #[test]
    fn single_slow_answer_excuses_no_hang() {
        let mut leadership = QuorumLeadership::default();
        for (voter, time) in [(2, 5), (3, 5), (3, 4_000)] {
            leadership.followed(VoterId::from(voter), at(0), Some(ms(time)));
        }
        assert!(leadership.review_disk(ms(2_001), &voters(3)));
    }

    #[test]
    fn majority_must_have_answered_recently() {
        let mut leadership = QuorumLeadership::default();
        let own = VoterId::from(1);
        assert!(leadership.is_followed(own, &voters(1), at(0)));
        assert!(!leadership.is_followed(own, &voters(3), at(0)));
        leadership.followed(2.into(), at(100), None);
        assert!(leadership.is_followed(own, &voters(3), at(1_099)));
        assert!(!leadership.is_followed(own, &voters(3), at(1_100)));
        assert!(!leadership.is_followed(own, &voters(5), at(100)));
    }

    #[test]
    fn only_a_silent_leader_has_a_silence() {
        let mut leadership = QuorumLeadership::default();
        leadership.leader_seen(at(1_000));
        leadership.began_election();
        leadership.forget_leader();
        assert_eq!(leadership.leader_silence(at(2_500)), ms(1_500));
        leadership.began_election();
        assert_eq!(leadership.leader_silence(at(9_000)), ms(0));
    }
}
