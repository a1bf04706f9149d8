//! Checks the cluster for an operator: finds out what the metadata does not show yet, and has `check` decide.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all};
use thalweg_protocol::BrokerId;
use tokio::sync::Semaphore;

use super::heartbeats::Heartbeats;
use super::service::ControllerService;
use crate::check::{CheckResult, Contact, check, is_well};
use crate::metadata::entry_id::MetadataIndex;
use crate::metadata::image::{Broker, Image};
use crate::metadata::voters::VoterId;
use crate::peers::{ClusterCall, ClusterReply, Probed};

/// The time for another broker to answer, and for the controller to confirm the metadata.
const ANSWER_MAX: Duration = Duration::from_secs(2);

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
}

impl ClusterChecker {
    pub const fn new(service: Arc<ControllerService>, heartbeats: Arc<Heartbeats>) -> Self {
        Self { service, heartbeats, running: Semaphore::const_new(CHECKS_MAX) }
    }

    /// Checks that `stop` may be stopped, or without a broker, that nothing is wrong at all. Asks each broker that the check
    /// relies on, because the metadata shows a failure only seconds later.
    pub async fn check(&self, stop: Option<BrokerId>) -> CheckResult {
        let _running = self.running.acquire().await;
        let is_relied_on = |broker: &&Arc<Broker>| Some(broker.id) != stop && is_well(broker);
        let before = self.service.image();
        let asked: Vec<_> =
            before.brokers().filter(is_relied_on).map(|it| self.ask(&before, it)).collect();
        let confirmed = || tokio::time::timeout(ANSWER_MAX, self.heartbeats.current());
        let (answers, first) = join(join_all(asked), confirmed()).await;
        // The confirmation may have expired while a broker did not answer.
        let is_current = first.is_ok() && confirmed().await.is_ok();
        let image = self.service.image();
        let mut contact = Contact { is_current, ..Contact::default() };
        for broker in image.brokers().filter(is_relied_on) {
            match answers.iter().flatten().find(|it| it.incarnation == broker.incarnation) {
                None => contact.silent.push(broker.id),
                Some(answer) if !has_its_votes(&image, broker, answer) => {
                    contact.without_vote.push(broker.id);
                }
                Some(_) => {}
            }
        }
        check(&image, &contact, stop)
    }

    /// Like [`Self::check`], but only by the metadata, without waiting for anything.
    pub fn check_at_once(&self, stop: BrokerId) -> CheckResult {
        let contact = Contact { is_current: self.heartbeats.is_current(), ..Contact::default() };
        check(&self.service.image(), &contact, Some(stop))
    }

    /// The current metadata, and the last entry that each broker has applied since, unless it is fenced or does not answer.
    /// `None` if no controller confirms the metadata.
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
        if broker.id == self.service.broker() {
            return Some(Answer { incarnation, voter: self.service.quorum().voter() });
        }
        let voter = async {
            image.voters().of(broker.id)?;
            // A voter that has its log only names it. The controller asks the same after each start of a voter.
            let prepared = self.service.prepare_voter(broker.id);
            tokio::time::timeout(ANSWER_MAX, prepared).await.ok()?.ok()
        };
        let (probed, voter) = join(self.service.probe(broker), voter).await;
        probed.contains(&Probed::Incarnation(incarnation)).then_some(Answer { incarnation, voter })
    }
}

/// Whether every vote that the metadata lists for the broker is the one that it has. While a lost vote is being replaced,
/// the metadata lists both.
fn has_its_votes(image: &Image, broker: &Broker, answer: &Answer) -> bool {
    let mut listed = image.voters().all().into_iter().filter(|it| it.broker == broker.id);
    listed.all(|voter| Some(voter) == answer.voter)
}
