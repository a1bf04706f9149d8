//! Removes a broker that never comes back, and gives its replicas to others.
//!
//! The functions only plan metadata records. The successor of a replica is the new, empty replica
//! that another broker gets in its place. A partition may be in a move, which adds replicas and
//! drops the leaving replicas once the added replicas are in sync.

use thalweg_protocol::{BrokerId, TopicPartition};

use super::partition_draft::PartitionDraft;
use super::placement::Placement;
use super::plan::ControllerPlan;
use super::{Refusal, Rules, drain, election, omissions, replicas};
use crate::metadata::field::fields;
use crate::metadata::image::{Image, Partition, RemovedBroker, Replica};
use crate::metadata::moves::Move;
use crate::metadata::record::{BrokerRemoved, MetadataRecord, VotersChosen};

fields! {
    /// The effect of a request to remove a broker.
    #[derive(Default)]
    pub struct BrokerRemoval {
        /// Whether the broker is removed. If not, the reason is in `last_copies`.
        pub is_done: bool,
        /// The number of its replicas that other brokers get in its place.
        pub replaced: u32,
        /// The number of its replicas for which no other broker is left.
        pub not_replaced: u32,
        /// The partitions of which no other broker is known to have all committed records.
        pub last_copies: Vec<TopicPartition>,
    }
}

/// Removes a broker that is fenced (its session has ended) or drained. If records would be lost,
/// changes nothing unless `accept_loss`.
pub(crate) fn remove_broker(
    image: &Image,
    broker: BrokerId,
    accept_loss: bool,
    rules: &Rules,
) -> Result<(Vec<MetadataRecord>, BrokerRemoval), Refusal> {
    let Some(known) = image.broker(broker) else {
        // The request may be a repetition, because its response was lost.
        let was_removed = image.removed_brokers().iter().any(|removed| removed.id == broker);
        let done = BrokerRemoval { is_done: true, ..BrokerRemoval::default() };
        let repeated = was_removed.then_some((Vec::new(), done));
        return repeated.ok_or(Refusal::UnknownBroker { broker });
    };
    if !known.fenced || broker == image.controller() {
        if !image.is_draining(broker) {
            return Err(Refusal::LiveBroker { broker, addresses: known.addresses() });
        }
        drain::check_drained(image, broker)?;
    }
    // Otherwise a partition could be left without any replica.
    if let Some(&draining) = image.draining().iter().find(|other| **other != broker)
        && image.staying_brokers().all(|other| other.id == broker)
    {
        return Err(Refusal::OnlyDrainingLeft { broker, draining });
    }
    let lost = image.partitions().filter(|(_, partition)| is_last_copy(partition, broker));
    let last_copies: Vec<TopicPartition> =
        lost.map(|(topic, partition)| TopicPartition::new(topic.id, partition.index)).collect();
    if !last_copies.is_empty() && !accept_loss {
        return Ok((Vec::new(), BrokerRemoval { last_copies, ..BrokerRemoval::default() }));
    }
    let mut plan = ControllerPlan::on(image);
    if image.chosen_voters().contains(&broker) {
        // Withdraws the operator's choice of voters: with an empty list, the controller chooses.
        plan.add(vec![VotersChosen { brokers: Vec::new() }.into()])?;
    }
    let epoch = known.epoch;
    let directories = known.directories.clone();
    let was_drained = image.is_draining(broker) && image.replica_count(broker) == 0;
    let removed = RemovedBroker { id: broker, epoch, directories, was_drained };
    plan.add(vec![BrokerRemoved { removed }.into()])?;
    // The broker's report of its defaults ends, too.
    omissions::hold_defaults(&mut plan, image)?;
    let (replaced, not_replaced) = replace_replicas(&mut plan, broker, rules)?;
    // Lowers `min.insync.replicas` for the topics that are left with too few replicas.
    replicas::limit_minimums(&mut plan, image, rules)?;
    let removal = BrokerRemoval { is_done: true, replaced, not_replaced, last_copies };
    Ok((plan.into_records(), removal))
}

/// Whether the broker may have committed records that no other replica is known to have. If there
/// is a leader, it has all.
fn is_last_copy(partition: &Partition, broker: BrokerId) -> bool {
    // In-sync and eligible replicas have all committed records.
    let mut others = partition.isr.iter().chain(&partition.eligible).filter(|one| **one != broker);
    // The broker has the only replica apart from unfinished copies, or it is listed as in sync,
    // eligible, or unclean (no longer eligible after a crash).
    let may_have_more = partition.is_only_copy(broker) || partition.is_listed(broker);
    may_have_more && others.next().is_none()
}

/// Gives each replica of the removed broker to a broker without a replica of that partition, if
/// there is such a broker. Returns the numbers of replicas with and without a new broker.
fn replace_replicas(
    plan: &mut ControllerPlan,
    removed: BrokerId,
    rules: &Rules,
) -> Result<(u32, u32), Refusal> {
    let image = plan.image().clone();
    let mut placement = Placement::new(&image).weighing(&rules.fullness);
    let mut placed_topic = None;
    let mut records = Vec::new();
    let mut replaced = 0;
    let mut not_replaced = 0;
    for (topic, partition) in image.partitions().filter(|(_, it)| it.replica(removed).is_some()) {
        if placed_topic.replace(topic.id) != Some(topic.id) {
            // The placement spreads each topic by itself, so it counts the replicas of this topic.
            placement.turn_to(topic);
        }
        // A move has a successor already for a replica that is leaving.
        let needed = usize::from(!partition.is_leaving(removed));
        let successor = placement.extend(partition, needed).pop();
        if successor.is_some() || partition.leaving().next().is_some() {
            replaced += 1;
        } else {
            not_replaced += 1;
        }
        // In the same place, so that the preferred leaders remain spread.
        let replace = |one: &Replica| {
            if one.broker == removed { successor.clone() } else { Some(one.clone()) }
        };
        let mut draft = PartitionDraft::new(topic, partition);
        draft.set_replicas(partition.replicas.iter().filter_map(replace).collect());
        draft.set_move(move_without(partition, removed, successor.as_ref()));
        if is_last_copy(partition, removed)
            && let Some(leader) = leader_after_loss(&image, partition, removed, successor.as_ref())
        {
            if image.tiering().is_awaiting(topic.id) {
                // The topic waits until its object store is attached, and the store may have
                // records at the offsets that a leader would assign now. So leave the partition
                // without a leader, skip one leader epoch, and elect among the replicas later.
                draft.compare_again(1);
            } else {
                draft.lead_uncleanly(leader);
            }
        }
        election::elect(&image, &mut draft);
        records.extend(draft.finish());
    }
    plan.add(records)?;
    Ok((replaced, not_replaced))
}

/// The move of the partition without the removed broker. The successor, or else a replica that was
/// to leave, takes its place in the target. A successor counts as added, so the move does not
/// finish before the successor is in sync.
fn move_without(
    partition: &Partition,
    removed: BrokerId,
    successor: Option<&Replica>,
) -> Option<Move> {
    let Move { mut from, to, reason } = partition.moving.clone()?;
    let successor = successor.map(|it| it.broker).or_else(|| partition.leaving().next());
    let replace = |broker| if broker == removed { successor } else { Some(broker) };
    let to: Vec<BrokerId> = to.into_iter().filter_map(replace).collect();
    from.retain(|broker| *broker != removed);
    if from.is_empty() {
        from.clone_from(&to);
    }
    (!to.is_empty()).then_some(Move { from, to, reason })
}

/// The leader of a partition whose last complete copy is lost: a broker with some of the records,
/// or the `successor` if there was no other replica. `None` while all brokers with records are
/// offline; an operator decides then.
fn leader_after_loss(
    image: &Image,
    partition: &Partition,
    removed: BrokerId,
    successor: Option<&Replica>,
) -> Option<BrokerId> {
    // `furthest` is the live replica with the longest log.
    let candidate =
        if partition.replicas.len() > 1 { replicas::furthest(image, partition) } else { successor };
    let candidate = candidate?.broker;
    // A replica that a move is still copying may be empty, and an offline replica would then
    // discard its records.
    let is_unfinished = partition.is_added(candidate) && !partition.is_listed(candidate);
    (!is_unfinished || partition.is_only_copy(removed)).then_some(candidate)
}
