//! Finds out whether an operation waits, or has failed, because the controller or a majority of
//! the voters does not respond.
//!
//! Another broker holds back a request for the controller until the deadline, so its response does
//! not name the cause.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::{BoxFuture, join, join_all};
use thalweg_protocol::native::{DescribeClusterRequest, DescribedVoter, VotersRequest};
use tokio::time::{sleep, timeout};

use super::Router;
use super::waiting::Wait;
use crate::attendance::{VoterAttendance, responder};
use crate::error::{AdminError, CallError};
use crate::metadata::address;

/// The time limit for each question, unless the operation had less.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// The interval at which a waiting operation asks for the controller. Most operations end earlier.
const ASK_EVERY: Duration = Duration::from_secs(1);

impl Router {
    /// Names an absent controller as the reason of a wait.
    pub(super) async fn watch_controller(&self, wait: &Wait) -> Infallible {
        loop {
            sleep(ASK_EVERY).await;
            if let Some(absent) = self.absent_controller().await {
                wait.failed(&absent);
            }
        }
    }

    /// Replaces the last error of an operation that needed the controller if that is absent.
    pub(super) async fn explain(&self, error: AdminError) -> AdminError {
        let AdminError::Unreachable { operation, attempts, waited_ms, last } = error else {
            return error;
        };
        let last = self.absent_controller().await.unwrap_or(last);
        AdminError::Unreachable { operation, attempts, waited_ms, last }
    }

    /// Asks any broker for the controller, and checks whether that and a majority of the voters
    /// respond. `None` if they do, or if no broker responds.
    async fn absent_controller(&self) -> Option<CallError> {
        let question = DescribeClusterRequest {};
        let limit = self.options.api_timeout.min(ANSWER_MAX);
        let (_, cluster) = timeout(limit, self.ask_any(&question)).await.ok()?.ok()?;
        let controller = cluster.brokers.iter().find(|it| it.id == cluster.controller)?;
        let address = address(&controller.host, controller.port);
        let answer = self.pool.call_within(&address, &question, limit);
        let (answer, lost) = join(answer, self.lost_majority(cluster.brokers.len(), limit)).await;
        let answers = answer.is_ok_and(|described| responder(&described) == Some(controller.id));
        let broker = controller.id;
        let address = address.to_string();
        lost.or((!answers).then_some(CallError::NoController { broker, address }))
    }

    /// `None` if a majority responds, or if the controller is the only voter.
    async fn lost_majority(&self, brokers: usize, limit: Duration) -> Option<CallError> {
        if brokers == 1 {
            return None;
        }
        let question = VotersRequest { choose: None, accept_single: false };
        let (_, listed) = timeout(limit, self.ask_any(&question)).await.ok()?.ok()?;
        let attendance = self.attendance(&listed.voters, limit).await;
        let is_lost = attendance.voters() > 1 && !attendance.has_majority();
        is_lost.then_some(CallError::NoMajority { attendance })
    }

    /// Sends a request to all voters in parallel, including fenced ones, which may still vote.
    pub(crate) fn attendance<'a>(
        &'a self,
        voters: &'a [DescribedVoter],
        limit: Duration,
    ) -> BoxFuture<'a, VoterAttendance> {
        Box::pin(async move {
            let question = &DescribeClusterRequest {};
            let asked = voters.iter().filter(|it| it.role != "learner").map(|voter| async move {
                // A removed broker has no address.
                let address = address(&voter.host, voter.port);
                let is_voter = |cluster| responder(&cluster) == Some(voter.broker);
                let answers = !voter.host.is_empty()
                    && self.pool.call_within(&address, question, limit).await.is_ok_and(is_voter);
                (voter.broker, answers)
            });
            let asked: Vec<_> = asked.collect();
            let mut attendance = VoterAttendance::default();
            for (broker, answers) in join_all(asked).await {
                let list = if answers { &mut attendance.answering } else { &mut attendance.silent };
                list.push(broker);
            }
            attendance
        })
    }
}
