//! Translates requests about tiered storage.

use thalweg_protocol::native;

use super::request::{Decoded, RequestContext, Translate};
use crate::frontend::Reply;

impl Translate for native::DescribeTiersRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::DescribeRemoteRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::VerifyRemoteRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::AttachRemoteRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}

impl Translate for native::ListCatalogsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}
