//! `thalweg cluster elect`: moves a leadership, or chooses a leader for a partition without one.

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::admin::LeaderChoice;
use thalweg_client::{Admin, AdminError, BrokerId, DescribedPartition, ErrorCode};
use thalweg_command::confirm::{agree, as_previewed};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::{Fingerprint, Preview};
use thalweg_protocol::TopicId;

use crate::complete;

/// Options of `thalweg cluster elect`.
#[derive(Debug, Args)]
pub(crate) struct ElectArgs {
    /// The partition, such as events:0
    #[arg(value_name = "TOPIC:PARTITION", value_parser = partition)]
    partition: (String, i32),
    /// The broker to elect. Without --unclean it also becomes the preferred leader, and the
    /// partition is pinned until `thalweg cluster move --unpin` (default: the partition's first
    /// replica that is in sync, and with one or two brokers, the controller only if there is no
    /// other. With --unclean: the replica with the most records)
    #[arg(long, value_name = "BROKER", add = ArgValueCandidates::new(complete::brokers))]
    leader: Option<i32>,
    /// Accept a leader that may lack acknowledged records; use it only if no better copy will come
    /// back, or with --leader for a replica that has stopped because the leader lacks its records
    #[arg(long)]
    unclean: bool,
    /// Do not ask for confirmation when records may be lost; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

pub(super) fn partition(text: &str) -> Result<(String, i32), String> {
    let parsed = text.rsplit_once(':').and_then(|(topic, partition)| {
        Some((topic.to_owned(), partition.parse().ok().filter(|number| *number >= 0)?))
    });
    parsed.ok_or_else(|| "expected a topic and a partition, such as events:0".to_owned())
}

/// The new leader.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct ElectionJson<'a> {
    topic: &'a str,
    partition: i32,
    leader: i32,
    leader_epoch: i32,
}

impl ElectArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let (topic, partition) = &self.partition;
        let admin = self.connect.client()?.admin();
        let mut loss = None;
        let choice = match self.leader.map(BrokerId::new) {
            _ if self.unclean => {
                let chosen = self.choose(&admin, console).await?;
                loss = chosen.loss();
                LeaderChoice::Unclean(chosen.broker)
            }
            None => LeaderChoice::Preferred,
            Some(broker) => LeaderChoice::Broker(broker),
        };
        // Electing a named broker also pins the partition.
        let pins = matches!(choice, LeaderChoice::Broker(broker) if broker != BrokerId::NONE);
        let elected = admin.elect_leader(topic, *partition, choice).await.map_err(failure)?;
        let leader = elected.leader.get();
        let leader_epoch = elected.leader_epoch.get();
        if let Some(loss) = loss {
            console.note(&loss);
        }
        if pins {
            console.note(&format!(
                "{topic}:{partition} is pinned now, so the balancer keeps this leader and these replicas; \
                 `thalweg cluster move {topic}:{partition} --unpin` ends that"
            ));
        }
        if console.is_json() {
            let partition = *partition;
            return console.json(&ElectionJson { topic, partition, leader, leader_epoch });
        }
        let line = format!("broker {leader} leads {topic}:{partition} in epoch {leader_epoch}");
        Ok(console.line(&line)?)
    }

    async fn choose(&self, admin: &Admin, console: &Console) -> Result<Chosen, Failure> {
        let first = self.plan(admin, console).await?;
        if self.yes {
            return Ok(first.chosen);
        }
        let (topic, number) = &self.partition;
        let ask = |UncleanElection { chosen, .. }: &UncleanElection| {
            let known = chosen.loss().map_or_default(|loss| format!(" With this choice, {loss}."));
            let consequence = format!(
                "Acknowledged records of {topic}:{number} that broker {} lacks are lost, for good.{known}",
                chosen.broker
            );
            agree(console, &consequence, "topic", topic)
        };
        Ok(as_previewed(console, first, || self.plan(admin, console), ask).await?.chosen)
    }

    /// Shows the log end of each replica. A leader is replaced only by another replica that the
    /// operator names.
    async fn plan(&self, admin: &Admin, console: &Console) -> Result<UncleanElection, Failure> {
        let (topic, number) = &self.partition;
        let described = admin.describe_topic(topic).await?;
        let known = described.partitions.iter().find(|it| it.partition.get() == *number);
        let leader = known.map(|it| it.leader).filter(|it| *it != BrokerId::NONE);
        if let Some(leader) = leader
            && self.leader.is_none_or(|wanted| wanted == leader.get())
        {
            return Err(Failure::failed(format!(
                "{topic}:{number} has a leader, broker {leader}; `thalweg cluster elect` without --unclean moves it. \
                 To replace it by a replica that has stopped, name that broker with --leader"
            )));
        }
        let copies = admin.describe_copies(topic, *number).await?;
        for (broker, copy) in &copies {
            console.note(&format!("broker {broker} {}", describe_copy(copy.as_ref())));
        }
        let ends: Vec<_> = copies
            .iter()
            .filter_map(|(broker, copy)| Some((*broker, end(copy.as_ref()?)?)))
            .collect();
        let chosen = Chosen::among(&ends, self.leader.map(BrokerId::new)).ok_or_else(|| {
            Failure::failed(format!("no broker that answers has a copy of {topic}:{number}"))
        })?;
        let holders = ends.iter().map(|(broker, _)| *broker).collect();
        Ok(UncleanElection { topic: described.id, leader, holders, chosen })
    }
}

/// The facts on which the consent to a loss depends.
struct UncleanElection {
    topic: TopicId,
    leader: Option<BrokerId>,
    /// The brokers that answer and have a copy.
    holders: Vec<BrokerId>,
    chosen: Chosen,
}

/// Leaves out the log ends, because a leader that is to be replaced may still append.
impl Preview for UncleanElection {
    fn fingerprint(&self) -> Fingerprint {
        let Self { topic, leader, holders, chosen } = self;
        Fingerprint::of(&(topic, leader, holders, chosen.broker, chosen.loss().is_some()))
    }
}

/// The log end of a replica, if its broker answers.
pub(super) fn end(copy: &DescribedPartition) -> Option<i64> {
    Some(copy.log_end.get()).filter(|end| *end >= 0)
}

/// The replica to elect although it may lack records.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Chosen {
    pub(super) broker: BrokerId,
    /// Its log end; `None` if its broker does not answer.
    end: Option<i64>,
    /// The largest log end of all replicas.
    longest: i64,
}

impl Chosen {
    /// The requested broker, or else the one with the largest log end.
    pub(super) fn among(ends: &[(BrokerId, i64)], wanted: Option<BrokerId>) -> Option<Self> {
        let longest = ends.iter().map(|(_, end)| *end).max();
        let broker = wanted.or_else(|| {
            ends.iter().find(|(_, end)| Some(*end) == longest).map(|(broker, _)| *broker)
        })?;
        let end = ends.iter().find(|(one, _)| *one == broker).map(|(_, end)| *end);
        Some(Self { broker, end, longest: longest.unwrap_or_default() })
    }

    /// The offsets that would be lost, because only other replicas have them.
    fn loss(&self) -> Option<String> {
        let end = self.end.filter(|end| *end < self.longest)?;
        Some(format!("offsets {end} to {} are given up: another copy had them", self.longest - 1))
    }
}

/// Adds a hint if no replica could be elected.
fn failure(error: AdminError) -> Failure {
    match error.code() {
        Some(ErrorCode::LeaderNotAvailable) => Failure::failed(error.to_string()).with_hint(
            "start one of these brokers. Only if none will come back: --unclean \
             without --leader, which elects the replica with the most records",
        ),
        _ => error.into(),
    }
}

fn describe_copy(copy: Option<&DescribedPartition>) -> String {
    match copy {
        Some(copy) if copy.log_end.get() >= 0 => {
            let start = copy.log_start.get();
            let end = copy.log_end.get();
            let committed = copy.high_watermark.get();
            if start == end {
                format!("has no records, the next offset is {end}")
            } else if committed >= end {
                format!("has offsets {start} to {}, all committed", end - 1)
            } else {
                format!("has offsets {start} to {}, committed below {committed}", end - 1)
            }
        }
        Some(copy) => copy
            .error
            .as_ref()
            .map_or_else(|| "has no copy".to_owned(), |error| format!("cannot say: {error}")),
        None => "does not answer".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use thalweg_client::BrokerId;

    use super::{Chosen, partition};

    #[test]
    fn partitions_are_named_with_their_topic() {
        assert_eq!(partition("events:3"), Ok(("events".to_owned(), 3)));
        for wrong in ["events", "events:", "events:-1", ":x"] {
            assert!(partition(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn longest_copy_is_chosen_and_the_loss_told() {
        let ends = [(1, 40), (2, 53), (3, 53)].map(|(broker, end)| (BrokerId::new(broker), end));
        let longest = Chosen::among(&ends, None).unwrap();
        assert_eq!((longest.broker, longest.loss()), (BrokerId::new(2), None));
        let wanted = Chosen::among(&ends, Some(BrokerId::new(1))).unwrap();
        assert!(wanted.loss().unwrap().starts_with("offsets 40 to 52 are given up"));
        assert_eq!(Chosen::among(&[], None), None);
    }
}
