//! `thalweg cluster status`: brokers, their disks, lagging replicas, the balancer, and problems.

use std::time::Duration;

use clap::Args;
use thalweg_client::ClusterDescription;
use thalweg_operations::cluster::{
    CatchUp, ClusterStatus, Inspection, Trouble, Versions, balancer_summary, describe_drain,
    inspect, obstacle_lines,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use crate::connect::Connect;
use crate::console::Console;
use crate::table::Table;

/// Options of `thalweg cluster status`.
#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    connect: Connect,
}

impl StatusArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let inspection = inspect(&self.connect.client()?.admin()).await?;
        if console.is_json() {
            return console.json(&ClusterStatus::of(&inspection).await);
        }
        table(&inspection, &inspection.trouble().await, console)?;
        for line in inspection.differing_defaults().await {
            console.line(&format!("\n{line}"))?;
        }
        Ok(())
    }
}

fn table(inspection: &Inspection, trouble: &Trouble, console: &mut Console) -> Result<(), Failure> {
    let (cluster, moves) = (&inspection.survey.cluster, inspection.moves.as_ref());
    if let Some(line) = trouble.headline(cluster) {
        console.line(&line)?;
    }
    console.line(&format!(
        "cluster {}   controller {}\n{} and {}, internal ones included: {} without a leader, {} under-replicated",
        cluster.cluster,
        cluster.controller,
        values::count(cluster.topics, "topic"),
        values::count(cluster.partitions, "partition"),
        values::grouped(cluster.partitions_leaderless),
        values::grouped(cluster.partitions_under_replicated),
    ))?;
    for line in trouble.leaderless() {
        console.line(&line)?;
    }
    if let Some(versions) = Versions::of(cluster) {
        console.line(&versions.describe())?;
    }
    if let Some(summary) = moves.filter(|_| cluster.brokers.len() > 1).and_then(balancer_summary) {
        console.line(&summary)?;
    }
    console.line("")?;
    let heads = ["#broker", "address", "state", "rack", "?release", "#leaders", "#replicas"];
    let mut brokers = Table::new(&heads);
    for it in &cluster.brokers {
        let draining = if inspection.is_draining(it.id) == Some(true) { ", draining" } else { "" };
        brokers.row([
            it.id.to_string(),
            format!("{}:{}", it.host, it.port),
            format!("{}{draining}", trouble.state(it)),
            it.rack.clone().unwrap_or_else(|| "-".to_owned()),
            it.version.clone(),
            values::grouped(it.leaders),
            values::grouped(it.replicas),
        ]);
    }
    console.table(&brokers)?;
    directories(cluster, console)?;
    replicas_behind(&inspection.behind, trouble, cluster, console)?;
    let drains = moves.into_iter().flat_map(|it| &it.drains).map(describe_drain);
    let obstacles = moves.into_iter().flat_map(obstacle_lines);
    for line in trouble.warnings(cluster).into_iter().chain(drains).chain(obstacles) {
        console.line(&format!("\n{line}"))?;
    }
    Ok(())
}

fn directories(cluster: &ClusterDescription, console: &mut Console) -> Result<(), Failure> {
    let heads = ["#broker", "folder", "state", "#free", "#of", "#replicas", "~trouble"];
    let mut directories = Table::new(&heads);
    for (id, it) in
        cluster.brokers.iter().flat_map(|it| it.directories.iter().map(move |dir| (it.id, dir)))
    {
        let (state, reason) = if it.hangs {
            ("hangs", "a write or a sync does not return")
        } else {
            (it.state.as_str(), it.reason.as_str())
        };
        directories.row([
            id.to_string(),
            it.path.clone(),
            state.to_owned(),
            values::size(it.free_bytes),
            values::size(it.total_bytes),
            values::grouped(it.replicas),
            reason.to_owned(),
        ]);
    }
    console.line("")?;
    Ok(console.table(&directories)?)
}

fn replicas_behind(
    behind: &[CatchUp],
    trouble: &Trouble,
    cluster: &ClusterDescription,
    console: &mut Console,
) -> Result<(), Failure> {
    if behind.is_empty() {
        return Ok(());
    }
    let mut table = Table::new(&["#broker", "#replicas behind", "#records", "#needs"]);
    for it in behind {
        let needs = it.remaining_ms.map_or_else(
            || trouble.why_no_progress(cluster, it).to_owned(),
            |ms| values::age(Duration::from_millis(ms)),
        );
        let (replicas, records) = (values::grouped(it.replicas), values::grouped(it.lag_records));
        table.row([it.broker.to_string(), replicas, records, needs]);
    }
    console.line("")?;
    Ok(console.table(&table)?)
}
