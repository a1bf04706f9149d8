//! Applies the rights on topics to subjects.

use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_registry::{Caller, Need};

use crate::api::{Resource, View};

/// The topic whose ACLs decide. A right on `_schemas` stands in for that on the subject's topic,
/// unless an ACL denies that.
pub(super) fn deciding_topic<'a>(view: &View, need: Need<'a>) -> &'a str {
    let Need { operation, topic: Some(topic) } = need else { return SCHEMAS_TOPIC };
    let own = Resource::Topic(topic);
    let stands_in = !view.is_granted(operation, own)
        && view.is_granted(operation, Resource::Topic(SCHEMAS_TOPIC))
        && !view.denies(operation, own);
    if stands_in { SCHEMAS_TOPIC } else { topic }
}

impl Caller for View {
    fn name(&self) -> &str {
        self.user_name()
    }

    fn allows(&self, need: Need<'_>) -> bool {
        Self::allows(self, need.operation, Resource::Topic(deciding_topic(self, need)))
    }

    fn require(&self, need: Need<'_>, description: &str) -> Result<(), String> {
        let topic = deciding_topic(self, need);
        self.require_concealed(need.operation, topic, description).map_err(|it| it.message)
    }
}
