//! `thalweg cluster remove`: removes a broker that is drained, or never comes back.

use std::collections::BTreeMap;

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::admin::{BrokerRemoval, LastCopy, LeaderChoice};
use thalweg_client::{Admin, BrokerId};
use thalweg_cluster::is_name_in_trash;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::{self, count};

use super::elect::{Chosen, end};
use crate::complete;

/// Options of `thalweg cluster remove`.
#[derive(Debug, Args)]
pub(crate) struct RemoveArgs {
    /// The broker; it must be stopped, or drained with `thalweg cluster drain`, and then exits by
    /// itself
    #[arg(value_name = "BROKER", add = ArgValueCandidates::new(complete::brokers))]
    id: i32,
    /// Accept the loss of records of which no other broker has a complete copy
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    connect: Connect,
}

/// The result as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct RemovalJson<'a> {
    broker: i32,
    /// The number of its replicas that other brokers copy.
    replaced: u32,
    /// The number of its replicas for which there is no other broker.
    not_replaced: u32,
    /// The partitions that may have lost records.
    lost: Vec<Loss<'a>>,
}

/// A partition that may have lost records.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct Loss<'a> {
    topic: &'a str,
    partition: i32,
    /// The broker with whose copy it continues; `None` if it begins empty, or waits for another
    /// broker.
    leader: Option<i32>,
}

impl RemoveArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let broker = BrokerId::new(self.id);
        let mut removal = admin.remove_broker(broker, false).await?;
        let mut lost = Vec::new();
        if !removal.removed {
            if !self.force {
                return Err(refusal(broker, &removal.last_copies));
            }
            for copy in removal.last_copies {
                let leader = elect_other(&admin, &copy).await?;
                lost.push((copy, leader));
            }
            removal = admin.remove_broker(broker, true).await?;
        }
        show(broker, &removal, &lost, console)
    }
}

/// Lets the partition continue with the longest of the other copies, if a broker with one answers.
async fn elect_other(admin: &Admin, copy: &LastCopy) -> Result<Option<BrokerId>, Failure> {
    // No request finds a topic in the trash by its name.
    if copy.others.is_empty() || is_name_in_trash(&copy.topic) {
        return Ok(None);
    }
    let found = admin.describe_copies(&copy.topic, copy.partition.get()).await?;
    let others = found.iter().filter(|(broker, _)| copy.others.contains(broker));
    let ends: Vec<_> =
        others.filter_map(|(broker, replica)| Some((*broker, end(replica.as_ref()?)?))).collect();
    let Some(chosen) = Chosen::among(&ends, None) else { return Ok(None) };
    let choice = LeaderChoice::Unclean(chosen.broker);
    let elected = admin.elect_leader(&copy.topic, copy.partition.get(), choice).await?;
    Ok(Some(elected.leader))
}

/// Names the partitions that would lose records, and the ways out.
fn refusal(broker: BrokerId, copies: &[LastCopy]) -> Failure {
    let cause = format!(
        "nothing was changed: no other broker is known to have all records of {}",
        names(copies)
    );
    let copy = format!(
        "start broker {broker} again, and let other brokers copy them (`thalweg cluster drain \
         {broker}`). Only if its disks are lost: --force gives up what the others lack"
    );
    let purge = copies.iter().any(|copy| is_name_in_trash(&copy.topic)).then_some(
        "a name __trash.NAME.ID is that of a deleted topic, which `thalweg trash purge NAME` removes for good",
    );
    Failure::failed(cause).with_hint(copy).with_hints(purge)
}

fn names<'a>(copies: impl IntoIterator<Item = &'a LastCopy>) -> String {
    values::partitions(copies.into_iter().map(|copy| (copy.topic.as_str(), copy.partition.get())))
}

fn show(
    broker: BrokerId,
    removal: &BrokerRemoval,
    lost: &[(LastCopy, Option<BrokerId>)],
    console: &mut Console,
) -> Result<(), Failure> {
    let replaced = removal.replaced;
    let not_replaced = removal.not_replaced;
    if console.is_json() {
        let lost = lost.iter().map(loss).collect();
        return console.json(&RemovalJson { broker: broker.get(), replaced, not_replaced, lost });
    }
    for line in consequences(broker, lost) {
        console.line(&line)?;
    }
    console.line(&match replaced {
        0 => format!("broker {broker} is removed"),
        _ => format!(
            "broker {broker} is removed; other brokers copy {} in its place",
            count(replaced, "replica")
        ),
    })?;
    if not_replaced > 0 {
        console.line(&format!(
            "{} without another broker: start a new one. If the balancer does not run, `thalweg topic alter TOPIC \
             --replication-factor` then adds the replicas",
            count(not_replaced, "replica")
        ))?;
        console.flush()?;
        console.note(
            "warning: until then, a min.insync.replicas above the remaining replicas counts as their number",
        );
    }
    Ok(())
}

fn loss((copy, leader): &(LastCopy, Option<BrokerId>)) -> Loss<'_> {
    let partition = copy.partition.get();
    let leader = leader.map(BrokerId::get);
    Loss { topic: &copy.topic, partition, leader }
}

/// Says how the partitions continue. Without the removed broker, nobody can tell whether another
/// copy lacks records.
fn consequences(removed: BrokerId, lost: &[(LastCopy, Option<BrokerId>)]) -> Vec<String> {
    let mut continued: BTreeMap<BrokerId, Vec<&LastCopy>> = BTreeMap::new();
    let mut empty = Vec::new();
    let mut lines = Vec::new();
    for (copy, leader) in lost {
        match leader {
            Some(leader) => continued.entry(*leader).or_default().push(copy),
            None if copy.others.is_empty() => empty.push(copy),
            None => lines.push(leaderless(copy)),
        }
    }
    lines.extend(continued.into_iter().map(|(leader, copies)| {
        format!(
            "continued with the copy of broker {leader}, which is complete unless broker {removed} alone had the last \
             records: {}",
            names(copies)
        )
    }));
    if !empty.is_empty() {
        lines.push(format!(
            "empty now, because broker {removed} had the only copy: {}",
            names(empty)
        ));
    }
    lines
}

fn leaderless(copy: &LastCopy) -> String {
    let topic_partition = format!("{}:{}", copy.topic, copy.partition);
    if is_name_in_trash(&copy.topic) {
        return format!(
            "{topic_partition} is deleted, and has no leader: purge its topic with `thalweg trash purge`, or restore it and elect a leader"
        );
    }
    let others: Vec<String> = copy.others.iter().map(ToString::to_string).collect();
    format!(
        "{topic_partition} has no leader: start one of its brokers, {}, then `thalweg cluster elect {topic_partition} --unclean`",
        others.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use thalweg_client::PartitionIndex;

    use super::*;

    fn copy(partition: i32, others: &[i32]) -> LastCopy {
        LastCopy {
            topic: "events".to_owned(),
            partition: PartitionIndex::new(partition),
            others: others.iter().copied().map(BrokerId::new).collect(),
        }
    }

    #[test]
    fn refusal_names_partitions_and_ways_out() {
        let copies: Vec<_> = (0..12).map(|partition| copy(partition, &[])).collect();
        let text = refusal(BrokerId::new(3), &copies).into_text();
        assert!(text.contains("records of events:0, events:1,"), "{text}");
        assert!(text.contains("events:9, 2 more\n"), "{text}");
        assert!(text.contains("start broker 3 again") && text.contains("--force"), "{text}");
        assert!(refusal(BrokerId::new(3), &copies[..10]).into_text().contains("events:9\n"));
    }

    #[test]
    fn deleted_topic_gets_the_advice_to_purge() {
        let topic = "__trash.events.00010203-0405-0607-0809-0a0b0c0d0e0f".to_owned();
        let deleted = LastCopy { topic, ..copy(0, &[2]) };
        assert!(leaderless(&deleted).contains("thalweg trash purge"));
        assert!(refusal(BrokerId::new(3), &[deleted]).into_text().contains("thalweg trash purge"));
        assert!(!refusal(BrokerId::new(3), &[copy(0, &[2])]).into_text().contains("purge"));
    }

    #[test]
    fn only_certain_losses_are_called_losses() {
        let two = Some(BrokerId::new(2));
        let lost = [
            (copy(0, &[2]), two),
            (copy(1, &[]), None),
            (copy(2, &[2]), two),
            (copy(4, &[1, 2]), None),
        ];
        let lines = consequences(BrokerId::new(3), &lost);
        let [leaderless, continued, empty] = lines.as_slice() else { panic!("{lines:?}") };
        assert!(leaderless.contains("its brokers, 1, 2, then `thalweg cluster elect events:4"));
        assert!(continued.contains("copy of broker 2, which is complete unless broker 3 alone"));
        assert!(continued.ends_with(": events:0, events:2"), "{continued}");
        assert_eq!(empty, "empty now, because broker 3 had the only copy: events:1");
    }
}
