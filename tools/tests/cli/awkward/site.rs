//! Builds the awkward topics in real brokers.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tempfile::TempDir;
use thalweg_client::{AlterTopic, Client, Record, TimestampMs};
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Ran, run, thalweg, until_async, until_blocking};
use tokio::runtime::Runtime;
use uuid::Uuid;

use super::model::{self, AwkwardEntry, AwkwardTopic, OffsetState, SCHEMAS};

/// The group that has committed offset 0 of each topic.
pub const GROUP: &str = "audit";

/// The header of every record, by which a search finds them all.
pub const HEADER: (&str, &str) = ("model", "yes");

/// A cluster with the topics of a model.
pub struct AwkwardCluster {
    pub topics: Vec<AwkwardTopic>,
    pub broker: Broker,
    pub runtime: Runtime,
    /// A mirror knows no transactional ids.
    pub is_mirror: bool,
    /// The broker with the repaired replica.
    second: Option<Broker>,
    folder: TempDir,
}

impl AwkwardCluster {
    pub fn build() -> Self {
        Self::build_with(&[])
    }

    /// The same topics with all records that can be uploaded only in the store. Compacted topics
    /// cannot be tiered.
    pub fn build_tiered(store: &Path) -> Self {
        let mut site = Self::build_with(&[
            format!("tiering.url=file://{}", store.display()),
            "tiering.interval_ms=100".to_owned(),
            "tiering.upload_delay_ms=100".to_owned(),
            "storage.retention_check_interval_ms=100".to_owned(),
            // The segments before an open transaction must end.
            "topic_defaults.segment.ms=1".to_owned(),
        ]);
        site.topics.retain(|topic| !topic.has(OffsetState::Compacted));
        let admin = site.client().admin();
        site.runtime.block_on(async {
            for topic in &site.topics {
                let tiered = AlterTopic::new(topic.name).set("remote.storage.enable", "true");
                admin.alter_topic(tiered.set("local.retention.ms", "1")).await.unwrap();
            }
            for topic in &site.topics {
                let end = i64::try_from(topic.entries.len()).unwrap();
                let end = topic.offsets_of(OffsetState::Open).first().copied().unwrap_or(end);
                until_async("the records leave the disk", async || {
                    let tiers = admin.describe_tiers(topic.name).await.unwrap_or_default();
                    let is_remote = tiers.first().is_some_and(|it| it.local_start.get() == end);
                    if is_remote { Ok(()) } else { Err(format!("{tiers:?}")) }
                })
                .await;
            }
        });
        site
    }

    fn build_with(settings: &[String]) -> Self {
        let mut site = Self::start(model::topics(), tempfile::tempdir().unwrap(), settings);
        site.run("cluster set balance=off").good();
        site.register_schemas();
        for topic in site.topics.clone() {
            let policy = if topic.has(OffsetState::Compacted) { "compact" } else { "delete" };
            site.run(&format!("topic create {} -p 1 -c cleanup.policy={policy}", topic.name))
                .good();
            site.run(&format!(
                "group reset {GROUP} --topic {} --to-earliest --execute",
                topic.name
            ))
            .good();
        }
        // The restart for the damage comes first, because it would disturb the open transaction.
        let (damaged, others): (Vec<_>, Vec<_>) =
            site.topics.clone().into_iter().partition(|topic| topic.has(OffsetState::Damaged));
        for topic in &damaged {
            site.publish(topic);
            assert_eq!(site.broker.stop(), 0);
            damage(&site.data("first"), topic, OffsetState::Damaged);
            site.broker = start_broker(&site.data("first"), settings, None);
        }
        for topic in &others {
            site.publish(topic);
            site.remove_records(topic);
        }
        others
            .iter()
            .filter(|topic| topic.has(OffsetState::Repaired))
            .for_each(|topic| site.repair(topic, settings));
        site
    }

    /// A new cluster from a backup of this cluster. The backup marks the damaged records as lost.
    pub fn restored(&self) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let backup = folder.path().join("backup");
        self.broker.run(&["backup", "create", backup.to_str().unwrap(), "--skip-damaged"]).good();
        let mut restore = thalweg();
        restore
            .args(["backup", "restore"])
            .arg(backup)
            .arg("--data-dir")
            .arg(folder.path().join("first"));
        run(&mut restore, b"").good();
        Self::start(self.topics.iter().cloned().map(AwkwardTopic::restored).collect(), folder, &[])
    }

    /// A new cluster with mirrors of these topics. The damaged topic stops at the damage, and the
    /// other topics go on.
    pub fn mirrored(&self) -> Self {
        let topics = self.topics.iter().filter(|topic| !topic.has(OffsetState::Damaged)).cloned();
        let mirror = Self::start(topics.collect(), tempfile::tempdir().unwrap(), &[]);
        let once = format!("migrate --once --from {}", self.broker.address);
        let ran = mirror.run(&format!("{once} --skip groups"));
        let ran = ran.failed(1, &["topic broken is not copied"]);
        assert!(ran.stdout.contains("batch at offset 1 is damaged"), "{ran:?}");
        // The offsets of groups would wait a minute for the open transaction.
        mirror.run(&format!("{once} --exclude ledger|broken")).good();
        mirror.run(&format!("group reset {GROUP} --topic ledger --to-earliest --execute")).good();
        Self { is_mirror: true, ..mirror }
    }

    /// Promotes these mirrors, which is possible only after the source has ended its transaction.
    pub fn promoted(mut self, source: &Self) -> Self {
        let names: Vec<_> = self.topics.iter().map(|topic| topic.name).collect();
        let promote =
            format!("migrate promote {} --yes --from {}", names.join(" "), source.broker.address);
        until_blocking("the promotion names the transaction", || {
            let ran =
                self.run(&format!("{promote} --wait 1s")).failed(1, &["nothing was promoted"]);
            ran.stderr.contains("open transaction from offset 7")
        });
        source.run("transaction abort import --yes").good();
        // The group also has offsets in the damaged topic, which has no mirror.
        self.run(&format!("{promote} --accept group-partly-copied")).good();
        self.topics = self.topics.into_iter().map(AwkwardTopic::restored).collect();
        self
    }

    fn start(topics: Vec<AwkwardTopic>, folder: TempDir, settings: &[String]) -> Self {
        let broker = start_broker(&folder.path().join("first"), settings, None);
        Self {
            topics,
            broker,
            runtime: Runtime::new().unwrap(),
            is_mirror: false,
            second: None,
            folder,
        }
    }

    /// A restored cluster gets the schemas only from its backup.
    fn register_schemas(&self) {
        for (id, (subject, schema)) in (1..).zip(SCHEMAS) {
            let add = ["schema", "add", subject, "-", "--format", "avro", "--output", "json"];
            assert_eq!(self.broker.run_with(&add, schema.as_bytes()).good().json()["id"], id);
        }
    }

    /// The value of the header that names the schema of values.
    fn guid_header(&self) -> Vec<u8> {
        let shown = self.run("schema show --id 1 --output json").good().json();
        let guid: Uuid = shown["guid"].as_str().unwrap().parse().unwrap();
        [&[1], &guid.as_bytes()[..]].concat()
    }

    /// Runs a line of words.
    pub fn run(&self, words: &str) -> Ran {
        self.broker.run(&words.split_whitespace().collect::<Vec<_>>())
    }

    pub fn address_of(&self, broker: i32) -> &str {
        &self.second.as_ref().filter(|_| broker == 2).unwrap_or(&self.broker).address
    }

    pub fn http(&self) -> Http {
        Http::of(&self.broker)
    }

    pub fn client(&self) -> Client {
        let _runtime = self.runtime.enter();
        Client::builder().bootstrap(&self.broker.address).build().unwrap()
    }

    fn data(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Gives each entry a batch of its own.
    fn publish(&self, topic: &AwkwardTopic) {
        let client = self.client();
        let guid = self.guid_header();
        self.runtime.block_on(async {
            let plain = client.producer().build().await.unwrap();
            for (offset, entry) in (0..).zip(&topic.entries) {
                match entry.state {
                    OffsetState::Marker => {
                        let stable_end =
                            async || client.admin().last_stable_offset(topic.name, 0).await;
                        until_async("the marker is written", async || {
                            stable_end().await.unwrap().get() > offset
                        })
                        .await;
                    }
                    OffsetState::Committed | OffsetState::Aborted | OffsetState::Open => {
                        transact(&client, topic, entry).await;
                    }
                    _ => {
                        let mut record = record(topic, entry);
                        if entry.has_guid {
                            record = record.header("__value_schema_id", &guid);
                        }
                        let receipt = plain.send(record).await.unwrap();
                        assert_eq!(receipt.await.unwrap().offset.get(), offset);
                    }
                }
            }
        });
    }

    fn remove_records(&self, topic: &AwkwardTopic) {
        if let Some(last) = topic.offsets_of(OffsetState::Deleted).last() {
            self.run(&format!("topic delete-records {} --before {} --yes", topic.name, last + 1))
                .good();
        }
        if topic.has(OffsetState::Erased) {
            let offsets = topic.offsets_of(OffsetState::Erased);
            let positions: Vec<_> = offsets.iter().map(|offset| format!("0/{offset}")).collect();
            let positions = positions.join(" ");
            self.run(&format!("erase {} {positions} --yes --accept large-share", topic.name))
                .good();
        }
        if topic.has(OffsetState::Compacted) {
            self.run(&format!("topic compact {}", topic.name)).good();
        }
    }

    /// Damages a second replica, waits for its repair, and lets it lead.
    fn repair(&mut self, topic: &AwkwardTopic, settings: &[String]) {
        let name = topic.name;
        let data = self.data("second");
        let join = format!("join={}", self.broker.address);
        let mut second = start_broker(&data, settings, Some(&join));
        let alter = format!("topic alter {name} --replication-factor 2");
        until_blocking("the second broker gets a replica", || self.run(&alter).code == 0);
        let elect = || self.run(&format!("cluster elect {name}:0 --leader 2")).code == 0;
        until_blocking("the second replica is in sync", elect);
        assert_eq!(second.stop(), 0);
        let value = damage(&data, topic, OffsetState::Repaired);
        let second = start_broker(&data, settings, Some(&join));
        until_blocking("the second replica is repaired", || {
            // A read finds the damage sooner than the scrub.
            elect()
                && self.run(&format!("consume {name}")).code == 0
                && locate(&data, &value).is_some()
        });
        until_blocking("the repaired replica leads", elect);
        self.second = Some(second);
    }
}

fn start_broker(data: &Path, settings: &[String], another: Option<&str>) -> Broker {
    let settings: Vec<_> = settings.iter().map(String::as_str).chain(another).collect();
    Broker::start_set(data, &settings, &[])
}

fn record<'a>(topic: &'a AwkwardTopic, entry: &'a AwkwardEntry) -> Record<'a> {
    let time = TimestampMs::new(model::timestamp(entry.day));
    let record = Record::to(topic.name).key(&entry.key).header(HEADER.0, HEADER.1).timestamp(time);
    match &entry.value {
        Some(value) => record.value(value),
        None => record,
    }
}

async fn transact(client: &Client, topic: &AwkwardTopic, entry: &AwkwardEntry) {
    let builder = client.producer().transaction_timeout(Duration::from_mins(15));
    let mut producer = builder.transactional("import").await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    transaction.send(record(topic, entry)).await.unwrap();
    transaction.flush().await.unwrap();
    match entry.state {
        OffsetState::Committed => transaction.commit().await.unwrap(),
        OffsetState::Aborted => transaction.abort().await.unwrap(),
        _ => {
            // Dropping them would abort the transaction.
            std::mem::forget(transaction);
            std::mem::forget(producer);
        }
    }
}

/// Changes a byte in the value of the entry with this state, and returns the value.
fn damage(data: &Path, topic: &AwkwardTopic, state: OffsetState) -> Vec<u8> {
    let value = topic.entry(topic.offsets_of(state)[0]).value.clone().unwrap();
    let (segment, position) = locate(data, &value).expect("the value is in a segment");
    File::options().write(true).open(segment).unwrap().write_all_at(b"#", position).unwrap();
    value
}

/// The segment with these bytes, and their position.
fn locate(data: &Path, bytes: &[u8]) -> Option<(PathBuf, u64)> {
    let folders = std::fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path());
    let files = folders.filter_map(|folder| std::fs::read_dir(folder).ok()).flatten().flatten();
    let mut segments =
        files.map(|file| file.path()).filter(|path| path.extension().is_some_and(|it| it == "log"));
    segments.find_map(|segment| {
        let position =
            std::fs::read(&segment).ok()?.windows(bytes.len()).position(|it| it == bytes)?;
        Some((segment, position as u64))
    })
}
