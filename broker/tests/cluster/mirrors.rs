//! Mirrors whose leaders fail.

use thalweg_client::{DescribedPartition, OffsetQuery};
use thalweg_harness::until_async;
use thalweg_protocol::{Offset, ProducerId};
use thalweg_test::internal::cluster::{
    Cluster, number, partition_until, publish_value, read_values, voters_until, within,
};

use crate::support::copier::{Copier, in_transaction, mirror, record};

/// Starts three brokers with a mirror that has an open transaction. Also returns the number of the
/// leading broker.
async fn start() -> (Cluster, Copier, u16) {
    let cluster = Cluster::start(3);
    let copier = Copier::create(cluster.client(), mirror().replication_factor(3)).await;
    voters_until(&copier.client, 3).await;
    let in_sync = |it: &DescribedPartition| it.isr.len() == 3;
    let leader =
        partition_until(&copier.client, "t", "three replicas in sync", in_sync).await.leader;
    copier.copy(0, &[in_transaction(2, ProducerId::new(0), "open"), record(3, "copied")]).await;
    (cluster, copier, number(leader))
}

/// The leader dies before the promotion, so the next leader must abort the open transaction and
/// append the seal. Unit tests cover a leader that dies after the promotion, but before it has
/// appended the seal.
#[tokio::test]
async fn next_leader_seals_for_a_dead_one() {
    let (mut cluster, copier, leader) = start().await;
    cluster.abandon_broker(leader);
    let elected = |it: &DescribedPartition| it.leader.get() > 0 && number(it.leader) != leader;
    let client = &copier.client;
    let ((), next) =
        tokio::join!(copier.promote(), partition_until(client, "t", "another leader", elected));
    publish_value(client, "t", "own").await;
    cluster.start_broker(leader);
    partition_until(client, "t", "three replicas in sync", |it| it.isr.len() == 3).await;
    assert!(cluster.stop_broker(number(next.leader)));
    assert_eq!(read_values(client, "t", 2).await, ["copied", "own"]);
    let end = within(client.admin().list_offset("t", 0, OffsetQuery::Latest)).await.unwrap();
    assert_eq!(end.offset, Offset::new(7), "one abort, one seal and our record");
}

/// An isolated leader may have missed a promotion. If that leader confirmed the mirror, the copier
/// could delete records that were produced after the promotion.
#[tokio::test]
async fn isolated_leader_confirms_no_mirror() {
    let (mut cluster, copier, leader) = start().await;
    let copier = Copier { client: cluster.client_of(leader), ..copier };
    copier.ends().await;
    (1..=3).filter(|other| *other != leader).for_each(|other| cluster.abandon_broker(other));
    until_async("the lease ends", async || copier.send(copier.empty.clone()).await.is_err()).await;
}
