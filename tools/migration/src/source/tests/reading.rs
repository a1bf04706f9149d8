//! Topics, records, settings and groups.

use std::collections::BTreeSet;

use thalweg_client::{CommitOffset, NewQueue, NewTopic, Record};
use thalweg_harness::until_async;
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_test::TestCluster;
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish, within};

use super::support::{FIRST, check_error, end_of, fetch_of, in_both_versions, options};
use crate::source::SourceErrorKind::{OutOfRange, Unavailable, UnknownTopic, Unsupported};
use crate::source::{Boundary, GroupKind, GroupOffset, Setting, Source, SourceError};

#[tokio::test]
async fn fetch_has_the_records_of_open_transactions() {
    let broker = Fixture::start();
    let client = broker.client();
    create(&client, "orders", 1, &[]).await;
    publish(&client.producer().build().await.unwrap(), "orders", 0, &numbered("a", 5)).await;
    client.admin().delete_records("orders", 0, 2).await.unwrap();
    let mut producer = client.producer().transactional("open").await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    transaction.send(Record::to("orders").value("b")).await.unwrap();
    transaction.flush().await.unwrap();
    for source in in_both_versions(&broker.address()).await {
        for (which, offset) in [(Boundary::Start, 2), (Boundary::LastStable, 5), (Boundary::End, 6)]
        {
            let listed = source.offsets(&[("orders".to_owned(), FIRST)], which).await;
            assert_eq!(listed, [Ok(Offset::new(offset))], "{which:?}");
        }
        let (mut fetcher, mut fetch) = fetch_of(&source, "orders", 2).await;
        let fetched = fetcher.fetch(&fetch).await.unwrap().remove(0).unwrap();
        assert_eq!((fetched.log_start.get(), fetched.high_watermark.get()), (2, 6));
        assert_eq!(end_of(&fetched), Some(6));
        for outside in [1, 7] {
            fetch.partitions[0].offset = Offset::new(outside);
            check_error(fetcher.fetch(&fetch).await.unwrap().remove(0), OutOfRange, "orders/0");
        }
    }
}

#[tokio::test]
async fn small_fetches_reach_every_partition() {
    let broker = Fixture::start();
    let client = broker.client();
    create(&client, "orders", 4, &[]).await;
    let producer = client.producer().build().await.unwrap();
    for partition in 0..4 {
        publish(&producer, "orders", partition, &numbered("a", 1)).await;
    }
    for source in in_both_versions(&broker.address()).await {
        let (mut fetcher, mut fetch) = fetch_of(&source, "orders", 0).await;
        fetch.bytes_max = 1;
        let mut served = Vec::new();
        for _ in 0..4 {
            let results = fetcher.fetch(&fetch).await.unwrap().into_iter().enumerate();
            served.extend(results.filter_map(|(index, it)| end_of(&it.unwrap()).and(Some(index))));
        }
        assert_eq!(served, [0, 1, 2, 3]);
    }
}

#[tokio::test]
async fn missing_topic_is_reported_and_not_created() {
    let broker = Fixture::start();
    create(&broker.client(), "orders", 1, &[("retention.ms", "7200000")]).await;
    let names = ["missing".to_owned(), "orders".to_owned()];
    for source in in_both_versions(&broker.address()).await {
        let mut described = source.topics_named(&names).await.unwrap();
        check_error(described.remove(0), UnknownTopic, "describe topic missing");
        let mut ends = source.offsets(&names.clone().map(|it| (it, FIRST)), Boundary::End).await;
        check_error(ends.remove(0), UnknownTopic, "missing");
        assert_eq!(ends, [Ok(Offset::ZERO)]);
        let mut settings = source.topic_settings(&names).await.unwrap();
        check_error(settings.remove(0), UnknownTopic, "settings of topic missing");
        let settings = settings.remove(0).unwrap();
        let has = |name: &str, value: &str, is_own| {
            settings.contains(&Setting { name: name.to_owned(), value: value.to_owned(), is_own })
        };
        assert!(has("retention.ms", "7200000", true) && has("cleanup.policy", "delete", false));
        let mut topics = source.topics().await.unwrap();
        topics.retain(|topic| !topic.is_internal);
        assert_eq!(topics, [described.remove(0).unwrap()]);
    }
}

#[tokio::test]
async fn fetch_notices_a_topic_that_was_created_again() {
    let broker = Fixture::start();
    let client = broker.client();
    create(&client, "orders", 1, &[]).await;
    let source = Source::connect(options(&broker.address())).await.unwrap();
    let (mut fetcher, fetch) = fetch_of(&source, "orders", 0).await;
    client.admin().delete_topic("orders").await.unwrap();
    create(&client, "orders", 1, &[]).await;
    check_error(fetcher.fetch(&fetch).await.unwrap().remove(0), UnknownTopic, "orders/0");
}

#[tokio::test]
async fn kafka_2_0_has_no_ids_epochs_or_quotas() {
    let broker = Fixture::start();
    create(&broker.client(), "orders", 1, &[]).await;
    let [new, old] = in_both_versions(&broker.address()).await;
    for (source, is_new) in [(&new, true), (&old, false)] {
        let position = fetch_of(source, "orders", 0).await.1.partitions.remove(0);
        assert_eq!(
            (position.topic_id.is_some(), position.leader_epoch.is_some()),
            (is_new, is_new)
        );
        assert_eq!(source.acls().await.unwrap().items, []);
    }
    check_error(old.quotas().await, Unsupported, "DescribeClientQuotas");
}

#[tokio::test]
async fn groups_have_kinds_offsets_and_members() {
    let broker = Fixture::start();
    let client = broker.client();
    let admin = broker.client().admin();
    create(&client, "orders", 1, &[]).await;
    publish(&client.producer().build().await.unwrap(), "orders", 0, &numbered("a", 5)).await;
    let commit = CommitOffset::new("orders", 0, 3).metadata("third");
    admin.commit_group_offsets("audit", [commit]).await.unwrap();
    let queue = NewQueue::new("jobs").topic("orders").setting("share.delivery.count.limit", "3");
    admin.create_queue(queue).await.unwrap();
    let member = client.consumer().group("billing").subscribe(["orders"]).manual_commit();
    let _member = within(member.build()).await.unwrap();

    let [new, old] = in_both_versions(&broker.address()).await;
    let groups = new.groups().await.unwrap();
    let kinds: Vec<_> = groups.iter().map(|group| (group.name.as_str(), group.kind)).collect();
    let consumer = GroupKind::Consumer;
    let share = GroupKind::Share;
    assert_eq!(kinds, [("audit", consumer), ("billing", consumer), ("jobs", share)]);
    assert_eq!(old.groups().await.unwrap(), groups);
    assert_eq!(new.has_members(&groups).await, [Ok(false), Ok(true), Ok(false)]);
    assert_eq!(old.has_members(&groups[..1]).await, [Ok(false)]);

    let at = |offset, metadata: &str| {
        let topic = "orders".to_owned();
        let offset = Offset::new(offset);
        vec![GroupOffset {
            topic,
            partition: FIRST,
            offset,
            metadata: metadata.to_owned(),
            entries: None,
        }]
    };
    let offsets = new.group_offsets(&groups).await;
    assert_eq!(old.group_offsets(&groups[..2]).await, offsets[..2]);
    let offsets: Vec<_> = offsets.into_iter().map(|it| it.unwrap().offsets).collect();
    let mut of_queue = at(0, "");
    of_queue[0].entries = Some(bytes::Bytes::new());
    assert_eq!(offsets, [at(3, "third"), Vec::new(), of_queue]);
    let mut settings = new.group_settings(&groups[2..]).await.unwrap().remove(0).unwrap();
    settings.retain(|it| it.name == "share.delivery.count.limit" && it.is_own);
    assert_eq!(settings[0].value, "3");
}

#[tokio::test]
async fn requests_follow_leaders_and_coordinators() {
    let mut cluster = TestCluster::start(3);
    let admin = cluster.client().admin();
    admin.create_topic(NewTopic::new("orders").partitions(3).replication_factor(3)).await.unwrap();
    // More groups than fit one pipeline.
    let names: BTreeSet<String> = numbered("group-", 40).into_iter().collect();
    for name in &names {
        admin.commit_group_offsets(name, [CommitOffset::new("orders", 0, 0)]).await.unwrap();
    }
    let first = cluster.ids()[0];
    let source = Source::connect(options(cluster.broker(first).address())).await.unwrap();
    let partitions = [0, 1, 2].map(|index| ("orders".to_owned(), PartitionIndex::new(index)));
    let read_all = async || {
        for end in source.offsets(&partitions, Boundary::End).await {
            assert_eq!(end?, Offset::ZERO);
        }
        let groups = source.groups().await?;
        for offsets in source.group_offsets(&groups).await {
            assert_eq!(offsets?.offsets.len(), 1);
        }
        let listed: BTreeSet<String> = groups.into_iter().map(|group| group.name).collect();
        // A broker may not know yet that it coordinates a group.
        (listed == names).then_some(()).ok_or(SourceError::new(Unavailable, format!("{listed:?}")))
    };
    until_async("all brokers answer", read_all).await;
    cluster.stop(first);
    until_async("the other brokers answer", read_all).await;
}
