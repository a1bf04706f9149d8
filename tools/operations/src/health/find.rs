//! Collects the list of problems: the brokers' check first, so that its entries keep their places,
//! and then the client's view.
//!
//! An *overview* is the description of the cluster that this client has collected from all brokers.
//! A broker that has not answered is [silent](crate::monitor::poll).

use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::admin::{ClusterOverview, ClusterProblem};
use thalweg_client::{Admin, AdminError, BrokerId};
use thalweg_problems::{Problem, ProblemKind};
use tokio::time::timeout;

use super::list::Health;
use super::{clocks, disk_contents, headline, mirrors, racks, voters};
use crate::broker_state::{BrokerState, offline_directories};

/// The brokers' check takes up to 4 s, and may first wait for other checks.
const CHECK_MAX: Duration = Duration::from_secs(10);

/// The time for each of the client's own questions.
const QUESTION_MAX: Duration = Duration::from_secs(3);

/// Like [`find`], for a caller without an overview.
pub async fn ask_and_find(admin: &Admin) -> Health {
    match admin.overview().await {
        Ok(overview) => find(&overview).await,
        Err(error) => Health::from_iter([not_checked(&error.to_string())]),
    }
}

/// All problems of the cluster. Never fails: a question without an answer is an entry.
pub fn find(overview: &ClusterOverview) -> BoxFuture<'_, Health> {
    Box::pin(async move {
        let (checked, attendance, blocked_moves) = tokio::join!(
            timeout(CHECK_MAX, overview.problems(None)),
            ask("the voters", voters::attendance(overview)),
            ask("the balancer", blocked_moves(overview)),
        );
        let mut problems = Vec::new();
        match checked {
            Ok(Ok(checked)) => {
                problems.extend(checked.problems.into_iter().map(problem_of));
                let of_mirrors =
                    ask("the mirrors", mirrors::problems(overview, checked.mirrors)).await;
                problems.extend(entries(of_mirrors));
            }
            Ok(Err(error)) => problems.push(not_checked(&error.to_string())),
            Err(_) => problems.push(not_checked(&format!("no answer within {CHECK_MAX:?}"))),
        }
        for state in broker_states(overview) {
            // A silent broker may have been fenced since the overview was taken.
            let is_down = |problem: &Problem| {
                problem.is(ProblemKind::BrokerDown) && problem.broker == state.broker
            };
            if state.is(ProblemKind::BrokerSilent) && problems.iter().any(is_down) {
                continue;
            }
            if let Some(new) = replace(&mut problems, state) {
                problems.push(new);
            }
        }
        name_offline_directories(&mut problems, overview);
        disk_contents::add_to(&mut problems, overview).await;
        problems.extend(clocks::problems(&overview.clocks, overview.cluster.controller));
        problems.extend(entries(blocked_moves));
        let headline =
            headline::headline(&overview.cluster, &overview.silent, attendance.as_ref().ok());
        let brokers = &overview.cluster.brokers;
        problems.extend(attendance.map_or_else(Some, |it| voters::problem(&it, brokers)));
        let health = Health::from_iter(problems);
        let rack_survival = racks::survival(&health, brokers);
        Health { headline, rack_survival, ..health }
    })
}

/// The reasons why a broker may not be stopped now, and the consequences of its stop. Other
/// problems do not count.
pub async fn before_stop(overview: &ClusterOverview, stop: BrokerId) -> Result<Health, AdminError> {
    let checked = overview.problems(Some(stop)).await?;
    let mut problems: Vec<_> = checked.problems.into_iter().map(problem_of).collect();
    for state in broker_states(overview) {
        replace(&mut problems, state);
    }
    Ok(Health::from_iter(problems))
}

/// Returns the answer, or the entry which says that `subject` was not checked.
async fn ask<T>(
    subject: &str,
    question: impl Future<Output = Result<T, impl ToString>>,
) -> Result<T, Problem> {
    let reason = match timeout(QUESTION_MAX, question).await {
        Ok(Ok(answer)) => return Ok(answer),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("no answer within {QUESTION_MAX:?}"),
    };
    Err(Problem::new(ProblemKind::PartlyChecked, format!("cannot check {subject}: {reason}")))
}

fn entries(answer: Result<Vec<Problem>, Problem>) -> Vec<Problem> {
    answer.unwrap_or_else(|unanswered| vec![unanswered])
}

fn not_checked(reason: &str) -> Problem {
    Problem::new(ProblemKind::NotChecked, format!("no broker has checked the cluster: {reason}"))
}

fn problem_of(reported: ClusterProblem) -> Problem {
    let ClusterProblem { code, is_warning, broker, message, remedy, topics, .. } = reported;
    Problem { code, is_warning, broker, message, remedy, topics }
}

/// A problem for each broker that is not online. These replace the entries of the brokers' check,
/// because the overview tells a full disk from a disk that hangs, and a fenced broker from one that
/// is down.
fn broker_states(overview: &ClusterOverview) -> Vec<Problem> {
    let brokers = overview.cluster.brokers.iter();
    brokers
        .filter_map(|broker| {
            BrokerState::of(broker, !overview.silent.contains(&broker.id)).problem(broker)
        })
        .collect()
}

/// Adds the path and the error to each entry about an offline directory, because the metadata has
/// neither. The entry of a single broker has both already.
fn name_offline_directories(problems: &mut [Problem], overview: &ClusterOverview) {
    let brokers = &overview.cluster.brokers;
    if brokers.len() == 1 {
        return;
    }
    for problem in problems.iter_mut().filter(|it| it.is(ProblemKind::DirectoryOffline)) {
        let broker = brokers.iter().find(|broker| Some(broker.id) == problem.broker);
        if let Some(offline) = broker.and_then(offline_directories) {
            problem.message = format!("{}: {offline}", problem.message);
        }
    }
}

/// Replaces the entry of the same kind and broker. Returns `better` if there is none.
fn replace(problems: &mut [Problem], better: Problem) -> Option<Problem> {
    let is_same =
        |problem: &&mut Problem| problem.code == better.code && problem.broker == better.broker;
    let Some(known) = problems.iter_mut().find(is_same) else { return Some(better) };
    *known = better;
    None
}

/// The blocked moves that keep the balancer from repairing the cluster. Without a controller it
/// does not run.
async fn blocked_moves(overview: &ClusterOverview) -> Result<Vec<Problem>, AdminError> {
    if !overview.cluster.is_current || overview.cluster.brokers.len() <= 1 {
        return Ok(Vec::new());
    }
    let balancer = overview.admin.describe_moves().await?.balancer;
    let blocked_moves = balancer.into_iter().flat_map(|balancer| balancer.blocked_moves);
    let urgent = blocked_moves.filter(|blocked| blocked.is_urgent);
    Ok(urgent.map(|blocked| Problem::new(ProblemKind::BalancerBlocked, blocked.message)).collect())
}
