//! Chooses the voters: the brokers of which a majority stores each change of the metadata.
//!
//! Pure: the inputs are images and the time, the output is the next set of voters. Raft carries it
//! out.
//!
//! | cluster | voters |
//! |---|---|
//! | one or two brokers | the controller alone: with two voters, the failure of either would stop the cluster |
//! | at least three live brokers | three |
//! | at least seven live brokers | five |
//! | an operator has chosen voters | these |
//!
//! A voter stays until its broker is removed, or a live broker can take its place and either the
//! voter has been fenced for [`REPLACED_AFTER`] or the other broker spreads the voters better over
//! racks. A draining broker gives up its vote as soon as the remaining brokers can do without it. A
//! voter may restart without its disk and then needs a new Raft log, so the same set is returned
//! again after each restart of a voter.
//!
//! Invariants: only live brokers become voters; more than half of a new set is live.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{BrokerEpoch, BrokerId};
use thalweg_runtime::Monotonic;

use super::Refusal;
use crate::metadata::image::{Broker, Image};
use crate::metadata::record::{MetadataRecord, VotersChosen};

/// The time after which a fenced voter is replaced. A restart or an upgrade is shorter. Until then,
/// a cluster with three voters does not survive another failure.
pub(super) const REPLACED_AFTER: Duration = Duration::from_mins(5);

/// More voters tolerate more failures, but each change of the metadata waits for more of them.
const VOTERS_MAX: usize = 5;

/// A longer gap between two images resets `fenced_since`: this broker was suspended, or not the
/// controller.
const OBSERVED_WITHIN: Duration = Duration::from_mins(2);

/// The choice of voters, as the controller remembers it.
#[derive(Debug, Default)]
pub struct VoterSelection {
    fenced_since: BTreeMap<BrokerId, Monotonic>,
    /// The time of the last image.
    observed: Monotonic,
    /// The broker epoch in which each voter's Raft log was last known to exist.
    voting: BTreeMap<BrokerId, BrokerEpoch>,
}

/// How well a broker suits as a voter, the best first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Suitability {
    Controller,
    Good,
    /// It does not vote yet, and has a troubled directory.
    Troubled,
    /// It votes, but has been fenced for so long that it is to be replaced.
    Lost,
    Draining,
}

impl VoterSelection {
    /// The brokers to make voters, in ascending order, or `None` if nothing is to be done. Call
    /// this with each new image and at least once a minute. It returns the same set until that is
    /// [done](Self::done), also after an interrupted change.
    pub fn choose(&mut self, image: &Image, now: Monotonic) -> Option<Vec<BrokerId>> {
        self.observe(image, now);
        let current = current_voters(image);
        let wanted = match image.chosen_voters() {
            [] => self.best(image, &current, now),
            chosen => chosen.to_vec(),
        };
        let have_raft_logs = !image.voters().is_quorum()
            || live_starts(image, &current).all(|(id, epoch)| self.voting.get(&id) == Some(&epoch));
        // Two groups mean that a change of the voters is under way.
        let is_settled = wanted == current && image.voters().groups.len() < 2 && have_raft_logs;
        let count = |is_good: &dyn Fn(&Broker) -> bool| {
            wanted.iter().filter(|one| image.broker(**one).is_some_and(|it| is_good(it))).count()
        };
        let may_vote =
            count(&|broker| current.contains(&broker.id) || is_available(broker)) == wanted.len();
        let has_majority = 2 * count(&|it| !it.fenced) > wanted.len();
        (!is_settled && may_vote && has_majority).then_some(wanted)
    }

    /// Records that these brokers vote, as of the image with which they were chosen.
    pub fn done(&mut self, image: &Image, voters: &[BrokerId]) {
        self.voting = live_starts(image, voters).collect();
    }

    fn observe(&mut self, image: &Image, now: Monotonic) {
        if now.since(self.observed) > OBSERVED_WITHIN {
            self.fenced_since.clear();
        }
        self.observed = now;
        let is_fenced = |broker: BrokerId| image.broker(broker).is_some_and(|it| it.fenced);
        self.fenced_since.retain(|broker, _| is_fenced(*broker));
        for broker in image.brokers().filter(|it| it.fenced) {
            self.fenced_since.entry(broker.id).or_insert(now);
        }
    }

    /// Chooses one broker after the other: the controller first, the voters to replace last. In
    /// between, the rack with the fewest voters goes first, and within equal racks a broker that
    /// votes already.
    fn best(&self, image: &Image, current: &[BrokerId], now: Monotonic) -> Vec<BrokerId> {
        let is_voter = |broker: &Broker| current.contains(&broker.id);
        let is_lost = |broker: &Broker| {
            let since = self.fenced_since.get(&broker.id);
            since.is_some_and(|since| now.since(*since) >= REPLACED_AFTER)
        };
        let may_join = |broker: &Broker| is_available(broker) && !image.is_draining(broker.id);
        let live = image.brokers().filter(|it| may_join(it)).count();
        let mut open: Vec<&Arc<Broker>> =
            image.brokers().filter(|broker| is_voter(broker) || may_join(broker)).collect();
        let count_max = VOTERS_MAX.min(open.len()).min(image.staying_brokers().count());
        let count = voter_count(live).max(current.len()).min(count_max);
        let mut chosen: Vec<&Arc<Broker>> = Vec::new();
        while chosen.len() < odd(count) {
            let cost = |(_, one): &(usize, &&Arc<Broker>)| {
                let rank = match (is_voter(one), is_lost(one)) {
                    _ if image.is_draining(one.id) => Suitability::Draining,
                    _ if one.id == image.controller() => Suitability::Controller,
                    (true, false) => Suitability::Good,
                    (false, _) if one.troubled.is_empty() => Suitability::Good,
                    (false, _) => Suitability::Troubled,
                    (true, true) => Suitability::Lost,
                };
                let same_rack =
                    chosen.iter().filter(|other| other.rack.is_some() && other.rack == one.rack);
                (rank, same_rack.count(), !is_voter(one), one.fenced, one.id)
            };
            let Some((place, _)) = open.iter().enumerate().min_by_key(cost) else { break };
            chosen.push(open.swap_remove(place));
        }
        let mut brokers: Vec<BrokerId> = chosen.iter().map(|it| it.id).collect();
        brokers.sort_unstable();
        brokers
    }
}

/// The current broker epochs of those voters that are not fenced.
fn live_starts(
    image: &Image,
    voters: &[BrokerId],
) -> impl Iterator<Item = (BrokerId, BrokerEpoch)> {
    let known = voters.iter().filter_map(|one| image.broker(*one));
    known.filter(|it| !it.fenced).map(|broker| (broker.id, broker.epoch))
}

/// The brokers that vote once a change that has begun is complete.
fn current_voters(image: &Image) -> Vec<BrokerId> {
    let Some(group) = image.voters().groups.last() else { return vec![image.controller()] };
    let mut brokers: Vec<BrokerId> = group.iter().map(|voter| voter.broker).collect();
    brokers.sort_unstable();
    brokers
}

/// Whether the broker can become a voter.
const fn is_available(broker: &Broker) -> bool {
    !broker.fenced && !broker.stopping
}

/// The number of voters in a cluster with this many live brokers.
const fn voter_count(live: usize) -> usize {
    match live {
        0..3 => 1,
        3..7 => 3,
        _ => VOTERS_MAX,
    }
}

/// The largest odd number up to `count`, and at least 1. One more voter would not tolerate more
/// failures.
const fn odd(count: usize) -> usize {
    count.saturating_sub(1) | 1
}

/// Records the voters that an operator wants. An empty list leaves the choice to the controller.
pub(crate) fn choose_voters(
    image: &Image,
    brokers: &[BrokerId],
    accept_single: bool,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let mut brokers = brokers.to_vec();
    brokers.sort_unstable();
    brokers.dedup();
    if brokers == image.chosen_voters() {
        return Ok(Vec::new());
    }
    check_choice(image, &brokers, accept_single)?;
    Ok(vec![VotersChosen { brokers }.into()])
}

fn check_choice(image: &Image, brokers: &[BrokerId], accept_single: bool) -> Result<(), Refusal> {
    let refuse = |reason: String| Err(Refusal::Voters { reason });
    for broker in brokers {
        match image.broker(*broker) {
            None => return Err(Refusal::UnknownBroker { broker: *broker }),
            Some(known) if known.fenced => {
                return refuse(format!("broker {broker} is fenced: start it first"));
            }
            Some(_) if image.is_draining(*broker) => {
                return refuse(format!("broker {broker} is draining: choose another broker"));
            }
            Some(_) => {}
        }
    }
    match brokers {
        [] => Ok(()),
        [broker] if image.brokers().len() > 1 && !accept_single => refuse(format!(
            "with broker {broker} as the only voter, no leader can be elected and no topic changed while it is down: \
             choose three, or confirm that one is enough"
        )),
        _ if brokers.len().is_multiple_of(2) => refuse(format!(
            "{} voters tolerate no more failures than {}: choose an odd number",
            brokers.len(),
            brokers.len() - 1
        )),
        _ => Ok(()),
    }
}
