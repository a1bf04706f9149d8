//! Crosses each kind of topic with each kind of stop, on a broker with the default intervals.
//!
//! If the kept records fit, the topic takes more than its whole space without an operator.
//! Otherwise it is stopped, and resumes once the test has followed the hint of `cluster check`.

use std::path::PathBuf;
use std::time::Duration;

use tempfile::TempDir;
use thalweg_client::{Compression, Producer, Record};
use thalweg_harness::{Broker, DEADLINE, thalweg, until, until_async};
use thalweg_launcher::process::{self, ANY_PORT};
use thalweg_shutdown::MountedImage;

use super::floods::{client_of, stop_of};

const RECORD_BYTES: u64 = 64 << 10;
const LIMIT_BYTES: u64 = 8 << 20;
const DISK_BYTES: u64 = 64 << 20;
const FREE_BYTES_MIN: u64 = 2 << 20;

/// The deletion of a file of this size adds space to the disk.
const BALLAST_BYTES: usize = 12 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Deleting,
    Compacted,
    Both,
    Tiered,
    Queue,
    CompactedQueue,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stop {
    Limit,
    Flood,
}

macro_rules! table {
    ($($name:ident: $kind:ident, $stop:ident, $reason:literal;)*) => {$(
        mod $name {
            use super::{Kind, Stop};

            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            #[ignore = $reason]
            async fn goes_on_if_it_fits() {
                super::goes_on(Kind::$kind, Stop::$stop).await;
            }

            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            #[ignore = $reason]
            async fn hint_ends_the_stop() {
                super::follow_hint(Kind::$kind, Stop::$stop).await;
            }
        }
    )*};
}

table! {
    deleting_limit: Deleting, Limit, "slow: runs real processes";
    compacted_limit: Compacted, Limit, "slow: runs real processes";
    both_limit: Both, Limit, "slow: runs real processes";
    tiered_limit: Tiered, Limit, "slow: runs real processes";
    queue_limit: Queue, Limit, "slow: runs real processes";
    compacted_queue_limit: CompactedQueue, Limit, "slow: runs real processes";
    deleting_flood: Deleting, Flood, "needs root";
    compacted_flood: Compacted, Flood, "needs root";
    both_flood: Both, Flood, "needs root";
    tiered_flood: Tiered, Flood, "needs root";
    queue_flood: Queue, Flood, "needs root";
    compacted_queue_flood: CompactedQueue, Flood, "needs root";
}

/// A broker with the topic `team.main`, and with a neighbour that has just been written.
struct Site {
    broker: Broker,
    /// The bytes of the limit, or those that logs can take on the disk.
    space_bytes: u64,
    ballast: PathBuf,
    _image: Option<MountedImage>,
    _folder: TempDir,
}

impl Site {
    fn start(kind: Kind, stop: Stop) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let image = (stop == Stop::Flood).then(|| MountedImage::with_bytes(DISK_BYTES).unwrap());
        let disk = image.as_ref().map_or_else(|| folder.path().into(), MountedImage::mount_point);
        let ballast = disk.join("ballast");
        std::fs::write(&ballast, vec![1; BALLAST_BYTES]).unwrap();
        let store = folder.path().join("store");
        std::fs::create_dir(&store).unwrap();
        let settings = [
            &format!("storage.free_bytes_min={FREE_BYTES_MIN}"),
            "storage.journal_bytes_max=0",
            "groups.offsets_partitions=1",
            &format!("tiering.url=file://{}", store.display()),
            "tiering.interval_ms=200ms",
        ];
        let mut command = thalweg();
        process::serve(&mut command, &disk.join("data"), ANY_PORT, ANY_PORT, &settings);
        let broker = Broker::spawn(&mut command, &folder.path().join("broker"));
        let mut site =
            Self { broker, space_bytes: LIMIT_BYTES, ballast, _image: image, _folder: folder };
        site.run("topic create neighbour --partitions 1 --config preallocate=false");
        site.broker.run_with(&["produce", "neighbour"], b"recent\n").good();
        let config = match kind {
            Kind::Deleting | Kind::Queue => "cleanup.policy=delete",
            Kind::Compacted | Kind::CompactedQueue => "cleanup.policy=compact",
            Kind::Both => "cleanup.policy=compact,delete",
            Kind::Tiered => "remote.storage.enable=true",
        };
        site.run(&format!("topic create team.main --partitions 1 --config {config}"));
        if matches!(kind, Kind::Queue | Kind::CompactedQueue) {
            site.run("queue create mail --topic team.main");
        }
        if stop == Stop::Limit {
            site.run(&format!("cluster set space_limit.team.*={LIMIT_BYTES}"));
        } else {
            let space = rustix::fs::statvfs(&disk).unwrap();
            site.space_bytes = space.f_bavail * space.f_frsize - FREE_BYTES_MIN;
        }
        site
    }

    fn run(&self, line: &str) -> String {
        self.broker.run(&line.split(' ').collect::<Vec<_>>()).good().stdout
    }

    /// The number of records that take this share of the space.
    const fn records_in(&self, percent: u64) -> u64 {
        self.space_bytes * percent / 100 / RECORD_BYTES
    }

    /// A producer that repeats refused records for this long.
    async fn producer(&self, timeout: Duration) -> Producer {
        let builder = client_of(&self.broker).producer().compression(Compression::None);
        let builder = builder.delivery_timeout(DEADLINE);
        builder.linger(Duration::ZERO).storage_full_timeout(timeout).build().await.unwrap()
    }

    /// Returns when the worker has finished this many jobs, so none was removed before.
    fn work(&self, jobs: u64) -> tokio::task::JoinHandle<()> {
        let line = format!("work mail --count {jobs} -- wc -c");
        let command = self.broker.command(&line.split(' ').collect::<Vec<_>>());
        // A failed test would otherwise wait for the worker, which never ends without its broker.
        let output = tokio::process::Command::from(command).kill_on_drop(true).output();
        tokio::spawn(async move { assert!(output.await.unwrap().status.success()) })
    }

    /// Waits until the check has a hint for the stop that contains `text`.
    async fn hint_with(&self, text: &str) -> String {
        let hint = || {
            let check = self.broker.run(&["cluster", "check", "--output=json"]).json();
            let problems = check["problems"].as_array()?;
            let stop = problems.iter().find(|problem| problem["code"] == "topic-stopped")?;
            Some(stop["remedy"].as_str()?.to_owned()).filter(|hint| hint.contains(text))
        };
        until(&format!("a hint with {text:?}"), hint).await
    }

    /// The last command of the hint that begins with `start`, without the shell's quotes.
    fn command_in(hint: &str, start: &str) -> String {
        let commands = hint.split('`').filter_map(|part| part.strip_prefix("thalweg "));
        let mut commands = commands.filter(|command| command.starts_with(start));
        commands.next_back().unwrap_or_else(|| panic!("{hint}")).replace('\'', "")
    }

    fn give_more_space(&self, hint: &str, stop: Stop) {
        if stop == Stop::Limit {
            self.run(&Self::command_in(hint, "cluster set").replace("SIZE", "16MiB"));
        } else {
            assert!(hint.contains("add space"), "{hint}");
            std::fs::remove_file(&self.ballast).unwrap();
        }
    }
}

async fn publish(producer: &Producer, key: u64) -> Result<(), String> {
    let key = key.to_string();
    let value = vec![b'x'; usize::try_from(RECORD_BYTES).unwrap()];
    let receipt = producer.send(Record::to("team.main").key(&key).value(&value)).await.unwrap();
    receipt.await.map(drop).map_err(|error| error.to_string())
}

async fn goes_on(kind: Kind, stop: Stop) {
    let site = Site::start(kind, stop);
    let count = site.records_in(130);
    // Less than retention's margin of a tenth is left, and less than compaction's half.
    let kept_bytes = site.space_bytes / 100 * if stop == Stop::Limit { 93 } else { 86 };
    let mut keys = count;
    match kind {
        Kind::Compacted | Kind::CompactedQueue => keys = site.records_in(60),
        Kind::Tiered => {
            site.run(&format!("topic alter team.main --config local.retention.bytes={kept_bytes}"));
        }
        Kind::Deleting | Kind::Both | Kind::Queue => {
            site.run(&format!("topic alter team.main --config retention.bytes={kept_bytes}"));
        }
    }
    let worker = matches!(kind, Kind::Queue | Kind::CompactedQueue).then(|| site.work(count));
    let producer = site.producer(DEADLINE).await;
    for number in 0..count {
        publish(&producer, number % keys).await.unwrap();
    }
    if let Some(worker) = worker {
        worker.await.unwrap();
    }

    let stored = site.run("consume team.main --format %o");
    let kept = match kind {
        Kind::Compacted | Kind::CompactedQueue => keys,
        Kind::Tiered => count,
        Kind::Deleting | Kind::Both | Kind::Queue => kept_bytes / (RECORD_BYTES + 100),
    };
    let newest = stored.lines().rev().map(|offset| offset.parse::<u64>().unwrap());
    assert!(newest.take(kept.try_into().unwrap()).eq((count - kept..count).rev()), "{stored}");
}

/// The queue holds all records until the stop, so compaction has little space for its copies.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn late_worker_ends_the_stop_of_a_compacted_topic() {
    let site = Site::start(Kind::CompactedQueue, Stop::Flood);
    let keys = site.records_in(60);
    let admin = client_of(&site.broker).admin();
    let producer = site.producer(Duration::ZERO).await;
    let mut count = 0;
    while stop_of(&admin, "team.main").await.is_none() {
        assert!(count < site.records_in(110), "the topic is not stopped");
        count += u64::from(publish(&producer, count % keys).await.is_ok());
    }
    site.work(count).await.unwrap();
    until_async("it resumes", async || publish(&producer, 0).await).await;
}

/// Nothing hurries the compaction while `share_disks` is off, so the topic fills the disk.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn compaction_frees_a_full_disk() {
    let site = Site::start(Kind::Compacted, Stop::Flood);
    site.run("cluster set share_disks=false");
    site.run("topic alter team.main --config min.compaction.lag.ms=1h");
    // The copy of a segment may take half of `storage.free_bytes_min`.
    site.run("topic alter team.main --config segment.bytes=512KiB");
    let producer = site.producer(Duration::ZERO).await;
    while publish(&producer, 0).await.is_ok() {}
    site.run("cluster set share_disks=true");
    let stored = site.run("consume team.main --format %o").lines().count();
    assert!(stored as u64 > site.records_in(80), "the minimum lag has not held: {stored}");

    site.run("topic alter team.main --config min.compaction.lag.ms=0 --yes");
    until_async("it resumes", async || publish(&producer, 0).await).await;
}

async fn follow_hint(kind: Kind, stop: Stop) {
    let site = Site::start(kind, stop);
    let keys = if kind == Kind::CompactedQueue { 3 } else { u64::MAX };
    let admin = client_of(&site.broker).admin();
    let producer = site.producer(Duration::ZERO).await;
    let mut count = 0;
    while stop_of(&admin, "team.main").await.is_none() {
        assert!(count < site.records_in(110), "the topic is not stopped");
        count += u64::from(publish(&producer, count % keys).await.is_ok());
    }

    let lower =
        |hint| Site::command_in(hint, "topic alter").replace("SIZE_OF_EACH_PARTITION", "1MiB");
    let hint = site
        .hint_with(match kind {
            Kind::Deleting | Kind::Both => "; as a last resort, delete the oldest records of",
            Kind::Compacted => "compaction keeps the last record of each key",
            Kind::Tiered => "local.retention.bytes",
            Kind::Queue => "even unfinished jobs",
            Kind::CompactedQueue => "run their workers",
        })
        .await;
    let has_jobs = matches!(kind, Kind::Queue | Kind::CompactedQueue);
    assert_eq!(hint.contains("run their workers"), has_jobs, "{hint}");
    let may_delete = matches!(kind, Kind::Deleting | Kind::Both | Kind::Queue);
    assert_eq!(hint.contains(" retention.bytes="), may_delete, "{hint}");
    match kind {
        Kind::Deleting | Kind::Both => drop(site.run(&format!("{} --yes", lower(&hint)))),
        Kind::Tiered => drop(site.run(&lower(&hint))),
        Kind::Compacted | Kind::Queue => site.give_more_space(&hint, stop),
        Kind::CompactedQueue => {
            assert!(site.run(&Site::command_in(&hint, "queue")).contains("mail"));
            site.work(count).await.unwrap();
        }
    }
    until_async("it resumes", async || publish(&producer, 0).await).await;
    if matches!(kind, Kind::Compacted | Kind::Tiered | Kind::Queue) {
        let stored = site.run("consume team.main --format %o").lines().count();
        assert!(stored as u64 >= count, "the remedy has deleted records");
    }
}
