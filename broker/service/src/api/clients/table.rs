//! The clients of this broker. Clients choose their ids, so the table bounds those that are closed;
//! the limits on connections bound the others.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_auth::FormerPasswordFlag;
use thalweg_metrics::UserSeries;
use thalweg_runtime::{Clock, Monotonic};
use thalweg_safeguards::MutexExt;

use super::meter::{ListedConnection, MeteredClient, Metering, TOPIC_ENTRIES_MAX};
use super::name::ClientName;
use super::refused::NotedRefusal;

/// The time for which a closed client, or a client's unused topic, is remembered.
pub(super) const KEPT: Duration = Duration::from_hours(1);

/// The closed clients that a sweep keeps.
pub(super) const CLOSED_MAX: usize = 5_000;

/// A sweep is due after this many new clients, or after `SWEEP_PERIOD`.
pub(super) const NEW_CLIENTS_PER_SWEEP: usize = 2_500;
const SWEEP_PERIOD: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub struct ClientTable {
    state: Mutex<State>,
    users: Arc<UserSeries>,
    metering: Arc<Metering>,
}

#[derive(Debug, Default)]
struct State {
    clients: HashMap<Arc<ClientName>, Arc<MeteredClient>>,
    swept_at: Monotonic,
    /// The number of clients after the last sweep.
    swept_count: usize,
}

/// A client without connections, and its claim to stay in the table.
struct ClosedClient {
    client: Arc<MeteredClient>,
    recent_load: u64,
    last_active: Monotonic,
    topics: usize,
}

impl ClientTable {
    pub fn new(users: Arc<UserSeries>, clock: Arc<dyn Clock>) -> Self {
        let metering = Arc::new(Metering {
            clock,
            topic_entries: AtomicUsize::new(0),
            refusals: Mutex::default(),
        });
        Self { state: Mutex::default(), users, metering }
    }

    /// Adds a connection to its client.
    pub fn add(&self, name: ClientName, former_password: FormerPasswordFlag) -> ListedConnection {
        let mut state = self.state.locked();
        self.sweep_if_due(&mut state);
        // Under the lock, so that no sweep takes the client for closed.
        ListedConnection::new(self.client(&mut state, name), former_password)
    }

    /// Removes the entry of a connection that was added again under a more exact name. Forgets the
    /// former client, unless another connection is open or was counted there.
    pub fn withdraw(&self, connection: ListedConnection) {
        let mut state = self.state.locked();
        let client = Arc::clone(&connection.client);
        drop(connection);
        let client_state = client.state.locked();
        if client_state.connections() == 0 && client_state.usage.connects.total() == 0 {
            state.clients.remove(&client.name);
        }
    }

    /// The refusals of all clients within this time, the latest first.
    pub(in crate::api) fn refusals(&self, within: Duration) -> Vec<NotedRefusal> {
        let now = self.metering.clock.now();
        let mut refusals = self.metering.refusals.locked().recent(within, now);
        refusals.sort_by_key(|refusal| Reverse(refusal.latest));
        refusals
    }

    pub(super) fn clients(&self) -> Vec<Arc<MeteredClient>> {
        let mut state = self.state.locked();
        self.sweep_if_due(&mut state);
        state.clients.values().cloned().collect()
    }

    fn client(&self, state: &mut State, name: ClientName) -> Arc<MeteredClient> {
        let client = state.clients.entry(Arc::new(name)).or_insert_with_key(|name| {
            Arc::new(MeteredClient {
                name: Arc::clone(name),
                state: Mutex::default(),
                user: self.users.of(&name.user),
                metering: Arc::clone(&self.metering),
            })
        });
        Arc::clone(client)
    }

    fn sweep_if_due(&self, state: &mut State) {
        let now = self.metering.clock.now();
        let has_grown = state.clients.len() >= state.swept_count + NEW_CLIENTS_PER_SWEEP;
        if !has_grown && now.since(state.swept_at) < SWEEP_PERIOD {
            return;
        }
        for client in remove_surplus(state, now) {
            // If even the sum of a user has to make room, only the metrics keep it.
            if client.name.address.is_some() {
                let others = self.client(state, ClientName::others_of(&client.name.user));
                others.state.locked().usage.absorb(&client.state.locked().usage, now);
            }
        }
        let topics = |client: &Arc<MeteredClient>| client.state.locked().usage.topics().len();
        let topic_entries = state.clients.values().map(topics).sum();
        self.metering.topic_entries.store(topic_entries, Ordering::Relaxed);
        state.swept_at = now;
        state.swept_count = state.clients.len();
    }
}

/// Forgets what is old. Then removes and returns the closed clients beyond the bounds: the
/// lightest, and among equals the oldest.
fn remove_surplus(state: &mut State, now: Monotonic) -> Vec<Arc<MeteredClient>> {
    let mut closed = Vec::new();
    state.clients.retain(|_, client| {
        let mut client_state = client.state.locked();
        client_state.usage.forget_topics(KEPT, now);
        if client_state.connections() > 0 {
            return true;
        }
        let usage = &client_state.usage;
        let is_kept = now.since(usage.last_active) < KEPT;
        closed.extend(is_kept.then(|| ClosedClient {
            client: Arc::clone(client),
            recent_load: usage.counts(|meter| meter.recent(now)).load(),
            last_active: usage.last_active,
            topics: usage.topics().len(),
        }));
        is_kept
    });
    closed.sort_unstable_by_key(|closed| {
        let is_sum = closed.client.name.address.is_none();
        Reverse((is_sum, closed.recent_load, closed.last_active))
    });
    let mut topics = 0;
    let mut surplus = Vec::new();
    for (rank, closed) in closed.into_iter().enumerate() {
        topics += closed.topics;
        // Half of the entries for topics stay free for the clients that are connected.
        if rank >= CLOSED_MAX || topics > TOPIC_ENTRIES_MAX / 2 {
            surplus.extend(state.clients.remove(&closed.client.name));
        }
    }
    surplus
}
