//! Translates requests about producer ids and transactions.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{self, Request};

use super::frames::ErrorEncoder;
use super::request::{Decoded, RequestContext, Translate};
use crate::api::{Failure, groups, init_producer};
use crate::frontend::{Exchange, Reply, ThrottleTime};

impl Translate for native::InitProducerRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { transactional_id, producer, epoch, .. } = self;
        context.change(
            init_producer::Request { transactional_id, transaction_timeout_ms: 0, producer, epoch },
            |response| {
                let init_producer::Response { producer, epoch } = response;
                Reply::new(Vec::new(), native::InitProducerResponse { producer, epoch })
            },
        )
    }
}

impl Translate for native::EndTransactionRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        unsupported(context)
    }
}

impl Translate for native::ListTransactionsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        unsupported(context)
    }
}

impl Translate for native::DescribeTransactionRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        unsupported(context)
    }
}

/// Refuses a request that needs a coordinator of transactions.
pub(super) fn unsupported<R: Request>(context: &RequestContext<'_, R>) -> Decoded {
    let encoder = ErrorEncoder { correlation: context.header.correlation };
    let refuse = move |_: Result<Vec<_>, Failure>, _: ThrottleTime<'_>| {
        let message = "this broker coordinates no transactions";
        encoder.encode(Failure::new(ErrorCode::UnsupportedVersion, message))
    };
    Decoded::Request(Exchange::new(groups::Find(Vec::new()), refuse))
}
