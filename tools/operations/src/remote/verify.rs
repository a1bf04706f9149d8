//! Has the leaders check the objects of tiered topics, in short steps.

use std::ops::Range;

use futures_util::{StreamExt, TryStreamExt, stream};
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::PartitionTiers;
use thalweg_client::{Admin, DescribedTopic, Offset};

use super::catalogs::catalogs;
use super::tiers::{hidden_note, is_tiered, offsets_of};
use crate::sorting::sort_by_key;
use crate::{Failure, FailureKind, values};

/// The number of partitions that are checked at a time.
const PARTITIONS_MAX: usize = 4;

/// The result of [`verify`].
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Verification {
    /// Whether everything was checked, and is intact.
    pub ok: bool,
    pub partitions: usize,
    pub objects: u64,
    pub bytes: u64,
    pub damaged: Vec<DamagedObject>,
    /// The partitions that were not checked, because no leader has answered.
    pub unchecked: Vec<UncheckedPartition>,
    /// The number of tiered topics that were not checked, because the user may not see them.
    pub hidden_topics: u32,
    /// The number of catalogs that were checked; `None` without a store.
    pub catalogs: Option<usize>,
    /// The damaged catalogs and copies of the schemas, each with its remedy.
    pub catalog_problems: Vec<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct DamagedObject {
    pub topic: String,
    pub partition: i32,
    /// The name below the prefix of the store.
    pub key: String,
    /// The first offset that cannot be read.
    pub start: i64,
    /// The offset after the last offset that cannot be read.
    pub end: i64,
    pub problem: String,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct UncheckedPartition {
    pub topic: String,
    pub partition: i32,
}

/// The work of one step. Progress counts offsets, because a new leader may not know the size of its
/// objects yet.
#[derive(Clone, Copy, Debug)]
pub struct VerifyProgress {
    pub offsets: u64,
    /// The offsets of all steps together.
    pub offsets_total: u64,
}

/// Checks the trailers of the objects that exist now, and with `records` all their bytes. Without a
/// `topic`, checks all tiered topics that the user may describe. Fails if the store fails; damage
/// is a result.
pub async fn verify(
    admin: &Admin,
    topic: Option<&str>,
    records: bool,
    progress: impl Fn(VerifyProgress),
) -> Result<Verification, Failure> {
    let Scope { topics, mut led, hidden_topics } = match topic {
        Some(name) => Scope::of_topic(admin, name).await?,
        None => Scope::of_cluster(admin).await?,
    };
    // A topic may have been created since the list of topics.
    led.retain(|tiers| topics.binary_search_by(|topic| topic.name.cmp(&tiers.topic)).is_ok());
    let offsets_total = led.iter().map(|it| length(&stored(it))).sum();
    let advance = |offsets| progress(VerifyProgress { offsets, offsets_total });
    let checks = led.iter().map(|partition| verify_partition(admin, partition, records, &advance));
    let parts: Vec<_> = stream::iter(checks).buffer_unordered(PARTITIONS_MAX).try_collect().await?;

    let mut all = Verification {
        unchecked: unchecked(&topics, &led),
        hidden_topics,
        ..Verification::default()
    };
    for part in parts {
        all.partitions += 1;
        all.objects += part.objects;
        all.bytes += part.bytes;
        all.damaged.extend(part.damaged);
    }
    sort_by_key(&mut all.damaged, |object| (object.topic.clone(), object.partition, object.start));
    match catalogs(admin).await {
        Ok(listed) => {
            all.catalogs = Some(listed.catalogs.len());
            all.catalog_problems = listed.problems();
        }
        // A cluster without tiered topics needs no store.
        Err(_) if topics.is_empty() => {}
        Err(error) => return Err(error.into()),
    }
    let is_complete = all.unchecked.is_empty() && hidden_topics == 0;
    all.ok = is_complete && all.damaged.is_empty() && all.catalog_problems.is_empty();
    Ok(all)
}

impl Verification {
    /// One sentence for each finding, followed by the remedy for damage.
    pub fn findings(&self) -> Vec<String> {
        let damaged = self.damaged.iter().map(|object| {
            let offsets = offsets_of(&object.topic, object.partition, object.start..object.end);
            format!("{offsets} cannot be read from /{}: {}", object.key, object.problem)
        });
        let mut findings: Vec<_> = damaged.collect();
        if !findings.is_empty() {
            findings.push(
                "The store's owner uploads again what its local retention has kept; run this command again to see that. Put the \
                 other objects back from a copy or an earlier version, and remove any expiry rule of the bucket. Otherwise \
                 consumers must skip their offsets."
                    .to_owned(),
            );
        }
        findings.extend(self.catalog_problems.iter().cloned());
        if !self.unchecked.is_empty() {
            let partitions =
                self.unchecked.iter().map(|entry| (entry.topic.as_str(), entry.partition));
            findings.push(format!(
                "not checked, because no leader has answered: {}; see `thalweg cluster check`",
                values::partitions(partitions),
            ));
        }
        findings.extend(hidden_note(self.hidden_topics));
        findings
    }
}

/// The topics to check, with the reports of their leaders.
struct Scope {
    /// Sorted by name.
    topics: Vec<DescribedTopic>,
    led: Vec<PartitionTiers>,
    hidden_topics: u32,
}

impl Scope {
    async fn of_cluster(admin: &Admin) -> Result<Self, Failure> {
        let mut topics = admin.describe_topics().await?;
        topics.retain(is_tiered);
        let status = admin.remote_status().await?;
        Ok(Self { topics, led: status.partitions, hidden_topics: status.hidden_topics })
    }

    /// A user who may not see the settings learns from the leaders that the topic is tiered.
    async fn of_topic(admin: &Admin, name: &str) -> Result<Self, Failure> {
        let topic = admin.describe_topic_metadata(name).await?;
        let led = admin.describe_tiers(name).await?;
        if is_tiered(&topic) || led.iter().any(|tiers| tiers.remote_end.is_some()) {
            return Ok(Self { topics: vec![topic], led, hidden_topics: 0 });
        }
        let caveat = if topic.configs.is_empty() {
            ", or you lack the right describe-configs on it"
        } else {
            ""
        };
        let text = format!(
            "topic {name} is not tiered{caveat}; `thalweg remote status` lists the tiered topics"
        );
        Err(Failure::new(FailureKind::Conflict, text))
    }
}

fn unchecked(topics: &[DescribedTopic], led: &[PartitionTiers]) -> Vec<UncheckedPartition> {
    let all = topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|it| (&topic.name, it.partition)));
    all.filter(|wanted| {
        led.binary_search_by_key(wanted, |tiers| (&tiers.topic, tiers.partition)).is_err()
    })
    .map(|(topic, partition)| UncheckedPartition {
        topic: topic.clone(),
        partition: partition.get(),
    })
    .collect()
}

async fn verify_partition(
    admin: &Admin,
    tiers: &PartitionTiers,
    records: bool,
    advance: &impl Fn(u64),
) -> Result<Verification, Failure> {
    let mut found = Verification::default();
    let mut rest = stored(tiers);
    while !rest.is_empty() {
        let step = admin.verify_remote(&tiers.topic, tiers.partition, rest.start, records).await?;
        // A damaged list of objects ends a step without a next offset. The objects after its range
        // may be intact.
        let after_list = step.damaged.last().filter(|_| step.objects == 0).map(|it| it.offsets.end);
        let next = step.next.or(after_list).filter(|next| *next > rest.start);
        let next = next.map_or(rest.end, |next| next.min(rest.end));
        advance(length(&(rest.start..next)));
        rest.start = next;
        found.objects += u64::from(step.objects);
        found.bytes += step.bytes;
        found.damaged.extend(step.damaged.into_iter().map(|object| DamagedObject {
            topic: tiers.topic.clone(),
            partition: tiers.partition.get(),
            key: object.key,
            start: object.offsets.start.get(),
            end: object.offsets.end.get(),
            problem: object.problem,
        }));
    }
    Ok(found)
}

fn stored(tiers: &PartitionTiers) -> Range<Offset> {
    tiers.log_start..tiers.remote_end.unwrap_or(tiers.log_start)
}

fn length(offsets: &Range<Offset>) -> u64 {
    u64::try_from(offsets.end.get() - offsets.start.get()).unwrap_or(0)
}
