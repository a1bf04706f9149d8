//! Describes the invalid records that clients have recently sent to this broker.

use thalweg_protocol::native::{DescribeInvalidRecordsRequest, DescribeInvalidRecordsResponse};

use crate::api::{Authorized, Call, Checked, Guard, Operation, Permit, Resource, Started};

impl Call for DescribeInvalidRecordsRequest {
    type Response = DescribeInvalidRecordsResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        if let Some(topic) = &self.topic {
            guard.require(Operation::Describe, Resource::Topic(topic))?;
        }
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let view = Guard::new(&services, &context).view();
        let entries = services.validator.reports.list(|id| {
            let name = view.topic(id).filter(|topic| !topic.is_trashed())?.name.as_str();
            self.topic.as_deref().is_none_or(|asked| asked == name).then(|| name.to_owned())
        });
        Started::Ready(Ok(DescribeInvalidRecordsResponse { entries }))
    }
}
