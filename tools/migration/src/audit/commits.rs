//! The parts that the comparisons of a group's commits share.

use thalweg_client::Offset;
use thalweg_client::admin::{DescribedGroup, DescribedOffset};

use crate::source::GroupOffset;

/// The target's commit in the partition of an offset of the source.
pub(crate) fn commit_in<'a>(
    ours: &'a DescribedGroup,
    theirs: &GroupOffset,
) -> Option<&'a DescribedOffset> {
    let topic = ours.offsets.iter().find(|topic| topic.name == theirs.topic)?;
    let found = topic.partitions.iter().find(|it| it.partition == theirs.partition);
    found.filter(|it| it.committed != Offset::NONE)
}
