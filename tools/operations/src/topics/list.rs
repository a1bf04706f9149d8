//! Lists all topics, or selects some in the notation of ACLs: `orders`, `team01.*` or `*`.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::access::WILDCARD;
use thalweg_client::{Admin, AdminError, DescribedTopic, ErrorCode, TopicId};
use tokio::time::timeout;

use super::count::RecordCount;
use crate::access::topic_pattern;
use crate::migration::mirror_source;
use crate::remote::{is_tiered, remote_sizes};
use crate::{Failure, FailureKind};

/// After this time, a list goes without the sizes in the store.
const STORE_WAIT_MAX: Duration = Duration::from_secs(2);

/// The name and the dimensions of a topic.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicSummary {
    #[serde(flatten)]
    pub names: TopicNames,
    pub partitions: i64,
    pub replication_factor: i64,
}

/// A topic in a list.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ListedTopic {
    #[serde(flatten)]
    pub summary: TopicSummary,
    /// Whether only brokers may write to the topic.
    pub internal: bool,
    /// Whether the topic is a read-only mirror of another cluster.
    pub mirror: bool,
    #[serde(skip)]
    pub content: TopicContent,
}

/// How much a topic holds. A figure is `None` while it is not known.
#[derive(Clone, Copy, Debug, Default)]
pub struct TopicContent {
    pub records: Option<RecordCount>,
    /// The size of the leaders' logs.
    pub log_bytes: Option<u64>,
    pub is_tiered: bool,
    pub remote_bytes: Option<u64>,
}

impl TopicContent {
    fn of(topic: &DescribedTopic, remote_bytes: Option<u64>) -> Self {
        let sizes = topic.partitions.iter().map(|log| u64::try_from(log.log_bytes).ok());
        Self {
            records: Some(RecordCount::of(topic)),
            log_bytes: sizes.sum(),
            is_tiered: is_tiered(topic),
            remote_bytes,
        }
    }
}

/// The JSON fields for a topic's name and id, which all commands share.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicNames {
    pub topic: String,
    pub topic_id: String,
}

impl TopicNames {
    pub(super) fn new(topic: String, id: TopicId) -> Self {
        Self { topic, topic_id: id.to_string() }
    }
}

impl TopicSummary {
    pub(super) fn new(
        name: String,
        id: TopicId,
        partitions: impl TryInto<i64>,
        replication_factor: impl TryInto<i64>,
    ) -> Self {
        let partitions = partitions.try_into().unwrap_or(i64::MAX);
        let replication_factor = replication_factor.try_into().unwrap_or(i64::MAX);
        Self { names: TopicNames::new(name, id), partitions, replication_factor }
    }
}

/// The topics that the user may see, by name.
pub fn list(admin: &Admin) -> BoxFuture<'_, Result<Vec<ListedTopic>, Failure>> {
    Box::pin(async move { listed(admin, &admin.describe_topics().await?, &BTreeMap::new()).await })
}

/// Like [`list`], and also asks for the sizes in the store of tiered topics.
pub fn list_with_store(admin: &Admin) -> BoxFuture<'_, Result<Vec<ListedTopic>, Failure>> {
    Box::pin(async move {
        let described = admin.describe_topics().await?;
        let in_store = timeout(STORE_WAIT_MAX, remote_sizes(admin, &described)).await;
        listed(admin, &described, &in_store.unwrap_or_default()).await
    })
}

async fn listed(
    admin: &Admin,
    described: &[DescribedTopic],
    in_store: &BTreeMap<String, u64>,
) -> Result<Vec<ListedTopic>, Failure> {
    let by_id: BTreeMap<_, _> = described.iter().map(|topic| (topic.id, topic)).collect();
    let topics = admin.list_topics().await?.into_iter().map(|topic| {
        let described = by_id.get(&topic.id);
        let remote_bytes = in_store.get(&topic.name).copied();
        ListedTopic {
            mirror: described.is_some_and(|it| mirror_source(it).is_some()),
            content: described.map_or_default(|it| TopicContent::of(it, remote_bytes)),
            summary: TopicSummary::new(
                topic.name,
                topic.id,
                topic.partitions,
                topic.replication_factor,
            ),
            internal: topic.internal,
        }
    });
    Ok(topics.collect())
}

/// The number of topics that the user may not describe, including internal topics. A deletion
/// between a count and a list looks the same, so a difference has to last.
pub fn count_hidden(admin: &Admin) -> BoxFuture<'_, Result<usize, AdminError>> {
    Box::pin(async move {
        let mut hidden = usize::MAX;
        for _ in 0..3 {
            let all = usize::try_from(admin.describe_cluster().await?.topics).unwrap_or(usize::MAX);
            hidden = hidden.min(all.saturating_sub(admin.list_topics().await?.len()));
            if hidden == 0 {
                break;
            }
        }
        Ok(hidden)
    })
}

/// Whether the text is meant to stand for several topics. No topic has `*` in its name.
pub fn is_pattern(text: &str) -> bool {
    text.contains(WILDCARD)
}

/// The beginning of the names that a pattern stands for.
pub(crate) fn prefix_of(pattern: &str) -> Result<&str, Failure> {
    if topic_pattern(pattern).is_err() {
        return Err(Failure::usage(format!(
            "{pattern:?} is no pattern of topics; write a prefix with a final *, such as 'payments.*'"
        )));
    }
    Ok(pattern.trim_end_matches(WILDCARD))
}

/// The names that the text stands for; at least one. A pattern never selects internal topics.
pub async fn select(admin: &Admin, text: &str) -> Result<Vec<String>, Failure> {
    if !is_pattern(text) {
        return Ok(vec![text.to_owned()]);
    }
    let prefix = prefix_of(text)?;
    let mut topics = admin.list_topics().await?;
    topics.retain(|topic| !topic.internal && topic.name.starts_with(prefix));
    if topics.is_empty() {
        return Err(Failure::new(
            FailureKind::Refused(ErrorCode::UnknownTopic),
            format!("no topic begins with {prefix:?}"),
        )
        .with_hint("`thalweg topic list` shows what there is"));
    }
    Ok(topics.into_iter().map(|topic| topic.name).collect())
}
