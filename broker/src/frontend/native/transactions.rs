//! Translates requests about producer ids and transactions.

use thalweg_groups::{DescribedTransaction, TransactionState};
use thalweg_protocol::native;
use thalweg_protocol::{ErrorCode, ProducerPair};
use thalweg_service::api::native_fields::error;
use thalweg_service::api::{Failure, init_producer, transactions};

use super::frames::RequestEffect;
use super::request::{Decoded, RequestContext, Translate};
use crate::frontend::{Encode, Exchange, Reply, ThrottleTime};

impl Translate for native::InitProducerRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { transactional_id, producer, epoch, transaction_timeout_ms } = self;
        let transaction_timeout_ms = i32::try_from(transaction_timeout_ms).unwrap_or(i32::MAX);
        let call =
            init_producer::Request { transactional_id, transaction_timeout_ms, producer, epoch };
        context.change(call, |init_producer::Response { producer, epoch }| {
            Reply::plain(native::InitProducerResponse { producer, epoch })
        })
    }
}

impl Translate for native::EndTransactionRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { writer, commit } = self;
        let pair = ProducerPair { id: writer.producer, epoch: writer.epoch };
        let transactional_id = writer.transactional_id;
        let call = transactions::End { transactional_id, pair, commit, raises_epoch: true };
        context.change(call, |ProducerPair { id, epoch }| {
            Reply::plain(native::EndTransactionResponse { producer: id, epoch })
        })
    }
}

impl Translate for native::ListTransactionsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        use TransactionState::{Ongoing, PrepareAbort, PrepareCommit};
        let states =
            if self.open_only { vec![Ongoing, PrepareCommit, PrepareAbort] } else { Vec::new() };
        let call = transactions::List {
            states,
            producers: Vec::new(),
            open_for_ms_min: None,
            pattern: None,
        };
        context.read(call, |(listed, missing)| {
            let codes = missing.iter().map(|(_, failure)| failure.code).collect();
            let transactions = listed.into_iter().map(|it| described(it, Vec::new())).collect();
            let shard = |(shard, failure)| native::MissingShard { shard, error: error(failure) };
            let missing = missing.into_iter().map(shard).collect();
            Reply::new(codes, native::ListTransactionsResponse { transactions, missing })
        })
    }
}

impl Translate for native::ExportCommitsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::DescribeTransactionRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let encoder = context.encoder(RequestEffect::Read, |found: transactions::Described| {
            let topic = |(name, partitions)| native::TransactionTopic { name, partitions };
            let topics = found.topics.into_iter().map(topic).collect();
            let transaction = described(found.transaction, topics);
            Reply::plain(native::DescribeTransactionResponse { transaction })
        });
        // The request names one id, whose failure is that of the whole request.
        let encode = move |ids: Result<Vec<(String, _)>, Failure>, throttle: ThrottleTime<'_>| {
            let found = ids.and_then(|mut ids| match ids.pop() {
                Some((_, found)) => found,
                None => Err(Failure::new(ErrorCode::Internal, "the description is missing")),
            });
            encoder.encode(found, throttle)
        };
        Decoded::Request(Exchange::new(transactions::Describe(vec![self.transactional_id]), encode))
    }
}

fn described(
    transaction: DescribedTransaction,
    topics: Vec<native::TransactionTopic>,
) -> native::DescribedTransaction {
    native::DescribedTransaction {
        transactional_id: transaction.id,
        // The next transaction may be open already, but its writes wait for these markers.
        state: match transaction.ending.unwrap_or(transaction.state) {
            TransactionState::Empty => native::TransactionState::Empty,
            TransactionState::Ongoing => native::TransactionState::Open,
            TransactionState::PrepareCommit => native::TransactionState::Committing,
            TransactionState::PrepareAbort => native::TransactionState::Aborting,
            TransactionState::CompleteCommit => native::TransactionState::Committed,
            TransactionState::CompleteAbort => native::TransactionState::Aborted,
        },
        producer: transaction.pair.id,
        epoch: transaction.pair.epoch,
        timeout_ms: transaction.timeout_ms,
        start_time: transaction.started,
        topics,
    }
}
