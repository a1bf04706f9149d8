//! Lists the voters, and has the controller change them as an operator wishes.

use thalweg_cluster::Image;
use thalweg_cluster::request::ChooseVoters;
use thalweg_protocol::BrokerId;
use thalweg_protocol::native::{DescribedVoter, VotersRequest, VotersResponse};

use super::describe_cluster::state;
use crate::api::audit::{AuditedChanges, AuditedEffect, Intent, listed};
use crate::api::native_fields::endpoint;
use crate::api::{Authorized, Call, Checked, Guard, Operation, Resource, Started};

impl Call for VotersRequest {
    type Response = VotersResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let operation = if self.choose.is_some() { Operation::Alter } else { Operation::Describe };
        guard.whole(operation, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let Self { choose, accept_single } = self;
            if let Some(brokers) = choose {
                let old = services.metadata.image().chosen_voters().to_vec();
                let detail =
                    format!("set the chosen voters to {} (was {})", listed(&brokers), listed(&old));
                let mut audited =
                    AuditedChanges::begin(&context, false, [Intent::on_cluster(detail)]);
                let choose = ChooseVoters { brokers, accept_single };
                audited.check(services.metadata.execute(choose, context.timeout).await)?;
                audited.conclude([AuditedEffect::stored_if(
                    services.metadata.image().chosen_voters() != old,
                )]);
            }
            let image = services.metadata.image();
            let voters = voters(&image, &context.listener);
            Ok(VotersResponse { chosen: image.chosen_voters().to_vec(), voters })
        })
    }
}

/// The voters in ascending order, including brokers that are about to become voters.
fn voters(image: &Image, listener: &str) -> Vec<DescribedVoter> {
    let voting = image.voting_brokers();
    let learners = image.voters().learners.iter().map(|learner| learner.broker);
    let mut brokers: Vec<BrokerId> = voting.iter().copied().chain(learners).collect();
    brokers.sort_unstable();
    brokers.dedup();
    let describe = |id: BrokerId| {
        // A broker that was removed from the cluster may still have its vote.
        let broker = image.broker(id);
        let role = if id == image.controller() {
            "controller"
        } else if voting.contains(&id) {
            "voter"
        } else {
            "learner"
        };
        let state = broker.map_or("removed", |broker| state(image, broker));
        let (host, port) = broker.map_or_default(|broker| endpoint(broker, listener));
        DescribedVoter { broker: id, role: role.to_owned(), host, port, state: state.to_owned() }
    };
    brokers.into_iter().map(describe).collect()
}
