//! Lists the clients of this broker.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use thalweg_protocol::TopicId;
use thalweg_protocol::native::{
    ClientEntry, ClientRefusalEntry, ListClientsRequest, ListClientsResponse, TopicTrafficEntry,
};
use thalweg_runtime::{Monotonic, run_blocking};
use thalweg_safeguards::MutexExt;

use super::meter::MeteredClient;
use super::name::ClientName;
use super::table::{ClientTable, KEPT};
use super::usage::{Meter, TopicUsage};
use crate::api::{Authorized, Call, Checked, Guard, Operation, Permit, Resource, Started};

/// The most clients in a response.
const CLIENTS_MAX: u32 = 20_000;

/// The most topics, and the most refusals, that are named for each client.
const NAMED_TOPICS_MAX: usize = 3;

impl Call for ListClientsRequest {
    type Response = ListClientsResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.require(Operation::Describe, Resource::Cluster)?;
        if let Some(topic) = &self.topic {
            guard.require(Operation::Describe, Resource::Topic(topic))?;
        }
        Ok(Permit::whole())
    }

    /// Thousands of clients would keep a worker thread from its connections for too long.
    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let view = Guard::new(&services, &context).view();
        Started::pending(run_blocking(move || {
            let name_of = |topic| Some(view.topic(topic)?.name.to_string());
            let shows = |resource: Resource<'_>| view.allows(Operation::Describe, resource);
            Ok(list(&services.client_table, &self, name_of, shows, services.clock.now()))
        }))
    }
}

/// `name_of` returns the name of a topic, unless it is deleted or hidden from the caller. `shows`
/// says whether the caller may see a refusal for a resource.
pub(super) fn list(
    table: &ClientTable,
    request: &ListClientsRequest,
    name_of: impl Fn(TopicId) -> Option<String>,
    shows: impl Fn(Resource<'_>) -> bool,
    now: Monotonic,
) -> ListClientsResponse {
    let wanted = request.topic.as_deref();
    let name_of = |topic| name_of(topic).filter(|name| wanted.is_none_or(|wanted| wanted == name));
    let is_listed = |resource: Resource<'_>| {
        wanted.is_none_or(|wanted| resource == Resource::Topic(wanted)) && shows(resource)
    };
    let mut listing = ClientListing {
        name_of,
        topics: BTreeMap::new(),
        refusals: refusals_by_client(table, is_listed, now),
        has_topic_filter: wanted.is_some(),
        now,
    };
    let is_of_user = |client: &Arc<MeteredClient>| {
        request.user.as_deref().is_none_or(|user| user == &*client.name.user)
    };
    let chosen = table.clients().into_iter().filter(is_of_user);
    let mut clients: Vec<_> = chosen.filter_map(|client| listing.add(&client)).collect();
    clients.sort_by_key(|client| Reverse((client.recent.load(), client.total.load())));
    let count = u32::try_from(clients.len()).unwrap_or(u32::MAX);
    let shown = count.min(request.clients_max).min(CLIENTS_MAX);
    clients.truncate(usize::try_from(shown).unwrap_or(usize::MAX));
    let is_busy = |topic: &TopicTrafficEntry| topic.written_bytes > 0 || topic.read_bytes > 0;
    let topics = listing.topics.into_values().flatten().filter(is_busy).collect();
    ListClientsResponse { clients, omitted: count - shown, topics }
}

fn refusals_by_client(
    table: &ClientTable,
    is_listed: impl Fn(Resource<'_>) -> bool,
    now: Monotonic,
) -> HashMap<Arc<ClientName>, Vec<ClientRefusalEntry>> {
    let mut by_client: HashMap<_, Vec<_>> = HashMap::new();
    for refusal in table.refusals(KEPT) {
        let entries = by_client.entry(Arc::clone(&refusal.client)).or_default();
        if entries.len() < NAMED_TOPICS_MAX && is_listed(refusal.resource()) {
            let topic = if let Resource::Topic(topic) = refusal.resource() { topic } else { "" };
            entries.push(ClientRefusalEntry {
                topic: topic.to_owned(),
                reason: refusal.reason.to_string(),
                count: refusal.count,
                age_ms: u64::try_from(now.since(refusal.latest).as_millis()).unwrap_or(u64::MAX),
            });
        }
    }
    by_client
}

/// Describes clients, and sums their traffic by topic.
struct ClientListing<F> {
    name_of: F,
    /// `None` for a topic that the response leaves out.
    topics: BTreeMap<TopicId, Option<TopicTrafficEntry>>,
    refusals: HashMap<Arc<ClientName>, Vec<ClientRefusalEntry>>,
    /// Whether the request names a topic.
    has_topic_filter: bool,
    now: Monotonic,
}

impl<F: Fn(TopicId) -> Option<String>> ClientListing<F> {
    /// `None` for a client that has not tried to use the topic of the request.
    fn add(&mut self, client: &MeteredClient) -> Option<ClientEntry> {
        let now = self.now;
        // A copy, so that the client's requests do not wait for the checks of rights.
        let state = client.state.locked();
        let connections = u32::try_from(state.connections()).unwrap_or(u32::MAX);
        let uses_former_password = state.uses_former_password();
        let mut usage = state.usage.clone();
        drop(state);
        let shown = usage.topics().iter().filter(|used| self.add_traffic(used));
        let mut topics: Vec<TopicUsage> = shown.copied().collect();
        let refusals = self.refusals.remove(&client.name).unwrap_or_default();
        if self.has_topic_filter {
            let used = topics.first();
            if used.is_none() && refusals.is_empty() {
                return None;
            }
            usage.written_bytes = used.map_or_default(|used| used.written_bytes);
            usage.read_bytes = used.map_or_default(|used| used.read_bytes);
            usage.last_active = used.map_or(usage.last_active, |used| used.last_used);
        }
        topics.sort_by_cached_key(|used| {
            let bytes = used.written_bytes.recent(now).saturating_add(used.read_bytes.recent(now));
            Reverse((bytes, used.last_used))
        });
        let name = |used: &TopicUsage| Some(self.topics.get(&used.topic)?.as_ref()?.topic.clone());
        Some(ClientEntry {
            user: client.name.user.to_string(),
            client_id: client.name.client_id.to_string(),
            host: client.name.address.map_or_default(|address| address.to_string()),
            library: client.name.library.to_string(),
            connections,
            uses_former_password,
            is_reader: topics.iter().any(|used| used.is_reader),
            idle_ms: u64::try_from(now.since(usage.last_active).as_millis()).unwrap_or(u64::MAX),
            total: usage.counts(Meter::total),
            recent: usage.counts(|meter| meter.recent(now)),
            topics: topics.iter().take(NAMED_TOPICS_MAX).filter_map(name).collect(),
            refusals,
        })
    }

    /// Returns whether the response may name the topic.
    fn add_traffic(&mut self, used: &TopicUsage) -> bool {
        let idle = |topic| TopicTrafficEntry { topic, written_bytes: 0, read_bytes: 0 };
        let entry = self.topics.entry(used.topic);
        let Some(sum) = entry.or_insert_with(|| (self.name_of)(used.topic).map(idle)) else {
            return false;
        };
        sum.written_bytes = sum.written_bytes.saturating_add(used.written_bytes.recent(self.now));
        sum.read_bytes = sum.read_bytes.saturating_add(used.read_bytes.recent(self.now));
        true
    }
}
