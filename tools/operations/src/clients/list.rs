//! Lists clients: chooses, sums and sorts them.

use std::cmp::Reverse;
use std::time::Duration;

use clap::ValueEnum;
use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_client::Admin;
use thalweg_client::admin::{ClientListing, ClientQuery, ClientUsage, ListedClient};
use thalweg_protocol::access::HTTP_CLIENT_ID;

use super::shown::ShownClient;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::values;

/// The time for the clients in a topic's description, which a silent broker must not delay for
/// long.
const OF_TOPIC_MAX: Duration = Duration::from_secs(3);

/// The most clients of each broker in that description.
const OF_TOPIC_CLIENTS_MAX: u32 = 100;

/// The client id of the commands.
pub const CLI_CLIENT_ID: &str = "thalweg-cli";

/// The clients that one row of the list sums.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Grouping {
    /// The connections with the same user, client id, address and library
    #[default]
    Client,
    /// The sum of all clients of a user
    User,
    /// The sum of all clients with the same id
    ClientId,
    /// The sum of all clients at an address
    Address,
    /// The sum of all clients with the same library and version
    Library,
}

/// The figure that puts a row first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum ClientOrder {
    /// The current bytes, requests, new connections and new partitions together
    #[default]
    Load,
    /// The bytes written per second
    Written,
    /// The bytes read per second
    Read,
    /// The requests per second
    Requests,
    /// The open connections
    Connections,
    /// The recent time throttled
    Throttled,
}

/// The clients to list, and how.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ClientSelection {
    /// Only the clients of this user.
    pub user: Option<String>,
    /// Only the clients that use this topic or were refused it, with their bytes in this topic.
    pub topic: Option<String>,
    /// Only the clients that still use a former password.
    pub former_password: bool,
    /// The clients that one row sums.
    pub by: Grouping,
    /// The figure that puts a row first.
    pub sort: ClientOrder,
}

#[derive(Clone, Debug)]
pub struct ClientList {
    pub clients: Vec<ShownClient>,
    /// The reason why clients are missing.
    pub gap: Option<String>,
}

impl ClientList {
    /// Fails if clients are missing, so that programs do not take the list for complete.
    pub fn check(&self) -> Result<(), Failure> {
        self.gap.as_ref().map_or(Ok(()), |gap| Err(Failure::new(FailureKind::Unavailable, gap)))
    }
}

impl Grouping {
    /// Clears the names in which the clients of one row may differ.
    fn generalise(self, client: &mut ListedClient) {
        let ListedClient { user, client_id, host, library, .. } = client;
        let names = [
            (Self::User, user),
            (Self::ClientId, client_id),
            (Self::Address, host),
            (Self::Library, library),
        ];
        for (grouping, name) in names {
            if !self.shows(grouping) {
                name.clear();
            }
        }
    }

    /// Whether the rows have the name by which `other` sums.
    pub fn shows(self, other: Self) -> bool {
        self == Self::Client || self == other
    }
}

impl ClientOrder {
    /// The current figure, and the total that decides among idle clients.
    fn key(self, client: &ListedClient) -> (u64, u64) {
        let ListedClient { recent, total, .. } = client;
        match self {
            // The console and the commands cause requests and connections while somebody watches,
            // which would outrank quiet applications.
            Self::Load if [HTTP_CLIENT_ID, CLI_CLIENT_ID].contains(&client.client_id.as_str()) => {
                (load_of_work(*recent), total.written_bytes.saturating_add(total.read_bytes))
            }
            Self::Load => (recent.load(), total.load()),
            Self::Written => (recent.written_bytes, total.written_bytes),
            Self::Read => (recent.read_bytes, total.read_bytes),
            Self::Requests => (recent.requests, total.requests),
            Self::Connections => (client.connections.into(), recent.connects),
            Self::Throttled => (recent.throttled_ms, total.throttled_ms),
        }
    }
}

/// The load, or 0 for a client that has neither moved records nor created partitions.
const fn load_of_work(usage: ClientUsage) -> u64 {
    let only_looks =
        usage.written_bytes == 0 && usage.read_bytes == 0 && usage.created_partitions == 0;
    if only_looks { 0 } else { usage.load() }
}

pub fn list<'a>(
    admin: &'a Admin,
    selection: &'a ClientSelection,
) -> BoxFuture<'a, Result<ClientList, Failure>> {
    Box::pin(async move {
        let mut query = ClientQuery::default();
        query.user.clone_from(&selection.user);
        query.topic.clone_from(&selection.topic);
        let listing = admin.list_clients(&query).await?;
        if let Some(topic) = selection.topic.as_ref().filter(|_| listing.clients.is_empty()) {
            // A mistyped name must not look like a topic that nobody uses.
            admin.describe_topic_metadata(topic).await?;
        }
        Ok(ClientList { gap: gap(&listing), clients: arranged(listing.clients, selection) })
    })
}

/// The heaviest writers and readers of a topic, at the brokers that respond. `None` if the user may
/// not describe the cluster.
pub async fn of_topic(admin: &Admin, topic: &str) -> Option<Vec<ShownClient>> {
    let mut query = ClientQuery::default();
    query.topic = Some(topic.to_owned());
    query.limit = Some(OF_TOPIC_CLIENTS_MAX);
    let listing = tokio::time::timeout(OF_TOPIC_MAX, Box::pin(admin.list_clients(&query)));
    Some(listing.await.ok()?.ok()?.clients.into_iter().map(ShownClient::of).collect())
}

pub(crate) fn arranged(
    mut clients: Vec<ListedClient>,
    selection: &ClientSelection,
) -> Vec<ShownClient> {
    clients.retain(|client| client.uses_former_password || !selection.former_password);
    for client in &mut clients {
        selection.by.generalise(client);
    }
    let mut clients = ListedClient::summed(clients);
    clients.sort_by_key(|client| Reverse(selection.sort.key(client)));
    clients.into_iter().map(ShownClient::of).collect()
}

fn gap(listing: &ClientListing) -> Option<String> {
    let of_brokers = |brokers: &[_], reason: &str| {
        let noun = if brokers.len() == 1 { "broker" } else { "brokers" };
        (!brokers.is_empty()).then(|| format!("{reason} {noun} {}", values::brokers(brokers)))
    };
    let omitted = || {
        let lightest = values::count(listing.omitted, "light client");
        format!("a broker has left out {lightest}, so name a user or a topic")
    };
    let reasons = [
        of_brokers(&listing.silent, "there is no answer from"),
        (listing.omitted > 0).then(omitted),
    ];
    let reasons: Vec<String> = reasons.into_iter().flatten().collect();
    (!reasons.is_empty())
        .then(|| format!("clients are missing from the list: {}", reasons.join("; ")))
}

#[cfg(test)]
mod tests {
    use thalweg_client::BrokerId;

    use super::*;

    fn client(user: &str, client_id: &str, written_bytes: u64, read_bytes: u64) -> ListedClient {
        let mut client = ListedClient::default();
        client.user = user.to_owned();
        client.client_id = client_id.to_owned();
        client.recent.written_bytes = written_bytes;
        client.recent.read_bytes = read_bytes;
        client.uses_former_password = client_id == "old";
        client
    }

    fn rows(selection: &ClientSelection) -> Vec<String> {
        let clients = vec![
            client("ann", "old", 400, 0),
            client("ann", "new", 300, 0),
            client("bob", "new", 0, 500),
        ];
        let row = |row: ShownClient| format!("{}/{}", row.user, row.client_id);
        arranged(clients, selection).into_iter().map(row).collect()
    }

    #[test]
    fn rows_are_chosen_summed_and_sorted() {
        let all = ClientSelection::default;
        assert_eq!(rows(&all()), ["bob/new", "ann/old", "ann/new"]);
        assert_eq!(rows(&ClientSelection { by: Grouping::User, ..all() }), ["ann/", "bob/"]);
        assert_eq!(rows(&ClientSelection { by: Grouping::ClientId, ..all() }), ["/new", "/old"]);
        assert_eq!(rows(&ClientSelection { sort: ClientOrder::Written, ..all() })[0], "ann/old");
        assert_eq!(rows(&ClientSelection { former_password: true, ..all() }), ["ann/old"]);
    }

    #[test]
    fn own_tools_rank_first_only_if_they_move_records() {
        for id in [HTTP_CLIENT_ID, CLI_CLIENT_ID] {
            let first = |written_bytes, sort| {
                let mut tool = client("ann", id, written_bytes, 0);
                tool.recent.requests = 100;
                let selection = ClientSelection { sort, ..ClientSelection::default() };
                arranged(vec![tool, client("bob", "shop", 9, 0)], &selection).remove(0).client_id
            };
            assert_eq!(first(0, ClientOrder::Load), "shop");
            assert_eq!(first(1, ClientOrder::Load), id);
            assert_eq!(first(0, ClientOrder::Requests), id);
        }
    }

    #[test]
    fn missing_brokers_are_named() {
        let mut listing = ClientListing::default();
        assert_eq!(gap(&listing), None);
        listing.silent = vec![BrokerId::new(2)];
        let expected = "clients are missing from the list: there is no answer from broker 2";
        assert_eq!(gap(&listing).as_deref(), Some(expected));
    }
}
