//! Decides when a voter holds an election, and whether it supports the election of another voter.
//!
//! Pure. `openraft` draws its timeout once for each process, so two voters with similar ones can split their votes again
//! and again. Here each attempt has a delay of its own.
//!
//! | the leader | elections |
//! |---|---|
//! | sends messages | none; a voter that was cut off cannot depose it |
//! | is silent | after [`SILENCE_MAX`] and a random delay |
//! | has resigned, or has ended: its port refuses connections | as soon as [`LEASE`] has passed, one voter after the other |

use std::time::Duration;

use thalweg_storage::defects::{Defect, planted};

use crate::base::Monotonic;
use crate::cluster::entry_id::LastEntry;

/// The time after the leader's last message in which `openraft` rejects every vote.
pub(super) const LEASE: Duration = Duration::from_millis(300);

/// The election timeout for a leader whose process may still run.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(1);

/// The maximum of the random delay after the silence.
const DELAY_MAX: Duration = Duration::from_millis(500);

/// The delay between the voters that have noticed the end of the leader.
const TURN: Duration = Duration::from_millis(75);

/// The pause after an election without a result: long enough for the votes, and random.
const RETRY_MIN: Duration = Duration::from_millis(300);

/// The pause after the first requests for support have failed. The leader's last message may have reached the other voters a
/// little later, and asking again uses up no term.
const ASK_AGAIN: Duration = Duration::from_millis(30);

/// The silence after which this is no longer the likely reason.
const ASK_AGAIN_WITHIN: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Elections {
    /// The time of the leader's last message.
    last_message: Monotonic,
    has_ended: bool,
    /// The random part of each delay, from 0 to 1.
    random: f64,
    /// The earliest time of the next election.
    not_before: Monotonic,
}

impl Elections {
    /// Starts at `now`, as if a leader had just sent a message.
    pub(super) const fn new(now: Monotonic, random: f64) -> Self {
        Self { last_message: now, has_ended: false, random, not_before: Monotonic::ZERO }
    }

    /// Notes a message of the leader, or a vote for a candidate that is about to lead.
    pub(super) const fn leader_seen(&mut self, now: Monotonic) {
        (self.last_message, self.has_ended, self.not_before) = (now, false, Monotonic::ZERO);
    }

    /// Notes that the leader has ended or resigned. `turn` is this voter's place among those that are left.
    pub(super) fn leader_ended(&mut self, now: Monotonic, turn: u32) {
        if !self.has_ended {
            self.has_ended = true;
            self.not_before = self.last_message.plus(LEASE).max(now).plus(TURN * turn);
        }
    }

    /// Whether the leader has sent nothing for [`SILENCE_MAX`].
    pub(super) fn is_silent(&self, now: Monotonic) -> bool {
        now.since(self.last_message) >= SILENCE_MAX
    }

    /// Whether this voter, whose log ends with `own`, supports the election of a candidate whose log ends with `theirs`.
    ///
    /// A candidate with a shorter log cannot win. But each attempt would use up a term, in which it votes for itself, and so
    /// keep the voter that can win from getting its vote.
    pub(super) fn supports(&self, now: Monotonic, own: LastEntry, theirs: LastEntry) -> bool {
        let has_all = theirs >= own || planted(Defect::SupportShorterLog);
        has_all && now.since(self.last_message) >= LEASE
    }

    /// The time of this voter's next election, unless the leader sends a message before.
    pub(super) fn due(&self) -> Monotonic {
        let delay =
            if self.has_ended { LEASE } else { SILENCE_MAX + DELAY_MAX.mul_f64(self.random) };
        self.last_message.plus(delay).max(self.not_before)
    }

    /// The end of the pause after the last attempt.
    pub(super) const fn not_before(&self) -> Monotonic {
        self.not_before
    }

    /// Notes that no majority has supported an election of this voter.
    pub(super) fn unsupported(&mut self, now: Monotonic, random: f64) {
        if now.since(self.last_message) < ASK_AGAIN_WITHIN {
            self.not_before = now.plus(ASK_AGAIN);
        } else {
            self.attempted(now, random);
        }
    }

    /// Notes that this voter has held an election.
    pub(super) fn attempted(&mut self, now: Monotonic, random: f64) {
        self.random = random;
        self.not_before = now.plus(RETRY_MIN + DELAY_MAX.mul_f64(random));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::entry_id::{MetadataIndex, Term};

    const fn at(ms: u64) -> Monotonic {
        Monotonic::from_ms(ms)
    }

    #[test]
    fn silent_leader_is_replaced_after_delay() {
        let mut elections = Elections::new(at(0), 0.5);
        elections.leader_seen(at(1_000));
        assert_eq!(elections.due(), at(2_250));
        elections.attempted(at(2_250), 1.0);
        assert_eq!(elections.due(), at(3_050));
        elections.leader_seen(at(3_050));
        assert_eq!(elections.due(), at(4_550), "there is a leader");
    }

    #[test]
    fn ended_leader_is_replaced_in_turns() {
        let ended = |turn| {
            let mut elections = Elections::new(at(0), 0.5);
            elections.leader_seen(at(1_000));
            elections.leader_ended(at(1_020), turn);
            elections
        };
        assert_eq!(ended(0).due(), at(1_300));
        assert_eq!(ended(1).due(), at(1_375));
    }

    #[test]
    fn support_needs_silence_and_a_complete_log() {
        let last =
            |term, index| LastEntry { term: Term::new(term), index: MetadataIndex::new(index) };
        let elections = Elections::new(at(1_000), 0.5);
        let supports = |ms, theirs| elections.supports(at(ms), last(3, 10), theirs);
        assert!(!supports(1_299, last(3, 10)) && supports(1_300, last(3, 10)));
        assert!(supports(1_300, last(3, 11)) && supports(1_300, last(4, 9)));
        assert!(!supports(9_000, last(3, 9)) && !supports(9_000, last(2, 11)));
    }

    #[test]
    fn support_is_asked_for_again_soon_at_first() {
        let mut elections = Elections::new(at(0), 0.0);
        elections.leader_ended(at(10), 0);
        elections.unsupported(at(300), 1.0);
        assert_eq!(elections.due(), at(330));
        elections.unsupported(at(2_000), 1.0);
        assert_eq!(elections.due(), at(2_800));
    }

    #[test]
    fn repeated_report_does_not_hasten_the_next_attempt() {
        let mut elections = Elections::new(at(0), 0.0);
        elections.leader_ended(at(10), 0);
        elections.attempted(at(300), 0.0);
        elections.leader_ended(at(310), 0);
        assert_eq!(elections.due(), at(600));
    }
}
