//! A minimal controller for the property test: knows the leader, the ISR and the electable
//! replicas.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_protocol::{BrokerEpoch, BrokerId, LeaderEpoch};

use crate::state::following::Following;
use crate::state::isr::{IsrProposal, RemovalReason};
use crate::state::leadership::Leadership;

/// One partition in the metadata.
#[derive(Clone, Debug)]
pub(super) struct Controller {
    pub(super) leader: BrokerId,
    pub(super) epoch: LeaderEpoch,
    partition_epoch: i32,
    isr: BTreeSet<BrokerId>,
    /// Brokers that left the ISR while it was below the minimum, and so lack no committed record.
    eligible: BTreeSet<BrokerId>,
    fenced: BTreeSet<BrokerId>,
    incarnations: BTreeMap<BrokerId, BrokerEpoch>,
    insync_replicas_min: usize,
}

impl Controller {
    /// All brokers are in sync, and the first one leads.
    pub(super) fn new(brokers: &[BrokerId], insync_replicas_min: usize) -> Self {
        Self {
            leader: brokers[0],
            epoch: LeaderEpoch::new(0),
            partition_epoch: 0,
            isr: brokers.iter().copied().collect(),
            eligible: BTreeSet::new(),
            fenced: BTreeSet::new(),
            incarnations: brokers.iter().map(|broker| (*broker, BrokerEpoch::new(0))).collect(),
            insync_replicas_min,
        }
    }

    /// All brokers that could be elected, now or after other brokers have stopped.
    pub(super) fn electable(&self) -> impl Iterator<Item = BrokerId> {
        self.isr.union(&self.eligible).copied()
    }

    pub(super) fn leadership(&self) -> Leadership {
        Leadership {
            epoch: self.epoch,
            partition_epoch: self.partition_epoch,
            replicas: self.incarnations.keys().copied().collect(),
            isr: self.isr.iter().copied().collect(),
            eligible: self.eligible.iter().copied().collect(),
            unfit: Vec::new(),
            insync_replicas_min: self.insync_replicas_min,
            awaits_sync: false,
            unclean_epoch: LeaderEpoch::UNCHECKED,
            mirror: crate::MirrorState::Never,
        }
    }

    pub(super) const fn following(&self) -> Following {
        let leader = self.leader;
        let epoch = self.epoch;
        Following { leader, epoch, unclean_epoch: LeaderEpoch::UNCHECKED }
    }

    /// Fences a broker and removes it from the ISR, unless it is the last member.
    pub(super) fn fence(&mut self, broker: BrokerId) {
        self.fenced.insert(broker);
        if self.isr.contains(&broker) && self.isr.len() > 1 {
            let kept = self.isr.iter().copied().filter(|member| *member != broker).collect();
            self.change_isr(kept, &BTreeSet::new());
        }
        if self.leader == broker {
            self.leader = BrokerId::NONE;
            self.partition_epoch += 1;
        }
    }

    pub(super) fn unfence(&mut self, broker: BrokerId) {
        self.fenced.remove(&broker);
    }

    /// Handles the start of a broker, which fences it and ends its leadership.
    pub(super) fn register(&mut self, broker: BrokerId, incarnation: BrokerEpoch) {
        self.incarnations.insert(broker, incarnation);
        self.fence(broker);
    }

    /// Elects an available replica if there is no leader.
    pub(super) fn elect(&mut self, choice: usize) {
        let living = |set: &BTreeSet<BrokerId>| -> Vec<_> {
            set.difference(&self.fenced).copied().collect()
        };
        let in_sync = living(&self.isr);
        let eligible = living(&self.eligible);
        let candidates = if in_sync.is_empty() { &eligible } else { &in_sync };
        if self.leader != BrokerId::NONE || candidates.is_empty() {
            return;
        }
        let elected = candidates[choice % candidates.len()];
        if in_sync.is_empty() {
            self.eligible.append(&mut self.isr);
            self.eligible.remove(&elected);
            self.isr.insert(elected);
        }
        self.leader = elected;
        self.epoch = LeaderEpoch::new(self.epoch.get() + 1);
        self.empty_eligible();
        self.partition_epoch += 1;
    }

    /// Handles a leader's request for another ISR. Ignores it if it is based on another version of
    /// the entry.
    pub(super) fn request(&mut self, proposal: &IsrProposal) {
        if proposal.leader_epoch != self.epoch || proposal.partition_epoch != self.partition_epoch {
            return;
        }
        let mut added = proposal.members.iter().filter(|member| !self.isr.contains(&member.broker));
        let is_rejected = added.any(|member| {
            self.fenced.contains(&member.broker)
                || self.incarnations.get(&member.broker) != Some(&member.broker_epoch)
        });
        if is_rejected {
            self.partition_epoch += 1;
            return;
        }
        let members = proposal.members.iter().map(|member| member.broker).collect();
        let lacks =
            |(_, reason): &&(BrokerId, RemovalReason)| *reason == RemovalReason::MayLackRecords;
        let lacking = proposal.removed.iter().filter(lacks).map(|(broker, _)| *broker).collect();
        self.change_isr(members, &lacking);
    }

    pub(super) fn set_minimum(&mut self, insync_replicas_min: usize) {
        self.insync_replicas_min = insync_replicas_min;
        if self.leader != BrokerId::NONE {
            self.empty_eligible();
        }
    }

    fn change_isr(&mut self, members: BTreeSet<BrokerId>, lacking: &BTreeSet<BrokerId>) {
        let mut gone = std::mem::replace(&mut self.isr, members);
        self.eligible.append(&mut gone);
        self.eligible.retain(|broker| !self.isr.contains(broker) && !lacking.contains(broker));
        self.empty_eligible();
        self.partition_epoch += 1;
    }

    /// With enough members in the ISR, records can be committed that the eligible replicas lack.
    fn empty_eligible(&mut self) {
        if self.isr.len() >= self.insync_replicas_min {
            self.eligible.clear();
        }
    }
}
