//! Brokers that must not join: each reports the reason, and nothing changes.

use thalweg_client::NewTopic;
use thalweg_config::BrokerConfig;
use thalweg_harness::copy_folder;
use thalweg_test::internal::cluster::{Cluster, start, within};

/// Checks that a broker with these settings does not start, and that the error contains all these
/// texts.
#[track_caller]
fn is_refused(config: BrokerConfig, texts: &[&str]) {
    let Err(error) = start(config) else { panic!("the broker has started") };
    let error = error.to_string();
    assert!(texts.iter().all(|text| error.contains(text)), "{error}");
}

#[test]
fn second_broker_with_the_same_id_is_refused() {
    let cluster = Cluster::start(2);
    let mut twin = cluster.config(3);
    twin.node_id = Some(thalweg_client::BrokerId::new(2));
    is_refused(twin, &["broker 2 is running already", "node_id"]);
}

/// This happens when a machine is cloned, or its backup is restored while it runs.
#[test]
fn copied_data_is_refused_while_the_original_runs() {
    let cluster = Cluster::start(2);
    for original in [1, 2] {
        let mut clone = cluster.config(3);
        clone.join = cluster.config(original).join;
        copy_folder(&cluster.config(original).data_dirs[0], &clone.data_dirs[0]);
        is_refused(clone.clone(), &[&format!("broker {original} is running already"), "copied"]);
        std::fs::remove_dir_all(&clone.data_dirs[0]).unwrap();
    }
}

#[test]
fn broker_of_another_cluster_is_refused() {
    let ours = Cluster::start(1);
    let mut theirs = Cluster::start(2);
    assert!(theirs.stop_broker(2));
    let mut lost = theirs.config(2);
    // Without its copy of the metadata and its list of peers, it only knows the brokers to join.
    drop(std::fs::remove_file(lost.data_dirs[0].join("peers.checkpoint")));
    std::fs::remove_dir_all(lost.data_dirs[0].join("metadata")).unwrap();
    lost.join = ours.config(2).join;
    is_refused(lost, &["belongs to", "cluster"]);
}

/// A first start without `join` has formed a separate cluster. Producers would otherwise rely on
/// copies that do not exist.
#[test]
fn broker_with_its_own_cluster_is_refused() {
    let mut cluster = Cluster::start(1);
    let mut alone = cluster.config(2);
    let join = std::mem::take(&mut alone.join);
    cluster.start_with(2, alone.clone());
    assert!(cluster.stop_broker(2));
    is_refused(BrokerConfig { join, ..alone }, &["it is alone", "empty data folder"]);
}

/// This happens when the broker that formed the cluster crashes before the others have joined it.
#[test]
fn lone_broker_continues_for_the_others_of_its_list() {
    let mut cluster = Cluster::start(1);
    assert!(cluster.stop_broker(1));
    let mut config = cluster.config(1);
    config.join = vec![cluster.address(1), cluster.reserve(2)];
    cluster.start_with(1, config.clone());
    let other = BrokerConfig { join: config.join.clone(), ..cluster.config(2) };
    cluster.start_with(2, other);
    assert!(cluster.stop_broker(2) && cluster.stop_broker(1));
    // Brokers of another cluster are in the list.
    let theirs = Cluster::start(1);
    let mut alone = Cluster::start(1);
    assert!(alone.stop_broker(1));
    let join = vec![alone.address(1), theirs.address(1)];
    is_refused(BrokerConfig { join, ..alone.config(1) }, &["it is alone", "empty data folder"]);
}

#[test]
fn join_list_of_two_clusters_is_refused() {
    let ours = Cluster::start(1);
    let theirs = Cluster::start(1);
    let mut blank = ours.config(2);
    blank.join.push(theirs.address(1));
    let addresses = blank.join.iter().map(ToString::to_string).collect::<Vec<_>>();
    is_refused(blank.clone(), &["two clusters", &addresses[0], &addresses[1]]);
    // The broker has stored nothing of either cluster.
    blank.join = vec![theirs.address(1)];
    drop(start(blank).unwrap());
}

#[test]
fn different_secret_is_refused() {
    let cluster = Cluster::start(1);
    let folder = tempfile::tempdir().unwrap();
    let secret = folder.path().join("secret");
    std::fs::write(&secret, "a secret that the others do not have").unwrap();
    let mut stranger = cluster.config(2);
    stranger.cluster_secret_file = Some(secret);
    is_refused(stranger, &["do not accept each other", "cluster_secret_file"]);
}

#[test]
fn missing_secret_file_is_named() {
    let cluster = Cluster::start(1);
    let mut config = cluster.config(2);
    config.cluster_secret_file = Some("/no/such/file".into());
    is_refused(config, &["cluster_secret_file", "/no/such/file"]);
}

/// The broker that formed the cluster returns without its disk, and gets a topic before the other
/// one connects to its old address. Records that clients write there would disappear once the disk
/// is back.
#[test]
fn empty_folder_with_a_cluster_id_forms_nothing() {
    let cluster = Cluster::start(0);
    let mut config = cluster.config(1);
    config.cluster_id = Some("6f3f2e0c-7c2a-4a57-9d0b-0c7a2c1f5b11".parse().unwrap());
    is_refused(config, &["the data folders are empty", "without `cluster_id`"]);
}

#[tokio::test]
async fn blank_broker_at_a_known_address_stops() {
    let mut cluster = Cluster::start(2);
    assert!(cluster.stop_broker(2));
    assert!(cluster.stop_broker(1));
    let mut blank = cluster.config(1);
    blank.data_dirs = vec![blank.data_dirs[0].with_extension("blank")];
    cluster.start_with(1, blank.clone());
    let client = cluster.client_of(1);
    within(client.admin().create_topic(NewTopic::new("early"))).await.unwrap();
    let formed = within(client.admin().describe_cluster()).await.unwrap().cluster;
    let retired = cluster.retired(1);
    is_refused(cluster.config(2), &["belongs to a broker of cluster"]);
    let reason = within(retired).await.unwrap();
    assert!(reason.contains("this address belonged to a broker of cluster"), "{reason}");
    cluster.stop_broker(1);
    is_refused(blank.clone(), &["this address belonged to", &formed.to_string()]);
    // A new cluster is intended.
    blank.cluster_id = Some(formed);
    cluster.start_with(1, blank);
    is_refused(cluster.config(2), &["belongs to a broker of cluster"]);
    let topics = within(cluster.client_of(1).admin().list_topics()).await.unwrap();
    assert!(topics.iter().any(|topic| topic.name == "early"), "{topics:?}");
}

/// A broker that is not the controller returns without its disk and without `join`. Nobody needs
/// it, so only the controller's greeting reaches it.
#[tokio::test]
async fn blank_follower_at_a_known_address_stops() {
    let mut cluster = Cluster::start(2);
    assert!(cluster.stop_broker(2));
    let mut blank = cluster.config(2);
    blank.data_dirs = vec![blank.data_dirs[0].with_extension("blank")];
    blank.join.clear();
    cluster.start_with(2, blank);
    let reason = within(cluster.retired(2)).await.unwrap();
    assert!(reason.contains("this address belonged to a broker of cluster"), "{reason}");
}

/// The controller's disk is restored from a backup although the other brokers have continued. They
/// must not follow it back.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn controller_with_older_metadata_is_refused() {
    let mut cluster = Cluster::start(2);
    assert!(cluster.stop_broker(1));
    let folder = cluster.config(1).data_dirs[0].clone();
    let backup = folder.with_extension("backup");
    copy_folder(&folder, &backup);
    cluster.start_broker(1);
    let topic = NewTopic::new("later").partitions(1).replication_factor(1);
    within(cluster.client_of(2).admin().create_topic(topic)).await.unwrap();
    assert!(cluster.stop_broker(1));
    std::fs::remove_dir_all(&folder).unwrap();
    copy_folder(&backup, &folder);
    is_refused(cluster.config(1), &["broker 2 has a copy of it up to entry", "cluster recover"]);
}
