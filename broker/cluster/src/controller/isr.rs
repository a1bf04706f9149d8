//! Changes of the ISR: a leader proposes one, and the controller checks that the leader and the
//! members have not been replaced or restarted.

use std::collections::BTreeSet;

use thalweg_protocol::{BrokerEpoch, BrokerId, LeaderEpoch, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};

use super::partition_draft::PartitionDraft;
use super::plan::ControllerPlan;
use super::{Each, OFFSETS_TOPIC, Refusal, Rules, brokers, election, replicas, unhealthy};
use crate::metadata::field::{fields, variants};
use crate::metadata::image::{Image, Partition, PartitionEpoch, Topic};
use crate::metadata::record::MetadataRecord;

variants! {
    /// Why a replica is removed from the ISR or from the eligible replicas.
    #[derive(Copy)]
    pub enum RemovalReason {
        /// It has not caught up for too long. It lacks no record that was committed while it was a
        /// member.
        Lag = 1,
        /// It may lack committed records, and must not be elected.
        MayLackRecords = 2,
    }
}

fields! {
    /// A member of a proposed ISR, with the broker epoch of its last fetch from the leader.
    #[derive(Copy)]
    pub struct IsrMember {
        pub broker: BrokerId,
        /// The broker's epoch at its last fetch.
        pub broker_epoch: BrokerEpoch,
    }

    /// A leader's proposal of another ISR for one partition.
    pub struct IsrChange {
        pub partition: TopicPartition,
        /// The epoch in which the proposer leads.
        pub leader_epoch: LeaderEpoch,
        /// The partition epoch that the leader knows.
        pub partition_epoch: PartitionEpoch,
        /// The new ISR, including the leader. By proposing the unchanged ISR without removals, the
        /// leader reports that all electable replicas have synced the records that were committed
        /// before the topic became `synced`, or before a recovery.
        pub members: Vec<IsrMember>,
        /// Replicas that are removed from the ISR or from the eligible ones, with the reason.
        pub removed: Vec<(BrokerId, RemovalReason)>,
    }
}

/// Changes the ISR of many partitions, as their leader proposes. Each change succeeds or fails
/// separately.
///
/// A proposal that contains the current partition epoch is always completed: if it is rejected, the
/// partition epoch still increases, so that the leader sees this in the next image, and late copies
/// of the request are stale.
pub(crate) fn change_isr(
    image: &Image,
    leader: BrokerId,
    broker_epoch: BrokerEpoch,
    changes: &[IsrChange],
    rules: &Rules,
) -> Result<(Vec<MetadataRecord>, Each<()>), Refusal> {
    brokers::check_epoch(image, leader, broker_epoch)?;
    let mut records = Vec::new();
    let mut seen = BTreeSet::<TopicPartition>::new();
    let mut results = Vec::with_capacity(changes.len());
    for asked in changes {
        let current = check_current(image, leader, asked);
        let known = image.topic(asked.partition.topic).zip(image.partition(asked.partition));
        results.push(match (current, known) {
            (Ok(()), Some((topic, partition))) if seen.insert(asked.partition) => {
                let checked = check_members(image, leader, topic, partition, asked);
                let mut draft = PartitionDraft::new(topic, partition);
                if checked.is_ok() {
                    accept(image, topic, asked, &mut draft);
                }
                draft.raise();
                records.extend(draft.finish());
                checked
            }
            (Err(refusal), _) => Err(refusal),
            // The request names the partition again, and the first change has raised its epoch.
            (Ok(()), _) => Err(stale(asked, asked.partition_epoch.next())),
        });
    }
    let mut plan = ControllerPlan::on(image);
    plan.add(records)?;
    let internal = image.topic_named(OFFSETS_TOPIC).map(|topic| topic.id);
    for topic in seen
        .iter()
        .map(|topic_partition| topic_partition.topic)
        .chain(internal)
        .collect::<BTreeSet<_>>()
    {
        replicas::raise_minimum(&mut plan, topic, rules)?;
    }
    Ok((plan.into_records(), results))
}

fn accept(image: &Image, topic: &Topic, asked: &IsrChange, draft: &mut PartitionDraft<'_>) {
    let members: Vec<BrokerId> = asked.members.iter().map(|member| member.broker).collect();
    let joined: Vec<BrokerId> =
        members.iter().copied().filter(|one| !draft.entry().isr.contains(one)).collect();
    let lacks = |(broker, reason): &(BrokerId, RemovalReason)| {
        (*reason == RemovalReason::MayLackRecords).then_some(*broker)
    };
    // An unchanged ISR is the leader's report of the syncs; see `IsrChange::members`.
    if joined.is_empty() && members.len() == draft.entry().isr.len() && asked.removed.is_empty() {
        draft.synced();
    }
    let lacking: Vec<BrokerId> = asked.removed.iter().filter_map(lacks).collect();
    draft.set_isr(members, &lacking);
    draft.settle(&joined);
    if !joined.is_empty() {
        election::improve(image, draft);
        unhealthy::shed_troubled(image, topic, draft);
    }
}

/// Refuses a proposal that refers to an earlier state of the partition. The leader has already seen
/// a later image.
fn check_current(image: &Image, broker: BrokerId, asked: &IsrChange) -> Result<(), Refusal> {
    let topic_partition = asked.partition;
    let partition = image
        .partition(topic_partition)
        .ok_or(Refusal::UnknownPartition { partition: topic_partition })?;
    if partition.leader != broker || partition.leader_epoch != asked.leader_epoch {
        return Err(Refusal::StaleLeader {
            partition: topic_partition,
            broker,
            found: asked.leader_epoch,
            leader: partition.leader,
            current: partition.leader_epoch,
        });
    }
    if partition.partition_epoch != asked.partition_epoch {
        return Err(stale(asked, partition.partition_epoch));
    }
    Ok(())
}

const fn stale(asked: &IsrChange, current: PartitionEpoch) -> Refusal {
    Refusal::StalePartition { partition: asked.partition, found: asked.partition_epoch, current }
}

fn check_members(
    image: &Image,
    leader: BrokerId,
    topic: &Topic,
    partition: &Partition,
    asked: &IsrChange,
) -> Result<(), Refusal> {
    let isr: Vec<BrokerId> = asked.members.iter().map(|member| member.broker).collect();
    let is_twice = |(place, one)| isr.iter().skip(place + 1).any(|other| other == one);
    let reason = if !isr.contains(&leader) {
        Some("the leader is missing")
    } else if isr.iter().any(|member| partition.replica(*member).is_none()) {
        Some("a member has no replica")
    } else if isr.iter().enumerate().any(is_twice) {
        Some("a member is named twice")
    } else {
        None
    };
    if let Some(reason) = reason {
        return Err(Refusal::Isr { partition: asked.partition, isr, reason });
    }
    let joins = |member: &&IsrMember| !partition.isr.contains(&member.broker);
    for member in asked.members.iter().filter(joins) {
        check_incarnation(image, member)?;
        let may_join = |replica| unhealthy::may_join_isr(image, topic, partition, replica);
        if !partition.replica(member.broker).is_some_and(may_join) {
            let reason =
                "a new member is fenced, about to stop, sick, or has a problem with its disk";
            return Err(Refusal::Isr { partition: asked.partition, isr, reason });
        }
    }
    Ok(())
}

/// A broker that has restarted since may have lost records that the leader saw it store.
fn check_incarnation(image: &Image, member: &IsrMember) -> Result<(), Refusal> {
    if planted(Defect::AcceptOldIncarnation) {
        return Ok(());
    }
    brokers::check_epoch(image, member.broker, member.broker_epoch)?;
    Ok(())
}
