//! Commits or aborts a transaction.
//!
//! The request names the producer by its [pair](thalweg_protocol::ProducerPair).

use std::sync::Arc;

use thalweg_groups::{EndMode, Request, ShardResponse, TransactionRequest};
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{ProducerId, ProducerPair};

use crate::api::groups::{refused, with_user};
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Resource, Services, Started,
};

#[derive(Debug)]
pub struct End {
    pub transactional_id: String,
    pub pair: ProducerPair,
    /// Whether to commit; otherwise the transaction is aborted.
    pub commit: bool,
    /// Whether the next transaction has a new epoch, so that no late request of this transaction
    /// can join it.
    pub raises_epoch: bool,
}

impl Call for End {
    /// The pair for the next transaction.
    type Response = ProducerPair;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<ProducerPair> {
        guard.whole(Operation::Write, Resource::TransactionalId(&self.transactional_id))
    }

    /// Responds once the decision is committed. The markers follow.
    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<ProducerPair> {
        let Self { transactional_id, pair, commit, raises_epoch } = self;
        let marker = if commit { Marker::Commit } else { Marker::Abort };
        let connection = context.connection;
        let began = services.clock.now();
        let end = move |fresh_id| {
            let mode = if raises_epoch {
                EndMode::RaiseEpoch { fresh_id }
            } else {
                EndMode::KeepEpoch(connection)
            };
            TransactionRequest::End { pair, marker, mode }
        };
        let answer = ask_for_pair(Arc::clone(&services), transactional_id, &context, end);
        Started::pending(async move {
            let pair = answer.await?;
            if commit {
                let took = services.clock.now().since(began);
                services.groups.transaction_metrics().commit_time.record_time(took);
            }
            Ok(pair)
        })
    }
}

/// Queues a request that returns a pair. If the shard needs a new producer id for that, repeats the
/// request with such an id.
pub(in crate::api) fn ask_for_pair<R>(
    services: Arc<Services>,
    id: String,
    context: &Context,
    request: R,
) -> impl Future<Output = Result<ProducerPair, Failure>> + Send + use<R>
where
    R: Fn(Option<ProducerId>) -> TransactionRequest + Send + 'static,
{
    let user = context.user().map(str::to_owned);
    let timeout = context.timeout;
    let first = Request::Transaction(id.clone(), request(None));
    let first = services.groups.ask(with_user(first, context.user()), timeout);
    async move {
        let mut answer = first.await;
        if matches!(answer, Ok(ShardResponse::NeedsProducerId)) {
            let fresh_id = services.metadata.producer_id_for(user.as_deref(), timeout).await?;
            let second = Request::Transaction(id, request(Some(fresh_id)));
            let second = with_user(second, user.as_deref());
            answer = services.groups.ask(second, timeout).await;
        }
        match answer {
            Ok(ShardResponse::Producer(pair)) => Ok(pair),
            other => Err(refused(other)),
        }
    }
}
