//! A new replica can copy a log whose leader has damaged records on its disk.

use std::fs::{File, OpenOptions, read};
use std::os::unix::fs::FileExt;
use std::path::Path;

use thalweg_harness::until;

use super::brokers::{BROKERS, Cluster, folder_of, in_sync, place, topic_until};

const BATCHES: usize = 20;

/// Changes one byte of a record.
fn damage(data: &Path, topic: &str, record: &str) {
    let folder = folder_of(data, topic);
    let segment = folder.join(format!("{:020}.log", 0));
    let bytes = read(&segment).unwrap();
    let at = bytes.windows(record.len()).position(|found| found == record.as_bytes()).unwrap();
    let file: File = OpenOptions::new().write(true).open(segment).unwrap();
    file.write_all_at(b"#", at as u64).unwrap();
}

/// Creates a topic with two replicas and `BATCHES` batches of one record each. Returns the index of
/// the leader, of the broker with the other replica, and of the broker without one.
async fn two_replicas(cluster: &mut Cluster, topic: &str) -> [usize; 3] {
    cluster.run(&["topic", "create", topic, "-p", "1", "--replication-factor", "2"]).good();
    let admin = cluster.client().admin();
    let described = topic_until(&admin, topic, "in sync on two brokers", |it| {
        it.partitions[0].isr.len() == 2 && it.partitions[0].leader.get() > 0
    })
    .await;
    for number in 0..BATCHES {
        let record = format!("record {number:02}\n");
        cluster.broker(0).run_with(&["produce", topic], record.as_bytes()).good();
    }
    let partition = &described.partitions[0];
    let leader = place(partition.leader);
    let other = partition.replicas.iter().map(|it| place(*it)).find(|it| *it != leader).unwrap();
    [leader, other, BROKERS - leader - other]
}

/// The broker at `place` has no damaged bytes, but only the mark of the lost record.
async fn loss_outlasts_a_restart(cluster: &mut Cluster, place: usize) {
    cluster.stop_one(place);
    cluster.start_one(place);
    until("the check names the loss", || {
        let check = cluster.run(&["cluster", "check"]).stdout;
        check
            .contains("lost:0 has lost records that end before offset 8")
            .then_some(())
            .ok_or(check)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn new_replica_can_copy_a_damaged_log() {
    // Otherwise the leader may send its intact copy of a fresh batch from memory.
    let mut cluster = Cluster::start(&["storage.recent_batches_memory_max=0"]);
    let admin = cluster.client().admin();
    for (topic, is_lost) in [("copied", false), ("lost", true)] {
        let [leader, other, new] = two_replicas(&mut cluster, topic).await;
        damage(cluster.data(leader), topic, "record 07");
        if is_lost {
            damage(cluster.data(other), topic, "record 07");
        }
        cluster.run(&["topic", "alter", topic, "--replication-factor", "3"]).good();
        in_sync(&admin, topic).await;

        let new_leader = (new + 1).to_string();
        let partition = format!("{topic}:0");
        cluster.run(&["cluster", "elect", &partition, "--leader", &new_leader]).good();
        topic_until(&admin, topic, "led by the new replica", |it| {
            place(it.partitions[0].leader) == new
        })
        .await;
        if is_lost {
            let log = cluster.log(new);
            let read = cluster.run(&["consume", topic, "--from", "beginning"]);
            assert!(read.stderr.contains("damaged"), "{}", read.stderr);
            assert_eq!(read.stdout.lines().count(), 7, "{}", read.stdout);
            let rest = cluster.run(&["consume", topic, "--from", "8"]).good().stdout;
            assert_eq!(rest.lines().count(), BATCHES - 8, "{rest}");
            assert!(log.contains("no replica can read these records any more"), "{log}");
            loss_outlasts_a_restart(&mut cluster, new).await;
        } else {
            let all = cluster.run(&["consume", topic, "--from", "beginning"]).good().stdout;
            assert_eq!(all.lines().count(), BATCHES, "{all}");
        }
    }
    cluster.stop();
}
