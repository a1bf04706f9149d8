//! The choice of voters, by the controller and by an operator.

use std::ops::Range;
use std::time::Duration;

use thalweg_runtime::Monotonic;

use super::*;
use crate::controller::VoterSelection;
use crate::controller::voters::REPLACED_AFTER;
use crate::metadata::entry_id::{MetadataIndex, Term};
use crate::metadata::image::RemovedBroker;
use crate::metadata::record::{BrokerRemoved, MetadataRecord, VotersChanged};
use crate::metadata::voters::{VoterId, Voters};

const LOST_AT: Monotonic = Monotonic::new(REPLACED_AFTER);

fn voter(broker: BrokerId) -> VoterId {
    VoterId { broker, number: 7 }
}

impl ControllerCluster {
    fn apply(&mut self, record: impl Into<MetadataRecord>) {
        let index = self.image.index().next();
        self.image = self.image.with_entry(index, Term::FIRST, &[record.into()]).unwrap();
    }

    /// Makes these groups of brokers vote; several while the voters change.
    fn vote(&mut self, groups: &[&[i32]]) {
        let group = |brokers: &&[i32]| ids(brokers).into_iter().map(voter).collect();
        let groups = groups.iter().map(group).collect();
        let named_by = MetadataIndex::new(1);
        let term = Term::FIRST;
        self.apply(VotersChanged {
            voters: Voters { named_by, term, groups, learners: Vec::new() },
        });
    }

    fn choose(&mut self, brokers: &[i32], accept_single: bool) -> Result<(), Refusal> {
        let request = ControllerRequest::ChooseVoters { brokers: ids(brokers), accept_single };
        self.submit(&request).map(drop)
    }

    /// The next voters, if all current ones have their votes.
    fn next(&self) -> Option<Vec<BrokerId>> {
        let mut choice = VoterSelection::default();
        choice.done(&self.image, &self.image.voting_brokers());
        choice.choose(&self.image, Monotonic::ZERO)
    }
}

const fn at_second(second: u64) -> Monotonic {
    Monotonic::new(Duration::from_secs(second))
}

/// Shows this cluster to the choice once a minute.
fn pass(choice: &mut VoterSelection, cluster: &ControllerCluster, seconds: Range<u64>) {
    for second in seconds.step_by(60) {
        choice.choose(&cluster.image, at_second(second));
    }
}

/// Parses a row such as `1* 2b 3*-`: three brokers of which 1, the controller, and 3 vote; 2 is in
/// rack b, and 3 is fenced. `!` means that it has been fenced for long, `x` that it was removed.
fn parse(row: &str) -> (ControllerCluster, VoterSelection) {
    let words: Vec<&str> = row.split(' ').collect();
    let racks = words.iter().map(|word| {
        let rack = word.find(|char| matches!(char, 'a'..='c'));
        rack.map(|at| &word[at..=at])
    });
    let mut cluster = ControllerCluster::in_racks(&racks.collect::<Vec<_>>());
    let with = |sign: char| -> Vec<i32> {
        (1..).zip(&words).filter(|(_, word)| word.contains(sign)).map(|(id, _)| id).collect()
    };
    let voters = with('*');
    if voters.len() > 1 {
        cluster.vote(&[&voters]);
    }
    for broker in with('!') {
        cluster.fence(broker);
    }
    let mut choice = VoterSelection::default();
    choice.done(&cluster.image, &cluster.image.voting_brokers());
    pass(&mut choice, &cluster, 0..REPLACED_AFTER.as_secs());
    for broker in with('-') {
        cluster.fence(broker);
    }
    for broker in with('x') {
        let id = id(broker);
        let epoch = cluster.epoch(broker);
        let removed = RemovedBroker { id, epoch, directories: Vec::new(), was_drained: false };
        cluster.apply(BrokerRemoved { removed });
    }
    (cluster, choice)
}

#[test]
fn next_voters() {
    let table: [(&str, &str, &[i32]); 33] = [
        ("one broker", "1*", &[]),
        ("two brokers", "1* 2", &[]),
        ("a third one that is not live yet", "1* 2 3-", &[]),
        ("three live brokers", "1* 2 3", &[1, 2, 3]),
        ("three of four live", "1* 2- 3 4", &[1, 3, 4]),
        ("a settled quorum", "1* 2* 3* 4 5 6", &[]),
        ("one rack for each", "1a* 2a 3a 4b 5c", &[1, 4, 5]),
        ("more voters than racks", "1a* 2a 3b 4b 5b", &[1, 2, 3]),
        ("racks that join later", "1a* 2a* 3a* 4b 5c", &[1, 4, 5]),
        ("a third rack that joins later", "1a* 2a* 3b* 4c", &[1, 3, 4]),
        ("a third rack that is not live", "1a* 2a* 3b* 4c-", &[]),
        ("no rack would be added", "1a* 2a* 3b* 4b 5a", &[]),
        ("the only voter of a rack restarts", "1a* 2a 3b* 4c*-", &[]),
        ("a voter restarts beside a broker of its rack", "1a* 2b* 3c*- 4c", &[]),
        ("seven live brokers", "1* 2* 3* 4 5 6 7", &[1, 2, 3, 4, 5]),
        ("five voters in three racks", "1a* 2a* 3a* 4a 5b 6b 7c", &[1, 2, 5, 6, 7]),
        ("six of seven live", "1* 2* 3* 4 5 6 7-", &[]),
        ("five voters stay when brokers stop", "1* 2* 3* 4* 5* 6- 7-", &[]),
        ("a voter that restarts", "1* 2* 3*- 4", &[]),
        ("a lost voter, and one to take its place", "1* 2* 3*! 4", &[1, 2, 4]),
        ("a lost voter, but no other broker", "1* 2* 3*!", &[]),
        ("a lost voter, but no other live one", "1* 2* 3*! 4-", &[]),
        ("a lost voter while another one restarts", "1* 2* 3* 4*- 5*! 6", &[1, 2, 3, 4, 6]),
        ("two lost voters and one to take a place", "1* 2* 3* 4*! 5*! 6", &[1, 2, 3, 4, 6]),
        ("the successor is in an unused rack", "1a* 2b* 3c*! 4a 5b 6c", &[1, 2, 6]),
        ("a majority is lost", "1* 2*! 3*!", &[]),
        ("a removed voter", "1* 2* 3*x 4", &[1, 2, 4]),
        ("a removed voter without a successor", "1* 2* 3*x", &[1]),
        ("a removed voter whose successor is not live", "1* 2* 3*x 4-", &[1]),
        ("one of five removed, six left", "1* 2* 3* 4* 5*x 6 7", &[1, 2, 3, 4, 6]),
        ("one of five removed, four left", "1* 2* 3* 4* 5*x", &[1, 2, 3]),
        ("the fenced one goes first", "1* 2*- 3* 4* 5*x", &[1, 3, 4]),
        ("a removed broker that did not vote", "1* 2* 3* 4x", &[]),
    ];
    for (what, row, expected) in table {
        let (cluster, mut choice) = parse(row);
        let found = choice.choose(&cluster.image, LOST_AT);
        assert_eq!(found.unwrap_or_default(), ids(expected), "{what}: {row}");
    }
}

#[test]
fn fenced_time_starts_anew_with_each_outage() {
    let (mut cluster, mut choice) = parse("1* 2* 3* 4");
    let limit = REPLACED_AFTER.as_secs();
    let first = 1_000;
    let second = 1_000 + limit;
    cluster.fence(3);
    pass(&mut choice, &cluster, first..second);
    assert_eq!(choice.choose(&cluster.image, at_second(second - 1)), None);
    cluster.unfence(3, &[]);
    assert_eq!(choice.choose(&cluster.image, at_second(second)), None);
    cluster.fence(3);
    pass(&mut choice, &cluster, second..second + limit);
    let replaced = Some(ids(&[1, 2, 4]));
    assert_eq!(choice.choose(&cluster.image, at_second(second + limit)), replaced);
    assert_eq!(choice.choose(&cluster.image, at_second(second + limit + 1)), replaced, "not done");
    // Another broker was the controller, or this one was suspended.
    assert_eq!(choice.choose(&cluster.image, at_second(second + 2 * limit)), None);
}

/// It may have come back without its disk, and so without its vote.
#[test]
fn voters_are_due_again_after_each_start() {
    let (mut cluster, mut choice) = parse("1* 2* 3* 4");
    for broker in [2, 4] {
        cluster.register(registration(broker));
    }
    assert_eq!(choice.choose(&cluster.image, LOST_AT), None, "it is still fenced");
    cluster.unfence(4, &[]);
    assert_eq!(choice.choose(&cluster.image, LOST_AT), None, "it does not vote");
    cluster.unfence(2, &[]);
    let voters = ids(&[1, 2, 3]);
    assert_eq!(choice.choose(&cluster.image, LOST_AT), Some(voters.clone()));
    choice.done(&cluster.image, &voters);
    assert_eq!(choice.choose(&cluster.image, LOST_AT), None);
}

/// A controller that fails in between leaves both groups in place.
#[test]
fn interrupted_change_is_completed() {
    let mut cluster = ControllerCluster::of(4);
    cluster.vote(&[&[1], &[1, 2, 3]]);
    assert_eq!(cluster.next(), Some(ids(&[1, 2, 3])));
    cluster.vote(&[&[1, 2, 3]]);
    assert_eq!(cluster.next(), None);
}

#[test]
fn operators_choice_of_voters() {
    let (mut cluster, _) = parse("1* 2* 3* 4 5 6-");
    let refused: [(&[i32], &str); 5] = [
        (&[1, 2], "2 voters tolerate no more failures than 1"),
        (&[1, 2, 3, 4, 4], "4 voters tolerate no more failures than 3"),
        (&[1, 2, 9], "broker 9 is not registered"),
        (&[1, 2, 6], "broker 6 is fenced"),
        (&[2], "broker 2 as the only voter"),
    ];
    for (brokers, text) in refused {
        let refusal = cluster.choose(brokers, false).unwrap_err().to_string();
        assert!(refusal.contains(text), "{refusal}");
        assert_eq!((cluster.image.chosen_voters(), cluster.next()), (&[][..], None));
    }
    cluster.choose(&[5, 4, 1], false).unwrap();
    assert_eq!(cluster.next(), Some(ids(&[1, 4, 5])));
    cluster.fence(5);
    assert_eq!(cluster.next(), None, "only live brokers become voters");
    cluster.choose(&[2], true).unwrap();
    assert_eq!(cluster.next(), Some(ids(&[2])));
    cluster.choose(&[], false).unwrap();
    assert_eq!(cluster.next(), None);
}

#[test]
fn sole_broker_may_be_chosen() {
    let mut cluster = ControllerCluster::of(1);
    cluster.choose(&[1], false).unwrap();
    assert_eq!((cluster.image.chosen_voters(), cluster.next()), (&ids(&[1])[..], None));
}
