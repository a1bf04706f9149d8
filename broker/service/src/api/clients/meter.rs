//! One client, and the handles through which its connections count. Counting takes only the lock of
//! that client, unless a request is refused.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_auth::{FormerPasswordFlag, Resource};
use thalweg_metrics::UserMetrics;
use thalweg_partition::{AppendAttempt, PartitionError};
use thalweg_protocol::{TopicId, TopicPartition};
use thalweg_runtime::{Clock, Monotonic};
use thalweg_safeguards::MutexExt;

use super::name::ClientName;
use super::refused::{RefusalKind, RefusalTable, RefusedRequest};
use super::usage::UsageCounters;

/// The most entries for topics, in all clients together.
pub(super) const TOPIC_ENTRIES_MAX: usize = 200_000;

/// The things that all clients of a broker share.
#[derive(Debug)]
pub(super) struct Metering {
    pub(super) clock: Arc<dyn Clock>,
    /// The entries for topics in all clients. Each sweep of the table counts them again.
    pub(super) topic_entries: AtomicUsize,
    pub(super) refusals: Mutex<RefusalTable>,
}

impl Metering {
    fn take_topic_entry(&self) -> bool {
        let take = |count| (count < TOPIC_ENTRIES_MAX).then_some(count + 1);
        self.topic_entries.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok()
    }
}

#[derive(Debug)]
pub(super) struct MeteredClient {
    pub(super) name: Arc<ClientName>,
    pub(super) state: Mutex<ClientState>,
    pub(super) user: Arc<UserMetrics>,
    pub(super) metering: Arc<Metering>,
}

#[derive(Debug, Default)]
pub(super) struct ClientState {
    pub(super) usage: UsageCounters,
    /// The open connections, by a number that is unique within the client.
    connections: HashMap<u64, FormerPasswordFlag>,
    next_number: u64,
    /// Whether the connection that has ended last had the former password.
    closed_with_former_password: bool,
}

impl ClientState {
    pub(super) fn connections(&self) -> usize {
        self.connections.len()
    }

    /// A client with short connections is mostly seen without any, so its last one counts then.
    pub(super) fn uses_former_password(&self) -> bool {
        if self.connections.is_empty() {
            return self.closed_with_former_password;
        }
        self.connections.values().any(FormerPasswordFlag::is_set)
    }
}

/// Counts a connection as open until it is dropped.
#[derive(Debug)]
pub struct ListedConnection {
    pub(super) client: Arc<MeteredClient>,
    number: u64,
}

impl ListedConnection {
    pub(super) fn new(client: Arc<MeteredClient>, former_password: FormerPasswordFlag) -> Self {
        let mut state = client.state.locked();
        let number = state.next_number;
        state.next_number += 1;
        state.connections.insert(number, former_password);
        drop(state);
        client.user.connections.increment(1);
        Self { client, number }
    }

    pub fn meter(&self) -> ClientMeter {
        ClientMeter(Some(Arc::clone(&self.client)))
    }
}

impl Drop for ListedConnection {
    fn drop(&mut self) {
        let now = self.client.metering.clock.now();
        let mut state = self.client.state.locked();
        let flag = state.connections.remove(&self.number);
        state.closed_with_former_password = flag.is_some_and(|flag| flag.is_set());
        state.usage.last_active = now;
        if state.connections.is_empty() {
            state.connections.shrink_to_fit();
        }
        self.client.user.connections.decrement(1);
    }
}

/// Counts the usage of one client. Cheap to clone. The default counts nothing, as for another
/// broker.
#[derive(Clone, Debug, Default)]
pub struct ClientMeter(Option<Arc<MeteredClient>>);

impl ClientMeter {
    /// The client has opened a connection.
    pub fn connected(&self) {
        let Some(client) = &self.0 else { return };
        client.user.connects.increment(1);
        let now = client.metering.clock.now();
        client.state.locked().usage.connects.add(1, now);
    }

    /// The client has sent this many requests, the last of which has arrived at `arrived`.
    pub fn requested(&self, count: u64, arrived: Monotonic) {
        let Some(client) = &self.0 else { return };
        client.user.requests.increment(count);
        let usage = &mut client.state.locked().usage;
        usage.requests.add(count, arrived);
        usage.last_active = arrived;
    }

    /// A quota has imposed this pause on a connection of the client.
    pub fn throttled(&self, pause: Duration) {
        let Some(client) = &self.0 else { return };
        client.user.throttled_time.increment(pause);
        let now = client.metering.clock.now();
        let micros = u64::try_from(pause.as_micros()).unwrap_or(u64::MAX);
        client.state.locked().usage.throttled_us.add(micros, now);
    }

    pub(in crate::api) fn created_partitions(&self, count: u64) {
        let Some(client) = &self.0 else { return };
        client.user.created_partitions.increment(count);
        let now = client.metering.clock.now();
        client.state.locked().usage.created_partitions.add(count, now);
    }

    /// Counts the batch of an attempt, if it was written.
    pub(in crate::api) fn attempted(
        &self,
        topic: TopicId,
        attempt: &Result<AppendAttempt, PartitionError>,
    ) {
        if let Ok(AppendAttempt::Accepted(accepted)) = attempt {
            self.wrote(topic, accepted.written_bytes);
        }
    }

    /// Notes a refusal for the log, the check and the list of clients. A client whose batch for
    /// `partition` is refused counts as a user of that topic.
    pub(in crate::api) fn refused(
        &self,
        kind: RefusalKind,
        resource: Resource<'_>,
        partition: Option<TopicPartition>,
        reason: &str,
    ) {
        let Some(client) = &self.0 else { return };
        let now = client.metering.clock.now();
        if let Some(TopicPartition { topic, .. }) = partition {
            client
                .state
                .locked()
                .usage
                .use_topic(topic, now, || client.metering.take_topic_entry());
        }
        let request = RefusedRequest { kind, resource, partition, reason };
        let Some(noted) = client.metering.refusals.locked().add(&client.name, request, now) else {
            return;
        };
        let client = &client.name;
        let resource = noted.resource().label();
        let count = noted.count;
        let reason = &*noted.reason;
        if kind == RefusalKind::Minor {
            tracing::info!(%client, resource, count, reason, "a client is refused");
        } else {
            tracing::warn!(%client, resource, count, reason, "a client is refused");
        }
    }

    pub(in crate::api) fn wrote(&self, topic: TopicId, bytes: u64) {
        let Some(client) = self.0.as_ref().filter(|_| bytes > 0) else { return };
        client.user.written_bytes.increment(bytes);
        let now = client.metering.clock.now();
        let usage = &mut client.state.locked().usage;
        usage.written_bytes.add(bytes, now);
        if let Some(used) = usage.use_topic(topic, now, || client.metering.take_topic_entry()) {
            used.written_bytes.add(bytes, now);
        }
    }

    /// Counts the bytes that were read from each of these topics. Even without bytes, the client is
    /// a reader of the topic.
    pub(in crate::api) fn read(&self, reads: impl IntoIterator<Item = (TopicId, u64)>) {
        let Some(client) = &self.0 else { return };
        let now = client.metering.clock.now();
        let usage = &mut client.state.locked().usage;
        let mut sum = 0;
        let mut last_topic = TopicId::NONE;
        for (topic, bytes) in reads {
            // Most partitions of a large fetch are idle, and those of a topic follow each other.
            if bytes == 0 && topic == last_topic {
                continue;
            }
            last_topic = topic;
            sum += bytes;
            if let Some(used) = usage.use_topic(topic, now, || client.metering.take_topic_entry()) {
                used.read_bytes.add(bytes, now);
                used.is_reader = true;
            }
        }
        usage.read_bytes.add(sum, now);
        client.user.read_bytes.increment(sum);
    }
}
