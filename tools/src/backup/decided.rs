//! Waits for the markers of commits that are decided.
//!
//! A commit is acknowledged before its markers are written, and a restore aborts every transaction
//! without a marker. Without this wait a backup could lack an acknowledged commit, or have only its
//! offsets or only its records.

use std::collections::BTreeSet;
use std::time::Duration;

use thalweg_client::{Admin, ErrorCode, TimestampMs, TransactionState};
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Identifies a transaction: its transactional id and its start. The epoch changes if the producer
/// restarts meanwhile.
type Commit = (String, Option<TimestampMs>);

/// Waits until the commits that are decided now have their markers. Returns the transactional ids
/// of those that still lack some after `timeout`.
pub(super) async fn await_markers(
    admin: &Admin,
    timeout: Duration,
) -> Result<Vec<String>, Failure> {
    let started = Started::now();
    let mut awaited = committing(admin).await?;
    while !awaited.is_empty() && started.elapsed() < timeout {
        tokio::time::sleep(POLL_INTERVAL).await;
        let still = committing(admin).await?;
        awaited.retain(|commit| still.contains(commit));
    }
    Ok(awaited.into_iter().map(|(id, _)| id).collect())
}

async fn committing(admin: &Admin) -> Result<BTreeSet<Commit>, Failure> {
    let listing = match admin.list_transactions(true).await {
        // The broker's release, or the cluster's metadata version, has no transactions.
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
            return Ok(BTreeSet::new());
        }
        listing => listing?,
    };
    if let Some(missing) = listing.missing.first() {
        let reason = &missing.error.message;
        return Err(Failure::failed(format!("the backup could lack transactions: {reason}")));
    }
    let decided = listing.transactions.into_iter();
    let decided = decided.filter(|transaction| transaction.state == TransactionState::Committing);
    Ok(decided.map(|commit| (commit.transactional_id, commit.start_time)).collect())
}
