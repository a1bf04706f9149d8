//! The table in `tests/golden/parcels`, which has the columns of two schemas, a gap and an erased
//! row. `make.sh` in that folder has written it.

use thalweg_schema_formats::SchemaFormat::Avro;

use super::support::Topic;
use crate::columns::Columns;
use crate::file::borrowed;
use crate::positions::{GapCause, LastRecord, Positions, TableGap};
use crate::rows::stored_rows;
use crate::table::Table;
use crate::table::tests::golden::open_golden;

/// The table, and the records that its topic has had.
async fn parcels() -> (Table, Topic) {
    let mut topic = Topic::new([
        (Avro, include_str!("../../../tests/golden/parcels/1.avsc").to_owned()),
        (Avro, include_str!("../../../tests/golden/parcels/2.avsc").to_owned()),
    ]);
    let first = (1, include_str!("../../../tests/golden/parcels/1.json"));
    let second = (2, include_str!("../../../tests/golden/parcels/2.json"));
    for (id, value) in [first, first, first, second, second] {
        topic.add_json(id, value.trim_end());
    }
    (open_golden("parcels/table", "parcels").await, topic)
}

#[tokio::test]
async fn golden_rows_match_their_records() {
    let (table, topic) = parcels().await;
    let records: Vec<_> = topic.records.iter().map(borrowed).collect();
    let mut rows = topic.rows(Columns::of_table(table.metadata()).unwrap()).await;
    let expected = rows.expected(topic.records[0].partition, &records, |_| None).await.unwrap();
    let mut found = Vec::new();
    for file in &table.files().await.unwrap() {
        for batch in table.rows(file).await.unwrap() {
            for row in stored_rows(&batch.unwrap()).unwrap() {
                let is_equal = expected[usize::try_from(row.offset).unwrap()].matches(row.digest);
                found.push((row.offset, is_equal));
            }
        }
    }
    found.sort_unstable();
    assert_eq!(found, [(0, true), (3, true), (4, true)]);
}

#[tokio::test]
async fn golden_positions_and_columns_are_continued() {
    let (table, topic) = parcels().await;
    let positions = Positions::of(&table).unwrap();
    let gap = TableGap { history: 0, partition: 0, start: 2, end: 3, reason: GapCause::Deleted };
    assert_eq!(positions.gaps, [gap]);
    assert_eq!(positions.position(0).next, 5);
    assert_eq!(positions.position(0).last, Some(LastRecord::of(&borrowed(&topic.records[4]), 0)));

    let mut rows = topic.rows(Columns::of_table(table.metadata()).unwrap()).await;
    topic.push_all(&mut rows).await.unwrap();
    let finished = rows.finish().unwrap();
    assert_eq!(finished.first_error, None);
    assert_eq!(finished.schema.as_struct(), table.schema().as_struct());
}
