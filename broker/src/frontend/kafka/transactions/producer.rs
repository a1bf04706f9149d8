//! The requests of transactions, which have no handlers yet.

use thalweg_protocol::ErrorCode::UnsupportedVersion;
use thalweg_protocol::kafka::{self, ErrorCode, Wire};

use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

macro_rules! refuse {
    ($module:ident::$request:ident $(, $field:ident)?) => {
        impl Translate for kafka::$module::$request {
            fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
                #[allow(unused_mut, reason = "some responses have no error of their own")]
                let mut response = <Self as kafka::Request>::Response::absent();
                $(response.$field = ErrorCode::UNSUPPORTED_VERSION;)?
                context.respond(Reply::new(vec![UnsupportedVersion], response))
            }
        }
    };
}

refuse!(add_partitions_to_txn::AddPartitionsToTxnRequest);
refuse!(add_offsets_to_txn::AddOffsetsToTxnRequest, error_code);
refuse!(end_txn::EndTxnRequest, error_code);
refuse!(write_txn_markers::WriteTxnMarkersRequest);
refuse!(txn_offset_commit::TxnOffsetCommitRequest);
refuse!(describe_transactions::DescribeTransactionsRequest);
refuse!(list_transactions::ListTransactionsRequest, error_code);
