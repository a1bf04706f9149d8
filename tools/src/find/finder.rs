//! Runs a search, and adds the positions of the groups to its hits.

use thalweg_client::{
    Admin, AdminError, ConsumedRecord, FoundRecord, LeaderEpoch, Search, TopicName,
};

use super::groups::{GroupOffsets, GroupPosition};
use super::report::{Progress, Summary};

/// A matching record.
#[derive(Debug)]
pub(super) struct Hit {
    /// Its leader epoch is unknown.
    pub(super) record: ConsumedRecord,
    /// `None` if the groups were not looked up.
    pub(super) groups: Option<Vec<GroupPosition>>,
}

/// A search with the groups of its topic.
#[derive(Debug)]
pub(super) struct Finder {
    topic: TopicName,
    search: Search,
    /// `None` if the groups are not wanted.
    admin: Option<Admin>,
    /// Fetched at the first hit, so that a search without hits does not wait for the coordinators.
    groups: Option<GroupOffsets>,
}

impl Finder {
    /// With an `admin`, the hits get their groups.
    pub(super) const fn new(topic: TopicName, search: Search, admin: Option<Admin>) -> Self {
        Self { topic, search, admin, groups: None }
    }

    /// The hits of the next step, possibly none; `None` at the end of the search.
    pub(super) async fn next(&mut self) -> Result<Option<Vec<Hit>>, AdminError> {
        let Some(page) = self.search.next().await.transpose()? else { return Ok(None) };
        if let (Some(admin), None, false) = (&self.admin, &self.groups, page.hits.is_empty()) {
            self.groups = Some(GroupOffsets::fetch(admin, self.topic.as_str()).await);
        }
        let partition = page.partition;
        let hit = |FoundRecord { offset, timestamp, key, value, headers }| Hit {
            record: ConsumedRecord {
                topic: self.topic.clone(),
                partition,
                offset,
                leader_epoch: LeaderEpoch::UNCHECKED,
                timestamp,
                key,
                value,
                headers,
            },
            groups: self.groups.as_ref().map(|groups| groups.positions(partition, offset)),
        };
        Ok(Some(page.hits.into_iter().map(hit).collect()))
    }

    pub(super) fn progress(&self) -> Progress {
        self.search.progress().into()
    }

    /// The result so far, apart from the hits.
    pub(super) fn summary(&self) -> Summary {
        Summary {
            complete: self.search.is_complete(),
            progress: self.progress(),
            gaps: self.search.gaps().into_iter().map(Into::into).collect(),
            cursor: self.search.cursor().map(|cursor| cursor.to_string()),
            groups_error: self.groups.as_ref().and_then(|groups| groups.error.clone()),
        }
    }
}
