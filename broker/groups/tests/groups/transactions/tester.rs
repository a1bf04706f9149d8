//! A shard that gets single requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_groups::{
    ConnectionNumber, DescribedTransaction, EndMode, Enlistment, GroupContext, GroupError,
    MarkerConfirmation, Markers, PendingId, Request, Round, ShardRecord, ShardResponse, ShardState,
    TransactionOptions, TransactionRequest,
};
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{ErrorCode, ProducerEpoch, ProducerId, ProducerPair, TransactionNumber};

use super::fixture::{ID, WORLD, context, group_options, partition, replayed};
use crate::groups::world::TopicWorld;

pub const TIMEOUT: i64 = 60_000;

/// The ways to end a transaction.
pub const KEEP: EndMode = EndMode::KeepEpoch(ConnectionNumber(1));
pub const RAISE: EndMode = EndMode::RaiseEpoch { fresh_id: Some(ProducerId::new(2)) };

pub type Response = Result<ShardResponse, ErrorCode>;

pub struct Tester {
    pub state: ShardState,
    pub world: TopicWorld,
    pub now: u64,
    pub has_current_lease: bool,
    pub log: Vec<ShardRecord>,
    /// The last round, without its answers.
    pub round: Round,
    /// The markers that were sent last.
    pub markers: Option<Markers>,
    pub completed: BTreeMap<PendingId, Response>,
}

pub const fn pair(id: i64, epoch: i16) -> ProducerPair {
    ProducerPair { id: ProducerId::new(id), epoch: ProducerEpoch::new(epoch) }
}

pub const fn producer(id: i64, epoch: i16) -> ShardResponse {
    ShardResponse::Producer(pair(id, epoch))
}

pub const fn permit(number: i32) -> ShardResponse {
    ShardResponse::Permit(TransactionNumber::new(number))
}

pub fn init(pair: Option<ProducerPair>, fresh_id: i64) -> TransactionRequest {
    let timeout_ms = TIMEOUT.try_into().unwrap();
    TransactionRequest::Init { pair, timeout_ms, fresh_id: Some(ProducerId::new(fresh_id)) }
}

pub fn pending(response: Response) -> PendingId {
    match response {
        Ok(ShardResponse::Pending(id)) => id,
        other => panic!("not pending: {other:?}"),
    }
}

impl Tester {
    pub fn with(options: TransactionOptions) -> Self {
        Self {
            state: ShardState::new(Arc::new(group_options()), options),
            world: WORLD.clone(),
            now: 1_000,
            has_current_lease: true,
            log: Vec::new(),
            round: Round::default(),
            markers: None,
            completed: BTreeMap::new(),
        }
    }

    /// A shard in which the id has producer 1 with epoch 0.
    pub fn new() -> Self {
        let mut tester = Self::with(TransactionOptions::default());
        assert_eq!(tester.init(None), Ok(producer(1, 0)));
        tester
    }

    /// Runs a round, and checks that a replay gives the same state.
    pub fn step(
        &mut self,
        step: impl FnOnce(&mut ShardState, &GroupContext<'_>) -> Round,
    ) -> Vec<Result<ShardResponse, GroupError>> {
        let has_current_lease = self.has_current_lease;
        let context = GroupContext { topics: &self.world, has_current_lease, ..context(self.now) };
        self.round = step(&mut self.state, &context);
        self.log.extend(self.round.records.iter().cloned());
        assert_eq!(self.state.stored(), replayed(&self.log).stored());
        self.markers = self.round.markers.last().cloned().or(self.markers.take());
        for (id, result) in &self.round.completed {
            let response = result.clone().map_err(|error| error.code());
            assert_eq!(self.completed.insert(*id, response), None, "{id:?} is completed twice");
        }
        std::mem::take(&mut self.round.answers)
    }

    pub fn ask(&mut self, request: Request) -> Response {
        let mut answers = self.step(|state, context| state.round(vec![request], context));
        answers.remove(0).map_err(|error| error.code())
    }

    pub fn about(&mut self, id: &str, request: TransactionRequest) -> Response {
        self.ask(Request::Transaction(id.to_owned(), request))
    }

    /// An init that offers producer 1 to an unknown id, and otherwise producer 2.
    pub fn init(&mut self, pair: Option<ProducerPair>) -> Response {
        self.about(ID, init(pair, if self.log.is_empty() { 1 } else { 2 }))
    }

    pub fn enlist(
        &mut self,
        pair: ProducerPair,
        partitions: &[usize],
        mode: Enlistment,
    ) -> Response {
        let participants = partitions.iter().copied().map(partition).collect();
        self.about(ID, TransactionRequest::Enlist { pair, participants, mode })
    }

    pub fn write(&mut self, pair: ProducerPair, partitions: &[usize]) -> Response {
        self.enlist(pair, partitions, Enlistment::Implicit)
    }

    pub fn end(&mut self, pair: ProducerPair, marker: Marker, mode: EndMode) -> Response {
        self.about(ID, TransactionRequest::End { pair, marker, mode })
    }

    /// The confirmation of the last marker by a partition that knows no later marker.
    pub fn confirmation(&self, index: usize) -> MarkerConfirmation {
        let Markers { id, outcome, .. } = self.markers.clone().unwrap();
        let last_number = outcome.number;
        let last_epoch = outcome.pair.epoch;
        MarkerConfirmation { id, outcome, participant: partition(index), last_number, last_epoch }
    }

    pub fn confirm(&mut self, index: usize) {
        assert_eq!(
            self.ask(Request::Confirm(vec![self.confirmation(index)])),
            Ok(ShardResponse::Noted)
        );
    }

    pub fn describe(&mut self) -> DescribedTransaction {
        match self.about(ID, TransactionRequest::Describe) {
            Ok(ShardResponse::Transaction(described)) => *described,
            other => panic!("{other:?}"),
        }
    }

    pub fn wait(&mut self, ms: i64) {
        self.now += u64::try_from(ms).unwrap();
        self.step(|state, context| state.tick(context, context.now));
    }

    pub fn clean_after(&mut self, ms: i64) {
        self.now += u64::try_from(ms).unwrap();
        self.step(ShardState::clean);
    }

    pub fn reload(&mut self) {
        self.state = replayed(&self.log);
        self.step(ShardState::loaded);
    }
}
