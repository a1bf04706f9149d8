use std::collections::BTreeSet;

use super::*;
use crate::batch::control::seal;
use crate::batch::{BatchBuilder, Compression, Record, patched_head};
use crate::{ProducerEpoch, ProducerId, Sequence, TimestampMs};

const EPOCH: LeaderEpoch = LeaderEpoch::new(3);

fn range(offsets: Range<i64>, epoch: i32, includes_earlier_epochs: bool) -> ErasedRange {
    ErasedRange {
        start: Offset::new(offsets.start),
        end: Offset::new(offsets.end),
        leader_epoch: LeaderEpoch::new(epoch),
        includes_earlier_epochs,
    }
}

fn erased(offsets: &[i64]) -> ErasedOffsets {
    offsets.iter().map(|&offset| range(offset..offset + 1, EPOCH.get(), false)).collect()
}

/// The batch as a leader stores it at offset 40.
fn stored(produced: &[u8]) -> Batch {
    let head = patched_head(produced, Offset::new(40), EPOCH);
    Batch::decode(&[&head, &produced[head.len()..]].concat().into()).unwrap()
}

/// A transactional batch with the offsets 40 to 43.
fn batch(codec: Compression) -> Batch {
    let mut builder = BatchBuilder::new(codec, 1 << 20);
    for (time, value) in [(7, "a"), (9, "b"), (5, "c"), (8, "d")] {
        let value = value.repeat(200);
        let headers = [("trace", Some(&value.as_bytes()[..1]))];
        let time = TimestampMs::new(time);
        builder.try_append(time, Some(b"key"), Some(value.as_bytes()), &headers).unwrap();
    }
    let epoch = ProducerEpoch::new(2);
    stored(&builder.build_transactional(ProducerId::new(11), epoch, Sequence::FIRST))
}

fn records(batch: &Batch) -> Vec<Record> {
    batch.records().unwrap().into_iter().map(Result::unwrap).collect()
}

#[test]
fn set_names_exactly_the_offsets_of_its_ranges() {
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..300 {
        let mut new_range = |_| {
            let start = random.i64(0..20);
            range(start..start + random.i64(0..4), random.i32(0..3), random.u8(0..4) == 0)
        };
        let ranges: Vec<_> = (0..6).map(&mut new_range).collect();
        let mut set: ErasedOffsets = ranges[..3].iter().copied().collect();
        set.extend(ranges[3..].iter().copied());
        assert_eq!(set.ranges().collect::<ErasedOffsets>(), set);
        let mut in_any_epoch = BTreeSet::new();
        for offset in (0..25).map(Offset::new) {
            for epoch in (0..4).map(LeaderEpoch::new) {
                let is_named = ranges.iter().any(|it| {
                    let is_earlier = it.includes_earlier_epochs && epoch < it.leader_epoch;
                    (it.start..it.end).contains(&offset) && (epoch == it.leader_epoch || is_earlier)
                });
                assert_eq!(set.names(offset, epoch), is_named, "{offset} in {epoch}: {ranges:?}");
                in_any_epoch.extend(is_named.then_some(offset));
            }
        }
        let asked = Offset::new(8)..Offset::new(12);
        assert_eq!(set.first_of(&asked), in_any_epoch.range(asked).next().copied());
    }
}

#[test]
fn thinning_removes_only_the_named_records() {
    let mut thinner = BatchThinner::default();
    for codec in Compression::ALL {
        let whole = batch(codec);
        for selection in 1..16 {
            let named: Vec<i64> = (40..44).filter(|it| selection >> (it - 40) & 1 == 1).collect();
            let erased = erased(&named);
            assert!(thinner.has_named(&whole, &erased).unwrap());
            let thin = thinner.thin(&whole, &erased).unwrap().unwrap();
            thin.verify_checksum().unwrap();
            let mut expected = records(&whole);
            expected.retain(|record| !named.contains(&record.offset.get()));
            assert_eq!(records(&thin), expected, "{codec:?} without {named:?}");
            let identity = |header: BatchHeader| {
                let producer = (header.producer, header.producer_epoch, header.last_sequence());
                let offsets = header.base_offset..header.next_offset();
                (offsets, header.leader_epoch, producer, header.attributes.is_transactional())
            };
            assert_eq!(identity(thin.header), identity(whole.header));
            assert!(!thinner.has_named(&thin, &erased).unwrap());
            assert_eq!(thinner.thin(&thin, &erased).unwrap(), None);
        }
    }
}

#[test]
fn thinning_in_steps_gives_the_same_bytes() {
    let mut thinner = BatchThinner::default();
    for codec in Compression::ALL {
        let first = thinner.thin(&batch(codec), &erased(&[41])).unwrap().unwrap();
        let at_once = BatchThinner::default().thin(&batch(codec), &erased(&[40, 41])).unwrap();
        assert_eq!(thinner.thin(&first, &erased(&[40])).unwrap(), at_once, "{codec:?}");
    }
}

#[test]
fn other_epochs_and_control_batches_stay() {
    let mut thinner = BatchThinner::default();
    let others = [range(40..44, 2, true), range(40..44, 4, false)].into_iter().collect();
    assert_eq!(thinner.thin(&batch(Compression::None), &others).unwrap(), None);
    assert_eq!(thinner.thin(&stored(&seal()), &erased(&[40])).unwrap(), None);
    assert_eq!(thinner.thin_where(&stored(&seal()), |_| true).unwrap(), None);
}
