//! `thalweg cluster status`: brokers, their disks, lagging replicas, the balancer, and problems.

use std::time::Duration;

use clap::Args;
use thalweg_client::admin::ClusterDescription;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::broker_state::BrokerState;
use thalweg_operations::cluster::{
    CatchUp, ClusterStatus, Inspection, MetadataVersions, balancer_summary, describe_blocked_move,
    describe_drain, inspect, leaderless_lines, stray_note,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

/// Options of `thalweg cluster status`.
#[derive(Debug, Args)]
pub(crate) struct ClusterStatusArgs {
    #[command(flatten)]
    connect: Connect,
}

impl ClusterStatusArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let inspection = inspect(&self.connect.client()?.admin()).await?;
        if console.is_json() {
            return console.json(&ClusterStatus::of(&inspection));
        }
        let overview = &inspection.overview;
        let (leaderless, strays) = tokio::join!(leaderless_lines(overview), stray_note(overview));
        table(&inspection, &leaderless, console)?;
        for line in inspection.health.texts().chain(strays).chain(notes(&inspection)) {
            console.line(&format!("\n{line}"))?;
        }
        Ok(())
    }
}

fn table(
    inspection: &Inspection,
    leaderless: &[String],
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = &inspection.overview.cluster;
    let moves = inspection.moves.as_ref();
    if let Some(line) = &inspection.health.headline {
        console.line(line)?;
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
    for line in leaderless {
        console.line(line)?;
    }
    console.line(&MetadataVersions::of(cluster).describe())?;
    if let Some(summary) = moves.filter(|_| cluster.brokers.len() > 1).and_then(balancer_summary) {
        console.line(&summary)?;
    }
    console.line("")?;
    let heads = ["#broker", "address", "state", "rack", "?release", "#leaders", "#replicas"];
    let mut brokers = Table::new(&heads);
    for broker in &cluster.brokers {
        let draining =
            if inspection.is_draining(broker.id) == Some(true) { ", draining" } else { "" };
        brokers.row([
            broker.id.to_string(),
            format!("{}:{}", broker.host, broker.port),
            format!("{}{draining}", inspection.state(broker)),
            broker.rack.clone().unwrap_or_else(|| "-".to_owned()),
            broker.version.clone(),
            values::grouped(broker.leaders),
            values::grouped(broker.replicas),
        ]);
    }
    console.table(&brokers)?;
    directories(cluster, console)?;
    replicas_behind(inspection, console)
}

/// The drains, and the blocked moves of the balancer that are not in the list of problems.
fn notes(inspection: &Inspection) -> impl Iterator<Item = String> {
    let drains = inspection.moves.iter().flat_map(|moves| &moves.drains).map(describe_drain);
    let balancer = inspection.moves.iter().flat_map(|moves| &moves.balancer);
    let harmless = balancer.flat_map(|it| &it.blocked_moves).filter(|blocked| !blocked.is_urgent);
    drains.chain(harmless.map(|blocked| format!("note: {}", describe_blocked_move(blocked))))
}

fn directories(cluster: &ClusterDescription, console: &mut Console) -> Result<(), Failure> {
    let heads = ["#broker", "folder", "state", "#free", "#of", "#replicas", "~trouble"];
    let mut directories = Table::new(&heads);
    for (id, directory) in cluster
        .brokers
        .iter()
        .flat_map(|broker| broker.directories.iter().map(move |dir| (broker.id, dir)))
    {
        let (state, reason) = if directory.hangs {
            ("hangs", "a write or a sync does not return")
        } else {
            (directory.state.as_str(), directory.reason.as_str())
        };
        directories.row([
            id.to_string(),
            directory.path.clone(),
            state.to_owned(),
            values::size(directory.free_bytes),
            values::size(directory.total_bytes),
            values::grouped(directory.replicas),
            reason.to_owned(),
        ]);
    }
    console.line("")?;
    Ok(console.table(&directories)?)
}

fn replicas_behind(inspection: &Inspection, console: &mut Console) -> Result<(), Failure> {
    let behind = &inspection.behind;
    if behind.is_empty() {
        return Ok(());
    }
    let brokers = &inspection.overview.cluster.brokers;
    let state = |id| brokers.iter().find(|it| it.id.get() == id).map(|it| inspection.state(it));
    let mut table = Table::new(&["#broker", "#replicas behind", "#records", "#needs"]);
    for lagging in behind {
        let needs = lagging.remaining_ms.map_or_else(
            || why_no_progress(state(lagging.broker).as_ref(), lagging).to_owned(),
            |ms| values::age(Duration::from_millis(ms)),
        );
        let replicas = values::grouped(lagging.replicas);
        let records = values::grouped(lagging.lag_records);
        table.row([lagging.broker.to_string(), replicas, records, needs]);
    }
    console.line("")?;
    Ok(console.table(&table)?)
}

/// The reason why the replicas of a broker in this state do not catch up.
const fn why_no_progress(state: Option<&BrokerState>, behind: &CatchUp) -> &'static str {
    match state {
        Some(BrokerState::Down(_)) => "broker is down",
        Some(BrokerState::Fenced) => "broker is fenced",
        Some(BrokerState::Sick(_)) => "broker is sick",
        Some(BrokerState::Silent) => "broker does not answer",
        _ if behind.offline_replicas > 0 => "replicas are offline",
        _ if behind.lag_records == 0 => "joining the ISR",
        _ => "no progress",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_for_no_progress() {
        let why = |state, offline_replicas, lag_records| {
            let behind = CatchUp {
                broker: 1,
                replicas: 1,
                offline_replicas,
                lag_records,
                remaining_ms: None,
            };
            why_no_progress(Some(&state), &behind)
        };
        assert_eq!(why(BrokerState::Fenced, 0, 0), "broker is fenced");
        assert_eq!(why(BrokerState::Silent, 0, 5), "broker does not answer");
        assert_eq!(why(BrokerState::Online, 1, 0), "replicas are offline");
        assert_eq!(why(BrokerState::Online, 0, 0), "joining the ISR");
        assert_eq!(why(BrokerState::Online, 0, 5), "no progress");
    }
}
