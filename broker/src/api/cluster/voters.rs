//! Lists the voters, and has the controller change them as an operator wishes.

use std::sync::Arc;

use thalweg_protocol::BrokerId;

use super::describe_cluster::state;
use crate::api::{
    Call, Checked, Context, Guard, Operation, Permit, Resource, Services, Started, Verdict, Wait,
};
use crate::cluster::request::ChooseVoters;
use crate::cluster::{Broker, Image};

#[derive(Debug)]
pub(crate) struct Request {
    /// The wanted voters; an empty list leaves the choice to the controller, and `None` changes nothing.
    pub(crate) choose: Option<Vec<BrokerId>>,
    /// Whether a cluster of several brokers may have a single voter.
    pub(crate) accept_single: bool,
}

/// The voters as this broker knows them.
#[derive(Debug)]
pub(crate) struct Voters {
    /// The voters that an operator wants; empty if the controller chooses.
    pub(crate) chosen: Vec<BrokerId>,
    /// In ascending order, including brokers that are about to become voters.
    pub(crate) brokers: Vec<Voter>,
    pub(crate) listener: Arc<str>,
}

#[derive(Debug)]
pub(crate) struct Voter {
    pub(crate) id: BrokerId,
    pub(crate) role: &'static str,
    /// `None` if the broker was removed from the cluster and still has its vote.
    pub(crate) broker: Option<Arc<Broker>>,
    pub(crate) state: &'static str,
}

impl Call for Request {
    type Response = Voters;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Voters> {
        let operation = if self.choose.is_some() { Operation::Alter } else { Operation::Describe };
        guard.require(operation, Resource::Cluster)?;
        Ok(Permit::whole())
    }

    fn begin(self, services: Arc<Services>, context: Context, _: Checked<Self>) -> Started<Voters> {
        Started::pending(async move {
            let Self { choose, accept_single } = self;
            if let Some(brokers) = choose {
                let choose = ChooseVoters { brokers, accept_single };
                services.metadata.execute(choose, context.timeout).await?;
            }
            let image = services.metadata.image();
            let (chosen, brokers) = (image.chosen_voters().to_vec(), voters(&image));
            Ok(Voters { chosen, brokers, listener: context.listener })
        })
    }
}

fn voters(image: &Image) -> Vec<Voter> {
    let voting = image.voting_brokers();
    let learners = image.voters().learners.iter().map(|learner| learner.broker);
    let mut brokers: Vec<BrokerId> = voting.iter().copied().chain(learners).collect();
    brokers.sort_unstable();
    brokers.dedup();
    let describe = |id: BrokerId| {
        let broker = image.broker(id).cloned();
        let role = if id == image.controller() {
            "controller"
        } else if voting.contains(&id) {
            "voter"
        } else {
            "learner"
        };
        let state = broker.as_ref().map_or("removed", |broker| state(image, broker));
        Voter { id, role, broker, state }
    };
    brokers.into_iter().map(describe).collect()
}
