//! A search by time loads only the blocks that may have a record of its times.

use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::{Isolation, Offset, TimeRange};
use thalweg_storage::RemotePiece;

use super::fixture::{Fixture, NOW, now};
use crate::RemoteSearch;

#[test]
fn search_by_time_passes_later_objects_by_their_lists() {
    let mut fixture = Fixture::new();
    for _ in 0..600 {
        fixture.append(10, None);
    }
    // An object for each batch, so that the list has collapsed entries.
    fixture.upload(1, 1).unwrap();
    let chain = fixture.chain(0);
    let times = TimeRange::new(Some(NOW), Some(NOW.plus(5)));
    let gets_before = fixture.store.counts().gets;
    let mut found = Vec::new();
    let mut end = Offset::new(1_200);
    while end > Offset::ZERO {
        let offsets = Offset::ZERO..end;
        let isolation = Isolation::ReadCommitted;
        let search = RemoteSearch { chain, offsets, keys: &[], times, isolation, bytes_max: 1 };
        for piece in now(search.load(&fixture.objects)).unwrap() {
            let (RemotePiece::Batches(from, _)
            | RemotePiece::Skipped(from)
            | RemotePiece::Damaged(from)) = piece;
            end = from;
            let RemotePiece::Batches(_, read) = piece else { continue };
            for batch in BatchReader::new(read.bytes().clone()) {
                let records = batch.unwrap().records().unwrap().into_iter().map(Result::unwrap);
                let hits = records.filter(|record| times.contains(record.timestamp));
                found.extend(hits.map(|record| record.offset.get()));
            }
        }
    }
    found.sort_unstable();
    let is_wanted = |offset: &i64| (100..105).contains(&(offset + offset * 37 % 50));
    assert_eq!(found, (0..1_200).filter(is_wanted).collect::<Vec<_>>());
    // The fixture caches no trailer, so each step loads its lists again.
    let gets = fixture.store.counts().gets - gets_before;
    assert!(gets < 200, "{gets} requests for 600 objects");
}
