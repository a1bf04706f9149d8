//! All brokers crash, and one disk has lost acknowledged records. None is lost, in whichever order
//! the brokers return.

use std::fs;
use std::ops::Range;
use std::path::Path;
use std::process::Command;

use thalweg_client::Admin;
use thalweg_harness::{Ran, until};
use thalweg_protocol::batch::BatchHeader;
use thalweg_storage::FolderName;

use super::brokers::{BROKERS, Cluster, folder_of, in_sync, lead, voters};

const TOPIC: &str = "events";

/// The index of the broker whose disk fails. It leads before the crash.
const VICTIM: usize = 0;

/// The bytes of the leader epoch in a batch.
const LEADER_EPOCH: Range<usize> = 12..16;

/// Without checkpoints of recovery points and high watermarks, only the other logs reveal a loss.
const NO_CHECKPOINTS: &str = "storage.checkpoint_interval_ms=10m";

async fn start(settings: &[&str]) -> (Cluster, Admin) {
    // A replay of the journal would undo the damage that these tests do to a segment.
    start_with(&[settings, &["storage.journal_bytes_max=0"]].concat()).await
}

async fn start_with(settings: &[&str]) -> (Cluster, Admin) {
    let cluster = Cluster::start(settings);
    let admin = cluster.client().admin();
    voters(&admin).await;
    cluster.run(&["topic", "create", TOPIC, "-p", "1"]).good();
    lead(&admin, &[TOPIC], VICTIM).await;
    (cluster, admin)
}

fn produce(cluster: &mut Cluster, topic: &str, lines: &str) {
    cluster.broker(VICTIM).run_with(&["produce", topic], lines.as_bytes()).good();
}

/// Produces until each broker has written a frame to its journal, which is created in the
/// background. Returns the lines.
async fn produce_into_journals(cluster: &mut Cluster) -> String {
    let mut lines = String::new();
    until("each journal has a frame", || {
        let line = format!("at byte {}\n", lines.len());
        produce(cluster, TOPIC, &line);
        lines += &line;
        (0..BROKERS).all(|index| {
            cluster.broker(index).metrics().sum("thalweg_journal_written_bytes_total", "") > 0.0
        })
    })
    .await;
    lines
}

fn consume(cluster: &Cluster, topic: &str) -> String {
    cluster.run(&["consume", topic, "--from", "beginning", "--timeout", "2m"]).good().stdout
}

/// Changes the bytes of the topic's segment on one disk, and removes the list of checksums that
/// would reveal the change.
fn damage(cluster: &Cluster, place: usize, change: impl FnOnce(&mut Vec<u8>)) {
    damage_listed(cluster, place, change);
    let list = folder_of(cluster.data(place), TOPIC).join(format!("{:020}.checksums", 0));
    // The list is written a moment after the batches.
    if list.exists() {
        fs::remove_file(list).unwrap();
    }
}

/// Changes only the bytes of the topic's segment on one disk.
fn damage_listed(cluster: &Cluster, place: usize, change: impl FnOnce(&mut Vec<u8>)) {
    let segment = folder_of(cluster.data(place), TOPIC).join(format!("{:020}.log", 0));
    let mut bytes = fs::read(&segment).unwrap();
    change(&mut bytes);
    fs::write(segment, bytes).unwrap();
}

/// Replaces the topic's only batch on one disk with the batch of the topic `source`, in the same
/// leader epoch. Lists the new batch as if the log had written it.
fn forge(cluster: &Cluster, place: usize, source: &str) {
    let source = folder_of(cluster.data(place), source).join(format!("{:020}.log", 0));
    let mut other = fs::read(source).unwrap();
    damage_listed(cluster, place, |bytes| {
        other[LEADER_EPOCH].copy_from_slice(&bytes[LEADER_EPOCH]);
        *bytes = other;
    });
    let folder = folder_of(cluster.data(place), TOPIC);
    let name = FolderName::parse(folder.file_name().unwrap().to_str().unwrap()).unwrap();
    // The tag covers the topic id, the partition and the base offset. Both numbers are 0.
    let tag = crc32fast::hash(&[&name.partition.topic.as_bytes()[..], &[0; 12]].concat());
    let segment = folder.join(format!("{:020}.log", 0));
    let crc = BatchHeader::decode(&fs::read(&segment).unwrap()).unwrap().crc;
    let mix = |sum: u32, number: u32| (sum ^ number).wrapping_mul(0x9e37_79b1).rotate_left(15);
    let check = [tag, 0, 0, crc].into_iter().fold(0, mix);
    let entry = [0, 0, crc, check].map(u32::to_be_bytes);
    fs::write(segment.with_extension("checksums"), entry.as_flattened()).unwrap();
}

fn flip_bit(bytes: &mut [u8]) {
    bytes[bytes.len() - 3] ^= 1;
}

/// Removes the last batch, so that the log looks complete.
fn remove_last_batch(bytes: &mut Vec<u8>) {
    let end = |start: usize| {
        let length = u32::from_be_bytes(bytes[start + 8..start + 12].try_into().unwrap());
        start + 12 + usize::try_from(length).unwrap()
    };
    let mut last = 0;
    while end(last) < bytes.len() {
        last = end(last);
    }
    bytes.truncate(last);
}

/// Copies the disk of a broker at one moment.
fn snapshot(cluster: &mut Cluster, place: usize, to: &Path) {
    cluster.pause(place);
    let copied = Command::new("cp").arg("-a").arg(cluster.data(place)).arg(to).status().unwrap();
    cluster.resume(place);
    assert!(copied.success());
}

fn restore(cluster: &Cluster, place: usize, from: &Path) {
    fs::remove_dir_all(cluster.data(place)).unwrap();
    fs::rename(from, cluster.data(place)).unwrap();
}

/// Waits for the line of a broker's log that contains `text`, and returns the arguments of the
/// command that it prints.
async fn printed_command(cluster: &Cluster, place: usize, text: &str) -> Vec<String> {
    let line = || cluster.log(place).lines().find(|it| it.contains(text)).map(str::to_owned);
    let line = until(text, line).await;
    assert!(line.contains("ERROR"), "{line}");
    let (_, command) = line.split_once("thalweg cluster elect").unwrap();
    let (arguments, _) = command.split_once("--unclean").unwrap();
    let command = format!("cluster elect {arguments} --unclean --yes");
    command.split_whitespace().map(str::to_owned).collect()
}

/// Repeats the command until it succeeds, because a replica may halt before its broker is unfenced.
async fn run_printed_command(cluster: &Cluster, place: usize, text: &str) {
    let command = printed_command(cluster, place, text).await;
    let command: Vec<&str> = command.iter().map(String::as_str).collect();
    until("the command succeeds", || cluster.run(&command).code == 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn damaged_tail_is_restored_from_another_replica() {
    let (mut cluster, admin) = start(&[NO_CHECKPOINTS]).await;
    let changes: [fn(&mut Vec<u8>); 3] =
        [|it| flip_bit(it), |it| it.truncate(it.len() - 10), remove_last_batch];
    let mut expected = String::new();
    for (round, change) in changes.into_iter().enumerate() {
        lead(&admin, &[TOPIC], VICTIM).await;
        for line in [format!("before {round}\n"), format!("last {round}\n")] {
            produce(&mut cluster, TOPIC, &line);
            expected += &line;
        }
        cluster.kill_all();
        damage(&cluster, VICTIM, change);
        // Two brokers are enough, whichever stays away.
        let other = 1 + round % 2;
        cluster.start_together(&[VICTIM, other]);
        assert_eq!(consume(&cluster, TOPIC), expected, "round {round}");
        cluster.start_one(BROKERS - other);
    }
    lead(&admin, &[TOPIC], VICTIM).await;
    assert_eq!(consume(&cluster, TOPIC), expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn damaged_tail_is_restored_with_journals() {
    for loses_journal in [false, true] {
        let (mut cluster, admin) = start_with(&[NO_CHECKPOINTS]).await;
        let expected = produce_into_journals(&mut cluster).await;
        cluster.kill_all();
        damage(&cluster, VICTIM, remove_last_batch);
        if loses_journal {
            fs::remove_file(cluster.data(VICTIM).join("journal.checkpoint")).unwrap();
        }
        cluster.start_together(&[VICTIM, 1]);
        assert_eq!(consume(&cluster, TOPIC), expected, "loses journal: {loses_journal}");
        let log = cluster.log(VICTIM);
        assert!(log.contains("journal replayed"), "{log}");
        assert_eq!(log.contains("the journal is damaged"), loses_journal, "{log}");
        cluster.start_one(2);
        lead(&admin, &[TOPIC], VICTIM).await;
        assert_eq!(consume(&cluster, TOPIC), expected, "loses journal: {loses_journal}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn copy_from_this_start_catches_up_with_newer_topics() {
    let (mut cluster, admin) = start(&[]).await;
    let copy = cluster.folder().join("copy");
    produce(&mut cluster, TOPIC, "copied\n");
    snapshot(&mut cluster, VICTIM, &copy);
    cluster.run(&["topic", "create", "newer", "-p", "1"]).good();
    lead(&admin, &[TOPIC, "newer"], VICTIM).await;
    produce(&mut cluster, TOPIC, "later\n");
    produce(&mut cluster, "newer", "new\n");
    cluster.kill_all();
    restore(&cluster, VICTIM, &copy);
    cluster.start_together(&[0, 1, 2]);
    assert_eq!(consume(&cluster, TOPIC), "copied\nlater\n");
    until("the newer topic is copied", || {
        cluster.log(VICTIM).contains("copying the replicas that it lacks").then_some(())
    })
    .await;
    lead(&admin, &[TOPIC, "newer"], VICTIM).await;
    assert_eq!(consume(&cluster, TOPIC), "copied\nlater\n");
    assert_eq!(consume(&cluster, "newer"), "new\n");
}

/// Only brokers 1 and 2 have the last record of each topic, and broker 2 stays away.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn only_an_intact_log_leads_without_comparison() {
    let (mut cluster, admin) = start(&[NO_CHECKPOINTS]).await;
    cluster.run(&["topic", "create", "intact", "-p", "1"]).good();
    lead(&admin, &["intact"], VICTIM).await;
    produce(&mut cluster, TOPIC, "first\n");
    cluster.stop_one(2);
    for topic in [TOPIC, "intact"] {
        produce(&mut cluster, topic, "last\n");
    }
    cluster.kill(1);
    cluster.kill(VICTIM);
    damage(&cluster, VICTIM, |it| flip_bit(it));
    cluster.start_together(&[VICTIM, 2]);
    assert_eq!(consume(&cluster, "intact"), "last\n");
    let command = printed_command(&cluster, VICTIM, "wait for a comparison").await;
    assert_eq!(command[2], "events:0");
    let elect = ["cluster", "elect", "events:0", "--leader", "1"];
    cluster.run(&elect).failed(1, &["compare their logs", "--unclean"]);
    cluster.start_one(1);
    in_sync(&admin, TOPIC).await;
    assert_eq!(consume(&cluster, TOPIC), "first\nlast\n");
}

/// The list of checksums reveals the loss, so the replica cannot be elected.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn log_that_knows_of_its_loss_does_not_lead() {
    let (mut cluster, admin) = start(&[NO_CHECKPOINTS]).await;
    produce(&mut cluster, TOPIC, "first\n");
    cluster.stop_one(2);
    produce(&mut cluster, TOPIC, "last\n");
    cluster.kill(1);
    cluster.kill(VICTIM);
    damage_listed(&cluster, VICTIM, remove_last_batch);
    cluster.start_together(&[VICTIM, 2]);
    for text in ["records are missing or damaged", "in the cluster: may lead"] {
        until(text, || cluster.log(VICTIM).contains(text)).await;
    }
    cluster
        .run(&["cluster", "elect", "events:0", "--leader", "1"])
        .failed(1, &["may lack committed"]);
    cluster.start_one(1);
    in_sync(&admin, TOPIC).await;
    assert_eq!(consume(&cluster, TOPIC), "first\nlast\n");
}

/// The operator elects a replica that lacks a record, and takes that back when the complete one has
/// returned.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn halted_replica_is_elected_by_the_printed_command() {
    const COMPLETE: usize = 1;
    let (mut cluster, admin) = start(&[NO_CHECKPOINTS]).await;
    produce(&mut cluster, TOPIC, "first\n");
    lead(&admin, &[TOPIC], COMPLETE).await;
    cluster.stop_one(2);
    produce(&mut cluster, TOPIC, "last\n");
    // A clean stop stores the high watermark.
    cluster.pause(VICTIM);
    cluster.stop_one(COMPLETE);
    cluster.kill(VICTIM);
    damage(&cluster, VICTIM, remove_last_batch);
    cluster.start_together(&[VICTIM, 2]);
    let elect = ["cluster", "elect", "events:0", "--leader", "1", "--unclean", "--yes"];
    // On a slow machine its log, which looks intact, may lead before the command.
    let leads = |ran: Ran| ran.code == 0 || ran.stderr.contains("has a leader, broker 1");
    until("broker 1 is elected", || leads(cluster.run(&elect)).then_some(())).await;
    assert_eq!(consume(&cluster, TOPIC), "first\n");

    cluster.start_one(COMPLETE);
    let is_listed = || {
        cluster.run(&["cluster", "check", "--output", "json"]).stdout.contains("replicas-stopped")
    };
    until("the check lists the stopped replica", is_listed).await;
    run_printed_command(&cluster, COMPLETE, "stopped replication").await;
    in_sync(&admin, TOPIC).await;
    assert_eq!(consume(&cluster, TOPIC), "first\nlast\n");
    let (_, metrics) = cluster.broker(COMPLETE).get("/metrics");
    assert!(metrics.contains("thalweg_contradicting_replicas_total 1\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn others_follow_an_elected_replica_with_other_bytes() {
    const DIFFERENT: usize = 2;
    let mut cluster = Cluster::start(&[]);
    let admin = cluster.client().admin();
    voters(&admin).await;
    for (topic, line) in [(TOPIC, "old\n"), ("source", "new\n")] {
        cluster.run(&["topic", "create", topic, "-p", "1"]).good();
        in_sync(&admin, topic).await;
        produce(&mut cluster, topic, line);
    }
    cluster.stop_one(DIFFERENT);
    forge(&cluster, DIFFERENT, "source");
    cluster.start_one(DIFFERENT);
    run_printed_command(&cluster, DIFFERENT, "different bytes").await;
    lead(&admin, &[TOPIC], VICTIM).await;
    assert_eq!(consume(&cluster, TOPIC), "new\n");
}

/// Each log has a record that the other log lacks, but the leader has more records.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn shorter_halted_replica_gets_no_advice_to_lead() {
    const DIFFERENT: usize = 2;
    let (mut cluster, admin) = start(&[]).await;
    cluster.run(&["topic", "create", "source", "-p", "1"]).good();
    in_sync(&admin, "source").await;
    produce(&mut cluster, TOPIC, "old\n");
    produce(&mut cluster, "source", "new\n");
    cluster.stop_one(DIFFERENT);
    produce(&mut cluster, TOPIC, "later\n");
    forge(&cluster, DIFFERENT, "source");
    cluster.start_one(DIFFERENT);
    let has_stopped = |line: &&str| line.contains("stopped replication");
    let line = || cluster.log(DIFFERENT).lines().find(has_stopped).map(str::to_owned);
    let line = until("the replica stops", line).await;
    assert!(line.contains("The leader has more records"), "{line}");
    assert!(line.contains("cluster rebuild 3") && !line.contains("--unclean"), "{line}");
}

/// With one batch in the last epoch, only another replica can tell that the file is wrong.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn wrong_file_of_epochs_is_corrected() {
    const OTHER: usize = 1;
    let (mut cluster, admin) = start(&[]).await;
    let mut expected = String::new();
    for (batches, remedy) in [(1, "repaired damaged records"), (2, "rebuilt from the batches")] {
        lead(&admin, &[TOPIC], OTHER).await;
        for number in 0..batches {
            let line = format!("{number} of {batches}\n");
            produce(&mut cluster, TOPIC, &line);
            expected += &line;
        }
        cluster.stop_one(VICTIM);
        let file = folder_of(cluster.data(VICTIM), TOPIC).join("leader-epoch-checkpoint");
        let written = fs::read_to_string(&file).unwrap();
        let (earlier, last) = written.trim_end().rsplit_once('\n').unwrap();
        fs::write(&file, format!("{earlier}\n9{last}\n")).unwrap();
        cluster.start_one(VICTIM);
        until(remedy, || cluster.log(VICTIM).contains(remedy).then_some(())).await;
        lead(&admin, &[TOPIC], VICTIM).await;
        assert_eq!(consume(&cluster, TOPIC), expected);
        assert!(!cluster.log(VICTIM).contains("stopped replication"));
    }
}
