//! The broker's CPU time for heartbeats: many members that neither read nor commit.

use std::path::Path;
use std::time::Duration;

use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;

use super::super::figure::Figure;
use super::super::number::share;
use super::broker::GroupBroker;
use super::member;
use super::options::GroupsArgs;

const TOPIC: &str = "quiet";

/// A member sends two heartbeats a second; a shorter measurement could miss them.
const DURATION_MIN: Duration = Duration::from_secs(2);

/// Measures the broker without members, then with them.
pub(super) async fn measure(args: &GroupsArgs, folder: &Path) -> Result<Vec<Figure>, Failure> {
    let duration = args.duration.max(DURATION_MIN);
    let broker = GroupBroker::start(folder, &[]).await?;
    let groups = usize::from(args.groups);
    let each = (usize::from(args.members) / groups).max(1);
    let partitions = 2 * each;
    broker.create_topic(TOPIC, i32::try_from(partitions).unwrap_or(i32::MAX)).await?;
    let before = broker.counters().await?;
    let started = Started::now();
    tokio::time::sleep(duration).await;
    let used = broker.counters().await?.since(before);
    let idle = share(used.cpu_seconds, started.elapsed().as_secs_f64());
    let members = member::stable(&broker, TOPIC, (groups, each), partitions).await?;
    let before = broker.counters().await?;
    let started = Started::now();
    tokio::time::sleep(duration).await;
    let used = broker.counters().await?.since(before);
    let time = started.elapsed().as_secs_f64();
    let of = format!("{} members in {groups} groups", members.len());
    drop(members);
    broker.kill()?;
    let others = used.requests - used.heartbeats;
    Ok(vec![
        Figure::new(format!("heartbeats, {of}"), used.heartbeats / time, "a second"),
        Figure::new("other requests meanwhile", others / time, "a second"),
        Figure::new(
            format!("broker's CPU, {of}"),
            share(used.cpu_seconds * 1e6, used.heartbeats),
            "µs a heartbeat",
        ),
        Figure::new("broker's CPU, all of it", 100.0 * used.cpu_seconds / time, "% of a core"),
        Figure::new("control: the same broker without members", 100.0 * idle, "% of a core"),
    ])
}
