//! One client, or a sum of clients, as programs and people get it.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{ClientRefusal, ClientUsage, ListedClient};

use crate::rate::Rate;
use crate::values::{self, printable};

/// All connections with the same user, client id, address and library. In a sum by one of these
/// four, the other three are empty. Rates are those of about the last ten seconds. Totals count
/// since the brokers remember the client: they forget it an hour after its last connection, and
/// when they restart.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownClient {
    /// `ANONYMOUS` where no login is needed, and `(no login)` for connections that have ended
    /// before a required login.
    pub user: String,
    /// Any text that the client has chosen. `(other)` stands for the user's closed clients that did
    /// not fit into a broker's memory.
    pub client_id: String,
    /// Its IP address. The callers of the HTTP API have the address of the broker that serves them.
    pub address: String,
    /// The name and version that the client has given; empty if it has not.
    pub library: String,
    /// Its open connections.
    pub connections: u32,
    /// Whether it still uses its user's former password.
    pub former_password: bool,
    /// Whether it has asked for records, even if there were none.
    pub is_reader: bool,
    /// The time since it was last active.
    pub idle_ms: u64,
    /// Its busiest topics that the caller may describe.
    pub topics: Vec<String>,
    /// The connections that it has opened.
    pub connects: u64,
    pub connects_per_second: Rate,
    pub requests: u64,
    pub requests_per_second: Rate,
    /// The bytes of its batches that were appended, as stored.
    pub written_bytes: u64,
    pub written_bytes_per_second: Rate,
    /// The bytes that were fetched, delivered by a queue, or searched.
    pub read_bytes: u64,
    pub read_bytes_per_second: Rate,
    pub created_partitions: u64,
    pub created_partitions_per_second: Rate,
    /// The sum of the pauses that quotas have imposed on its connections.
    pub throttled_ms: u64,
    /// Whether a quota has recently paused it.
    pub is_throttled: bool,
    /// Its refusals in the last hour, the latest first.
    pub refusals: Vec<ShownRefusal>,
}

/// The refusals of a client's requests for one topic, group or transactional id.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownRefusal {
    /// The topic, which need not exist; empty if the requests were for something else.
    pub topic: String,
    /// The message of the latest refusal.
    pub reason: String,
    /// The number of refusals.
    pub count: u64,
    /// The time since the latest refusal.
    pub age_ms: u64,
}

impl ShownRefusal {
    fn of(refusal: ClientRefusal) -> Self {
        let ClientRefusal { topic, reason, count, age, .. } = refusal;
        Self { topic, reason, count, age_ms: values::ms(age) }
    }

    /// Such as "refused for orders 3 s ago".
    pub fn summary(&self) -> String {
        let subject =
            if self.topic.is_empty() { String::new() } else { format!(" for {}", self.topic) };
        printable(&format!(
            "refused{subject} {} ago",
            values::age(Duration::from_millis(self.age_ms))
        ))
    }

    pub fn with_reason(&self) -> String {
        format!("{}: {}", self.summary(), printable(&self.reason))
    }
}

/// The rate of a recent count.
pub(crate) fn rate(count: u64) -> Rate {
    Rate::of(i64::try_from(count).unwrap_or(i64::MAX), ClientUsage::RECENT)
}

impl ShownClient {
    pub(crate) fn of(client: ListedClient) -> Self {
        let ListedClient { total, recent, .. } = client;
        Self {
            user: client.user,
            client_id: client.client_id,
            address: client.host,
            library: client.library,
            connections: client.connections,
            former_password: client.uses_former_password,
            is_reader: client.is_reader,
            idle_ms: values::ms(client.idle),
            topics: client.topics,
            connects: total.connects,
            connects_per_second: rate(recent.connects),
            requests: total.requests,
            requests_per_second: rate(recent.requests),
            written_bytes: total.written_bytes,
            written_bytes_per_second: rate(recent.written_bytes),
            read_bytes: total.read_bytes,
            read_bytes_per_second: rate(recent.read_bytes),
            created_partitions: total.created_partitions,
            created_partitions_per_second: rate(recent.created_partitions),
            throttled_ms: total.throttled_ms,
            is_throttled: recent.throttled_ms > 0,
            refusals: client.refusals.into_iter().map(ShownRefusal::of).collect(),
        }
    }

    /// The time for which it was throttled; empty if it never was.
    pub fn throttled(&self) -> String {
        let time = Duration::from_millis(self.throttled_ms);
        if time.is_zero() { String::new() } else { values::age(time) }
    }

    /// Its use of the topic of its list, in words.
    pub const fn role(&self) -> &'static str {
        match (self.written_bytes > 0, self.is_reader) {
            (true, true) => "writes, reads",
            (true, false) => "writes",
            (false, true) => "reads",
            (false, false) => "is refused",
        }
    }

    /// Since when it is gone. A client with short connections is not gone between two of them.
    pub fn absence(&self) -> Option<String> {
        let idle = Duration::from_millis(self.idle_ms);
        let is_gone = self.connections == 0 && idle >= ClientUsage::RECENT;
        is_gone.then(|| format!("last seen {} ago", values::age(idle)))
    }

    /// The facts that have no column, and that may explain its rank, except for its refusals.
    pub fn remarks(&self) -> Vec<String> {
        let reconnects = self.connects_per_second >= Rate::from_tenths(10);
        let remarks = [
            self.is_throttled.then(|| "throttled now".to_owned()),
            reconnects.then(|| format!("{} new connections/s", self.connects_per_second.records())),
            (self.created_partitions > 0).then(|| {
                format!("created {}", values::count(self.created_partitions, "partition"))
            }),
            self.former_password.then(|| "former password".to_owned()),
            self.absence(),
        ];
        remarks.into_iter().flatten().collect()
    }
}
