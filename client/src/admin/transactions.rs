//! Transactions: listing, description and abort.

use futures_util::future::BoxFuture;
use thalweg_protocol::native::{
    DescribeTransactionRequest, DescribedTransaction, InitProducerRequest, ListTransactionsRequest,
    ListTransactionsResponse, MissingShard, OffsetQuery, Request,
};
use thalweg_protocol::{Isolation, Offset, PartitionIndex, ProducerEpoch, ProducerId};

use super::{Admin, name};
use crate::error::AdminError;
use crate::record::Partition;
use crate::router::{CoordinatorKey, CoordinatorLink};

/// The transactional ids that the brokers know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionListing {
    /// The ids in order, without their partitions.
    pub transactions: Vec<DescribedTransaction>,
    /// Shards of `__consumer_offsets` whose ids are missing in the list, with the reason.
    pub missing: Vec<MissingShard>,
}

/// Transactions.
impl Admin {
    /// Lists the transactional ids of all brokers; with `open_only` those whose transaction has not
    /// ended in all its partitions. Shards that are still loading are retried until the API
    /// timeout; those that stay unavailable are listed as missing.
    pub async fn list_transactions(
        &self,
        open_only: bool,
    ) -> Result<TransactionListing, AdminError> {
        self.collect_transactions(open_only).await
    }

    fn collect_transactions(
        &self,
        open_only: bool,
    ) -> BoxFuture<'_, Result<TransactionListing, AdminError>> {
        Box::pin(async move {
            let request = ListTransactionsRequest { open_only };
            let lacks = |answer: &ListTransactionsResponse| {
                let mut errors = answer.missing.iter().map(|shard| &shard.error);
                errors.find(|error| error.code.is_retriable()).cloned()
            };
            let asked =
                self.router.ask_every_broker("list transactions", self.any(), &request, lacks);
            let mut transactions = Vec::new();
            let mut missing = Vec::new();
            for answer in asked.await? {
                transactions.extend(answer.transactions);
                missing.extend(answer.missing);
            }
            transactions.sort_by(|a, b| a.transactional_id.cmp(&b.transactional_id));
            // While a shard moves, two brokers may list its ids.
            transactions.dedup_by(|a, b| a.transactional_id == b.transactional_id);
            missing.sort_by_key(|shard| shard.shard);
            Ok(TransactionListing { transactions, missing })
        })
    }

    /// Describes a transactional id and its latest transaction.
    pub async fn describe_transaction(&self, id: &str) -> Result<DescribedTransaction, AdminError> {
        let request = DescribeTransactionRequest { transactional_id: id.to_owned() };
        let operation = format!("describe transactional id {id}");
        Ok(self.ask_about_id(&operation, id, &request).await?.transaction)
    }

    /// Aborts the open transaction of an id, if there is one, and fences its producer. A
    /// transaction that is committing stays committed. Returns the description from before.
    pub async fn abort_transaction(&self, id: &str) -> Result<DescribedTransaction, AdminError> {
        let before = self.describe_transaction(id).await?;
        let request = InitProducerRequest {
            transactional_id: Some(id.to_owned()),
            producer: ProducerId::NONE,
            epoch: ProducerEpoch::NONE,
            transaction_timeout_ms: before.timeout_ms,
        };
        self.ask_about_id(&format!("abort the transaction of id {id}"), id, &request).await?;
        Ok(before)
    }

    /// The offset below which consumers read committed records: the start of the partition's oldest
    /// open transaction, or else its high watermark.
    pub async fn last_stable_offset(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
    ) -> Result<Offset, AdminError> {
        let topic = name(topic)?;
        let partition = partition.into().0;
        let query = OffsetQuery::Latest;
        let isolation = Isolation::ReadCommitted;
        Ok(self.router.list_offset(&topic, partition, query, isolation).await?.offset)
    }

    /// The [last stable offsets](Self::last_stable_offset) of these partitions, in their order.
    /// Partitions with the same leader share a request.
    pub async fn last_stable_offsets(
        &self,
        topic: &str,
        partitions: &[PartitionIndex],
    ) -> Result<Vec<Offset>, AdminError> {
        let topic = name(topic)?;
        let query = OffsetQuery::Latest;
        let isolation = Isolation::ReadCommitted;
        let listed = self.router.list_offsets(&topic, partitions, query, isolation).await?;
        Ok(listed.into_iter().map(|it| it.offset).collect())
    }

    async fn ask_about_id<R: Request + Sync>(
        &self,
        operation: &str,
        id: &str,
        request: &R,
    ) -> Result<R::Response, AdminError> {
        let key = CoordinatorKey::TransactionalId(id);
        let mut link = CoordinatorLink::default();
        let accept = |response, _| Ok(response);
        let asked = self.router.ask_coordinator_over(&mut link, operation, key, request, accept);
        asked.await
    }
}
