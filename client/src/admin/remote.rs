//! Tiered storage: the parts of partitions that are in the store, its state, its verification and
//! its attachment.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_protocol::native::{
    ApiError, AttachRemoteRequest, AttachRemoteResponse, DescribeRemoteRequest,
    DescribeRemoteResponse, DescribeTiersRequest, DescribedCatalog, ListCatalogsRequest,
    ListCatalogsResponse, TieredPartition, VerifyRemoteRequest, VerifyRemoteResponse,
};
use thalweg_protocol::{
    BrokerId, ErrorCode, LeaderEpoch, Offset, PartitionIndex, ProducerId, TimestampMs,
};

use super::{Admin, name};
use crate::error::AdminError;
use crate::metadata::CachedTopic;
use crate::pool::Lane;
use crate::record::Partition;
use crate::router::{Route, TargetBroker};

/// A healthy leader may need this long for one step of a verification.
const VERIFICATION_ROUTE: Route = Route { lane: Lane::Fetch, wait_max: Duration::from_secs(10) };

/// The parts of a partition that are on the disks and in the store, as its leader reports them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartitionTiers {
    /// The name of the topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionIndex,
    /// The leader's epoch.
    pub leader_epoch: LeaderEpoch,
    /// The first offset that can be read.
    pub log_start: Offset,
    /// The first offset on the leader's disk.
    pub local_start: Offset,
    /// The store has the records below this offset; `None` without tiering.
    pub remote_end: Option<Offset>,
    /// The newest catalog lists the records below this offset; `None` without tiering.
    pub saved_end: Option<Offset>,
    /// The size of the records in the store; `None` without tiering, and until the leader has read
    /// their list.
    pub remote_bytes: Option<u64>,
    /// The size of the records that wait for their upload.
    pub backlog_bytes: u64,
    /// How long the oldest of those records has waited at this leader.
    pub backlog_age: Duration,
    /// The producer and the first offset of the oldest open transaction. Uploads stop at that
    /// offset.
    pub open_transaction: Option<(ProducerId, Offset)>,
    /// Why the last attempt to upload has failed.
    pub problem: Option<String>,
}

/// A copy of the topics' metadata in the store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteCatalog {
    /// Its name in the store.
    pub name: String,
    /// The time of its content.
    pub time: TimestampMs,
}

/// The result of the controller's search for needless objects.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteSweep {
    /// The time of its end.
    pub time: TimestampMs,
    /// The number of objects that it has deleted.
    pub deleted_objects: u64,
    /// The number of objects that the catalog lists, and that the store lacks.
    pub missing_objects: u64,
    /// The number of folders that belong to no known topic.
    pub unknown_folders: u64,
    /// Why it has ended early, or skipped a partition.
    pub problem: Option<String>,
    /// The number of objects that stay, because their records were deleted before a take-over.
    pub spared_objects: u64,
}

/// The store, as one broker sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BrokerStore {
    /// The broker.
    pub broker: BrokerId,
    /// Its `tiering.url`.
    pub url: Option<String>,
    /// `ready`, `idle`, `starting`, `not-configured`, `failing`, `no-catalog` or `unknown-catalog`.
    pub state: String,
    /// Why the broker cannot upload, with the remedy.
    pub problem: Option<String>,
    /// The name of the newest catalog that the broker has found in the store.
    pub newest_catalog: Option<String>,
}

/// The state of tiered storage in a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteStatus {
    /// The brokers that have responded, by id.
    pub brokers: Vec<BrokerStore>,
    /// The live brokers that have not responded, with the reason. Their partitions are missing.
    pub silent: Vec<(BrokerId, String)>,
    /// The last catalog that the cluster has written.
    pub catalog: Option<RemoteCatalog>,
    /// The last sweep.
    pub sweep: Option<RemoteSweep>,
    /// The number of topics that get no leaders until the store is attached.
    pub awaiting_topics: u32,
    /// Nothing is deleted in the store until this time, because of the last take-over. It may have
    /// passed.
    pub hold_end: Option<TimestampMs>,
    /// The number of tiered topics on which the user lacks `describe` or `describe-configs`.
    pub hidden_topics: u32,
    /// The tiered partitions that have a leader, by topic and partition.
    pub partitions: Vec<PartitionTiers>,
}

/// An object that is damaged or missing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteDamage {
    /// Its name below the prefix of the store.
    pub key: String,
    /// The offsets that are affected.
    pub offsets: Range<Offset>,
    /// A sentence for people.
    pub problem: String,
}

/// The result of one step of [`Admin::verify_remote`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteVerification {
    /// The offset with which to continue; `None` after the last object.
    pub next: Option<Offset>,
    /// The number of objects that were checked.
    pub objects: u32,
    /// Their size.
    pub bytes: u64,
    /// The objects that are damaged or missing.
    pub damaged: Vec<RemoteDamage>,
}

/// The options of [`Admin::attach_remote`]. By default the cluster only reads the store, so that a
/// drill cannot harm the cluster that writes to it.
#[derive(Clone, Debug, Default)]
#[must_use = "`Admin::attach_remote` attaches the store"]
#[expect(clippy::struct_excessive_bools, reason = "independent switches of a request")]
pub struct AttachRemote {
    take_over: bool,
    ignore_catalog: bool,
    discard_local: bool,
    accept_unread: bool,
    accepted: &'static [&'static str],
    catalog: Option<String>,
}

impl AttachRemote {
    /// The default options.
    pub fn new() -> Self {
        Self::default()
    }

    /// Whether the cluster writes to the store from now on. A former owner of the store then stops
    /// its uploads.
    pub const fn take_over(mut self, take_over: bool) -> Self {
        self.take_over = take_over;
        self
    }

    /// Continues from the catalog with this name instead of the newest.
    pub fn catalog(mut self, name: impl Into<String>) -> Self {
        self.catalog = Some(name.into());
        self
    }

    /// Whether the cluster keeps its own lists of objects although the newest catalog is from
    /// another cluster.
    pub const fn ignore_catalog(mut self, ignore_catalog: bool) -> Self {
        self.ignore_catalog = ignore_catalog;
        self
    }

    /// Whether the catalog may replace records that this cluster has acknowledged. By default the
    /// cluster refuses that.
    pub const fn discard_local(mut self, discard_local: bool) -> Self {
        self.discard_local = discard_local;
        self
    }

    /// Whether the disks may lose records whose objects the broker has not read within one request.
    /// A damaged object may then lose its last good copy. By default the call reads them all.
    pub const fn accept_unread(mut self, accept_unread: bool) -> Self {
        self.accept_unread = accept_unread;
        self
    }

    /// The codes of the findings that do not refuse the attach, such as `["abandoned"]`. A refusal
    /// shows its codes in brackets. Brokers of release 0.6.0 ignore this option.
    pub const fn accept(mut self, codes: &'static [&'static str]) -> Self {
        self.accepted = codes;
        self
    }
}

/// Offsets at which the history in the store replaces the records of a cluster. Its later records
/// may be lost, too.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReplacedOffsets {
    /// The name of the topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionIndex,
    /// The offsets.
    pub offsets: Range<Offset>,
    /// Whether a comparison of records has proven the first offset. An estimate may be too low.
    pub is_proven: bool,
}

/// The effect of [`Admin::attach_remote`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteAttachment {
    /// The newest catalog in the store, if it can be read.
    pub catalog: Option<RemoteCatalog>,
    /// False if the cluster owns the store already.
    pub is_changed: bool,
    /// Whether the catalog replaces the cluster's lists of objects.
    pub is_adopted: bool,
    /// The number of tiered partitions afterwards.
    pub partitions: u32,
    /// The topics that are created from the catalog.
    pub created_topics: Vec<String>,
    /// The topics of the catalog that this cluster has deleted, and that stay deleted.
    pub skipped_topics: Vec<String>,
    /// The records of this cluster that may be lost.
    pub replaced: Vec<ReplacedOffsets>,
    /// Other records that readers will not get.
    pub hidden: Vec<HiddenOffsets>,
    /// The number of versions of schemas that return from the store.
    pub restored_schemas: u32,
    /// How long nothing is deleted in the store.
    pub hold: Duration,
    /// Sentences for people.
    pub warnings: Vec<String>,
}

/// Offsets that readers will not get after an attachment.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HiddenOffsets {
    /// The name of the topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionIndex,
    /// The offsets.
    pub offsets: Range<Offset>,
    /// `deleted` if the catalog has deleted records of this cluster; `expired` if their retention
    /// has passed; `missing` if the store lacks their objects; `abandoned` if only a catalog that
    /// is not adopted lists them; `dropped` if the store lacks them, and the disks may lose them.
    pub cause: String,
}

/// The result of [`Admin::list_catalogs`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredCatalogs {
    /// The newest first.
    pub catalogs: Vec<StoredCatalog>,
    /// The keys of the newest copies of the schemas, if they are damaged.
    pub damaged_schemas: Vec<String>,
}

/// A catalog in the store, which may be damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredCatalog {
    /// Its name in the store.
    pub name: String,
    /// The time of its content, if it can be read.
    pub time: Option<TimestampMs>,
    /// The number of its tiered topics.
    pub topics: u32,
    /// Why it cannot be read.
    pub problem: Option<String>,
}

/// Bounds an attach whatever the broker responds. A further call continues its work.
const ATTACH_REPEATS_MAX: u32 = 10_000;

impl Admin {
    /// Asks the leaders which records of a topic are on the disks and in the store. Leaves out the
    /// partitions whose leaders do not respond within two seconds.
    pub async fn describe_tiers(&self, topic: &str) -> Result<Vec<PartitionTiers>, AdminError> {
        self.tiers(Some(vec![topic.to_owned()])).await
    }

    /// Like [`Self::describe_tiers`], for all tiered topics that the user may describe.
    pub async fn describe_all_tiers(&self) -> Result<Vec<PartitionTiers>, AdminError> {
        self.tiers(None).await
    }

    /// Has a broker read and verify all catalogs in its store, and the newest copy of the schemas.
    pub async fn list_catalogs(&self) -> Result<StoredCatalogs, AdminError> {
        let mut listed = StoredCatalogs::default();
        let mut request = ListCatalogsRequest { before: None };
        loop {
            let accept = |answer: ListCatalogsResponse, _| Ok(answer);
            let answer = self
                .router
                .ask_cluster("list the catalogs", TargetBroker::Any, &request, accept)
                .await?;
            listed.damaged_schemas.extend(answer.damaged_schemas);
            listed.catalogs.extend(answer.catalogs.into_iter().map(|catalog| StoredCatalog {
                name: catalog.name,
                time: catalog.time,
                topics: catalog.topics,
                problem: catalog.problem,
            }));
            let Some(next) = answer.next else { return Ok(listed) };
            request.before = Some(next);
        }
    }

    /// The first offset on the disk of a partition's leader. Without tiering it equals the log
    /// start.
    pub async fn local_start(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
    ) -> Result<Offset, AdminError> {
        let topic = name(topic)?;
        let partition = partition.into().0;
        let operation = format!("find the local start of partition {partition} of topic {topic}");
        let make =
            |_: &CachedTopic, _| DescribeTiersRequest { names: Some(vec![topic.to_string()]) };
        self.router
            .ask_leader(&operation, &topic, partition, make, |answer| {
                let mut led = answer.topics.into_iter().flat_map(|it| it.partitions);
                let found = led.find(|it| it.partition == partition).map(|it| it.local_start);
                found.ok_or_else(|| {
                    ApiError::new(ErrorCode::NotLeader, "this broker does not lead the partition")
                })
            })
            .await
    }

    /// Asks all brokers about the store, and about the tiered partitions that they lead.
    pub async fn remote_status(&self) -> Result<RemoteStatus, AdminError> {
        self.collect_remote_status().await
    }

    fn collect_remote_status(&self) -> BoxFuture<'_, Result<RemoteStatus, AdminError>> {
        Box::pin(async move {
            let mut status = RemoteStatus::default();
            for (broker, answer) in self.ask_all(&DescribeRemoteRequest {}).await? {
                match answer {
                    Ok(answer) => status.add(answer),
                    Err(error) => status.silent.push((broker, error.to_string())),
                }
            }
            status.brokers.sort_by_key(|it| it.broker);
            status.partitions = self.tiers(None).await?;
            Ok(status)
        })
    }

    /// Has the leader check the trailers of some objects of a partition, and with `records` all
    /// their bytes. Begin with [`Offset::ZERO`], and continue with
    /// [`next`](RemoteVerification::next).
    pub async fn verify_remote(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
        from: Offset,
        records: bool,
    ) -> Result<RemoteVerification, AdminError> {
        let topic = name(topic)?;
        let partition = partition.into().0;
        let operation = format!("verify the objects of partition {partition} of topic {topic}");
        let make = |topic: &CachedTopic, _| VerifyRemoteRequest {
            topic: topic.id,
            partition,
            from,
            records,
        };
        let judge = |answer| Ok(verification(answer));
        self.router
            .ask_leader_over(VERIFICATION_ROUTE, &operation, &topic, partition, make, judge)
            .await
    }

    /// Attaches the store after a recovery or a restore, or to a new cluster. Tiered topics then
    /// continue from the newest catalog. Their partitions get leaders after this returns.
    ///
    /// The broker first reads the objects whose records it may delete on its disk. While that
    /// advances, the call continues beyond the API timeout. The offsets of groups stay: move them
    /// back to the start of each range in [`RemoteAttachment::replaced`].
    pub async fn attach_remote(&self, how: AttachRemote) -> Result<RemoteAttachment, AdminError> {
        self.attach(how, false).await
    }

    /// Returns the effect that [`Self::attach_remote`] would have, and changes nothing.
    pub async fn validate_attach(&self, how: AttachRemote) -> Result<RemoteAttachment, AdminError> {
        self.attach(how, true).await
    }

    async fn attach(
        &self,
        how: AttachRemote,
        validate_only: bool,
    ) -> Result<RemoteAttachment, AdminError> {
        let AttachRemote {
            take_over,
            ignore_catalog,
            discard_local,
            accept_unread,
            accepted,
            catalog,
        } = how;
        let request = AttachRemoteRequest {
            take_over,
            ignore_catalog,
            discard_local,
            validate_only,
            catalog,
            accept_unread,
            accepted: accepted.iter().map(|&code| code.to_owned()).collect(),
        };
        let mut repeats = 0;
        loop {
            let judge = |answer, _| Ok(attachment(answer));
            match self
                .router
                .ask_cluster("attach the store", TargetBroker::Controller, &request, judge)
                .await
            {
                // The broker has read further objects, and has changed nothing yet.
                Err(AdminError::Refused { code: ErrorCode::ChecksUnfinished, .. })
                    if repeats < ATTACH_REPEATS_MAX =>
                {
                    repeats += 1;
                }
                result => return result,
            }
        }
    }

    fn tiers(
        &self,
        names: Option<Vec<String>>,
    ) -> BoxFuture<'_, Result<Vec<PartitionTiers>, AdminError>> {
        Box::pin(async move {
            let answers = self.ask_all(&DescribeTiersRequest { names }).await?;
            let topics = answers.into_iter().filter_map(|(_, it)| it.ok()).flat_map(|it| it.topics);
            let mut all = Vec::new();
            for topic in topics {
                all.extend(topic.partitions.into_iter().map(|it| tiers(&topic.name, it)));
            }
            // A former leader may have answered, too. The later entry replaces the earlier entry.
            all.sort_by_key(|it| it.leader_epoch);
            let by_partition: BTreeMap<_, _> = all
                .into_iter()
                .map(|tiers| ((tiers.topic.clone(), tiers.partition), tiers))
                .collect();
            Ok(by_partition.into_values().collect())
        })
    }
}

impl RemoteStatus {
    fn add(&mut self, answer: DescribeRemoteResponse) {
        let DescribeRemoteResponse { broker, url, state, problem, newest_catalog, .. } = answer;
        self.brokers.push(BrokerStore { broker, url, state, problem, newest_catalog });
        self.awaiting_topics = self.awaiting_topics.max(answer.awaiting_topics);
        self.hold_end = self.hold_end.max(answer.hold_end);
        self.hidden_topics = self.hidden_topics.max(answer.hidden_topics);
        let catalogs = self.catalog.take().into_iter().chain(answer.own_catalog.map(catalog));
        self.catalog = catalogs.max_by(|one, other| one.name.cmp(&other.name));
        let sweep = answer.sweep.map(|sweep| RemoteSweep {
            time: sweep.time,
            deleted_objects: sweep.deleted_objects,
            missing_objects: sweep.missing_objects,
            unknown_folders: sweep.unknown_folders,
            problem: sweep.problem,
            spared_objects: sweep.spared_objects,
        });
        self.sweep = self.sweep.take().into_iter().chain(sweep).max_by_key(|it| it.time);
    }
}

fn catalog(DescribedCatalog { name, time }: DescribedCatalog) -> RemoteCatalog {
    RemoteCatalog { name, time }
}

fn tiers(topic: &str, answer: TieredPartition) -> PartitionTiers {
    let known = |offset| Some(offset).filter(|it| *it != Offset::NONE);
    PartitionTiers {
        topic: topic.to_owned(),
        partition: answer.partition,
        leader_epoch: answer.leader_epoch,
        log_start: answer.log_start,
        local_start: answer.local_start,
        remote_end: known(answer.remote_end),
        saved_end: known(answer.saved_end),
        remote_bytes: answer.remote_bytes,
        backlog_bytes: answer.backlog_bytes,
        backlog_age: Duration::from_millis(answer.backlog_ms),
        open_transaction: answer.transaction.map(|open| (open.producer, open.first_offset)),
        problem: answer.problem,
    }
}

fn verification(answer: VerifyRemoteResponse) -> RemoteVerification {
    let VerifyRemoteResponse { next, objects, bytes, damaged } = answer;
    let damaged = damaged.into_iter().map(|object| RemoteDamage {
        key: object.key,
        offsets: object.start..object.end,
        problem: object.problem,
    });
    RemoteVerification { next, objects, bytes, damaged: damaged.collect() }
}

fn attachment(answer: AttachRemoteResponse) -> RemoteAttachment {
    let replaced = answer.replaced.into_iter().map(|range| ReplacedOffsets {
        topic: range.topic,
        partition: range.partition,
        offsets: range.start..range.end,
        is_proven: range.is_proven,
    });
    let hidden = answer.hidden.into_iter().map(|range| HiddenOffsets {
        topic: range.topic,
        partition: range.partition,
        offsets: range.start..range.end,
        cause: range.cause,
    });
    RemoteAttachment {
        catalog: answer.catalog.map(catalog),
        is_changed: answer.is_changed,
        is_adopted: answer.is_adopted,
        partitions: answer.partitions,
        created_topics: answer.created_topics,
        skipped_topics: answer.skipped_topics,
        replaced: replaced.collect(),
        hidden: hidden.collect(),
        restored_schemas: answer.restored_schemas,
        hold: Duration::from_millis(answer.hold_ms),
        warnings: answer.warnings,
    }
}
