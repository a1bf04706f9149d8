//! Formats states and members of groups for all tables and messages.

use std::collections::BTreeSet;

use thalweg_client::AssignedTopic;
use thalweg_client::admin::{
    DescribedGroup, DescribedMember, GroupKind, GroupState, GroupSubscription,
};

use crate::values;

/// The note for a result that covers only the visible topics of a group or queue.
pub fn hidden_note(hidden_topics: u32, is_queue: bool) -> Option<String> {
    (hidden_topics > 0).then(|| {
        let topics = values::count(hidden_topics, "topic");
        let noun = if is_queue { "queue" } else { "group" };
        format!("this leaves out {topics} of the {noun} that this user may not describe")
    })
}

pub const fn state(state: GroupState) -> &'static str {
    match state {
        GroupState::Empty => "empty",
        GroupState::Assigning => "assigning",
        GroupState::Reconciling => "reconciling",
        GroupState::Stable => "stable",
    }
}

pub const fn kind(kind: GroupKind) -> &'static str {
    match kind {
        GroupKind::Queue => "queue",
        GroupKind::Consumer => "consumer",
        GroupKind::Classic => "classic",
    }
}

/// Length of shortened member ids, enough to distinguish the members of a typical group.
const SHORT_CHARS: usize = 8;

/// A longer name of a client is left out of the names of its members.
const CLIENT_BYTES_MAX: usize = 32;

/// A longer list of topics or partitions is replaced by their number.
const LIST_BYTES_MAX: usize = 60;

/// The names of members in tables.
pub struct Names {
    are_short: bool,
}

impl Names {
    /// Chooses the names; shortens ids if they stay unique.
    pub fn of(group: &DescribedGroup) -> Self {
        let ids = || group.members.iter().map(|member| member.member.as_str());
        let cut: BTreeSet<&str> = ids().map(short).collect();
        Self { are_short: cut.len() == ids().count() }
    }

    /// The name for a member id; `-` for none.
    pub fn name<'a>(&self, id: &'a str) -> &'a str {
        match id {
            "" => "-",
            id if self.are_short => short(id),
            id => id,
        }
    }
}

/// Shortens an id after `SHORT_CHARS` characters of its random part. The ids of Kafka's classic
/// members have the client's name before a UUID, and keep that name unless it is as long as those
/// of Kafka Streams.
fn short(id: &str) -> &str {
    const UUID_PARTS: [usize; 5] = [12, 4, 4, 4, 8];
    const UUID_BYTES: usize = 36;
    let has_uuid = id.rsplit('-').map(str::len).take(UUID_PARTS.len()).eq(UUID_PARTS);
    let (client, random) = id.split_at(if has_uuid { id.len() - UUID_BYTES } else { 0 });
    let rest = random.char_indices().nth(SHORT_CHARS).map_or(0, |(at, _)| random.len() - at);
    let kept = if client.len() > CLIENT_BYTES_MAX { random } else { id };
    kept.split_at(kept.len() - rest).0
}

/// Lists members in a sentence, with client and host.
pub fn listed(members: &[DescribedMember]) -> String {
    const MEMBERS_MAX: usize = 6;
    let more = members.len().saturating_sub(MEMBERS_MAX);
    let each = members.iter().take(MEMBERS_MAX).map(|member| {
        let name = member.instance.as_deref().unwrap_or_else(|| short(&member.member));
        format!("{name} ({} from {})", member.client_name, member.host)
    });
    let text = values::printable(&each.collect::<Vec<_>>().join(", "));
    if more > 0 { format!("{text} and {more} more") } else { text }
}

/// The topics and the pattern of a subscription.
pub fn subscribed(subscription: &GroupSubscription) -> String {
    let pattern = subscription.pattern.iter().map(|pattern| format!("/{pattern}/"));
    let all: Vec<String> = subscription.names.iter().cloned().chain(pattern).collect();
    let listed = all.join(",");
    if listed.len() > LIST_BYTES_MAX && all.len() > 1 && subscription.pattern.is_none() {
        return values::count(all.len(), "topic");
    }
    listed
}

/// The partitions that a member owns, and those that it will own if they differ.
pub fn owns(member: &DescribedMember) -> String {
    let listed = |topics: &[AssignedTopic]| {
        let each = topics.iter().filter(|topic| !topic.partitions.is_empty()).map(|topic| {
            let numbers: Vec<String> = topic.partitions.iter().map(ToString::to_string).collect();
            format!("{}:{}", topic.name, numbers.join(","))
        });
        let all = each.collect::<Vec<_>>().join(" ");
        match topics.iter().map(|topic| topic.partitions.len()).sum::<usize>() {
            0 => "-".to_owned(),
            count if all.len() > LIST_BYTES_MAX => values::count(count, "partition"),
            _ => all,
        }
    };
    let owned = listed(&member.owned);
    let target = listed(&member.target);
    if owned == target { owned } else { format!("{owned} -> {target}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_name_keeps_a_random_part() {
        let uuid = "815ae923-0c1d-4e2f-9a3b-5c6d7e8f9a0b";
        for client in ["", "rdkafka-", "consumer-billing-1-", "zähler-"] {
            assert_eq!(short(&format!("{client}{uuid}")), format!("{client}815ae923"));
        }
        let thread = format!("counts-{uuid}-StreamThread-1-consumer-{uuid}");
        assert_eq!(short(&thread), "815ae923");
        assert_eq!(short("hQx3-Zk0TJ2m9bWc1dE5fg"), "hQx3-Zk0");
        assert_eq!(short("äöü"), "äöü");
    }
}
