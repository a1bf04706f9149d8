//! Groups and queues across a merge.

use thalweg_client::{Acknowledgement, StartAt, Verdict};
use thalweg_test::internal::one_broker::{numbered, publish, within};
use thalweg_verdicts::table::merge;
use tokio::time::Duration;

use super::{Accident, Merge, QUEUE, TOPIC, assert_says, repeats};

#[tokio::test]
async fn groups_continue_or_repeat_as_announced() {
    let mut accident = Accident::start(1, &[]).await;
    accident.send("a1 a2 a3").await;
    for (group, offset) in [("behind", 1), ("current", 3), ("idle", 2)] {
        accident.commit(group, offset).await;
    }
    accident.replace_topic().await;
    accident.send("b1 b2 b3").await;
    for (group, offset) in [("behind", 2), ("current", 2), ("new", 3)] {
        accident.commit(group, offset).await;
    }
    for merged in accident.merge().await {
        assert_eq!(repeats(&merged), ["behind 2", "new 3"]);
        assert_says(&merged.warnings[0], merge::REPEATS);
        assert_says(&merged.warnings[2], merge::STARTS_OVER);
    }
    for (group, offset) in [("behind", 1), ("current", 5), ("idle", 2), ("new", 0)] {
        assert_eq!(accident.committed(group).await, offset, "{group}");
    }
}

/// The member has a position in the newer topic that lies beyond its offset in the deleted topic.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn member_that_joins_after_the_check_is_refused() {
    let mut accident = Accident::start(1, &[]).await;
    accident.send("a1 a2 a3").await;
    accident.commit("billing", 1).await;
    accident.replace_topic().await;
    accident.send("b1 b2").await;
    let entry = accident.entry().await;
    let merge = Merge::new(&accident.admin, &entry, &drop).await.unwrap();
    merge.check().await.unwrap();
    let member = accident.fixture.client().consumer().group("billing").subscribe([TOPIC]);
    let mut member = within(member.start_at(StartAt::Earliest).build()).await.unwrap();
    within(member.next()).await.unwrap().unwrap();
    assert_says(&merge.run().await.unwrap_err().into_text(), merge::ACTIVE_GROUP);
    drop(merge);
    within(member.close()).await.unwrap();

    // The refusal has ended the lease.
    accident.consume("audit", "b1").await;
    accident.merge().await;
    accident.consume("billing", "a2 a3 b1 b2").await;
}

#[tokio::test]
async fn group_of_the_newer_topic_gets_an_offset_in_each_partition() {
    let mut accident = Accident::start(2, &[]).await;
    accident.replace_topic().await;
    accident.send("b1").await;
    accident.commit("billing", 1).await;
    accident.merge().await;
    let offsets = within(accident.admin.group_offsets("billing")).await.unwrap();
    assert_eq!(offsets.iter().map(|it| it.offset.get()).collect::<Vec<_>>(), [1, 0]);
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn jobs_that_have_not_run_run_once() {
    let mut accident = Accident::start(1, &[]).await;
    accident.create_queue("none").await;
    accident.send("a1 a2").await;
    accident.replace_topic().await;
    accident.send("a3 a4").await;
    accident.merge().await;
    accident.assert_jobs("a1 a2 a3 a4").await;
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn finished_jobs_of_both_topics_stay_finished() {
    let mut accident = Accident::start(1, &[]).await;
    accident.create_queue("none").await;
    accident.send("a1 a2 a3").await;
    accident.work("a1 a2", &["a1"]).await;
    accident.replace_topic().await;
    accident.send("b1 b2 b3 b4").await;
    accident.work("b1 b2 b3", &["b2"]).await;
    assert!(accident.merge().await.iter().all(|merged| merged.warnings.is_empty()));
    // The failed jobs come when their backoff has ended, so their place is open.
    let queue = accident.fixture.client().queue(QUEUE);
    let mut jobs = Vec::new();
    while jobs.len() < 4 {
        jobs.extend(within(queue.receive(10, Duration::from_secs(20))).await.unwrap());
    }
    let mut received: Vec<_> = jobs.iter().filter_map(|job| job.record.value.as_deref()).collect();
    received.sort_unstable();
    assert_eq!(received, [b"a1", b"a3", b"b2", b"b4"]);
    accident.send("last").await;
    accident.work("last", &[]).await;
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn older_jobs_of_a_key_run_first_and_repeat_none() {
    let mut accident = Accident::start(1, &[]).await;
    accident.create_queue("key").await;
    accident.send("a1 a2 b1 a3").await;
    accident.work("a1 a2 b1", &["a2"]).await;
    accident.replace_topic().await;
    accident.send("a4 a5 a6").await;
    accident.work("a4 a5", &["a5"]).await;
    assert!(accident.merge().await.iter().all(|merged| merged.warnings.is_empty()));
    accident.assert_jobs("a2 a3 a5 a6").await;
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn queue_with_a_huge_backlog_announces_its_repeats() {
    let mut accident = Accident::start(1, &[]).await;
    accident.create_queue("none").await;
    let producer = accident.client.producer().build().await.unwrap();
    publish(&producer, TOPIC, 0, &numbered("a", 41_000)).await;
    accident.replace_topic().await;
    accident.send("b1 b2").await;
    accident.work("b1 b2", &[]).await;
    for merged in accident.merge().await {
        assert_eq!(repeats(&merged), ["mail 2"]);
    }
    accident.work("a0 a1", &[]).await;
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn dead_jobs_of_the_newer_topic_are_named() {
    let mut accident = Accident::start(1, &[]).await;
    accident.create_queue("none").await;
    accident.replace_topic().await;
    accident.send("b1 b2").await;
    let queue = accident.client.queue(QUEUE);
    let jobs = within(queue.receive(1, Duration::from_secs(20))).await.unwrap();
    let rejection = Acknowledgement::new(&jobs[0].receipt, Verdict::Reject);
    within(queue.acknowledge([rejection])).await.remove(0).unwrap();
    assert_says(&accident.merge().await[1].warnings[0], merge::DEAD_LETTERS);
    accident.assert_jobs("b2").await;
}
