//! The time in which a broker loads its committed offsets after a kill.

use std::path::Path;

use futures_util::stream::{StreamExt, TryStreamExt, iter};
use thalweg_client::{CommitOffset, Offset};
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;

use super::super::figure::Figure;
use super::super::number::wide;
use super::broker::{GroupBroker, wait_until};
use super::member::group_name;
use super::options::GroupsArgs;

const TOPIC: &str = "offsets";

/// Each group commits an offset for each partition.
const PARTITIONS: i32 = 1_000;

const CONCURRENT_COMMITS: usize = 16;

/// Numbers of partitions of `__consumer_offsets` to measure: one, and the broker's default.
const SHARDS: [u16; 2] = [1, 50];

const AIM_SECONDS: f64 = 3.0;

pub(super) async fn measure(args: &GroupsArgs, folder: &Path) -> Result<Vec<Figure>, Failure> {
    let mut figures = Vec::new();
    for shards in SHARDS {
        let folder = folder.join(format!("shards-{shards}"));
        let created = std::fs::create_dir(&folder);
        created.map_err(|error| {
            Failure::failed(format!("cannot make {}: {error}", folder.display()))
        })?;
        figures.extend(load(args.offsets, shards, &folder).await?);
    }
    Ok(figures)
}

async fn load(offsets: u32, shards: u16, folder: &Path) -> Result<Vec<Figure>, Failure> {
    let settings = [format!("groups.offsets_partitions={shards}")];
    let settings: Vec<&str> = settings.iter().map(String::as_str).collect();
    let groups = usize::try_from(offsets)
        .unwrap_or(usize::MAX)
        .div_ceil(usize::try_from(PARTITIONS).unwrap_or(usize::MAX));
    let broker = GroupBroker::start(folder, &settings).await?;
    broker.create_topic(TOPIC, PARTITIONS).await?;
    let admin = broker.client()?.admin();
    let committing = iter(0..groups).map(|group| {
        let admin = &admin;
        let all =
            (0..PARTITIONS).map(|partition| CommitOffset::new(TOPIC, partition, Offset::ZERO));
        async move { admin.commit_group_offsets(&group_name(group), all).await }
    });
    committing.buffer_unordered(CONCURRENT_COMMITS).try_collect::<Vec<()>>().await?;
    broker.kill()?;

    let started = Started::now();
    let broker = GroupBroker::start(folder, &settings).await?;
    let serving = started.elapsed();
    wait_until("all shards are loaded", async || {
        Ok(broker.counters().await?.shard_loads >= f64::from(shards))
    })
    .await?;
    let loaded = started.elapsed();
    let counters = broker.counters().await?;
    // Check that the measured load was complete.
    let admin = broker.client()?.admin();
    let mut found = 0;
    for group in 0..groups {
        found += wide(admin.group_offsets(&group_name(group)).await?.len());
    }
    let expected = wide(groups) * u64::from(PARTITIONS.unsigned_abs());
    if found != expected {
        let text = format!("only {found} of {expected} committed offsets exist after a restart");
        return Err(Failure::failed(text));
    }
    broker.kill()?;
    let of =
        format!("{expected} offsets in {shards} {}", if shards == 1 { "shard" } else { "shards" });
    Ok(vec![
        Figure::new(format!("from the start until it serves, {of}"), serving.as_secs_f64(), "s"),
        Figure::new(format!("from the start until all is loaded, {of}"), loaded.as_secs_f64(), "s")
            .at_most(AIM_SECONDS),
        Figure::new(format!("broker's CPU until then, {of}"), counters.cpu_seconds, "s"),
        Figure::new(format!("records read, {of}"), counters.shard_load_records, "records"),
    ])
}
