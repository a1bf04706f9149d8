//! Collects the list of problems: the brokers' check first, so that its entries keep their places,
//! and then the client's view.
//!
//! An *overview* is the description of the cluster that this client has collected from all brokers.
//! A broker that has not answered is [silent](crate::monitor::poll).

use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::{Admin, AdminError, BrokerId, CallError, ClusterProblem, ClusterSurvey};
use thalweg_problems::{Problem, ProblemKind};
use tokio::time::timeout;

use super::list::Health;
use super::{clocks, defaults, disk_contents, headline, mirrors, racks, voters};
use crate::broker_state::{BrokerState, offline_directories};
use crate::released_wording::broker_of_problem;

/// The brokers' check takes up to 4 s, and may first wait for other checks.
const CHECK_MAX: Duration = Duration::from_secs(10);

/// The time for each of the client's own questions.
const QUESTION_MAX: Duration = Duration::from_secs(3);

/// Like [`find`], for a caller without an overview.
pub async fn ask_and_find(admin: &Admin) -> Health {
    match admin.survey().await {
        Ok(overview) => find(&overview).await,
        Err(error) => Health::from_iter([not_checked(&error.to_string())]),
    }
}

/// All problems of the cluster. Never fails: a question without an answer is an entry.
pub fn find(overview: &ClusterSurvey) -> BoxFuture<'_, Health> {
    Box::pin(async move {
        let (checked, attendance, differences, obstacles) = tokio::join!(
            timeout(CHECK_MAX, overview.problems(None)),
            ask("the voters", voters::attendance(overview)),
            ask("the defaults", async { Ok::<_, String>(defaults::differences(overview).await) }),
            ask("the balancer", obstacles(overview)),
        );
        let mut problems = Vec::new();
        let mut is_unsupported = false;
        match checked {
            Ok(Ok(checked)) => {
                problems.extend(checked.problems.into_iter().map(with_remedy_and_broker));
                let of_mirrors =
                    ask("the mirrors", mirrors::problems(overview, checked.mirrors)).await;
                problems.extend(entries(of_mirrors));
            }
            Ok(Err(AdminError::Unreachable { last: CallError::Unsupported { .. }, .. })) => {
                is_unsupported = true;
                let message = "no broker that answers runs a release that can check the cluster";
                let problem = Problem::new(ProblemKind::PartlyChecked, message);
                problems.push(problem.with_remedy("upgrade the brokers"));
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
        problems.extend(entries(differences));
        problems.extend(clocks::problems(&overview.clocks, overview.cluster.controller));
        problems.extend(entries(obstacles));
        let headline =
            headline::headline(&overview.cluster, &overview.silent, attendance.as_ref().ok());
        let brokers = &overview.cluster.brokers;
        problems.extend(attendance.map_or_else(Some, |it| voters::problem(&it, brokers)));
        let health = Health::from_iter(problems);
        let rack_survival = racks::survival(&health, brokers);
        Health { headline, rack_survival, is_unsupported, ..health }
    })
}

/// The reasons why a broker may not be stopped now, and the consequences of its stop. Other
/// problems do not count.
pub async fn before_stop(overview: &ClusterSurvey, stop: BrokerId) -> Result<Health, AdminError> {
    let checked = overview.problems(Some(stop)).await?;
    let mut problems: Vec<_> = checked.problems.into_iter().map(with_remedy_and_broker).collect();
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

/// Adds the remedy and the broker, which older brokers do not report.
fn with_remedy_and_broker(reported: ClusterProblem) -> Problem {
    let ClusterProblem { code, is_warning, broker, message, remedy, topics, .. } = reported;
    let Some(remedy) = remedy else {
        let remedy = ProblemKind::from_code(&code).map_or_default(ProblemKind::remedy);
        let named = broker_of_problem(&message);
        let problem = Problem { code, is_warning, broker, message, remedy: remedy.into(), topics };
        return named.into_iter().fold(problem, Problem::of_broker);
    };
    Problem { code, is_warning, broker, message, remedy, topics }
}

/// A problem for each broker that is not online. These replace the entries of the brokers' check,
/// because the overview tells a full disk from a disk that hangs, and a fenced broker from one that
/// is down.
fn broker_states(overview: &ClusterSurvey) -> Vec<Problem> {
    let brokers = overview.cluster.brokers.iter();
    brokers
        .filter_map(|broker| {
            BrokerState::of(broker, !overview.silent.contains(&broker.id)).problem(broker)
        })
        .collect()
}

/// Adds the path and the error to each entry about an offline directory, because the metadata has
/// neither. The entry of a single broker has both already.
fn name_offline_directories(problems: &mut [Problem], overview: &ClusterSurvey) {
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

/// The obstacles that keep the balancer from repairing the cluster. Without a controller it does
/// not run.
async fn obstacles(overview: &ClusterSurvey) -> Result<Vec<Problem>, AdminError> {
    if !overview.cluster.is_current || overview.cluster.brokers.len() <= 1 {
        return Ok(Vec::new());
    }
    let balancer = overview.admin.describe_moves().await?.balancer;
    let obstacles = balancer.into_iter().flat_map(|balancer| balancer.obstacles);
    let urgent = obstacles.filter(|obstacle| obstacle.is_urgent);
    Ok(urgent
        .map(|obstacle| Problem::new(ProblemKind::BalancerBlocked, obstacle.message))
        .collect())
}
