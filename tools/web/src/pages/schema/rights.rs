//! Whether to offer a change of the schema registry.

use thalweg_client::access::Operation;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_registry_client::split_context;

use crate::pages::viewer::Viewer;
use crate::rights::AclResource;

/// A subject `TOPIC-SUFFIX` has the rights of its topic. Those on the registry's own topic apply to
/// every subject, and to the registry's settings, for which `subject` is `None`.
pub(super) fn may(viewer: &Viewer, operation: Operation, subject: Option<&str>) -> bool {
    let topic = subject.and_then(|subject| Some(split_context(subject).1.rsplit_once('-')?.0));
    let mut topics = topic.into_iter().chain([SCHEMAS_TOPIC]);
    topics.any(|topic| viewer.may(operation, AclResource::Topic(topic)))
}

/// Whether there is some subject in which the user may register a schema.
pub(super) fn may_register(viewer: &Viewer) -> bool {
    viewer.may(Operation::Write, AclResource::AnyTopic)
}
