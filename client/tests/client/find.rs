//! Searches while leaders move or are down. `tools/tests/cli` tests the hits, with
//! a real broker.

use std::collections::BTreeSet;
use std::time::Duration;

use thalweg_client::{Client, ErrorCode, GapReason, RecordFilter, Search};
use thalweg_harness::within;

use crate::support::FakeCluster;

async fn start(client: &Client) -> Search {
    within(client.search("events", RecordFilter::new()).start()).await.unwrap()
}

async fn finish(search: &mut Search) {
    while let Some(page) = within(search.next()).await {
        page.unwrap();
    }
}

#[tokio::test]
async fn search_follows_a_leader_that_moves() {
    let cluster = FakeCluster::start(2).await;
    cluster.create("events", 1);
    cluster.state().topics.get_mut("events").unwrap().partitions[0].log_end = 3;
    let mut search = start(&cluster.client()).await;
    within(search.next()).await.unwrap().unwrap();
    assert!(search.cursor().unwrap().to_string().starts_with("0:2@"));
    cluster.state().lead("events", 0, 1);
    finish(&mut search).await;
    assert!(search.is_complete(), "{:?}", search.gaps());
    assert_eq!(search.progress().offsets_searched, 3);
}

#[tokio::test]
async fn dead_leader_costs_one_timeout_and_can_be_resumed() {
    let cluster = FakeCluster::start(2).await;
    cluster.create("events", 40);
    cluster.kill(1);
    let short_timeout =
        Client::builder().bootstrap(cluster.address(0)).api_timeout(Duration::from_secs(1));
    let mut search = start(&short_timeout.build().unwrap()).await;
    finish(&mut search).await;
    let mut partitions = Vec::new();
    let mut errors = BTreeSet::new();
    for gap in search.gaps() {
        let GapReason::Unavailable(error) = gap.reason else { panic!("{gap:?}") };
        partitions.push(gap.partition.get());
        errors.insert(error.to_string());
    }
    assert_eq!(partitions, (1..40).step_by(2).collect::<Vec<_>>());
    assert!(errors.len() < 10, "most partitions wait for a timeout of their own: {errors:?}");

    cluster.restart(1).await;
    let rest = cluster.client().search("events", RecordFilter::new());
    let mut rest = within(rest.resume(search.cursor().unwrap()).start()).await.unwrap();
    finish(&mut rest).await;
    assert!(rest.is_complete() && !search.is_complete());
    assert_eq!(rest.progress().partitions_done, 20);
}

#[tokio::test]
async fn cursor_of_another_topic_is_refused() {
    let cluster = FakeCluster::start_with_events().await;
    cluster.create("orders", 1);
    let cursor = start(&cluster.client()).await.cursor().unwrap();
    let other = cluster.client().search("orders", RecordFilter::new()).resume(cursor);
    let error = within(other.start()).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::InvalidRequest));
    assert!(error.to_string().contains("the cursor belongs to"), "{error}");
}

#[tokio::test]
async fn deleted_topic_fails_the_search() {
    let cluster = FakeCluster::start_with_events().await;
    let mut search = start(&cluster.client()).await;
    cluster.state().topics.clear();
    let error = within(search.next()).await.unwrap().unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::UnknownTopic));
    assert!(within(search.next()).await.is_none() && !search.is_complete());
}
