//! `thalweg cluster status`: brokers, their disks, lagging replicas, the balancer, and problems.

use std::time::Duration;

use clap::Args;
use serde::Serialize;
use thalweg_client::{
    Admin, AdminError, BrokerId, CallError, ClusterDescription, ClusterSurvey, DescribedBroker,
    DescribedDirectory, Moves, OfflineReplica, ReplicatedTopic, VoterAttendance,
};

use super::clocks;
use super::moves::{ShownBalancer, balancer_summary, describe_drain, obstacle_lines};
use super::progress::{CatchUp, catch_up};
use super::trouble::Trouble;
use super::upgrade::Versions;
use crate::broker_state::ShownState;
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::table::Table;
use crate::values;

/// The time between two samples from which the speed of lagging replicas is computed.
const SAMPLE: Duration = Duration::from_millis(500);

/// Options of `thalweg cluster status`.
#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    connect: Connect,
}

impl StatusArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let survey = self.connect.client()?.admin().survey().await?;
        let (mut behind, mut offline) = (Vec::new(), Vec::new());
        if survey.cluster.brokers.len() > 1 {
            (behind, offline) = look_twice(&survey.admin).await?;
        }
        let voters = attendance(&survey).await?;
        let moves = moves(&survey).await;
        if console.is_json() {
            console.json(&Shown::of(&survey, &behind, &voters, moves.as_ref()))
        } else {
            let trouble = Trouble::find(&survey, voters, offline).await;
            table(&survey.cluster, &behind, &trouble, moves.as_ref(), console)
        }
    }
}

/// The moves, if a controller can report them. The rest of the status must not depend on it.
async fn moves(survey: &ClusterSurvey) -> Option<Moves> {
    if !survey.cluster.is_current {
        return None;
    }
    survey.admin.describe_moves().await.ok()
}

/// The voters that have answered. In a cluster of one broker, or of a release without voters, the controller is the only one.
async fn attendance(survey: &ClusterSurvey) -> Result<VoterAttendance, Failure> {
    let mut voters = vec![survey.cluster.controller];
    if survey.cluster.brokers.len() > 1 {
        match survey.admin.voters().await {
            Err(AdminError::Unreachable { last: CallError::Unsupported { .. }, .. }) => {}
            listed => {
                let voting = listed?.voters.into_iter().filter(|it| it.role != "learner");
                voters = voting.map(|it| it.broker).collect();
            }
        }
    }
    // A removed broker may still have its vote.
    let is_known = |voter: &BrokerId| survey.cluster.brokers.iter().any(|it| it.id == *voter);
    let answers = |voter: &BrokerId| is_known(voter) && !survey.silent.contains(voter);
    let (answering, silent) = voters.into_iter().partition(answers);
    Ok(VoterAttendance { answering, silent })
}

/// Takes two samples and returns the brokers with lagging replicas, and the replicas that cannot catch up because they are
/// offline.
async fn look_twice(admin: &Admin) -> Result<(Vec<CatchUp>, Vec<OfflineReplica>), Failure> {
    let first = admin.describe_replicas(None, true).await?;
    if first.is_empty() {
        return Ok((Vec::new(), Vec::new()));
    }
    tokio::time::sleep(SAMPLE).await;
    let second: Vec<ReplicatedTopic> = admin.describe_replicas(None, true).await?;
    let names = second.iter().map(|topic| topic.name.clone()).collect();
    let offline = admin.offline_replicas(Some(names)).await?;
    Ok((catch_up(&first, &second, SAMPLE, &offline), offline))
}

#[derive(Serialize)]
struct Shown<'a> {
    cluster: String,
    controller: i32,
    controller_answers: bool,
    voters: usize,
    voters_answering: usize,
    majority_answers: bool,
    topics: u32,
    partitions: u32,
    partitions_leaderless: u32,
    partitions_under_replicated: u32,
    partitions_below_min_isr: u32,
    topics_with_one_replica: u32,
    metadata_version: Option<u16>,
    can_downgrade: Option<bool>,
    balance: Option<&'a str>,
    partitions_moving: Option<usize>,
    balancer: Option<ShownBalancer<'a>>,
    brokers: Vec<ShownBroker<'a>>,
    behind: &'a [CatchUp],
}

#[derive(Serialize)]
struct ShownBroker<'a> {
    broker: i32,
    /// The released name of `broker`.
    id: i32,
    epoch: i64,
    host: &'a str,
    port: u16,
    rack: Option<&'a str>,
    version: &'a str,
    state: &'a str,
    #[serde(flatten)]
    health: ShownState,
    answers: bool,
    draining: Option<bool>,
    clock_ahead_ms: Option<i64>,
    leaders: u32,
    replicas: u32,
    directories: Vec<ShownDirectory<'a>>,
}

#[derive(Serialize)]
struct ShownDirectory<'a> {
    id: String,
    path: &'a str,
    state: &'a str,
    reason: &'a str,
    total_bytes: u64,
    free_bytes: u64,
    replicas: u32,
    hangs: bool,
    troubled: bool,
}

impl<'a> Shown<'a> {
    fn of(
        survey: &'a ClusterSurvey,
        behind: &'a [CatchUp],
        voters: &VoterAttendance,
        moves: Option<&'a Moves>,
    ) -> Self {
        let ClusterSurvey { cluster, silent, .. } = survey;
        Self {
            cluster: cluster.cluster.to_string(),
            controller: cluster.controller.get(),
            controller_answers: !silent.contains(&cluster.controller),
            voters: voters.voters(),
            voters_answering: voters.answering.len(),
            majority_answers: voters.has_majority(),
            topics: cluster.topics,
            partitions: cluster.partitions,
            partitions_leaderless: cluster.partitions_leaderless,
            partitions_under_replicated: cluster.partitions_under_replicated,
            partitions_below_min_isr: cluster.partitions_below_min_isr,
            topics_with_one_replica: cluster.topics_with_one_replica,
            metadata_version: Versions::of(cluster).map(|it| it.cluster),
            can_downgrade: Versions::of(cluster).map(Versions::can_downgrade),
            balance: moves.and_then(|it| it.balance.as_deref()),
            partitions_moving: moves.map(|it| it.moves.len()),
            balancer: moves.and_then(|it| it.balancer.as_ref()).map(ShownBalancer::of),
            brokers: cluster.brokers.iter().map(|it| broker(it, survey, moves)).collect(),
            behind,
        }
    }
}

fn broker<'a>(
    it: &'a DescribedBroker,
    survey: &ClusterSurvey,
    moves: Option<&Moves>,
) -> ShownBroker<'a> {
    let answers = !survey.silent.contains(&it.id);
    let clock = survey.clocks.iter().find(|clock| clock.broker == it.id);
    let clocks = clock.zip(clocks::reference(&survey.clocks, survey.cluster.controller));
    let directory = |it: &'_ DescribedDirectory| it.id.to_string();
    ShownBroker {
        broker: it.id.get(),
        id: it.id.get(),
        epoch: it.epoch.get(),
        host: &it.host,
        port: it.port,
        rack: it.rack.as_deref(),
        version: &it.version,
        state: &it.state,
        health: ShownState::of(it, answers),
        answers,
        draining: moves.map(|moves| is_draining(moves, it.id)),
        clock_ahead_ms: clocks
            .map(|(own, reference)| own.ahead_ms.saturating_sub(reference.ahead_ms)),
        leaders: it.leaders,
        replicas: it.replicas,
        directories: it
            .directories
            .iter()
            .map(|one| ShownDirectory {
                id: directory(one),
                path: &one.path,
                state: &one.state,
                reason: &one.reason,
                total_bytes: one.total_bytes,
                free_bytes: one.free_bytes,
                replicas: one.replicas,
                hangs: one.hangs,
                troubled: it.troubled.contains(&one.id),
            })
            .collect(),
    }
}

fn is_draining(moves: &Moves, broker: BrokerId) -> bool {
    moves.drains.iter().any(|drain| drain.broker == broker)
}

fn table(
    cluster: &ClusterDescription,
    behind: &[CatchUp],
    trouble: &Trouble,
    moves: Option<&Moves>,
    console: &mut Console,
) -> Result<(), Failure> {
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
        let draining =
            if moves.is_some_and(|moves| is_draining(moves, it.id)) { ", draining" } else { "" };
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
    replicas_behind(behind, trouble, cluster, console)?;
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
