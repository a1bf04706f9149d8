//! Single rules of the coordinator of transactions.

use std::time::Duration;

use thalweg_groups::{
    ConnectionNumber, EndMode, EndReason, Enlistment, MarkerConfirmation, Request, ShardRecord,
    ShardResponse, StoredTransaction, TransactionFigures, TransactionFilter, TransactionOptions,
    TransactionOutcome, TransactionRequest, TransactionState,
};
use thalweg_protocol::batch::control::Marker::{self, Abort, Commit};
use thalweg_protocol::{ErrorCode, ProducerEpoch, ProducerId, ProducerPair, TransactionNumber};

use super::fixture::{DAY, HOUR, ID, context, partition};
use super::tester::{
    KEEP, RAISE, Response, TIMEOUT, Tester, init, pair, pending, permit, producer,
};

const FIRST: ProducerPair = pair(1, 0);
const SECOND: ProducerPair = pair(1, 1);
const FENCED: Response = Err(ErrorCode::ProducerFenced);
const WRONG_STATE: Response = Err(ErrorCode::InvalidTransactionState);
const UNKNOWN: Response = Err(ErrorCode::UnknownTransactionalId);

/// A shard whose first transaction is open in partitions 0 and 1.
fn open() -> Tester {
    let mut tester = Tester::new();
    assert_eq!(tester.write(FIRST, &[0, 1]), Ok(permit(1)));
    tester
}

/// A shard whose first transaction is committed with a new epoch, and confirmed only by
/// partition 0.
fn ending() -> Tester {
    let mut tester = open();
    assert_eq!(tester.end(FIRST, Commit, RAISE), Ok(producer(1, 1)));
    tester.confirm(0);
    tester
}

/// A shard whose idle id has this epoch and number.
fn used(epoch: i16, number: i32) -> Tester {
    let mut tester = Tester::new();
    let stored = StoredTransaction::new(FIRST.id, TIMEOUT.try_into().unwrap(), context(0).wall);
    let stored = StoredTransaction {
        current: pair(1, epoch),
        number: TransactionNumber::new(number),
        ..stored
    };
    tester.log.push(ShardRecord::Transaction(ID.into(), Some(stored)));
    tester.reload();
    tester
}

const fn outcome(pair: ProducerPair, number: i32, marker: Marker) -> TransactionOutcome {
    TransactionOutcome { pair, number: TransactionNumber::new(number), marker }
}

fn sent(tester: &Tester) -> Vec<(TransactionOutcome, usize)> {
    tester.round.markers.iter().map(|it| (it.outcome, it.participants.len())).collect()
}

#[test]
fn init_asks_for_a_producer_id_only_if_it_needs_one() {
    let mut tester = Tester::with(TransactionOptions::default());
    let plain = TransactionRequest::Init { pair: None, timeout_ms: 1, fresh_id: None };
    assert_eq!(tester.about(ID, plain.clone()), Ok(ShardResponse::NeedsProducerId));
    assert_eq!(tester.log, []);
    assert_eq!(tester.init(Some(pair(7, 7))), Ok(producer(1, 0)));
    assert_eq!(tester.about(ID, plain), Ok(producer(1, 1)));
}

#[test]
fn init_is_repeatable_until_a_new_instance_starts() {
    let mut tester = Tester::new();
    assert_eq!(tester.init(Some(FIRST)), Ok(producer(1, 1)));
    assert_eq!(tester.init(Some(FIRST)), Ok(producer(1, 1)));
    assert_eq!(tester.round.records, [ShardRecord::Barrier]);
    assert_eq!(tester.init(None), Ok(producer(1, 2)));
    for old in [FIRST, SECOND, pair(1, 3), pair(9, 2)] {
        assert_eq!(tester.init(Some(old)), FENCED);
        assert_eq!(tester.round.records, [ShardRecord::Barrier]);
    }
}

#[test]
fn init_aborts_and_waits_for_its_markers() {
    let mut tester = open();
    let init = pending(tester.init(None));
    assert_eq!(sent(&tester), [(outcome(SECOND, 1, Abort), 2)]);
    assert_eq!(tester.round.decisions[0].cause, EndReason::Init);
    assert_eq!(tester.end(FIRST, Abort, RAISE), FENCED);
    tester.confirm(0);
    tester.confirm(0);
    tester.confirm(2);
    assert!(tester.completed.is_empty());
    tester.confirm(1);
    assert_eq!(tester.completed[&init], Ok(producer(1, 1)));
}

#[test]
fn only_the_current_pair_is_enlisted_or_verified() {
    let mut tester = open();
    assert_eq!(tester.write(SECOND, &[0]), FENCED);
    assert_eq!(tester.write(pair(9, 0), &[0]), UNKNOWN);
    assert_eq!(
        tester.enlist(FIRST, &[1, 2], Enlistment::Verify),
        Err(ErrorCode::TransactionAbortable)
    );
    assert_eq!(tester.enlist(FIRST, &[0, 1], Enlistment::Verify), Ok(permit(1)));
    assert_eq!(tester.round.records, []);
    assert_eq!(tester.write(FIRST, &[1]), Ok(permit(1)));
    assert_eq!(tester.round.records, []);
    assert_eq!(
        tester.enlist(FIRST, &[1], Enlistment::Explicit(ConnectionNumber(1))),
        Ok(permit(1))
    );
    assert_eq!(tester.round.records, [ShardRecord::Barrier]);
}

#[test]
fn end_is_repeatable_only_with_its_outcome() {
    for (mode, next, contradiction) in [(KEEP, FIRST, WRONG_STATE), (RAISE, SECOND, FENCED)] {
        let mut tester = open();
        assert_eq!(tester.end(FIRST, Abort, mode), Ok(ShardResponse::Producer(next)));
        assert_eq!(sent(&tester), [(outcome(next, 1, Abort), 2)]);
        tester.reload();
        assert_eq!(tester.end(FIRST, Abort, mode), Ok(ShardResponse::Producer(next)));
        assert_eq!(sent(&tester), []);
        assert_eq!(tester.end(FIRST, Commit, mode), contradiction);
    }
}

#[test]
fn only_an_abort_with_a_new_epoch_ends_nothing() {
    let mut tester = Tester::new();
    assert_eq!(tester.end(FIRST, Commit, RAISE), WRONG_STATE);
    assert_eq!(tester.end(FIRST, Abort, KEEP), WRONG_STATE);
    assert_eq!(tester.end(FIRST, Abort, RAISE), Ok(producer(1, 1)));
    assert!(tester.round.markers.is_empty() && tester.round.decisions.is_empty());
    assert_eq!(tester.write(FIRST, &[0]), FENCED);
}

#[test]
fn consecutive_transactions_write_two_records_each() {
    let mut tester = open();
    for epoch in 0..3 {
        let before = tester.log.len();
        assert_eq!(tester.end(pair(1, epoch), Commit, RAISE), Ok(producer(1, epoch + 1)));
        let next = pending(tester.write(pair(1, epoch + 1), &[0, 1]));
        tester.wait(100);
        tester.confirm(0);
        tester.confirm(1);
        assert_eq!(tester.completed[&next], Ok(permit(i32::from(epoch) + 2)));
        assert_eq!(tester.log.len(), before + 2);
    }
}

#[test]
fn second_decision_waits_without_an_effect() {
    let mut tester = ending();
    let write = pending(tester.write(SECOND, &[2]));
    let end = pending(tester.end(SECOND, Abort, RAISE));
    assert_eq!(tester.round.records, []);
    tester.confirm(1);
    assert_eq!(tester.completed[&write], Ok(permit(2)));
    assert_eq!(tester.completed[&end], Ok(producer(1, 2)));
    assert_eq!(sent(&tester), [(outcome(pair(1, 2), 2, Abort), 1)]);
}

#[test]
fn waiting_ends_after_five_seconds_or_with_its_client() {
    let mut tester = ending();
    let write = pending(tester.write(SECOND, &[2]));
    let end = pending(tester.end(SECOND, Commit, RAISE));
    tester.step(|state, context| state.abandon(&[end], context));
    tester.wait(4_999);
    assert!(tester.completed.is_empty());
    tester.wait(1);
    tester.confirm(1);
    assert_eq!(tester.completed, [(write, Err(ErrorCode::ConcurrentTransactions))].into());
    assert_eq!(tester.describe().state, TransactionState::Ongoing);
}

#[test]
fn waiting_requests_are_limited() {
    let mut tester = ending();
    let participants = vec![partition(0)];
    let enlist =
        TransactionRequest::Enlist { pair: SECOND, participants, mode: Enlistment::Implicit };
    let requests = vec![Request::Transaction(ID.to_owned(), enlist); 1_025];
    let mut answers = tester.step(|state, context| state.round(requests, context));
    assert_eq!(answers.pop().unwrap().unwrap_err().code(), ErrorCode::ConcurrentTransactions);
    assert!(answers.iter().all(|answer| matches!(answer, Ok(ShardResponse::Pending(_)))));
}

#[test]
fn only_unconfirmed_markers_are_repeated() {
    let mut tester = ending();
    tester.wait(249);
    assert_eq!((sent(&tester), tester.round.records.len()), (vec![], 0));
    tester.wait(1);
    let repeated = vec![(outcome(SECOND, 1, Commit), 1)];
    assert_eq!((sent(&tester), tester.round.records.len()), (repeated.clone(), 1));
    tester.wait(250);
    assert_eq!((sent(&tester), tester.round.records.len()), (repeated.clone(), 0));
    tester.reload();
    assert_eq!(sent(&tester), repeated);
    tester.confirm(1);
    tester.wait(250);
    tester.reload();
    assert_eq!(sent(&tester), []);
}

#[test]
fn deleted_topic_needs_no_marker() {
    let mut tester = ending();
    let init = pending(tester.init(None));
    tester.world.delete("t");
    tester.wait(250);
    assert_eq!(tester.completed[&init], Ok(producer(1, 2)));
}

#[test]
fn topic_in_the_trash_needs_its_markers_until_the_purge() {
    let mut tester = ending();
    tester.world.put_into_trash("t");
    for _ in 0..2 {
        tester.wait(HOUR);
        assert_eq!(tester.describe().state, TransactionState::PrepareCommit);
    }
    tester.world.purge(partition(0).topic);
    tester.wait(250);
    assert_eq!(tester.describe().state, TransactionState::CompleteCommit);
}

#[test]
fn missing_topic_counts_as_deleted_only_with_a_lease() {
    let mut tester = ending();
    tester.world.topics.remove("t");
    tester.wait(250);
    tester.has_current_lease = false;
    tester.wait(HOUR);
    tester.has_current_lease = true;
    tester.wait(250);
    tester.wait(59_750);
    assert_eq!(tester.describe().state, TransactionState::PrepareCommit);
    tester.wait(250);
    assert_eq!(tester.describe().state, TransactionState::CompleteCommit);
}

#[test]
fn timeout_survives_a_load_and_lets_its_client_recover() {
    let mut tester = open();
    tester.wait(TIMEOUT - 1_000);
    tester.reload();
    tester.wait(999);
    assert_eq!(sent(&tester), []);
    tester.wait(1);
    assert_eq!(sent(&tester), [(outcome(SECOND, 1, Abort), 2)]);
    let decision = &tester.round.decisions[0];
    assert_eq!((decision.cause, decision.open_for), (EndReason::Timeout, Duration::from_mins(1)));
    tester.confirm(0);
    tester.confirm(1);
    assert_eq!(tester.end(FIRST, Commit, KEEP), FENCED);
    assert_eq!(tester.init(Some(FIRST)), Ok(producer(1, 1)));
}

#[test]
fn start_in_the_future_does_not_extend_the_timeout() {
    let mut tester = Tester::new();
    tester.wait(DAY);
    assert_eq!(tester.write(FIRST, &[0]), Ok(permit(1)));
    tester.now = 0;
    tester.reload();
    tester.wait(TIMEOUT);
    assert_eq!(sent(&tester), [(outcome(SECOND, 1, Abort), 1)]);
}

#[test]
fn last_epoch_is_only_for_markers() {
    let last = pair(1, i16::MAX);
    let before = pair(1, i16::MAX - 1);
    let mut tester = used(i16::MAX - 1, 5);
    assert_eq!(tester.write(before, &[0]), Ok(permit(6)));
    let without_id = EndMode::RaiseEpoch { fresh_id: None };
    assert_eq!(tester.end(before, Commit, without_id), Ok(ShardResponse::NeedsProducerId));
    assert_eq!(tester.round.records, []);
    assert_eq!(tester.end(before, Commit, RAISE), Ok(producer(2, 0)));
    assert_eq!(sent(&tester), [(outcome(last, 6, Commit), 1)]);
    assert_eq!(tester.end(before, Commit, without_id), Ok(producer(2, 0)));
    tester.confirm(0);
    assert_eq!(tester.write(pair(2, 0), &[0]), Ok(permit(1)));

    let mut tester = used(i16::MAX, 5);
    assert_eq!(tester.write(last, &[0]), FENCED);
    assert_eq!(tester.init(None), Ok(producer(2, 0)));
}

#[test]
fn high_numbers_end_with_a_new_producer_id() {
    assert_eq!(used(0, 1 << 30).init(None), Ok(producer(1, 1)));
    let mut tester = used(0, i32::MAX);
    assert_eq!(tester.write(FIRST, &[0]), FENCED);
    assert_eq!(tester.init(Some(FIRST)), Ok(producer(2, 0)));
}

/// Also runs with a planted defect.
pub fn coordinator_catches_up_after_a_loss() {
    for (number, epoch) in [(40, 1), (1, 40)] {
        let mut tester = ending();
        let write = pending(tester.write(SECOND, &[1]));
        let last_number = TransactionNumber::new(number);
        let last_epoch = ProducerEpoch::new(epoch);
        let ahead = MarkerConfirmation { last_number, last_epoch, ..tester.confirmation(1) };
        assert_eq!(tester.ask(Request::Confirm(vec![ahead])), Ok(ShardResponse::Noted));
        assert_eq!(
            tester.completed[&write],
            Ok(permit((1 << 30) + 1)),
            "the permit is ahead of all participants"
        );
        // A late retry must not take the pair from the running transaction.
        assert_eq!(tester.end(FIRST, Commit, RAISE), Ok(producer(1, 1)));
        assert_eq!(tester.end(SECOND, Abort, RAISE), Ok(producer(2, 0)));
    }
}

#[test]
fn invalid_ids_and_timeouts_are_refused() {
    let mut tester = Tester::with(TransactionOptions::default());
    for id in [String::new(), "x".repeat(1_025)] {
        assert_eq!(tester.about(&id, init(None, 1)), Err(ErrorCode::InvalidRequest));
    }
    for timeout_ms in [i32::MIN, 0, 3_600_001] {
        let init = TransactionRequest::Init { pair: None, timeout_ms, fresh_id: None };
        assert_eq!(tester.about(ID, init), Err(ErrorCode::InvalidTransactionTimeout));
    }
    assert_eq!(tester.about(ID, TransactionRequest::Describe), UNKNOWN);
    assert_eq!(tester.log, []);
    assert_eq!(tester.about(&"x".repeat(1_024), init(None, 1)), Ok(producer(1, 0)));
}

#[test]
fn participants_are_limited() {
    let mut tester = Tester::with(TransactionOptions { participants_max: 2, ..Default::default() });
    assert_eq!(tester.init(None), Ok(producer(1, 0)));
    assert_eq!(tester.write(FIRST, &[0, 0, 0]), Ok(permit(1)));
    assert_eq!(tester.write(FIRST, &[1, 2]), Err(ErrorCode::InvalidRequest));
    assert_eq!(tester.write(FIRST, &[0, 1]), Ok(permit(1)));
}

#[test]
fn new_id_replaces_an_idle_id_with_few_transactions() {
    let mut tester = Tester::with(TransactionOptions { ids_max: 2, ..Default::default() });
    assert_eq!(tester.init(None), Ok(producer(1, 0)));
    for number in 1..=2 {
        assert_eq!(tester.write(FIRST, &[0]), Ok(permit(number)));
        assert_eq!(tester.end(FIRST, Commit, KEEP), Ok(producer(1, 0)));
        tester.confirm(0);
    }
    tester.wait(1_000);
    tester.wait(1_000);
    assert_eq!(tester.about("unused", init(None, 2)), Ok(producer(2, 0)));
    assert_eq!(tester.about("new", init(None, 3)), Err(ErrorCode::TooManyTransactionalIds));
    tester.now += HOUR.unsigned_abs();
    assert_eq!(tester.about("new", init(None, 3)), Ok(producer(3, 0)));
    assert_eq!(tester.round.records[0], ShardRecord::Transaction("unused".into(), None));
}

#[test]
fn only_idle_ids_expire() {
    let mut tester = ending();
    tester.clean_after(8 * DAY);
    tester.confirm(1);
    tester.wait(250);
    tester.clean_after(7 * DAY - 1);
    assert!(tester.state.has_deadlines());
    tester.clean_after(1);
    assert!(!tester.state.has_deadlines());
    assert_eq!(tester.write(SECOND, &[0]), UNKNOWN);
}

#[test]
fn orphan_check_knows_open_and_unconfirmed_participants() {
    let mut tester = ending();
    pending(tester.write(SECOND, &[2]));
    let suspects = [(1, 0), (1, 1), (1, 2), (1, 3), (2, 2)];
    let suspects = suspects.map(|(id, index)| (ProducerId::new(id), partition(index)));
    let known = vec![false, true, true, false, false];
    assert_eq!(tester.ask(Request::CheckOrphans(suspects.into())), Ok(ShardResponse::Known(known)));
    assert_eq!(tester.round.records, [ShardRecord::Barrier]);
}

#[test]
fn description_follows_the_transaction() {
    use TransactionState::{CompleteAbort, Empty, Ongoing, PrepareAbort, PrepareCommit};
    let show = |tester: &mut Tester| {
        let described = tester.describe();
        (described.state, described.ending, described.participants.len())
    };
    let mut tester = ending();
    assert_eq!(show(&mut tester), (PrepareCommit, Some(PrepareCommit), 1));
    tester.wait(2_000);
    pending(tester.write(SECOND, &[2]));
    assert_eq!(show(&mut tester), (Ongoing, Some(PrepareCommit), 2));
    let figures = TransactionFigures { ids: 1, open: 1, ending: 1, oldest: Duration::from_secs(2) };
    assert_eq!(tester.state.transaction_figures(&context(tester.now)), figures);
    tester.confirm(1);
    assert_eq!(tester.end(SECOND, Abort, RAISE), Ok(producer(1, 2)));
    assert_eq!(show(&mut tester), (PrepareAbort, Some(PrepareAbort), 1));
    tester.confirm(2);
    assert_eq!(show(&mut tester), (CompleteAbort, None, 0));
    assert_eq!(tester.init(None), Ok(producer(1, 3)));
    assert_eq!(show(&mut tester), (Empty, None, 0));
}

#[test]
fn list_applies_each_filter() {
    let mut tester = open();
    assert_eq!(tester.about("audit", init(None, 2)), Ok(producer(2, 0)));
    tester.wait(1_000);
    let all = TransactionFilter::default;
    let longer =
        |ms| TransactionFilter { running_longer_than: Some(Duration::from_millis(ms)), ..all() };
    let named = |pattern: &str| TransactionFilter { pattern: Some(pattern.to_owned()), ..all() };
    for (filter, expected) in [
        (all(), &["audit", ID][..]),
        (TransactionFilter { states: vec![TransactionState::Empty], ..all() }, &["audit"]),
        (TransactionFilter { producers: vec![FIRST.id], ..all() }, &[ID]),
        (longer(999), &[ID]),
        (longer(1_000), &[]),
        (named("bill.*"), &[ID]),
        (named("bill"), &[]),
    ] {
        let response = tester.ask(Request::ListTransactions(filter.clone()));
        let Ok(ShardResponse::Transactions(listed)) = response else { panic!("{response:?}") };
        assert_eq!(
            listed.iter().map(|it| it.id.as_str()).collect::<Vec<_>>(),
            expected,
            "{filter:?}"
        );
    }
    assert_eq!(tester.ask(Request::ListTransactions(named("("))), Err(ErrorCode::InvalidPattern));
}
