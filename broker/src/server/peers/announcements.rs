//! Lets brokers find each other at addresses that the metadata does not have yet.
//!
//! A broker registers new addresses with the controller, but voters that have all moved cannot
//! elect one. So a broker announces its addresses to every broker that it can reach until it is
//! registered. Each reply names all addresses that the other broker knows, and these get the next
//! announcements. One address that works is therefore enough.
//!
//! Announced addresses are only candidates: the handshake checks which broker answers there.

use std::collections::HashSet;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use thalweg_cluster::{
    Broker, CallHandler, ClusterCall, ClusterReply, ControllerCallFailure, Endpoint,
};
use thalweg_config::Address;
use thalweg_protocol::native::Purpose;
use thalweg_protocol::{BrokerId, ErrorCode};
use tokio::time::{Instant, MissedTickBehavior};

use super::greeting::call_once;
use super::links::PeerLinks;
use super::open::Candidate;
use super::resolver::resolve;

/// The time between announcements. A start that finds its controller at once needs none.
const INTERVAL: Duration = Duration::from_millis(500);

/// The time for a name to be resolved, and for a broker to reply.
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// A call and its reply name brokers with their addresses.
type Addresses = Vec<(BrokerId, Vec<Endpoint>)>;

/// This broker's part in the announcements.
#[derive(Clone, Debug)]
pub(in crate::server) struct Announcer {
    pub(in crate::server) links: Arc<PeerLinks>,
    pub(in crate::server) broker: BrokerId,
    /// The addresses of this start.
    pub(in crate::server) endpoints: Vec<Endpoint>,
}

impl Announcer {
    /// Announces this broker whenever others may not know its addresses. Runs as long as the
    /// broker.
    pub(in crate::server) async fn run(&self) {
        let mut ticks = tokio::time::interval_at(Instant::now() + INTERVAL, INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // Each address has one call at a time, so that a silent address delays no other.
        let mut calls = FuturesUnordered::new();
        let mut called = HashSet::new();
        let mut named = HashSet::new();
        loop {
            tokio::select! {
                _ = ticks.tick() => {
                    for address in self.recipients(std::mem::take(&mut named)) {
                        if called.insert(address.clone()) {
                            calls.push(async move { (self.announce_at(&address).await, address) });
                        }
                    }
                }
                Some((replies, address)) = calls.next() => {
                    called.remove(&address);
                    named.extend(self.take_replies(replies));
                }
            }
        }
    }

    /// The addresses that get an announcement now. `named` come from the last replies. Once this
    /// broker is registered, the metadata has its addresses; but a fenced broker may get no
    /// metadata until it finds the controller.
    fn recipients(&self, named: HashSet<Address>) -> Vec<Address> {
        let image = self.links.image().filter(|image| !image.is_empty());
        let Some(image) = image else { return Vec::new() };
        let options = &self.links.options;
        let is_registered = image
            .broker(self.broker)
            .is_some_and(|broker| broker.incarnation == options.incarnation);
        let is_told = |other: &&Arc<Broker>| {
            let may_be_lost = other.fenced && image.controller() == self.broker;
            other.id != self.broker && (!is_registered || may_be_lost)
        };
        let known = image
            .brokers()
            .filter(is_told)
            .flat_map(|broker| self.links.announced.endpoints(broker));
        let mut recipients: Vec<Address> = known.map(address).collect();
        if !is_registered {
            recipients.extend(named.into_iter().chain(options.join.iter().cloned()));
        }
        recipients
    }

    /// Calls every broker behind an address. Returns the brokers that reply, each with the
    /// addresses that it knows.
    async fn announce_at(&self, address: &Address) -> Vec<(BrokerId, Addresses)> {
        let resolved = resolve(&address.host, address.port, Instant::now() + ANSWER_MAX).await;
        let credentials = &self.links.credentials();
        let deadline = Instant::now() + ANSWER_MAX;
        let calls = resolved.unwrap_or_default().into_iter().map(|socket| async move {
            let broker = self.broker;
            let endpoints = self.endpoints.clone();
            let call = ClusterCall::Announce { broker, endpoints };
            let candidates = [Candidate::resolved(&address.host, socket)];
            let peer = socket.to_string();
            match call_once(&peer, &candidates, Purpose::Joining, call, credentials, deadline).await
            {
                Ok((other, ClusterReply::Addresses(known))) => Some((other.broker, known)),
                _ => None,
            }
        });
        join_all(calls).await.into_iter().flatten().collect()
    }

    /// Notes what each broker says about itself. Returns the addresses of other brokers, which may
    /// be outdated until these brokers confirm them.
    fn take_replies(&self, replies: Vec<(BrokerId, Addresses)>) -> Vec<Address> {
        let mut named = Vec::new();
        for (sender, known) in replies {
            for (broker, endpoints) in known {
                if broker == sender {
                    self.note(broker, endpoints);
                } else if broker != self.broker {
                    named.extend(endpoints.into_iter().map(address));
                }
            }
        }
        named
    }

    fn note(&self, broker: BrokerId, endpoints: Vec<Endpoint>) {
        if let Some(image) = self.links.image() {
            self.links.announced.note(&image, broker, endpoints);
        }
    }

    /// The addresses of all brokers, as far as this one knows them.
    fn addresses(&self) -> Addresses {
        let image = self.links.image().unwrap_or_default();
        let others = image.brokers().filter(|other| other.id != self.broker);
        let others = others.map(|other| (other.id, self.links.announced.endpoints(other)));
        others.chain([(self.broker, self.endpoints.clone())]).collect()
    }
}

fn address(endpoint: Endpoint) -> Address {
    Address::new(endpoint.host, endpoint.port)
}

/// Replies to announcements, and passes all other calls on.
#[derive(Debug)]
pub(in crate::server) struct AnnouncementService {
    pub(in crate::server) announcer: Announcer,
    /// `None` while this broker is starting, and answers no other calls.
    pub(in crate::server) others: Option<Arc<dyn CallHandler>>,
}

impl CallHandler for AnnouncementService {
    fn answer(&self, call: ClusterCall, timeout: Duration) -> BoxFuture<'_, ClusterReply> {
        let reply = match (call, &self.others) {
            (ClusterCall::Announce { broker, endpoints }, _) => {
                self.announcer.note(broker, endpoints);
                ClusterReply::Addresses(self.announcer.addresses())
            }
            (call, Some(others)) => return others.answer(call, timeout),
            (_, None) => {
                let message = "it belongs to a cluster, and waits for its controller".to_owned();
                ClusterReply::Failed(ControllerCallFailure {
                    code: ErrorCode::NotController,
                    message,
                })
            }
        };
        Box::pin(ready(reply))
    }

    fn disconnected(&self, incarnation: u64) -> BoxFuture<'_, ()> {
        match &self.others {
            Some(others) => others.disconnected(incarnation),
            None => Box::pin(ready(())),
        }
    }
}
