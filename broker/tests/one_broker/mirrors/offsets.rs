//! Offsets of groups and queues that a copier commits.

use std::time::Duration;

use thalweg_client::admin::CopiedOffset;
use thalweg_client::{Acknowledgement, Client, CommitOffset, Committed, Verdict};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, PartitionIndex};
use thalweg_test::internal::one_broker::{Fixture, within};

use crate::support::copier::{Copier, mirror, record};

const CONFLICT: Result<(), Option<ErrorCode>> = Err(Some(ErrorCode::OffsetConflict));

async fn start() -> (Fixture, Client) {
    let fixture = Fixture::start_with(|config| config.groups.offsets_partitions = 1);
    let copier = Copier::create(fixture.client(), mirror()).await;
    copier.copy(0, &(0..5).map(|offset| record(offset, "a")).collect::<Vec<_>>()).await;
    (fixture, copier.client)
}

fn copied(offset: i64, replaced: Option<&Committed>) -> [CopiedOffset; 1] {
    let copied = CopiedOffset::new("t", PartitionIndex::new(0), Offset::new(offset));
    [replaced.iter().fold(copied, |copied, old| copied.replacing(old.offset, old.time))]
}

async fn copy(
    client: &Client,
    offset: i64,
    replaced: Option<&Committed>,
) -> Result<(), Option<ErrorCode>> {
    within(client.admin().copy_group_offsets("g", copied(offset, replaced)))
        .await
        .map_err(|it| it.code())
}

async fn copy_to_queue(
    client: &Client,
    offset: i64,
    replaced: Option<&Committed>,
) -> Result<(), Option<ErrorCode>> {
    within(client.admin().copy_queue_offsets("g", copied(offset, replaced)))
        .await
        .map_err(|it| it.code())
}

async fn committed(client: &Client) -> Committed {
    within(client.admin().group_offsets("g")).await.unwrap().remove(0)
}

/// The group at the source goes from 1 to 3 and back, while another copier stalls.
#[tokio::test]
async fn stalled_copy_replaces_no_newer_copy() {
    let (mut fixture, client) = start().await;
    assert_eq!(copy(&client, 1, None).await, Ok(()));
    assert_eq!(copy(&client, 2, None).await, CONFLICT);
    let stalled = committed(&client).await;
    for offset in [3, 1] {
        assert_eq!(copy(&client, offset, Some(&committed(&client).await)).await, Ok(()));
    }
    fixture.abandon();
    fixture.restart_with(|config| config.groups.offsets_partitions = 1);
    let client = fixture.client();
    assert_eq!(copy(&client, 2, Some(&stalled)).await, CONFLICT);
    let kept = committed(&client).await;
    assert_eq!((kept.offset.get(), kept.leader_epoch), (1, LeaderEpoch::COPIED));
}

#[tokio::test]
async fn copy_never_replaces_a_commit_of_a_consumer() {
    let (_fixture, client) = start().await;
    assert_eq!(copy(&client, 1, None).await, Ok(()));
    // A tool may commit what it has read, including the epoch.
    let own = CommitOffset::new("t", 0, 1).leader_epoch(LeaderEpoch::COPIED);
    within(client.admin().commit_group_offsets("g", [own])).await.unwrap();
    assert_eq!(copy(&client, 4, Some(&committed(&client).await)).await, CONFLICT);
    assert_eq!(copy_to_queue(&client, 4, None).await, Err(Some(ErrorCode::GroupKind)));
}

#[tokio::test]
async fn queue_follows_the_source_until_a_worker_begins() {
    let (_fixture, client) = start().await;
    assert_eq!(copy_to_queue(&client, 1, None).await, Ok(()));
    assert_eq!(copy_to_queue(&client, 2, Some(&committed(&client).await)).await, Ok(()));
    let before = committed(&client).await;
    let queue = client.queue("g");
    let received = within(queue.receive(1, Duration::from_secs(20))).await.unwrap().remove(0);
    assert_eq!(received.record.offset, Offset::new(2));
    assert_eq!(copy_to_queue(&client, 4, Some(&before)).await, CONFLICT);
    let accepted = queue.acknowledge([Acknowledgement::new(&received.receipt, Verdict::Accept)]);
    within(accepted).await.remove(0).unwrap();
    assert_eq!(copy_to_queue(&client, 4, Some(&committed(&client).await)).await, CONFLICT);
}
