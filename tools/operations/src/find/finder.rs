//! Runs a search, and adds the positions of the groups to its hits.
//!
//! All partitions are searched, even for a key, because producers differ in how they choose
//! partitions and topics gain partitions. The partition that the default partitioner selects comes
//! first, and the others take turns. Each is searched up to the end that it has at the start.
//!
//! The cursor `0:1500,2-7` stands for partition 0 below offset 1500, and all of partitions 2 to 7.
//! A printed cursor ends with `@` and the id of its topic, and is refused for another topic. It
//! leaves out the damaged, deleted and held-back ranges that were reported already.
//!
//! Brokers compare only stored bytes. Keys and values that are *framed*, which means that they name
//! a schema, are decoded and compared here by a `DecodingFilter`. Without a registry, the summary
//! warns that hits may be missing.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::{
    Admin, Client, ConfigError, ConsumedRecord, FoundRecord, LeaderEpoch, Search, SearchPage,
    StartAt, TopicName,
};
use tokio::task::JoinSet;

use super::decoding::{DecodingFilter, Undecoded};
use super::groups::{GroupOffsets, GroupPosition};
use super::report::{FindProgress, FindSummary, UndecodedValues};
use super::request::FindRequest;
use super::sample::has_framed_keys;
use crate::{Failure, values};

/// The reason why records with a schema were not compared.
const NO_REGISTRY: &str = "keys or values seem to have a schema, and only their bytes were compared; name their registry \
    with `--schema-registry URL`, or in the broker's `schema_registry.url` for its HTTP API and console";

const SAMPLE_TIME_MAX: Duration = Duration::from_secs(5);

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
    request: FindRequest,
    /// The sample of keys that runs beside a search by key without a registry.
    sample: JoinSet<Option<bool>>,
    /// `None` once that sample has failed.
    has_framed_keys: Option<bool>,
}

impl Finder {
    /// Checks the request, and finds the partitions to search.
    pub fn start<'a>(
        client: &'a Client,
        request: &'a FindRequest,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Self::start_with_sample_time(client, request, SAMPLE_TIME_MAX)
    }

    /// Like [`Self::start`], with another time limit for the sample of keys.
    pub(crate) fn start_with_sample_time<'a>(
        client: &'a Client,
        request: &'a FindRequest,
        sample_time: Duration,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let topic = TopicName::new(&request.topic).map_err(ConfigError::from)?;
            let mut filter = request.filter();
            let decoding = DecodingFilter::new(request, &filter).await;
            let search = match decoding.clone() {
                Some(decoding) => {
                    let may_be_framed = request.has_key_texts()
                        && has_framed_keys(client.clone(), request.clone(), sample_time).await
                            != Some(false);
                    // The key index knows only stored bytes, and would miss framed keys. So the
                    // brokers scan for the text, and `decoding` compares the whole key.
                    if let Some(text) = request.key_text().filter(|_| may_be_framed) {
                        filter.key = None;
                        filter = filter.key_contains(text);
                    }
                    // With a list of keys, the brokers choose between index and scan by this flag.
                    filter.decodes_key &= may_be_framed || filter.keys.is_empty();
                    let keep = move |records| Arc::clone(&decoding).keep(records);
                    request.search(client, filter.pass_framed()).refine(keep)
                }
                None => request.search(client, filter),
            };
            let mut sample = JoinSet::new();
            if decoding.is_none() && request.has_key_texts() {
                sample.spawn(has_framed_keys(client.clone(), request.clone(), sample_time));
            }
            Ok(Self {
                topic,
                search: search.start().await?,
                decoding,
                admin: request.with_groups.then(|| client.admin()),
                groups: None,
                held: Vec::new(),
                request: request.clone(),
                sample,
                has_framed_keys: Some(false),
            })
        })
    }

    /// The hits of the next step, possibly none; `None` at the end of the search. Cancel-safe.
    pub async fn next(&mut self) -> Result<Option<Vec<Hit>>, Failure> {
        if self.held.is_empty() {
            let page = self.search.next().await.transpose()?;
            self.check_conditions(page.is_some())?;
            let Some(page) = page else {
                self.finish_sample().await;
                return Ok(None);
            };
            self.hold(page);
        }
        if let (Some(admin), None, false) = (&self.admin, &self.groups, self.held.is_empty()) {
            self.groups = Some(GroupOffsets::fetch(admin, self.topic.as_str()).await);
        }
        Ok(Some(self.take_held()))
    }

    /// Fails at the end of the search if a condition was unreadable, such as `due=01/02/2030` for a
    /// date. Hits show that the condition was meant for the records of another schema.
    fn check_conditions(&self, has_page: bool) -> Result<(), Failure> {
        let is_at_end = || !has_page || self.search.cursor().is_none();
        match self.decoding.as_ref().and_then(|decoding| decoding.refusal()) {
            Some(reason) if self.search.progress().hits == 0 && is_at_end() => {
                Err(Failure::usage(reason))
            }
            _ => Ok(()),
        }
    }

    /// A search that has stopped early or failed must not wait for the sample, which may fail in
    /// the same way.
    async fn finish_sample(&mut self) {
        if self.search.cursor().is_none()
            && let Some(sampled) = self.sample.join_next().await
        {
            self.has_framed_keys = sampled.ok().flatten();
        }
    }

    /// Whether the search may have missed keys with a schema, although its summary does not say so.
    pub(crate) const fn has_failed_sample(&self) -> bool {
        self.has_framed_keys.is_none()
    }

    /// The hits that a cancelled [`Self::next`] has left. A search that is given up must return
    /// them before its summary.
    pub fn take_held(&mut self) -> Vec<Hit> {
        let mut hits = std::mem::take(&mut self.held);
        for Hit { record, groups } in &mut hits {
            *groups = self
                .groups
                .as_ref()
                .and_then(|offsets| offsets.positions(record.partition, record.offset));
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

    pub fn progress(&self) -> FindProgress {
        self.search.progress().into()
    }

    /// The result so far, apart from the hits.
    pub fn summary(&self) -> FindSummary {
        let undecoded = self.undecoded();
        let progress = self.progress();
        FindSummary {
            complete: self.search.is_complete() && undecoded.is_none(),
            progress,
            gaps: self.search.gaps().into_iter().map(Into::into).collect(),
            cursor: self.search.cursor().map(|cursor| cursor.to_string()),
            groups_error: self.groups.as_ref().and_then(|groups| groups.error.clone()),
            undecoded,
            hints: if progress.hits == 0 { self.hints() } else { Vec::new() },
        }
    }

    fn hints(&self) -> Vec<String> {
        let mut hints = self.request.hints();
        let is_bounded =
            self.request.from != StartAt::Earliest || self.request.until != StartAt::Latest;
        if is_bounded && self.search.is_complete() && self.search.progress().offsets_searched == 0 {
            hints.push("the range is empty; a bare number is an offset, and a time is written as 2018-02-01 or @1517443200000".to_owned());
        }
        if let (StartAt::Earliest, deleted @ 1..) =
            (self.request.from, self.search.deleted_offsets())
        {
            let offsets = values::count(deleted, "earlier offset");
            hints.push(format!("the search has begun after {offsets}, whose records were deleted"));
        }
        hints
    }

    fn undecoded(&self) -> Option<UndecodedValues> {
        let Undecoded { count, first_error } = match &self.decoding {
            Some(decoding) => decoding.undecoded().clone(),
            None => Undecoded {
                count: self
                    .search
                    .progress()
                    .undecoded
                    .max(u64::from(self.has_framed_keys == Some(true))),
                first_error: None,
            },
        };
        if let Some(error) = first_error {
            return Some(UndecodedValues { count, error: error.to_string(), is_failure: true });
        }
        (count > 0).then(|| UndecodedValues {
            count,
            error: NO_REGISTRY.to_owned(),
            is_failure: false,
        })
    }
}
