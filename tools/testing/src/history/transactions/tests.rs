use std::ops::Range;
use std::time::Duration;

use super::*;
use crate::history::{Action, Operation, Outcome, Reader, RecordId, TopicPartition};

const GROUP: &str = "copiers";
const INPUT: TopicPartition = TopicPartition { topic: "input", partition: 0 };
const COMMITTED: Outcome<()> = Outcome::Ok(());

fn record(number: u32) -> RecordId {
    RecordId { producer: 1, number }
}

/// Operations that follow each other. An output record's offset is its number, and its partition
/// the number's last bit.
#[derive(Default)]
struct History {
    operations: Vec<Operation>,
    transactions: Vec<Transaction>,
}

impl History {
    /// A member of the group has read these offsets of the input.
    fn with_input(offsets: &[u32]) -> Self {
        let mut history = Self::default();
        let reader = Reader { group: Some(GROUP), number: 0 };
        for &number in offsets {
            let record = RecordId { producer: 0, number };
            let offset = i64::from(number);
            history.add(INPUT, Action::Send { record, outcome: Outcome::Ok(Some(offset)) });
            history.add(INPUT, Action::Poll { reader, records: vec![(offset, record)] });
        }
        history
    }

    fn now(&self) -> Duration {
        Duration::from_secs(self.operations.len() as u64)
    }

    fn add(&mut self, partition: TopicPartition, action: Action) -> &mut Self {
        let start = self.now();
        let end = start + Duration::from_millis(1);
        self.operations.push(Operation { partition, start, end, action });
        self
    }

    fn add_output(&mut self, number: u32, action: Action) {
        self.add(TopicPartition { topic: "output", partition: i32::from(number % 2 == 1) }, action);
    }

    fn last(&mut self) -> &mut Transaction {
        self.transactions.last_mut().unwrap()
    }

    /// Begins a transaction with these acknowledged records.
    fn write(&mut self, numbers: &[u32]) -> &mut Self {
        for &number in numbers {
            let outcome = Outcome::Ok(Some(number.into()));
            self.add_output(number, Action::Send { record: record(number), outcome });
        }
        let written = numbers.iter().copied().map(record).collect();
        self.transactions.push(Transaction { written, ..Transaction::default() });
        self
    }

    /// Begins a transaction that turns the input into these records.
    fn copy(&mut self, offsets: Range<i64>, numbers: &[u32]) -> &mut Self {
        self.write(numbers).last().inputs.push(Input { group: GROUP, partition: INPUT, offsets });
        self
    }

    fn depend_on(&mut self, number: u32) -> &mut Self {
        self.last().read.push(record(number));
        self
    }

    fn commit(&mut self, outcome: Outcome<()>) -> &mut Self {
        let start = self.now();
        self.last().commit = Some(CommitRequest { start, outcome });
        self
    }

    fn read(&mut self, numbers: &[u32]) -> &mut Self {
        let reader = Reader { group: None, number: 1 };
        for &number in numbers {
            let records = vec![(number.into(), record(number))];
            self.add_output(number, Action::Poll { reader, records });
        }
        self
    }

    fn fetch(&mut self, offset: i64) -> &mut Self {
        self.add(INPUT, Action::FetchCommitted { group: GROUP, offset: Some(offset) })
    }

    fn check(&self) -> Vec<TransactionAnomaly> {
        check_transactions(&self.operations, &self.transactions)
    }

    fn found(&self) -> Vec<&'static str> {
        self.check().iter().map(TransactionAnomaly::name).collect()
    }
}

#[test]
fn the_outcome_decides_which_records_may_be_read() {
    let cases: [(Outcome<()>, &[u32], &[&str]); 9] = [
        (COMMITTED, &[1, 2], &[]),
        (COMMITTED, &[2], &["torn transaction"]),
        (COMMITTED, &[], &["lost commit"]),
        (Outcome::Unknown, &[1, 2], &[]),
        (Outcome::Unknown, &[1], &["torn transaction"]),
        (Outcome::Unknown, &[], &[]),
        (Outcome::Failed, &[1, 2], &["aborted read"]),
        (Outcome::Failed, &[1], &["aborted read"]),
        (Outcome::Failed, &[], &[]),
    ];
    for (outcome, read, expected) in cases {
        let found = History::default().write(&[1, 2]).commit(outcome).read(read).found();
        assert_eq!(found, expected, "{outcome:?}, read {read:?}");
    }
}

#[test]
fn a_transaction_without_a_commit_is_aborted() {
    let found = History::default().write(&[1]).read(&[1]).check();
    assert_eq!(found[0].to_string(), "reader 1 got record 1/1 of the aborted transaction 0");
}

#[test]
fn a_read_before_the_request_to_commit_is_found() {
    let found = History::default().write(&[1, 2]).read(&[2]).commit(COMMITTED).read(&[1]).found();
    assert_eq!(found, ["early read"]);
}

#[test]
fn the_rules_for_plain_records_still_apply() {
    let mut history = History::default();
    history.write(&[1]).commit(COMMITTED).read(&[1, 1]);
    history.add(INPUT, Action::Send { record: record(2), outcome: Outcome::Ok(Some(0)) });
    assert_eq!(history.found(), ["lost", "back between polls"]);
}

#[test]
fn only_the_transactions_of_a_cycle_are_reported() {
    let mut history = History::default();
    for (written, read) in [(1, 2), (2, 3), (3, 4), (4, 2), (5, 5), (6, 1)] {
        history.write(&[written]).depend_on(read).commit(COMMITTED).read(&[written]);
    }
    let cycles = [vec![1, 2, 3], vec![4]];
    let cycles = cycles.map(|transactions| TransactionAnomaly::ReadCycle { transactions });
    assert_eq!(history.check(), cycles);
}

#[test]
fn a_long_chain_of_reads_is_no_cycle() {
    let mut history = History::default();
    for number in 0..20_000 {
        history.write(&[number]).depend_on(number + 1).depend_on(number + 2);
        history.commit(COMMITTED).read(&[number]);
    }
    assert_eq!(history.check(), []);
}

#[test]
fn a_copy_may_repeat_aborted_input_and_skip_markers() {
    let mut history = History::with_input(&[0, 1, 3, 4]);
    history.copy(0..2, &[1]).commit(Outcome::Unknown).fetch(0);
    history.copy(0..2, &[2]).commit(Outcome::Unknown).read(&[2]).fetch(2);
    // Nothing but the later offsets shows that this transaction took effect.
    history.copy(3..4, &[]).commit(Outcome::Unknown);
    history.copy(4..5, &[3]).commit(COMMITTED).read(&[3]).fetch(5);
    assert_eq!(history.check(), []);
}

#[test]
fn output_that_does_not_match_the_offsets_is_found() {
    let cases: [(_, _, _, &[&str]); 5] = [
        (2..4, COMMITTED, 4, &[]),
        (1..4, COMMITTED, 4, &["processed twice"]),
        (3..4, COMMITTED, 4, &["unprocessed"]),
        (2..4, COMMITTED, 2, &["offset mismatch"]),
        (2..4, Outcome::Failed, 4, &["offset mismatch"]),
    ];
    for (offsets, outcome, committed, expected) in cases {
        let mut history = History::with_input(&[0, 1, 2, 3]);
        history.copy(0..2, &[1]).commit(COMMITTED).read(&[1]);
        history.copy(offsets.clone(), &[2]).commit(outcome);
        history.read(if outcome == COMMITTED { &[2] } else { &[] }).fetch(committed);
        assert_eq!(history.found(), expected, "{offsets:?}, {outcome:?}, offset {committed}");
    }
}
