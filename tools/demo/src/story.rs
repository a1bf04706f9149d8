//! `thalweg demo`: chooses among the demos, and runs the demo with one broker.
//!
//! The events are earthquakes, keyed by the seismic network that has reported them. A *round*
//! publishes each event once. The first round measures latency. During the second round the broker
//! is killed and restarted; then all records are read back and compared with the acknowledgements.
//! During the third round a member of a consumer group is killed.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use futures_util::future::LocalBoxFuture;
use tempfile::TempDir;
use thalweg_client::{Client, Delivered, NewTopic, Producer};
use thalweg_command::broker::ChildBroker;
use thalweg_command::console::Console;
use thalweg_command::runtime::{runtime, spawn};
use thalweg_command::signals::EndSignals;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::{self, grouped};
use tokio::time::{interval, timeout};

use super::check::complaints;
use super::events::{self, Earthquake};
use super::group::{GroupOutcome, Members};
use super::narrate::{detail, good, step, title, verdict};
use super::publish::{EventId, PublishProgress, Round, TOPIC, reached};
use super::read::{self, Live};
use super::show::{self, Latencies};
use super::summary::{DemoSummary, conclude};
use super::{cluster, explore};

/// Lets the system choose a free port.
const FREE: &str = "127.0.0.1:0";

/// The demo writes little, so it may run on a disk that is nearly full.
const FREE_BYTES_MIN: &str = "storage.free_bytes_min=1MiB";

/// The demo takes a few seconds. The deadline turns a hang into a failure.
const DEMO_MAX: Duration = Duration::from_secs(90);

/// Options of `thalweg demo`.
#[derive(Debug, Args)]
pub struct DemoArgs {
    /// With 3, runs a cluster whose leaders are killed, paused and isolated while other brokers
    /// take over
    #[arg(long, value_name = "COUNT", default_value = "1", value_parser = ["1", "3"])]
    brokers: String,

    /// Keeps three brokers running with live events, groups, a queue, a schema and a tiered topic,
    /// to explore in the console
    #[arg(long, conflicts_with = "brokers")]
    console: bool,
}

impl DemoArgs {
    /// Runs all steps; fails if an acknowledged event is lost, duplicated, changed or out of order.
    pub fn run(self, console: &mut Console) -> Result<(), Failure> {
        let folder = TempDir::with_prefix("thalweg-demo-")
            .map_err(|error| Failure::failed(format!("cannot make a temporary folder: {error}")))?;
        let runtime = runtime()?;
        let result = runtime.block_on(async {
            match self.brokers.as_str() {
                _ if self.console => explore::tell(folder.path(), console).await,
                "3" => until_interrupted(Box::pin(cluster::tell(folder.path(), console))).await,
                _ => until_interrupted(Box::pin(tell(folder.path(), console))).await,
            }
        });
        // Tasks that still run after a failure end before the folder is removed.
        runtime.shutdown_timeout(Duration::from_secs(1));
        let removed = folder.close();
        result?;
        removed.map_err(|error| {
            Failure::failed(format!("cannot remove the temporary folder: {error}"))
        })
    }
}

async fn until_interrupted(story: LocalBoxFuture<'_, Result<(), Failure>>) -> Result<(), Failure> {
    let mut signals = EndSignals::watch()?;
    tokio::select! {
        result = timeout(DEMO_MAX, story) => result.unwrap_or_else(|_| {
            Err(Failure::failed(format!("the demo did not end within {} s", DEMO_MAX.as_secs())))
        }),
        _ = signals.next() => Err(Failure::failed("interrupted")),
    }
}

/// The state that all steps share.
struct Stage<'a> {
    folder: &'a Path,
    console: &'a mut Console,
    events: Arc<[Earthquake]>,
    started: Started,
    client: Client,
    producer: Producer,
    live: Live,
}

async fn tell(folder: &Path, console: &mut Console) -> Result<(), Failure> {
    let started = Started::now();
    let events = events::all()?;
    let networks: BTreeSet<&str> = events.iter().map(|event| event.network.as_str()).collect();
    let networks = networks.len();
    title(console, &events, networks)?;

    let broker = ChildBroker::start(folder, FREE, FREE, &[FREE_BYTES_MIN]).await?;
    step(console, 1, "A broker starts", &format!("process {}, on {}", broker.pid, broker.address))?;
    detail(console, "data", &folder.join("data").display().to_string())?;
    detail(console, "metrics", &format!("http://{}/metrics", broker.http))?;

    let client =
        Client::builder().bootstrap(&broker.address).client_name("thalweg-demo").build()?;
    client.admin().create_topic(NewTopic::new(TOPIC).partitions(3)).await?;
    let producer = client.producer().build().await?;
    let live = Live::start(&client, Arc::clone(&events), started).await?;
    let mut stage = Stage { folder, console, events, started, client, producer, live };

    let log_end = |broker: &ChildBroker, failure| with_log(failure, &broker.log_end());
    let (mut acknowledged, latency) =
        stage.first_round().await.map_err(|failure| log_end(&broker, failure))?;
    let (broker, killed) = stage.second_round(broker, &mut acknowledged).await?;
    let read = stage.read_back(&acknowledged).await.map_err(|failure| log_end(&broker, failure))?;
    let group = stage.share(&broker).await.map_err(|failure| log_end(&broker, failure))?;
    stage.end(broker).await?;

    let summary = DemoSummary {
        events: stage.events.len(),
        networks,
        latency,
        acknowledged_at_kill: killed.acknowledged,
        sent_at_kill: killed.sent,
        restart_ms: u64::try_from(killed.restart.as_millis()).unwrap_or(u64::MAX),
        acknowledged: acknowledged.len(),
        read_back: read.count,
        complaints: read.complaints,
        group,
        seconds: started.elapsed().as_secs_f64(),
    };
    conclude(stage.console, &summary, started)
}

fn with_log(failure: Failure, log: &str) -> Failure {
    failure.with_postscript(format!("the broker's log ends:\n{log}"))
}

/// The moment of the kill.
struct Killed {
    sent: u64,
    acknowledged: u64,
    restart: Duration,
}

/// The events that were read back.
struct ReadBack {
    count: usize,
    complaints: Vec<String>,
}

type Acknowledged = Vec<(EventId, Delivered)>;

impl Stage<'_> {
    fn round(&self, number: usize, tally: &Arc<PublishProgress>) -> Round {
        Round {
            number,
            events: Arc::clone(&self.events),
            producer: self.producer.clone(),
            tally: Arc::clone(tally),
            started: self.started,
        }
    }

    /// Publishes all events while the live consumer reads them.
    async fn first_round(&mut self) -> Result<(Acknowledged, Option<Latencies>), Failure> {
        let begun = Started::now();
        let acknowledged = self.round(1, &Arc::default()).publish().await?;
        let seen = self.live.wait_for(acknowledged.len()).await?;
        let text = format!(
            "{} events in {}, keyed by network, each on disk before it was acknowledged",
            grouped(seen.len() as u64),
            values::time(begun.elapsed())
        );
        step(self.console, 2, "Published, and consumed live", &text)?;
        let latency = Latencies::of(&seen);
        if !self.console.is_json() {
            self.console.line("")?;
            let table = show::networks(&seen, &self.events);
            self.console.table_indented(&table, 5)?;
            self.console.line("")?;
            if let Some(latency) = &latency {
                detail(self.console, "end to end", &format!("{latency}"))?;
            }
        }
        Ok((acknowledged, latency))
    }

    /// Publishes all events again; meanwhile the broker's process is killed and restarted.
    async fn second_round(
        &mut self,
        broker: ChildBroker,
        acknowledged: &mut Acknowledged,
    ) -> Result<(ChildBroker, Killed), Failure> {
        let tally = Arc::new(PublishProgress::default());
        let publishing = spawn(self.round(2, &tally).publish());
        let total = u64::try_from(self.events.len()).unwrap_or(u64::MAX);
        reached(&tally, total / 3).await?;
        let address = broker.address.clone();
        let http = broker.http.clone();
        let pid = broker.pid;
        broker.kill()?;
        // Acknowledgements that the process sent before it was killed may still arrive.
        settled(&tally).await;
        let sent = tally.sent();
        let before = tally.acknowledged();
        step(self.console, 3, "Published again, and kill -9", &format!("process {pid}"))?;
        let text = format!(
            "{} acknowledged, {} on their way, {} still to come",
            grouped(before),
            grouped(sent - before),
            grouped(total - sent)
        );
        detail(self.console, "at the kill", &text)?;
        if before == 0 || before >= total {
            return Err(Failure::failed(format!(
                "the kill proves nothing: {before} of {total} events were acknowledged before it"
            )));
        }
        let begun = Started::now();
        let broker = ChildBroker::start(self.folder, &address, &http, &[FREE_BYTES_MIN]).await?;
        let restart = begun.elapsed();
        let text =
            format!("process {}, in {}, same folder and ports", broker.pid, values::time(restart));
        detail(self.console, "restarted", &text)?;
        let published = publishing
            .await
            .map_err(|error| Failure::failed(format!("the publishing has ended: {error}")))?;
        acknowledged.extend(published.map_err(|failure| with_log(failure, &broker.log_end()))?);
        let text = format!("{} more acknowledged, by the same producer", grouped(total - before));
        detail(self.console, "after it", &text)?;
        Ok((broker, Killed { sent, acknowledged: before, restart }))
    }

    /// Reads everything from the beginning and compares it with the acknowledged events.
    async fn read_back(&mut self, acknowledged: &Acknowledged) -> Result<ReadBack, Failure> {
        let seen = read::everything(&self.client, &self.events, self.started).await?;
        let mut found = complaints(acknowledged, &seen);
        let text = format!("{} events, from the beginning", grouped(seen.len() as u64));
        step(self.console, 4, "Everything is read back", &text)?;
        verdict(self.console, &found, acknowledged.len(), &seen)?;
        let live = self.live.wait_for(acknowledged.len()).await?;
        let live_found = complaints(acknowledged, &live);
        if live_found.is_empty() {
            good(
                self.console,
                "the live consumer has read on through the restart, and missed nothing",
            )?;
        }
        found.extend(live_found.into_iter().map(|one| format!("live: {one}")));
        Ok(ReadBack { count: seen.len(), complaints: found })
    }

    /// Three members share the topic; one is killed while the events are published once more.
    async fn share(&mut self, broker: &ChildBroker) -> Result<GroupOutcome, Failure> {
        step(
            self.console,
            5,
            "Three consumers share the topic, and one is killed",
            "processes of group demo",
        )?;
        let members = Members::start(&broker.address, &self.client.admin()).await?;
        let tally = Arc::new(PublishProgress::default());
        let round = self.round(3, &tally);
        members.read_through_a_kill(self.console, &self.client, round, &tally).await
    }

    async fn end(&mut self, broker: ChildBroker) -> Result<(), Failure> {
        if broker.stop().await? {
            return Ok(());
        }
        Err(Failure::failed("the broker did not stop clean on SIGTERM"))
    }
}

/// Waits for acknowledgements that the process sent before it was killed, until their count stops
/// rising.
async fn settled(tally: &PublishProgress) {
    let mut ticks = interval(Duration::from_millis(10));
    ticks.tick().await;
    loop {
        let before = tally.acknowledged();
        ticks.tick().await;
        if tally.acknowledged() == before {
            return;
        }
    }
}
