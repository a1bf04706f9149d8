//! One person after the other is erased while records arrive, objects are uploaded, and a fault
//! hits. After each `complete`, no file of any broker and no object has that person's mark. At the
//! end, neither has an updated backup, and every replica has all other records unchanged.
//!
//! `N` is the number of erasures, and `SEED` chooses the brokers and the moments.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use fastrand::Rng;
use tempfile::TempDir;
use thalweg_client::admin::{LeaderChoice, PartitionMove};
use thalweg_client::{Admin, NewTopic, Record};
use thalweg_harness::{Broker, Ran, number, run, say, thalweg, until_async, until_blocking};
use thalweg_shutdown::MountedImage;
use thalweg_verdicts::table::erase;
use tokio::runtime::Runtime;

use super::brokers::{BROKERS, Cluster, command, id, topic_until, voters};
use super::tiering::bucket::QUICK;
use crate::cli::backup::store::BackupTestBucket;
use crate::marks::{MarkedTopics, erase_completely, has_trace, mark, traces_below};

const LOCAL: &str = "local";
const TIERED: &str = "tiered";

/// Each topic with its number of replicas. Two replicas leave a broker to move to.
const TOPICS: [(&str, i16); 3] = [(LOCAL, 3), ("moving", 2), (TIERED, 2)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ErasureFault {
    /// A broker is down before the erasure begins.
    Down,
    Kill,
    /// One replica has a wrong byte in a batch with the mark.
    Damage,
    Move,
    PowerCut,
}

enum MarkedStore {
    Folder(TempDir),
    /// With the prefix of the cluster.
    Bucket(BackupTestBucket, String),
}

impl MarkedStore {
    fn settings(&self) -> Vec<String> {
        match self {
            Self::Folder(folder) => vec![format!("tiering.url=file://{}", folder.path().display())],
            Self::Bucket(bucket, prefix) => bucket.settings(prefix),
        }
    }

    fn traces(&self, mark: &str) -> Vec<PathBuf> {
        match self {
            Self::Folder(folder) => traces_below(folder.path(), mark),
            Self::Bucket(bucket, prefix) => {
                let objects = bucket.objects(prefix).into_iter();
                objects.filter(|(_, it)| has_trace(it, mark)).map(|(key, _)| key.into()).collect()
            }
        }
    }
}

/// The fields are dropped in this order.
struct ErasureTrial {
    cluster: Cluster,
    /// One for each broker, or none.
    images: Vec<MountedImage>,
    store: MarkedStore,
    admin: Admin,
    random: Rng,
}

impl ErasureTrial {
    fn start(runtime: &Runtime, store: MarkedStore, images: Vec<MountedImage>) -> Self {
        let store_settings = store.settings();
        let settings: Vec<_> = store_settings.iter().map(String::as_str).chain(QUICK).collect();
        let files = images.iter().map(|it| (it.mount_point().join("data"), it.beside("broker")));
        let cluster = if images.is_empty() {
            Cluster::start(&settings)
        } else {
            Cluster::start_on(files.collect(), &settings)
        };
        cluster.run(&["cluster", "set", "balance=off"]).good();
        let admin = cluster.client().admin();
        for (name, replicas) in TOPICS {
            let mut topic = NewTopic::new(name).partitions(MarkedTopics::PARTITIONS);
            topic = topic.replication_factor(replicas).config("durability", "synced");
            topic = topic.config("segment.bytes", "16384").config("max.message.bytes", "8192");
            if name == TIERED {
                topic = topic.config("remote.storage.enable", "true");
                topic = topic.config("local.retention.bytes", "1");
            }
            runtime.block_on(admin.create_topic(topic)).unwrap();
        }
        let random = Rng::with_seed(number("SEED").unwrap_or(1));
        Self { cluster, images, store, admin, random }
    }

    fn run(&self, args: &[&str]) -> Ran {
        self.cluster.run(args)
    }

    /// The files of the brokers with the mark, including their logs.
    fn disk_traces(&self, mark: &str) -> Vec<PathBuf> {
        assert!((0..BROKERS).all(|place| !self.cluster.log(place).contains(mark)), "it is logged");
        (0..BROKERS).flat_map(|place| traces_below(self.cluster.data(place), mark)).collect()
    }

    #[track_caller]
    fn assert_is_gone(&self, person: u64) {
        let traces = [self.disk_traces(&mark(person)), self.store.traces(&mark(person))].concat();
        assert!(traces.is_empty(), "person {person} is still in {traces:#?}");
    }

    async fn until_healthy(&self) {
        voters(&self.admin).await;
        for (topic, _) in TOPICS {
            topic_until(&self.admin, topic, "in sync", |described| {
                let mut partitions = described.partitions.iter();
                partitions.all(|it| it.moving.is_none() && it.isr.len() == it.replicas.len())
            })
            .await;
        }
    }

    /// Erases a person while the fault hits.
    fn erase(&mut self, runtime: &Runtime, person: u64, fault: ErasureFault) {
        let mark = mark(person);
        let field = format!("owner={mark}");
        let conditions = [["--key", &mark], ["--field", &field], ["--header", &field]];
        let condition = conditions[self.random.usize(..conditions.len())];
        let arguments = [&["--pattern", ".*"], &condition[..]].concat();
        let victim = self.random.usize(..BROKERS);
        match fault {
            ErasureFault::Down => self.erase_without(victim, &arguments),
            ErasureFault::Damage => self.damage(victim, &mark),
            _ => {}
        }
        let addresses = self.cluster.addresses();
        let ask = |args: &[&str]| run(&mut command(&addresses, None, args), b"");
        thread::scope(|scope| {
            let erasure = scope.spawn(|| erase_completely(&ask, &arguments));
            if !matches!(fault, ErasureFault::Down | ErasureFault::Damage) {
                runtime.block_on(self.until_ordered(|| erasure.is_finished()));
                assert!(!erasure.is_finished(), "vacuous: the erasure has ended before {fault:?}");
            }
            match fault {
                ErasureFault::Kill => self.restart(&[victim], false),
                ErasureFault::PowerCut => self.restart(&[victim], true),
                ErasureFault::Move => runtime.block_on(self.move_replicas()),
                ErasureFault::Down | ErasureFault::Damage => {}
            }
        });
    }

    /// Returns at a random moment soon after the first order.
    async fn until_ordered(&mut self, has_ended: impl Fn() -> bool) {
        let topics = self.admin.list_topics().await.unwrap();
        let topics: Vec<_> = topics.iter().filter(|it| !it.internal).map(|it| it.id).collect();
        until_async("an order is open", async || {
            let erasures = self.admin.erasures(&topics).await.unwrap_or_default();
            has_ended() || erasures.iter().any(|partition| partition.order.is_some())
        })
        .await;
        tokio::time::sleep(Duration::from_millis(self.random.u64(..100))).await;
    }

    fn erase_without(&mut self, victim: usize, arguments: &[&str]) {
        self.cluster.kill(victim);
        until_blocking("the report names the broker that is down", || {
            let options = ["--yes", "--accept", "large-share", "--wait", "5s", "--timeout", "10s"];
            let ran = self.run(&[&["erase"], arguments, &options].concat());
            assert_eq!(ran.code, 1, "{ran:?}");
            let named = format!("broker {} (is down", id(victim));
            let texts = [erase::OPEN_ORDER.label(), erase::SILENT_BROKER.label(), named];
            texts.iter().all(|text| ran.stdout.contains(text)).then_some(()).ok_or(ran)
        });
        self.cluster.start_one(victim);
    }

    fn damage(&mut self, victim: usize, mark: &str) {
        self.cluster.stop_one(victim);
        let topic = self.run(&["topic", "describe", LOCAL, "--output", "json"]).good().json();
        let id = topic["topic_id"].as_str().unwrap();
        let mut segments = traces_below(self.cluster.data(victim), mark);
        segments.retain(|it| {
            it.to_string_lossy().contains(id) && it.extension() == Some("log".as_ref())
        });
        segments.sort();
        let find = |path: &PathBuf| {
            let content = std::fs::read(path).unwrap();
            let position = content.windows(mark.len()).position(|it| it == mark.as_bytes())?;
            Some((path.clone(), position + mark.len()))
        };
        // The mark itself stays readable in the damaged batch.
        let (path, position) = segments.iter().find_map(find).expect("an uncompressed mark");
        File::options()
            .write(true)
            .open(path)
            .unwrap()
            .write_all_at(b"#", position as u64)
            .unwrap();
        self.cluster.start_one(victim);
    }

    fn restart(&mut self, places: &[usize], cuts_power: bool) {
        for place in places.iter().filter(|_| cuts_power) {
            self.images[*place].cut_power().unwrap();
        }
        for place in places {
            self.cluster.kill(*place);
            if cuts_power {
                self.images[*place].power_on().unwrap();
            }
        }
        self.cluster.start_together(places);
    }

    /// Moves the first replica of each partition that has only two to the third broker.
    async fn move_replicas(&self) {
        let mut moves = Vec::new();
        for (topic, _) in &TOPICS[1..] {
            for described in self.admin.describe_topic_metadata(topic).await.unwrap().partitions {
                let free = (0..BROKERS).map(id).find(|it| !described.replicas.contains(it));
                let brokers = vec![described.replicas[1], free.unwrap()];
                moves.push(PartitionMove::to(*topic, described.partition, brokers));
            }
        }
        let moved = self.admin.move_replicas(moves).await.unwrap();
        assert!(moved.iter().all(|it| it.error.is_none()), "{moved:?}");
    }

    /// Lets each partition's replica with this index lead.
    async fn lead_by(&self, index: usize) {
        for (topic, _) in TOPICS {
            for described in self.admin.describe_topic_metadata(topic).await.unwrap().partitions {
                let choice =
                    LeaderChoice::Broker(described.replicas[index % described.replicas.len()]);
                let elect =
                    async || self.admin.elect_leader(topic, described.partition, choice).await;
                until_async("the replica is elected", elect).await;
            }
        }
    }
}

/// Stops the writer, also after a panic.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Runs `work` while records without a mark arrive.
fn while_writing(runtime: &Runtime, topics: &MarkedTopics, work: impl FnOnce()) {
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            runtime.block_on(async {
                while !is_done.load(Ordering::Relaxed) {
                    topics.write(&[]).await;
                    tokio::time::sleep(Duration::from_millis(500)).await;
                }
            });
        });
        let _stop = StopOnDrop(&is_done);
        work();
    });
}

fn erase_under(faults: &[ErasureFault], store: MarkedStore, images: Vec<MountedImage>) {
    let runtime = Runtime::new().unwrap();
    let _context = runtime.enter();
    let mut trial = ErasureTrial::start(&runtime, store, images);
    let topics = MarkedTopics::new(trial.cluster.client(), &TOPICS.map(|(name, _)| name));
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    let create = ["backup", "create", backup.to_str().unwrap(), "--timeout", "2m"];
    let persons: Vec<_> = (0..number("N").unwrap_or(faults.len() as u64)).collect();
    for (&person, &fault) in persons.iter().zip(faults.iter().cycle()) {
        // The next person has older records, too, and the last person of all is never erased.
        let written = [person, person + 1];
        runtime.block_on(async {
            trial.until_healthy().await;
            topics.transact(&written, true).await;
            topics.transact(&written, false).await;
            for _ in 0..5 {
                topics.write(&written).await;
            }
        });
        until_blocking("the store has the mark", || !trial.store.traces(&mark(person)).is_empty());
        trial.run(&create).good();
        assert!(!traces_below(&backup, &mark(person)).is_empty(), "vacuous: not in the backup");
        runtime.block_on(topics.write(&written));

        while_writing(&runtime, &topics, || {
            trial.erase(&runtime, person, fault);
            trial.assert_is_gone(person);
        });
        if fault == ErasureFault::PowerCut {
            trial.restart(&[0, 1, 2], true);
            trial.assert_is_gone(person);
        }
        say(&format!("{} records are gone, despite {fault:?}", topics.records_of(person)));
    }

    for index in 0..BROKERS {
        runtime.block_on(trial.until_healthy());
        runtime.block_on(trial.lead_by(index));
        topics.check(&|args| trial.run(args), &persons);
    }
    trial.run(&[&create[..], &["--drop-earlier"]].concat()).good();
    trial.cluster.stop();
    for person in &persons {
        trial.assert_is_gone(*person);
        assert_eq!(traces_below(&backup, &mark(*person)), [] as [PathBuf; 0]);
    }
    let data = folder.path().join("restored");
    let restore = ["backup", "restore", "--without-tiering", create[2], "--data-dir"];
    run(thalweg().args(restore).arg(&data), b"").good();
    let restored = Broker::start(&data);
    topics.check(&|args| restored.run(args), &persons);
}

const FAULTS: [ErasureFault; 4] =
    [ErasureFault::Kill, ErasureFault::Damage, ErasureFault::Move, ErasureFault::Down];

#[test]
#[ignore = "slow: runs real processes"]
fn no_mark_stays_with_a_folder_as_the_store() {
    erase_under(&FAULTS, MarkedStore::Folder(tempfile::tempdir().unwrap()), Vec::new());
}

/// `make real-stores` runs this test against real servers; otherwise it uses the mock of S3.
#[test]
#[ignore = "slow: runs real processes"]
fn no_mark_stays_with_a_bucket_as_the_store() {
    let bucket = BackupTestBucket::of_script().unwrap_or_else(BackupTestBucket::mocked);
    let prefix = format!("erasure-{}", fastrand::u64(..));
    erase_under(&FAULTS, MarkedStore::Bucket(bucket, prefix), Vec::new());
}

#[test]
#[ignore = "needs root"]
fn no_mark_stays_after_power_cuts() {
    let images = (0..BROKERS).map(|_| MountedImage::create().unwrap()).collect();
    let faults = [ErasureFault::PowerCut, ErasureFault::Move, ErasureFault::PowerCut];
    erase_under(&faults, MarkedStore::Folder(tempfile::tempdir().unwrap()), images);
}

#[test]
#[ignore = "slow: runs real processes"]
fn compacted_topic_is_erased_on_every_replica() {
    let mut cluster = Cluster::start(&[]);
    let create = "topic create profiles -p 2 --replication-factor 3 -c cleanup.policy=compact";
    cluster.run(&create.split(' ').collect::<Vec<_>>()).good();
    let secret = mark(1);
    for partition in ["0", "1"] {
        let produce = ["produce", "profiles", "--key-separator", " ", "-p", partition];
        let lines = format!("anna {secret}\nben{partition} stays\nanna {secret} again\n");
        run(&mut cluster.command(&produce), lines.as_bytes()).good();
    }
    let traces = |cluster: &Cluster, place| traces_below(cluster.data(place), &secret);
    until_blocking("the third broker has the value", || !traces(&cluster, 2).is_empty());
    cluster.stop_one(2);
    let erase =
        ["erase", "profiles", "--key", "anna", "--yes", "--accept=large-share", "--wait=2s"];
    let report = cluster.run(&erase).failed(1, &["is not complete"]).stdout;
    assert!(report.contains("broker 3 is not in sync [not-compacted]"), "{report}");

    cluster.start_one(2);
    erase_completely(&|args| cluster.run(args), &erase[1..4]);
    assert!((0..BROKERS).all(|place| traces(&cluster, place).is_empty()));
    let left = cluster.run(&["consume", "profiles", "--format", "%p %k %v", "-p", "1"]).good();
    assert_eq!(left.stdout, "1 ben1 stays\n1 anna \n");
    cluster.stop();
}

#[test]
#[ignore = "slow: runs real processes"]
fn followers_catch_up_within_the_minimum_lag() {
    let runtime = Runtime::new().unwrap();
    let _entered = runtime.enter();
    let mut cluster = Cluster::start(&[]);
    let create = "topic create profiles -p 1 --replication-factor 3 -c cleanup.policy=compact \
                  -c min.compaction.lag.ms=1h -c delete.retention.ms=0";
    cluster.run(&create.split(' ').collect::<Vec<_>>()).good();
    let client = cluster.client();
    let admin = client.admin();
    let write = async |key: &str, value: Option<&str>| {
        let producer = client.producer().build().await.unwrap();
        let record = Record::to("profiles").key(key);
        let record = if let Some(value) = value { record.value(value) } else { record };
        producer.send(record).await.unwrap().await.unwrap();
    };
    let [erased, young] = [1, 2].map(mark);
    runtime.block_on(async {
        write("anna", Some(&erased)).await;
        write("anna", None).await;
        write("carl", Some("stays")).await;
    });
    until_blocking("only the leader has lost the key", || {
        runtime.block_on(admin.compact("profiles", 0)).unwrap();
        cluster.run(&["consume", "profiles", "--format", "%k"]).good().stdout == "carl\n"
    });
    let is_at_rest = async || !admin.compaction_status("profiles", 0).await.unwrap().waits;
    runtime.block_on(async {
        until_async("the last run has ended", is_at_rest).await;
        write("ben", Some(&young)).await;
        write("ben", Some("replaced")).await;
    });
    let holders = |text: &str| {
        (0..BROKERS).filter(|place| !traces_below(cluster.data(*place), text).is_empty()).count()
    };
    until_blocking("all replicas have the young value", || holders(&young) == BROKERS);
    assert!(holders(&erased) >= 2, "no follower has the older value");

    cluster.run(&["erase", "profiles", "--key", "anna"]).good();
    assert_eq!((holders(&erased), holders(&young)), (0, BROKERS));

    let uncompacted = ["topic", "alter", "profiles", "--yes", "--config", "cleanup.policy=delete"];
    cluster.run(&uncompacted).good();
    until_blocking("the followers are unknown again", || {
        let ran = cluster.run(&["erase", "profiles", "--key", "anna"]);
        ran.stdout.contains(&erase::ONCE_COMPACTED.label()).then_some(()).ok_or(ran)
    });
    cluster.stop();
}
