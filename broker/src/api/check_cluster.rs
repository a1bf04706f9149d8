//! Checks that the cluster is healthy, or that a broker may be stopped.

use std::sync::Arc;

use thalweg_protocol::BrokerId;

use super::{
    Call, Checked, Context, Guard, Operation, Permit, Resource, Services, Started, Verdict, Wait,
};
use crate::cluster::CheckResult;

#[derive(Debug)]
pub(crate) struct Request {
    /// The broker to stop. Without one, the check is that nothing is wrong at all.
    pub(crate) stop: Option<BrokerId>,
}

impl Call for Request {
    type Response = CheckResult;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<CheckResult> {
        guard.require(Operation::Describe, Resource::Cluster)?;
        Ok(Permit::whole())
    }

    fn begin(self, services: Arc<Services>, _: Context, _: Checked<Self>) -> Started<CheckResult> {
        Started::pending(async move { Ok(services.checker.check(self.stop).await) })
    }
}
