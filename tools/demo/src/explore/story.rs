//! Starts the cluster and its traffic, says what there is to see, and waits for a signal.

use std::path::Path;
use std::time::Duration;

use serde::Serialize;
use thalweg_client::Client;
use thalweg_command::broker::ChildBroker;
use thalweg_command::console::{Console, Paint};
use thalweg_command::runtime::spawn;
use thalweg_command::signals::EndSignals;
use thalweg_launcher::process::ANY_PORT;
use thalweg_operations::failure::Failure;
use tokio::time::timeout;

use super::history::{self, HISTORY_TOPIC};
use super::schema::SummarySchema;
use super::{queue, replay, services};
use crate::cluster::all_vote;
use crate::events;
use crate::narrate::detail;
use crate::publish::TOPIC;

/// The demo may run on a disk that is nearly full, and has only a few groups.
const SETTINGS: [&str; 2] = ["storage.free_bytes_min=1MiB", "groups.offsets_partitions=3"];

/// The start takes a few seconds. The deadline turns a hang into a failure.
const START_MAX: Duration = Duration::from_secs(90);

/// The running demo as JSON.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(crate) struct Running<'a> {
    console: String,
    brokers: Vec<RunningBroker<'a>>,
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
struct RunningBroker<'a> {
    broker: usize,
    address: &'a str,
    http: &'a str,
    pid: u32,
}

/// Runs the demo until a signal ends it.
pub(crate) async fn tell(folder: &Path, console: &mut Console) -> Result<(), Failure> {
    let mut signals = EndSignals::watch()?;
    let late = |_| Failure::failed(format!("the demo did not start in {} s", START_MAX.as_secs()));
    let brokers = tokio::select! {
        started = timeout(START_MAX, Box::pin(start(folder))) => started.map_err(late)??,
        _ = signals.next() => return Err(Failure::failed("interrupted")),
    };
    introduce(console, &brokers)?;
    signals.next().await;
    // The data is deleted next, so the brokers need no orderly stop: dropping them kills them.
    Ok(())
}

async fn start(folder: &Path) -> Result<[ChildBroker; 3], Failure> {
    let store = history::create_store(folder)?;
    let first = start_broker(folder, 1, None, &store).await?;
    let second = start_broker(folder, 2, Some(&first), &store).await?;
    let third = start_broker(folder, 3, Some(&first), &store).await?;
    let brokers = [first, second, third];
    let bootstrap = brokers.each_ref().map(|broker| broker.address.as_str()).join(",");
    let client = Client::builder().bootstrap(&bootstrap).client_name("seismometers").build()?;
    if !all_vote(&client.admin()).await {
        return Err(Failure::failed("the brokers do not all take part in votes"));
    }
    services::create_topics(&client.admin()).await?;
    history::create_topic(&client.admin()).await?;
    let schema = SummarySchema::register(&client, services::STRONG_TOPIC).await?;
    let events = events::all()?;
    let producer = client.producer().build().await?;
    for topic in [HISTORY_TOPIC, TOPIC] {
        replay::publish_week(&producer, topic, &events).await?;
    }
    services::start(&bootstrap, &producer, schema).await?;
    queue::start(&bootstrap).await?;
    spawn(replay::replay(producer, events));
    services::report_once(&client).await?;
    Ok(brokers)
}

async fn start_broker(
    folder: &Path,
    id: usize,
    seed: Option<&ChildBroker>,
    store: &[String],
) -> Result<ChildBroker, Failure> {
    let folder = folder.join(format!("broker-{id}"));
    std::fs::create_dir(&folder)
        .map_err(|error| Failure::failed(format!("cannot make {}: {error}", folder.display())))?;
    let join = seed.map(|seed| format!("join={}", seed.address));
    let further = store.iter().chain(&join).map(String::as_str);
    let settings: Vec<&str> = SETTINGS.into_iter().chain(further).collect();
    ChildBroker::start(&folder, ANY_PORT, ANY_PORT, &settings).await
}

fn introduce(console: &mut Console, brokers: &[ChildBroker; 3]) -> Result<(), Failure> {
    let [first, _, last] = brokers;
    let url = format!("http://{}/", first.http);
    if console.is_json() {
        let brokers = (1..).zip(brokers).map(|(broker, ChildBroker { address, http, pid, .. })| {
            RunningBroker { broker, address, http, pid: *pid }
        });
        console.json(&Running { console: url, brokers: brokers.collect() })?;
        return Ok(console.flush()?);
    }
    let about = ": three brokers, and a week of real earthquakes every minute\n";
    console.painted_line("\n", Paint::Bold, "Thalweg demo", about)?;
    console.painted_line("  Open ", Paint::Bold, &url, "\n")?;
    detail(console, "lag", "see why the group `archive` falls behind")?;
    detail(
        console,
        "search",
        "find the key uw61345682 in `earthquakes`, and which groups have passed it",
    )?;
    detail(console, "reset", "let the group `weekly-report` read its records again")?;
    detail(console, "queue", "see why jobs of `notifications` have become dead letters")?;
    detail(console, "schema", "read the Avro records of `strong-earthquakes` as JSON")?;
    detail(console, "tiering", "see `earthquake-history` move from the disks to a store")?;
    detail(console, "failure", &format!("`kill -9 {process}` ends broker 3", process = last.pid))?;
    detail(console, "commands", &format!("export THALWEG_BROKER={}", first.address))?;
    console.line("\n  Ctrl-C ends the demo and deletes its data.")?;
    Ok(console.flush()?)
}
