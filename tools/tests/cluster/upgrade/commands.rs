//! The everyday commands of this build, and its backups, work at each stage of a rolling upgrade.

use thalweg_harness::{Broker, run, thalweg};

use super::{old_program, restart};
use crate::cluster::brokers::{BROKERS, Cluster, in_sync, voters};

const EVERYDAY: [&str; 10] = [
    "cluster status",
    "cluster disks",
    "client list",
    "topic list",
    "topic describe events",
    "group list",
    "group describe readers",
    "transaction list",
    "consume events --until 0s",
    "find events --contains 0",
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn backups_and_commands_work_during_an_upgrade() {
    let mut cluster = Cluster::start_release(&old_program());
    let admin = cluster.client().admin();
    voters(&admin).await;
    cluster.run(&["topic", "create", "events", "-p", "1"]).good();
    in_sync(&admin, "events").await;
    let backup = cluster.folder().join("backup");
    let path = backup.to_str().unwrap();
    for upgraded in 0..=BROKERS {
        if let Some(place) = upgraded.checked_sub(1) {
            restart(&mut cluster, place, None, &["events", "__consumer_offsets"]).await;
        }
        let command = |line: &str| {
            let words: Vec<_> = line.split(' ').chain(["--timeout", "1m"]).collect();
            cluster.command(&words)
        };
        // A commit marker and a group make the backup ask the coordinators.
        let record = format!("{upgraded}\n");
        run(&mut command("produce events --transaction import"), record.as_bytes()).good();
        let read = run(&mut command("consume events --group readers --count 1"), b"").good();
        assert_eq!(read.stdout, record);
        for line in EVERYDAY {
            run(&mut command(line), b"").good();
        }
        run(command("backup create").arg(path), b"").good();
        run(thalweg().args(["backup", "verify", path]), b"").good();

        let data = cluster.folder().join(format!("restored-{upgraded}"));
        run(thalweg().args(["backup", "restore", path, "--data-dir"]).arg(&data), b"").good();
        let copy = Broker::start(&data);
        assert_eq!(copy.run(&["consume", "events"]).good().stdout.lines().count(), upgraded + 1);
        assert_eq!(copy.run(&["consume", "events", "--group", "readers"]).good().stdout, "");
        in_sync(&admin, "__consumer_offsets").await;
    }
}
