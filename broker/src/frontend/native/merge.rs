//! Translates the requests that merge a deleted topic with a newer topic.

use thalweg_protocol::native::{self, MergeAction};

use super::request::{Decoded, RequestContext, Translate};
use crate::frontend::Reply;

impl Translate for native::MergeTopicRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}

impl Translate for native::MergePartitionRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let reply = |response: native::MergePartitionResponse| {
            Reply::new(response.error.iter().map(|error| error.code).collect(), response)
        };
        if self.action == MergeAction::Append {
            context.change(self, reply)
        } else {
            context.read(self, reply)
        }
    }
}

impl Translate for native::MergeGroupRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}
