//! The committed offsets of a group.

use std::collections::BTreeMap;

use thalweg_client::admin::{DescribedGroup, DescribedTopicOffsets};
use thalweg_client::{Admin, AdminError, ErrorCode, Offset, PartitionIndex};

use crate::failure::Failure;
use crate::preview::Fingerprint;

/// Offsets by topic and partition.
pub type Offsets = BTreeMap<(String, PartitionIndex), Offset>;

/// The topics that still exist. The committed offsets of a deleted topic are kept for a while,
/// without its name.
pub(super) fn topics(group: &DescribedGroup) -> impl Iterator<Item = &DescribedTopicOffsets> {
    group.offsets.iter().filter(|topic| !topic.name.is_empty())
}

/// The committed offsets.
pub fn committed(group: &DescribedGroup) -> Offsets {
    let mut offsets = Offsets::new();
    for topic in topics(group) {
        let with_offset = topic.partitions.iter().filter(|it| it.committed != Offset::NONE);
        offsets.extend(
            with_offset.map(|entry| ((topic.name.clone(), entry.partition), entry.committed)),
        );
    }
    offsets
}

/// Asks for the committed offsets. An unknown group has none.
pub async fn offsets(admin: &Admin, group: &str) -> Result<Offsets, Failure> {
    let committed = match admin.group_offsets(group).await {
        Err(AdminError::Refused { code: ErrorCode::UnknownGroup, .. }) => Vec::new(),
        committed => committed?,
    };
    Ok(committed
        .into_iter()
        .map(|entry| ((entry.topic.to_string(), entry.partition), entry.offset))
        .collect())
}

/// Changes when a topic of the group is created anew, and with each committed offset.
pub(crate) fn fingerprint(group: &DescribedGroup) -> Fingerprint {
    let ids: Vec<_> = topics(group).map(|topic| topic.topic).collect();
    Fingerprint::of(&(ids, committed(group)))
}
