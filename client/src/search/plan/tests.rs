use fastrand::Rng;
use thalweg_protocol::TimestampMs;
use thalweg_protocol::batch::{Headers, Record};
use thalweg_protocol::native::OffsetRange;

use super::*;
use crate::error::{AdminError, CallError};

const LOG_END: i64 = 60;
const DAMAGED: std::ops::Range<i64> = 20..27;
const UNLIMITED: SearchLimits = SearchLimits { hits_max: u64::MAX, bytes_max: u64::MAX };

fn all(count: i32) -> impl Iterator<Item = (PartitionIndex, Option<Offset>)> {
    (0..count).map(|number| (PartitionIndex::new(number), None))
}

fn is_hit(offset: i64) -> bool {
    offset % 3 == 0 && !DAMAGED.contains(&offset)
}

/// The response of a leader that searches `count` offsets at most, and reads a byte for each.
fn respond(step: SearchStep, count: i64) -> FindRecordsResponse {
    let end = step.end.map_or(LOG_END, Offset::get);
    let mut resume = end;
    let mut hits = Vec::new();
    while resume > (end - count).max(0) && (hits.len() as u64) < step.limits.hits_max {
        resume -= 1;
        if is_hit(resume) {
            let offset = Offset::new(resume);
            let timestamp = TimestampMs::new(0);
            let headers = Headers::default();
            hits.push(Record { offset, timestamp, key: None, value: None, headers });
        }
    }
    let damaged = OffsetRange {
        start: Offset::new(DAMAGED.start.max(resume)),
        end: Offset::new(DAMAGED.end.min(end)),
    };
    FindRecordsResponse {
        undecoded: 0,
        start: Offset::ZERO,
        end: Offset::new(end),
        resume: Offset::new(resume),
        bytes_read: (end - resume).unsigned_abs(),
        damaged: (damaged.start < damaged.end).then_some(damaged).into_iter().collect(),
        hits,
    }
}

/// Runs a plan with responses in random order and some failures. Returns the hits.
fn run(plan: &mut SearchPlan, rng: &mut Rng) -> Vec<(i32, i64)> {
    let mut in_flight = Vec::new();
    let mut found = Vec::new();
    loop {
        in_flight.extend(std::iter::from_fn(|| plan.next_step()));
        assert!(in_flight.len() <= IN_FLIGHT_MAX);
        if in_flight.is_empty() || plan.is_at_limit() {
            return found;
        }
        let step = in_flight.swap_remove(rng.usize(..in_flight.len()));
        if rng.u8(..10) == 0 {
            let error =
                AdminError::after("search", 1, std::time::Duration::ZERO, CallError::NoLeader);
            plan.failed(step.partition, GapReason::Unavailable(Box::new(error)));
        } else {
            let page = plan.answered(step.partition, respond(step, rng.i64(1..30)));
            found.extend(page.hits.iter().map(|hit| (page.partition.get(), hit.offset.get())));
        }
    }
}

#[test]
fn continued_searches_return_each_hit_once() {
    for seed in 0..300 {
        let mut rng = Rng::with_seed(seed);
        let mut found = Vec::new();
        let mut damaged = 0;
        let mut cursor = SearchCursor::new(all(6));
        while let Some(rest) = cursor {
            let limits = SearchLimits { hits_max: rng.u64(1..40), bytes_max: rng.u64(1..200) };
            let preferred = rng.bool().then(|| PartitionIndex::new(rng.i32(0..6)));
            let mut plan = SearchPlan::new(rest.positions(), preferred, limits);
            found.extend(run(&mut plan, &mut rng));
            assert!(plan.progress().hits <= limits.hits_max, "seed {seed}");
            assert_eq!(plan.is_complete(), plan.gaps().is_empty(), "seed {seed}");
            for gap in &plan.damaged {
                damaged += gap.end.unwrap().since(gap.start.unwrap());
            }
            cursor = plan.cursor();
        }
        // The sort is stable, so the order within each partition is compared, too.
        found.sort_by_key(|(partition, _)| *partition);
        let hits =
            |partition| (0..LOG_END).rev().filter(|it| is_hit(*it)).map(move |it| (partition, it));
        assert_eq!(found, (0..6).flat_map(hits).collect::<Vec<_>>(), "seed {seed}");
        assert_eq!(damaged, 6 * (DAMAGED.end - DAMAGED.start), "seed {seed}");
    }
}

#[test]
fn preferred_partition_is_searched_first_and_alone() {
    let mut plan = SearchPlan::new(all(3), Some(PartitionIndex::new(1)), UNLIMITED);
    for _ in 0..2 {
        let step = plan.next_step().unwrap();
        assert_eq!(step.partition.get(), 1);
        assert!(plan.next_step().is_none());
        plan.answered(step.partition, respond(step, 30));
    }
    let others = std::iter::from_fn(|| plan.next_step()).map(|step| step.partition.get());
    assert_eq!(others.collect::<Vec<_>>(), [0, 2]);
}

#[test]
fn damage_is_one_gap_and_leaves_nothing_to_continue() {
    let mut plan = SearchPlan::new(all(1), None, UNLIMITED);
    while let Some(step) = plan.next_step() {
        plan.answered(step.partition, respond(step, 2));
    }
    let gaps: Vec<_> = plan.gaps().iter().map(|gap| (gap.start, gap.end)).collect();
    assert_eq!(gaps, [(Some(Offset::new(20)), Some(Offset::new(27)))]);
    assert!(!plan.is_complete() && plan.cursor().is_none());
    assert_eq!((plan.progress().partitions_done, plan.progress().offsets_searched), (1, 60));
}
