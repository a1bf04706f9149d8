//! Translates requests about the erasure of records.

use thalweg_protocol::native::{DescribeErasuresRequest, EraseRecordsRequest, SweepTopicRequest};

use super::request::{Decoded, RequestContext, Translate};
use crate::frontend::Reply;

impl Translate for EraseRecordsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}

impl Translate for DescribeErasuresRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for SweepTopicRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}
