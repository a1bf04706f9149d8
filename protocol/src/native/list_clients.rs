//! The clients of one broker, and what they use.

use super::wire::message;
use super::{Api, Request};

message! {
    /// Lists the clients of a broker, the heaviest first. A client is all connections with the same
    /// user, client id, address and library. A broker remembers it for up to an hour after its last
    /// connection, but not across a restart. A tool sums the responses of all brokers.
    ///
    /// Needs the right `describe` on the cluster, and on `topic`. The response names only topics
    /// that the user may describe.
    pub struct ListClientsRequest {
        /// Only the clients of this user.
        pub user: Option<String>,
        /// Only the clients that use this topic or were refused it, with their bytes in this topic.
        pub topic: Option<String>,
        /// The most clients in the response. The broker lists at most 20,000.
        pub clients_max: u32,
    }

    /// The clients of the responding broker.
    pub struct ListClientsResponse {
        /// The heaviest first.
        pub clients: Vec<ClientEntry>,
        /// The number of lighter clients that did not fit.
        pub omitted: u32,
        /// The topics that these clients, including the omitted ones, have recently used.
        pub topics: Vec<TopicTrafficEntry>,
    }

    /// One client. Its id and library are any texts that it has chosen.
    pub struct ClientEntry {
        /// Its user; `ANONYMOUS` where no login is needed, and `(no login)` for connections that
        /// have ended before a required login.
        pub user: String,
        /// The name that it gave. `(other)` stands for the user's closed clients that did not fit
        /// into the broker's memory.
        pub client_id: String,
        /// Its IP address; empty for `(other)`.
        pub host: String,
        /// The name and version of its library; empty if it has not named them.
        pub library: String,
        /// Its open connections.
        pub connections: u32,
        /// Whether it uses its user's former password.
        pub uses_former_password: bool,
        /// Whether it has asked for records, even if there were none.
        pub is_reader: bool,
        /// The time since it was last active.
        pub idle_ms: u64,
        /// Its usage since the broker remembers it.
        pub total: ClientCounts,
        /// Its usage in about the last ten seconds.
        pub recent: ClientCounts,
        /// Up to three of its topics, the busiest first.
        pub topics: Vec<String>,
        /// Up to three of its refusals in the last hour, the latest first.
        pub refusals: Vec<ClientRefusalEntry> where version >= 1,
    }

    /// The refusals of a client's requests for one topic, group or transactional id.
    pub struct ClientRefusalEntry {
        /// The topic, which need not exist; empty if the requests were for something else.
        pub topic: String,
        /// The message of the latest refusal.
        pub reason: String,
        /// The number of refusals.
        pub count: u64,
        /// The time since the latest refusal.
        pub age_ms: u64,
    }

    /// The usage of a client during some time.
    #[derive(Copy, Default)]
    pub struct ClientCounts {
        /// The connections that it has opened.
        pub connects: u64,
        /// Its requests.
        pub requests: u64,
        /// The bytes of its batches that were appended, as stored.
        pub written_bytes: u64,
        /// The bytes that were fetched, delivered by a queue, or searched.
        pub read_bytes: u64,
        /// The partitions that it has created through this broker.
        pub created_partitions: u64,
        /// The sum of the pauses that quotas have imposed on its connections.
        pub throttled_ms: u64,
    }

    /// The usage of a topic in about the last ten seconds.
    pub struct TopicTrafficEntry {
        /// The topic.
        pub topic: String,
        /// The bytes that clients have written.
        pub written_bytes: u64,
        /// The bytes that clients have read.
        pub read_bytes: u64,
    }
}

impl ClientCounts {
    /// The period of recent usage, in seconds.
    pub const RECENT_SECONDS: u32 = 10;

    /// One measure for all kinds of usage, by which clients are ranked: the bytes, plus 4 KiB for
    /// each request, 256 KiB for each new connection, and 1 MiB for each new partition. These are
    /// roughly the bytes that cost a broker as much work.
    pub const fn load(&self) -> u64 {
        self.written_bytes
            .saturating_add(self.read_bytes)
            .saturating_add(self.requests.saturating_mul(4 * 1024))
            .saturating_add(self.connects.saturating_mul(256 * 1024))
            .saturating_add(self.created_partitions.saturating_mul(1024 * 1024))
    }
}

impl Request for ListClientsRequest {
    const API: Api = Api::ListClients;
    type Response = ListClientsResponse;
}
