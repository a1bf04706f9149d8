//! Members joining and leaving, and growing topics: the ownership of partitions, and that no record
//! is read twice or skipped.

use thalweg_client::admin::GroupState;
use thalweg_client::{AlterTopic, GroupEvent};
use thalweg_harness::{until, until_async};
use thalweg_test::internal::one_broker::{create, numbered, publish};

use super::members::{GROUP, MemberTask, broker, shared, subscribed, tally};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partitions_of_a_leaving_member_move() {
    let broker = broker();
    let client = broker.client();
    create(&client, "events", 6, &[]).await;
    let producer = client.producer().build().await.unwrap();
    for partition in 0..6 {
        publish(&producer, "events", partition, &numbered(&format!("a{partition}-"), 20)).await;
    }

    let one = MemberTask::start(subscribed(&client, &["events"])).await;
    shared(&[&one], &[6]).await;
    let two = MemberTask::start(subscribed(&client, &["events"])).await;
    shared(&[&one, &two], &[3, 3]).await;
    let three = MemberTask::start(subscribed(&client, &["events"])).await;
    shared(&[&one, &two, &three], &[2, 2, 2]).await;
    for partition in 0..6 {
        publish(&producer, "events", partition, &numbered(&format!("b{partition}-"), 20)).await;
    }
    until("reading everything", || tally(&[&one, &two, &three]).len() == 240).await;

    // Members learn their assignments before the coordinator learns that they have applied them.
    until_async("being stable", async || {
        let described = client.admin().describe_group(GROUP).await.unwrap().group;
        described.state == GroupState::Stable
    })
    .await;
    let described = client.admin().describe_group(GROUP).await.unwrap().group;
    assert_eq!(described.members.len(), 3);
    assert!(described.members.iter().all(|member| member.client_name == "test"));
    assert!(described.members.iter().all(|member| member.host.starts_with("127.0.0.1")));
    assert!(described.members.iter().any(|member| member.member == one.id));

    // A member that leaves has committed its position, so no record is read twice.
    let tally_before = tally(&[&one, &two, &three]);
    assert!(tally_before.values().all(|count| *count == 1), "{tally_before:?}");
    let taken = three.owned();
    three.close().await;
    shared(&[&one, &two], &[3, 3]).await;
    for partition in 0..6 {
        publish(&producer, "events", partition, &numbered(&format!("c{partition}-"), 20)).await;
    }
    until("reading the later records", || {
        tally(&[&one, &two]).keys().filter(|value| value.starts_with('c')).count() == 120
    })
    .await;
    assert!(tally(&[&one, &two]).values().all(|count| *count == 1));
    // Members kept their partitions when another one left.
    for member in [&one, &two] {
        let seen = member.seen.lock().unwrap();
        let revoked = seen.events.iter().filter(|e| matches!(e, GroupEvent::Revoking { .. }));
        assert!(revoked.count() <= 2, "{:?}", seen.events);
        assert_eq!(seen.errors, Vec::<String>::new());
    }
    assert!(one.owned().union(&two.owned()).any(|at| taken.contains(at)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rebalance_does_not_stop_kept_partitions() {
    let broker = broker();
    let client = broker.client();
    create(&client, "events", 4, &[]).await;
    let one = MemberTask::start(subscribed(&client, &["events"])).await;
    shared(&[&one], &[4]).await;
    let two = MemberTask::start(subscribed(&client, &["events"])).await;
    shared(&[&one, &two], &[2, 2]).await;
    let kept = one.owned();
    let three = MemberTask::start(subscribed(&client, &["events"])).await;
    shared(&[&one, &two, &three], &[1, 1, 2]).await;
    let still = one.owned();
    assert!(still.is_subset(&kept), "{still:?} of {kept:?}");
    let seen = one.seen.lock().unwrap();
    let assigned = seen.events.iter().filter_map(|event| match event {
        GroupEvent::Assigned { partitions } => Some(partitions.len()),
        _ => None,
    });
    assert_eq!(assigned.sum::<usize>(), 4, "each was assigned once: {:?}", seen.events);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn added_partitions_are_read_from_the_start() {
    let broker = broker();
    let client = broker.client();
    create(&client, "events", 1, &[]).await;
    let one = MemberTask::start(subscribed(&client, &["events"])).await;
    shared(&[&one], &[1]).await;
    client.admin().alter_topic(AlterTopic::new("events").partitions(3)).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "events", 2, &numbered("new-", 5)).await;
    shared(&[&one], &[3]).await;
    until("reading the new partition", || one.count() == 5).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pattern_matches_new_but_not_internal_topics() {
    let broker = broker();
    let client = broker.client();
    create(&client, "log.one", 1, &[]).await;
    let builder = client.consumer().group(GROUP).subscribe_pattern(r"log\..*|__.*");
    let one = MemberTask::start(builder).await;
    shared(&[&one], &[1]).await;
    create(&client, "log.two", 2, &[]).await;
    create(&client, "other", 2, &[]).await;
    shared(&[&one], &[3]).await;
    let topics: Vec<_> = one.owned().into_iter().map(|at| at.topic.to_string()).collect();
    assert_eq!(topics, ["log.one", "log.two", "log.two"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_topic_causes_no_error() {
    let broker = broker();
    let client = broker.client();
    create(&client, "here", 1, &[]).await;
    create(&client, "gone", 1, &[]).await;
    let one = MemberTask::start(subscribed(&client, &["here", "gone"])).await;
    shared(&[&one], &[2]).await;
    client.admin().delete_topic("gone").await.unwrap();
    shared(&[&one], &[1]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "here", 0, &numbered("still-", 3)).await;
    until("reading on", || one.count() == 3).await;
    assert_eq!(one.seen.lock().unwrap().errors, Vec::<String>::new());
}
