//! Finds all partitions that have the key of a tombstone.
//!
//! Compaction works within one partition, and a key may be in any of them: clients differ in their
//! partitioners, and topics gain partitions. So a tombstone goes to the partition that our
//! partitioner gives it, and to each other partition that has a value of its key. That also
//! holds without compaction, because readers may build a table, and compaction may be switched on.
//!
//! The first keys are searched one by one, with the brokers' key index. Once that has taken as long
//! as reading the topic would, the topic is read once, and later only its new records.
//!
//! Both ways see uncommitted records, because an open transaction may still commit, and may be the
//! command's own. A stored tombstone may be aborted, so it does not cancel an earlier value.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::{Client, ErrorCode, Isolation, RecordFilter};
use thalweg_protocol::murmur2::partition_for_key;

use super::check::TopicRules;
use super::draft::Draft;
use super::shape::LineFormat;
use crate::clock::Started;
use crate::read::{Gap, Positions, RangeReader, ReadRequest, Reason, Start};
use crate::{Failure, FailureKind};

/// The time that searches may take before reading the topic is considered.
const SEARCH_TIME_MIN: Duration = Duration::from_millis(50);

/// The assumed speed of reading a topic.
const READ_BYTES_PER_MS: u64 = 100_000;

/// The most keys that are remembered, about 100 MB. Beyond that, each key is searched.
const MISPLACED_MAX: usize = 4_000_000;

const ADVICE: &str = "a tombstone must reach each partition that has its key, and finding those \
                      needs the right to read the topic; `--partition` sends it to one partition \
                      without that check";

/// Chooses the partitions for the tombstones of one input.
#[derive(Debug)]
pub struct TombstoneRouter {
    client: Client,
    topic: String,
    placement: Placement,
    /// False if the topic's records cannot miss a key, or the user has chosen a partition.
    is_needed: bool,
    is_compacted: bool,
    method: LookupMethod,
}

/// Where the records of an input go.
#[derive(Clone, Copy, Debug)]
struct Placement {
    partitions: i32,
    named: Option<i32>,
}

impl Placement {
    fn of(self, key: &[u8]) -> i32 {
        self.named.unwrap_or_else(|| partition_for_key(key, self.partitions).get())
    }
}

#[derive(Debug)]
enum LookupMethod {
    /// `time_max` is the estimated time for reading the topic, once it is known.
    Search {
        time: Duration,
        time_max: Option<Duration>,
    },
    Read(MisplacedKeys),
}

/// The values that are in another partition than the input would give them.
#[derive(Debug, Default)]
struct MisplacedKeys {
    hasher: RandomState,
    /// The hash of each key, with its partition.
    found: BTreeSet<(u64, i32)>,
    read_until: Positions,
    is_current: bool,
}

impl TombstoneRouter {
    pub fn new(client: &Client, shape: &LineFormat, rules: TopicRules) -> Self {
        Self {
            client: client.clone(),
            topic: shape.topic.clone(),
            placement: Placement {
                partitions: i32::try_from(rules.partitions).unwrap_or(i32::MAX),
                named: shape.partition,
            },
            is_needed: rules.routes_tombstones(shape),
            is_compacted: rules.is_compacted,
            method: LookupMethod::Search { time: Duration::ZERO, time_max: None },
        }
    }

    /// Call this when more input has arrived: other producers may have written its keys meanwhile.
    pub const fn renew(&mut self) {
        if let LookupMethod::Read(keys) = &mut self.method {
            keys.is_current = false;
        }
    }

    /// The key, if the draft is a tombstone that needs [`Self::partitions`].
    pub fn key_of<'a>(&self, draft: &'a Draft<'_>) -> Option<&'a [u8]> {
        draft.key.as_deref().filter(|_| self.is_needed && draft.value.is_none())
    }

    /// The partitions that get the tombstone of this key; at least one. Fails unless all partitions
    /// could be checked, or the user may only write to a topic that is not known to be compacted.
    pub fn partitions<'a>(
        &'a mut self,
        key: &'a [u8],
    ) -> BoxFuture<'a, Result<BTreeSet<i32>, Failure>> {
        Box::pin(async move {
            let mut found = self.find(key).await;
            let denial = FailureKind::Refused(ErrorCode::NotAuthorized);
            if !self.is_compacted && found.as_ref().is_err_and(|it| it.kind() == denial) {
                self.is_needed = false;
                found = Ok(BTreeSet::new());
            }
            let topic = &self.topic;
            let explain = |cause| format!("cannot find the key in topic {topic}: {cause}");
            let mut partitions = found.map_err(|it| it.map_text(explain).with_hint(ADVICE))?;
            // Also without a stored value: an earlier line may be on its way there.
            partitions.insert(self.placement.of(key));
            Ok(partitions)
        })
    }

    /// Whether the key has had a value outside of the partition to which its records go.
    pub(super) async fn is_elsewhere(&mut self, key: &[u8]) -> Result<bool, Failure> {
        let own = self.placement.of(key);
        Ok(self.find(key).await?.into_iter().any(|partition| partition != own))
    }

    async fn find(&mut self, key: &[u8]) -> Result<BTreeSet<i32>, Failure> {
        if let LookupMethod::Search { time, time_max } = &mut self.method
            && *time >= SEARCH_TIME_MIN
        {
            if time_max.is_none() {
                *time_max = Some(reading_time(&self.client, &self.topic).await?);
            }
            if Some(*time) >= *time_max {
                self.method = LookupMethod::Read(MisplacedKeys::default());
            }
        }
        if let LookupMethod::Read(keys) = &mut self.method {
            if keys.is_current || keys.catch_up(&self.client, &self.topic, self.placement).await? {
                return Ok(keys.partitions_of(key));
            }
            let time_max = Some(Duration::MAX);
            self.method = LookupMethod::Search { time: Duration::ZERO, time_max };
        }
        let started = Started::now();
        let found = search(&self.client, &self.topic, key).await;
        if let LookupMethod::Search { time, .. } = &mut self.method {
            *time += started.elapsed();
        }
        found
    }
}

impl MisplacedKeys {
    /// Reads the records that are new since the last call. Returns false at too many keys.
    async fn catch_up(
        &mut self,
        client: &Client,
        topic: &str,
        placement: Placement,
    ) -> Result<bool, Failure> {
        let request = ReadRequest {
            start: Start::Resume(self.read_until.clone()),
            isolation: Isolation::ReadUncommitted,
            prefetch_bytes_max: Some(16 * 1024 * 1024),
            ..ReadRequest::new(topic)
        };
        let mut reader = RangeReader::open(client, &request).await?;
        refuse_gaps(topic, reader.gaps())?;
        while let Some(record) = reader.next().await {
            let record = record?;
            self.read_until.0.insert(record.partition, record.offset.next());
            let Some(key) = record.key.as_deref().filter(|_| record.value.is_some()) else {
                continue;
            };
            if placement.of(key) != record.partition.get() {
                self.found.insert((self.hasher.hash_one(key), record.partition.get()));
            }
            if self.found.len() > MISPLACED_MAX {
                return Ok(false);
            }
        }
        self.is_current = true;
        Ok(true)
    }

    fn partitions_of(&self, key: &[u8]) -> BTreeSet<i32> {
        let hash = self.hasher.hash_one(key);
        self.found.range((hash, 0)..=(hash, i32::MAX)).map(|(_, partition)| *partition).collect()
    }
}

async fn reading_time(client: &Client, topic: &str) -> Result<Duration, Failure> {
    let partitions = client.admin().describe_topic(topic).await?.partitions;
    let bytes: u64 = partitions.iter().filter_map(|log| u64::try_from(log.log_bytes).ok()).sum();
    Ok(Duration::from_millis(bytes / READ_BYTES_PER_MS))
}

/// The partitions that have a value of the key.
async fn search(client: &Client, topic: &str, key: &[u8]) -> Result<BTreeSet<i32>, Failure> {
    let builder = client.search(topic, RecordFilter::new().key(key.to_vec()));
    let builder = builder.isolation(Isolation::ReadUncommitted);
    let mut search = builder.hits_max(u64::MAX).bytes_max(u64::MAX).start().await?;
    let mut partitions = BTreeSet::new();
    while let Some(page) = search.next().await {
        let page = page?;
        if page.hits.iter().any(|hit| hit.value.is_some()) {
            partitions.insert(page.partition.get());
        }
    }
    let gaps: Vec<Gap> = search.gaps().into_iter().map(Gap::from).collect();
    refuse_gaps(topic, &gaps)?;
    Ok(partitions)
}

/// Deleted records have no value that a tombstone could miss.
fn refuse_gaps(topic: &str, gaps: &[Gap]) -> Result<(), Failure> {
    let unread: Vec<&Gap> = gaps.iter().filter(|gap| gap.reason != Reason::Deleted).collect();
    if unread.is_empty() {
        return Ok(());
    }
    let described = Gap::describe_all(topic, unread).join("; ");
    Err(Failure::new(FailureKind::Unavailable, format!("not all records were read: {described}")))
}
