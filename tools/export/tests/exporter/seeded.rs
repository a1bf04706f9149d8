//! Two exporters in this process write to a simulated store that fails. A seed chooses when they
//! are killed, and when somebody resets their group. At last a namesake replaces the topic.
//!
//! The broker is real, so a seed fixes the steps, but not their timing. `N` is the number of seeds.

use std::sync::Arc;
use std::time::Duration;

use thalweg_client::admin::DeleteTopic;
use thalweg_client::{Client, CommitOffset, NewTopic, Producer, Record};
use thalweg_export::run::{ExportEvent, ExportJob, ExportOptions, ExportResources, TableExporter};
use thalweg_export::table::Tables;
use thalweg_harness::{assert_caught_by_any, number, until_async};
use thalweg_operations::Failure;
use thalweg_registry_client::Decoder;
use thalweg_safeguards::defects::Defect;
use thalweg_tiering::{SimConditions, SimFaults, SimStore, StoreErrorKind};
use thalweg_verdicts::table::export;
use tokio::runtime::Builder;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use uuid::Uuid;

use crate::lake::{Lake, read_rows, texts};

const ONCE: &str = "each record is exactly one row";
const LASTING: &str = "a confirmed commit stays";
const ONE_HISTORY: &str = "a table continues only its own history";

const STEPS: usize = 50;
const PARTITIONS: i32 = 2;
const FAULTS: SimFaults = SimFaults { refused: 2, unconfirmed: 3, late: 3, damaged: 0 };

#[test]
fn tables_survive_kills_and_a_failing_store() {
    let lake = Lake::start(1);
    for seed in 0..number("N").unwrap_or(3) {
        let outcome = in_scene(&lake, seed, async |scene| scene.play().await);
        assert_eq!(outcome, Ok(()), "seed {seed}");
    }
}

#[test]
fn planted_defects_are_found() {
    let lake = Lake::start(1);
    let defects = [
        (Defect::UnconditionalPointer, LASTING),
        (Defect::PositionsFromGroup, ONCE),
        (Defect::SkipPositionChecksum, ONE_HISTORY),
    ];
    assert_caught_by_any(&defects, 0..20, |seed, _| {
        in_scene(&lake, seed, async |scene| scene.play().await)
    });
}

#[test]
fn follower_waits_for_the_store() {
    in_scene(&Lake::start(1), 0, async |scene| {
        scene.produce(10).await;
        scene.store.set_conditions(SimConditions::Ignored);
        let refused = scene.run_once().await.unwrap_err();
        assert_eq!(refused.codes(), [export::NO_CONDITIONS.name].into());
        scene.store.set_conditions(SimConditions::Honoured);

        scene.store.set_outage(Some(StoreErrorKind::Unreachable));
        assert!(scene.run_once().await.unwrap_err().kind().is_retriable());
        let mut follower = scene.start(true);
        let event = follower.events.recv().await;
        assert!(matches!(&event, Some(ExportEvent::Note(it)) if it.contains("waits")), "{event:?}");
        scene.store.set_outage(None);
        let event = follower.events.recv().await;
        assert!(matches!(&event, Some(ExportEvent::Added(it)) if it.rows == 10), "{event:?}");
    });
}

#[test]
fn stop_completes_the_commit() {
    in_scene(&Lake::start(1), 0, async |scene| {
        scene.produce(10).await;
        scene.store.set_delay(Duration::from_millis(30));
        let follower = scene.start(true);
        let has_data = || scene.store.keys().iter().any(|key| key.ends_with(".parquet"));
        until_async("the commit has begun", async || has_data()).await;
        follower.resources.stop.cancel();
        scene.end(follower).await.unwrap();
        assert_eq!(scene.texts().await, texts(0..10));
    });
}

/// All tasks run on this thread, so that they see a planted defect.
fn in_scene<T>(lake: &Lake, seed: u64, play: impl AsyncFnOnce(&mut Scene) -> T) -> T {
    Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let client = Client::builder().bootstrap(&lake.broker.address).build().unwrap();
        let mut scene = Scene {
            producer: client.producer().build().await.unwrap(),
            client,
            topic: format!("topic-{}", Uuid::new_v4()),
            store: SimStore::new(seed),
            random: fastrand::Rng::with_seed(seed),
            produced: 0,
            confirmed: 0,
        };
        scene.create_topic().await;
        play(&mut scene).await
    })
}

struct Scene {
    client: Client,
    producer: Producer,
    /// Also the name of the group.
    topic: String,
    store: SimStore,
    random: fastrand::Rng,
    produced: u32,
    /// The rows of all commits that an exporter has reported.
    confirmed: u64,
}

struct ExporterTask {
    resources: Arc<ExportResources>,
    events: mpsc::Receiver<ExportEvent>,
    task: JoinHandle<()>,
}

impl Scene {
    async fn play(&mut self) -> Result<(), String> {
        self.store.set_delay(Duration::from_millis(1));
        self.store.set_faults(FAULTS);
        let mut exporters = vec![self.start(true), self.start(true)];
        for _ in 0..STEPS {
            let count = self.random.u32(1..8);
            self.produce(count).await;
            match self.random.u8(..10) {
                // Both begin as writers, so they race.
                0 => {
                    for exporter in std::mem::take(&mut exporters) {
                        self.kill(exporter).await?;
                    }
                }
                1 => {
                    let exporter = exporters.swap_remove(self.random.usize(..2));
                    self.kill(exporter).await?;
                }
                2 => self.reset_group().await,
                3 => _ = self.store.apply_late(),
                _ => {}
            }
            exporters.resize_with(2, || self.start(true));
            sleep(Duration::from_millis(self.random.u64(..40))).await;
        }
        for exporter in exporters {
            self.kill(exporter).await?;
        }
        assert!(self.store.counts().faults > 0 && self.confirmed > 0, "the run is vacuous");
        self.store.set_faults(SimFaults::default());
        self.check().await
    }

    async fn check(&mut self) -> Result<(), String> {
        self.run_once().await.map_err(Failure::into_text)?;
        while self.store.apply_late() {}
        let expected = texts(0..self.produced);
        let found = self.texts().await;
        if self.confirmed > found.len() as u64 {
            return Err(format!("{LASTING}: {} rows of {}", found.len(), self.confirmed));
        }
        if found != expected {
            return Err(format!("{ONCE}: {} rows of {}", found.len(), expected.len()));
        }
        self.client.admin().delete_topic(DeleteTopic::new(&self.topic).purge(true)).await.unwrap();
        self.create_topic().await;
        self.producer = self.client.producer().build().await.unwrap();
        self.produce(self.produced + 10).await;
        let codes = self.run_once().await.err().map(|failure| failure.codes());
        if codes != Some([export::OTHER_TOPIC.name].into()) || self.texts().await != expected {
            return Err(format!("{ONE_HISTORY}: {codes:?}"));
        }
        Ok(())
    }

    fn tables(&self) -> Tables {
        Tables::on(Arc::new(self.store.clone()), "s3://lake")
    }

    fn start(&self, follow: bool) -> ExporterTask {
        let options = ExportOptions {
            follow,
            interval: Duration::from_millis(10),
            group: Some(self.topic.clone()),
            ..ExportOptions::default()
        };
        let (resources, events) =
            ExportResources::new(self.client.clone(), self.tables(), Decoder::default(), options);
        let job = ExportJob { topic: self.topic.clone(), from: None, awaits_topic: false };
        let task = tokio::spawn(TableExporter::run(Arc::clone(&resources), job));
        ExporterTask { resources, events, task }
    }

    async fn run_once(&mut self) -> Result<(), Failure> {
        self.end(self.start(false)).await
    }

    async fn kill(&mut self, exporter: ExporterTask) -> Result<(), String> {
        exporter.task.abort();
        let ended = self.end(exporter).await;
        ended.map_err(|failure| format!("an exporter has stopped: {}", failure.into_text()))
    }

    /// Waits for the end of an exporter, and counts its commits.
    async fn end(&mut self, mut exporter: ExporterTask) -> Result<(), Failure> {
        let joined = exporter.task.await;
        assert!(!joined.is_err_and(|error| error.is_panic()), "an exporter has panicked");
        while let Ok(event) = exporter.events.try_recv() {
            match event {
                ExportEvent::Added(addition) => self.confirmed += addition.rows,
                ExportEvent::Note(_) => {}
                ExportEvent::Ended { result, .. } => return result,
            }
        }
        Ok(())
    }

    async fn create_topic(&self) {
        let topic = NewTopic::new(&self.topic).partitions(PARTITIONS);
        self.client.admin().create_topic(topic).await.unwrap();
        self.client.admin().describe_topic_metadata(&self.topic).await.unwrap();
    }

    /// Gives the records to the partitions in turn.
    async fn produce(&mut self, count: u32) {
        let numbers = self.produced..self.produced + count;
        self.produced = numbers.end;
        for (number, text) in numbers.clone().zip(texts(numbers)) {
            let record = Record::to(&self.topic).partition(number.cast_signed() % PARTITIONS);
            drop(self.producer.send(record.value(&text)).await.unwrap());
        }
        self.producer.flush().await.unwrap();
    }

    async fn reset_group(&self) {
        let offsets = (0..PARTITIONS).map(|index| CommitOffset::new(&self.topic, index, 0));
        self.client.admin().commit_group_offsets(&self.topic, offsets).await.unwrap();
    }

    async fn texts(&self) -> Vec<String> {
        let rows = read_rows(&self.tables(), &self.topic).await;
        let mut texts: Vec<_> = rows.into_iter().filter_map(|row| row.text).collect();
        texts.sort();
        texts
    }
}
