//! Finds the former topics of each group, and stores when the group has left them.
//!
//! Such topics are no part of its lag, and a retention that is set ends their offsets although the
//! group has members. The *departure*, which is the time at which the group left a topic, is
//! stored, so that a load does not restart the retention.
//!
//! ```text
//! read   -> former: the members read other topics, and no member reads this topic
//! former -> read:   a member subscribes to it; or the group has no members, and commits in it or
//!                   has no other offsets
//! ```
//!
//! A queue has no former topics: its jobs wait for a worker, which need not be a member.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_protocol::TopicId;

use crate::group::Group;
use crate::options::{ClusterTopics, GroupContext};
use crate::record::{Name, ShardRecord};
use crate::state::Groups;

/// Makes the stored departures of a group match its former topics.
pub(crate) fn note_departures(groups: &mut Groups, context: &GroupContext<'_>, name: &Name) {
    let Some(group) = groups.table.get(name) else { return };
    let former = former_topics(group, context.topics);
    let stored: BTreeSet<TopicId> = group.departures.keys().copied().collect();
    for topic in former.symmetric_difference(&stored) {
        let time = former.contains(topic).then_some(context.wall);
        groups.write(ShardRecord::Departure(Arc::clone(name), *topic, time));
    }
}

/// Does the same for all groups, including those that an upgrade or a rebalance has left
/// outdated.
pub(crate) fn note_all_departures(groups: &mut Groups, context: &GroupContext<'_>) {
    // In order, so that equal histories write equal records.
    let names: BTreeSet<Name> = groups.table.iter().map(|(name, _)| Arc::clone(name)).collect();
    for name in &names {
        note_departures(groups, context, name);
    }
}

pub(crate) fn former_topics(group: &Group, topics: &dyn ClusterTopics) -> BTreeSet<TopicId> {
    // Spares each cleaning a look at the offsets of unused groups.
    let has_left_nothing = group.is_empty() && group.departures.is_empty();
    if group.is_queue() || has_left_nothing {
        return BTreeSet::new();
    }
    let Some(mut read) = group.subscribed_topics(topics) else { return BTreeSet::new() };
    // The leader of a classic group may assign topics to which nobody has subscribed.
    read.extend(group.classic_owners(topics).keys().map(|topic_partition| topic_partition.topic));
    let own = group
        .offsets
        .keys()
        .filter(|topic_partition| !group.is_at_source(**topic_partition, topics));
    let with_offsets: BTreeSet<TopicId> =
        own.map(|topic_partition| topic_partition.topic).collect();
    let was_left = |topic: &TopicId| group.departures.contains_key(topic);
    if group.is_empty() && with_offsets.iter().all(was_left) {
        return BTreeSet::new();
    }
    let is_former = |topic: &TopicId| {
        // Members that read nothing prove no change, and neither does metadata without the topic.
        let is_unknown = read.is_empty() || topics.name_of(*topic).is_none();
        if is_unknown { was_left(topic) } else { !read.contains(topic) }
    };
    with_offsets.into_iter().filter(is_former).collect()
}
