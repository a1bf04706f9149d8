//! Users, ACLs, quotas and the security status.

use thalweg_protocol::native;

use super::request::{Decoded, RequestContext, Translate};
use crate::api::access::Disabled;

impl Translate for native::DescribeAccessRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(Disabled, |never| match never {})
    }
}

impl Translate for native::AlterAccessRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(Disabled, |never| match never {})
    }
}

impl Translate for native::ExplainAccessRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(Disabled, |never| match never {})
    }
}

impl Translate for native::SecurityStatusRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(Disabled, |never| match never {})
    }
}
