//! Members and coordinators that crash, pause, are fenced and return.

use std::time::Duration;

use thalweg_client::{Client, CommitError, ErrorCode, GroupEvent, Offset};
use thalweg_config::{Address, Listener};
use thalweg_harness::raw::{Connection, native_frame};
use thalweg_harness::{until, until_async};
use thalweg_protocol::MemberEpoch;
use thalweg_protocol::native::{Api, GroupHeartbeatRequest, Purpose, Request};
use thalweg_test::internal::one_broker::{create, numbered, publish, within};

use super::members::{GROUP, MemberTask, broker, quick, shared, subscribed, tally};
use crate::support::trash::{put_into_trash, restore};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn uncommitted_records_of_a_dead_member() {
    let mut fixture = broker();
    let client = fixture.client();
    create(&client, "events", 2, &[]).await;
    let producer = client.producer().build().await.unwrap();
    // The runtime ends abruptly: nothing is committed, and the member does not leave.
    let address = fixture.address();
    let dead = std::thread::spawn(move || {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let id = runtime.block_on(async {
            let client = Client::builder().bootstrap(address).client_name("dies").build();
            let builder = subscribed(&client.unwrap(), &["events"]);
            let builder = builder.session_timeout(Duration::from_secs(1));
            let consumer = builder.build().await.unwrap();
            until("being assigned", || consumer.assignment().len() == 2).await;
            let id = consumer.member_id().unwrap();
            std::mem::forget(consumer);
            id
        });
        runtime.shutdown_background();
        id
    });
    let dead = tokio::task::spawn_blocking(|| dead.join().unwrap()).await.unwrap();
    for partition in 0..2 {
        publish(&producer, "events", partition, &numbered(&format!("{partition}-"), 10)).await;
    }
    let one = MemberTask::start(subscribed(&client, &["events"])).await;
    shared(&[&one], &[2]).await;
    until("reading everything", || tally(&[&one]).len() == 20).await;
    let described = client.admin().describe_group(GROUP).await.unwrap().group;
    assert!(described.members.iter().all(|member| member.member != dead));
    one.close().await;
    assert!(fixture.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn static_member_restarts_without_a_rebalance() {
    let broker = broker();
    let client = broker.client();
    create(&client, "events", 4, &[]).await;
    let other = MemberTask::start(subscribed(&client, &["events"])).await;
    let one = MemberTask::start(subscribed(&client, &["events"]).instance("one")).await;
    shared(&[&other, &one], &[2, 2]).await;
    let had = one.owned();
    let events = other.seen.lock().unwrap().events.len();
    one.close().await;
    let described = client.admin().describe_group(GROUP).await.unwrap().group;
    assert_eq!(described.members.len(), 2, "it is only absent");
    let again = MemberTask::start(subscribed(&client, &["events"]).instance("one")).await;
    shared(&[&other, &again], &[2, 2]).await;
    assert_eq!(again.owned(), had);
    assert_eq!(other.seen.lock().unwrap().events.len(), events, "no other member was affected");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fenced_member_cannot_commit_and_rejoins() {
    let broker = broker();
    let client = broker.client();
    create(&client, "events", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "events", 0, &numbered("v", 5)).await;
    let mut zombie = subscribed(&client, &["events"]).manual_commit().build().await.unwrap();
    within(zombie.next()).await.unwrap().unwrap();
    let id = zombie.member_id().unwrap();
    // A forged request makes the coordinator remove the member.
    leave_for(&broker.address(), &id).await;
    let error = within(zombie.commit()).await.unwrap_err();
    assert!(matches!(error, CommitError::NotMember { .. }), "{error}");
    assert_eq!(error.code(), Some(ErrorCode::UnknownMember));
    assert_eq!(zombie.committed("events", 0).await.unwrap(), None);
    // After joining again, the member reads the same record again.
    let record = within(zombie.next()).await.unwrap().unwrap();
    assert_eq!(record.offset, Offset::ZERO);
    assert_eq!(zombie.member_id().unwrap(), id);
    within(zombie.commit()).await.unwrap();
}

/// A listener at the port of a previous broker.
fn listener(address: &str) -> Listener {
    let port = address.rsplit_once(':').unwrap().1.parse().unwrap();
    Listener::at(Address::new("127.0.0.1", port))
}

/// Sends a leave request on behalf of a member.
async fn leave_for(address: &str, member: &str) {
    let mut raw = Connection::connect(address).await;
    raw.handshake(Purpose::Control).await.unwrap().unwrap();
    let leave = GroupHeartbeatRequest {
        group: GROUP.to_owned(),
        member: member.to_owned(),
        instance: None,
        epoch: MemberEpoch::LEAVE,
        session_timeout_ms: 0,
        drain_timeout_ms: 0,
        subscription: None,
        assignor: None,
        owned: None,
    };
    assert_eq!(GroupHeartbeatRequest::API, Api::GroupHeartbeat);
    raw.exchange(&native_frame(0, &leave)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn coordinator_restart_keeps_members_and_offsets() {
    let mut broker = broker();
    let address = broker.address();
    let client = broker.client();
    create(&client, "events", 4, &[]).await;
    let producer = client.producer().build().await.unwrap();
    for partition in 0..4 {
        publish(&producer, "events", partition, &numbered(&format!("a{partition}-"), 10)).await;
    }
    let builder = || subscribed(&client, &["events"]).session_timeout(Duration::from_secs(30));
    let one = MemberTask::start(builder()).await;
    let two = MemberTask::start(builder()).await;
    shared(&[&one, &two], &[2, 2]).await;
    until("reading everything", || tally(&[&one, &two]).len() == 40).await;
    let before = [one.owned(), two.owned()];
    assert!(broker.stop());
    broker.restart_with(|config| {
        quick(&mut config.groups);
        config.listeners = vec![listener(&address)];
    });
    for partition in 0..4 {
        publish(&producer, "events", partition, &numbered(&format!("b{partition}-"), 10)).await;
    }
    until("reading on", || tally(&[&one, &two]).len() == 80).await;
    assert_eq!([one.owned(), two.owned()], before, "no partition moved");
    let described = client.admin().describe_group(GROUP).await.unwrap().group;
    assert_eq!(described.members.len(), 2);
    assert!(described.members.iter().any(|member| member.member == one.id));
}

/// When the coordinator returns, it still has the members in the group. With new ids they would
/// have to wait for the end of their old sessions, and a static member would get the error that its
/// instance is in use.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rejoin_after_outage_longer_than_session() {
    let mut broker = broker();
    let address = broker.address();
    let client = broker.client();
    create(&client, "events", 4, &[]).await;
    let builder = || subscribed(&client, &["events"]).session_timeout(Duration::from_secs(1));
    let one = MemberTask::start(builder()).await;
    let two = MemberTask::start(builder().instance("two")).await;
    shared(&[&one, &two], &[2, 2]).await;
    assert!(broker.stop());
    until("the end of the sessions", || {
        let is_lost = |event: &GroupEvent| matches!(event, GroupEvent::Lost { .. });
        [&one, &two].iter().all(|member| member.seen.lock().unwrap().events.iter().any(is_lost))
    })
    .await;
    broker.restart_with(|config| {
        quick(&mut config.groups);
        config.listeners = vec![listener(&address)];
    });
    shared(&[&one, &two], &[2, 2]).await;
    let described = client.admin().describe_group(GROUP).await.unwrap().group;
    let mut ids: Vec<_> = described.members.iter().map(|member| &member.member).collect();
    ids.sort_unstable();
    let mut expected = [&one.id, &two.id];
    expected.sort_unstable();
    assert_eq!(ids, expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: takes seconds"]
async fn slow_processing_is_limited_by_the_guard() {
    let broker = broker();
    let client = broker.client();
    create(&client, "events", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "events", 0, &numbered("v", 3)).await;
    let events = std::sync::Arc::new(std::sync::Mutex::new(Vec::new()));
    let tells = events.clone();
    let mut consumer = subscribed(&client, &["events"])
        .session_timeout(Duration::from_secs(3))
        .max_poll_interval(Duration::from_secs(7))
        .on_group_event(move |event| tells.lock().unwrap().push(event.clone()))
        .build()
        .await
        .unwrap();
    within(consumer.next()).await.unwrap().unwrap();
    let id = consumer.member_id().unwrap();
    // The application polls no record, first for longer than a session, then for longer than the
    // maximum poll interval.
    until("the guard", || {
        let overdue = |event: &GroupEvent| matches!(event, GroupEvent::PollOverdue { .. });
        let lost = |event: &GroupEvent| matches!(event, GroupEvent::Lost { .. });
        let events = events.lock().unwrap();
        let is_over = events.iter().any(overdue);
        assert!(is_over || !events.iter().any(lost), "{events:?}");
        is_over
    })
    .await;
    until_async("leaving", async || {
        client.admin().describe_group(GROUP).await.unwrap().group.members.is_empty()
    })
    .await;
    let record = within(consumer.next()).await.unwrap().unwrap();
    assert_eq!(consumer.member_id().unwrap(), id);
    assert_eq!(record.offset, Offset::ZERO, "uncommitted records are read again");
}

/// Waits until the group has committed this offset in its only topic.
async fn await_commit(client: &Client, offset: i64) {
    until_async("the commit", async || {
        let described = client.admin().describe_group(GROUP).await.unwrap().group;
        let mut partitions = described.offsets.iter().flat_map(|topic| &topic.partitions);
        partitions.any(|partition| partition.committed == Offset::new(offset))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn member_continues_in_a_restored_topic() {
    let broker = broker();
    let client = broker.client();
    create(&client, "events", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "events", 0, &numbered("a", 3)).await;
    let member = MemberTask::start(subscribed(&client, &["events"])).await;
    await_commit(&client, 3).await;
    let topic = put_into_trash(&client, "events").await;
    shared(&[&member], &[0]).await;
    restore(&client, topic, "events").await;
    publish(&producer, "events", 0, &numbered("b", 2)).await;
    await_commit(&client, 5).await;
    assert_eq!(member.seen.lock().unwrap().values, ["a0", "a1", "a2", "b0", "b1"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn offsets_outlast_a_namesake_and_a_restart_in_the_trash() {
    let mut broker = broker();
    let client = broker.client();
    let mut deleted = Vec::new();
    for count in [3, 1] {
        create(&client, "events", 1, &[]).await;
        let own = broker.client();
        let producer = own.producer().build().await.unwrap();
        publish(&producer, "events", 0, &numbered("read", count)).await;
        let member = MemberTask::start(subscribed(&own, &["events"])).await;
        await_commit(&client, i64::try_from(count).unwrap()).await;
        member.close().await;
        publish(&producer, "events", 0, &numbered("unread", 1)).await;
        deleted.push(put_into_trash(&client, "events").await);
    }
    assert!(broker.stop());
    broker.restart_with(|config| quick(&mut config.groups));
    let client = broker.client();
    restore(&client, deleted[0], "events").await;
    let member = MemberTask::start(subscribed(&client, &["events"])).await;
    await_commit(&client, 4).await;
    assert_eq!(member.seen.lock().unwrap().records, [("events".to_owned(), 0, 3)]);
}
