//! Runs a search, and adds the positions of the groups to its hits.

use std::sync::Arc;

use thalweg_client::{
    Admin, Client, ConfigError, ConsumedRecord, FoundRecord, LeaderEpoch, Search, SearchPage,
    TopicName,
};

use super::decoding::{DecodingFilter, Undecoded};
use super::groups::{GroupOffsets, GroupPosition};
use super::report::{Progress, Summary, UndecodedValues};
use super::request::FindRequest;
use crate::Failure;

/// A matching record.
#[derive(Debug)]
pub struct Hit {
    /// Its leader epoch is unknown.
    pub record: ConsumedRecord,
    /// `None` if the groups were not looked up, or if the lookup has failed without finding any.
    pub groups: Option<Vec<GroupPosition>>,
}

/// A search with the groups of its topic.
#[derive(Debug)]
pub struct Finder {
    topic: TopicName,
    search: Search,
    decoding: Option<Arc<DecodingFilter>>,
    /// `None` if the groups are not wanted.
    admin: Option<Admin>,
    /// Fetched at the first hit, so that a search without hits does not wait for the coordinators.
    groups: Option<GroupOffsets>,
    /// Hits that wait for their groups. The cursor has passed them already.
    held: Vec<Hit>,
}

impl Finder {
    /// Checks the request, and finds the partitions to search.
    pub async fn start(client: &Client, request: &FindRequest) -> Result<Self, Failure> {
        let topic = TopicName::new(&request.topic).map_err(ConfigError::from)?;
        let filter = request.filter();
        let decoding = DecodingFilter::new(&request.decoder, &filter);
        let search = match decoding.clone() {
            Some(decoding) => request
                .search(client, filter.pass_framed())
                .refine(move |records| Arc::clone(&decoding).keep(records)),
            None => request.search(client, filter),
        };
        let search = search.start().await?;
        let admin = request.with_groups.then(|| client.admin());
        Ok(Self { topic, search, decoding, admin, groups: None, held: Vec::new() })
    }

    /// The hits of the next step, possibly none; `None` at the end of the search. Cancel-safe.
    pub async fn next(&mut self) -> Result<Option<Vec<Hit>>, Failure> {
        if self.held.is_empty() {
            let Some(page) = self.search.next().await.transpose()? else { return Ok(None) };
            self.hold(page);
        }
        if let (Some(admin), None, false) = (&self.admin, &self.groups, self.held.is_empty()) {
            self.groups = Some(GroupOffsets::fetch(admin, self.topic.as_str()).await);
        }
        Ok(Some(self.take_held()))
    }

    /// The hits that a cancelled [`Self::next`] has left. A search that is given up must return them before its summary.
    pub fn take_held(&mut self) -> Vec<Hit> {
        let mut hits = std::mem::take(&mut self.held);
        for Hit { record, groups } in &mut hits {
            *groups =
                self.groups.as_ref().and_then(|it| it.positions(record.partition, record.offset));
        }
        hits
    }

    fn hold(&mut self, page: SearchPage) {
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
            groups: None,
        };
        self.held = page.hits.into_iter().map(hit).collect();
    }

    pub fn progress(&self) -> Progress {
        self.search.progress().into()
    }

    /// The result so far, apart from the hits.
    pub fn summary(&self) -> Summary {
        let undecoded = self.decoding.as_ref().map(|it| it.undecoded().clone());
        let Undecoded { count, first_error } = undecoded.unwrap_or_default();
        Summary {
            complete: self.search.is_complete() && count == 0,
            progress: self.progress(),
            gaps: self.search.gaps().into_iter().map(Into::into).collect(),
            cursor: self.search.cursor().map(|cursor| cursor.to_string()),
            groups_error: self.groups.as_ref().and_then(|groups| groups.error.clone()),
            undecoded: first_error.map(|error| UndecodedValues { count, error: error.to_string() }),
        }
    }
}
