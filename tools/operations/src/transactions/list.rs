//! Lists transactions.

use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use thalweg_client::admin::DescribedTransaction;
use thalweg_client::{Admin, AdminError};

use super::shown::ShownTransaction;
use crate::clock::wall_clock;
use crate::failure::Failure;
use crate::results::Listing;
use crate::sorting::sort_by_key;

/// The number of transactions that are described at a time.
const DESCRIBED_AT_ONCE: usize = 16;

/// The open transactions, the oldest first; with `all` also the ids without a transaction. With a
/// `topic`, only the transactions that write to that topic.
pub fn list<'a>(
    admin: &'a Admin,
    all: bool,
    topic: Option<&'a str>,
) -> BoxFuture<'a, Result<Listing<ShownTransaction>, Failure>> {
    Box::pin(async move {
        if let Some(topic) = topic {
            // A misspelt name must not look like a topic without transactions.
            admin.describe_topic(topic).await?;
        }
        let listing = admin.list_transactions(!all).await?;
        let described = stream::iter(listing.transactions).map(|it| with_partitions(admin, it));
        let described: Vec<_> = described.buffered(DESCRIBED_AT_ONCE).try_collect().await?;
        let now = wall_clock();
        let mut shown: Vec<_> =
            described.into_iter().map(|it| ShownTransaction::new(it, now)).collect();
        // A listed transaction may have ended before it was described.
        shown.retain(|it| all || it.started_at.is_some());
        if let Some(topic) = topic {
            shown.retain(|transaction| transaction.partitions.iter().any(|it| it.topic == topic));
        }
        sort_by_key(&mut shown, |transaction| transaction.started_at.unwrap_or(i64::MAX));
        Ok(Listing::new(shown, "transactions", &listing.missing))
    })
}

/// A listing has no partitions, which keeps its size bounded.
async fn with_partitions(
    admin: &Admin,
    listed: DescribedTransaction,
) -> Result<DescribedTransaction, AdminError> {
    if listed.start_time.is_none() {
        return Ok(listed);
    }
    admin.describe_transaction(&listed.transactional_id).await
}
