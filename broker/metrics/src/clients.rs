//! Metrics of the connections and requests of clients, by protocol and by the name of their
//! software.
//!
//! Clients choose that name, so only the first ones have series of their own.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use metrics::{Counter, Gauge};
use thalweg_runtime::declare_metrics;
use thalweg_runtime::metrics::{Labelled, Registry};
use thalweg_safeguards::MutexExt;

/// Names of software with series of their own. A client that sends every request in every version
/// causes 150 series.
const NAMES_MAX: usize = 16;

/// The maximum length of a name with series of its own. The known clients have at most 20
/// characters.
const NAME_BYTES_MAX: usize = 64;

/// Stands for the names beyond these limits. No client can have this name.
const OTHER: &str = "(other)";

/// Stands for clients that have not named their software. Before Kafka 2.4, none did.
const UNKNOWN: &str = "(unknown)";

declare_metrics! {
    /// The clients of one broker.
    #[derive(Debug)]
    pub struct ClientMetrics {
        kafka_requests: Labelled<Counter> =
            "thalweg_kafka_requests_total", Count, ["request", "version", "software"],
            "Requests in Kafka's protocol, by version and by the name of the client's software.";
    } with {
        /// The names with series of their own.
        names: Mutex<BTreeSet<Arc<str>>>,
        pub native: Arc<OpenConnections>,
        pub kafka: Arc<OpenConnections>,
    }
}

declare_metrics! {
    /// The open connections of clients of one protocol.
    #[derive(Debug)]
    pub struct OpenConnections {
        gauge: Gauge = "thalweg_client_connections", Count, ["protocol"],
            "Open connections of clients, by protocol.";
    } with {
        count: AtomicU32,
    }
}

/// Counts a connection as open until it is dropped.
#[derive(Debug)]
pub struct OpenConnection(Arc<OpenConnections>);

/// Counts the requests of one connection in Kafka's protocol.
#[derive(Debug)]
pub struct KafkaRequests {
    clients: Arc<ClientMetrics>,
    software: Arc<str>,
    /// The kinds and versions that the client has used. There are few.
    counters: Vec<UsedVersion>,
}

#[derive(Debug)]
struct UsedVersion {
    request: &'static str,
    version: i16,
    counter: Counter,
}

impl ClientMetrics {
    pub(crate) fn new(registry: &Registry) -> Self {
        let open = |protocol| {
            Arc::new(OpenConnections::register(registry, &[protocol], AtomicU32::new(0)))
        };
        Self::register(registry, &[], Mutex::default(), open("native"), open("kafka"))
    }

    /// Counts the requests of a client whose software is unknown so far.
    pub fn kafka_requests(self: &Arc<Self>) -> KafkaRequests {
        let clients = Arc::clone(self);
        KafkaRequests { clients, software: UNKNOWN.into(), counters: Vec::new() }
    }

    /// The name under which this software is counted.
    fn label(&self, software: &str) -> Arc<str> {
        if software.len() > NAME_BYTES_MAX {
            return OTHER.into();
        }
        let mut names = self.names.locked();
        if let Some(known) = names.get(software) {
            return Arc::clone(known);
        }
        if names.len() >= NAMES_MAX {
            return OTHER.into();
        }
        let name: Arc<str> = software.into();
        names.insert(Arc::clone(&name));
        name
    }
}

impl OpenConnections {
    pub fn open(self: &Arc<Self>) -> OpenConnection {
        self.count.fetch_add(1, Ordering::Relaxed);
        self.gauge.increment(1);
        OpenConnection(Arc::clone(self))
    }

    pub fn count(&self) -> u32 {
        self.count.load(Ordering::Relaxed)
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::Relaxed);
        self.0.gauge.decrement(1);
    }
}

impl KafkaRequests {
    /// The client has named its software.
    pub fn named(&mut self, software: &str) {
        if *self.software != *software {
            self.software = self.clients.label(software);
            self.counters = Vec::new();
        }
    }

    /// The client has sent a request.
    pub fn received(&mut self, request: &'static str, version: i16) {
        let is_same = |used: &&UsedVersion| used.request == request && used.version == version;
        if let Some(used) = self.counters.iter().find(is_same) {
            return used.counter.increment(1);
        }
        let values = [request, &version.to_string(), &*self.software];
        let counter = self.clients.kafka_requests.get(&values);
        counter.increment(1);
        self.counters.push(UsedVersion { request, version, counter });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ALL;

    #[test]
    fn number_of_names_is_bounded() {
        let registry = Registry::new(&ALL);
        let clients = Arc::new(ClientMetrics::new(&registry));
        let mut requests = clients.kafka_requests();
        requests.received("ApiVersions", 3);
        for number in 0..100 {
            requests.named(&format!("client-{number}"));
            requests.received("Metadata", 9);
        }
        let text = registry.render();
        let of = |software: &str, count: u32| {
            format!("request=\"Metadata\",version=\"9\",software=\"{software}\"}} {count}\n")
        };
        assert!(text.contains("version=\"3\",software=\"(unknown)\"} 1\n"), "{text}");
        assert!(text.contains(&of("client-15", 1)) && text.contains(&of("(other)", 84)), "{text}");
        assert!(!text.contains("client-16"), "{text}");
    }

    #[test]
    fn length_of_names_is_bounded() {
        let clients = Arc::new(ClientMetrics::new(&Registry::new(&ALL)));
        assert_eq!(*clients.label(&"x".repeat(64)), "x".repeat(64));
        assert_eq!(*clients.label(&"x".repeat(65)), *OTHER);
        assert_eq!(clients.names.lock().unwrap().len(), 1);
    }

    #[test]
    fn connection_is_open_until_it_is_dropped() {
        let clients = ClientMetrics::new(&Registry::new(&ALL));
        let [one, other] = [clients.kafka.open(), clients.kafka.open()];
        drop(one);
        assert_eq!((clients.kafka.count(), clients.native.count()), (1, 0));
        drop(other);
        assert_eq!(clients.kafka.count(), 0);
    }
}
