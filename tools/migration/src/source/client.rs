//! The handle through which the copier reads the source.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::BoxFuture;
use thalweg_protocol::access::{Acl, Quota};
use thalweg_protocol::{BrokerId, ClusterId, Offset, PartitionIndex};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::access::{self, Described, Protection, Visibility};
use super::brokers::Brokers;
use super::error::SourceError;
use super::fetcher::Fetcher;
use super::groups::{self, GroupOffsets, SourceGroup};
use super::offsets::{self, Boundary};
use super::options::SourceOptions;
use super::retry::retrying;
use super::settings::{self, Setting};
use super::topics::{SourceLeaders, SourceTopic};
use super::views::BrokerView;

/// The source logs each denial, so the user's rights are rarely checked again.
const VISIBILITY_AGE_MAX: Duration = Duration::from_mins(10);

/// A cluster with Kafka's protocol. Cheap to clone.
///
/// Methods that take a list return a result for each entry, in the same order. All of them can be
/// cancelled.
#[derive(Clone, Debug)]
pub struct Source {
    brokers: Arc<Brokers>,
    leaders: Arc<SourceLeaders>,
    visibility: Arc<Mutex<Option<(Instant, Visibility)>>>,
}

impl Source {
    /// Logs in, and learns the cluster id that every later connection must show.
    pub fn connect(options: SourceOptions) -> BoxFuture<'static, Result<Self, SourceError>> {
        Box::pin(async move {
            let brokers = Arc::new(Brokers::connect(options).await?);
            Ok(Self { brokers, leaders: Arc::default(), visibility: Arc::default() })
        })
    }

    /// The id as Kafka's tools print it.
    pub fn cluster_id(&self) -> &str {
        self.brokers.cluster_id()
    }

    /// Whether the source is this cluster of Thalweg.
    pub fn is_cluster(&self, id: ClusterId) -> bool {
        self.cluster_id() == URL_SAFE_NO_PAD.encode(id.as_bytes())
    }

    /// All topics that the user may describe, sorted by name.
    pub async fn topics(&self) -> Result<Vec<SourceTopic>, SourceError> {
        self.leaders.describe_all(&self.brokers).await
    }

    /// Whether [`Self::topics`] and [`Self::groups`] are complete.
    pub(crate) fn visibility(&self) -> BoxFuture<'_, Result<Visibility, SourceError>> {
        Box::pin(async move {
            let mut known = self.visibility.lock().await;
            if let Some((checked_at, visibility)) = &*known
                && checked_at.elapsed() < VISIBILITY_AGE_MAX
            {
                return Ok(visibility.clone());
            }
            let visibility = access::visibility(&self.brokers, &self.leaders).await?;
            *known = Some((Instant::now(), visibility.clone()));
            Ok(visibility)
        })
    }

    /// Unlike [`Self::topics`], tells a missing topic from a hidden topic.
    pub async fn topics_named(
        &self,
        names: &[String],
    ) -> Result<Vec<Result<SourceTopic, SourceError>>, SourceError> {
        self.leaders.describe(&self.brokers, names).await
    }

    /// Asks the leaders, and retries for about a second.
    pub fn offsets<'a>(
        &'a self,
        partitions: &'a [(String, PartitionIndex)],
        which: Boundary,
    ) -> BoxFuture<'a, Vec<Result<Offset, SourceError>>> {
        Box::pin(async move {
            let attempt =
                |partitions| offsets::list(&self.brokers, &self.leaders, partitions, which);
            retrying(partitions, |_| true, attempt).await
        })
    }

    /// Like [`Self::offsets`], for one partition.
    pub(crate) async fn offset(
        &self,
        topic: &str,
        partition: PartitionIndex,
        which: Boundary,
    ) -> Result<Offset, SourceError> {
        let asked = [(topic.to_owned(), partition)];
        self.offsets(&asked, which).await.remove(0)
    }

    /// The offsets from the log start to the high watermark. The starts are read first.
    pub(crate) async fn bounds(
        &self,
        partitions: &[(String, PartitionIndex)],
    ) -> Vec<Result<Range<Offset>, SourceError>> {
        let starts = self.offsets(partitions, Boundary::Start).await;
        let ends = self.offsets(partitions, Boundary::End).await;
        starts.into_iter().zip(ends).map(|(start, end)| Ok(start?..end?)).collect()
    }

    /// The leaders' log ends, or else their high watermarks.
    pub async fn leaders_ends(
        &self,
        partitions: &[(String, PartitionIndex)],
    ) -> Vec<Result<Offset, SourceError>> {
        let mut ends = self.offsets(partitions, Boundary::LogEnd).await;
        let failed = partitions.iter().zip(&mut ends).filter(|(_, end)| end.is_err());
        let (asked, failed): (Vec<_>, Vec<_>) = failed.map(|(at, end)| (at.clone(), end)).unzip();
        for (end, found) in failed.into_iter().zip(self.offsets(&asked, Boundary::End).await) {
            *end = found;
        }
        ends
    }

    /// These topics as each broker describes them. Leaves out the brokers that do not answer.
    pub async fn views(&self, topics: &[String]) -> Vec<BrokerView> {
        self.brokers.views(topics).await
    }

    /// The log ends of the replicas on one broker. Asks once, and may leave partitions out.
    pub async fn log_ends(
        &self,
        broker: BrokerId,
        partitions: &[(String, PartitionIndex)],
    ) -> BTreeMap<(String, PartitionIndex), Result<Offset, SourceError>> {
        offsets::log_ends(&self.brokers, broker, partitions).await
    }

    /// The effective settings of each topic.
    pub async fn topic_settings(
        &self,
        topics: &[String],
    ) -> Result<Vec<Result<Vec<Setting>, SourceError>>, SourceError> {
        settings::describe(&self.brokers, settings::TOPIC, topics).await
    }

    /// The effective settings of each group, which exist from Kafka 4.0 on.
    pub async fn group_settings(
        &self,
        groups: &[SourceGroup],
    ) -> Result<Vec<Result<Vec<Setting>, SourceError>>, SourceError> {
        let names: Vec<String> = groups.iter().map(|group| group.name.clone()).collect();
        settings::describe(&self.brokers, settings::GROUP, &names).await
    }

    /// All groups that the user may describe, sorted by name. Fails if a coordinator is missing.
    pub async fn groups(&self) -> Result<Vec<SourceGroup>, SourceError> {
        groups::list(&self.brokers, &self.leaders).await
    }

    /// Retries for about a second, also while a transaction is about to change an offset.
    pub fn group_offsets<'a>(
        &'a self,
        groups: &'a [SourceGroup],
    ) -> BoxFuture<'a, Vec<Result<GroupOffsets, SourceError>>> {
        Box::pin(async move {
            let attempt = |groups| groups::offsets(&self.brokers, groups);
            retrying(groups, |found: &GroupOffsets| found.unstable.is_empty(), attempt).await
        })
    }

    /// Whether each group has members now. Retries for about a second.
    pub async fn has_members(&self, groups: &[SourceGroup]) -> Vec<Result<bool, SourceError>> {
        retrying(groups, |_| true, |groups| groups::have_members(&self.brokers, groups)).await
    }

    pub async fn acls(&self) -> Result<Described<Acl>, SourceError> {
        access::acls(&self.brokers).await
    }

    pub(crate) fn protection(&self) -> BoxFuture<'_, Result<Protection, SourceError>> {
        Box::pin(access::protection(&self.brokers))
    }

    /// Fails as unsupported before Kafka 2.6.
    pub async fn quotas(&self) -> Result<Described<Quota>, SourceError> {
        access::quotas(&self.brokers).await
    }

    /// A fetcher for the partitions of one leader. It connects at its first fetch.
    pub fn fetcher(&self, leader: BrokerId) -> Fetcher {
        Fetcher::new(Arc::clone(&self.brokers), leader)
    }
}
