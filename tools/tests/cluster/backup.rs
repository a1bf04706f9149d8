//! A backup of a cluster under load is restored beside it. The copy has every record and offset that the manifest names, grows
//! back to three replicas, and the original does not notice.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;
use thalweg_client::Client;
use thalweg_harness::{Broker, Ran, run, thalweg};

use crate::brokers::{BROKERS, Cluster, in_sync, voters};
use crate::load::{COMPACTED, Load, TOPICS, create_topics};
use crate::stored;

const STATUS: &[&str] = &["cluster", "status", "--output", "json", "--timeout", "1m"];

/// Runs a command against one of the clusters.
type Run<'a> = &'a dyn Fn(&[&str]) -> Ran;

/// The records of a partition by offset.
fn records(run: Run<'_>, topic: &str, partition: usize) -> BTreeMap<i64, Value> {
    let partition = partition.to_string();
    let read = run(&["consume", topic, "-p", &partition, "--format", "json", "--timeout", "1m"]);
    read.good().json_lines().into_iter().map(|it| (it["offset"].as_i64().unwrap(), it)).collect()
}

fn manifest(backup: &str) -> Value {
    let text = std::fs::read(Path::new(backup).join("manifest.json")).unwrap();
    serde_json::from_slice::<Value>(&text).unwrap()["backup"].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn backup_under_load_is_restored_beside_the_original() {
    let mut original = Cluster::start(&[]);
    let (client, folder) = (original.client(), original.folder().to_owned());
    voters(&client.admin()).await;
    create_topics(&client, &TOPICS).await;
    let load = Load::start(&client, &TOPICS).await;
    let backup = folder.join("backup");
    let backup = backup.to_str().unwrap();
    let create = ["backup", "create", backup, "--timeout", "1m"];
    load.goes_on().await;
    original.run(&["consume", "synced", "--group", "readers", "-n", "5", "--timeout", "1m"]).good();
    original.run(&create).good();
    // The second run continues the logs at other leaders.
    in_sync(&client.admin(), "__consumer_offsets").await;
    original.stop_one(1);
    load.goes_on().await;
    original.run(&create).good();
    original.start_one(1);

    let data = folder.join("copy");
    run(thalweg().args(["backup", "restore", backup, "--data-dir"]).arg(&data), b"").good();
    let copy = Broker::start(&data);
    load.goes_on().await;
    let journal = load.finish().await;
    let manifest = manifest(backup);
    check_records(&manifest, &|it| copy.run(it), &|it| original.run(it));
    check_offsets(&manifest, &copy);
    grows(&copy, &folder).await;

    stored::check(&client, &journal).await;
    let [theirs, ours] = [original.run(STATUS), copy.run(STATUS)].map(|it| it.good().json());
    assert_eq!(theirs["cluster"], manifest["cluster"]);
    assert_ne!(theirs["cluster"], ours["cluster"]);
    assert_eq!(theirs["brokers"].as_array().unwrap().len(), BROKERS);
    original.stop();
}

fn check_records(manifest: &Value, copy: Run<'_>, original: Run<'_>) {
    let topics = manifest["topics"].as_array().unwrap();
    let names: BTreeSet<_> = topics.iter().map(|it| it["name"].as_str().unwrap()).collect();
    assert_eq!(names, TOPICS.into());
    for topic in topics {
        let name = topic["name"].as_str().unwrap();
        for (index, partition) in topic["partitions"].as_array().unwrap().iter().enumerate() {
            let end = partition["log_end"].as_i64().unwrap();
            let ours = records(copy, name, index);
            let mut theirs = records(original, name, index);
            theirs.retain(|offset, _| *offset < end);
            assert!(end > 0 && ours.keys().all(|offset| *offset < end), "{name}:{index}");
            if name == COMPACTED {
                // Each side compacts at its own times.
                let differs = |(offset, record)| theirs.get(offset).is_some_and(|it| it != record);
                assert!(!ours.is_empty() && !ours.iter().any(differs), "{name}:{index}");
            } else {
                assert!(
                    ours == theirs && ours.len() == usize::try_from(end).unwrap(),
                    "{name}:{index}"
                );
            }
        }
    }
}

fn check_offsets(manifest: &Value, copy: &Broker) {
    let described = copy.run(&["group", "describe", "readers", "--output", "json"]).good().json();
    let offsets = manifest["groups"][0]["offsets"].as_array().unwrap();
    assert!(offsets.iter().any(|it| it["offset"] != 0), "{offsets:?}");
    for named in offsets {
        let mut partitions = described["partitions"].as_array().unwrap().iter();
        let found = partitions.find(|it| it["partition"] == named["partition"]).unwrap();
        assert_eq!(found["committed"], named["offset"], "{described}");
    }
}

/// Checks that the topics return to their replication factor when two brokers join.
async fn grows(copy: &Broker, folder: &Path) {
    // The copy has the settings of the original, whose balancer is off.
    copy.run(&["cluster", "set", "balance=on"]).good();
    let join = format!("join={}", copy.address);
    let _joined = ["a", "b"].map(|name| Broker::start_set(&folder.join(name), &[&join], &[]));
    let client = Client::builder().bootstrap(&copy.address).build().unwrap();
    for topic in TOPICS.into_iter().chain(["__consumer_offsets"]) {
        in_sync(&client.admin(), topic).await;
    }
}
