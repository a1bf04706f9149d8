//! Turns the facts of an erasure into verdicts, whose codes are in [`erase`]. Does no I/O.

use std::time::Duration;

use thalweg_client::admin::{ErasureWait, LeftoverKind};
use thalweg_client::{BrokerId, ErrorCode, PartitionIndex};
use thalweg_verdicts::table::erase;
use thalweg_verdicts::{Code, Finding, Subject, Verdict};

use super::batches::LocatedRecords;
use crate::find::FindSummary;
use crate::read::{Gap, Reason};
use crate::values::{self, count, printable};

/// More than a tenth of a topic needs a second consent.
pub(super) const LARGE_SHARE_DIVISOR: u64 = 10;

const PROTECTED_TOPIC: &Code = &Code {
    sentence: "topic {topic} is protected",
    remedy: "; set deletion.protection=false, erase, and then protect it again",
    ..*erase::REFUSED
};

/// The search in one topic, and its leader's answer to a trial of the order.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct TopicFacts {
    pub(super) name: String,
    /// The number of records to erase.
    pub(super) records: u64,
    /// The size of the topic.
    pub(super) offsets: u64,
    /// The size of a compacted topic, which may have far fewer records than offsets. The count
    /// stops once the share of the records to erase is small.
    pub(super) counted_records: Option<u64>,
    /// Whether the topic is compacted, and its records were not chosen by whole keys.
    pub(super) needs_keys: bool,
    /// The least time for which tombstones keep the keys, if they do.
    pub(super) tombstone_time: Option<Duration>,
    /// Whether the topic is compacted, and promises its consumers each value for some time.
    pub(super) has_minimum_lag: bool,
    pub(super) is_tiered: bool,
    pub(super) has_no_schemas: bool,
    pub(super) search: Option<FindSummary>,
    pub(super) refusal: Option<(ErrorCode, String)>,
}

impl TopicFacts {
    /// Whether the topic gets neither an order nor a compaction, because no record matches and it
    /// refuses them.
    pub(super) const fn is_untouched(&self) -> bool {
        self.refusal.is_some() && self.records == 0
    }

    pub(super) fn verdict(&self) -> Verdict {
        let mut verdict = Verdict::default();
        let finding = |code| about_topic(code, &self.name);
        if self.needs_keys {
            verdict.add(finding(erase::COMPACTED_TOPIC));
        }
        if let Some((error, cause)) = &self.refusal {
            verdict.add(match (self.records, error) {
                (1.., ErrorCode::TopicProtected) => finding(PROTECTED_TOPIC),
                (1.., _) => finding(erase::REFUSED).with("cause", cause),
                (0, ErrorCode::TopicProtected) => finding(erase::UNTOUCHED),
                (0, _) => finding(erase::NOT_ORDERED).with("cause", cause),
            });
        } else if self.has_minimum_lag && self.tombstone_time.is_some() {
            // Without a hit, replicas only catch up with each other.
            verdict.add(finding(erase::MINIMUM_LAG));
        }
        let (size, unit) =
            self.counted_records.map_or((self.offsets, "offset"), |it| (it, "record"));
        if self.records.saturating_mul(LARGE_SHARE_DIVISOR) > size {
            let finding =
                finding(erase::LARGE_SHARE).with("records", count(self.records, "record"));
            verdict.add(finding.with("offsets", count(size, unit)));
        }
        if let Some(search) = &self.search {
            self.judge_search(search, &mut verdict);
        }
        if let Some(time) = self.tombstone_time {
            verdict.add(finding(erase::TOMBSTONES).with("time", values::age(time)));
        }
        if self.is_tiered {
            verdict.add(Finding::new(erase::BUCKET_VERSIONS, Subject::Topic(self.name.clone())));
        }
        verdict
    }

    /// The error of a decoder may quote a record, so no finding has it.
    fn judge_search(&self, search: &FindSummary, verdict: &mut Verdict) {
        // Each order also covers the deleted records.
        let gaps: Vec<_> = search.gaps.iter().filter(|it| it.reason != Reason::Deleted).collect();
        if !gaps.is_empty() {
            let cause = Gap::describe_all(&self.name, gaps).join("; ");
            verdict.add(about_topic(erase::UNSEARCHED, &self.name).with("cause", cause));
        }
        if let Some(undecoded) = &search.undecoded {
            let is_accepted = self.has_no_schemas && !undecoded.is_failure;
            let code = if is_accepted { erase::BYTES_ONLY } else { erase::UNDECODED };
            let records = count(undecoded.count, "record");
            verdict.add(about_topic(code, &self.name).with("records", records));
        }
    }
}

pub(super) fn about_topic(code: &'static Code, topic: &str) -> Finding {
    Finding::new(code, Subject::Topic(topic.to_owned())).with("topic", topic)
}

pub(super) fn of_failed_sample(topic: &str) -> Finding {
    let subject = Subject::Other(format!("the keys of topic {topic}"));
    let cause = "their sample could not be read, so they may have a schema";
    Finding::new(erase::UNCHECKED, subject).with("cause", cause)
}

pub(super) fn partition_subject(topic: &str, partition: PartitionIndex) -> Subject {
    Subject::Partition { topic: topic.to_owned(), partition: partition.get().unsigned_abs() }
}

pub(super) fn of_located(
    topic: &str,
    partition: PartitionIndex,
    located: &LocatedRecords,
) -> Verdict {
    let mut verdict = Verdict::default();
    let subject = partition_subject(topic, partition);
    if let Some(cause) = &located.unread {
        let cause = format!("{subject}: {cause}");
        verdict.add(Finding::new(erase::UNSEARCHED, subject.clone()).with("cause", cause));
    }
    if located.is_replaced {
        verdict.add(Finding::new(erase::LOG_CHANGED, subject));
    }
    verdict
}

/// Names a copy that has not confirmed an order, and the reason. The store has no broker.
pub(super) fn awaited_copy(broker: Option<BrokerId>, wait: ErasureWait, detail: &str) -> String {
    let copy = broker.map_or_else(|| "the store".to_owned(), |broker| format!("broker {broker}"));
    let reason = match wait {
        ErasureWait::BrokerDown => "is down",
        ErasureWait::OutOfSync => "is not in sync",
        ErasureWait::Offline => "has the replica offline",
        ErasureWait::Rewriting => "is being rewritten",
        ErasureWait::Failed => "has failed, and tries again",
        ErasureWait::NoSpace => "has no space for the copy of a segment",
        ErasureWait::Damaged => "has damaged bytes that wait for their repair",
        ErasureWait::OldFiles => "has yet to delete replaced files",
        ErasureWait::DiskMove => "moves the replica between its disks",
        ErasureWait::Journal => "has yet to overwrite its journal",
        ErasureWait::StoreCache => "has yet to drop its cache of the store",
        ErasureWait::StoreUnusable => "cannot be used",
        ErasureWait::NoConditionalWrites => "has no conditional writes",
        ErasureWait::Sweep => "has objects that wait for the sweep",
        ErasureWait::TakeOver => "keeps objects after a take-over",
        ErasureWait::Replicas => "comes after the replicas",
        _ => return copy,
    };
    let detail = if detail.is_empty() { String::new() } else { format!(": {}", printable(detail)) };
    format!("{copy} ({reason}{detail})")
}

/// The finding for a place outside of the replicas that may have the records.
pub(super) fn of_leftover(
    broker: BrokerId,
    kind: LeftoverKind,
    path: &str,
    topic: &str,
) -> Finding {
    let code = match kind {
        LeftoverKind::UnreadableStore => {
            let subject = Subject::Other("the store".to_owned());
            return Finding::new(erase::UNCHECKED, subject).with("cause", printable(path));
        }
        LeftoverKind::Objects => erase::OLD_OBJECTS,
        LeftoverKind::FormerCompaction => erase::ONCE_COMPACTED,
        LeftoverKind::OfflineDirectory => erase::OFFLINE_DISK,
        _ if kind.ends_by_itself() => erase::OLD_FILES,
        _ => erase::STRAY_FILES,
    };
    Finding::new(code, Subject::Other(printable(path))).with("broker", broker).with("topic", topic)
}

#[cfg(test)]
mod tests {
    use thalweg_client::Offset;

    use super::*;
    use crate::find::UndecodedValues;

    fn topic(records: u64) -> TopicFacts {
        TopicFacts { name: "orders".to_owned(), records, offsets: 100, ..TopicFacts::default() }
    }

    fn searched(reasons: &[Reason], undecoded: Option<UndecodedValues>) -> TopicFacts {
        let gap = |reason: &Reason| {
            Gap::new(PartitionIndex::new(0), Offset::ZERO..Offset::new(5), *reason)
        };
        let search = FindSummary {
            gaps: reasons.iter().map(gap).collect(),
            undecoded,
            ..FindSummary::total([])
        };
        TopicFacts { search: Some(search), ..topic(1) }
    }

    #[test]
    fn more_than_a_tenth_needs_a_second_consent() {
        assert_eq!(topic(10).verdict(), Verdict::default());
        assert_eq!(topic(11).verdict().codes(), [erase::LARGE_SHARE]);
        let compacted = TopicFacts { counted_records: Some(19), ..topic(2) };
        assert_eq!(compacted.verdict().codes(), [erase::LARGE_SHARE]);
    }

    #[test]
    fn refusal_stops_only_an_erasure_of_records() {
        for (records, error, code) in [
            (1, ErrorCode::TopicProtected, PROTECTED_TOPIC),
            (1, ErrorCode::NotAuthorized, erase::REFUSED),
            (0, ErrorCode::TopicProtected, erase::UNTOUCHED),
            (0, ErrorCode::NotAuthorized, erase::NOT_ORDERED),
        ] {
            let facts = TopicFacts { refusal: Some((error, String::new())), ..topic(records) };
            assert_eq!(facts.verdict().codes(), [code]);
        }
    }

    #[test]
    fn minimum_lag_is_broken_only_for_hits_and_with_consent() {
        let without_hits = TopicFacts { has_minimum_lag: true, ..topic(0) };
        assert!(!without_hits.is_untouched());
        assert_eq!(without_hits.verdict(), Verdict::default());
        let with_hits = TopicFacts { tombstone_time: Some(Duration::ZERO), ..without_hits };
        assert_eq!(with_hits.verdict().codes(), [erase::MINIMUM_LAG, erase::TOMBSTONES]);
    }

    #[test]
    fn only_deleted_records_may_be_unsearched() {
        assert_eq!(searched(&[Reason::Deleted], None).verdict(), Verdict::default());
        for reason in [Reason::Damaged, Reason::Unavailable, Reason::Limit] {
            assert_eq!(searched(&[reason], None).verdict().codes(), [erase::UNSEARCHED]);
        }
        let unread = Some("offset 7 is damaged".to_owned());
        let located = LocatedRecords { unread, is_replaced: true, ..LocatedRecords::default() };
        let verdict = of_located("orders", PartitionIndex::new(0), &located);
        assert_eq!(verdict.codes(), [erase::UNSEARCHED, erase::LOG_CHANGED]);
    }

    #[test]
    fn undecoded_record_is_named_without_its_error() {
        for (is_failure, has_no_schemas, code) in [
            (false, false, erase::UNDECODED),
            (true, true, erase::UNDECODED),
            (false, true, erase::BYTES_ONLY),
        ] {
            let undecoded = UndecodedValues { count: 1, error: "secret".to_owned(), is_failure };
            let verdict = TopicFacts { has_no_schemas, ..searched(&[], Some(undecoded)) }.verdict();
            assert_eq!(verdict.codes(), [code]);
            assert!(!verdict.report().warnings.concat().contains("secret"));
        }
    }

    #[test]
    fn each_leftover_has_its_remedy() {
        for (kind, code) in [
            (LeftoverKind::TruncatedTail, erase::STRAY_FILES),
            (LeftoverKind::OfflineDirectory, erase::OFFLINE_DISK),
            (LeftoverKind::FormerReplica, erase::OLD_FILES),
            (LeftoverKind::Objects, erase::OLD_OBJECTS),
            (LeftoverKind::UnreadableStore, erase::UNCHECKED),
            (LeftoverKind::FormerCompaction, erase::ONCE_COMPACTED),
        ] {
            assert_eq!(of_leftover(BrokerId::new(1), kind, "/data", "orders").code, code);
        }
    }
}
