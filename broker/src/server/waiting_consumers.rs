//! Finds out since when the consumer behind a connection has existed.
//!
//! librdkafka connects to its group's coordinator at once, but joins only when one of its topics
//! exists. So the age of that connection is the only evidence that the group has waited for a
//! topic. It is no evidence if the connection also serves other work, because the program may have
//! filled the topic before it has made its consumer.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use thalweg_groups::ClientInfo;
use thalweg_protocol::kafka::ApiKey;
use thalweg_runtime::Monotonic;
use thalweg_safeguards::MutexExt;

use crate::frontend::RequestKind;

/// The time in which a waiting consumer replaces a connection that was closed as idle.
const RECONNECT_MAX: Duration = Duration::from_secs(10);

/// The most clients that are remembered. Further clients count as new when they return.
const CLIENTS_MAX: usize = 10_000;

/// Whether a consumer sends such a request over its connection to the coordinator.
pub(super) const fn is_for_group(kind: Option<RequestKind>) -> bool {
    use ApiKey::{
        ApiVersions, FindCoordinator, Heartbeat, JoinGroup, LeaveGroup, Metadata, OffsetCommit,
        OffsetFetch, SaslAuthenticate, SaslHandshake, SyncGroup,
    };
    matches!(
        kind,
        Some(RequestKind::Kafka(
            ApiVersions
                | SaslHandshake
                | SaslAuthenticate
                | Metadata
                | FindCoordinator
                | JoinGroup
                | SyncGroup
                | Heartbeat
                | LeaveGroup
                | OffsetFetch
                | OffsetCommit
        ))
    )
}

/// The clients whose connections were just closed as idle, as those of waiting consumers are.
#[derive(Debug, Default)]
pub(super) struct WaitingConsumers(Mutex<HashMap<ClientInfo, Wait>>);

#[derive(Clone, Copy, Debug)]
struct Wait {
    since: Monotonic,
    closed: Monotonic,
}

impl WaitingConsumers {
    pub(super) fn note_idle(&self, client: &ClientInfo, since: Monotonic, now: Monotonic) {
        let mut waits = self.0.locked();
        if waits.len() == CLIENTS_MAX {
            waits.retain(|_, wait| now.since(wait.closed) <= RECONNECT_MAX);
        }
        if waits.len() < CLIENTS_MAX {
            waits.insert(client.clone(), Wait { since, closed: now });
        }
    }

    /// The time since which the client of a new connection has been connected.
    pub(super) fn connected_since(&self, client: &ClientInfo, now: Monotonic) -> Monotonic {
        let wait = self.0.locked().get(client).copied();
        wait.filter(|wait| now.since(wait.closed) <= RECONNECT_MAX).map_or(now, |wait| wait.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_prompt_reconnection_continues_a_wait() {
        let client = |name: &str| ClientInfo { name: name.to_owned(), host: "h".to_owned() };
        let second = |second: u64| Monotonic::from_ms(second * 1_000);
        let waiting = WaitingConsumers::default();
        waiting.note_idle(&client("a"), second(1), second(601));
        assert_eq!(waiting.connected_since(&client("a"), second(602)), second(1));
        assert_eq!(waiting.connected_since(&client("b"), second(602)), second(602));
        assert_eq!(waiting.connected_since(&client("a"), second(612)), second(612));
    }
}
