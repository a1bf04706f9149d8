//! The audit log tells who has changed what, and attempts from changes.

use thalweg_config::AccessMode;
use thalweg_protocol::access::Operation::{AlterConfigs, Read, Write};
use thalweg_protocol::access::ResourceKind::{Group, Topic};
use thalweg_protocol::access::{Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue};
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::kafka::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterSharePartition, AlterShareTopic,
};
use thalweg_protocol::mirror::MIGRATION_TOPIC;
use thalweg_protocol::native::{self, AccessChange, AlterAccessRequest, ConfigChange};
use thalweg_protocol::{
    ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicId,
    kafka,
};

use super::setup::{FIRST, RightsSetup, allow, commit, create, init, produce, share_fetch};

fn setting(key: &str, value: Option<&str>) -> ConfigChange {
    ConfigChange { key: key.to_owned(), value: value.map(str::to_owned) }
}

#[tokio::test]
async fn changes_of_a_topic_have_old_and_new_values() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let id = setup.topic("orders").await;
    for (value, partitions, validate_only) in [
        (Some("3600000"), None, false),
        (Some("3600000"), None, false),
        (Some("7200000"), None, true),
        (Some("no number"), None, false),
        (None, Some(2), false),
    ] {
        let name = "orders".to_owned();
        let configs = vec![setting("retention.ms", value)];
        let topics =
            vec![native::AlterTopic { name, partitions, configs, replication_factor: None }];
        setup.admin.native(&native::AlterTopicsRequest { topics, validate_only }).await.unwrap();
    }
    let partitions =
        vec![native::DeleteRecordsPartition { partition: FIRST, before: Offset::new(1) }];
    let topics = vec![native::DeleteRecordsTopic { topic: id, partitions }];
    setup.admin.native(&native::DeleteRecordsRequest { topics }).await.unwrap();
    let names = vec!["orders".to_owned()];
    setup.admin.native(&native::DeleteTopicsRequest { names }).await.unwrap();

    let changes = setup.audited_changes("topic:orders").await;
    assert!(changes[0].starts_with("create the topic with partitions=1"), "{changes:?}");
    let expected = [
        r#"set retention.ms to "3600000" (was "-1")"#,
        "set partitions to 2 (was 1)",
        r#"set retention.ms to the default "604800000" (was "3600000")"#,
        "set the log start of partition 0 to 1 (was 0)",
        &format!(
            "delete the topic (was id={id}, partitions=2, replication_factor=1, with the settings [])"
        ),
    ];
    assert_eq!(changes[1..], expected);
}

#[tokio::test]
async fn erasure_is_audited_with_its_offsets() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let topic = setup.topic("orders").await;
    let range = native::RangeToErase {
        start: Offset::ZERO,
        end: Offset::new(1),
        leader_epoch: LeaderEpoch::UNCHECKED,
    };
    for validate_only in [true, false] {
        let ranges = vec![range];
        let request =
            native::EraseRecordsRequest { topic, partition: FIRST, ranges, validate_only };
        setup.admin.native(&request).await.unwrap();
    }
    let changes = setup.audited_changes("topic:orders").await;
    assert_eq!(changes[1..], ["erase the records of partition 0 at offsets 0"]);
}

#[tokio::test]
async fn changes_of_the_cluster_have_old_and_new_values() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    for value in [1000, 2000, 2000] {
        let changes = vec![setting("heal_after_ms", Some(&format!("{value}000")))];
        setup.admin.native(&native::ClusterSettingsRequest { changes }).await.unwrap();
        let entity =
            QuotaEntity { user: Some(QuotaName::Named("ann".to_owned())), client_id: None };
        let quota =
            Quota { entity, key: QuotaKey::ProducerByteRate, value: QuotaValue::from_whole(value) };
        let changes = vec![AccessChange::SetQuota(quota)];
        setup.admin.native(&AlterAccessRequest { changes, validate_only: false }).await.unwrap();
    }
    let changes = setup.audited_changes("cluster:kafka-cluster").await;
    let expected = [
        r#"set heal_after_ms to "2000000" (was "1000000")"#,
        r#"set producer_byte_rate of user "ann" to 2000 (was 1000)"#,
    ];
    assert_eq!(changes[changes.len() - 2..], expected);
}

#[tokio::test]
async fn forgotten_promotion_is_audited() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let mut request = produce(setup.topic(MIGRATION_TOPIC).await);
    let key = br#"{"kind":"promoted","source":"old","name":"orders"}"#;
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    builder.try_append(TimestampMs::new(1), Some(key), None, NO_HEADERS).unwrap();
    request.topics[0].partitions[0].records =
        builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE);
    setup.admin.native(&request).await.unwrap();
    let detail = "forget the promotion of topic orders";
    setup.broker.audited(&[("outcome", "allowed"), ("detail", detail)]).await;
}

#[tokio::test]
async fn dead_letters_need_rights_and_are_audited() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let topic = setup.topic("orders").await;
    setup.commit("workers", topic).await;
    let changes_asked = vec![setting("errors.deadletterqueue.topic.name", Some("dead"))];
    let request =
        native::GroupSettingsRequest { group: "workers".to_owned(), changes: changes_asked };
    let write = allow(Write, Topic, "dead");
    let read = allow(Read, Topic, "orders");
    for rights in [vec![write.clone()], vec![read.clone()], vec![write, read]] {
        let expected = (rights.len() < 2).then_some(ErrorCode::NotAuthorized);
        setup.set_acls(rights.into_iter().chain([allow(AlterConfigs, Group, "workers")])).await;
        assert_eq!(setup.native.native(&request).await.err().map(|it| it.code), expected);
    }
    let changes = setup.audited_changes("group:workers").await;
    assert_eq!(
        changes.last().unwrap(),
        r#"set errors.deadletterqueue.topic.name to "dead" (was the default)"#
    );
}

/// The requests that may add a topic to a queue.
#[derive(Clone, Copy, Debug)]
enum Adding {
    Create,
    Reset,
    KafkaReset,
    KafkaFetch,
}

impl Adding {
    /// Sends the request as the user, for the queue `workers`. Returns whether the request has
    /// succeeded.
    async fn succeeds(self, setup: &mut RightsSetup, name: &str, topic: TopicId) -> bool {
        let group = "workers".to_owned();
        match self {
            Self::Create | Self::Reset => {
                let is_reset = matches!(self, Self::Reset);
                let topics = commit("", topic, 0).topics;
                let started = setup
                    .native
                    .native(&native::StartQueueRequest { group, is_reset, topics })
                    .await;
                started.map_err(|it| assert_eq!(it.code, ErrorCode::NotAuthorized)).is_ok()
            }
            Self::KafkaReset => {
                let partition =
                    AlterSharePartition { partition_index: FIRST, start_offset: Offset::ZERO };
                let topics = vec![AlterShareTopic {
                    topic_name: name.to_owned(),
                    partitions: vec![partition],
                }];
                let request = AlterShareGroupOffsetsRequest { group_id: group, topics };
                setup.kafka.kafka(0, &request).await.error_code == kafka::ErrorCode::NONE
            }
            Self::KafkaFetch => {
                let response = setup.kafka.kafka(2, &share_fetch(&group, topic)).await;
                !response.responses[0].partitions[0].records.is_empty()
            }
        }
    }
}

#[tokio::test]
async fn topic_joins_a_copying_queue_only_by_a_writer_of_the_copies() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let changes = vec![
        setting("errors.deadletterqueue.topic.name", Some("dead")),
        setting("errors.deadletterqueue.copy.record.enable", Some("true")),
        setting("share.auto.offset.reset", Some("earliest")),
    ];
    let request = native::GroupSettingsRequest { group: "workers".to_owned(), changes };
    setup.admin.native(&request).await.unwrap();
    for adding in [Adding::Create, Adding::Reset, Adding::KafkaReset, Adding::KafkaFetch] {
        let name = format!("{adding:?}");
        let topic = setup.topic(&name).await;
        // A reset in a topic that the queue has already needs no right on the dead letters.
        let again = matches!(adding, Adding::Reset | Adding::KafkaReset).then_some(("own", true));
        for (writable, expected) in [("own", false), ("dead", true)].into_iter().chain(again) {
            let rights = [allow(Read, Group, "workers"), allow(Read, Topic, &name)];
            setup.set_acls(rights.into_iter().chain([allow(Write, Topic, writable)])).await;
            assert_eq!(adding.succeeds(&mut setup, &name, topic).await, expected, "{adding:?}");
        }
    }
}

#[tokio::test]
async fn resets_and_aborts_are_changes() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let topic = setup.topic("orders").await;
    setup.commit("workers", topic).await;
    for _ in 0..2 {
        setup.admin.native(&commit("workers", topic, 1)).await.unwrap();
    }
    let pair = setup.begin("payments").await;
    for _ in 0..2 {
        setup.admin.native(&init(Some("payments".to_owned()))).await.unwrap();
    }
    let resets = setup.audited_changes("group:workers").await;
    assert_eq!(resets.len(), 2, "{resets:?}");
    assert_eq!(resets[1], "set the offset of orders:0 to 1 (was 0)");
    let aborts = setup.audited_changes("transactional-id:payments").await;
    assert_eq!(aborts.len(), 1, "{aborts:?}");
    assert!(aborts[0].starts_with(&format!("abort the transaction of producer {}", pair.id)));
}

#[tokio::test]
async fn repeated_attempts_do_not_flood_the_log() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    setup.topic("orders").await;
    for _ in 0..50 {
        assert!(setup.admin.native(&create("orders")).await.unwrap().topics[0].error.is_some());
    }
    assert_eq!(setup.audited_changes("topic:orders").await.len(), 1);
    let lines = setup.broker.audit();
    // Each minute adds a line for the first attempt, and a line for the count.
    assert!(lines.iter().filter(|line| line["resource"] == "topic:orders").count() < 10);
}
