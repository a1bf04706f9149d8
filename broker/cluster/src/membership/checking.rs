//! Checks the cluster for an operator: finds out what the metadata does not show yet, and has
//! `check` decide.
//!
//! # The path of a check before a stop
//!
//! 1. `client/src/admin/overview.rs` asks all brokers for their view, and chooses one whose
//!    metadata is current. `cluster status` and `top` begin with the same overview.
//! 2. There `checking.rs` waits for the controller to confirm the image, and probes the brokers
//!    that the image shows as healthy. `/can-stop` begins here.
//! 3. `broker/cluster/src/check.rs` (pure) counts the replicas and voters that would remain.
//!    `broker/src/server/stop.rs` calls it without the probes, and only logs the result.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all, join3};
use thalweg_protocol::BrokerId;
use tokio::sync::Semaphore;

use super::heartbeats::Heartbeats;
use super::service::ControllerService;
use crate::check::{CheckResult, Contact, Shows, check, is_well};
use crate::metadata::entry_id::MetadataIndex;
use crate::metadata::image::{Broker, Image};
use crate::metadata::voters::VoterId;
use crate::own_problem::OwnProblem;
use crate::peers::{ClusterCall, ClusterReply, Probed};

/// The time for another broker to answer, and for the controller to confirm the metadata.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// The time for a sick broker to name its problems. The check fails with or without them.
const SICK_ANSWER_MAX: Duration = Duration::from_millis(500);

/// Checks that run at the same time. Each opens a connection to every broker. Further checks wait.
const CHECKS_MAX: usize = 4;

/// Checks whether the cluster is healthy, and whether it can spare a broker.
#[derive(Debug)]
pub struct ClusterChecker {
    service: Arc<ControllerService>,
    heartbeats: Arc<Heartbeats>,
    running: Semaphore,
}

/// The answer of one start of a broker.
struct Answer {
    incarnation: u64,
    /// The voter whose log it has, if it was asked for that.
    voter: Option<VoterId>,
    problems: Vec<OwnProblem>,
}

impl ClusterChecker {
    pub const fn new(service: Arc<ControllerService>, heartbeats: Arc<Heartbeats>) -> Self {
        Self { service, heartbeats, running: Semaphore::const_new(CHECKS_MAX) }
    }

    /// Sets the source of the problems that only this broker knows of. Until then, it does not
    /// answer the checks of others.
    pub fn answer_with(&self, find: impl Fn() -> Option<Vec<OwnProblem>> + Send + Sync + 'static) {
        let is_first = self.service.find_problems.set(Arc::new(find)).is_ok();
        assert!(is_first, "a broker has one source of its problems");
    }

    /// Checks that `stop` may be stopped, or without a broker, that nothing is wrong at all. Asks
    /// each broker that the check relies on, because the metadata shows a failure only seconds
    /// later.
    pub fn check<'a>(
        &'a self,
        stop: Option<BrokerId>,
        shows: Shows<'a>,
    ) -> BoxFuture<'a, CheckResult> {
        Box::pin(async move {
            let _running = self.running.acquire().await;
            let is_relied_on = |broker: &&Arc<Broker>| Some(broker.id) != stop && is_well(broker);
            let before = self.service.image();
            let asked: Vec<_> =
                before.brokers().filter(is_relied_on).map(|it| self.ask(&before, it)).collect();
            let confirmed = || tokio::time::timeout(ANSWER_MAX, self.heartbeats.current());
            // The check does not rely on such a broker, and asks it only for its problems.
            let is_wholly_troubled =
                |broker: &&Arc<Broker>| !broker.fenced && !broker.stopping && !is_well(broker);
            let sick =
                before.brokers().filter(|broker| stop.is_none() && is_wholly_troubled(broker));
            let sick: Vec<_> = sick.map(|it| self.ask_sick(it)).collect();
            let (answers, of_sick, first_confirmation) =
                join3(join_all(asked), join_all(sick), confirmed()).await;
            // The confirmation may have expired while a broker did not answer.
            let is_current = first_confirmation.is_ok() && confirmed().await.is_ok();
            let image = self.service.image();
            let mut contact = Contact { is_current, ..Contact::default() };
            contact.problems.extend(of_sick.into_iter().flatten());
            for broker in image.brokers().filter(is_relied_on) {
                let answer = answers
                    .iter()
                    .flatten()
                    .find(|answer| answer.incarnation == broker.incarnation);
                let Some(answer) = answer else {
                    contact.silent.push(broker.id);
                    continue;
                };
                if !has_its_votes(&image, broker, answer) {
                    contact.without_vote.push(broker.id);
                }
                contact.problems.insert(broker.id, answer.problems.clone());
            }
            check(&image, &contact, stop, shows)
        })
    }

    /// Like [`Self::check`], but only by the metadata, without waiting for anything.
    pub fn check_at_once(&self, stop: BrokerId) -> CheckResult {
        let contact = Contact { is_current: self.heartbeats.is_current(), ..Contact::default() };
        check(&self.service.image(), &contact, Some(stop), &|_| true)
    }

    /// The current metadata, and the last entry that each broker has applied since, unless it is
    /// fenced or does not answer. `None` if no controller confirms the metadata.
    pub async fn applied_entries(&self) -> Option<(Arc<Image>, BTreeMap<BrokerId, MetadataIndex>)> {
        let _running = self.running.acquire().await;
        tokio::time::timeout(ANSWER_MAX, self.heartbeats.current()).await.ok()?;
        let image = self.service.image();
        let asked: Vec<_> = image.live_brokers().map(|it| self.ask_applied(it.id)).collect();
        let applied = join_all(asked).await.into_iter().flatten().collect();
        Some((image, applied))
    }

    async fn ask_applied(&self, broker: BrokerId) -> Option<(BrokerId, MetadataIndex)> {
        if broker == self.service.broker() {
            return Some((broker, self.service.image().index()));
        }
        let call = ClusterCall::DescribeController;
        match self.service.calls().call_broker(broker, call, ANSWER_MAX).await {
            Ok(ClusterReply::Controller(view)) => Some((broker, view.last)),
            _ => None,
        }
    }

    /// `None` if this start of the broker does not answer.
    async fn ask(&self, image: &Image, broker: &Broker) -> Option<Answer> {
        let incarnation = broker.incarnation;
        let problems = self.ask_problems(broker, ANSWER_MAX);
        if broker.id == self.service.broker() {
            let voter = self.service.quorum().voter();
            return Some(Answer { incarnation, voter, problems: problems.await? });
        }
        let voter = async {
            image.voters().of(broker.id)?;
            // A voter that has its log only names it. The controller asks the same after each start
            // of a voter.
            let prepared = self.service.prepare_voter(broker.id);
            tokio::time::timeout(ANSWER_MAX, prepared).await.ok()?.ok()
        };
        let (probed, voter, problems) = join3(self.service.probe(broker), voter, problems).await;
        let answer = Answer { incarnation, voter, problems: problems? };
        probed.contains(&Probed::Incarnation(incarnation)).then_some(answer)
    }

    async fn ask_sick(&self, broker: &Broker) -> Option<(BrokerId, Vec<OwnProblem>)> {
        Some((broker.id, self.ask_problems(broker, SICK_ANSWER_MAX).await?))
    }

    /// `None` if the broker does not answer.
    async fn ask_problems(&self, broker: &Broker, timeout: Duration) -> Option<Vec<OwnProblem>> {
        let reply = if broker.id == self.service.broker() {
            self.service.describe_problems().await
        } else {
            let call = ClusterCall::DescribeProblems;
            self.service.calls().call_broker(broker.id, call, timeout).await.ok()?
        };
        if let ClusterReply::Problems(problems) = reply { Some(problems) } else { None }
    }
}

/// Whether every vote that the metadata lists for the broker is the one that it has. While a lost
/// vote is being replaced, the metadata lists both.
fn has_its_votes(image: &Image, broker: &Broker, answer: &Answer) -> bool {
    let mut listed = image.voters().all().into_iter().filter(|it| it.broker == broker.id);
    listed.all(|voter| Some(voter) == answer.voter)
}
