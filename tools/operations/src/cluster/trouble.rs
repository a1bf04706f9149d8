//! Describes the problems of a cluster, with the names of topics and brokers.

use thalweg_client::{
    BrokerClock, BrokerId, ClusterDescription, ClusterSurvey, DescribedBroker, DescribedTopic,
    OfflineReplica, TopicListing, VoterAttendance,
};

use super::clocks;
use super::progress::CatchUp;
use crate::broker_state::BrokerState;
use crate::failure::NO_MAJORITY;
use crate::values;

/// Maximum number of partitions or topics that a message names; it counts the others.
const NAMED_MAX: usize = 10;

/// A broker loses its contact within seconds after the loss of the majority.
const STILL_IN_CONTACT: &str = "But a broker that answers still has contact with a controller. If that lasts, the cluster \
    has its majority, and only this command fails to reach the other brokers: check their addresses, and whether they \
    accept its TLS and login.\n";

/// Details of problems that the cluster's description does not contain.
#[derive(Clone, Debug, Default)]
pub struct Trouble {
    /// Brokers that did not answer.
    silent: Vec<BrokerId>,
    voters: VoterAttendance,
    clocks: Vec<BrokerClock>,
    /// Replicas whose disk, folder or log is missing or unusable.
    offline: Vec<OfflineReplica>,
    /// Partitions without a leader, such as `events:2 (replicas on 3)`.
    leaderless: Vec<String>,
    /// Topics with only one replica of each partition.
    single: Vec<String>,
    /// The number of stray folders, which the metadata does not know, and their size in bytes.
    strays: (usize, u64),
}

impl Trouble {
    /// Requests details only for problems that exist. Details that no broker returns are left out.
    pub async fn find(
        survey: &ClusterSurvey,
        voters: VoterAttendance,
        offline: Vec<OfflineReplica>,
    ) -> Self {
        let ClusterSurvey { admin, cluster, silent, clocks, .. } = survey;
        let (mut leaderless, mut single) = (Vec::new(), Vec::new());
        if cluster.partitions_leaderless > 0 {
            leaderless = admin.describe_topics().await.as_deref().map_or_else(|_| vec![], named);
        }
        if cluster.brokers.len() > 1 && cluster.topics_with_one_replica > 0 {
            let topics = admin.list_topics().await.unwrap_or_default();
            let has_one = |it: &TopicListing| it.replication_factor == 1 && !it.internal;
            single = topics.into_iter().filter(has_one).map(|it| it.name).collect();
        }
        let (silent, clocks) = (silent.clone(), clocks.clone());
        Self { silent, voters, clocks, offline, leaderless, single, strays: (0, 0) }
    }

    /// Adds the stray folders, for which every broker lists its log directories.
    #[must_use]
    pub async fn with_strays(mut self, survey: &ClusterSurvey) -> Self {
        let ClusterSurvey { admin, cluster, .. } = survey;
        // A disk of a sick broker may hang.
        if cluster.brokers.iter().all(|it| BrokerState::of(it, true).warning(it).is_none()) {
            let found = admin.stray_replicas().await.unwrap_or_default();
            let found: Vec<_> = found.into_iter().filter_map(|(_, it)| it).flatten().collect();
            self.strays = (found.len(), found.iter().map(|it| it.bytes).sum());
        }
        self
    }

    pub fn state(&self, broker: &DescribedBroker) -> BrokerState {
        BrokerState::of(broker, !self.silent.contains(&broker.id))
    }

    /// The warning to show first: without a majority or a controller the metadata cannot change, so the states shown are old.
    pub fn headline(&self, cluster: &ClusterDescription) -> Option<String> {
        self.lost_majority(cluster)
            .or_else(|| self.controller(cluster))
            .or_else(|| unconfirmed(cluster))
    }

    /// `None` for a single voter, which is the controller.
    fn lost_majority(&self, cluster: &ClusterDescription) -> Option<String> {
        let voters = &self.voters;
        if voters.voters() <= 1 || voters.has_majority() {
            return None;
        }
        let controller = if voters.silent.contains(&cluster.controller) {
            "is among them, and no other one can be elected"
        } else {
            "answers, but cannot change anything"
        };
        let doubt = if cluster.is_current { STILL_IN_CONTACT } else { "" };
        Some(format!(
            "NO MAJORITY: {voters}. The controller, broker {}, {controller}.\n{doubt}\
             Elections, groups and changes of topics wait, and so do writes with acks=all where a broker that is down is in \
             sync. Committed records can be read where the leader runs (`thalweg consume` with --follow or --count). \
             The states below are the last known ones.\n  \
             hint: {NO_MAJORITY}\n",
            cluster.controller
        ))
    }

    fn controller(&self, cluster: &ClusterDescription) -> Option<String> {
        let controller = cluster.brokers.iter().find(|it| it.id == cluster.controller);
        let silent = controller.filter(|it| self.silent.contains(&it.id));
        silent.map(|it| {
            format!(
                "controller {id} DOES NOT ANSWER at {}:{}. Until it is back, or the voters have elected another one, there \
                 are no elections and no changes of topics, and writes with acks=all wait where broker {id} is in sync. \
                 The states below are the last known ones.\n",
                it.host,
                it.port,
                id = it.id
            )
        })
    }

    /// One line for each partition without a leader.
    pub fn leaderless(&self) -> Vec<String> {
        let named = self.leaderless.iter().take(NAMED_MAX);
        let mut lines: Vec<String> = named.map(|it| format!("  without a leader: {it}")).collect();
        if let Some(more @ 1..) = self.leaderless.len().checked_sub(NAMED_MAX) {
            lines.push(format!("  and {more} more: `thalweg topic describe TOPIC` shows them"));
        }
        lines
    }

    /// The reason why the replicas of a broker do not catch up.
    pub fn why_no_progress(&self, cluster: &ClusterDescription, behind: &CatchUp) -> &'static str {
        let broker = cluster.brokers.iter().find(|it| it.id.get() == behind.broker);
        match broker.map(|it| self.state(it)) {
            Some(BrokerState::Down(_)) => "broker is down",
            Some(BrokerState::Fenced) => "broker is fenced",
            Some(BrokerState::Sick(_)) => "broker is sick",
            Some(BrokerState::Silent) => "broker does not answer",
            _ if behind.offline_replicas > 0 => "offline, see below",
            _ if behind.lag_records == 0 => "joining the ISR",
            _ => "no progress",
        }
    }

    /// All problems that an operator should solve or know of.
    pub fn warnings(&self, cluster: &ClusterDescription) -> Vec<String> {
        let restoring = cluster.brokers.iter().filter(|it| it.state == "restoring").map(|it| {
            format!(
                "broker {} came back with an older copy of a disk (a restored snapshot or a cloned machine): \
                 its replicas count again once they have copied what they lack",
                it.id
            )
        });
        let unwell = cluster.brokers.iter().filter_map(|it| self.state(it).advice(it));
        let mut warnings: Vec<String> = unwell.chain(restoring).collect();
        warnings.extend(clocks::warnings(&self.clocks, cluster.controller));
        warnings.extend(self.missing_voters());
        warnings.extend(cluster.brokers.iter().filter_map(|it| self.offline_replicas(it.id)));
        if cluster.partitions_below_min_isr > 0 {
            warnings.push(format!(
                "no writes with acks=all to {}: fewer replicas are in sync than min.insync.replicas asks for",
                values::count(cluster.partitions_below_min_isr, "partition"),
            ));
        }
        warnings.extend(self.single_replicas(cluster.brokers.len().min(3)));
        if let (count @ 1.., bytes) = self.strays {
            warnings.push(format!(
                "{} of unknown partitions set aside, {}: `thalweg cluster stray` shows them",
                values::count(count, "folder"),
                values::size(bytes),
            ));
        }
        warnings
    }

    /// Says what the absence of voters means while the other voters are a majority.
    fn missing_voters(&self) -> Option<String> {
        let voters = &self.voters;
        let spare = voters.answering.len().checked_sub(voters.majority())?;
        let next = if spare == 0 { "another voter fails" } else { "the majority is lost" };
        (!voters.silent.is_empty()).then(|| {
            format!(
                "{} of the {} voters answer, which is enough; if {next}, elections and changes of topics wait",
                voters.answering.len(),
                voters.voters(),
            )
        })
    }

    /// Names the replicas that a broker cannot use, the first reason, and the command that helps.
    fn offline_replicas(&self, broker: BrokerId) -> Option<String> {
        let offline: Vec<_> = self.offline.iter().filter(|it| it.broker == broker).collect();
        let reason = &offline.first()?.reason;
        let named = offline.iter().take(NAMED_MAX);
        let mut names: Vec<_> = named.map(|it| format!("{}:{}", it.topic, it.partition)).collect();
        if offline.len() > NAMED_MAX {
            names.push("…".to_owned());
        }
        Some(format!(
            "{} offline on broker {broker}: {}. If the data is lost, `thalweg cluster rebuild {broker}` copies it again from \
             the leaders; if not, bring it back and restart the broker.\n  {reason}",
            values::count(offline.len(), "replica"),
            names.join(", "),
        ))
    }

    fn single_replicas(&self, factor: usize) -> Option<String> {
        let (first, rest) = self.single.split_first()?;
        let mut names = self.single.iter().take(NAMED_MAX).cloned().collect::<Vec<_>>().join(", ");
        if self.single.len() > NAMED_MAX {
            names.push_str(", …");
        }
        let (has, would, topic) = if rest.is_empty() {
            ("has a single replica", "its", first.as_str())
        } else {
            ("have a single replica", "their", "TOPIC")
        };
        Some(format!(
            "{} {has} and would be lost with {would} broker's disk: {names}. \
             `thalweg topic alter {topic} --replication-factor {factor}` adds copies",
            values::count(self.single.len(), "topic"),
        ))
    }
}

/// The warning that no broker has current metadata, although the voters answer this client. Older releases do not tell.
fn unconfirmed(cluster: &ClusterDescription) -> Option<String> {
    (cluster.metadata_version > 0 && !cluster.is_current).then(|| {
        format!(
            "NO CONTROLLER: no broker has contact with broker {} as the controller. If this lasts, check the network \
             between the voters, and their disks. The states below are the last known ones.\n",
            cluster.controller
        )
    })
}

/// The partitions without a leader, with the brokers that have replicas.
fn named(topics: &[DescribedTopic]) -> Vec<String> {
    let partitions =
        topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
    let leaderless = partitions.filter(|(_, it)| it.leader == BrokerId::NONE);
    let named = leaderless.map(|(topic, it)| {
        let replicas: Vec<String> = it.replicas.iter().map(ToString::to_string).collect();
        format!("{}:{} (replicas on {})", topic.name, it.partition, replicas.join(", "))
    });
    named.collect()
}

#[cfg(test)]
mod tests {
    use thalweg_client::PartitionIndex;

    use super::*;
    use thalweg_harness::samples;

    /// Three brokers in these states; the first one is the controller.
    fn cluster(states: [&str; 3]) -> ClusterDescription {
        samples::cluster((1..).zip(states).map(|(id, state)| samples::broker(id, state)).collect())
    }

    fn names(count: usize) -> Vec<String> {
        (0..count).map(|number| format!("t{number}")).collect()
    }

    #[test]
    fn silent_controller_comes_first() {
        let cluster = cluster(["online"; 3]);
        assert_eq!(Trouble::default().controller(&cluster), None);
        let silent = |id| Trouble { silent: vec![BrokerId::new(id)], ..Trouble::default() };
        assert_eq!(silent(2).controller(&cluster), None);
        let line = silent(1).controller(&cluster).unwrap();
        assert!(line.starts_with("controller 1 DOES NOT ANSWER at 10.0.0.1:9092"), "{line}");
    }

    #[test]
    fn silent_voters_are_counted() {
        let cluster = cluster(["online"; 3]);
        let trouble = |answering: &[i32], silent: &[i32]| {
            let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId::new).collect();
            let voters = VoterAttendance { answering: ids(answering), silent: ids(silent) };
            Trouble { silent: ids(silent), voters, ..Trouble::default() }
        };
        let headline = |answering, silent| trouble(answering, silent).headline(&cluster);
        assert_eq!(headline(&[1, 2], &[3]), None);
        let warnings = trouble(&[1, 2], &[3]).warnings(&cluster);
        let [broker, voters] = &warnings[..] else { panic!("{warnings:?}") };
        assert!(
            broker.starts_with("broker 3 does not answer at 10.0.0.1:9092\n  hint"),
            "{broker}"
        );
        assert!(voters.starts_with("2 of the 3 voters answer, which is enough; if another"));
        assert!(headline(&[1], &[2, 3]).unwrap().contains("broker 1, answers, but"));
        assert!(headline(&[3], &[1, 2]).unwrap().contains("broker 1, is among them"));
        assert!(headline(&[2, 3], &[1]).unwrap().starts_with("controller 1 DOES NOT ANSWER"));
        assert!(headline(&[], &[1]).unwrap().starts_with("controller 1 DOES NOT ANSWER"));
    }

    #[test]
    fn contact_with_a_controller_questions_the_lost_majority() {
        let silent = vec![BrokerId::new(1), BrokerId::new(2)];
        let voters = VoterAttendance { answering: vec![BrokerId::new(3)], silent: silent.clone() };
        let trouble = Trouble { silent, voters, ..Trouble::default() };
        for is_current in [true, false] {
            let cluster = ClusterDescription { is_current, ..cluster(["online"; 3]) };
            let headline = trouble.headline(&cluster).unwrap();
            assert_eq!(headline.contains("only this command fails"), is_current, "{headline}");
        }
    }

    #[test]
    fn broker_that_is_down_has_a_remedy() {
        let trouble = Trouble { silent: vec![BrokerId::new(3)], ..Trouble::default() };
        let warning = trouble.warnings(&cluster(["online", "online", "fenced"])).remove(0);
        assert!(warning.starts_with("broker 3 is down\n  hint: start it again"), "{warning}");
        assert!(warning.contains("`thalweg cluster remove 3`"), "{warning}");
    }

    #[test]
    fn outdated_states_are_announced() {
        let headline = |is_current| {
            let cluster =
                ClusterDescription { metadata_version: 3, is_current, ..cluster(["online"; 3]) };
            Trouble::default().headline(&cluster)
        };
        assert_eq!(headline(true), None);
        assert!(headline(false).unwrap().starts_with("NO CONTROLLER"));
    }

    #[test]
    fn leaderless_partitions_are_named_up_to_a_limit() {
        let lines = |count| Trouble { leaderless: names(count), ..Trouble::default() }.leaderless();
        assert_eq!(lines(1), ["  without a leader: t0"]);
        assert_eq!(lines(10).len(), 10);
        assert!(lines(12)[10].contains("and 2 more"), "{:?}", lines(12));
    }

    #[test]
    fn stray_folders_are_told() {
        let trouble = Trouble { strays: (2, 2048), ..Trouble::default() };
        let warning = trouble.warnings(&cluster(["online"; 3])).pop().unwrap();
        assert!(warning.starts_with("2 folders of unknown partitions"), "{warning}");
    }

    #[test]
    fn reason_for_no_progress() {
        let cluster = cluster(["online", "online", "fenced"]);
        let trouble = Trouble { silent: vec![BrokerId::new(2)], ..Trouble::default() };
        let why = |broker, offline_replicas, lag_records| {
            let behind =
                CatchUp { broker, replicas: 1, offline_replicas, lag_records, remaining_ms: None };
            trouble.why_no_progress(&cluster, &behind)
        };
        assert_eq!(why(3, 0, 0), "broker is fenced");
        assert_eq!(why(2, 0, 5), "broker does not answer");
        assert_eq!(why(1, 1, 0), "offline, see below");
        assert_eq!(why(1, 0, 0), "joining the ISR");
        assert_eq!(why(1, 0, 5), "no progress");
    }

    #[test]
    fn offline_replicas_name_the_command() {
        let offline = |broker, partition| OfflineReplica {
            broker: BrokerId::new(broker),
            topic: "events".to_owned(),
            partition: PartitionIndex::new(partition),
            reason: "the folder is missing".to_owned(),
        };
        let offline = vec![offline(2, 0), offline(2, 4), offline(3, 1)];
        let trouble = Trouble { offline, ..Trouble::default() };
        let warnings = trouble.warnings(&cluster(["online"; 3]));
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        let first = &warnings[0];
        assert!(
            first.starts_with("2 replicas offline on broker 2: events:0, events:4."),
            "{first}"
        );
        assert!(first.contains("`thalweg cluster rebuild 2`"), "{first}");
        assert!(first.ends_with("the folder is missing"), "{first}");
    }

    #[test]
    fn single_replicas_name_the_command() {
        let warning = |count| {
            let trouble = Trouble { single: names(count), ..Trouble::default() };
            trouble.warnings(&cluster(["online"; 3])).pop().unwrap_or_default()
        };
        assert_eq!(warning(0), "");
        let one = warning(1);
        assert!(one.starts_with("1 topic has a single replica"), "{one}");
        assert!(one.contains("`thalweg topic alter t0 --replication-factor 3`"), "{one}");
        let many = warning(11);
        assert!(many.starts_with("11 topics have"), "{many}");
        assert!(many.contains("t9, …") && many.contains("alter TOPIC"), "{many}");
    }
}
