//! Lists the problems of the cluster, or with `stop`, the problems that the stop of that broker
//! would cause.
//!
//! Pure: the inputs are an image and the answers of the brokers. Each word for a state has its own
//! subject:
//!
//! - A directory is *troubled* if it is full or hangs, or if its broker is in quarantine.
//! - A broker is *sick* if it is in quarantine or has a troubled directory.
//! - A replica is *healthy* if its broker is neither fenced nor stopping, and its directory is
//!   neither offline nor troubled.
//!
//! A replica or voter *counts* if it could take over now. Its broker must run, answer, and not be
//! the broker to stop. A replica must also be healthy and in sync; a voter needs its Raft log, and
//! before a stop a broker that is not sick.
//!
//! | after the stop | verdict |
//! |---|---|
//! | the metadata may be outdated | problem, whatever it says |
//! | the voters that count are no majority | problem |
//! | too few replicas of a partition count for a leader, or for `min.insync.replicas` | problem |
//! | the replicas that count all wait for a repair, which the stopped replica could give | problem |
//! | there would be too few even if all other replicas and voters counted | warning: waiting would not help |
//!
//! All other problems are no reason to keep a broker running.

mod limits;
mod namesakes;
mod partitions;
mod racks;

use std::collections::BTreeMap;
use std::fmt;

use thalweg_problems::{Problem, ProblemKind};
use thalweg_protocol::{BrokerId, PartitionIndex, TopicPartition};

use self::partitions::Partitions;
use crate::controller::is_healthy;
use crate::metadata::image::{Broker, Image, Partition, Replica, Topic};
use crate::own_problem::OwnProblem;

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
    /// The problems that each broker has reported about itself.
    pub(crate) problems: BTreeMap<BrokerId, Vec<OwnProblem>>,
}

/// Whether the user may see the topic with this name.
pub(crate) type Shows<'a> = &'a (dyn Fn(&str) -> bool + Sync);

/// The cause of a broker's sickness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SicknessCause {
    /// The kind, for programs.
    pub code: &'static str,
    pub message: String,
}

/// The result of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CheckResult {
    /// The reasons why the check fails.
    pub problems: Vec<Problem>,
    /// Consequences of the stop that no waiting would avoid, and problems that do not fail the
    /// check.
    pub warnings: Vec<Problem>,
    /// The number of mirrors. Their copiers report in a group, which only a client reads.
    pub mirrors: usize,
}

/// The lack that a partition has or would have, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Shortage {
    NoLeader,
    /// The partition gets no leader until the store is attached.
    AwaitsStore,
    BelowMinimum,
    /// Only the replica to stop may have the records that are damaged on the others.
    LastIntactCopy,
    UnderReplicated,
    /// The partition has fewer replicas than the factor of its topic, or still copies the missing
    /// replicas.
    MissingReplicas,
    /// The partition has no other replica.
    SingleReplica,
    /// `min.insync.replicas` asks for all replicas of the partition.
    NoSpareReplica,
}

/// Checks that `stop` may be stopped, or without a broker, that nothing is wrong at all.
pub(crate) fn check(
    image: &Image,
    contact: &Contact,
    stop: Option<BrokerId>,
    shows: Shows<'_>,
) -> CheckResult {
    let check = Check { image, contact, stop, shows };
    let mirrors = image.live_topics().filter(|topic| topic.is_mirror()).count();
    let mut result = CheckResult { mirrors, ..CheckResult::default() };
    if !contact.is_current {
        let message = "no controller confirms that the metadata is current, so no leaderships can \
                       move; retention and compaction wait, so disks may fill";
        result.add(Problem::new(ProblemKind::NoController, message));
    }
    if let Some(unknown) = stop.filter(|broker| image.broker(*broker).is_none()) {
        let message = format!("the cluster has no broker {unknown}");
        result.add(Problem::new(ProblemKind::UnknownBroker, message));
        return result;
    }
    check.voters(&mut result);
    check.partitions(&mut result);
    if stop.is_none() {
        // Only a warning, because the brokers differ during every rolling change of their files.
        for message in image.settings().warnings_of_defaults() {
            result.add(Problem::new(ProblemKind::DefaultsDiffer, message));
        }
        check.store(&mut result);
    }
    // Before a stop, the state of other brokers only explains the problems.
    if stop.is_none() || !result.passes() {
        let others = image.brokers().filter(|broker| Some(broker.id) != stop);
        result.problems.extend(others.filter_map(|broker| check.broker(broker)));
    }
    if stop.is_none() {
        check.own_problems(&mut result);
        check.single_replicas(&mut result);
        result.warnings.extend(racks::warnings(image, shows));
        result.warnings.extend(namesakes::warnings(image, shows));
        result.problems.extend(limits::stopped_topics(image, shows));
        check.name_stopped_producers(&mut result);
        result.warnings.extend(limits::broken_rules(image, shows));
    }
    result
}

/// The reason why a broker is sick; `None` if it is not. The message does not name the broker.
pub fn cause_of_sickness(broker: &Broker) -> Option<SicknessCause> {
    if let Some(sickness) = broker.sickness {
        return Some(SicknessCause::new(
            sickness.code(),
            format!("{sickness}; {}", sickness.advice()),
        ));
    }
    let message = match broker.troubled.len() {
        0 => return None,
        count if count < broker.directories.len() => "one of its disks is full or hangs",
        _ => "its disk is full or hangs",
    };
    Some(SicknessCause::new("troubled", message))
}

struct Check<'a> {
    image: &'a Image,
    contact: &'a Contact,
    stop: Option<BrokerId>,
    shows: Shows<'a>,
}

impl Check<'_> {
    /// The worst problem of a broker, as far as the metadata and the contact show it.
    fn broker(&self, broker: &Broker) -> Option<Problem> {
        let (kind, state) = if broker.fenced {
            (ProblemKind::BrokerDown, "is down, or has not finished its start".to_owned())
        } else if broker.stopping {
            (ProblemKind::BrokerStopping, "is stopping".to_owned())
        } else if let Some(sickness) = cause_of_sickness(broker) {
            (ProblemKind::BrokerSick, format!("is sick: {sickness}"))
        } else if self.contact.silent.contains(&broker.id) {
            (ProblemKind::BrokerSilent, format!("does not answer at {}", broker.addresses()))
        } else if self.has_offline_replica(broker) {
            let state = "has a log directory that is missing or unusable";
            (ProblemKind::DirectoryOffline, state.to_owned())
        } else if self.contact.without_vote.contains(&broker.id) {
            let state = "does not vote until it has copied the metadata";
            (ProblemKind::VoterRebuilding, state.to_owned())
        } else {
            return None;
        };
        Some(Problem::new(kind, format!("broker {} {state}", broker.id)).of_broker(broker.id))
    }

    /// Adds the problems that the brokers have reported about themselves.
    fn own_problems(&self, result: &mut CheckResult) {
        for (broker, problems) in &self.contact.problems {
            let is_about = |problem: &Problem| problem.broker == Some(*broker);
            let is_entry = |own: &&OwnProblem| {
                !own.is(ProblemKind::NotReady) && !own.is(ProblemKind::TopicStopped)
            };
            for own in problems.iter().filter(is_entry) {
                result.add(self.own_problem(*broker, own));
            }
            // A broker with a problem is often not ready, too, which would say nothing new.
            if !result.problems.iter().any(is_about)
                && let Some(own) = problems.iter().find(|own| own.is(ProblemKind::NotReady))
            {
                result.add(self.own_problem(*broker, own));
            }
        }
    }

    /// Adds a refused producer to the entry of each stop, so that a stop has only one entry.
    fn name_stopped_producers(&self, result: &mut CheckResult) {
        for stop in result.problems.iter_mut().filter(|it| it.is(ProblemKind::TopicStopped)) {
            let is_shown = |partition: &TopicPartition| {
                let topic = self.image.topic(partition.topic);
                topic.is_some_and(|topic| stop.topics.iter().any(|it| it == topic.name.as_str()))
            };
            let is_of_stop = |own: &&OwnProblem| {
                own.is(ProblemKind::TopicStopped) && own.partitions.iter().any(is_shown)
            };
            if let Some(own) = self.contact.problems.values().flatten().find(is_of_stop) {
                stop.message = format!("{}; {}", stop.message, own.detail);
            }
        }
    }

    /// Converts a broker's report, without the names of the topics that the user may not see.
    fn own_problem(&self, broker: BrokerId, own: &OwnProblem) -> Problem {
        let mut partitions = Partitions::default();
        for topic_partition in &own.partitions {
            if let Some(topic) = self.image.topic(topic_partition.topic) {
                self.add(&mut partitions, topic, topic_partition.partition);
            }
        }
        partitions.add_unnamed(own.unlisted);
        let is_hidden =
            |topic: &Topic| !topic.internal && !(self.shows)(topic.public_name().as_str());
        let mut named =
            self.image.topics().filter(|topic| own.detail.contains(topic.name.as_str()));
        // A refused request may name a topic that does not exist, so only a right on all will do.
        let may_name_any = own.is(ProblemKind::RequestsRefused) && !(self.shows)("*");
        let is_withheld = may_name_any || named.any(|topic| is_hidden(topic));
        let detail = if is_withheld { "" } else { own.detail.as_str() };
        let message = match (partitions.is_empty(), detail) {
            (true, "") => own.summary.clone(),
            (true, _) => format!("{}: {detail}", own.summary),
            (false, "") => format!("{}: {partitions}", own.summary),
            (false, _) => format!("{}: {partitions}; {detail}", own.summary),
        };
        let problem = Problem {
            code: own.code.clone(),
            is_warning: own.is_warning,
            broker: None,
            message,
            remedy: partitions.with_purge(&own.remedy),
            topics: partitions.into_topics(),
        };
        problem.of_broker(broker)
    }

    fn add(&self, partitions: &mut Partitions, topic: &Topic, index: PartitionIndex) {
        let name = topic.public_name().as_str();
        if !(self.shows)(name) {
            partitions.add_unnamed(1);
        } else if topic.is_trashed() {
            partitions.add_trashed(name, index);
        } else {
            partitions.add(name, index);
        }
    }

    fn store(&self, result: &mut CheckResult) {
        let tiering = self.image.tiering();
        let topics = tiering.claim().awaiting.len();
        if topics > 0 {
            let message = format!(
                "tiered topics ({topics}) get no leaders until the store is attached: run `thalweg remote attach --take-over`, \
                 or for a drill leave out that option. A backup needs no store if it is restored with --without-tiering"
            );
            result.add(Problem::new(ProblemKind::StoreAwaited, message));
        }
        // Only a warning, because producers and consumers go on.
        for (broker, cause) in tiering.problems() {
            let tiered = self.image.live_topics().filter(|topic| topic.is_tiered());
            let names = tiered.map(|it| it.name.to_string()).filter(|name| (self.shows)(name));
            let message = format!("broker {broker} cannot upload: {cause}");
            let problem = Problem::new(ProblemKind::StoreUnusable, message);
            result.add(problem.of_broker(*broker).with_topics(names));
        }
    }

    /// Warns of partitions without a second replica, if another broker could hold one.
    fn single_replicas(&self, result: &mut CheckResult) {
        let brokers = self.image.brokers().len();
        let mut single = Partitions::default();
        for (topic, partition) in self.image.partitions() {
            let may_grow = topic.internal || topic.factor.is_some_and(|it| it.replicas > 1);
            if brokers > 1 && partition.settled_count() == 1 && !may_grow && !topic.is_trashed() {
                self.add(&mut single, topic, partition.index);
            }
        }
        if single.is_empty() {
            return;
        }
        let message = format!("a single replica, which would be lost with its disk: {single}");
        let topics = single.into_topics();
        let topic = if let [only] = topics.as_slice() { only.as_str() } else { "TOPIC" };
        let factor = brokers.min(QUORUM_BROKERS_MIN);
        let remedy =
            format!("`thalweg topic alter {topic} --replication-factor {factor}` adds copies");
        let problem = Problem::new(ProblemKind::SingleReplica, message);
        result.add(problem.with_remedy(remedy).with_topics(topics));
    }

    /// A lost disk stays registered, but no longer matters once its replicas were copied to another
    /// disk.
    fn has_offline_replica(&self, broker: &Broker) -> bool {
        let mut replicas = self.image.partitions().filter_map(|(_, it)| it.replica(broker.id));
        !broker.offline.is_empty()
            && replicas.any(|replica| broker.offline.contains(&replica.directory))
    }

    fn stays_reachable(&self, broker: BrokerId) -> bool {
        Some(broker) != self.stop && !self.contact.silent.contains(&broker)
    }

    fn voter_counts(&self, voter: BrokerId) -> bool {
        // Voters with full disks still vote, as a working controller proves. No stop relies on it.
        let may_be_sick = self.stop.is_none() && self.contact.is_current;
        self.stays_reachable(voter)
            && !self.contact.without_vote.contains(&voter)
            && self.image.broker(voter).is_some_and(|broker| {
                !broker.fenced && !broker.stopping && (may_be_sick || broker.troubled.is_empty())
            })
    }

    fn voters(&self, result: &mut CheckResult) {
        let image = self.image;
        let voters = self.image.voting_brokers();
        let has_majority = match voters.as_slice() {
            [only] if Some(*only) == self.stop => return self.only_voter(*only, result),
            // A single voter has no substitute, so its health is no reason to keep another broker
            // running.
            [only] => self.stays_reachable(*only),
            _ => image.voters().is_majority(|voter| self.voter_counts(voter.broker)),
        };
        if !has_majority {
            let counted = voters.iter().filter(|voter| self.voter_counts(**voter)).count();
            let verb = if self.stop.is_some() { "would be" } else { "are" };
            let message = format!(
                "healthy voters {verb} {counted} of {}, which is no majority: no leader could be elected",
                voters.len()
            );
            result.add(Problem::new(ProblemKind::NoMajority, message));
        }
    }

    /// Judges the stop of the only voter: a problem if waiting brings more voters, else a warning.
    fn only_voter(&self, voter: BrokerId, result: &mut CheckResult) {
        let image = self.image;
        let expects_more_voters = match image.chosen_voters() {
            [] => image.brokers().len() >= QUORUM_BROKERS_MIN,
            chosen => chosen != [voter],
        };
        if expects_more_voters {
            let message =
                format!("broker {voter} is the only voter until the others have their votes");
            result.add(Problem::new(ProblemKind::NoMajority, message));
        } else if image.brokers().len() > 1 {
            let message = format!(
                "broker {voter} is the only voter: no leader can be elected and no topic changed until it is back"
            );
            result.add(Problem::new(ProblemKind::SingleVoter, message));
        }
    }

    fn replica_counts(&self, partition: &Partition, replica: &Replica) -> bool {
        let broker = replica.broker;
        self.stays_reachable(broker)
            && partition.isr.contains(&broker)
            && (partition.leader == broker || !partition.recovering.contains(&broker))
            && is_healthy(self.image, replica)
    }

    /// The worst shortage that the partition would have without its replica on broker `stop`.
    fn shortage_after_stop(
        &self,
        topic: &Topic,
        partition: &Partition,
        stop: BrokerId,
    ) -> Option<Shortage> {
        let minimum = topic.insync_replicas_min().max(1);
        let stopped = partition.replica(stop)?;
        // A replica that a move is still copying is not missing.
        let is_expected = |one: &BrokerId| !partition.is_added(*one) || partition.isr.contains(one);
        let others = partition.brokers().filter(|one| *one != stop).filter(is_expected).count();
        let counting_replicas =
            || partition.replicas.iter().filter(|replica| self.replica_counts(partition, replica));
        let topic_partition = TopicPartition::new(topic.id, partition.index);
        let may_repair = partition.isr.contains(&stop) && is_healthy(self.image, stopped);
        let is_last_intact = may_repair
            && counting_replicas()
                .all(|replica| self.awaits_repair(replica.broker, topic_partition));
        let remaining = counting_replicas().count();
        if remaining > 0 && is_last_intact {
            return Some(Shortage::LastIntactCopy);
        }
        if remaining >= minimum {
            return None;
        }
        // Only replicas in sync count, so `remaining` is at most `others`.
        let would_waiting_help = remaining < others;
        Some(match (would_waiting_help, remaining) {
            (true, 0) => Shortage::NoLeader,
            (true, _) => Shortage::BelowMinimum,
            (false, 0) => Shortage::SingleReplica,
            (false, _) => Shortage::NoSpareReplica,
        })
    }

    /// Records that are lost on all replicas await no repair, so they keep no broker running.
    fn awaits_repair(&self, broker: BrokerId, topic_partition: TopicPartition) -> bool {
        let mut problems = self.contact.problems.get(&broker).into_iter().flatten();
        problems.any(|own| own.is(ProblemKind::ReplicasDamaged) && own.may_affect(topic_partition))
    }

    fn partitions(&self, result: &mut CheckResult) {
        let mut found: BTreeMap<Shortage, Partitions> = BTreeMap::new();
        // A message names only the first partitions, and internal topics would take those places.
        let mut topics: Vec<_> = self.image.topics().collect();
        topics.sort_by_key(|topic| topic.internal);
        for topic in topics {
            for partition in &topic.partitions {
                let shortage = match self.stop {
                    Some(stop) => self.shortage_after_stop(topic, partition, stop),
                    None => present_shortage(self.image, topic, partition),
                };
                if let Some(shortage) = shortage {
                    self.add(found.entry(shortage).or_default(), topic, partition.index);
                }
            }
        }
        for (shortage, partitions) in found {
            let (kind, text) = shortage.describe(self.stop.is_some());
            let mut problem = Problem::new(kind, format!("{text}: {partitions}"));
            if shortage == Shortage::AwaitsStore {
                problem = problem.with_remedy("they wait for `thalweg remote attach`");
            }
            problem.remedy = partitions.with_purge(&problem.remedy);
            result.add(problem.with_topics(partitions.into_topics()));
        }
    }
}

/// The worst shortage that the partition has according to the metadata.
fn present_shortage(image: &Image, topic: &Topic, partition: &Partition) -> Option<Shortage> {
    let minimum = topic.insync_replicas_min().max(1);
    let factor = topic.factor.map_or(0, |it| usize::from(it.replicas));
    let in_sync = partition.isr.len();
    if partition.leader == BrokerId::NONE {
        let awaits_store = image.tiering().is_awaiting(topic.id);
        Some(if awaits_store { Shortage::AwaitsStore } else { Shortage::NoLeader })
    } else if in_sync < minimum {
        Some(Shortage::BelowMinimum)
    } else if partition.is_under_replicated() {
        Some(Shortage::UnderReplicated)
    } else {
        (in_sync < factor).then_some(Shortage::MissingReplicas)
    }
}

/// Whether the broker runs and has at least one directory that is not troubled. Such a broker may
/// be sick, but can still have healthy replicas.
pub(crate) fn is_well(broker: &Broker) -> bool {
    let are_all_troubled = broker.directories.iter().all(|it| broker.troubled.contains(it));
    !broker.fenced && !broker.stopping && !are_all_troubled
}

impl Shortage {
    const fn describe(self, is_after_stop: bool) -> (ProblemKind, &'static str) {
        match (self, is_after_stop) {
            (Self::NoLeader, false) | (Self::AwaitsStore, _) => {
                (ProblemKind::NoLeader, "without a leader")
            }
            (Self::NoLeader, true) => (ProblemKind::NoLeader, "no healthy replica could lead"),
            (Self::BelowMinimum, false) => (ProblemKind::BelowMinIsr, "below min.insync.replicas"),
            (Self::BelowMinimum, true) => (
                ProblemKind::BelowMinIsr,
                "fewer healthy replicas than min.insync.replicas would be in sync",
            ),
            (Self::LastIntactCopy, _) => (
                ProblemKind::LastIntactCopy,
                "the other replicas are damaged, and this broker may have the only intact copy",
            ),
            (Self::UnderReplicated, _) => (ProblemKind::UnderReplicated, "under-replicated"),
            (Self::MissingReplicas, _) => (
                ProblemKind::MissingReplicas,
                "fewer replicas than the replication factor, until enough brokers have joined and copied the partitions",
            ),
            (Self::SingleReplica, _) => (
                ProblemKind::SingleReplica,
                "offline until the broker is back, for lack of another replica",
            ),
            (Self::NoSpareReplica, _) => (
                ProblemKind::NoSpareReplica,
                "no writes with acks=all until the broker is back, because min.insync.replicas asks for all replicas",
            ),
        }
    }
}

impl SicknessCause {
    fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

impl fmt::Display for SicknessCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl CheckResult {
    pub fn add(&mut self, problem: Problem) {
        let list = if problem.is_warning { &mut self.warnings } else { &mut self.problems };
        list.push(problem);
    }

    pub const fn passes(&self) -> bool {
        self.problems.is_empty()
    }
}

#[cfg(test)]
mod tests;
