//! Injects faults into a broker under load, and repairs them.

use fastrand::Rng;
use thalweg_client::Admin;

use super::brokers::{Cluster, in_sync, place, voters};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Killed,
    /// Suspended for longer than its session timeout.
    Paused,
    CutOff,
}

impl Fault {
    pub const ALL: [Self; 3] = [Self::Killed, Self::Paused, Self::CutOff];
}

impl Cluster {
    /// Injects the fault into a broker.
    pub fn strike(&mut self, fault: Fault, place: usize) {
        match fault {
            Fault::Killed => self.kill(place),
            Fault::Paused => self.pause(place),
            Fault::CutOff => self.isolate(place),
        }
    }

    /// Injects the fault into a broker that has stored a batch, but whose acknowledgement has not
    /// reached the producer yet.
    pub async fn strike_in_flight(&mut self, fault: Fault, place: usize) {
        self.hold_acknowledgements(&[place]).await;
        self.strike(fault, place);
    }

    pub fn mend(&mut self, fault: Fault, place: usize) {
        self.release_acknowledgements();
        match fault {
            Fault::Killed => self.start_one(place),
            Fault::Paused => self.resume(place),
            Fault::CutOff => self.block(&[]),
        }
    }
}

/// Waits until all replicas are in sync and all brokers vote, then chooses a broker that leads
/// partitions of these topics.
pub async fn leader(admin: &Admin, topics: &[&str], random: &mut Rng) -> usize {
    let mut leaders = Vec::new();
    for topic in topics {
        leaders.extend(in_sync(admin, topic).await.partitions.iter().map(|it| place(it.leader)));
    }
    voters(admin).await;
    leaders[random.usize(..leaders.len())]
}
