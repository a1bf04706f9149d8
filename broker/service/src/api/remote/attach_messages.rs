//! Puts the losses and risks of an attachment of the store into words.

use std::collections::BTreeMap;

use thalweg_protocol::ErrorCode;

use crate::api::Failure;
use crate::cluster::{Catalog, Image, Refusal, ReplacedRange, TopicSettings};
use crate::config::TopicOverrides;
use crate::tiering::{HiddenRange, Hiding, KeptRecords};

/// The most items that a message names.
const NAMED_MAX: usize = 10;

const RETENTION_WARNING: &str = "the catalog does not tell the default retention of its cluster, so topics without their own \
    retention.ms keep all records; set it with `thalweg topic alter`";

pub(super) const SLOW_SEARCH: &str = "the search for unfinished transactions in its last objects takes too long; allow a longer --timeout";

pub(super) const READERS_WARNING: &str = "consumers that have read replaced records skip the new records at those offsets, unless \
    they are moved back. `thalweg remote attach` does that only for the committed offsets of groups and queues";

/// The losses among the hidden ranges, each with its remedy.
pub(super) fn hidden_in_words(hidden: &[HiddenRange]) -> Vec<String> {
    let deleted = name_ranges(hidden, Hiding::Deleted).map(|named| {
        format!(
            "its catalog has deleted records that this cluster still has, although their retention has not passed: {named}. To \
             read them, restore the backup --without-tiering into another cluster. Accept their loss with --discard-local"
        )
    });
    let dropped = name_ranges(hidden, Hiding::Dropped).map(|named| {
        format!(
            "it lacks records whose last copy the attach may delete on this cluster's disks: {named}. Put their objects back. \
             Or save the records, copy the data folders, and accept the loss with --discard-local"
        )
    });
    deleted.into_iter().chain(dropped).collect()
}

/// The refusal for partitions that lose no record now, but would lose a record that a producer
/// writes before the attachment.
pub(super) fn writable_in_words(planned: &[ReplacedRange]) -> Option<String> {
    name_partitions(planned).map(|named| {
        format!(
            "this cluster has no records that the catalog replaces, but it accepts writes at the catalog's offsets in \
             {named}. That is usual in a drill, and for a topic that became tiered after the backup. The search for losses \
             is complete: stop the producers of these partitions, and confirm that with --discard-local"
        )
    })
}

/// Names the topics that keep more partitions than they have in the catalog.
pub(super) fn partitions_warning(catalog: &Catalog, image: &Image) -> Option<String> {
    let grown = catalog.image().tiered_topics().filter_map(|stored| {
        let own = image.topic(stored.id)?.partitions.len();
        let listed = stored.partitions.len();
        (own > listed).then(|| format!("{} has {own} instead of {listed}", stored.name))
    });
    shorten(grown, "").map(|named| {
        format!(
            "this cluster keeps more partitions than the catalog has, so keys may go to other partitions: {named}. If a \
             drill has added them, attach a new cluster instead"
        )
    })
}

pub(super) fn gaps_in_words(gaps: &[HiddenRange]) -> Option<String> {
    shorten(gaps.iter().map(name_range), "").map(|named| {
        format!(
            "reads will fail at offsets that this cluster has used beyond the catalog's end, unless a disk still has their \
             records: {named}. To avoid that, attach a new cluster instead. After an attach with --discard-local, consumers \
             must seek past these offsets, and backups need --skip-damaged"
        )
    })
}

pub(super) fn conflicts_in_words(conflicts: &[HiddenRange]) -> Option<String> {
    shorten(conflicts.iter().map(name_range), "").map(|named| {
        format!(
            "this cluster has other records than the store in the same leader epoch, and would go on serving them: {named}. \
             Attach a new cluster instead. Or save these records, remove them with `thalweg topic delete-records`, and attach \
             again; partitions without leaders first need an attach with only --ignore-catalog"
        )
    })
}

/// Names the partitions in which conflicts cannot be found.
pub(super) fn uncompared_warning(replaced: &[ReplacedRange]) -> Option<String> {
    name_partitions(replaced).map(|named| {
        format!(
            "{named} could not be checked for records that differ from the store's but would stay, because the answering \
             broker has no in-sync replica. If a drill or an older copy of a disk has written to them, attach a new cluster \
             instead"
        )
    })
}

/// Clients repeat the request after `ChecksUnfinished`. Those of 0.3.0 show the message instead.
pub(super) fn unread_refusal(offsets: i64, has_advanced: bool) -> Failure {
    let remedy =
        if has_advanced { "repeat the attach to continue" } else { "allow a longer --timeout" };
    let reason = format!(
        "its objects were not all read in time ({offsets} of the offsets are left), and the attach may delete the last good \
         copy of a damaged block; {remedy}. Or copy the data folders, and accept that with --discard-local"
    );
    let refusal = Failure::from(Refusal::Attach { reason });
    if has_advanced { Failure { code: ErrorCode::ChecksUnfinished, ..refusal } } else { refusal }
}

/// Replaces the refusal if the order accepts losses.
pub(super) fn unread_warning(offsets: i64) -> Option<String> {
    (offsets > 0).then(|| {
        format!(
            "the objects were not all read in time ({offsets} of the offsets are left), so --discard-local may delete the last \
             good copy of a damaged block on this cluster's disks; keep the backup or an earlier copy of the data folders until \
             `thalweg remote verify --records` passes"
        )
    })
}

/// Names the settings of existing topics that the attachment changes, and those that it keeps
/// against the catalog. Each changed setting has its own warning, so many topics hide no setting.
pub(super) fn settings_warnings(
    catalog: &Catalog,
    image: &Image,
    defaults: &TopicOverrides,
) -> Vec<String> {
    let mut safer = Vec::new();
    let mut changes: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for stored in catalog.image().tiered_topics() {
        let Some(topic) = image.topic(stored.id) else { continue };
        for (name, value) in catalog.safer_settings(stored, image) {
            safer.push(format!("{} has {name}={value}", topic.name));
        }
        let current = TopicSettings::of(topic, defaults);
        let adopted = TopicSettings::adopted(catalog, stored, image, defaults);
        let before = values_of(&current);
        let after = values_of(&adopted);
        for name in before.keys().chain(after.keys().filter(|name| !before.contains_key(*name))) {
            let old = before.get(name).map_or("unset", String::as_str);
            let new = after.get(name).map_or("unset", String::as_str);
            if old != new {
                let change = format!("{} from {old} to {new}", topic.name);
                changes.entry(name.clone()).or_default().push(change);
            }
        }
    }
    let mut warnings =
        Vec::from_iter((!catalog.tells_retention()).then(|| RETENTION_WARNING.to_owned()));
    warnings.extend(shorten(safer.into_iter(), "").map(|named| {
        format!(
            "this cluster keeps settings that protect records better than the catalog's: {named}; `thalweg topic alter` \
             changes them"
        )
    }));
    for (name, topics) in changes {
        let named = shorten(topics.into_iter(), "");
        warnings.extend(named.map(|named| format!("the catalog changes {name}: {named}")));
    }
    warnings
}

fn values_of(settings: &TopicSettings) -> BTreeMap<String, String> {
    let described = settings.sources.describe().into_iter();
    described.map(|setting| (setting.key.to_owned(), setting.value)).collect()
}

pub(super) fn kept_in_words(kept: &KeptRecords) -> Vec<String> {
    let starts = kept
        .starts
        .iter()
        .map(|(topic, partition, start)| format!("in {topic}:{partition} from offset {start}"));
    let found = shorten(starts, "").map(|named| {
        format!(
            "this cluster keeps its own records beyond the catalog's end, even with --discard-local, and a take-over uploads \
             them: {named}. If a drill has written them, attach a new cluster instead"
        )
    });
    let unchecked = (kept.unchecked > 0).then(|| {
        format!(
            "{} of the partitions on other brokers could not be checked for records beyond the catalog's end, which would \
             stay. Only if a drill has written to this cluster, attach a new cluster instead",
            kept.unchecked
        )
    });
    found.into_iter().chain(unchecked).collect()
}

fn name_partitions(ranges: &[ReplacedRange]) -> Option<String> {
    shorten(ranges.iter().map(|range| format!("{}:{}", range.topic, range.partition)), "")
}

fn name_ranges(hidden: &[HiddenRange], cause: Hiding) -> Option<String> {
    let ranges = hidden.iter().filter(|range| range.cause == cause);
    shorten(ranges.map(name_range), ", which --discard-local --dry-run lists")
}

fn name_range(HiddenRange { topic, partition, offsets, .. }: &HiddenRange) -> String {
    let last = offsets.end.plus(-1);
    format!("{topic}:{} from offset {} to {last}", partition.partition, offsets.start)
}

/// Joins the first items, and counts the others. The `hint` follows their number.
fn shorten(mut items: impl Iterator<Item = String>, hint: &str) -> Option<String> {
    let mut named: Vec<_> = items.by_ref().take(NAMED_MAX).collect();
    if let more @ 1.. = items.count() {
        named.push(format!("and {more} more{hint}"));
    }
    (!named.is_empty()).then(|| named.join(", "))
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{Offset, PartitionIndex};

    use super::*;

    #[test]
    fn unread_blocks_ask_for_a_repeat_only_after_progress() {
        assert_eq!(unread_refusal(7, true).code, ErrorCode::ChecksUnfinished);
        let stalled = unread_refusal(7, false);
        assert_eq!(stalled.code, ErrorCode::InvalidRequest);
        assert!(stalled.message.contains("--timeout"), "{}", stalled.message);
        assert!(unread_warning(7).unwrap().contains("remote verify --records"));
        assert_eq!(unread_warning(0), None);
    }

    #[test]
    fn unchecked_partitions_claim_no_records() {
        let text = kept_in_words(&KeptRecords { starts: Vec::new(), unchecked: 2 }).concat();
        assert!(text.starts_with("2 of the partitions") && !text.contains("keeps"), "{text}");
    }

    #[test]
    fn uncompared_partitions_are_named() {
        let range = ReplacedRange {
            topic: "history".parse().unwrap(),
            partition: PartitionIndex::new(2),
            start: Offset::ZERO,
            end: Offset::new(5),
        };
        let text = uncompared_warning(&[range]).unwrap();
        assert!(text.starts_with("history:2 could not be checked"), "{text}");
        assert_eq!(uncompared_warning(&[]), None);
    }

    #[test]
    fn long_lists_are_shortened() {
        let numbers = |count: u8| shorten((0..count).map(|it| it.to_string()), "");
        assert_eq!(numbers(0), None);
        assert!(numbers(10).unwrap().ends_with("8, 9"));
        assert!(numbers(12).unwrap().ends_with("9, and 2 more"));
    }
}
