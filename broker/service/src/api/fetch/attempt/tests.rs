use std::time::Duration;

use fastrand::Rng;
use futures_util::FutureExt;
use thalweg_partition::{ReadFrom, UncertainPartitions};
use thalweg_protocol::{BrokerId, Isolation, Offset};

use super::*;
use crate::replication::testing::{PairedBroker, partition};

fn request(positions: impl IntoIterator<Item = (i32, i64)>) -> Request {
    let item = |(index, offset)| FetchItem {
        partition: partition(index),
        leader_epoch: LeaderEpoch::UNCHECKED,
        last_epoch: LeaderEpoch::UNCHECKED,
        offset: Offset::new(offset),
        bytes_max: 1_000,
        turn: 0,
        preferred_replica: None,
    };
    Request {
        from: ReadFrom::Leader,
        isolation: Isolation::ReadUncommitted,
        rack: None,
        accepts_gaps: true,
        accepts_empty_batches: true,
        wait_max: Duration::from_secs(1),
        bytes_min: 1,
        bytes_max: 2_000,
        at_least_one: true,
        items: positions.into_iter().map(item).collect(),
        session: None,
    }
}

/// Returns the number of partitions that a fetch reads.
fn reads(broker: &PairedBroker, standing: &StandingFetch, request: &Request) -> usize {
    let mut attempt = FetchAttempt::new(request, standing.take());
    attempt.add_changed(&broker.table, request);
    let reads = attempt.active.len();
    attempt.update_blocking(&broker.table, request);
    attempt.into_response(request, standing);
    reads
}

#[tokio::test(start_paused = true)]
async fn only_changed_partitions_are_read() {
    let broker = PairedBroker::leading_alone(50);
    let standing = StandingFetch::default();
    let rotated = |first| request((first..first + 50).map(|index| (index % 50, 0)));
    assert_eq!(reads(&broker, &standing, &rotated(0)), 50);
    assert_eq!(reads(&broker, &standing, &rotated(17)), 0);
    broker.append(partition(3), b"a record");
    assert_eq!(reads(&broker, &standing, &rotated(40)), 1);
    let immediate = Request { wait_max: Duration::ZERO, ..rotated(0) };
    assert_eq!(reads(&broker, &standing, &immediate), 50);
    tokio::time::advance(Duration::from_secs(5)).await;
    assert_eq!(reads(&broker, &standing, &rotated(0)), 50);
}

#[tokio::test(start_paused = true)]
async fn unnamed_partitions_are_forgotten() {
    let broker = PairedBroker::leading_alone(50);
    let standing = StandingFetch::default();
    reads(&broker, &standing, &request((0..50).map(|index| (index, 0))));
    let bytes = standing.memory_bytes().unwrap();
    let one = request([(7, 0)]);
    assert_eq!((0..600).map(|_| reads(&broker, &standing, &one)).sum::<usize>(), 0);
    assert!(standing.memory_bytes().unwrap() <= bytes / 50);
}

/// The offsets and the size of the records for each item, or its error.
fn results(attempt: &FetchAttempt) -> Vec<Result<([Offset; 3], usize), ErrorCode>> {
    let figures =
        |it: &Fetched| ([it.log_start, it.last_stable_offset, it.high_watermark], it.bytes());
    let results = attempt.items.iter().map(|(_, result)| result.as_ref());
    results.map(|result| result.map(figures).map_err(|failure| failure.code)).collect()
}

/// Changes a partition in a way that consumers notice.
fn change(broker: &mut PairedBroker, random: &mut Rng, epoch: &mut i32) {
    let topic_partition = partition(random.i32(0..4));
    *epoch += 1;
    match random.u8(0..12) {
        0 => broker.follow(topic_partition, BrokerId::new(2), *epoch),
        1 => broker.replica(topic_partition).resign(),
        2..=4 => broker.lead_alone(topic_partition, *epoch),
        5 => drop(broker.replica(topic_partition).delete_below(None)),
        6 => {
            let partitions = random.bool().then_some(topic_partition).into_iter().collect();
            broker
                .table
                .uncertain_leaderships()
                .set(UncertainPartitions { partitions, may_be_replaced: true });
        }
        _ => broker.append(topic_partition, &vec![7; random.usize(0..900)]),
    }
}

#[tokio::test(start_paused = true)]
async fn standing_fetch_equals_a_first_fetch() {
    let mut spared_reads = 0;
    for seed in 0..40 {
        let mut broker = PairedBroker::leading_alone(4);
        let standing = StandingFetch::default();
        let mut random = Rng::with_seed(seed);
        let mut epoch = 1;
        for _ in 0..100 {
            // Partition 4 does not exist, and partitions may be named twice.
            let count = random.usize(0..7);
            let position = |_| {
                let index = random.i32(0..5);
                let end = broker.table.get(partition(index)).map(|it| it.high_watermark().get());
                (index, end.unwrap_or(0) - i64::from(random.u8(0..5) == 0))
            };
            let request = request((0..count).map(position).collect::<Vec<_>>());
            let mut attempt = FetchAttempt::new(&request, standing.take());
            spared_reads += count - attempt.active.len();
            for _ in 0..random.usize(1..4) {
                if random.bool() {
                    change(&mut broker, &mut random, &mut epoch);
                }
                attempt.update_blocking(&broker.table, &request);
                let mut first = FetchAttempt::new(&request, StandingFetch::default().take());
                first.update_blocking(&broker.table, &request);
                assert_eq!(results(&attempt), results(&first), "seed {seed}");
            }
            attempt.into_response(&request, &standing);
        }
    }
    assert!(spared_reads > 1_000, "{spared_reads}");
}

#[test]
fn commit_wakes_a_later_fetch() {
    let broker = PairedBroker::leading_alone(2);
    let standing = StandingFetch::default();
    for offset in 0..3 {
        let request = request([(0, 0), (1, offset)]);
        let mut attempt = FetchAttempt::new(&request, standing.take());
        attempt.update_blocking(&broker.table, &request);
        assert!(attempt.changed().now_or_never().is_none());
        broker.append(partition(1), b"a record");
        assert!(attempt.changed().now_or_never().is_some());
        attempt.update_blocking(&broker.table, &request);
        assert!(attempt.is_final(&request));
        attempt.into_response(&request, &standing);
    }
}

#[test]
fn fetch_waits_only_for_records_that_fit() {
    let broker = PairedBroker::leading_alone(3);
    (0..4).for_each(|_| broker.append(partition(0), &[7; 300]));
    broker.append(partition(1), &[7; 1_200]);
    let waits = |request: Request| {
        let request = Request { bytes_min: 1 << 20, ..request };
        let mut attempt = FetchAttempt::new(&request, StandingFetch::default().take());
        attempt.update_blocking(&broker.table, &request);
        !attempt.is_final(&request)
    };
    assert!(!waits(request([(0, 0)])), "the partition's limit ends the read");
    assert!(!waits(request([(2, 0), (0, 0)])), "a backlog beside an idle partition");
    assert!(!waits(request([(0, 3), (1, 0)])), "a batch of the second partition does not fit");
    assert!(!waits(Request { bytes_max: 500, ..request([(0, 2)]) }), "the request's limit");
    assert!(!waits(Request { bytes_max: 100, ..request([(0, 3)]) }), "the response is full");
    assert!(!waits(request([(1, 0)])), "the only partition is full");
    assert!(waits(request([(1, 0), (2, 0)])), "records of the second partition would fit");
    assert!(waits(request([(0, 3)])), "another batch would fit");
    assert!(waits(request([(0, 4)])), "there are no records");
}
