//! Changes to running brokers: fencing, shutdown, problems with log directories, and the
//! directories of replicas.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::{BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, Offset, TopicPartition};

use super::partition_draft::PartitionDraft;
use super::plan::ControllerPlan;
use super::{Each, Refusal, Rules, coordinators, election, replicas, unhealthy};
use crate::metadata::field::fields;
use crate::metadata::image::{Broker, Image, Replica};
use crate::metadata::record::{
    AssignedReplica, BrokerChanged, BrokerFenceChanged, DirectoryAssigned, DirectoryRegistered,
    MetadataRecord,
};

fields! {
    /// The state of a replica's log when its broker opened it.
    pub struct ReplicaReport {
        pub partition: TopicPartition,
        /// The epoch of the last batch, or [`LeaderEpoch::UNCHECKED`] in an empty log.
        pub last_epoch: LeaderEpoch,
        pub log_end: Offset,
        /// Whether records are missing that the broker had synced or knew to be committed.
        pub lacks_records: bool,
    }

    /// A replica whose folder its broker has created.
    pub struct CreatedReplica {
        pub replica: AssignedReplica,
        /// The leader epoch in the image for which the broker has the folder.
        pub leader_epoch: LeaderEpoch,
    }
}

/// Fences or unfences a broker. Returns no records if nothing changes and there are no reports.
///
/// A broker asks to be unfenced once its logs are open. It reports logs that are recovering or
/// unclean, lack records, or contain batches of a leader epoch that the image does not know.
/// Missing records count only the first time: a broker that got no response reports them again,
/// although its replicas may have caught up or been elected since.
pub(crate) fn change_fence(
    image: &Image,
    broker: BrokerId,
    epoch: BrokerEpoch,
    fenced: bool,
    replicas: &[ReplicaReport],
    rules: &Rules,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let known = check_epoch(image, broker, epoch)?;
    let mut plan = ControllerPlan::on(image);
    if known.fenced != fenced {
        plan.add(vec![BrokerFenceChanged { broker, epoch, fenced }.into()])?;
    } else if replicas.is_empty() {
        return Ok(Vec::new());
    }
    let reports: BTreeMap<_, _> =
        replicas.iter().map(|report| (report.partition, report)).collect();
    plan.change_partitions(
        |partition| partition.replica(broker).is_some(),
        |now, topic, draft| {
            let topic_partition = TopicPartition::new(topic.id, draft.entry().index);
            if let Some(report) = reports.get(&topic_partition) {
                let lacks_records = report.lacks_records && !known.was_unfenced;
                take_report(now, broker, ReplicaReport { lacks_records, ..**report }, draft);
            }
            if fenced {
                draft.fence(broker);
            }
            election::elect(now, draft);
        },
    )?;
    if !fenced {
        replicas::grow_internal_topics(&mut plan, rules)?;
        coordinators::spread(&mut plan)?;
    }
    Ok(plan.into_records())
}

/// Fences brokers that have ended at about the same time. One after the other, the first would lose
/// its place in each ISR to members that can no longer commit anything, and its complete log would
/// not count in the next election.
pub(crate) fn fence_together(
    image: &Image,
    starts: &[(BrokerId, BrokerEpoch)],
) -> Result<Vec<MetadataRecord>, Refusal> {
    let mut plan = ControllerPlan::on(image);
    let mut brokers = Vec::new();
    for &(broker, epoch) in starts {
        if !check_epoch(image, broker, epoch)?.fenced {
            plan.add(vec![BrokerFenceChanged { broker, epoch, fenced: true }.into()])?;
            brokers.push(broker);
        }
    }
    plan.change_partitions(
        |partition| partition.brokers().any(|one| brokers.contains(&one)),
        |now, _, draft| {
            draft.fence_together(&brokers);
            election::elect(now, draft);
        },
    )?;
    Ok(plan.into_records())
}

/// Applies the report about a log to its replica.
///
/// | log | replica | decision |
/// |---|---|---|
/// | lacks nothing | | remains in its lists, and is compared with others by log end |
/// | lacks records | unclean | is compared with the other unclean ones by log end |
/// | lacks records | the only one of the partition, and in sync | leads in an epoch that marks the loss: no replica has more |
/// | lacks records | any other | is no longer electable |
///
/// No checksum covers the leader epoch of a batch. With several voters the metadata is never older
/// than a log, so a reported epoch above the image's is damage. Such a log counts as lacking
/// records, if it is recovering and the partition has several electable replicas.
fn take_report(
    image: &Image,
    broker: BrokerId,
    mut report: ReplicaReport,
    draft: &mut PartitionDraft<'_>,
) {
    let entry = draft.entry();
    let has_damaged_epoch = report.last_epoch > entry.leader_epoch
        && image.sole_controller() == BrokerId::NONE
        && entry.recovering.contains(&broker)
        && entry.isr.len() + entry.eligible.len() > 1;
    draft.raise_above(report.last_epoch);
    if has_damaged_epoch {
        report.last_epoch = LeaderEpoch::UNCHECKED;
        report.lacks_records = true;
    }
    let entry = draft.entry();
    let is_only = entry.is_only_copy(broker) && entry.isr.contains(&broker);
    if report.lacks_records && !entry.unclean.contains(&broker) {
        if is_only {
            draft.lead_uncleanly(broker);
        } else {
            draft.lost_records(broker);
        }
    }
    draft.report_end(broker, report.last_epoch, report.log_end);
}

/// Prepares a broker's shutdown: its leaderships move to other in-sync replicas, and it leaves each
/// ISR that has enough members without it. Returns the number of partitions that it still leads
/// because no other replica can.
pub(crate) fn stop(
    image: &Image,
    broker: BrokerId,
    epoch: BrokerEpoch,
) -> Result<(Vec<MetadataRecord>, u32), Refusal> {
    let known = check_epoch(image, broker, epoch)?;
    let mut plan = ControllerPlan::on(image);
    if !known.stopping {
        plan.add(vec![BrokerChanged { stopping: true, ..state(known) }.into()])?;
    }
    hand_over_duties(&mut plan, broker, |_| true)?;
    let led = plan.image().partitions().filter(|(_, partition)| partition.leader == broker).count();
    Ok((plan.into_records(), u32::try_from(led).unwrap_or(u32::MAX)))
}

/// Records which log directories of a broker are unusable, and which are full or slow. Replicas in
/// unusable ones are treated as fenced; those in the others lead or stay in an ISR only if there
/// are not enough other replicas.
pub(crate) fn report_directories(
    image: &Image,
    broker: BrokerId,
    epoch: BrokerEpoch,
    offline: &[DirectoryId],
    troubled: &[DirectoryId],
) -> Result<Vec<MetadataRecord>, Refusal> {
    let known = check_epoch(image, broker, epoch)?;
    for directory in offline.iter().chain(troubled) {
        check_directory(known, *directory)?;
    }
    if known.offline == offline && known.troubled == troubled {
        return Ok(Vec::new());
    }
    let mut plan = ControllerPlan::on(image);
    let changed =
        BrokerChanged { offline: offline.to_vec(), troubled: troubled.to_vec(), ..state(known) };
    plan.add(vec![changed.into()])?;
    plan.change_partitions(
        |partition| partition.replica(broker).is_some(),
        |now, _, draft| {
            let replica = draft.entry().replica(broker);
            if !now.broker(broker).is_some_and(|it| it.fenced)
                && !replica.is_some_and(|replica| election::is_live(now, replica))
            {
                draft.fence(broker);
            }
            election::elect(now, draft);
        },
    )?;
    hand_over_duties(&mut plan, broker, |directory| troubled.contains(&directory))?;
    Ok(plan.into_records())
}

/// Moves leaderships away from the broker's replicas in the directories selected by `picks`, and
/// removes these replicas from each ISR that has `min.insync.replicas` healthy members without
/// them.
fn hand_over_duties(
    plan: &mut ControllerPlan,
    broker: BrokerId,
    picks: impl Fn(DirectoryId) -> bool,
) -> Result<(), Refusal> {
    let is_picked = |replica: &Replica| picks(replica.directory);
    plan.change_partitions(
        |partition| {
            partition.isr.contains(&broker) && partition.replica(broker).is_some_and(is_picked)
        },
        |now, topic, draft| {
            if draft.entry().leader == broker {
                election::improve(now, draft);
            }
            let partition = draft.entry();
            // The picked replica is not healthy, so it does not count.
            if partition.leader != broker && unhealthy::has_enough(now, topic, partition) {
                draft.fence(broker);
            }
        },
    )
}

/// The record of the broker's current state.
fn state(known: &Broker) -> BrokerChanged {
    BrokerChanged {
        broker: known.id,
        epoch: known.epoch,
        stopping: known.stopping,
        offline: known.offline.clone(),
        troubled: known.troubled.clone(),
    }
}

/// Registers another log directory of a running broker.
pub(crate) fn register_directory(
    image: &Image,
    broker: BrokerId,
    epoch: BrokerEpoch,
    directory: DirectoryId,
) -> Result<Vec<MetadataRecord>, Refusal> {
    if check_epoch(image, broker, epoch)?.directories.contains(&directory) {
        return Ok(Vec::new());
    }
    Ok(vec![DirectoryRegistered { broker, directory }.into()])
}

/// Records the directories in which a broker has created the folders of its replicas. Each replica
/// succeeds or fails separately, because its topic may have been deleted; one record contains those
/// that succeed.
pub(crate) fn assign_directories(
    image: &Image,
    broker: BrokerId,
    epoch: BrokerEpoch,
    replicas: &[CreatedReplica],
) -> Result<(Vec<MetadataRecord>, Each<()>), Refusal> {
    let known = check_epoch(image, broker, epoch)?;
    let results: Vec<_> =
        replicas.iter().map(|created| check_assignment(image, known, created)).collect();
    let accepted = replicas.iter().zip(&results).filter(|(_, result)| *result == &Ok(true));
    let accepted: Vec<_> = accepted.map(|(created, _)| created.replica.clone()).collect();
    let records = if accepted.is_empty() {
        Vec::new()
    } else {
        vec![DirectoryAssigned { broker, replicas: accepted }.into()]
    };
    Ok((records, results.into_iter().map(|result| result.map(drop)).collect()))
}

/// Checks an assignment. Returns whether it changes anything.
///
/// If the replica was removed and added again since its folder was created, a late request must not
/// count for the new one: its broker may have deleted the folder. Each removal starts a leader
/// epoch.
fn check_assignment(
    image: &Image,
    known: &Broker,
    created: &CreatedReplica,
) -> Result<bool, Refusal> {
    let AssignedReplica { topic, partition, directory: found } = created.replica;
    let partition = TopicPartition::new(topic, partition);
    check_directory(known, found)?;
    let broker = known.id;
    let entry = image.partition(partition).ok_or(Refusal::UnknownPartition { partition })?;
    let replica = entry.replica(broker).ok_or(Refusal::NotReplica { broker, partition })?;
    match replica.directory {
        DirectoryId::NONE if entry.leader_epoch != created.leader_epoch => {
            let found = created.leader_epoch;
            let current = entry.leader_epoch;
            Err(Refusal::StaleReplica { partition, broker, found, current })
        }
        DirectoryId::NONE => Ok(true),
        current if current == found => Ok(false),
        current => Err(Refusal::DirectoryTaken { partition, broker, current, found }),
    }
}

fn check_directory(known: &Broker, directory: DirectoryId) -> Result<(), Refusal> {
    if known.directories.contains(&directory) {
        return Ok(());
    }
    Err(Refusal::UnknownDirectory { broker: known.id, directory })
}

/// Returns the broker, or an error if the request comes from an earlier start of it.
pub(super) fn check_epoch(
    image: &Image,
    broker: BrokerId,
    found: BrokerEpoch,
) -> Result<&Arc<Broker>, Refusal> {
    match image.broker(broker) {
        None => Err(Refusal::UnknownBroker { broker }),
        Some(known) if known.epoch != found => {
            Err(Refusal::BrokerEpoch { broker, current: known.epoch, found })
        }
        Some(known) => Ok(known),
    }
}
