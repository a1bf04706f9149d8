//! Lists the partitions that move to other brokers. There are none: partitions get their new brokers at once, and the
//! metadata shows which of them are not in sync yet.

use std::sync::Arc;

use super::{
    Call, Checked, Context, Guard, Operation, Permit, Resource, Services, Started, Verdict, Wait,
};

#[derive(Debug)]
pub(crate) struct Request;

impl Call for Request {
    type Response = ();
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<()> {
        guard.require(Operation::Describe, Resource::Cluster)?;
        Ok(Permit::whole())
    }

    fn begin(self, _: Arc<Services>, _: Context, _: Checked<Self>) -> Started<()> {
        Started::Ready(Ok(()))
    }
}
