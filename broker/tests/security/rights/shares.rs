//! One user cannot stop another with its producer id, or by taking all groups or transactional ids.

use thalweg_config::{AccessMode, TlsMode};
use thalweg_harness::raw::Connection;
use thalweg_harness::until_async;
use thalweg_protocol::access::{Acl, Operation, Pattern, ResourceKind};
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::native::{self, AccessChange, AlterAccessRequest};
use thalweg_protocol::{ErrorCode, ProducerEpoch, ProducerPair, Sequence, TimestampMs, TopicId};
use thalweg_test::internal::security::{ADMIN_PASSWORD, Secured};

use super::setup::{commit, create, init, join, produce};

const PASSWORD: &str = "pencil";

/// The limit on groups, and on transactional ids.
const MAX: u32 = 4;

/// Two users with all rights on one topic, on all groups and on all transactional ids.
struct Neighbours {
    broker: Secured,
    topic: TopicId,
    billing: Connection,
    other: Connection,
}

impl Neighbours {
    async fn start() -> Self {
        let mut broker = Secured::new(TlsMode::Off, AccessMode::Enforce);
        broker.config.groups.offsets_partitions = 3;
        broker.config.groups.groups_max = MAX;
        broker.config.transactions.ids_max = MAX;
        broker.start().unwrap();
        let mut admin = Connection::native_login(&broker.address(), "admin", ADMIN_PASSWORD).await;
        let mut changes = Vec::new();
        for user in ["billing", "other"] {
            changes
                .push(AccessChange::AddUser { user: user.to_owned(), password: PASSWORD.into() });
            for kind in [ResourceKind::Topic, ResourceKind::Group, ResourceKind::TransactionalId] {
                let acl = Acl::allow(user, Operation::All, Pattern::literal(kind, "*"));
                changes.push(AccessChange::AddAcl(acl));
            }
        }
        admin.native(&AlterAccessRequest { changes, validate_only: false }).await.unwrap();
        let topic = admin.native(&create("orders")).await.unwrap().topics[0].id;
        Self::connect(broker, topic).await
    }

    async fn connect(broker: Secured, topic: TopicId) -> Self {
        let mut billing = Connection::native_login(&broker.address(), "billing", PASSWORD).await;
        let other = Connection::native_login(&broker.address(), "other", PASSWORD).await;
        let groups = vec!["any".to_owned()];
        billing
            .native(&native::FindCoordinatorRequest { groups, transactional: false })
            .await
            .unwrap();
        // The limits count only the shards that are loaded.
        until_async("all shards are loaded", async || {
            let listed = billing
                .native(&native::ListGroupsRequest { states: Vec::new(), topic: None })
                .await;
            listed.is_ok_and(|listed| listed.missing.is_empty())
        })
        .await;
        Self { broker, topic, billing, other }
    }

    async fn restart(mut self) -> Self {
        self.broker.stop();
        self.broker.start().unwrap();
        Self::connect(self.broker, self.topic).await
    }
}

async fn new_pair(caller: &mut Connection, id: Option<&str>) -> ProducerPair {
    let response = caller.native(&init(id.map(str::to_owned))).await.unwrap();
    ProducerPair { id: response.producer, epoch: response.epoch }
}

/// Sends one record, in a transaction if there is an id. Returns its offset.
async fn write(
    caller: &mut Connection,
    topic: TopicId,
    id: Option<&str>,
    pair: ProducerPair,
    sequence: i32,
) -> Result<i64, ErrorCode> {
    let mut builder = BatchBuilder::new(Compression::None, 1_000);
    builder.try_append(TimestampMs::new(1), None, Some(b"x"), NO_HEADERS).unwrap();
    let mut request =
        native::ProduceRequest { transactional_id: id.map(str::to_owned), ..produce(topic) };
    request.topics[0].partitions[0].records = if id.is_some() {
        builder.build_transactional(pair.id, pair.epoch, Sequence::new(sequence))
    } else {
        builder.build(pair.id, pair.epoch, Sequence::new(sequence))
    };
    until_async("the partition has a leader", async || {
        let stored = caller.native(&request).await.unwrap().topics.remove(0).partitions.remove(0);
        match stored.error {
            Some(error) if error.code.is_retriable() => None,
            Some(error) => Some(Err(error.code)),
            None => Some(Ok(stored.base_offset.get())),
        }
    })
    .await
}

#[tokio::test]
async fn foreign_producer_id_is_refused_also_after_a_restart() {
    let mut users = Neighbours::start().await;
    let topic = users.topic;
    let pair = new_pair(&mut users.billing, None).await;
    let fencing = ProducerPair { epoch: ProducerEpoch::new(100), ..pair };
    for sequence in 0..2 {
        for (forged, first) in [(fencing, 0), (pair, sequence)] {
            let refused = write(&mut users.other, topic, None, forged, first).await;
            assert_eq!(refused, Err(ErrorCode::NotAuthorized));
        }
        let stored = write(&mut users.billing, topic, None, pair, sequence).await;
        assert_eq!(stored, Ok(sequence.into()));
        users = users.restart().await;
    }
    let own = new_pair(&mut users.other, None).await;
    assert_eq!(write(&mut users.other, topic, None, own, 0).await, Ok(2));
}

#[tokio::test]
async fn foreign_batch_cannot_join_an_open_transaction() {
    let Neighbours { broker: _broker, topic, mut billing, mut other } = Neighbours::start().await;
    let pair = new_pair(&mut billing, Some("billing")).await;
    new_pair(&mut other, Some("other")).await;
    assert_eq!(write(&mut billing, topic, Some("billing"), pair, 0).await, Ok(0));
    let refused = write(&mut other, topic, Some("other"), pair, 1).await;
    assert_eq!(refused, Err(ErrorCode::UnknownTransactionalId));
    assert_eq!(write(&mut billing, topic, Some("billing"), pair, 1).await, Ok(1));
}

#[tokio::test]
async fn user_takes_over_a_transactional_id_with_its_producer_id() {
    let Neighbours { broker: _broker, topic, mut billing, mut other } = Neighbours::start().await;
    let earlier = new_pair(&mut billing, Some("shared")).await;
    let pair = new_pair(&mut other, Some("shared")).await;
    assert_eq!(pair.id, earlier.id);
    for sequence in [0, 1, 1, 2] {
        let stored = write(&mut other, topic, Some("shared"), pair, sequence).await;
        assert_eq!(stored, Ok(sequence.into()));
    }
}

/// Uses groups and transactional ids with this prefix. Returns how many of each were accepted.
async fn take_all(caller: &mut Connection, topic: TopicId, prefix: &str) -> (u32, u32) {
    let mut groups = 0;
    let mut ids = 0;
    for number in 0..2 * MAX {
        let name = format!("{prefix}.{number}");
        match caller.native(&commit(&name, topic, 0)).await {
            Ok(_) => {
                // A group that has run only once would make room for the next group.
                caller.native(&join(&name, &["orders"], None)).await.unwrap();
                groups += 1;
            }
            Err(error) => assert!(error.message.contains("groups.groups_max"), "{error}"),
        }
        match caller.native(&init(Some(name))).await {
            Ok(_) => ids += 1,
            Err(error) => assert!(error.message.contains("transactions.ids_max"), "{error}"),
        }
    }
    (groups, ids)
}

#[tokio::test]
async fn user_at_the_limits_leaves_room_also_after_a_restart() {
    let mut users = Neighbours::start().await;
    let topic = users.topic;
    assert_eq!(take_all(&mut users.other, topic, "other").await, (MAX, MAX));
    let mut users = users.restart().await;
    assert_eq!(take_all(&mut users.other, topic, "more").await, (0, 0));
    users.billing.native(&join("joined", &["orders"], None)).await.unwrap();
    assert_eq!(take_all(&mut users.billing, topic, "billing").await, (MAX / 2 - 1, MAX / 2));
}
