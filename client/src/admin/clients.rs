//! The clients of the cluster, and what they use.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::BrokerId;
use thalweg_protocol::native::{ClientCounts, ClientEntry, ClientRefusalEntry, ListClientsRequest};

use super::Admin;
use crate::error::AdminError;

/// The clients to list; by default all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClientQuery {
    /// Only the clients of this user.
    pub user: Option<String>,
    /// Only the clients that use this topic or were refused it, with their bytes in this topic.
    pub topic: Option<String>,
    /// Only this many of the heaviest clients of each broker. A broker lists at most 20,000.
    pub limit: Option<u32>,
}

/// The clients of all brokers that have responded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClientListing {
    /// The heaviest first.
    pub clients: Vec<ListedClient>,
    /// The most clients that a broker has left out because of a limit.
    pub omitted: u32,
    /// The recent usage of each busy topic that the user may describe, by name. Only the bytes are
    /// set, and they include those of omitted clients.
    pub topics: BTreeMap<String, ClientUsage>,
    /// The brokers that have not responded.
    pub silent: Vec<BrokerId>,
}

/// All connections with the same user, client id, address and library. A client chooses its id and
/// the name of its library, so they may contain any character.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListedClient {
    /// Its user; `ANONYMOUS` where no login is needed, and `(no login)` for connections that have
    /// ended before a required login.
    pub user: String,
    /// The name that it gave. `(other)` stands for the user's closed clients that did not fit into
    /// a broker's memory.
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
    pub idle: Duration,
    /// Its usage since the brokers remember it.
    pub total: ClientUsage,
    /// Its usage during about the last [`ClientUsage::RECENT`].
    pub recent: ClientUsage,
    /// Its busiest topics that the user may describe: up to three from each broker.
    pub topics: Vec<String>,
    /// Its refusals in the last hour, the latest first: up to three from each broker.
    pub refusals: Vec<ClientRefusal>,
}

/// The refusals of a client's requests for one topic, group or transactional id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClientRefusal {
    /// The topic, which need not exist; empty if the requests were for something else.
    pub topic: String,
    /// The message of the latest refusal.
    pub reason: String,
    /// The number of refusals.
    pub count: u64,
    /// The time since the latest refusal.
    pub age: Duration,
}

/// The usage of clients during some time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClientUsage {
    /// The connections that were opened.
    pub connects: u64,
    /// The requests.
    pub requests: u64,
    /// The bytes of the batches that were appended, as stored.
    pub written_bytes: u64,
    /// The bytes that were fetched, delivered by a queue, or searched.
    pub read_bytes: u64,
    /// The partitions that were created.
    pub created_partitions: u64,
    /// The sum of the pauses that quotas have imposed on connections, in milliseconds.
    pub throttled_ms: u64,
}

impl ClientUsage {
    /// The period of recent usage.
    pub const RECENT: Duration = Duration::from_secs(ClientCounts::RECENT_SECONDS as u64);

    /// One measure for all kinds of usage, by which clients are ranked: the bytes, plus a weight
    /// for each request, new connection and new partition. Later releases may change the weights.
    pub const fn load(&self) -> u64 {
        let Self {
            connects,
            requests,
            written_bytes,
            read_bytes,
            created_partitions,
            throttled_ms,
        } = *self;
        ClientCounts {
            connects,
            requests,
            written_bytes,
            read_bytes,
            created_partitions,
            throttled_ms,
        }
        .load()
    }

    const fn of(counts: ClientCounts) -> Self {
        let ClientCounts {
            connects,
            requests,
            written_bytes,
            read_bytes,
            created_partitions,
            throttled_ms,
        } = counts;
        Self { connects, requests, written_bytes, read_bytes, created_partitions, throttled_ms }
    }

    const fn absorb(&mut self, other: Self) {
        self.connects = self.connects.saturating_add(other.connects);
        self.requests = self.requests.saturating_add(other.requests);
        self.written_bytes = self.written_bytes.saturating_add(other.written_bytes);
        self.read_bytes = self.read_bytes.saturating_add(other.read_bytes);
        self.created_partitions = self.created_partitions.saturating_add(other.created_partitions);
        self.throttled_ms = self.throttled_ms.saturating_add(other.throttled_ms);
    }
}

/// The most topics, and the most refusals, of a sum of clients.
const TOPICS_MAX: usize = 10;

impl ListedClient {
    /// Sums the clients whose user, client id, address and library are equal, and puts the heaviest
    /// first. To sum by user alone, clear the other three texts first.
    pub fn summed(mut clients: Vec<Self>) -> Vec<Self> {
        let weight = |client: &Self| Reverse((client.recent.load(), client.total.load()));
        // The topics of the heaviest part come first.
        clients.sort_by(|a, b| a.names().cmp(&b.names()).then_with(|| weight(a).cmp(&weight(b))));
        clients.dedup_by(|next, sum| {
            let is_same = next.names() == sum.names();
            if is_same {
                sum.absorb(next);
            }
            is_same
        });
        clients.sort_by_key(weight);
        clients
    }

    const fn names(&self) -> [&String; 4] {
        [&self.user, &self.client_id, &self.host, &self.library]
    }

    fn absorb(&mut self, other: &Self) {
        self.connections = self.connections.saturating_add(other.connections);
        self.uses_former_password |= other.uses_former_password;
        self.is_reader |= other.is_reader;
        self.idle = self.idle.min(other.idle);
        self.total.absorb(other.total);
        self.recent.absorb(other.recent);
        for topic in &other.topics {
            if self.topics.len() < TOPICS_MAX && !self.topics.contains(topic) {
                self.topics.push(topic.clone());
            }
        }
        for theirs in &other.refusals {
            let is_same = |ours: &&mut ClientRefusal| {
                ours.topic == theirs.topic
                    && (!ours.topic.is_empty() || ours.reason == theirs.reason)
            };
            match self.refusals.iter_mut().find(is_same) {
                Some(ours) => {
                    let count = ours.count.saturating_add(theirs.count);
                    if theirs.age < ours.age {
                        ours.clone_from(theirs);
                    }
                    ours.count = count;
                }
                None => self.refusals.push(theirs.clone()),
            }
        }
        self.refusals.sort_by_key(|refusal| refusal.age);
        self.refusals.truncate(TOPICS_MAX);
    }

    fn of(entry: ClientEntry) -> Self {
        let refusal = |ClientRefusalEntry { topic, reason, count, age_ms }| ClientRefusal {
            topic,
            reason,
            count,
            age: Duration::from_millis(age_ms),
        };
        Self {
            user: entry.user,
            client_id: entry.client_id,
            host: entry.host,
            library: entry.library,
            connections: entry.connections,
            uses_former_password: entry.uses_former_password,
            is_reader: entry.is_reader,
            idle: Duration::from_millis(entry.idle_ms),
            total: ClientUsage::of(entry.total),
            recent: ClientUsage::of(entry.recent),
            topics: entry.topics,
            refusals: entry.refusals.into_iter().map(refusal).collect(),
        }
    }
}

impl Admin {
    /// The clients of all brokers, the heaviest first. A broker remembers a client for up to an
    /// hour after its last connection, but not across a restart. Needs the right `describe` on the
    /// cluster, and on the query's topic.
    pub async fn list_clients(&self, query: &ClientQuery) -> Result<ClientListing, AdminError> {
        let ClientQuery { user, topic, limit } = query.clone();
        let request = ListClientsRequest { user, topic, clients_max: limit.unwrap_or(u32::MAX) };
        let mut listing = ClientListing::default();
        for (broker, answer) in self.ask_all(&request).await? {
            match answer {
                Ok(response) => {
                    listing.clients.extend(response.clients.into_iter().map(ListedClient::of));
                    listing.omitted = listing.omitted.max(response.omitted);
                    for traffic in response.topics {
                        listing.topics.entry(traffic.topic).or_default().absorb(ClientUsage {
                            written_bytes: traffic.written_bytes,
                            read_bytes: traffic.read_bytes,
                            ..ClientUsage::default()
                        });
                    }
                }
                Err(_) => listing.silent.push(broker),
            }
        }
        listing.clients = ListedClient::summed(listing.clients);
        Ok(listing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_of_a_client_are_summed_heaviest_first() {
        let part = |client_id: &str, read_bytes, topic: &str| ListedClient {
            client_id: client_id.to_owned(),
            connections: 1,
            recent: ClientUsage { read_bytes, ..ClientUsage::default() },
            topics: vec![topic.to_owned()],
            ..ListedClient::default()
        };
        let parts = vec![part("shop", 2, "a"), part("mail", 5, "a"), part("shop", 4, "b")];
        let sums = ListedClient::summed(parts);
        let shown: Vec<_> =
            sums.iter().map(|it| (&*it.client_id, it.connections, it.recent.read_bytes)).collect();
        assert_eq!(shown, [("shop", 2, 6), ("mail", 1, 5)]);
        assert_eq!(sums[0].topics, ["b", "a"]);
    }
}
