//! Decides when a voter holds an election, and whether it supports the election of another voter.
//!
//! A candidate first asks for *support*, which is Raft's pre-vote and raises no term. With a
//! majority it *stands*: it asks for votes. Its *turn* is its place among the possible candidates.
//!
//! Pure. The timer of `openraft` knows only silence, and would wait for it also after a leader has
//! resigned or ended. Each attempt has a delay of its own, so that votes are not split repeatedly.
//!
//! | the leader | elections |
//! |---|---|
//! | sends messages | none; a voter that was cut off cannot depose it |
//! | is silent | after [`SILENCE_MAX`] and a random delay |
//! | has resigned, or has ended: its port refuses connections | as soon as [`LEASE`] has passed, one voter after the other |
//!
//! A vote takes two syncs and a round trip, so the delays alone cannot keep two candidates apart.
//! These rules do:
//!
//! | the voter | when another one with an equal log asks for support |
//! |---|---|
//! | waits for its turn | supports it, and holds no election for [`PROMISE`] |
//! | asks for support itself | does the same, unless its turn is the first |
//! | waits for votes | refuses |

use std::time::Duration;

use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};

use crate::metadata::entry_id::{LastEntry, Term};

/// The time after the leader's last message in which a voter supports and elects no other one.
const LEASE: Duration = Duration::from_millis(300);

/// The election timeout for a leader whose process may still run.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(1);

/// The maximum of the random delay after the silence.
const DELAY_MAX: Duration = Duration::from_millis(500);

/// The delay between the voters that have noticed the end of the leader.
const TURN: Duration = Duration::from_millis(75);

/// The time for a supported candidate to sync its own vote and ask for the others.
const PROMISE: Duration = Duration::from_millis(1_500);

/// The time in which the voter with the first turn refuses to give way: enough for both to open
/// their connections, and limited, because it may be the voter whose requests get lost.
const INSISTING_MAX: Duration = Duration::from_millis(1_500);

/// The longest time for an election. It usually ends earlier, with the last answer.
const STANDING_MAX: Duration = Duration::from_secs(10);

/// The least pause after an election without a result. A random delay is added.
const RETRY_MIN: Duration = Duration::from_millis(300);

/// The pause after the first requests for support have failed. The leader's last message may have
/// reached the other voters a little later, and asking again uses up no term.
const ASK_AGAIN: Duration = Duration::from_millis(30);

/// `ASK_AGAIN` applies until the leader has been silent for this long.
const ASK_AGAIN_WITHIN: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct Elections {
    /// The time of the leader's last message.
    last_message: Monotonic,
    has_leader_ended: bool,
    /// The random part of each delay, from 0 to 1.
    random: f64,
    /// The earliest time of the next election.
    not_before: Monotonic,
    attempt: Attempt,
    /// Whether this voter has postponed its election since it last asked for support. It does so
    /// only once, because the candidate may be unable to reach a majority.
    has_given_way: bool,
}

/// The progress of this voter's own election.
#[derive(Clone, Copy, Debug)]
enum Attempt {
    Waiting,
    Asking { since: Monotonic },
    Standing { former_term: Term, unanswered: usize },
}

/// A request to support the election of another voter.
#[derive(Clone, Copy, Debug)]
pub(super) struct SupportRequest {
    /// The end of this voter's log.
    pub(super) own: LastEntry,
    /// The end of the candidate's log.
    pub(super) theirs: LastEntry,
    /// This voter's place among the possible candidates.
    pub(super) turn: u32,
}

impl Elections {
    /// Starts at `now`, as if a leader had just sent a message.
    pub(super) const fn new(now: Monotonic, random: f64) -> Self {
        Self {
            last_message: now,
            has_leader_ended: false,
            random,
            not_before: Monotonic::ZERO,
            attempt: Attempt::Waiting,
            has_given_way: false,
        }
    }

    /// Notes a message of the leader, or a vote for a candidate that is about to lead.
    pub(super) const fn leader_seen(&mut self, now: Monotonic) {
        *self = Self::new(now, self.random);
    }

    pub(super) const fn last_message(&self) -> Monotonic {
        self.last_message
    }

    /// Notes that the leader has ended or resigned. `turn` is this voter's place among those that
    /// are left.
    pub(super) fn leader_ended(&mut self, now: Monotonic, turn: u32) {
        if !self.has_leader_ended {
            self.has_leader_ended = true;
            let in_turn = self.last_message.plus(LEASE).max(now).plus(TURN * turn);
            self.not_before = self.not_before.max(in_turn);
        }
    }

    /// Whether the leader has sent nothing for [`SILENCE_MAX`].
    pub(super) fn is_silent(&self, now: Monotonic) -> bool {
        now.since(self.last_message) >= SILENCE_MAX
    }

    /// Whether the leader has sent a message within [`LEASE`].
    pub(super) fn is_leased(&self, now: Monotonic) -> bool {
        now.since(self.last_message) < LEASE
    }

    /// Decides whether this voter supports the election of another one, and if so, postpones its
    /// own.
    ///
    /// A candidate with a shorter log cannot win. But each attempt would use up a term, in which it
    /// votes for itself, and so keep the voter that can win from getting its vote.
    pub(super) fn support(&mut self, now: Monotonic, request: SupportRequest, random: f64) -> bool {
        let SupportRequest { own, theirs, turn } = request;
        let mut has_all_entries = theirs >= own;
        if planted(Defect::SupportShorterLog) {
            has_all_entries = true;
        }
        let goes_first = match self.attempt {
            Attempt::Waiting => false,
            Attempt::Asking { since } => turn == 0 && now.since(since) < INSISTING_MAX,
            Attempt::Standing { .. } => now < self.not_before,
        };
        if !has_all_entries || self.is_leased(now) || goes_first && theirs == own {
            return false;
        }
        if !std::mem::replace(&mut self.has_given_way, true) {
            // Two voters may have given way to each other. Their turns then keep them further apart
            // than a round trip.
            let delay = PROMISE + DELAY_MAX.mul_f64(f64::from(turn) + random);
            self.attempt = Attempt::Waiting;
            self.not_before = now.plus(delay);
        }
        true
    }

    /// The time of this voter's next election, unless the leader sends a message before.
    pub(super) fn due(&self) -> Monotonic {
        let delay = if self.has_leader_ended {
            LEASE
        } else {
            SILENCE_MAX + DELAY_MAX.mul_f64(self.random)
        };
        self.last_message.plus(delay).max(self.not_before)
    }

    /// The end of the pause after the last attempt.
    pub(super) const fn not_before(&self) -> Monotonic {
        self.not_before
    }

    /// Notes that this voter asks the others for their support.
    pub(super) const fn asked(&mut self, now: Monotonic) {
        self.attempt = Attempt::Asking { since: now };
        self.has_given_way = false;
    }

    /// Notes that no majority has supported an election of this voter.
    pub(super) fn unsupported(&mut self, now: Monotonic, random: f64) {
        if now.since(self.last_message) < ASK_AGAIN_WITHIN {
            self.attempt = Attempt::Waiting;
            self.not_before = now.plus(ASK_AGAIN);
        } else {
            self.attempt_ended(now, random);
        }
    }

    /// Notes that this voter asks `others` voters for their votes, in a term after `former_term`.
    pub(super) fn began_election(
        &mut self,
        now: Monotonic,
        former_term: Term,
        others: usize,
        random: f64,
    ) {
        self.attempt = Attempt::Standing { former_term, unanswered: others };
        self.not_before = now.plus(STANDING_MAX);
        if others == 0 {
            self.attempt_ended(now, random);
        }
    }

    /// Notes that a request for a vote in `term` was answered, or has failed.
    pub(super) fn vote_ended(&mut self, now: Monotonic, term: Term, random: f64) {
        match &mut self.attempt {
            // With slow disks, the late answers of each election would otherwise end the next one.
            Attempt::Standing { former_term, .. } if term <= *former_term => {}
            Attempt::Standing { unanswered: 1, .. } => self.attempt_ended(now, random),
            Attempt::Standing { unanswered, .. } => *unanswered -= 1,
            Attempt::Waiting | Attempt::Asking { .. } => {}
        }
    }

    fn attempt_ended(&mut self, now: Monotonic, random: f64) {
        self.attempt = Attempt::Waiting;
        self.random = random;
        self.not_before = now.plus(RETRY_MIN + DELAY_MAX.mul_f64(random));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::entry_id::MetadataIndex;

    const fn at(ms: u64) -> Monotonic {
        Monotonic::from_ms(ms)
    }

    #[test]
    fn silent_leader_is_replaced_after_delay() {
        let mut elections = Elections::new(at(0), 0.5);
        elections.leader_seen(at(1_000));
        assert_eq!(elections.due(), at(2_250));
        elections.began_election(at(2_250), Term::new(1), 1, 0.0);
        elections.vote_ended(at(2_250), Term::new(2), 1.0);
        assert_eq!(elections.due(), at(3_050));
        elections.leader_seen(at(3_050));
        assert_eq!(elections.due(), at(4_550), "there is a leader");
    }

    #[test]
    fn late_answers_of_an_earlier_term_end_no_election() {
        let mut elections = Elections::new(at(0), 0.0);
        elections.began_election(at(1_000), Term::new(2), 1, 0.0);
        elections.vote_ended(at(1_100), Term::new(2), 0.0);
        assert_eq!(elections.due(), at(1_000).plus(STANDING_MAX));
        elections.vote_ended(at(1_200), Term::new(3), 0.0);
        assert_eq!(elections.due(), at(1_200).plus(RETRY_MIN));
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

    const fn last(term: u64, index: u64) -> LastEntry {
        LastEntry { term: Term::new(term), index: MetadataIndex::new(index) }
    }

    /// The request of a candidate with an equal log.
    const fn request(turn: u32) -> SupportRequest {
        SupportRequest { own: last(3, 10), theirs: last(3, 10), turn }
    }

    #[test]
    fn supporter_gives_way_once() {
        let mut elections = Elections::new(at(0), 0.0);
        assert!(elections.support(at(400), request(1), 0.0));
        elections.leader_ended(at(410), 1);
        assert_eq!(elections.due(), at(2_400));
        assert!(elections.support(at(2_300), request(1), 0.0));
        assert_eq!(elections.due(), at(2_400), "the candidate has had its time");
    }

    #[test]
    fn first_turn_wins_if_requests_cross() {
        let asking = || {
            let mut elections = Elections::new(at(0), 0.0);
            elections.asked(at(1_000));
            elections
        };
        assert!(!asking().support(at(1_150), request(0), 0.0));
        assert!(asking().support(at(2_500), request(0), 0.0), "its own requests get lost");
        let longer = SupportRequest { theirs: last(3, 11), ..request(0) };
        assert!(asking().support(at(1_150), longer, 0.0));
        let mut second = asking();
        assert!(second.support(at(1_150), request(1), 0.0));
        assert_eq!(second.due(), at(3_150));
    }

    #[test]
    fn candidate_waits_for_all_its_votes() {
        let mut elections = Elections::new(at(0), 0.0);
        elections.began_election(at(1_000), Term::new(1), 2, 0.0);
        elections.vote_ended(at(1_010), Term::new(2), 0.0);
        assert_eq!(elections.due(), at(11_000));
        assert!(!elections.support(at(2_000), request(1), 0.0));
        elections.vote_ended(at(2_300), Term::new(2), 0.0);
        assert_eq!(elections.due(), at(2_600));
        assert!(elections.support(at(2_400), request(1), 0.0));
    }

    #[test]
    fn support_needs_silence_and_a_complete_log() {
        let supports = |ms, theirs| {
            let request = SupportRequest { theirs, ..request(0) };
            Elections::new(at(1_000), 0.5).support(at(ms), request, 0.0)
        };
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
        elections.began_election(at(300), Term::new(1), 0, 0.0);
        elections.leader_ended(at(310), 0);
        assert_eq!(elections.due(), at(600));
    }
}
