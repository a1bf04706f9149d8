//! Metrics of the connections and requests of clients, by protocol and by the name of their
//! software.
//!
//! Clients choose that name, so only the first ones have series of their own.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use metrics::{Counter, Gauge};
use thalweg_foundation::MutexExt;

use super::names;
use super::registry::Registry;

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

/// The clients of one broker.
#[derive(Debug)]
pub struct ClientMetrics {
    registry: Registry,
    /// The names with series of their own.
    names: Mutex<BTreeSet<Arc<str>>>,
    pub native: Arc<OpenConnections>,
    pub kafka: Arc<OpenConnections>,
}

/// The open connections of clients of one protocol.
#[derive(Debug)]
pub struct OpenConnections {
    count: AtomicU32,
    gauge: Gauge,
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
    counters: Vec<(&'static str, i16, Counter)>,
}

impl ClientMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let open = |door| {
            let gauge = registry.gauge(names::CLIENT_CONNECTIONS, &[door]);
            Arc::new(OpenConnections { count: AtomicU32::new(0), gauge })
        };
        Self {
            registry: registry.clone(),
            names: Mutex::default(),
            native: open("native"),
            kafka: open("kafka"),
        }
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
        let known = |(kind, used, _): &&(&str, i16, Counter)| (*kind, *used) == (request, version);
        if let Some((.., counter)) = self.counters.iter().find(known) {
            return counter.increment(1);
        }
        let values = [request, &version.to_string(), &*self.software];
        let counter = self.clients.registry.counter(names::KAFKA_REQUESTS, &values);
        counter.increment(1);
        self.counters.push((request, version, counter));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_of_names_is_bounded() {
        let registry = Registry::new();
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
        let clients = Arc::new(ClientMetrics::new(&Registry::new()));
        assert_eq!(*clients.label(&"x".repeat(64)), "x".repeat(64));
        assert_eq!(*clients.label(&"x".repeat(65)), *OTHER);
        assert_eq!(clients.names.lock().unwrap().len(), 1);
    }

    #[test]
    fn connection_is_open_until_it_is_dropped() {
        let clients = ClientMetrics::new(&Registry::new());
        let [one, other] = [clients.kafka.open(), clients.kafka.open()];
        drop(one);
        assert_eq!((clients.kafka.count(), clients.native.count()), (1, 0));
        drop(other);
        assert_eq!(clients.kafka.count(), 0);
    }
}
