//! Retires this broker when an operator has removed it from the cluster: after a drain, or while it could not reach the others.

use std::sync::Arc;

use thalweg_protocol::BrokerId;

use super::parts::Parts;
use super::retirement::Retirement;
use crate::cluster::{Image, Refusal};

impl Parts {
    /// Watches the metadata, which contains this broker until it is removed. Its records stay on its disks.
    pub(super) fn retire_if_removed(&self) {
        let (broker, retire) = (self.membership.broker, self.retire());
        let mut newest = self.membership.metadata.subscribe();
        self.spawn("removal", async move {
            let mut before = Arc::clone(&newest.borrow());
            loop {
                let image = Arc::clone(&newest.borrow_and_update());
                if image.broker(broker).is_none() {
                    return retire(retirement(&before, broker));
                }
                before = image;
                if newest.changed().await.is_err() {
                    return;
                }
            }
        });
    }
}

/// Decides by the last image that this broker has seen before its removal. The drain of a broker without replicas ends at once,
/// so no such image may show it.
fn retirement(before: &Image, broker: BrokerId) -> Retirement {
    let is_empty = || before.partitions().all(|(_, it)| it.replica(broker).is_none());
    if before.is_draining(broker) || (before.broker(broker).is_some() && is_empty()) {
        Retirement::Drained
    } else {
        Retirement::Outdated(Refusal::RemovedBroker { broker }.to_string())
    }
}
