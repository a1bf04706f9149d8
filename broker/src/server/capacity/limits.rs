//! The limits for connections of clients and of brokers: their number, sizes, memory and time.

use std::sync::Arc;
use std::time::Duration;

use thalweg_config::Limits as Settings;
use thalweg_metrics::ConnectionMetrics;
use thalweg_protocol::codec::ELEMENTS_MAX;
use thalweg_units::ByteSize;

use super::admission::Admission;
use super::connection_slots::ConnectionSlots;
use super::memory::ConnectionMemory;

/// The time limit for handling a request, whatever timeout the client sets.
const REQUEST_TIMEOUT_MAX: Duration = Duration::from_mins(2);

/// A connection begins no request while it has this many unsent bytes, not counting records.
/// Records are sent from the log without a copy.
pub(in crate::server) const COPIED_BYTES_MAX: usize = 32 * 1024;

/// Connections of brokers for one purpose. A broker has only a few, but connections of one that
/// restarted may linger.
const BROKERS_MAX: usize = 512;

/// Connections for one purpose that claim to be from a broker and have not proved it yet. Few,
/// because anybody can claim that, and their descriptors come on top of those for clients.
const BROKER_HANDSHAKES_MAX: usize = 16;

/// The largest frame of a broker: the positions of a million partitions, or a call.
const BROKER_FRAME_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Memory for the requests of brokers, and again for the responses.
const BROKER_MEMORY_BYTES: usize = 256 * 1024 * 1024;

/// Requests in flight on one connection of a broker. Each open transaction may have a call that
/// waits.
pub(in crate::server) const BROKER_REQUESTS_MAX: usize = 4_096;

/// A running broker is never silent for so long: it sends heartbeats or fetches.
const BROKER_SILENT_MAX: Duration = Duration::from_mins(1);

/// The time for a large entry of the metadata to pass a slow link.
const BROKER_FRAME_MAX: Duration = Duration::from_mins(15);

/// The time for a broker to prove that it belongs to the cluster.
const BROKER_HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// Descriptors for neither connections nor log files.
const OTHER_DESCRIPTORS: u64 = 160;

/// The most descriptors that the HTTP API gets for the connection pools of its callers.
const POOL_DESCRIPTORS_MAX: usize = 448;

/// The HTTP API gets an eighth of the descriptors for connections beyond this number.
const POOL_DESCRIPTORS_AFTER: usize = 2_000;

/// A lack of descriptors does not lower the limit for one address below this number.
const PER_ADDRESS_MIN: usize = 1_000;

/// The limits of each connection, and what all of them share.
#[derive(Debug)]
pub(crate) struct ConnectionLimits {
    /// The largest frame, without its length field.
    pub(crate) frame_bytes_max: usize,
    /// With this many requests in flight, a connection is not read.
    pub(crate) requests_in_flight_max: usize,
    /// With this many bytes in flight, a connection is not read.
    pub(crate) bytes_in_flight_max: usize,
    /// The time without a request.
    pub(crate) idle_max: Duration,
    /// The time until the handshake.
    pub(crate) handshake_max: Duration,
    /// The time in which a client reads nothing of its responses.
    pub(crate) slow_reader_max: Duration,
    /// The time from the first to the last byte of a frame.
    pub(crate) frame_max: Duration,
    /// The time that the broker works on a request.
    pub(crate) request_timeout_max: Duration,
    /// Elements of all lists in one request.
    pub(crate) request_elements_max: usize,
    /// Open connections.
    pub(crate) admission: Arc<Admission>,
    /// Descriptors that neither log files nor these connections can need.
    pub(crate) spare_descriptors: usize,
    /// Descriptors for further connections to the HTTP API, which its callers keep open.
    pub(crate) pool_descriptors: usize,
    /// Connections before the end of their handshake.
    pub(crate) handshakes: Arc<ConnectionSlots>,
    pub(crate) memory: ConnectionMemory,
}

impl ConnectionLimits {
    /// The configured limits for clients. Of the `descriptors_max` descriptors of this process,
    /// `log_files_max` are kept for log files, so that connections never prevent a new segment.
    pub(crate) fn of(
        settings: &Settings,
        metrics: &ConnectionMetrics,
        descriptors_max: u64,
        log_files_max: usize,
    ) -> Self {
        let bytes = |size: ByteSize| usize::try_from(size.bytes()).unwrap_or(usize::MAX);
        let count = |number: u32| usize::try_from(number).unwrap_or(usize::MAX);
        let possible = connections_for(descriptors_max, log_files_max);
        let pool_descriptors = pool_descriptors(possible);
        let possible = possible - pool_descriptors;
        let connections_max = count(settings.connections_max).min(possible);
        Self {
            frame_bytes_max: bytes(settings.frame_bytes_max),
            requests_in_flight_max: count(settings.requests_in_flight_max),
            bytes_in_flight_max: bytes(settings.bytes_in_flight_max),
            idle_max: settings.connection_idle_ms_max.duration(),
            handshake_max: settings.handshake_ms_max.duration(),
            slow_reader_max: settings.slow_reader_ms_max.duration(),
            frame_max: settings.slow_reader_ms_max.duration(),
            request_timeout_max: REQUEST_TIMEOUT_MAX,
            request_elements_max: count(settings.request_elements_max),
            admission: Admission::new(connections_max, per_address(settings, connections_max)),
            spare_descriptors: possible - connections_max,
            pool_descriptors,
            handshakes: ConnectionSlots::new(count(settings.handshakes_max)),
            memory: ConnectionMemory::new(
                bytes(settings.request_memory_bytes_max),
                bytes(settings.answer_memory_bytes_max),
                metrics,
            ),
        }
    }

    /// The limits for other brokers, which no setting changes.
    pub(crate) fn for_brokers(metrics: &ConnectionMetrics) -> Self {
        Self {
            frame_bytes_max: BROKER_FRAME_BYTES_MAX,
            requests_in_flight_max: BROKER_REQUESTS_MAX,
            bytes_in_flight_max: BROKER_FRAME_BYTES_MAX,
            idle_max: BROKER_SILENT_MAX,
            handshake_max: BROKER_HANDSHAKE_MAX,
            slow_reader_max: BROKER_SILENT_MAX,
            frame_max: BROKER_FRAME_MAX,
            request_timeout_max: REQUEST_TIMEOUT_MAX,
            request_elements_max: ELEMENTS_MAX,
            admission: Admission::new(BROKERS_MAX, BROKERS_MAX),
            spare_descriptors: 0,
            pool_descriptors: 0,
            handshakes: ConnectionSlots::new(BROKER_HANDSHAKES_MAX),
            memory: ConnectionMemory::new(BROKER_MEMORY_BYTES, BROKER_MEMORY_BYTES, metrics),
        }
    }

    /// How long the broker works on a request: as long as its client waits, up to the broker's own
    /// limit.
    pub(crate) fn request_timeout(&self, client: Option<Duration>) -> Duration {
        client.map_or(self.request_timeout_max, |client| client.min(self.request_timeout_max))
    }
}

/// How many connections the descriptors of this process allow.
fn connections_for(descriptors_max: u64, log_files_max: usize) -> usize {
    let log_files = u64::try_from(log_files_max).unwrap_or(u64::MAX);
    let left = descriptors_max.saturating_sub(log_files).saturating_sub(OTHER_DESCRIPTORS);
    usize::try_from(left).unwrap_or(usize::MAX).max(1)
}

/// The share of the HTTP API in the descriptors for `connections`.
fn pool_descriptors(connections: usize) -> usize {
    (connections.saturating_sub(POOL_DESCRIPTORS_AFTER) / 8).min(POOL_DESCRIPTORS_MAX)
}

/// The limit for one address. If the settings leave room for other addresses, but the descriptors
/// allow only `connections_max`, a fifth of those connections stays for the others.
fn per_address(settings: &Settings, connections_max: usize) -> usize {
    let wanted = usize::try_from(settings.connections_per_address_max).unwrap_or(usize::MAX);
    let leaves_room = settings.connections_per_address_max < settings.connections_max;
    if leaves_room && wanted >= connections_max {
        return (connections_max - connections_max / 5).max(PER_ADDRESS_MIN);
    }
    wanted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_gets_thousands_but_not_all_connections() {
        let settings = Settings::default();
        let limits = [10_000, 5_000, 1_100].map(|possible| per_address(&settings, possible));
        assert_eq!(limits, [8_000, 4_000, 1_000]);
    }

    #[test]
    fn http_pools_get_descriptors_unless_they_are_scarce() {
        assert_eq!([1, 464, 4_960, 9_840].map(pool_descriptors), [0, 0, 370, 448]);
    }

    #[test]
    fn connections_leave_descriptors_for_log_files() {
        assert_eq!(connections_for(1024, 400), 464);
        assert_eq!(connections_for(100, 400), 1);
    }
}
