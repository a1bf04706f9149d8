//! Lists the topics and brokers, whose settings `DescribeConfigs` shows. No other resource has settings of its own.

use thalweg_protocol::ErrorCode::UnsupportedVersion;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::list_config_resources::{
    ConfigResource, ListConfigResourcesRequest, ListConfigResourcesResponse,
};

use super::cluster::brokers;
use super::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// All types on the wire. The others are loggers of brokers, subscriptions to metrics of clients, and groups.
const TYPES: [i8; 5] = [TOPIC, BROKER, 8, 16, 32];

/// From this version on, a request can ask for more than subscriptions to metrics of clients.
const FIRST_WITH_TYPES: i16 = 1;

impl Translate for ListConfigResourcesRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let types = self.resource_types;
        if !types.iter().all(|it| TYPES.contains(it)) {
            let error_code = ErrorCode::UNSUPPORTED_VERSION;
            let response = ListConfigResourcesResponse { error_code, ..Default::default() };
            return context.respond(Reply::new(vec![UnsupportedVersion], response));
        }
        let wants = |resource_type| {
            context.version >= FIRST_WITH_TYPES
                && (types.is_empty() || types.contains(&resource_type))
        };
        let resource =
            |resource_type, resource_name| ConfigResource { resource_name, resource_type };
        let mut config_resources = Vec::new();
        if wants(BROKER) {
            let brokers = brokers(&context.image, context.listener);
            config_resources.extend(brokers.map(|(it, _)| resource(BROKER, it.id.to_string())));
        }
        if wants(TOPIC) {
            let topics = context.image.topics();
            config_resources.extend(topics.map(|it| resource(TOPIC, it.name.to_string())));
        }
        let response = ListConfigResourcesResponse { config_resources, ..Default::default() };
        context.respond(Reply::new(Vec::new(), response))
    }
}
