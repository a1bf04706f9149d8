//! Missing segment files are copied from other replicas, and are deleted nowhere else.

use thalweg_storage::StartMark;

use super::*;

/// Like [`filled`], with several segments.
async fn segmented(brokers: u16) -> (Cluster, Client) {
    filled_with(brokers, ("segment.bytes", "300")).await
}

fn files(cluster: &Cluster, broker: u16) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(segment(cluster, broker, TOPIC).parent().unwrap()).unwrap();
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

fn segments(cluster: &Cluster, broker: u16) -> Vec<PathBuf> {
    let mut files = files(cluster, broker);
    files.retain(|path| path.extension().is_some_and(|it| it == "log"));
    files
}

fn base_offset(segment: &std::path::Path) -> usize {
    segment.file_stem().unwrap().to_str().unwrap().parse().unwrap()
}

/// Removes the first `count` segments of a stopped broker, and returns the offset of the next one.
fn remove_oldest(cluster: &Cluster, broker: u16, count: usize) -> usize {
    let segments = segments(cluster, broker);
    segments[..count].iter().for_each(|path| std::fs::remove_file(path).unwrap());
    segments.get(count).map_or(RECORDS, |next| base_offset(next))
}

/// Makes the folder of a stopped broker look like one of release 0.3.0.
fn remove_mark(cluster: &Cluster, broker: u16) {
    let mark = files(cluster, broker).into_iter().find(|path| StartMark::of_file(path).is_some());
    std::fs::remove_file(mark.unwrap()).unwrap();
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn oldest_or_all_segments_are_copied_again() {
    let (mut cluster, client) = segmented(3).await;
    for (loses_all, has_mark) in [(false, true), (false, false), (true, true), (true, false)] {
        assert!(cluster.stop_broker(2));
        let count = if loses_all { segments(&cluster, 2).len() } else { 1 };
        remove_oldest(&cluster, 2, count);
        if !has_mark {
            remove_mark(&cluster, 2);
        }
        start(&mut cluster, 2, Finder::Reader);
        until_repaired(&cluster, 2, TOPIC, &value(0)).await;
        in_sync(&client, TOPIC, 3).await;
        elect(&client, TOPIC, 2).await;
        assert_reads_all(&client).await;
    }
}

#[tokio::test]
async fn leader_without_its_oldest_segment_waits_for_a_replica() {
    for has_mark in [true, false] {
        let (mut cluster, client) = segmented(2).await;
        assert!(cluster.stop_broker(2) && cluster.stop_broker(1));
        remove_oldest(&cluster, 1, 1);
        if !has_mark {
            remove_mark(&cluster, 1);
        }
        start(&mut cluster, 1, Finder::Reader);
        until_found(&cluster, 1).await;
        start(&mut cluster, 2, Finder::Reader);
        assert_reads_all(&client).await;
        until_repaired(&cluster, 1, TOPIC, &value(0)).await;
    }
}

/// A crash of release 0.3.0 has interrupted a deletion on both replicas.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn lowest_start_counts_if_none_was_recorded() {
    let (mut cluster, client) = segmented(2).await;
    assert!(cluster.stop_broker(2) && cluster.stop_broker(1));
    remove_oldest(&cluster, 1, 2);
    let lowest = remove_oldest(&cluster, 2, 1);
    for broker in [1, 2] {
        remove_mark(&cluster, broker);
        start(&mut cluster, broker, Finder::Reader);
    }
    for broker in [1, 2] {
        let is_intact = |line: &str| line == "thalweg_damaged_replicas 0";
        let has_start = |path: &PathBuf| {
            StartMark::of_file(path)
                .is_some_and(|mark| mark.0.get() == lowest.try_into().unwrap_or(-1))
        };
        until("the start is recorded", || files(&cluster, broker).iter().any(has_start)).await;
        until_async("the rest is repaired", async || {
            cluster.get(broker, "/metrics").await.1.lines().any(is_intact)
        })
        .await;
    }
    in_sync(&client, TOPIC, 2).await;
    assert_eq!(read(&client, lowest).await.0, (lowest..RECORDS).map(value).collect::<Vec<_>>());
}

#[tokio::test]
async fn single_broker_names_the_gap_until_it_is_given_up() {
    let (mut cluster, client) = segmented(1).await;
    assert!(cluster.stop_broker(1));
    let next = remove_oldest(&cluster, 1, 1);
    start(&mut cluster, 1, Finder::Reader);
    let (_, error) = read(&client, 0).await;
    let Some(ConsumeError::Corrupt { next_good, .. }) = error else { panic!("{error:?}") };
    assert_eq!(next_good, Offset::new(next.try_into().unwrap()));
    let later: Vec<_> = (next..RECORDS).map(value).collect();
    assert_eq!(read(&client, next).await.0, later);
    within(client.admin().delete_records(TOPIC, 0, next_good)).await.unwrap();
    assert_eq!(
        thalweg_test::internal::cluster::read_values(&client, TOPIC, later.len()).await,
        later
    );
}
