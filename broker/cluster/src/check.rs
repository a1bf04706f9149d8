//! Decides whether the cluster is healthy, and whether it can spare a broker.
//!
//! Pure: the inputs are an image and what is known about the contact with other brokers. A replica or voter counts only if it
//! could take over now: its broker runs, answers and is not sick, and the replica is in sync.
//!
//! | after the stop | verdict |
//! |---|---|
//! | the metadata may be outdated | problem, whatever it says |
//! | the voters that count are no majority | problem |
//! | too few replicas of a partition count for a leader, or for `min.insync.replicas` | problem |
//! | the same would hold with all replicas and voters healthy | warning: waiting would not help |

use std::collections::BTreeMap;
use std::fmt;

use thalweg_base::config::Disagreement;
use thalweg_protocol::BrokerId;

use crate::controller::is_healthy;
use crate::metadata::image::{Broker, Image, Partition, Replica, Topic};
use crate::metadata::record::OPERATIONS_SINCE;

/// The number of partitions that a message names. It counts the others.
const NAMED_MAX: usize = 3;

/// From this number of brokers on, the controller chooses several voters.
const QUORUM_BROKERS_MIN: usize = 3;

/// Facts that the metadata does not show yet, or cannot show.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Contact {
    /// Whether the controller has just confirmed that the image is current.
    pub(crate) is_current: bool,
    /// Brokers whose registered start does not answer at its addresses.
    pub(crate) silent: Vec<BrokerId>,
    /// Voters whose broker lacks the log in which they vote, because its disk was replaced.
    pub(crate) without_vote: Vec<BrokerId>,
}

/// Something that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The kind, for programs. `docs/operating/checking.md` lists the codes.
    pub code: &'static str,
    pub message: String,
}

/// The result of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckResult {
    /// The reasons why the check fails.
    pub problems: Vec<Finding>,
    /// Consequences of the stop that no waiting would avoid, and flaws that do not fail the check.
    pub warnings: Vec<Finding>,
}

/// The lack that a partition has or would have, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Shortage {
    NoLeader,
    BelowMinimum,
    UnderReplicated,
    /// The partition has fewer replicas than the factor of its topic, or still copies the missing replicas.
    MissingReplicas,
    /// The partition has no other replica.
    SingleReplica,
    /// `min.insync.replicas` asks for all replicas of the partition.
    NoSpareReplica,
}

/// Checks that `stop` may be stopped, or without a broker, that nothing is wrong at all.
pub(crate) fn check(image: &Image, contact: &Contact, stop: Option<BrokerId>) -> CheckResult {
    let check = Check { image, contact, stop };
    let mut result = CheckResult::default();
    if !contact.is_current {
        let message =
            "no controller confirms that the metadata is current, so no leaderships can move";
        result.problems.push(Finding::new("no-controller", message));
    }
    if let Some(unknown) = stop.filter(|broker| image.broker(*broker).is_none()) {
        let message = format!("the cluster has no broker {unknown}");
        result.problems.push(Finding::new("unknown-broker", message));
        return result;
    }
    check.voters(&mut result);
    check.partitions(&mut result);
    if stop.is_none() {
        // Only a warning, because the brokers differ during every rolling change of their files.
        let warning = |found: &Disagreement| Finding::new(Disagreement::CODE, found.message());
        result.warnings.extend(image.settings().disagreements().iter().map(warning));
        check.store(&mut result);
    }
    // Before a stop, the state of other brokers only explains the problems.
    if stop.is_none() || !result.passes() {
        let others = image.brokers().filter(|broker| Some(broker.id) != stop);
        result.problems.extend(others.filter_map(|broker| check.broker(broker)));
    }
    result
}

/// The reason why other brokers take over the duties of a running broker, without its number.
pub fn cause_of_sickness(image: &Image, broker: &Broker) -> Option<Finding> {
    if let Some(sickness) = broker.sickness {
        return Some(Finding::new(sickness.code(), format!("{sickness}; {}", sickness.advice())));
    }
    let message = match broker.troubled.len() {
        0 => return None,
        count if count < broker.directories.len() => "one of its disks is full or hangs",
        _ if image.metadata_version() >= OPERATIONS_SINCE => "its disk is full or hangs",
        // Older metadata shows a quarantine only as trouble in all directories.
        _ => "its disk is full or hangs, or it is in quarantine; the controller's log says which",
    };
    Some(Finding::new("troubled", message))
}

struct Check<'a> {
    image: &'a Image,
    contact: &'a Contact,
    stop: Option<BrokerId>,
}

impl Check<'_> {
    /// The worst problem of a broker.
    fn broker(&self, broker: &Broker) -> Option<Finding> {
        let (code, state) = if broker.fenced {
            ("broker-down", "is down, or has not finished its start".to_owned())
        } else if broker.stopping {
            ("broker-stopping", "is stopping".to_owned())
        } else if let Some(sickness) = cause_of_sickness(self.image, broker) {
            ("broker-sick", format!("is sick: {sickness}"))
        } else if self.contact.silent.contains(&broker.id) {
            ("broker-silent", format!("does not answer at {}", broker.addresses()))
        } else if self.has_offline_replica(broker) {
            ("directory-offline", "has a log directory that is missing or unusable".to_owned())
        } else if self.contact.without_vote.contains(&broker.id) {
            ("voter-rebuilding", "does not vote until it has copied the metadata".to_owned())
        } else {
            return None;
        };
        Some(Finding::new(code, format!("broker {} {state}", broker.id)))
    }

    fn store(&self, result: &mut CheckResult) {
        let tiering = self.image.tiering();
        let topics = tiering.claim().awaiting.len();
        if topics > 0 {
            let message = format!(
                "tiered topics ({topics}) get no leaders until the store is attached: run `thalweg remote attach --take-over`, \
                 or for a drill leave out that option. A backup needs no store if it is restored with --without-tiering"
            );
            result.problems.push(Finding::new("store-awaited", message));
        }
        // Only a warning: producers and consumers go on, and no other broker is needed more because of it.
        result.warnings.extend(tiering.problems().iter().map(|(broker, problem)| {
            Finding::new("store-unusable", format!("broker {broker} cannot upload: {problem}"))
        }));
    }

    /// A lost disk stays registered, but no longer matters once its replicas were copied to another disk.
    fn has_offline_replica(&self, broker: &Broker) -> bool {
        let mut replicas = self.image.partitions().filter_map(|(_, it)| it.replica(broker.id));
        !broker.offline.is_empty() && replicas.any(|it| broker.offline.contains(&it.directory))
    }

    fn remains(&self, broker: BrokerId) -> bool {
        Some(broker) != self.stop && !self.contact.silent.contains(&broker)
    }

    fn voter_counts(&self, voter: BrokerId) -> bool {
        self.remains(voter)
            && !self.contact.without_vote.contains(&voter)
            && self.image.broker(voter).is_some_and(|it| is_well(it) && it.troubled.is_empty())
    }

    fn voters(&self, result: &mut CheckResult) {
        let (image, voters) = (self.image, self.image.voting_brokers());
        let has_majority = match voters.as_slice() {
            [only] if Some(*only) == self.stop => return self.only_voter(*only, result),
            // A single voter has no substitute, so its health is no reason to keep another broker running.
            [only] => self.remains(*only),
            _ => image.voters().is_majority(|voter| self.voter_counts(voter.broker)),
        };
        if !has_majority {
            let counted = voters.iter().filter(|voter| self.voter_counts(**voter)).count();
            let verb = if self.stop.is_some() { "would be" } else { "are" };
            let message = format!(
                "healthy voters {verb} {counted} of {}, which is no majority: no leader could be elected",
                voters.len()
            );
            result.problems.push(Finding::new("no-majority", message));
        }
    }

    fn only_voter(&self, voter: BrokerId, result: &mut CheckResult) {
        let image = self.image;
        let more_follow = match image.chosen_voters() {
            [] => image.brokers().len() >= QUORUM_BROKERS_MIN,
            chosen => chosen != [voter],
        };
        if more_follow {
            let message =
                format!("broker {voter} is the only voter until the others have their votes");
            result.problems.push(Finding::new("no-majority", message));
        } else if image.brokers().len() > 1 {
            let message = format!(
                "broker {voter} is the only voter: no leader can be elected and no topic changed until it is back"
            );
            result.warnings.push(Finding::new("single-voter", message));
        }
    }

    fn replica_counts(&self, partition: &Partition, replica: &Replica) -> bool {
        let broker = replica.broker;
        self.remains(broker)
            && partition.isr.contains(&broker)
            && (partition.leader == broker || !partition.recovering.contains(&broker))
            && is_healthy(self.image, replica)
    }

    fn shortage(&self, topic: &Topic, partition: &Partition) -> Option<Shortage> {
        let minimum = topic.insync_replicas_min().max(1);
        let Some(stop) = self.stop else {
            let factor = topic.factor.map_or(0, |it| usize::from(it.replicas));
            return match partition.isr.len() {
                _ if partition.leader == BrokerId::NONE => Some(Shortage::NoLeader),
                in_sync if in_sync < minimum => Some(Shortage::BelowMinimum),
                _ if partition.is_under_replicated() => Some(Shortage::UnderReplicated),
                in_sync => (in_sync < factor).then_some(Shortage::MissingReplicas),
            };
        };
        partition.replica(stop)?;
        // A replica that a move is still copying is not missing.
        let is_expected = |one: &BrokerId| !partition.is_added(*one) || partition.isr.contains(one);
        let others = partition.brokers().filter(|one| *one != stop).filter(is_expected).count();
        let counted = partition.replicas.iter().filter(|it| self.replica_counts(partition, it));
        match counted.count() {
            counted if counted >= minimum => None,
            _ if others == 0 => Some(Shortage::SingleReplica),
            counted if counted == others => Some(Shortage::NoSpareReplica),
            0 => Some(Shortage::NoLeader),
            _ => Some(Shortage::BelowMinimum),
        }
    }

    fn partitions(&self, result: &mut CheckResult) {
        let mut found: BTreeMap<Shortage, Partitions> = BTreeMap::new();
        for topic in self.image.topics() {
            for partition in &topic.partitions {
                if let Some(shortage) = self.shortage(topic, partition) {
                    found.entry(shortage).or_default().add(topic, partition);
                }
            }
        }
        for (shortage, partitions) in found {
            let (code, text) = shortage.describe(self.stop.is_some());
            let is_lasting = matches!(
                shortage,
                Shortage::MissingReplicas | Shortage::SingleReplica | Shortage::NoSpareReplica
            );
            let findings = if is_lasting { &mut result.warnings } else { &mut result.problems };
            findings.push(Finding::new(code, format!("{text}: {partitions}")));
        }
    }
}

/// Whether the broker runs and takes duties, according to the metadata.
pub(crate) fn is_well(broker: &Broker) -> bool {
    let is_troubled = broker.directories.iter().all(|it| broker.troubled.contains(it));
    !broker.fenced && !broker.stopping && !is_troubled
}

impl Shortage {
    const fn describe(self, is_after_stop: bool) -> (&'static str, &'static str) {
        match (self, is_after_stop) {
            (Self::NoLeader, false) => ("no-leader", "without a leader"),
            (Self::NoLeader, true) => ("no-leader", "no healthy replica could lead"),
            (Self::BelowMinimum, false) => ("below-min-isr", "below min.insync.replicas"),
            (Self::BelowMinimum, true) => (
                "below-min-isr",
                "fewer healthy replicas than min.insync.replicas would be in sync",
            ),
            (Self::UnderReplicated, _) => ("under-replicated", "under-replicated"),
            (Self::MissingReplicas, _) => (
                "missing-replicas",
                "fewer replicas than the replication factor, until enough brokers have joined and copied the partitions",
            ),
            (Self::SingleReplica, _) => {
                ("single-replica", "offline until the broker is back, for lack of another replica")
            }
            (Self::NoSpareReplica, _) => (
                "no-spare-replica",
                "no writes with acks=all until the broker is back, because min.insync.replicas asks for all replicas",
            ),
        }
    }
}

/// A number of partitions, and the names of the first few.
#[derive(Default)]
struct Partitions {
    count: usize,
    names: Vec<String>,
}

impl Partitions {
    fn add(&mut self, topic: &Topic, partition: &Partition) {
        self.count += 1;
        if self.names.len() < NAMED_MAX {
            self.names.push(format!("{}:{}", topic.name, partition.index));
        }
    }
}

impl fmt::Display for Partitions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.names.join(", "))?;
        match self.count - self.names.len() {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}

impl Finding {
    pub fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl CheckResult {
    pub const fn passes(&self) -> bool {
        self.problems.is_empty()
    }
}

#[cfg(test)]
mod tests;
