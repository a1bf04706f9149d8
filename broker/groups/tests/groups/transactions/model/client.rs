//! One instance of the transactional producer. It has one request in flight.

use std::collections::{BTreeMap, VecDeque};

use thalweg_groups::{Answer, ConnectionNumber, EndMode, Enlistment, TransactionRequest};
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{ProducerEpoch, ProducerId, ProducerPair};

use super::checker::{Checker, Status, Transaction};
use super::message::{Body, Item, Node, Place, Refusal, Write};
use super::network::{Event, FAULTS_END, Network};
use super::weather::Style;

const NO_PAIR: ProducerPair = ProducerPair { id: ProducerId::NONE, epoch: ProducerEpoch::NONE };

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Init,
    /// Plans a random transaction.
    Plan,
    Begin,
    Enlist(Place),
    /// The participant, and the index of the write.
    Write(Place, usize),
    Think,
    /// Chooses how to end the transaction.
    Decide,
    /// Commits, or aborts if a write has failed.
    Commit,
    End(Marker),
    /// Flink has restarted, and commits its stored pair; with or without a new epoch.
    Recommit(bool),
    /// Flink's Java client has just noticed KIP-890, and sends an init whose pair Flink ignores.
    IgnoredInit,
}

pub struct Client {
    pub style: Style,
    /// The number of the call in flight.
    pub call: Option<u64>,
    index: usize,
    plan: VecDeque<Step>,
    pair: ProducerPair,
    sequences: BTreeMap<Place, i32>,
    connection: ConnectionNumber,
    /// The checker's index of the current transaction.
    transaction: usize,
    has_failed_write: bool,
}

impl Client {
    pub fn new(index: usize, style: Style) -> Self {
        Self {
            style,
            call: None,
            index,
            plan: VecDeque::new(),
            pair: NO_PAIR,
            sequences: BTreeMap::new(),
            connection: ConnectionNumber(0),
            transaction: 0,
            has_failed_write: false,
        }
    }

    const fn is_implicit(&self) -> bool {
        matches!(self.style, Style::Implicit | Style::Flink)
    }

    pub fn do_next(&mut self, steps: &[Step]) {
        for step in steps.iter().rev() {
            self.plan.push_front(*step);
        }
    }

    /// Follows the plan up to the next request or pause, unless the client crashes.
    pub fn resume(&mut self, network: &mut Network, checker: &mut Checker) {
        if network.now >= FAULTS_END || network.chance(network.weather.crash) {
            self.plan.clear();
        }
        while let Some(&step) = self.plan.front() {
            if let Some((to, body)) = self.request(step, network) {
                match step {
                    Step::Write(_, index) => {
                        checker.transactions[self.transaction].writes = index + 1;
                    }
                    Step::End(Marker::Commit) | Step::Recommit(_) => {
                        checker.commits(self.index, self.transaction);
                    }
                    _ => {}
                }
                let message = network.request(Node::Client(self.index), Some(self.index), to, body);
                let number = message.call.number;
                self.call = Some(number);
                network.later(network.weather.request_timeout, Event::TimeOut(self.index, number));
                return network.send(message);
            }
            self.plan.pop_front();
            match step {
                Step::Plan => self.plan_transaction(network),
                Step::Begin => self.begin(checker),
                Step::Decide => self.decide(network),
                Step::Commit if self.has_failed_write => self.do_next(&[Step::End(Marker::Abort)]),
                Step::Commit => self.do_next(&[Step::End(Marker::Commit)]),
                _ => {
                    network.unpark();
                    if network.chance(0.3) {
                        return network.within(1_500, Event::Resume(self.index));
                    }
                }
            }
        }
    }

    fn begin(&mut self, checker: &mut Checker) {
        self.transaction = checker.transactions.len();
        self.has_failed_write = false;
        checker.transactions.push(Transaction {
            pair: self.pair,
            writes: 0,
            status: Status::Aborted,
        });
    }

    fn plan_transaction(&mut self, network: &mut Network) {
        let batches = 0..network.rng.usize(1..=3);
        let mut targets: Vec<Place> =
            batches.map(|_| Place::Partition(network.rng.usize(..2))).collect();
        targets.extend(network.chance(0.5).then_some(Place::Offsets));
        let mut steps = vec![Step::Begin];
        for (index, to) in targets.into_iter().enumerate() {
            if !self.is_implicit() && !steps.contains(&Step::Enlist(to)) {
                steps.push(Step::Enlist(to));
            }
            steps.push(Step::Write(to, index));
        }
        steps.extend([Step::Think, Step::Decide, Step::Think]);
        self.do_next(&steps);
    }

    fn decide(&mut self, network: &mut Network) {
        if self.has_failed_write || network.chance(0.3) {
            return self.do_next(&[Step::End(Marker::Abort)]);
        }
        if self.style != Style::Flink {
            return self.do_next(&[Step::End(Marker::Commit)]);
        }
        self.plan.clear();
        for _ in 0..3 {
            let raises_epoch = network.chance(0.4);
            self.plan.push_back(Step::Recommit(raises_epoch));
            self.plan.extend((!raises_epoch && network.chance(0.5)).then_some(Step::IgnoredInit));
        }
    }

    /// The request of a step; `None` if the step has none.
    fn request(&mut self, step: Step, network: &mut Network) -> Option<(Place, Body)> {
        if self.connection.0 == 0 || matches!(step, Step::Recommit(_)) {
            self.connection = ConnectionNumber(network.next_number());
        }
        let pair = self.pair;
        let connection = self.connection;
        let end = |marker, raises_epoch| {
            let raise = EndMode::RaiseEpoch { fresh_id: None };
            let mode = if raises_epoch { raise } else { EndMode::KeepEpoch(connection) };
            TransactionRequest::End { pair, marker, mode }
        };
        let request = match step {
            Step::Plan | Step::Begin | Step::Think | Step::Decide | Step::Commit => return None,
            Step::Write(to, index) => {
                let mode =
                    if self.is_implicit() { Enlistment::Implicit } else { Enlistment::Verify };
                let sequence = self.sequences.get(&to).copied().unwrap_or(0);
                let item = Item(self.transaction, index);
                return Some((to, Body::Write(Write { pair, mode, connection, sequence, item })));
            }
            Step::Init | Step::IgnoredInit => TransactionRequest::Init {
                pair: Some(pair).filter(|pair| *pair != NO_PAIR),
                timeout_ms: network.weather.transaction_timeout,
                fresh_id: None,
            },
            Step::Enlist(to) => {
                let participants = vec![to.participant()];
                let mode = Enlistment::Explicit(connection);
                TransactionRequest::Enlist { pair, participants, mode }
            }
            Step::End(marker) => end(marker, self.is_implicit()),
            Step::Recommit(raises_epoch) => end(Marker::Commit, raises_epoch),
        };
        Some((Place::Coordinator, Body::Request(request)))
    }

    pub fn time_out(&mut self, network: &mut Network, checker: &mut Checker) {
        self.connection = ConnectionNumber(network.next_number());
        self.receive(Err(Refusal::Retriable), network, checker);
    }

    pub fn receive(
        &mut self,
        response: Result<Answer, Refusal>,
        network: &mut Network,
        checker: &mut Checker,
    ) {
        self.call = None;
        let step = self.plan[0];
        let may_give_up = match step {
            Step::Enlist(_) | Step::Write(..) => true,
            // franz-go gives up an end, and then sends an init.
            Step::End(_) => self.style != Style::Kafkajs,
            _ => false,
        };
        let is_final = response != Err(Refusal::Retriable);
        if is_final || (may_give_up && network.chance(network.weather.give_up)) {
            self.plan.pop_front();
            self.complete(step, response.ok(), checker);
        }
        self.resume(network, checker);
    }

    /// Continues after a request. It has no answer if it has failed.
    fn complete(&mut self, step: Step, answer: Option<Answer>, checker: &mut Checker) {
        match (step, answer) {
            (Step::Init, Some(Answer::Producer(pair))) => {
                self.take_pair(pair, checker);
                checker.initialized(pair);
            }
            (Step::Init, _) => self.plan.clear(),
            (Step::Write(to, _), Some(_)) => *self.sequences.entry(to).or_default() += 1,
            (Step::Enlist(_) | Step::Write(..), None) => {
                self.has_failed_write = true;
                self.plan.retain(|step| !matches!(step, Step::Enlist(_) | Step::Write(..)));
            }
            (Step::End(marker), Some(Answer::Producer(pair))) => {
                if marker == Marker::Commit {
                    checker.commit_succeeded(self.transaction);
                }
                if self.is_implicit() {
                    self.take_pair(pair, checker);
                } else if self.has_failed_write && self.style != Style::Kafkajs {
                    self.do_next(&[Step::Init]);
                }
            }
            (Step::End(_), _) => self.do_next(&[Step::Init]),
            (Step::Recommit(_), Some(_)) => checker.commit_succeeded(self.transaction),
            (Step::Recommit(_), None) => {
                checker.commit_refused(self.transaction);
                self.plan.clear();
            }
            _ => {}
        }
    }

    fn take_pair(&mut self, pair: ProducerPair, checker: &mut Checker) {
        self.pair = pair;
        self.sequences.clear();
        checker.got_pair(self.index, pair);
    }
}
