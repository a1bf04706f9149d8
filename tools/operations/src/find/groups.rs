//! The committed offsets of the groups that read a topic, which tell who has passed a record.
//!
//! A queue finishes records in any order. It has passed those below its start offset. It has not
//! passed the record at that offset, which is its oldest unfinished record, nor any that it has not
//! looked at yet. For the records in between, the result says that it *may have passed* them.
//!
//! The offsets are fetched once, at the first hit, for the groups that the user may describe. If a
//! coordinator is unavailable, the hits are printed with a warning, and a hit for which no group
//! was found has `groups: null` instead of an empty list. `--no-groups` skips the lookup.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::GroupDetails;
use thalweg_client::{Admin, AdminError, ErrorCode, Offset, PartitionIndex};

use crate::groups::DESCRIBED_MAX;

/// The position of a group relative to a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct GroupPosition {
    pub group: String,
    /// `None` if a member owns the partition, but nothing is committed yet.
    pub committed: Option<i64>,
    /// Whether the committed offset is higher than the record's. A reset causes that too.
    pub passed: bool,
    /// Present if the group is a queue that has looked beyond the record, and has an older
    /// unfinished record. Only its leader knows whether the record is finished.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_have_passed: bool,
}

/// A group in one partition.
#[derive(Debug)]
struct Reader {
    group: String,
    committed: Offset,
    /// No record from this offset on has been passed. Only in a queue it lies beyond `committed`.
    end: Offset,
}

/// The groups of one topic at one moment.
#[derive(Debug, Default)]
pub struct GroupOffsets {
    /// Sorted by the group's name.
    committed: BTreeMap<PartitionIndex, Vec<Reader>>,
    /// Why groups may be missing. Groups that the user may not describe are missing silently.
    pub error: Option<String>,
}

impl GroupOffsets {
    /// Asks the coordinators. A failure is kept instead of returned, because hits are useful
    /// without their groups.
    pub async fn fetch(admin: &Admin, topic: &str) -> Self {
        let mut offsets = Self::default();
        if let Err(error) = offsets.add_all(admin, topic).await {
            offsets.error = Some(error.to_string());
        }
        offsets
    }

    async fn add_all(&mut self, admin: &Admin, topic: &str) -> Result<(), AdminError> {
        let listing = admin.list_groups_of_topic(topic).await?;
        self.error = listing.missing.first().map(|shard| shard.error.to_string());
        let names: Vec<String> = listing.groups.into_iter().map(|it| it.group).collect();
        for names in names.chunks(DESCRIBED_MAX) {
            for group in admin.describe_groups(names).await? {
                self.add(&group, topic);
            }
        }
        Ok(())
    }

    fn add(&mut self, GroupDetails { group, queue, .. }: &GroupDetails, topic: &str) {
        if let Some(error) = &group.error
            && !matches!(error.code, ErrorCode::UnknownGroup | ErrorCode::NotAuthorized)
        {
            self.error = Some(error.to_string());
        }
        for topic in group.offsets.iter().filter(|it| it.name == topic) {
            let figures = queue.iter().flatten().filter(|it| it.topic == topic.topic);
            let ends: BTreeMap<_, _> =
                figures.map(|figures| (figures.partition, figures.end)).collect();
            for offset in &topic.partitions {
                let committed = offset.committed;
                // A queue has no figures for a partition whose leader does not answer.
                let otherwise = if queue.is_some() { Offset::new(i64::MAX) } else { committed };
                let end = ends.get(&offset.partition).copied().unwrap_or(otherwise);
                let readers = self.committed.entry(offset.partition).or_default();
                readers.push(Reader { group: group.group.clone(), committed, end });
            }
        }
    }

    /// The groups that read the partition, with their positions relative to `offset`. `None` if a
    /// failure leaves open whether any group reads it.
    pub fn positions(
        &self,
        partition: PartitionIndex,
        offset: Offset,
    ) -> Option<Vec<GroupPosition>> {
        let position = |Reader { group, committed, end }: &Reader| GroupPosition {
            group: group.clone(),
            committed: (*committed != Offset::NONE).then_some(committed.get()),
            passed: *committed > offset,
            may_have_passed: *committed < offset && offset < *end,
        };
        match self.committed.get(&partition) {
            Some(groups) => Some(groups.iter().map(position).collect()),
            None => self.error.is_none().then(Vec::new),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_lookup_does_not_mean_no_groups() {
        let [read, other] = [0, 1].map(PartitionIndex::new);
        let reader =
            Reader { group: "billing".to_owned(), committed: Offset::ZERO, end: Offset::ZERO };
        let committed = BTreeMap::from([(read, vec![reader])]);
        let mut offsets = GroupOffsets { committed, error: None };
        assert_eq!(offsets.positions(other, Offset::ZERO), Some(Vec::new()));
        offsets.error = Some("no coordinator".to_owned());
        assert_eq!(offsets.positions(other, Offset::ZERO), None);
        assert_eq!(offsets.positions(read, Offset::ZERO).unwrap().len(), 1);
    }
}
