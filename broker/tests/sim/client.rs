//! A client process, with its role and its cache of partition leaders.

use std::collections::BTreeMap;
use std::time::Duration;

use fastrand::Rng;
use thalweg_protocol::{BrokerId, LeaderEpoch, TopicPartition};

use crate::consumer::Consumer;
use crate::machine::node_of;
use crate::messages::{Address, ClientRequest, ClientResponse, Message, Outgoing};
use crate::mirrors::Tasks;
use crate::producer::Producer;
use crate::queues::Worker;
use crate::schemas::Registrar;
use crate::transactions::{CommittedReader, Copier};
use crate::validation::Writer;

/// Time without an answer after which another broker is asked.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(500);

/// The target broker, the number of the request, and the request.
pub type AddressedRequest = (BrokerId, u64, ClientRequest);

/// The client's cache of partition leaders.
#[derive(Debug)]
pub struct Leaders {
    known: BTreeMap<TopicPartition, (BrokerId, LeaderEpoch)>,
    /// Answers with an older leader epoch are ignored.
    newest: BTreeMap<TopicPartition, LeaderEpoch>,
    /// The partition whose leader is being looked up.
    wanted: Option<TopicPartition>,
    /// The partition of the last lookup.
    asked: Option<TopicPartition>,
    lookup: Option<(u64, Duration)>,
    last_number: u64,
}

impl Leaders {
    fn new() -> Self {
        let known = BTreeMap::new();
        let newest = BTreeMap::new();
        Self { known, newest, wanted: None, asked: None, lookup: None, last_number: 0 }
    }

    pub fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    pub fn find(&mut self, at: TopicPartition) -> Option<(BrokerId, LeaderEpoch)> {
        let known = self.known.get(&at).copied();
        self.wanted = known.is_none().then_some(at);
        known
    }

    /// The cached leader, without a lookup.
    pub fn known(&self, at: TopicPartition) -> Option<BrokerId> {
        self.known.get(&at).map(|(leader, _)| *leader)
    }

    /// Ends the lookups that [`Self::find`] has begun.
    pub fn stop_looking(&mut self) {
        self.wanted = None;
    }

    pub fn forget(&mut self, at: TopicPartition) {
        self.known.remove(&at);
    }

    /// Ignores the leaders before `epoch` from now on.
    pub fn learn_epoch(&mut self, at: TopicPartition, epoch: LeaderEpoch) {
        self.newest.insert(at, epoch);
        self.known.retain(|other, (_, known)| *other != at || *known >= epoch);
    }

    fn run(&mut self, now: Duration, brokers: usize, rng: &mut Rng) -> Option<AddressedRequest> {
        let at = self.wanted?;
        if self.lookup.is_some_and(|(_, until)| now < until) {
            return None;
        }
        let number = self.next_number();
        self.asked = Some(at);
        self.lookup = Some((number, now + ANSWER_TIMEOUT));
        let broker = crate::machine::broker_of(rng.usize(..brokers));
        Some((broker, number, ClientRequest::FindLeader { at }))
    }

    fn served(&mut self, number: u64, served: &ClientResponse, now: Duration) {
        if self.lookup.is_none_or(|(lookup, _)| lookup != number) {
            return;
        }
        match (served, self.wanted.filter(|at| self.asked == Some(*at))) {
            (ClientResponse::Leader { leader, epoch }, Some(at))
                if self.newest.get(&at).is_none_or(|newest| epoch >= newest) =>
            {
                self.newest.insert(at, *epoch);
                self.known.insert(at, (*leader, *epoch));
                self.lookup = None;
            }
            // Ask again after a short pause.
            _ => self.lookup = Some((0, now + Duration::from_millis(50))),
        }
    }
}

#[derive(Debug)]
pub enum Role {
    Producer(Producer),
    Consumer(Consumer),
    Copier(Box<Copier>),
    CommittedReader(CommittedReader),
    Worker(Box<Worker>),
    Registrar(Registrar),
    Writer(Writer),
    /// A copier of a mirror, or a client that has moved with it.
    Tasks(Tasks),
    /// Keeps the responses to the requests that a script sends.
    Scripted(Vec<(u64, ClientResponse)>),
}

#[derive(Debug)]
pub struct Client {
    pub address: Address,
    pub role: Role,
    pub leaders: Leaders,
}

impl Client {
    pub fn new(address: Address, role: Role) -> Self {
        Self { address, role, leaders: Leaders::new() }
    }

    pub fn run(&mut self, now: Duration, brokers: usize, rng: &mut Rng) -> Vec<Outgoing> {
        let mut requests = match &mut self.role {
            Role::Producer(producer) => producer.run(now, &mut self.leaders, rng),
            Role::Consumer(consumer) => consumer.run(now, &mut self.leaders, rng),
            Role::Copier(copier) => copier.run(now, &mut self.leaders, rng),
            Role::CommittedReader(reader) => reader.run(now, &mut self.leaders, rng),
            Role::Worker(worker) => worker.run(now, &mut self.leaders, rng),
            Role::Registrar(registrar) => registrar.run(now, &mut self.leaders, rng),
            Role::Writer(writer) => writer.run(now, &mut self.leaders, rng),
            Role::Tasks(tasks) => tasks.run(now, &mut self.leaders),
            Role::Scripted(_) => Vec::new(),
        };
        requests.extend(self.leaders.run(now, brokers, rng));
        let send = |(broker, number, request)| {
            Outgoing::Request(node_of(broker), Message::ClientRequest(number, request))
        };
        requests.into_iter().map(send).collect()
    }

    pub fn receive(&mut self, message: Message, now: Duration, rng: &mut Rng) {
        match message {
            Message::ClientResponse(number, served) => {
                let leaders = &mut self.leaders;
                let is_handled = match &mut self.role {
                    Role::Producer(it) => it.served(number, &served, now, leaders, rng),
                    Role::Consumer(it) => it.served(number, &served, leaders),
                    Role::Copier(it) => it.served(number, &served, now, leaders, rng),
                    Role::CommittedReader(it) => it.served(number, &served, leaders),
                    Role::Worker(it) => it.served(number, &served, now, leaders, rng),
                    Role::Registrar(it) => it.served(number, &served, leaders),
                    Role::Writer(it) => it.served(number, &served, leaders),
                    Role::Tasks(it) => it.served(number, &served),
                    Role::Scripted(responses) => return responses.push((number, served)),
                };
                if !is_handled {
                    leaders.served(number, &served, now);
                }
            }
            Message::Disconnected(from) => {
                let is_leader = |it: &(BrokerId, _)| node_of(it.0) == from.node;
                if self.leaders.known.values().any(is_leader) {
                    self.leaders.known.retain(|_, it| !is_leader(it));
                    match &mut self.role {
                        Role::Producer(producer) => producer.disconnected(now, rng),
                        Role::Consumer(consumer) => consumer.disconnected(),
                        Role::Copier(copier) => copier.disconnected(),
                        Role::CommittedReader(reader) => reader.disconnected(),
                        Role::Worker(worker) => worker.disconnected(),
                        Role::Registrar(registrar) => registrar.disconnected(),
                        Role::Writer(writer) => writer.disconnected(),
                        Role::Tasks(tasks) => tasks.disconnected(),
                        Role::Scripted(_) => {}
                    }
                }
            }
            _ => {}
        }
    }
}
