//! The choice of voters: by an operator, and when a voter has lost its disk or comes back with an
//! older one.

use thalweg_client::admin::VoterChoice;
use thalweg_client::{BrokerId, NewTopic};
use thalweg_cluster::VoterId;
use thalweg_harness::{copy_folder, until, until_async};
use thalweg_test::internal::cluster::{Cluster, start, within};

const SECOND: BrokerId = BrokerId::new(2);

#[tokio::test]
async fn operators_choice_of_voters_reaches_all_brokers() {
    let cluster = Cluster::start(3);
    let admin = cluster.client_of(2).admin();
    let voters = within(admin.voters()).await.unwrap();
    assert!(voters.chosen.is_empty(), "{voters:?}");
    assert_eq!(
        (voters.voters[0].role.as_str(), voters.voters[0].port),
        ("controller", cluster.address(1).port)
    );
    let brokers =
        |ids: &[i32]| VoterChoice::Brokers(ids.iter().copied().map(BrokerId::new).collect());
    let refusal = within(admin.choose_voters(brokers(&[1, 2]))).await.unwrap_err().to_string();
    assert!(refusal.contains("choose an odd number"), "{refusal}");
    within(admin.choose_voters(brokers(&[3, 2, 1]))).await.unwrap();
    let others = cluster.client_of(3).admin();
    until_async("the choice is known", async || others.voters().await.unwrap().chosen.len() == 3)
        .await;
    let automatic = within(admin.choose_voters(VoterChoice::Automatic)).await.unwrap();
    assert!(automatic.chosen.is_empty(), "{automatic:?}");
}

/// Three brokers, once all of them vote.
async fn three_voters() -> Cluster {
    let cluster = Cluster::start(3);
    for number in 1..=3 {
        members_until(&cluster, number, |voters| voters.len() == 3).await;
    }
    cluster
}

/// Waits until a broker knows of no change of the voters in progress, and they satisfy the
/// condition.
async fn members_until(cluster: &Cluster, number: u16, holds: impl Fn(&[VoterId]) -> bool) {
    until(
        "the voters match",
        || matches!(&cluster.voters(number).groups[..], [voters] if holds(voters)),
    )
    .await;
}

async fn create_topic(cluster: &Cluster, name: &str) {
    let topic = NewTopic::new(name).partitions(1).replication_factor(1);
    within(cluster.client().admin().create_topic(topic)).await.unwrap();
}

/// Proves that broker 2 votes: without it and broker 3 there is no majority.
async fn second_broker_votes(cluster: &mut Cluster) {
    cluster.abandon_broker(3);
    create_topic(cluster, "later").await;
}

/// Its vote is lost with its disk. Without another one, the next failure would leave no majority.
#[tokio::test]
async fn voter_without_its_disk_gets_another_vote() {
    let mut cluster = three_voters().await;
    let lost = cluster.voters(1).of(SECOND).unwrap();
    cluster.abandon_broker(2);
    let mut blank = cluster.config(2);
    let old_disk = blank.data_dirs[0].with_extension("old");
    std::fs::rename(&blank.data_dirs[0], &old_disk).unwrap();
    blank.node_id = Some(SECOND);
    cluster.start_with(2, blank);
    members_until(&cluster, 1, |voters| !voters.contains(&lost)).await;

    let mut returned = cluster.config(4);
    returned.data_dirs = vec![old_disk];
    let refusal = start(returned).err().unwrap().to_string();
    assert!(refusal.contains("broker 2 is running already"), "{refusal}");
    assert!(refusal.contains("empty data folder"), "{refusal}");
    second_broker_votes(&mut cluster).await;
}

/// Only the folder `metadata` is older, so the disk still has the right mark.
#[tokio::test]
async fn voter_with_older_metadata_gives_up_its_vote() {
    let mut cluster = three_voters().await;
    let former = cluster.voters(1).of(SECOND).unwrap();
    let metadata = cluster.config(2).data_dirs[0].join("metadata");
    let backup = cluster.config(2).data_dirs[0].with_extension("backup");
    assert!(cluster.stop_broker(2));
    copy_folder(&metadata, &backup);
    cluster.start_broker(2);
    let has_peers = || metadata.with_file_name("peers.checkpoint").exists();
    until("the peers are stored", has_peers).await;
    assert!(cluster.stop_broker(2));
    std::fs::remove_dir_all(&metadata).unwrap();
    std::fs::rename(&backup, &metadata).unwrap();

    let mut config = cluster.config(2);
    config.join.clear();
    cluster.start_with(2, config);
    members_until(&cluster, 1, |voters| !voters.contains(&former)).await;
    assert!(metadata.with_extension("forgotten").join("raft/voter.log").exists());
    second_broker_votes(&mut cluster).await;
}

#[tokio::test]
async fn voter_from_an_older_backup_gives_up_its_vote() {
    let mut cluster = three_voters().await;
    let former = cluster.voters(1).of(SECOND).unwrap();
    let folder = cluster.config(2).data_dirs[0].clone();
    assert!(cluster.stop_broker(2));
    copy_folder(&folder, &folder.with_extension("backup"));
    cluster.start_broker(2);
    create_topic(&cluster, "confirmed").await;
    assert_eq!(cluster.voters(1).of(SECOND), Some(former), "a restart keeps the vote");

    restore_second_broker(&mut cluster);
    members_until(&cluster, 1, |voters| !voters.contains(&former)).await;
    second_broker_votes(&mut cluster).await;
}

/// A snapshot of a running broker has the mark of its last start, so only the leader notices that
/// entries are missing.
#[tokio::test]
async fn voter_from_a_snapshot_gets_its_entries_again() {
    let mut cluster = three_voters().await;
    let folder = cluster.config(2).data_dirs[0].clone();
    let backup = folder.with_extension("backup");
    // A copy of a running broker would not be atomic, so the mark of the next start is added to an
    // earlier one.
    assert!(cluster.stop_broker(2));
    copy_folder(&folder, &backup);
    cluster.start_broker(2);
    std::fs::copy(folder.join("meta.properties"), backup.join("meta.properties")).unwrap();
    second_broker_votes(&mut cluster).await;
    cluster.start_broker(3);

    restore_second_broker(&mut cluster);
    assert!(cluster.image(2).topic_named("later").is_some());
    cluster.abandon_broker(3);
    create_topic(&cluster, "last").await;
}

fn restore_second_broker(cluster: &mut Cluster) {
    let folder = cluster.config(2).data_dirs[0].clone();
    cluster.abandon_broker(2);
    std::fs::remove_dir_all(&folder).unwrap();
    std::fs::rename(folder.with_extension("backup"), &folder).unwrap();
    cluster.start_broker(2);
}

#[tokio::test]
async fn controller_can_be_voted_out() {
    let mut cluster = three_voters().await;
    cluster.start_broker(4);
    let admin = cluster.client_of(4).admin();
    let others = VoterChoice::Brokers([2, 3, 4].map(BrokerId::new).to_vec());
    // It is refused while the new broker is still fenced.
    until_async("the voters are chosen", async || admin.choose_voters(others.clone()).await).await;
    let lacks_first = |voters: &[VoterId]| voters.iter().all(|it| it.broker.get() != 1);
    members_until(&cluster, 4, lacks_first).await;
    until("another broker is the controller", || cluster.image(1).controller().get() != 1).await;
    cluster.abandon_broker(1);
    second_broker_votes(&mut cluster).await;
}
