//! Injects one fault after the other into a leader, measures the outage, and repairs the cluster.
//!
//! `place` and `victim` are indexes of brokers, from 0. `FaultOutcome::broker` is the broker's id,
//! from 1.

use std::time::Duration;

use serde::Serialize;
use thalweg_client::admin::DescribedVoter;
use thalweg_client::{Admin, BrokerId, DescribedTopic, PartitionIndex};
use thalweg_launcher::proxy::Peer;
use thalweg_operations::failure::Failure;
use tokio::time::{interval, sleep, timeout};

use super::flow::Flow;
use super::nodes::{BROKERS, Nodes, id};
use super::view::View;
use crate::publish::TOPIC;

/// A fault that is injected into a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub(super) enum LeaderFault {
    Killed,
    Paused,
    CutOff,
}

impl LeaderFault {
    pub(super) const ALL: [Self; 3] = [Self::Killed, Self::Paused, Self::CutOff];

    /// The description of the fault.
    pub(super) const fn text(self) -> &'static str {
        match self {
            Self::Killed => "The controller is killed, which also leads partitions",
            Self::Paused => "A leader is paused",
            Self::CutOff => "A leader is cut off from the network",
        }
    }
}

/// The effect of a fault.
#[derive(Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(super) struct FaultOutcome {
    pub(super) fault: LeaderFault,
    pub(super) broker: usize,
    pub(super) partitions: usize,
    /// The number of events that were sent but not acknowledged when the fault happened.
    pub(super) in_flight: u64,
    /// The longest time without an acknowledgement in the partitions that the broker led.
    pub(super) gap_ms: u64,
    /// Whether other brokers have taken over all its partitions.
    pub(super) served_again: bool,
}

/// Number of acknowledged events after which the leader's partitions count as served again.
const SERVED_AGAIN: usize = 100;

/// Time limit of each step; a healthy cluster needs much less.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// The time for which an isolated leader still reaches its clients but no other broker. Records
/// sent to it in this time must not be acknowledged.
const ALONE_WITH_CLIENTS: Duration = Duration::from_millis(100);

/// Injects faults into the cluster while events are published.
pub(super) struct Faults<'a> {
    pub(super) nodes: &'a mut Nodes,
    pub(super) admin: &'a Admin,
    pub(super) flow: &'a Flow,
    pub(super) view: &'a View,
}

impl Faults<'_> {
    /// Injects the fault into the busiest leader, or into the controller to kill it, and waits
    /// until other brokers serve its partitions.
    pub(super) async fn strike(&mut self, fault: LeaderFault) -> Result<FaultOutcome, Failure> {
        let controller = self.admin.describe_cluster().await?.controller;
        let topic = self.admin.describe_topic(TOPIC).await?;
        let is_kill = fault == LeaderFault::Killed;
        let candidates = (0..BROKERS).filter(|place| !is_kill || id(*place) == controller);
        let victim = candidates.max_by_key(|place| self.flow.busiest(&led(&topic, id(*place))));
        let victim = victim.unwrap_or(BROKERS - 1);
        let partitions = led(&topic, id(victim));
        if partitions.is_empty() {
            return Err(Failure::failed(format!("broker {} leads nothing", victim + 1)));
        }
        let from = self.flow.now();
        match fault {
            LeaderFault::Killed => self.nodes.kill(victim)?,
            LeaderFault::Paused => self.nodes.pause(victim)?,
            LeaderFault::CutOff => {
                self.nodes.network.isolate(victim, &[]);
                sleep(ALONE_WITH_CLIENTS).await;
                self.nodes.network.isolate(victim, &[Peer::Client]);
            }
        }
        let (sent, acknowledged) = self.flow.counts();
        let gap = self.served_again(from, &partitions).await;
        Ok(FaultOutcome {
            fault,
            broker: victim + 1,
            partitions: partitions.len(),
            in_flight: sent - acknowledged,
            gap_ms: u64::try_from(gap.unwrap_or(WAIT_MAX).as_millis()).unwrap_or(u64::MAX),
            served_again: gap.is_some(),
        })
    }

    /// Ends the fault. Returns false if a replica does not get in sync again in time.
    pub(super) async fn mend(&mut self, done: &FaultOutcome) -> Result<bool, Failure> {
        let victim = done.broker - 1;
        match done.fault {
            LeaderFault::Killed => self.nodes.start_one(victim).await?,
            LeaderFault::Paused => self.nodes.resume(victim)?,
            LeaderFault::CutOff => self.nodes.network.block(&[]),
        }
        Ok(in_sync(self.admin, self.view, self.flow).await && all_vote(self.admin).await)
    }

    /// Waits until other brokers serve these partitions. Returns how long no broker did, or `None`
    /// on a timeout.
    async fn served_again(
        &self,
        from: Duration,
        partitions: &[PartitionIndex],
    ) -> Option<Duration> {
        let mut ticks = interval(Duration::from_millis(20));
        let serving = async {
            loop {
                ticks.tick().await;
                self.view.flow(self.flow);
                let (count, gap) = self.flow.since(from, partitions);
                if count >= SERVED_AGAIN {
                    return gap;
                }
            }
        };
        timeout(WAIT_MAX, serving).await.ok()
    }
}

/// Waits until all brokers vote, so that any one of them may fail. Returns false on a timeout.
pub(crate) async fn all_vote(admin: &Admin) -> bool {
    let mut ticks = interval(Duration::from_millis(50));
    let joining = async {
        loop {
            ticks.tick().await;
            let Ok(found) = admin.voters().await else { continue };
            let votes =
                |voter: &&DescribedVoter| voter.role != "learner" && voter.state == "online";
            if found.voters.iter().filter(votes).count() == BROKERS {
                return;
            }
        }
    };
    timeout(WAIT_MAX, joining).await.is_ok()
}

/// Waits until every replica of the topic is in sync. Returns false on a timeout.
pub(super) async fn in_sync(admin: &Admin, view: &View, flow: &Flow) -> bool {
    let mut ticks = interval(Duration::from_millis(50));
    let catching_up = async {
        loop {
            ticks.tick().await;
            // The request may have gone to the broker that has just failed.
            let Ok(topic) = admin.describe_topic(TOPIC).await else { continue };
            view.cluster(&topic);
            view.flow(flow);
            if topic.partitions.iter().all(|it| it.isr.len() == BROKERS) {
                return;
            }
        }
    };
    timeout(WAIT_MAX, catching_up).await.is_ok()
}

/// The partitions that a broker leads.
fn led(topic: &DescribedTopic, broker: BrokerId) -> Vec<PartitionIndex> {
    let led = topic.partitions.iter().filter(|it| it.leader == broker);
    led.map(|it| it.partition).collect()
}
