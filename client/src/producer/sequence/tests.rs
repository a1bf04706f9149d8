//! Tests the rules one by one, and all together against a model broker with random responses.

use super::*;

/// The name of a batch.
type Name = u32;

struct Fixture {
    inflight: InflightBatches<Name>,
    effects: Vec<BatchEffect<Name>>,
}

const IDENTITY: ProducerIdentity =
    ProducerIdentity { producer: ProducerId::new(7), epoch: ProducerEpoch::new(0) };

const AGAIN: ResponseForBatch = ResponseForBatch::Again { uncertain: false };
const UNCERTAIN: ResponseForBatch = ResponseForBatch::Again { uncertain: true };
const REFUSED: ResponseForBatch = ResponseForBatch::Refused { fenced: false };

impl Fixture {
    /// Batches 0 to `count - 1`, ten records each, in flight.
    fn with(count: Name) -> Self {
        let mut inflight = InflightBatches::new(true, 5);
        assert!(!inflight.can_admit(), "needs an identity");
        inflight.identify(IDENTITY);
        for name in 0..count {
            let batch_id = inflight.admit(10, |_, first| {
                assert_eq!(first.get(), i32::try_from(name).unwrap() * 10);
                name
            });
            assert_eq!(batch_id, u64::from(name));
        }
        Self { inflight, effects: Vec::new() }
    }

    fn answered(&mut self, batch_id: BatchId, verdict: ResponseForBatch) -> Vec<BatchEffect<Name>> {
        self.inflight.answered(batch_id, verdict, &mut self.effects);
        std::mem::take(&mut self.effects)
    }

    /// Sends again everything that may be sent. Returns the ids.
    fn resend(&mut self) -> Vec<BatchId> {
        let mut sent = Vec::new();
        while let Some(batch_id) = self.inflight.next_resend() {
            self.inflight.resent(batch_id);
            sent.push(batch_id);
        }
        sent
    }
}

fn failed(batch: Name, maybe_stored: bool) -> BatchEffect<Name> {
    BatchEffect::Failed { batch, maybe_stored }
}

#[test]
fn in_flight_limit_counts_from_first_unfinished_batch() {
    let mut fixture = Fixture::with(5);
    assert!(!fixture.inflight.can_admit());
    assert_eq!(fixture.answered(3, ResponseForBatch::Stored), [BatchEffect::Stored(3)]);
    assert!(
        !fixture.inflight.can_admit(),
        "the broker remembers five batches from the first one on"
    );
    assert_eq!(fixture.answered(0, ResponseForBatch::Stored), [BatchEffect::Stored(0)]);
    assert!(fixture.inflight.can_admit());
}

#[test]
fn failed_batches_are_resent_in_order() {
    let mut fixture = Fixture::with(4);
    assert_eq!(fixture.answered(1, AGAIN), []);
    assert_eq!(fixture.answered(2, ResponseForBatch::OutOfSequence), []);
    assert_eq!(fixture.resend(), [0; 0], "0 and 3 are still in flight");
    assert!(!fixture.inflight.can_admit());
    assert_eq!(fixture.answered(0, ResponseForBatch::Stored), [BatchEffect::Stored(0)]);
    assert_eq!(fixture.resend(), [0; 0], "3 is still in flight");
    assert_eq!(fixture.answered(3, ResponseForBatch::OutOfSequence), []);
    assert_eq!(fixture.resend(), [1]);
    assert_eq!(fixture.answered(1, ResponseForBatch::Stored), [BatchEffect::Stored(1)]);
    assert_eq!(fixture.resend(), [2, 3]);
    assert!(fixture.inflight.can_admit(), "all batches are in flight again");
}

#[test]
fn batches_behind_refused_one_are_renumbered() {
    let mut fixture = Fixture::with(3);
    assert_eq!(fixture.answered(0, REFUSED), [failed(0, false)]);
    assert_eq!(fixture.answered(1, ResponseForBatch::OutOfSequence), []);
    assert_eq!(fixture.resend(), [0; 0]);
    let requeued = [BatchEffect::Requeue(1), BatchEffect::Requeue(2)];
    assert_eq!(fixture.answered(2, UNCERTAIN), requeued, "2 cannot be stored without 0");
    assert!(fixture.inflight.needs_identity(), "no sequence is used twice in an epoch");
    fixture.inflight.identify(IDENTITY);
    fixture.inflight.admit(10, |_, first| {
        assert_eq!(first, Sequence::FIRST);
        1
    });
}

#[test]
fn batches_before_refused_one_are_stored_first() {
    let mut fixture = Fixture::with(3);
    assert_eq!(fixture.answered(0, AGAIN), []);
    assert_eq!(fixture.answered(1, REFUSED), [failed(1, false)]);
    assert_eq!(fixture.answered(2, ResponseForBatch::OutOfSequence), []);
    assert_eq!(fixture.resend(), [0]);
    let effects = fixture.answered(0, ResponseForBatch::Stored);
    assert_eq!(effects, [BatchEffect::Stored(0), BatchEffect::Requeue(2)]);
}

#[test]
fn uncertain_batches_behind_expired_one_are_lost() {
    let mut fixture = Fixture::with(3);
    assert_eq!(fixture.answered(0, UNCERTAIN), []);
    assert_eq!(fixture.answered(1, UNCERTAIN), []);
    assert_eq!(fixture.answered(2, ResponseForBatch::OutOfSequence), []);
    let mut effects = Vec::new();
    fixture.inflight.expire(|name| *name == 0, |_| panic!("nothing is in flight"), &mut effects);
    assert_eq!(effects, [failed(0, true), BatchEffect::Lost(1), BatchEffect::Requeue(2)]);
    assert!(fixture.inflight.needs_identity());
}

#[test]
fn stored_batch_closes_gap_before_it() {
    let mut fixture = Fixture::with(2);
    fixture.inflight.expire(|name| *name == 0, |name| assert_eq!(*name, 0), &mut fixture.effects);
    assert_eq!(fixture.effects, [], "reported as late, but still in flight");
    assert_eq!(fixture.answered(0, UNCERTAIN), [failed(0, true)]);
    assert_eq!(fixture.answered(1, ResponseForBatch::Stored), [BatchEffect::Stored(1)]);
    assert!(fixture.inflight.is_empty() && !fixture.inflight.needs_identity());
}

#[test]
fn forgotten_producer_starts_new_epoch() {
    let mut fixture = Fixture::with(2);
    assert_eq!(fixture.answered(0, ResponseForBatch::Unknown), []);
    assert_eq!(fixture.resend(), [0; 0], "not under the old epoch");
    let requeued = [BatchEffect::Requeue(0), BatchEffect::Requeue(1)];
    assert_eq!(fixture.answered(1, ResponseForBatch::Unknown), requeued);
    assert!(fixture.inflight.needs_identity());
}

#[test]
fn too_large_batch_and_those_behind_are_requeued_in_order() {
    let mut fixture = Fixture::with(4);
    assert_eq!(fixture.answered(1, ResponseForBatch::TooLarge), []);
    assert_eq!(fixture.answered(2, ResponseForBatch::OutOfSequence), []);
    assert!(!fixture.inflight.can_admit());
    assert_eq!(fixture.answered(0, ResponseForBatch::Stored), [BatchEffect::Stored(0)]);
    assert_eq!(fixture.resend(), [0; 0], "not with the old sequences");
    let requeued = [BatchEffect::Requeue(1), BatchEffect::Requeue(2), BatchEffect::Requeue(3)];
    assert_eq!(fixture.answered(3, ResponseForBatch::TooLarge), requeued);
    assert!(fixture.inflight.needs_identity());
}

#[test]
fn too_large_batch_waits_for_older_one() {
    let mut fixture = Fixture::with(2);
    assert_eq!(fixture.answered(0, AGAIN), []);
    assert_eq!(fixture.answered(1, ResponseForBatch::TooLarge), []);
    assert_eq!(fixture.resend(), [0]);
    assert_eq!(
        fixture.answered(0, ResponseForBatch::Stored),
        [BatchEffect::Stored(0), BatchEffect::Requeue(1)]
    );
}

#[test]
fn too_large_batch_that_may_be_stored_is_given_up() {
    let mut fixture = Fixture::with(2);
    assert_eq!(fixture.answered(0, UNCERTAIN), []);
    assert_eq!(fixture.answered(1, ResponseForBatch::OutOfSequence), []);
    assert_eq!(fixture.resend(), [0]);
    let effects = [failed(0, true), BatchEffect::Requeue(1)];
    assert_eq!(fixture.answered(0, ResponseForBatch::TooLarge), effects);
}

#[test]
fn contradicting_sequence_fails_batch() {
    for uncertain in [false, true] {
        let mut fixture = Fixture::with(1);
        fixture.answered(0, ResponseForBatch::Again { uncertain });
        assert_eq!(fixture.resend(), [0]);
        let broken = BatchEffect::Broken { batch: 0, maybe_stored: uncertain };
        assert_eq!(fixture.answered(0, ResponseForBatch::OutOfSequence), [broken]);
        assert!(fixture.inflight.needs_identity());
    }
}

#[test]
fn without_idempotence_batches_are_independent() {
    let mut inflight = InflightBatches::new(false, 5);
    for name in 0..3 {
        inflight.admit(10, |identity, first| {
            assert_eq!((identity, first), (ProducerIdentity::NONE, Sequence::NONE));
            name
        });
    }
    let mut effects = Vec::new();
    inflight.answered(1, REFUSED, &mut effects);
    inflight.answered(0, ResponseForBatch::TooLarge, &mut effects);
    inflight.answered(2, ResponseForBatch::Stored, &mut effects);
    assert_eq!(effects, [failed(1, false), BatchEffect::Requeue(0), BatchEffect::Stored(2)]);
    assert!(inflight.can_admit());
}

/// The broker's state of the producer: epoch, next sequence and stored batches.
#[derive(Default)]
struct Account {
    epoch: i16,
    next: i32,
    stored: Vec<Name>,
    by_number: std::collections::BTreeMap<(i16, i32), Name>,
}

impl Account {
    fn append(&mut self, epoch: i16, first: i32, batch: Name) -> ResponseForBatch {
        if let Some(known) = self.by_number.get(&(epoch, first)) {
            assert_eq!(*known, batch, "a sequence identifies one batch only");
            return ResponseForBatch::Stored;
        }
        if epoch < self.epoch {
            return ResponseForBatch::Refused { fenced: true };
        }
        let expected = if epoch > self.epoch { 0 } else { self.next };
        if first != expected {
            return ResponseForBatch::OutOfSequence;
        }
        self.epoch = epoch;
        self.next = first + 10;
        self.stored.push(batch);
        self.by_number.insert((epoch, first), batch);
        ResponseForBatch::Stored
    }
}

/// A batch with its current sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Numbered {
    name: Name,
    epoch: i16,
    first: i32,
}

struct Model {
    random: fastrand::Rng,
    inflight: InflightBatches<Numbered>,
    epoch: i16,
    broker: Account,
    queue: VecDeque<Numbered>,
    /// Copies that the client has given up but that may still arrive.
    lingering: Vec<Numbered>,
    in_flight: Vec<BatchId>,
    reported_stored: Vec<Name>,
    reported_absent: Vec<Name>,
}

impl Model {
    fn step(&mut self, next_name: &mut Name) {
        if self.inflight.needs_identity() {
            self.epoch += 1;
            let epoch = ProducerEpoch::new(self.epoch);
            self.inflight.identify(ProducerIdentity { epoch, ..IDENTITY });
        }
        match self.random.u8(0..10) {
            0..4 => self.send(next_name),
            4..8 => self.answer(),
            8 => {
                if !self.lingering.is_empty() {
                    let at = self.random.usize(0..self.lingering.len());
                    let copy = self.lingering.remove(at);
                    self.broker.append(copy.epoch, copy.first, copy.name);
                }
            }
            _ => {
                if self.random.u8(0..4) == 0 {
                    let limit = self.random.u32(0..=*next_name).saturating_sub(4);
                    let mut effects = Vec::new();
                    self.inflight.expire(|one| one.name < limit, |_| {}, &mut effects);
                    self.act(effects);
                }
            }
        }
    }

    fn send(&mut self, next_name: &mut Name) {
        if let Some(batch_id) = self.inflight.next_resend() {
            self.inflight.resent(batch_id).unwrap();
            self.in_flight.push(batch_id);
        } else if self.inflight.can_admit() {
            let name = self.queue.pop_front().map_or_else(
                || {
                    *next_name += 1;
                    *next_name
                },
                |queued| queued.name,
            );
            let batch_id = self.inflight.admit(10, |identity, first| Numbered {
                name,
                epoch: identity.epoch.get(),
                first: first.get(),
            });
            self.in_flight.push(batch_id);
        }
    }

    /// Brokers process requests in the order of sending; responses come in any order.
    fn answer(&mut self) {
        if self.in_flight.is_empty() {
            return;
        }
        let batch_id = self.in_flight.remove(0);
        let Some(batch) = self.inflight.get_mut(batch_id).copied() else {
            // Given up meanwhile: the response changes nothing.
            let mut effects = Vec::new();
            self.inflight.answered(batch_id, UNCERTAIN, &mut effects);
            return self.act(effects);
        };
        let verdict = match self.random.u8(0..20) {
            0 => AGAIN,
            1 => REFUSED,
            2 => {
                self.lingering.push(batch);
                UNCERTAIN
            }
            3 | 4 => {
                self.broker.append(batch.epoch, batch.first, batch.name);
                UNCERTAIN
            }
            5 => ResponseForBatch::TooLarge,
            _ => self.broker.append(batch.epoch, batch.first, batch.name),
        };
        // Later batches of the same connection are answered after this one.
        let mut effects = Vec::new();
        self.inflight.answered(batch_id, verdict, &mut effects);
        self.act(effects);
    }

    fn act(&mut self, effects: Vec<BatchEffect<Numbered>>) {
        let mut requeued = Vec::new();
        for effect in effects {
            match effect {
                BatchEffect::Stored(batch) => self.reported_stored.push(batch.name),
                BatchEffect::Failed { batch, maybe_stored }
                | BatchEffect::Broken { batch, maybe_stored } => {
                    if !maybe_stored {
                        self.reported_absent.push(batch.name);
                    }
                }
                BatchEffect::Lost(_) => {}
                BatchEffect::Requeue(batch) => requeued.push(batch),
            }
        }
        for batch in requeued.into_iter().rev() {
            self.queue.push_front(batch);
        }
    }
}

#[test]
fn random_responses_store_each_batch_once_in_order() {
    for seed in 0..5_000 {
        let mut inflight = InflightBatches::new(true, 5);
        inflight.identify(IDENTITY);
        let mut model = Model {
            random: fastrand::Rng::with_seed(seed),
            inflight,
            epoch: 0,
            broker: Account::default(),
            queue: VecDeque::new(),
            lingering: Vec::new(),
            in_flight: Vec::new(),
            reported_stored: Vec::new(),
            reported_absent: Vec::new(),
        };
        let mut names = 0;
        for _ in 0..200 {
            model.step(&mut names);
        }
        let stored = &model.broker.stored;
        assert!(stored.is_sorted_by(|a, b| a < b), "seed {seed}: {stored:?}");
        for name in &model.reported_stored {
            assert!(
                stored.contains(name),
                "seed {seed}: {name} was reported as stored: {stored:?}"
            );
        }
        for name in &model.reported_absent {
            assert!(
                !stored.contains(name),
                "seed {seed}: {name} was reported as absent: {stored:?}"
            );
        }
    }
}
