//! Brokers that leave for good: machines die, and the operator removes dead and drained brokers.

use std::time::Duration;

use thalweg_cluster::{ControllerRequest, Image};
use thalweg_protocol::BrokerId;
use thalweg_storage::fs::sim::Crash;

use crate::invariants::CheckResult;
use crate::machine::{Machine, Presence, broker_of};
use crate::messages::Node;
use crate::topic::TopicPlan;
use crate::totals::Occurrence;
use crate::world::World;

fn has_replicas(image: &Image, broker: BrokerId) -> bool {
    image.partitions().any(|(_, entry)| entry.replica(broker).is_some())
}

impl World {
    /// Destroys a machine, if the cluster can spare its disk now.
    pub(super) fn destroy(&mut self, index: usize) -> bool {
        let is_possible = self.machines[index].presence == Presence::Member
            && self.topic.as_ref().is_some_and(TopicPlan::has_spare_copies)
            // A mixed history has a second topic, whose only complete copy may be on this disk.
            && !self.theme.may_lose()
            // Its histories damage a disk at any time, and only one disk may fail.
            && !self.theme.damages_logs()
            && self.is_fully_replicated()
            && self.can_spare_vote(index);
        if is_possible {
            self.is_disturbed = true;
            self.switch_off(index);
        }
        is_possible
    }

    /// Whether the metadata can still change without this machine.
    fn can_spare_vote(&self, index: usize) -> bool {
        let quorum = self.quorum.lock().unwrap();
        let has_all_votes = !(0..self.machines.len()).any(|it| quorum.lacks_vote(it));
        if self.has_quorum { has_all_votes } else { index != self.controller }
    }

    pub fn switch_off(&mut self, index: usize) {
        self.history.log(Node::Broker(index), || "leaves for good".to_owned());
        self.lose_power(index, Crash::seeded(0), Duration::ZERO);
        self.quorum.lock().unwrap().lose_disk(index);
        let machine = &mut self.machines[index];
        machine.presence = Presence::Gone;
        machine.may_lack_replicas = true;
        machine.copy = None;
        machine.forget_damage();
    }

    /// Ends the brokers that the cluster has removed.
    pub fn retire_removed(&mut self) {
        let image = self.invariants.image().clone();
        for index in 0..self.machines.len() {
            let is_removed = image.removed_brokers().iter().any(|it| it.id == broker_of(index));
            if is_removed && self.machines[index].presence == Presence::Member {
                self.switch_off(index);
            }
        }
    }

    /// The operator's regular check for brokers to remove.
    pub fn remove_leavers(&mut self) -> CheckResult {
        for index in self.moves.as_ref().map_or_default(|it| it.leavers.clone()) {
            let image = self.invariants.image().clone();
            let broker = broker_of(index);
            let is_empty = !has_replicas(&image, broker);
            let is_due = if self.machines[index].presence == Presence::Gone {
                self.note_replacement(index);
                is_empty || self.stops_waiting(&image, broker)
            } else {
                is_empty && image.is_draining(broker) && self.can_spare_vote(index)
            };
            if !is_due || image.broker(broker).is_none() {
                continue;
            }
            if self.quorum.lock().unwrap().is_voter(index) {
                // The model of the quorum takes the vote only from a broker that has stopped.
                self.switch_off(index);
                // If that is the controller, a broker may lack the last entries until its call
                // times out.
                self.is_disturbed |= index == self.controller;
            }
            let request = ControllerRequest::RemoveBroker { broker, accept_loss: false };
            let is_removed = self.request(&request)?;
            self.totals.note(Occurrence::RemovedBroker, is_removed.into());
        }
        Ok(())
    }

    /// Whether the operator removes a dead broker that still has replicas. After the last fault the
    /// balancer must replace them, except in manual moves, which it leaves alone, and in partitions
    /// that wait for the dead broker's log.
    fn stops_waiting(&mut self, image: &Image, broker: BrokerId) -> bool {
        if self.moves.as_ref().is_some_and(|it| it.has_ended) {
            let mut its = image.partitions().filter(|(_, entry)| entry.replica(broker).is_some());
            return its.any(|(_, entry)| {
                entry.awaits_comparison()
                    || entry.moving.as_ref().is_some_and(|moving| moving.reason.is_manual())
            });
        }
        self.rng.u8(..20) == 0
    }

    /// Allows the loss of another disk once no copy of the metadata has a replica on the machine
    /// that is gone: the cluster may be recovered from any copy.
    fn note_replacement(&mut self, index: usize) {
        let is_known = |machine: &Machine| {
            let process = machine.process.as_ref();
            process.is_some_and(|it| !has_replicas(&it.core.image(), broker_of(index)))
        };
        if self.members().all(is_known) {
            self.machines[index].may_lack_replicas = false;
        }
    }
}
