//! The table of clients, with a clock that the test sets.

use std::sync::Arc;
use std::time::Duration;

use thalweg_auth::FormerPasswordFlag;
use thalweg_config::BrokerConfig;
use thalweg_metrics::Metrics;
use thalweg_protocol::native::{ClientEntry, ListClientsRequest, ListClientsResponse};
use thalweg_protocol::{TimestampMs, TopicId};
use thalweg_runtime::{Clock, ManualClock, Monotonic};
use thalweg_safeguards::MutexExt;

use super::list::list;
use super::meter::TOPIC_ENTRIES_MAX;
use super::table::{CLOSED_MAX, KEPT, NEW_CLIENTS_PER_SWEEP};
use super::usage::{Meter, TOPICS_PER_CLIENT_MAX};
use super::{ClientName, ClientTable, ListedConnection};

/// The number of the topic that the caller may not see.
const HIDDEN: u128 = 9;

struct Broker {
    clock: Arc<ManualClock>,
    metrics: Arc<Metrics>,
    table: ClientTable,
}

fn topic(number: u128) -> TopicId {
    TopicId::from_bytes(number.to_be_bytes())
}

impl Broker {
    fn new() -> Self {
        let clock = Arc::new(ManualClock::new(TimestampMs::new(0)));
        let metrics = Metrics::new(&BrokerConfig::default());
        let table = ClientTable::new(Arc::clone(&metrics.users), Arc::<ManualClock>::clone(&clock));
        Self { clock, metrics, table }
    }

    fn connect(&self, user: &str, client_id: &str) -> ListedConnection {
        let name = ClientName::new(user, client_id, [192, 0, 2, 7].into(), "library/1");
        let connection = self.table.add(name, FormerPasswordFlag::default());
        connection.meter().connected();
        connection
    }

    fn list(
        &self,
        user: Option<&str>,
        wanted: Option<&str>,
        clients_max: u32,
    ) -> ListClientsResponse {
        let user = user.map(str::to_owned);
        let request = ListClientsRequest { user, topic: wanted.map(str::to_owned), clients_max };
        let name_of =
            |id| (1..HIDDEN).find(|number| topic(*number) == id).map(|it| format!("t{it}"));
        list(&self.table, &request, name_of, |_| true, self.clock.now())
    }

    fn all(&self) -> Vec<ClientEntry> {
        self.list(None, None, u32::MAX).clients
    }

    fn ids(&self) -> Vec<String> {
        self.all().into_iter().map(|client| client.client_id).collect()
    }
}

#[test]
fn recent_count_follows_a_steady_rate_and_fades() {
    let mut meter = Meter::default();
    for ms in (0..35_000).step_by(100) {
        meter.add(10, Monotonic::from_ms(ms));
    }
    let recent = [35_000, 40_000, 45_000, 50_000].map(|ms| meter.recent(Monotonic::from_ms(ms)));
    assert_eq!(recent, [1_000, 500, 250, 0]);
    assert_eq!(meter.total(), 3_500);
}

#[test]
fn current_rate_outranks_a_large_past() {
    let broker = Broker::new();
    let earlier = broker.connect("ann", "earlier");
    earlier.meter().wrote(topic(1), 1 << 40);
    broker.clock.advance(Duration::from_secs(30));
    broker.connect("bob", "closed").meter().read([(topic(1), 1 << 20)]);
    let clients = broker.all();
    let shown: Vec<_> = clients.iter().map(|it| (&*it.client_id, it.connections)).collect();
    assert_eq!(shown, [("closed", 0), ("earlier", 1)]);
    assert_eq!(clients[1].total.written_bytes, 1 << 40);
}

#[test]
fn every_kind_of_load_can_come_first() {
    let broker = Broker::new();
    broker.connect("ann", "steady").meter().wrote(topic(1), 5 << 20);
    for _ in 0..50 {
        broker.connect("bob", "loop");
    }
    assert_eq!(broker.ids()[0], "loop");
    broker.connect("cat", "poll").meter().requested(10_000, broker.clock.now());
    assert_eq!(broker.ids()[0], "poll");
    broker.connect("dan", "create").meter().created_partitions(1_000);
    assert_eq!(broker.ids()[0], "create");
}

#[test]
fn topic_has_its_writers_and_even_idle_readers() {
    let broker = Broker::new();
    let writer = broker.connect("ann", "writer").meter();
    writer.wrote(topic(1), 100);
    writer.wrote(topic(2), 900);
    writer.wrote(topic(HIDDEN), 5_000);
    broker.connect("bob", "reader").meter().read([(topic(1), 0)]);
    broker.connect("cat", "elsewhere").meter().read([(topic(2), 7)]);
    let clients = broker.list(None, Some("t1"), 10).clients;
    let shown: Vec<_> =
        clients.iter().map(|it| (&*it.client_id, it.total.written_bytes, it.is_reader)).collect();
    assert_eq!(shown, [("writer", 100, false), ("reader", 0, true)]);

    assert_eq!(broker.list(Some("ann"), None, 10).clients[0].topics, ["t2", "t1"]);
    let sums = broker.list(None, None, 0);
    let topics: Vec<_> =
        sums.topics.iter().map(|it| (&*it.topic, it.written_bytes, it.read_bytes)).collect();
    assert_eq!(topics, [("t1", 100, 0), ("t2", 900, 7)]);
    assert_eq!(sums.omitted, 3);
}

#[test]
fn only_closed_clients_are_forgotten() {
    let broker = Broker::new();
    let _open = broker.connect("ann", "open");
    broker.connect("ann", "closed");
    broker.clock.advance(KEPT / 2);
    assert_eq!(broker.ids().len(), 2);
    broker.clock.advance(KEPT / 2);
    assert_eq!(broker.ids(), ["open"]);
}

#[test]
fn long_texts_are_truncated_between_characters() {
    let name = ClientName::new("ann", &"ä".repeat(200), [192, 0, 2, 7].into(), &"€".repeat(99));
    assert_eq!(*name.client_id, "ä".repeat(127));
    assert_eq!(*name.library, "€".repeat(21));
}

#[test]
#[ignore = "slow: adds 100,000 clients"]
fn many_ids_are_bounded_and_stay_in_their_sum() {
    let broker = Broker::new();
    let _open = broker.connect("bob", "open");
    let series = broker.metrics.render().lines().count();
    for id in 0..100_000 {
        broker.connect("bob", &id.to_string()).meter().wrote(topic(1), 10);
    }
    broker.connect("ann", "late");
    let clients = broker.all();
    assert!(clients.len() <= CLOSED_MAX + NEW_CLIENTS_PER_SWEEP + 2, "{}", clients.len());
    assert_eq!(clients[0].client_id, "(other)");
    assert_eq!(clients.iter().map(|it| it.total.written_bytes).sum::<u64>(), 1_000_000);
    assert!(["open", "late"].iter().all(|id| clients.iter().any(|it| it.client_id == *id)));
    let text = broker.metrics.render();
    assert_eq!(text.lines().filter(|line| !line.contains("\"ann\"")).count(), series);
}

#[test]
#[ignore = "slow: adds 20,000 users"]
fn many_users_are_bounded() {
    let broker = Broker::new();
    for user in 0..20_000 {
        broker.connect(&user.to_string(), "app");
    }
    assert!(broker.all().len() <= 2 * (CLOSED_MAX + NEW_CLIENTS_PER_SWEEP));
    let text = broker.metrics.render();
    let series = text.lines().filter(|line| line.starts_with("thalweg_user_requests_total{"));
    assert_eq!(series.count(), 501);
}

#[test]
fn entries_for_topics_are_bounded() {
    let broker = Broker::new();
    for id in 0..110 {
        let reads = (1..=2_100).map(|number| (topic(number), 1));
        broker.connect("ann", &id.to_string()).meter().read(reads);
    }
    let entries = || -> Vec<usize> {
        let clients = broker.table.clients();
        clients.iter().map(|client| client.state.locked().usage.topics().len()).collect()
    };
    assert_eq!(entries().into_iter().max(), Some(TOPICS_PER_CLIENT_MAX));
    assert_eq!(entries().into_iter().sum::<usize>(), TOPIC_ENTRIES_MAX);
    broker.clock.advance(Duration::from_mins(1));
    broker.connect("bob", "late").meter().wrote(topic(1), 1);
    assert_eq!(broker.list(Some("bob"), None, 1).clients[0].topics, ["t1"]);
}
