//! Lists the topics and brokers, whose settings `describe_configs` shows.

use std::sync::Arc;

use crate::api::{
    Call, Checked, Context, Guard, Operation, Permit, Resource, Services, Started, Verdict, View,
    Wait,
};

#[derive(Debug)]
pub(crate) struct Request;

impl Call for Request {
    /// Has the brokers, and the topics that the caller may describe.
    type Response = View;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<View> {
        guard.require(Operation::DescribeConfigs, Resource::Cluster)?;
        Ok(Permit::whole())
    }

    fn begin(self, services: Arc<Services>, context: Context, _: Checked<Self>) -> Started<View> {
        Started::Ready(Ok(Guard::new(&services, &context).view()))
    }
}
