//! Describes brokers, topics and leaders, from the local metadata image alone. Creates missing
//! topics before that, if the client wants it and the configuration allows it.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::TopicId;

use super::clients::RefusalKind;
use super::in_pool::answer_all;
pub use super::named_topics::Missing;
use thalweg_cluster::{OFFSETS_TOPIC, Topic};
use thalweg_partition::UncertainPartitions;

use super::named_topics::{by_id, by_name, check_size, size};
use super::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started, View, topics,
};

/// The time for creating topics. Clients ask again soon.
const CREATE_MAX: Duration = Duration::from_secs(10);

/// Topics by name (`None` for all), and further topics by id.
#[derive(Debug)]
pub struct Request {
    pub names: Option<Vec<String>>,
    pub ids: Vec<TopicId>,
    /// Whether to create the topics that do not exist.
    pub creates_missing: bool,
}

impl Request {
    /// How many topics the request names. A request for all topics counts as none, because it needs
    /// no search.
    fn topic_count(&self) -> usize {
        self.names.as_ref().map_or(0, Vec::len) + self.ids.len()
    }

    /// The topics to create.
    fn missing(&self, services: &Services, context: &Context) -> Vec<String> {
        if !self.creates_missing {
            return Vec::new();
        }
        let view = Guard::new(services, context).view();
        let is_missing = |name: &&String| {
            *name != OFFSETS_TOPIC
                && view.shows(name)
                && matches!(view.topic_named(Operation::Describe, name), Ok(None))
        };
        let mut missing: Vec<String> =
            self.names.iter().flatten().filter(is_missing).cloned().collect();
        missing.sort_unstable();
        missing.dedup();
        let of_cluster = services.metadata.image().settings().auto_create_topics();
        if !of_cluster.unwrap_or(services.config.auto_create_topics) {
            let reason = "the topic does not exist, and auto_create_topics is off";
            for name in missing.drain(..) {
                // Consumers ask in the same way while they wait for a topic.
                context.meter.refused(RefusalKind::Minor, Resource::Topic(&name), None, reason);
            }
        }
        missing
    }
}

/// The metadata, and the requested topics in it.
#[derive(Debug)]
pub struct Response {
    pub view: View,
    pub listener: Arc<str>,
    pub topics: Vec<Result<Arc<Topic>, Missing>>,
    /// The leaderships of this broker for which the metadata may be outdated.
    pub uncertain: Arc<UncertainPartitions>,
}

impl Call for Request {
    type Response = Response;

    /// The handler finds topics through the view, and creates them with a request of their own,
    /// which has its rule.
    fn rule(&mut self, _: &Guard<'_>) -> Authorized<Response> {
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Response> {
        let missing = self.missing(&services, &context);
        if missing.is_empty() {
            return answer_all(services, self.topic_count(), move |services| {
                answer(services, &self, &context)
            });
        }
        Started::pending(async move {
            // In the order of the names.
            let refused = topics::create_missing(&services, missing, &context, CREATE_MAX).await;
            let mut response = answer(&services, &self, &context)?;
            for missing in response.topics.iter_mut().filter_map(|topic| topic.as_mut().err()) {
                let found = refused.binary_search_by(|(name, _)| name.cmp(&missing.name));
                if let Some((_, failure)) = found.ok().and_then(|at| refused.get(at)) {
                    missing.failure = failure.clone();
                }
            }
            Ok(response)
        })
    }
}

fn answer(services: &Services, request: &Request, context: &Context) -> Result<Response, Failure> {
    let view = Guard::new(services, context).view();
    let mut topics = by_name(&view, request.names.as_deref());
    topics.extend(request.ids.iter().map(|id| by_id(&view, *id)));
    check_size(services, topics.iter().map(|topic| size(topic, 0)))?;
    let uncertain = services.table.uncertain_leaderships().get();
    Ok(Response { view, listener: Arc::clone(&context.listener), topics, uncertain })
}
