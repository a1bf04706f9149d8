//! Writes the subscription and the assignment of any member as a classic consumer would, for tools
//! that know only `DescribeGroups`.

use std::collections::BTreeSet;

use bytes::Bytes;
use thalweg_protocol::codec::Writer;
use thalweg_protocol::kafka::Wire;

use crate::coordinator::{AssignedTopic, DescribedMember};

/// The format has no patterns, so the member's assigned topics stand for its pattern.
pub(super) fn subscription(member: &DescribedMember) -> Bytes {
    let assigned = owned_topics(member).map(|topic| &topic.name);
    let names: BTreeSet<_> = member.subscription.names.iter().chain(assigned).collect();
    in_version_0(|writer| {
        writer.count(names.len());
        for name in names {
            name.encode(writer);
        }
    })
}

pub(super) fn assignment(member: &DescribedMember) -> Bytes {
    in_version_0(|writer| {
        writer.count(owned_topics(member).count());
        for topic in owned_topics(member) {
            topic.name.encode(writer);
            topic.partitions.encode(writer);
        }
    })
}

/// Leaves out deleted topics, which have no name any more.
fn owned_topics(member: &DescribedMember) -> impl Iterator<Item = &AssignedTopic> {
    member.owned.iter().filter(|topic| !topic.name.is_empty())
}

fn in_version_0(write_topics: impl FnOnce(&mut Writer)) -> Bytes {
    let mut writer = Writer::new();
    writer.u16(0);
    write_topics(&mut writer);
    let user_data: Option<Bytes> = None;
    user_data.encode(&mut writer);
    writer.into_bytes()
}
