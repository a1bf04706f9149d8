//! Finds the groups that nobody uses, and deletes them.

use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{GroupDetails, GroupState};
use thalweg_client::{Admin, LeaderEpoch};

use super::change::GroupDeletion;
use super::limits::DESCRIBED_MAX;
use super::offsets::{committed, topics};
use crate::failure::Failure;
use crate::migration::PROGRESS_GROUP;
use crate::preview::{Fingerprint, Preview as _};
use crate::results::Listing;

/// Selects the groups to delete.
#[derive(Clone, Debug)]
pub struct PruneFilter {
    pub prefix: String,
    /// The shortest time without a member and without a commit.
    pub unused_for: Duration,
}

/// The unused groups, and what became of them.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Pruning {
    pub groups: Vec<UnusedGroup>,
    /// The number of groups without members that stay, because they were used more recently.
    pub recently_used: usize,
    /// The number of groups without members that stay, because their last use or some of their
    /// topics are not known.
    pub unknown: usize,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct UnusedGroup {
    pub group: String,
    /// The time without a member and without a commit; null if it is not known.
    pub unused_ms: Option<i64>,
    pub topics: Vec<String>,
    /// The number of its committed offsets.
    pub offsets: usize,
    /// False in a dry run.
    pub deleted: bool,
    /// The reason why its deletion has failed.
    pub error: Option<String>,
    #[serde(skip)]
    fingerprint: Fingerprint,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GroupUse {
    Unused,
    RecentlyUsed,
    Unknown,
    /// A queue, or a group of a migration. These need no members.
    Exempt,
}

impl PruneFilter {
    fn judge(&self, details: &GroupDetails) -> GroupUse {
        let group = &details.group;
        let mut offsets = topics(group).flat_map(|topic| &topic.partitions);
        let is_copied = offsets.any(|offset| offset.leader_epoch == LeaderEpoch::COPIED);
        let lacks_time = details.unused_for.is_none() && !self.unused_for.is_zero();
        let is_recent = details.unused_for.is_some_and(|time| time < self.unused_for);
        if details.queue.is_some() || is_copied || group.group == PROGRESS_GROUP {
            GroupUse::Exempt
        } else if group.error.is_some() || details.hidden_topics > 0 || lacks_time {
            GroupUse::Unknown
        } else if is_recent || !group.members.is_empty() {
            GroupUse::RecentlyUsed
        } else {
            GroupUse::Unused
        }
    }
}

impl Pruning {
    /// Finds the groups, and changes nothing.
    pub fn plan<'a>(
        admin: &'a Admin,
        filter: &'a PruneFilter,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let listed = admin.list_groups(&[GroupState::Empty]).await?;
            let listing = Listing::new(listed.groups, "groups", &listed.missing);
            listing.check()?;
            let mut names: Vec<String> = listing.items.into_iter().map(|it| it.group).collect();
            names.retain(|name| name.starts_with(&filter.prefix));
            let mut pruning = Self::default();
            for names in names.chunks(DESCRIBED_MAX) {
                for details in admin.describe_groups(names).await? {
                    match filter.judge(&details) {
                        GroupUse::Unused => pruning.groups.push(UnusedGroup::of(&details)),
                        GroupUse::RecentlyUsed => pruning.recently_used += 1,
                        GroupUse::Unknown => pruning.unknown += 1,
                        GroupUse::Exempt => {}
                    }
                }
            }
            Ok(pruning)
        })
    }

    /// Deletes the planned groups that are unused and unchanged, because a confirmation may take
    /// long. Each group notes its own result, also if this fails halfway.
    pub fn execute<'a>(
        &'a mut self,
        admin: &'a Admin,
        filter: &'a PruneFilter,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            for groups in self.groups.chunks_mut(DESCRIBED_MAX) {
                let names: Vec<String> = groups.iter().map(|it| it.group.clone()).collect();
                let described = admin.describe_groups(&names).await?;
                let mut deletions = Vec::new();
                for (group, details) in groups.iter_mut().zip(described) {
                    let is_same = GroupDeletion::of(&details).fingerprint() == group.fingerprint;
                    if is_same && filter.judge(&details) == GroupUse::Unused {
                        deletions.push(group.delete(admin));
                    } else {
                        group.error = Some("it has changed since it was listed".to_owned());
                    }
                }
                join_all(deletions).await;
            }
            Ok(())
        })
    }
}

impl UnusedGroup {
    fn of(details: &GroupDetails) -> Self {
        Self {
            group: details.group.group.clone(),
            unused_ms: details.unused_for.and_then(|time| i64::try_from(time.as_millis()).ok()),
            topics: topics(&details.group).map(|topic| topic.name.clone()).collect(),
            offsets: committed(&details.group).len(),
            deleted: false,
            error: None,
            fingerprint: GroupDeletion::of(details).fingerprint(),
        }
    }

    async fn delete(&mut self, admin: &Admin) {
        match admin.delete_group(&self.group).await {
            Ok(()) => self.deleted = true,
            Err(error) => self.error = Some(Failure::from(error).into_text()),
        }
    }
}
