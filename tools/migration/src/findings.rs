//! Builds findings whose sentences name their subject with `{topic}`, `{partition}` or `{group}`.
//! Each subject then has a message of its own.

use std::ops::Range;

use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_verdicts::{Code, Finding, Subject};

pub(crate) fn partition_subject(topic: &str, partition: PartitionIndex) -> Subject {
    Subject::Partition { topic: topic.to_owned(), partition: partition.get().unsigned_abs() }
}

pub(crate) fn records_subject(
    topic: &str,
    partition: PartitionIndex,
    offsets: &Range<Offset>,
) -> Subject {
    Subject::Records {
        topic: topic.to_owned(),
        partition: partition.get().unsigned_abs(),
        offsets: offsets.start.get()..offsets.end.get(),
    }
}

pub(crate) fn about_topic(code: &'static Code, topic: &str) -> Finding {
    Finding::new(code, Subject::Topic(topic.to_owned())).with("topic", topic)
}

pub(crate) fn about_group(code: &'static Code, group: &str) -> Finding {
    Finding::new(code, Subject::Group(group.to_owned())).with("group", group)
}

pub(crate) fn about_partition(
    code: &'static Code,
    topic: &str,
    partition: PartitionIndex,
) -> Finding {
    let subject = partition_subject(topic, partition);
    Finding::new(code, subject).with("topic", topic).with("partition", partition)
}

/// The sentence may also use the `{first}` and the `{last}` offset, and the `{end}` behind them.
pub(crate) fn about_records(
    code: &'static Code,
    topic: &str,
    partition: PartitionIndex,
    offsets: Range<Offset>,
) -> Finding {
    Finding::new(code, records_subject(topic, partition, &offsets))
        .with("topic", topic)
        .with("partition", partition)
        .with("first", offsets.start)
        .with("last", offsets.end.plus(-1))
        .with("end", offsets.end)
}

/// Whether the clusters differ in a way that the user cannot accept.
pub(crate) fn is_difference(finding: &Finding) -> bool {
    finding.code.handling.refuses() && !finding.code.is_acceptable()
}
