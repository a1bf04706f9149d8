//! Rate and latency of commits: groups of one member each, which commits one offset and waits for
//! the response.

use std::path::Path;
use std::time::Duration;

use futures_util::future::try_join_all;
use thalweg_client::{CommitOffset, Consumer, Offset};
use thalweg_command::runtime::spawn;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;

use super::super::figure::Figure;
use super::super::latency::Latencies;
use super::super::machine;
use super::super::number::{float, share};
use super::broker::GroupBroker;
use super::member;
use super::options::GroupsArgs;

const TOPIC: &str = "committed";
const PARTITIONS: i32 = 8;

const WARM_UP: Duration = Duration::from_secs(1);

/// The approximate size of a stored commit.
const RECORD_BYTES: usize = 128;

/// Measures one group, then all of them, then synced writes without a broker.
pub(super) async fn measure(args: &GroupsArgs, folder: &Path) -> Result<Vec<Figure>, Failure> {
    let broker = GroupBroker::start(folder, &[]).await?;
    broker.create_topic(TOPIC, PARTITIONS).await?;
    let mut figures = Vec::new();
    for groups in [1, usize::from(args.groups)] {
        let partitions = usize::try_from(PARTITIONS).unwrap_or(usize::MAX);
        let members = member::stable(&broker, TOPIC, (groups, 1), partitions).await?;
        let members = commit(members, WARM_UP.min(args.duration)).await?.0;
        let before = broker.counters().await?;
        let started = Started::now();
        let (members, latencies) = commit(members, args.duration).await?;
        let time = started.elapsed().as_secs_f64();
        let used = broker.counters().await?.since(before);
        let commits = float(latencies.percentiles().map_or(0, |measured| measured.samples));
        let of = format!("{groups} groups of one member");
        let of = if groups == 1 { "one group of one member".to_owned() } else { of };
        figures.push(Figure::new(format!("commits, {of}"), commits / time, "a second"));
        figures.extend(Figure::latencies(&format!("a commit, {of}"), &latencies));
        figures.push(Figure::new(format!("flushes, {of}"), used.flushes / time, "a second"));
        let each = share(used.cpu_seconds * 1e6, commits);
        figures.push(Figure::new(format!("broker's CPU, {of}"), each, "µs a commit"));
        try_join_all(members.into_iter().map(Consumer::close)).await?;
    }
    broker.kill()?;
    let echo = tokio::task::block_in_place(|| machine::synced_echo(folder, RECORD_BYTES));
    let echo = echo.map_err(|error| Failure::failed(format!("cannot measure: {error}")))?;
    figures.extend(Figure::latencies("control: bare echo, each synced", &echo));
    Ok(figures)
}

/// All members commit for `duration`.
async fn commit(
    members: Vec<Consumer>,
    duration: Duration,
) -> Result<(Vec<Consumer>, Latencies), Failure> {
    let started = Started::now();
    let committing = members.into_iter().map(|member| async move {
        let mut latencies = Latencies::new();
        for partition in (0..PARTITIONS).cycle() {
            let sent = started.elapsed();
            if sent >= duration {
                break;
            }
            member.commit_offsets([CommitOffset::new(TOPIC, partition, Offset::ZERO)]).await?;
            latencies.record(started.elapsed().saturating_sub(sent));
        }
        Ok::<_, Failure>((member, latencies))
    });
    let tasks = committing.map(spawn).collect::<Vec<_>>();
    let mut all = (Vec::new(), Latencies::new());
    for task in tasks {
        let ended = task.await;
        let (member, latencies) = ended
            .map_err(|error| Failure::failed(format!("a member ended too early: {error}")))??;
        all.0.push(member);
        all.1.add(&latencies);
    }
    Ok(all)
}
