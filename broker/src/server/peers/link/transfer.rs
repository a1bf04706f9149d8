//! Sends large calls, and those with large replies, over a second connection to the same broker.
//!
//! On a slow link they take longer than any fixed timeout, and heartbeats must not wait behind
//! them.

use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::native::ClusterCallRequest;
use tokio::time::Instant;

use super::{Link, OPENING_MAX};
use crate::cluster::ClusterCall;
use crate::server::peers::connection::PeerConnection;
use crate::server::peers::open::{Candidate, Credentials, open};
use crate::transport::PeerError;

/// Calls up to this size share a connection.
const SHARED_BYTES_MAX: usize = 8 * 1024;

/// The bandwidth of the slowest link. Buffers on the way hide the progress of a request, so its
/// timeout follows from its size.
const BYTES_PER_SECOND_MIN: usize = 4 * 1024;

/// A large request is given up when the link has had no connection to its receiver for this time.
const ABSENT_MAX: Duration = Duration::from_secs(5);

/// The interval in which that is checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Link {
    /// Sends a call to the broker at the other end of `connection`, and returns the encoded reply.
    pub(in crate::server::peers) async fn call(
        &self,
        connection: &PeerConnection,
        credentials: Credentials,
        call: &ClusterCall,
        deadline: Instant,
    ) -> Result<Bytes, PeerError> {
        let request = ClusterCallRequest { body: call.encode() };
        let is_fetch = matches!(call, ClusterCall::FetchMetadata { .. });
        if !is_fetch && request.body.len() <= SHARED_BYTES_MAX {
            return Ok(connection.call(&request, deadline).await?.body);
        }
        let sending = Duration::from_secs((request.body.len() / BYTES_PER_SECOND_MIN) as u64);
        let timeout = deadline.saturating_duration_since(Instant::now()) + sending;
        let second = match connection.take_spare() {
            Some(spare) => spare,
            None => self.open_second(connection, &credentials).await?,
        };
        // A fetch that only waits for news loses nothing, and must turn to the next controller at
        // once.
        let absent_max = if is_fetch { Duration::ZERO } else { ABSENT_MAX };
        let absent = self.until_absent(connection.identity().incarnation, absent_max);
        let answer = second.transfer(&request, Instant::now() + timeout, absent).await?;
        connection.keep_spare(second);
        Ok(answer.body)
    }

    async fn open_second(
        &self,
        first: &PeerConnection,
        credentials: &Credentials,
    ) -> Result<PeerConnection, PeerError> {
        let same = [Candidate {
            broker: Some(first.identity().broker),
            ..Candidate::resolved(first.host(), first.address())
        }];
        let deadline = Instant::now() + OPENING_MAX;
        let (second, driver) = open(&self.peer, &same, self.purpose, credentials, deadline).await?;
        self.tasks.spawn("transfers", &self.runtime, driver.run());
        Ok(second)
    }

    /// Waits until the link has had no connection to this start of a broker for longer than `time`.
    async fn until_absent(&self, incarnation: u64, time: Duration) {
        let mut seen = Instant::now();
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if self
                .current()
                .is_some_and(|connection| connection.identity().incarnation == incarnation)
            {
                seen = Instant::now();
            } else if seen.elapsed() > time {
                return;
            }
        }
    }
}
