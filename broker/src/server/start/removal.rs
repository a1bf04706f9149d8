//! Retires this broker when an operator has removed it from the cluster while it could not reach the others.

use super::parts::Parts;
use crate::cluster::Refusal;

impl Parts {
    /// Watches the metadata, which contains this broker until it is removed. Its records stay on its disks.
    pub(super) fn retire_if_removed(&self) {
        let (broker, retire) = (self.membership.broker, self.retire());
        let mut newest = self.membership.metadata.subscribe();
        self.spawn("removal", async move {
            if newest.wait_for(|image| image.broker(broker).is_none()).await.is_ok() {
                retire(Refusal::RemovedBroker { broker }.to_string());
            }
        });
    }
}
