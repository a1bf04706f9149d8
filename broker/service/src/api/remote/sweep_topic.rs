//! Has the controller sweep a topic without the usual delay, if it is purged or no longer tiered,
//! or if an erasure may have missed its store.
//!
//! The request only changes the time: the sweep itself decides which objects are needless.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{SweepTopicRequest, SweepTopicResponse};
use thalweg_safeguards::MutexExt;

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::logs::leftovers::maybe_erased_without_store;
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started,
};

impl Call for SweepTopicRequest {
    type Response = SweepTopicResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.view().require_by_last_name(Operation::Delete, self.topic)?;
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::Ready(request_sweep(&services, &context, &self).map(|()| SweepTopicResponse {}))
    }
}

fn request_sweep(
    services: &Services,
    context: &Context,
    request: &SweepTopicRequest,
) -> Result<(), Failure> {
    let image = services.metadata.image();
    let me = services.table.me();
    if image.controller() != me {
        let message = format!("broker {me} is not the controller, which sweeps the store");
        return Err(Failure::new(ErrorCode::NotController, message));
    }
    let id = request.topic;
    let topic = image.topic(id);
    let is_given_up = topic.map_or_else(|| image.was_deleted(id), |topic| !topic.is_tiered());
    let is_urgent = is_given_up || !maybe_erased_without_store(&image, id).is_empty();
    if is_urgent && image.uses_store() && services.tiering.locked().topics_to_sweep.insert(id) {
        let name = topic.map_or_else(|| image.last_name_of_deleted(id), |it| Some(&it.name));
        let resource = name.map_or(Resource::Cluster, |name| Resource::Topic(name.as_str()));
        let detail = format!("sweep the objects of the topic now (id={id})");
        let intent = Intent::new(Operation::Delete, resource, detail);
        AuditedChanges::begin(context, false, [intent]).conclude([AuditedEffect::Stored]);
    }
    Ok(())
}
