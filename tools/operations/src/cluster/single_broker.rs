//! Finds the broker for a question that only one broker can answer.

use thalweg_client::admin::{ClusterOverview, DescribedBroker};

use crate::{Failure, FailureKind, values};

pub(super) fn find_broker(
    overview: &ClusterOverview,
    id: i32,
) -> Result<&DescribedBroker, Failure> {
    let brokers = &overview.cluster.brokers;
    brokers.iter().find(|broker| broker.id.get() == id).ok_or_else(|| {
        let known = values::brokers(&brokers.iter().map(|broker| broker.id).collect::<Vec<_>>());
        let text = format!("there is no broker {id}; the brokers are {known}");
        Failure::new(FailureKind::NotFound, text)
    })
}
