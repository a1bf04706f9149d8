//! Deletes a topic, or its records below an offset.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::admin::DeleteTopic;
use thalweg_client::{
    Admin, DescribedPartition, DescribedTopic, ErrorCode, Offset, OffsetQuery, StartAt,
    TimestampMs, TopicId,
};
use thalweg_config::TRASH_MS;
use thalweg_units::timestamp;

use super::count::RecordCount;
use super::units::readable_value;
use crate::clock::wall_clock;
use crate::cluster::{FullDisks, METADATA_VERSION_MIN};
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::preview::{Fingerprint, Preview};
use crate::values;

const FINAL: &str = "The deletion is final.";

const FINAL_FOR_SPACE: &str = "The deletion is final, because a disk needs the space.";

const NOTHING_FREED: &str = "note: nothing was freed yet. Deleted records free their space within \
                             a day, or at once if the disk is full";

/// The new log start of a partition.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct NewStart {
    pub partition: i32,
    pub log_start: i64,
    /// The bytes by which the leader's log has shrunk at once, if its size is known.
    #[serde(skip)]
    pub freed_bytes: Option<u64>,
}

/// The way in which a topic is deleted.
#[derive(Clone, Copy, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct DeletionOptions {
    /// Bypass the trash, so that the deletion is final.
    pub purge: bool,
    /// Only tell what the deletion would do.
    pub validate: bool,
}

/// The result of the deletion of a topic.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicDeletion {
    pub topic: String,
    /// `deleted` or `could delete`.
    pub done: &'static str,
    /// The time until which the topic can be restored, in ms since 1970. Null if the deletion is
    /// final.
    pub expires_at: Option<i64>,
    /// Whether the deletion is final only because a disk needs the space.
    pub space_needed: bool,
    #[serde(skip)]
    pub is_restore_denied: bool,
}

impl TopicDeletion {
    /// A sentence that says whether the deletion can be undone.
    pub fn outlook(&self) -> String {
        match self.expires_at.map(TimestampMs::new) {
            Some(expiry) => format!(
                "The deletion can be undone until {} ({}), unless a disk fills up.",
                timestamp::print(expiry),
                values::distance(expiry)
            ),
            None if self.space_needed => FINAL_FOR_SPACE.to_owned(),
            None => FINAL.to_owned(),
        }
    }
}

/// The effect that the deletion of a topic would have at this moment.
#[derive(Clone, Debug)]
pub struct TopicDeletionPreview {
    id: TopicId,
    pub topic: String,
    pub records: RecordCount,
    /// Says whether the deletion could be undone; empty if that is unknown.
    pub outlook: String,
    is_final: bool,
}

impl TopicDeletionPreview {
    /// It has an outlook only if the topic's settings make the deletion final.
    pub fn of(topic: &DescribedTopic) -> Self {
        let is_final = topic.configs.iter().any(|it| it.key == TRASH_MS && it.value == "0");
        Self {
            id: topic.id,
            topic: topic.name.clone(),
            records: RecordCount::of(topic),
            outlook: if is_final { FINAL.to_owned() } else { String::new() },
            is_final,
        }
    }

    /// Takes the outlook from a trial of the deletion.
    pub async fn tried(admin: &Admin, topic: &str, purge: bool) -> Result<Self, Failure> {
        let preview = Self::of(&admin.describe_topic(topic).await?);
        let trial = delete(admin, topic, DeletionOptions { purge, validate: true }).await?;
        Ok(Self { outlook: trial.outlook(), is_final: trial.expires_at.is_none(), ..preview })
    }

    /// Takes the outlook from the topic's settings and the disks; `None` if they are unknown.
    /// Unlike a trial, this leaves no request to delete in the audit log.
    pub async fn estimated(admin: &Admin, topic: &DescribedTopic) -> Option<Self> {
        if admin.describe_cluster().await.ok()?.metadata_version < METADATA_VERSION_MIN {
            return None;
        }
        let final_deletion =
            |outlook: &str| Self { outlook: outlook.to_owned(), is_final: true, ..Self::of(topic) };
        let setting = topic.configs.iter().find(|config| config.key == TRASH_MS)?;
        if setting.value == "0" {
            return Some(Self::of(topic));
        }
        if admin.is_space_needed_for(topic.id).await.ok()? {
            return Some(final_deletion(FINAL_FOR_SPACE));
        }
        let outlook = format!(
            "The deletion can be undone for at most {}. A younger topic, or a disk that fills up, shortens that time.",
            readable_value(TRASH_MS, &setting.value)
        );
        Some(Self { outlook, ..Self::of(topic) })
    }
}

impl Preview for TopicDeletionPreview {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&(self.id, self.records.is_zero(), self.is_final))
    }
}

pub async fn delete(
    admin: &Admin,
    topic: &str,
    options: DeletionOptions,
) -> Result<TopicDeletion, Failure> {
    let request = DeleteTopic::new(topic).purge(options.purge).validate_only(options.validate);
    let deleted = admin.delete_topic(request).await?;
    Ok(TopicDeletion {
        topic: topic.to_owned(),
        done: if options.validate { "could delete" } else { "deleted" },
        expires_at: deleted.expiry.map(TimestampMs::get),
        space_needed: deleted.is_space_needed,
        is_restore_denied: deleted.is_restore_denied,
    })
}

/// The new log start of the named partition, or of each partition. `Offset::NONE` stands for the
/// end of a partition.
pub async fn plan_deletion(
    admin: &Admin,
    topic: &str,
    partition: Option<i32>,
    before: StartAt,
) -> Result<Vec<(i32, Offset)>, Failure> {
    let query = match before {
        StartAt::Offset(offset) => return plan_offset(admin, topic, partition, offset).await,
        StartAt::Latest => return plan_offset(admin, topic, partition, Offset::NONE).await,
        StartAt::Time(time) => OffsetQuery::AtOrAfter(time.max(TimestampMs::new(0))),
        StartAt::Ago(age) => {
            let time = wall_clock().get().saturating_sub_unsigned(values::ms(age));
            OffsetQuery::AtOrAfter(TimestampMs::new(time.max(0)))
        }
        _ => OffsetQuery::Earliest,
    };
    let mut plan = plan_offset(admin, topic, partition, Offset::NONE).await?;
    for (partition, start) in &mut plan {
        // The end is looked up first, so that a record which arrives after the search stays.
        let end = admin.list_offset(topic, *partition, OffsetQuery::Latest).await?.offset;
        let found = admin.list_offset(topic, *partition, query).await?.offset;
        *start = if found < Offset::ZERO { end } else { found.min(end) };
    }
    Ok(plan)
}

/// Without a named partition, a partition that ends below `before` is emptied. If all end below it,
/// the call fails, so that a mistyped offset does not delete everything.
async fn plan_offset(
    admin: &Admin,
    topic: &str,
    partition: Option<i32>,
    before: Offset,
) -> Result<Vec<(i32, Offset)>, Failure> {
    // Report a misspelt name or number at once.
    let count = admin.describe_topic(topic).await?.partitions.len();
    if let Some(partition) = partition {
        if usize::try_from(partition).is_ok_and(|partition| partition < count) {
            return Ok(vec![(partition, before)]);
        }
        return Err(Failure::no_partition(topic, partition, count));
    }
    let ends = admin.list_offsets(topic, OffsetQuery::Latest).await?;
    let last = ends.iter().map(|it| it.offset).max().unwrap_or(Offset::ZERO);
    if before > last {
        return Err(Failure::new(
            FailureKind::Refused(ErrorCode::OffsetOutOfRange),
            format!(
                "topic {topic} has no offset {before}: its longest partition ends at {last}; nothing was deleted"
            ),
        ));
    }
    Ok(ends.iter().map(|end| (end.partition.get(), before.min(end.offset))).collect())
}

/// The records that a deletion would remove at this moment.
#[derive(Clone, Debug)]
pub struct DeletionPreview {
    topic: TopicId,
    pub records: RecordCount,
    pub ranges: Vec<DeletedRange>,
}

/// The offsets of a partition that a deletion removes, up to `new_start`, and those that it keeps.
#[derive(Clone, Copy, Debug)]
pub struct DeletedRange {
    pub partition: i32,
    pub log_start: Offset,
    pub new_start: Offset,
    pub high_watermark: Offset,
}

impl DeletionPreview {
    /// Describes the result of [`plan_deletion`].
    pub async fn of(admin: &Admin, topic: &str, plan: &[(i32, Offset)]) -> Result<Self, Failure> {
        let described = admin.describe_topic(topic).await?;
        let plan: BTreeMap<i32, Offset> = plan.iter().copied().collect();
        let new_start = |log: &DescribedPartition| match *plan.get(&log.partition.get())? {
            Offset::NONE => Some(log.high_watermark),
            before => Some(before.max(log.log_start)),
        };
        let mut ranges = Vec::new();
        for log in &described.partitions {
            let Some(new_start) = new_start(log) else { continue };
            let DescribedPartition { partition, log_start, high_watermark, .. } = *log;
            let place = format!("partition {partition} of topic {topic}");
            if high_watermark < Offset::ZERO {
                let text = format!("{place} has no leader that answers; nothing was deleted");
                return Err(Failure::new(FailureKind::Unavailable, text));
            }
            if new_start > high_watermark {
                let text = format!("{place} ends at {high_watermark}; nothing was deleted");
                return Err(Failure::new(FailureKind::Refused(ErrorCode::OffsetOutOfRange), text));
            }
            let partition = partition.get();
            ranges.push(DeletedRange { partition, log_start, new_start, high_watermark });
        }
        Ok(Self { topic: described.id, records: RecordCount::below(&described, new_start), ranges })
    }

    /// The plan for exactly these records. Records that arrive after the preview stay.
    pub fn plan(&self) -> Vec<(i32, Offset)> {
        self.ranges.iter().map(|range| (range.partition, range.new_start)).collect()
    }
}

/// The caller deletes by the [plan](DeletionPreview::plan) that the user has seen, so the consent
/// depends only on the topic to which those offsets belong.
impl Preview for DeletionPreview {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&self.topic)
    }
}

/// Carries out the result of [`plan_deletion`].
pub fn delete_records<'a>(
    admin: &'a Admin,
    topic: &'a str,
    plan: Vec<(i32, Offset)>,
) -> BoxFuture<'a, Result<Vec<NewStart>, Failure>> {
    Box::pin(async move {
        let mut starts = Vec::new();
        let sizes_before = log_sizes(admin, topic).await;
        for (partition, before) in plan {
            let log_start = admin.delete_records(topic, partition, before).await?.get();
            starts.push(NewStart { partition, log_start, freed_bytes: None });
        }
        let sizes_after = log_sizes(admin, topic).await;
        for start in &mut starts {
            let sizes = sizes_before.get(&start.partition).zip(sizes_after.get(&start.partition));
            start.freed_bytes = sizes.map(|(before, after)| before.saturating_sub(*after));
        }
        Ok(starts)
    })
}

/// Says if a deletion has freed no space. `full_disks` must be from before the deletion.
pub async fn space_warnings(
    admin: &Admin,
    full_disks: FullDisks,
    starts: &[NewStart],
) -> Vec<String> {
    if full_disks.is_empty() && starts.iter().all(|it| it.freed_bytes == Some(0)) {
        return vec![NOTHING_FREED.to_owned()];
    }
    full_disks.not_freed(admin).await
}

/// The sizes of the partitions whose leaders tell them.
async fn log_sizes(admin: &Admin, topic: &str) -> BTreeMap<i32, u64> {
    let partitions = admin.describe_topic(topic).await.map_or_default(|it| it.partitions);
    let sizes = partitions.iter().map(|log| (log.partition.get(), u64::try_from(log.log_bytes)));
    sizes.filter_map(|(partition, bytes)| Some((partition, bytes.ok()?))).collect()
}
