//! Remembers the topics to which a group has subscribed, and gives their partitions a start.
//!
//! | the topic is | its partitions get |
//! |---|---|
//! | missing, or a mirror | nothing yet |
//! | the known topic, with further partitions | offset 0 in the further partitions |
//! | created after the subscription | offset 0 |
//! | older, restored, or a former mirror | their log ends, once the leaders have answered |
//!
//! A group from before metadata version 9 counts as subscribing at the upgrade, also to the topics
//! in which it only has commits, and also if it is stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{PartitionIndex, TimestampMs, TopicId, TopicName, TopicPartition};

use super::log_range::LogRanges;
use super::stored::{Start, TopicSubscription};
use crate::group::Group;
use crate::limits::has_room_for_starts;
use crate::options::{ClusterTopics, GroupContext, TopicFacts};
use crate::record::Name;
use crate::state::Groups;

/// The longest time that a client needs to notice a new topic, with a margin: clients refresh their
/// metadata every five or ten minutes.
const NOTICE_DELAY_MAX: Duration = Duration::from_mins(15);

/// How long a group remembers that it has left a name which never had a topic. No deletion would
/// end such a subscription.
const MISSING_TOPIC_RETENTION: Duration = Duration::from_hours(7 * 24);

/// Makes the stored subscriptions and starts of a group match its members and offsets.
pub(crate) fn follow_subscriptions(groups: &mut Groups, context: &GroupContext<'_>, name: &Name) {
    if !context.has_safe_defaults {
        groups.awaits_upgrade = true;
        return;
    }
    let Some(group) = groups.table.get(name) else { return };
    if group.is_queue() {
        return groups.forget_starts(name);
    }
    let subscribed = group.subscribed_names(context.topics);
    let with_offsets: BTreeSet<TopicId> = group.offsets.keys().map(|it| it.topic).collect();
    // Later, a stopped group lacks a position because somebody has deleted it.
    let is_upgraded_now = group.subscriptions.is_empty() && group.has_had_members();
    let mut subscriptions = group.subscriptions.clone();
    add_new_names(&mut subscriptions, group, &subscribed, &with_offsets, context);
    let retention = groups.options.retention_of(name);
    for (topic_name, subscription) in subscriptions {
        let Some(group) = groups.table.get(name) else { return };
        let is_subscribed = subscribed.contains(&*topic_name);
        let departure = group.departures.get(&subscription.topic).copied();
        // Members that read nothing prove no change.
        let since_now = (!subscribed.is_empty()).then(|| subscription.left.unwrap_or(context.wall));
        // A stop restarts the retention of a missing topic, whose member may merely return last.
        let is_missing = subscription.topic == TopicId::NONE;
        let before_stop = subscription.left.filter(|_| !is_missing);
        let left = departure.or(since_now).or(before_stop).filter(|_| !is_subscribed);
        let of_missing = is_missing.then_some(MISSING_TOPIC_RETENTION);
        let kept_since = retention.or(of_missing).and_then(|time| context.expiry_time_before(time));
        let has_expired = left.zip(kept_since).is_some_and(|(left, kept_since)| left < kept_since);
        let has_ended = has_expired || left.is_some() && is_purged(subscription.topic, context);
        if has_ended && !with_offsets.contains(&subscription.topic) {
            groups.write_subscription(name, topic_name, None);
            continue;
        }
        if !group.subscriptions.contains_key(&topic_name) && !has_room_for_starts(name, group) {
            continue;
        }
        let subscription = TopicSubscription { left, ..subscription };
        let subscription = follow_topic(groups, context, name, &topic_name, subscription);
        groups.write_subscription(name, topic_name, Some(subscription));
    }
    forget_unneeded_starts(groups, context, name);
    let mut read = subscribed;
    if is_upgraded_now {
        let committed = with_offsets.iter().filter_map(|topic| context.topics.name_of(*topic));
        read.extend(committed.map(str::to_owned));
    }
    ask_for_log_ranges(groups, context, name, &read);
}

/// Does the same for the groups that an upgrade or the time may have left outdated. A stopped group
/// learns of new partitions when it returns.
pub(crate) fn follow_all_subscriptions(groups: &mut Groups, context: &GroupContext<'_>) {
    let may_be_outdated = |group: &Group| {
        let has_subscriptions = !group.subscriptions.is_empty();
        if group.is_queue() { has_subscriptions } else { !group.is_empty() || !has_subscriptions }
    };
    let outdated = groups.table.iter().filter(|(_, group)| may_be_outdated(group));
    // In order, so that equal histories write equal records.
    let names: BTreeSet<Name> = outdated.map(|(name, _)| Arc::clone(name)).collect();
    for name in &names {
        follow_subscriptions(groups, context, name);
    }
}

/// Stores the log ends that [`follow_subscriptions`] has asked for.
pub(crate) fn note_log_ranges(groups: &mut Groups, name: &Name, ranges: &LogRanges) {
    let Some(group) = groups.table.get(name) else { return };
    let topics: BTreeSet<TopicId> = group.subscriptions.values().map(|it| it.topic).collect();
    for (topic_partition, range) in ranges {
        if topics.contains(&topic_partition.topic) {
            add_start(groups, name, *topic_partition, Start::at_end_of(*range));
        }
    }
}

fn add_new_names(
    subscriptions: &mut BTreeMap<Name, TopicSubscription>,
    group: &Group,
    subscribed: &BTreeSet<String>,
    with_offsets: &BTreeSet<TopicId>,
    context: &GroupContext<'_>,
) {
    let committed = with_offsets.iter().filter_map(|topic| context.topics.name_of(*topic));
    let names = subscribed.iter().map(String::as_str).chain(committed);
    let is_new = |name: &&str| !subscriptions.contains_key(*name) && TopicName::new(name).is_ok();
    let new: Vec<&str> = names.filter(is_new).collect();
    if new.is_empty() {
        return;
    }
    let waits = waits(group, context);
    for name in new {
        let wait = waits.get(name).copied().unwrap_or_default().min(NOTICE_DELAY_MAX);
        let since = context.wall.plus(-i64::try_from(wait.as_millis()).unwrap_or(0));
        let topic = TopicId::NONE;
        subscriptions
            .insert(name.into(), TopicSubscription { topic, partitions: 0, since, left: None });
    }
}

/// The time for which a member may have waited for each topic that it subscribes to.
///
/// librdkafka leaves missing topics out of its subscription, and classic members resolve their
/// patterns themselves. So the coordinator learns of such a subscription only after the topic
/// exists, and has only the age of the consumer as evidence.
fn waits(group: &Group, context: &GroupContext<'_>) -> BTreeMap<String, Duration> {
    let mut waits = BTreeMap::<String, Duration>::new();
    let mut note = |name: String, since| {
        let wait = waits.entry(name).or_default();
        *wait = context.now.since(since).max(*wait);
    };
    for (id, names) in group.classic_subscriptions() {
        if let Some(since) = group.connections.get(id).and_then(|it| it.consumer_since) {
            for name in names {
                note(name, since);
            }
        }
    }
    for (id, member) in &group.members {
        let Some(connection) = group.connections.get(id) else { continue };
        let has_pattern = member.subscription().is_some_and(|it| it.pattern.is_some());
        let pattern_since = has_pattern.then_some(connection.member_since);
        let guest_since = connection.consumer_since.filter(|_| member.is_guest());
        if let Some(since) = pattern_since.or(guest_since) {
            let names = member.topics.iter().filter_map(|topic| context.topics.name_of(*topic));
            names.for_each(|name| note(name.to_owned(), since));
        }
    }
    waits
}

/// Gives the partitions that are newer than the subscription their starts. Returns the subscription
/// that knows them.
fn follow_topic(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    topic_name: &str,
    subscription: TopicSubscription,
) -> TopicSubscription {
    let topics = context.topics;
    let Some(facts) = topics.named(topic_name).filter(|facts| !topics.is_mirror(facts.id)) else {
        return subscription;
    };
    let partitions = u32::try_from(facts.partitions).unwrap_or(u32::MAX);
    for topic_partition in newer_partitions(subscription, facts, topics) {
        add_start(groups, name, topic_partition, Start::FIRST_RECORD);
    }
    if facts.id == subscription.topic {
        // Outdated metadata may lack partitions that another coordinator has seen.
        let partitions = partitions.max(subscription.partitions);
        return TopicSubscription { partitions, ..subscription };
    }
    TopicSubscription { topic: facts.id, partitions, since: context.wall, ..subscription }
}

/// The partitions of a topic that are newer than the subscription to its name.
pub(super) fn newer_partitions(
    subscription: TopicSubscription,
    facts: TopicFacts,
    topics: &dyn ClusterTopics,
) -> impl Iterator<Item = TopicPartition> + use<> {
    let partitions = u32::try_from(facts.partitions).unwrap_or(u32::MAX);
    let is_newer = |created: TimestampMs| created >= subscription.since;
    let first_newer = if facts.id == subscription.topic {
        subscription.partitions
    } else if topics.records_since(facts.id).is_some_and(is_newer) {
        0
    } else {
        partitions
    };
    partitions_of(facts.id, first_newer, partitions)
}

fn add_start(groups: &mut Groups, name: &Name, topic_partition: TopicPartition, start: Start) {
    let Some(group) = groups.table.get(name) else { return };
    if lacks_position(group, topic_partition) && has_room_for_starts(name, group) {
        groups.write_start(name, topic_partition, Some(start));
    }
}

fn forget_unneeded_starts(groups: &mut Groups, context: &GroupContext<'_>, name: &Name) {
    let Some(group) = groups.table.get_mut(name) else { return };
    let exists = |it: &TopicPartition| context.topics.name_of(it.topic).is_some();
    group.start_users.retain(|topic_partition, _| exists(topic_partition));
    group.reported_losses.retain(|topic_partition, _| exists(topic_partition));
    group.silent_leaders.retain(|topic_partition, _| exists(topic_partition));
    let subscribed: BTreeSet<TopicId> = group.subscriptions.values().map(|it| it.topic).collect();
    let is_needed =
        |topic: TopicId| subscribed.contains(&topic) || context.topics.is_trashed(topic);
    let unneeded: Vec<_> = group.starts.keys().filter(|it| !is_needed(it.topic)).copied().collect();
    for topic_partition in unneeded {
        groups.write_start(name, topic_partition, None);
    }
}

fn ask_for_log_ranges(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    name: &Name,
    read: &BTreeSet<String>,
) {
    let Some(group) = groups.table.get(name) else { return };
    let subscriptions = read.iter().filter_map(|name| group.subscriptions.get(name.as_str()));
    let existing = subscriptions.filter(|it| context.topics.name_of(it.topic).is_some());
    let partitions = existing.flat_map(|it| partitions_of(it.topic, 0, it.partitions));
    let wanted: Vec<_> = partitions.filter(|it| lacks_position(group, *it)).collect();
    if !wanted.is_empty() && has_room_for_starts(name, group) {
        groups.notices.wanted_ranges.insert(Arc::clone(name), wanted);
    }
}

fn lacks_position(group: &Group, topic_partition: TopicPartition) -> bool {
    !group.offsets.contains_key(&topic_partition) && !group.starts.contains_key(&topic_partition)
}

fn is_purged(topic: TopicId, context: &GroupContext<'_>) -> bool {
    let topics = context.topics;
    topic != TopicId::NONE && topics.was_deleted(topic) && !topics.is_trashed(topic)
}

fn partitions_of(topic: TopicId, first: u32, end: u32) -> impl Iterator<Item = TopicPartition> {
    let indexes = (first..end).filter_map(|index| i32::try_from(index).ok());
    indexes.map(move |index| TopicPartition::new(topic, PartitionIndex::new(index)))
}
