//! Says what a change would delete or break, so that the user can be asked first.
//!
//! A *loss* is one sentence about such an effect. A change without losses needs no consent, and a
//! check that could not be made is a loss, too.
//!
//! A limit that the user names is a loss only if stored records exceed it now, or within 12 hours.
//! A limit that comes with something else, such as a reset, another policy or a merge, is a loss
//! whenever the topic has records: the user has not chosen it. Retention may keep a tenth more, so
//! all numbers are upper bounds.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::admin::{ConfigSource, TopicLimits};
use thalweg_client::{
    Admin, DescribedPartition, DescribedTopic, ErrorCode, Offset, OffsetQuery, PartitionIndex,
    TimestampMs,
};
use thalweg_config::{
    Defaults, REMOTE_STORAGE_ENABLE, Restriction, TopicConfig, TopicOverrides, restrictions,
};

use super::alter::{Factor, TopicChange};
use super::count::RecordCount;
use super::delete::DeletionPreview;
use super::effect::{Losses, TopicEffect};
use super::holds::may_be_held;
use super::key_order::add_overtaking;
use super::list::count_hidden;
use super::units::{Quantity, readable_value};
use crate::clock::wall_clock;
use crate::remote::{Tiers, is_tiered};
use crate::{Failure, values};

const RETENTION_BYTES: &str = "retention.bytes";
const RETENTION_MS: &str = "retention.ms";

/// The settings that decide which records a topic keeps.
const DECISIVE: [&str; 6] = [
    "cleanup.policy",
    "delete.retention.ms",
    "min.compaction.lag.ms",
    REMOTE_STORAGE_ENABLE,
    RETENTION_BYTES,
    RETENTION_MS,
];

const HOUR_MS: u64 = 3_600_000;

/// Records that are due within this time may go before anybody notices a mistake.
const SOON_MS: u64 = 12 * HOUR_MS;

/// The time for finding the old records of a topic. After it, all records count as old.
const LOOKUP_MAX: Duration = Duration::from_secs(2);

/// The new value of a decisive setting.
#[derive(Clone, Debug)]
enum NewValue {
    /// The user has written it.
    Named(String),
    /// It comes with a reset or a merge.
    Implied(String),
    /// It is a default that the broker does not tell, as those of 0.6.0.
    Unknown,
}

type NewValues = BTreeMap<String, NewValue>;

/// The losses by a change of these topics: by its settings, its replicas and its partitions.
pub fn losses<'a>(
    admin: &'a Admin,
    topics: &'a [String],
    change: &'a TopicChange,
) -> BoxFuture<'a, Result<Losses, Failure>> {
    Box::pin(async move {
        let set = change.configs.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let resets = change.resets.iter().map(String::as_str);
        let Some(any) = topics.first() else { return Ok(Losses::default()) };
        let new = new_values(admin, any, set, resets, |limits| limits.defaults).await;
        let replicas = match change.replication_factor {
            Some(Factor::Fixed(count)) => Some(usize::from(count.unsigned_abs())),
            _ => None,
        };
        if new.is_empty() && replicas.is_none() && change.partitions.is_none() {
            return Ok(Losses::default());
        }
        let mut losses = Losses::default();
        let mut growing = Vec::new();
        for name in topics {
            let topic = admin.describe_topic(name).await?;
            let mut new = new.clone();
            new.retain(|key, value| {
                !matches!(value, NewValue::Unknown) || sets_itself(&topic, key)
            });
            let mut effects = by_settings(admin, &topic, &new, false).await;
            effects.extend(replicas.and_then(|count| by_replicas(&topic, count)));
            let partitions = change.partitions.and_then(|count| usize::try_from(count).ok());
            if partitions.is_some_and(|count| count > topic.partitions.len()) {
                effects.extend(by_partitions(&topic, &new));
                growing.push(name.clone());
            }
            losses.concern(&topic);
            losses.add_effects(&topic, effects);
        }
        if !growing.is_empty() {
            add_overtaking(admin, &growing, &mut losses).await;
        }
        Ok(losses)
    })
}

/// The losses by a change of the cluster's settings, among which are the defaults of all topics.
pub fn losses_by_defaults<'a>(
    admin: &'a Admin,
    settings: &'a [(String, String)],
    resets: &'a [String],
) -> BoxFuture<'a, Result<Losses, Failure>> {
    Box::pin(async move {
        let set = settings
            .iter()
            .filter_map(|(name, value)| Some((Defaults::topic_key(name)?, &**value)));
        let resets = resets.iter().filter_map(|name| Defaults::topic_key(name));
        // No default ends the tiering of a topic.
        let is_decisive = |key: &str| DECISIVE.contains(&key) && key != REMOTE_STORAGE_ENABLE;
        let set: Vec<_> = set.filter(|(key, _)| is_decisive(key)).collect();
        let resets: Vec<_> = resets.filter(|key| is_decisive(key)).collect();
        if set.is_empty() && resets.is_empty() {
            return Ok(Losses::default());
        }
        let mut topics = admin.describe_topics().await?;
        topics.retain(|topic| !topic.internal);
        let mut losses = Losses::default();
        if let Some(any) = topics.first() {
            let set = set.into_iter();
            let resets = resets.into_iter();
            let new = new_values(admin, &any.name, set, resets, |it| it.broker_defaults).await;
            for topic in &topics {
                let mut new = new.clone();
                new.retain(|key, _| !sets_itself(topic, key));
                losses.add_effects(topic, by_settings(admin, topic, &new, true).await);
            }
        }
        let hidden = match count_hidden(admin).await {
            Ok(0) => return Ok(losses),
            Ok(count) => values::count(count, "topic"),
            Err(error) if error.code() == Some(ErrorCode::NotAuthorized) => "Topics".to_owned(),
            Err(error) => return Err(error.into()),
        };
        losses.add(&hidden, format!("{hidden} that you may not describe could lose records."));
        Ok(losses)
    })
}

/// The loss by deleting below one offset in all partitions of a topic. In one partition, an offset
/// names exactly the records that go.
pub fn losses_by_offset(topic: &str, offset: Offset, preview: &DeletionPreview) -> Vec<String> {
    let partitions = preview.ranges.len();
    let is_loss = partitions > 1 && !preview.records.is_zero();
    Vec::from_iter(is_loss.then(|| {
        format!(
            "Topic {topic} loses {}: offset {offset} applies to all its {partitions} partitions, \
             although each has its own offsets. `--partition` chooses one.",
            preview.records
        )
    }))
}

/// The loss if a topic is no longer the dead-letter topic of a queue, which has kept the letters
/// from the default retention.
pub(crate) async fn losses_of_letters(admin: &Admin, name: &str) -> Result<Losses, Failure> {
    let topic = match admin.describe_topic(name).await {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopic) => return Ok(Losses::default()),
        topic => topic?,
    };
    let config = resolve(&topic, &NewValues::new());
    if !config.has_default_retention(&inherited(&topic)) || !config.cleanup_policy.deletes() {
        return Ok(Losses::default());
    }
    let effect = by_age(admin, &topic, config.retention_ms.unsigned_abs(), true).await;
    let effect = effect.map(|effect| TopicEffect {
        rule: format!("no longer holds dead letters, and {}", effect.rule),
        ..effect
    });
    let mut losses = Losses::default();
    losses.add_effects(&topic, Vec::from_iter(effect));
    Ok(losses)
}

/// The effects of a merge on the newer topic, whose records it appends to the deleted topic.
#[derive(Debug, Default)]
pub struct MergeEffects {
    /// A sentence for each setting of the newer topic that the deleted topic does not share.
    pub dropped_settings: Vec<String>,
    pub losses: Losses,
}

/// `settings` and `replicas` are those of the deleted topic, and empty if the controller does not
/// tell them.
pub fn merge_effects<'a>(
    admin: &'a Admin,
    name: &'a str,
    settings: &'a BTreeMap<String, String>,
    replicas: usize,
) -> BoxFuture<'a, Result<MergeEffects, Failure>> {
    Box::pin(async move {
        let newer = admin.describe_topic(name).await?;
        let mut losses = Losses::default();
        losses.concern(&newer);
        if settings.is_empty() {
            let effect = "gets the settings of the deleted topic, which the controller's release \
                          does not tell, and which may keep less";
            losses.add_effects(&newer, vec![TopicEffect::of(effect)]);
            return Ok(MergeEffects { losses, ..MergeEffects::default() });
        }
        let dropped = newer.configs.iter().filter(|it| settings.get(&it.key) != Some(&it.value));
        let dropped = dropped.map(|config| {
            let key = &config.key;
            let older = settings.get(key).map(|value| readable_value(key, value));
            format!(
                "the merge drops {key}={} of the newer topic; the deleted topic has {}",
                readable_value(key, &config.value),
                older.as_deref().unwrap_or("no such setting")
            )
        });
        let dropped_settings = dropped.collect();
        // The merge also copies the records that are only in the store.
        let decisive = settings.iter().filter(|(key, _)| {
            DECISIVE.contains(&key.as_str()) && key.as_str() != REMOTE_STORAGE_ENABLE
        });
        let new: NewValues =
            decisive.map(|(key, value)| (key.clone(), NewValue::Implied(value.clone()))).collect();
        let mut effects = by_settings(admin, &newer, &new, false).await;
        effects.extend(by_replicas(&newer, replicas));
        losses.add_effects(&newer, effects);
        Ok(MergeEffects { dropped_settings, losses })
    })
}

/// The decisive settings of a change. A reset gets its value from the defaults `after_reset`. They
/// are the same for all topics, but the user needs the right to describe `any_topic`.
fn new_values<'a>(
    admin: &'a Admin,
    any_topic: &'a str,
    set: impl Iterator<Item = (&'a str, &'a str)>,
    resets: impl Iterator<Item = &'a str>,
    after_reset: fn(TopicLimits) -> Vec<(String, String)>,
) -> BoxFuture<'a, NewValues> {
    let set = set.filter(|(key, _)| DECISIVE.contains(key));
    let mut new: NewValues =
        set.map(|(key, value)| (key.to_owned(), NewValue::Named(value.to_owned()))).collect();
    let resets: Vec<&str> = resets.filter(|key| DECISIVE.contains(key)).collect();
    Box::pin(async move {
        if resets.is_empty() {
            return new;
        }
        let defaults = after_reset(admin.topic_limits(any_topic).await.unwrap_or_default());
        for key in resets {
            let value = match defaults.iter().find(|(name, _)| name == key) {
                // No default makes an existing topic tiered.
                _ if key == REMOTE_STORAGE_ENABLE => NewValue::Implied("false".to_owned()),
                Some((_, default)) => NewValue::Implied(default.clone()),
                None => NewValue::Unknown,
            };
            new.insert(key.to_owned(), value);
        }
        new
    })
}

fn sets_itself(topic: &DescribedTopic, key: &str) -> bool {
    topic.configs.iter().any(|config| config.key == key && config.source == ConfigSource::Topic)
}

/// The topic's settings with these new values.
fn resolve(topic: &DescribedTopic, new: &NewValues) -> TopicConfig {
    let mut entries: BTreeMap<_, _> =
        topic.configs.iter().map(|config| (config.key.clone(), config.value.clone())).collect();
    for (key, value) in new {
        if let NewValue::Named(value) | NewValue::Implied(value) = value {
            entries.insert(key.clone(), value.clone());
        }
    }
    TopicConfig::resolve(&TopicOverrides::new(), &entries)
}

fn by_replicas(topic: &DescribedTopic, count: usize) -> Option<TopicEffect> {
    let former = topic.replication_factor();
    (count < former).then(|| {
        TopicEffect::of(format!("keeps only {count} of the {former} copies of each record"))
    })
}

/// Compaction replaces a value only within its partition.
fn by_partitions(topic: &DescribedTopic, new: &NewValues) -> Option<TopicEffect> {
    let effect = "many keys move to other partitions, so their present values are never replaced, \
                  and the tombstones of Kafka's clients miss them";
    if topic.configs.is_empty() {
        return Some(TopicEffect::of(format!(
            "has settings that you may not describe; if it is compacted, {effect}"
        )));
    }
    resolve(topic, new)
        .cleanup_policy
        .compacts()
        .then(|| TopicEffect::of(format!("is compacted: {effect}")))
}

/// The settings that a topic takes from the defaults.
fn inherited(topic: &DescribedTopic) -> TopicOverrides {
    let inherited = topic.configs.iter().filter(|config| config.source != ConfigSource::Topic);
    TopicOverrides::stored(inherited.map(|it| (it.key.clone(), it.value.clone())).collect())
}

async fn by_settings(
    admin: &Admin,
    topic: &DescribedTopic,
    new: &NewValues,
    are_defaults: bool,
) -> Vec<TopicEffect> {
    if new.is_empty() || RecordCount::of(topic).is_zero() {
        return Vec::new();
    }
    if topic.configs.is_empty() {
        return vec![TopicEffect::of("has settings that you may not describe, and may keep less")];
    }
    let unknown = new.iter().filter(|(_, value)| matches!(value, NewValue::Unknown));
    let unknown = unknown.map(|(key, _)| {
        format!("gets the brokers' default for {key}, which is not known here and may keep less")
    });
    let mut effects: Vec<_> = unknown.map(TopicEffect::of).collect();
    let is_named = |key: &str| matches!(new.get(key), Some(NewValue::Named(_)));
    let before = resolve(topic, &NewValues::new());
    let after = resolve(topic, new);
    for restriction in restrictions(&before, &after) {
        effects.extend(match restriction {
            Restriction::Age { ms } => by_age(admin, topic, ms, is_named(RETENTION_MS)).await,
            Restriction::Size { bytes } => {
                by_size(admin, topic, bytes, is_named(RETENTION_BYTES)).await
            }
            Restriction::Compaction => {
                Some(TopicEffect::of("is compacted: it loses all records but the last of each key"))
            }
            Restriction::EarlierCompaction => {
                Some(TopicEffect::of("loses outdated records or tombstones earlier than before"))
            }
            Restriction::NoTiering => Some(by_end_of_tiering(admin, topic).await),
        });
    }
    // A longer default goes on waiting for queues, and a shorter default is a restriction.
    let defaults = inherited(topic);
    let ends_holds = !are_defaults
        && before.has_default_retention(&defaults)
        && !after.has_default_retention(&defaults);
    if effects.is_empty() && ends_holds && after.cleanup_policy.deletes() {
        effects
            .extend(by_end_of_holds(admin, topic, before.retention_ms, after.retention_ms).await);
    }
    effects
}

async fn by_age(
    admin: &Admin,
    topic: &DescribedTopic,
    ms: u64,
    is_named: bool,
) -> Option<TopicEffect> {
    let rule = format!("keeps records for only {}", Quantity::Duration.print(ms));
    let due = older_than(admin, topic, ms.saturating_sub(SOON_MS)).await;
    if due.is_zero() {
        return (!is_named).then(|| TopicEffect::of(format!("{rule}: none is that old yet")));
    }
    let when = if ms < SOON_MS { "soon" } else { "within 12 hours" };
    Some(TopicEffect::with_figures(rule, format!("it loses {} {when}", due.at_most())))
}

async fn by_size(
    admin: &Admin,
    topic: &DescribedTopic,
    bytes: u64,
    is_named: bool,
) -> Option<TopicEffect> {
    let tiers = Tiers::find(admin, topic).await;
    let excess = topic.partitions.iter().map(|log| {
        let remote = if is_tiered(topic) { tiers.remote_bytes(log.partition)? } else { 0 };
        Some((u64::try_from(log.log_bytes).ok()? + remote).saturating_sub(bytes))
    });
    let rule = format!("keeps only {} in each partition", Quantity::Size.print(bytes));
    Some(match excess.sum::<Option<u64>>() {
        Some(0) if is_named => return None,
        Some(0) => TopicEffect::of(format!("{rule}: none is that large yet")),
        Some(excess) => {
            let size = values::size(excess);
            TopicEffect::with_figures(
                rule,
                format!("it loses up to {size} of its oldest records now"),
            )
        }
        None => TopicEffect::of(format!("{rule}: not all their sizes are known")),
    })
}

/// The copies in the store go in any case.
async fn by_end_of_tiering(admin: &Admin, topic: &DescribedTopic) -> TopicEffect {
    let tiers = Tiers::find(admin, topic).await;
    let only_remote = RecordCount::below(topic, |log: &DescribedPartition| {
        Some(tiers.local_start(log.partition).map_or(log.high_watermark, Offset::new))
    });
    if only_remote.is_zero() {
        return TopicEffect::of("stops being tiered: the disks still have all its records");
    }
    TopicEffect::with_figures(
        "stops being tiered",
        format!("it loses {} now", only_remote.at_most()),
    )
}

/// Only the default retention waits for queues, so even a longer retention can delete their jobs.
async fn by_end_of_holds(
    admin: &Admin,
    topic: &DescribedTopic,
    default_ms: i64,
    new_ms: i64,
) -> Option<TopicEffect> {
    // Without a hold, the default would have deleted older records.
    let overdue_ms = u64::try_from(default_ms + default_ms / 10).ok()? + HOUR_MS;
    let due_ms = u64::try_from(new_ms).ok()?.saturating_sub(SOON_MS);
    let due = older_than(admin, topic, due_ms.max(overdue_ms)).await;
    (!due.is_zero() && may_be_held(admin, &topic.name).await).then(|| {
        TopicEffect::with_figures(
            "no longer keeps unfinished jobs and dead letters beyond its retention",
            format!("it loses {} within 12 hours", due.at_most()),
        )
    })
}

/// The records whose timestamps have this age. A client does not know the times of their appends,
/// so it assumes the worst.
async fn older_than(admin: &Admin, topic: &DescribedTopic, age_ms: u64) -> RecordCount {
    // Also the records of this millisecond, and those of a clock that is ahead.
    if age_ms == 0 {
        return RecordCount::of(topic);
    }
    let due_before_ms = wall_clock().get().saturating_sub_unsigned(age_ms).max(0);
    let first_kept = first_offsets(admin, topic, due_before_ms).await;
    // Compaction may have removed all records between the log start and the first kept record.
    let has_gaps = RecordCount::of(topic).is_upper_bound();
    let first_stored =
        if has_gaps { first_offsets(admin, topic, 0).await } else { BTreeMap::new() };
    RecordCount::below(topic, |log: &DescribedPartition| match first_kept.get(&log.partition) {
        Some(first) if first_stored.get(&log.partition) == Some(first) => None,
        Some(first) => Some(*first),
        None => Some(log.high_watermark),
    })
}

/// The first record of each partition whose timestamp is at or after this time, if it is found.
async fn first_offsets(
    admin: &Admin,
    topic: &DescribedTopic,
    time_ms: i64,
) -> BTreeMap<PartitionIndex, Offset> {
    let lookup = admin.list_offsets(&topic.name, OffsetQuery::AtOrAfter(TimestampMs::new(time_ms)));
    let listed = tokio::time::timeout(LOOKUP_MAX, lookup).await.ok().and_then(Result::ok);
    let found = listed.into_iter().flatten().filter(|it| it.offset >= Offset::ZERO);
    found.map(|found| (found.partition, found.offset)).collect()
}
