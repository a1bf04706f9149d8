//! Starts or cancels the drain of a broker. The balancer then moves its replicas.

use std::sync::Arc;

use thalweg_protocol::BrokerId;

use crate::api::{
    Call, Checked, Context, Guard, Operation, Permit, Resource, Services, Started, Verdict, Wait,
};
use crate::cluster::request::Drain;

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) broker: BrokerId,
    pub(crate) cancel: bool,
    pub(crate) validate_only: bool,
}

impl Call for Request {
    type Response = ();
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<()> {
        guard.require(Operation::Alter, Resource::Cluster)?;
        Ok(Permit::whole())
    }

    fn begin(self, services: Arc<Services>, context: Context, _: Checked<Self>) -> Started<()> {
        Started::pending(async move {
            let Self { broker, cancel, validate_only } = self;
            let drain = Drain { broker, is_draining: !cancel, validate_only };
            Ok(services.metadata.execute(drain, context.timeout).await?)
        })
    }
}
