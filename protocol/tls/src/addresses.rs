//! Connects to a name that has several addresses.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::timeout;

/// The time after which the next address is tried, too.
const HEAD_START: Duration = Duration::from_millis(250);

/// The first connection to any of the addresses, or the last error; `None` without addresses.
///
/// The next address is tried after an error for which `is_final` is false. It is also tried beside
/// a slow attempt, because a dead machine does not respond at all.
pub async fn connect_first<T, E, F: Future<Output = Result<T, E>>>(
    addresses: Vec<SocketAddr>,
    connect: impl Fn(SocketAddr) -> F,
    is_final: impl Fn(&E) -> bool,
) -> Option<Result<T, E>> {
    let mut untried = addresses.into_iter();
    let mut attempts = FuturesUnordered::new();
    let mut last_error = None;
    loop {
        attempts.extend(untried.next().map(&connect));
        match timeout(HEAD_START, attempts.next()).await {
            Ok(Some(Err(error))) if !is_final(&error) => last_error = Some(error),
            Ok(Some(result)) => return Some(result),
            Ok(None) => return last_error.map(Err),
            Err(_) => {}
        }
    }
}
