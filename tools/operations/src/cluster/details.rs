//! The details that only `thalweg cluster status` shows: where the replicas of leaderless
//! partitions are, and stray folders.

use std::path::Path;

use thalweg_client::admin::ClusterOverview;
use thalweg_client::{BrokerId, DescribedTopic};

use crate::broker_state::BrokerState;
use crate::values;

/// The number of partitions that are named. The others are counted.
const NAMED_MAX: usize = 10;

/// One line for each partition without a leader. Empty if no broker describes the topics.
pub async fn leaderless_lines(overview: &ClusterOverview) -> Vec<String> {
    if overview.cluster.partitions_leaderless == 0 {
        return Vec::new();
    }
    lines(&leaderless(&overview.admin.describe_topics().await.unwrap_or_default()))
}

/// Such as `events:2 (replicas on 3)`.
fn leaderless(topics: &[DescribedTopic]) -> Vec<String> {
    let partitions =
        topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
    let leaderless = partitions.filter(|(_, it)| it.leader == BrokerId::NONE);
    let named = leaderless.map(|(topic, partition)| {
        let replicas: Vec<String> = partition.replicas.iter().map(ToString::to_string).collect();
        format!("{}:{} (replicas on {})", topic.name, partition.partition, replicas.join(", "))
    });
    named.collect()
}

fn lines(leaderless: &[String]) -> Vec<String> {
    let named = leaderless.iter().take(NAMED_MAX);
    let mut lines: Vec<String> =
        named.map(|partition| format!("  without a leader: {partition}")).collect();
    if let Some(more @ 1..) = leaderless.len().checked_sub(NAMED_MAX) {
        lines.push(format!("  and {more} more: `thalweg topic describe TOPIC` shows them"));
    }
    lines
}

/// Counts the folders that the metadata does not know. Every broker lists its log directories for
/// that.
pub async fn stray_note(overview: &ClusterOverview) -> Option<String> {
    // A disk of a sick broker may hang.
    let is_sick = |broker| matches!(BrokerState::of(broker, true), BrokerState::Sick(_));
    if overview.cluster.brokers.iter().any(is_sick) {
        return None;
    }
    let found = overview.admin.stray_replicas().await.ok()?;
    let strays = found.into_iter().filter_map(|(_, strays)| strays).flatten();
    // Each crash may leave a `.cut` file, which needs no attention.
    let is_folder = |path: &str| Path::new(path).extension().is_some_and(|it| it == "stray");
    let sizes = strays.filter(|it| is_folder(&it.path)).map(|it| it.bytes);
    describe_strays(&sizes.collect::<Vec<_>>())
}

fn describe_strays(sizes: &[u64]) -> Option<String> {
    (!sizes.is_empty()).then(|| {
        format!(
            "{} of unknown partitions set aside, {}: `thalweg cluster stray` shows them",
            values::count(sizes.len(), "folder"),
            values::size(sizes.iter().sum()),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaderless_partitions_are_named_up_to_a_limit() {
        let lines = |count| lines(&(0..count).map(|it| format!("t{it}")).collect::<Vec<_>>());
        assert_eq!(lines(1), ["  without a leader: t0"]);
        assert_eq!(lines(10).len(), 10);
        assert!(lines(12)[10].contains("and 2 more"), "{:?}", lines(12));
    }

    #[test]
    fn stray_folders_are_told() {
        assert_eq!(describe_strays(&[]), None);
        let note = describe_strays(&[1024, 1024]).unwrap();
        assert!(note.starts_with("2 folders of unknown partitions"), "{note}");
    }
}
