//! The table in `tests/golden/table`, which every later release must read and continue.
//!
//! Two runs have written it, with three and two records of one partition.

use std::path::Path;
use std::sync::Arc;

use iceberg::spec::Operation;
use thalweg_tiering::SimStore;

use crate::columns::Columns;
use crate::positions::Positions;
use crate::rows::stored_rows;
use crate::table::{Commit, DATA_FOLDER, METADATA_FOLDER, Table, Tables};

/// Copies a folder of `tests/golden` into a simulated store, and opens it as the table of a topic.
pub(crate) async fn open_golden(source: &str, topic: &str) -> Table {
    let store = SimStore::new(0);
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(source);
    for folder in [DATA_FOLDER, METADATA_FOLDER] {
        for entry in golden.join(folder).read_dir().unwrap().map(Result::unwrap) {
            let key = format!("{topic}/{folder}/{}", entry.file_name().display());
            store.set_object(&key, Some(std::fs::read(entry.path()).unwrap().into()));
        }
    }
    let tables = Tables::on(Arc::new(store), "file:///tmp/tables");
    tables.open_to_write(topic).await.unwrap().unwrap()
}

#[tokio::test]
async fn golden_table_is_read_and_continued() {
    let mut table = open_golden("table", "orders").await;
    assert_eq!(table.version(), 3);
    let columns = Columns::of_table(table.metadata()).unwrap();
    assert_eq!(columns.schema().as_struct(), Columns::new().schema().as_struct());

    let positions = Positions::of(&table).unwrap();
    assert_eq!(positions.position(0).next, 5);
    assert_eq!(positions.position(0).last.unwrap().offset, 4);
    for (name, value) in positions.to_properties() {
        assert_eq!(table.properties()[&name], value);
    }

    let files = table.files().await.unwrap();
    let mut offsets = Vec::new();
    for file in &files {
        for batch in table.rows(file).await.unwrap() {
            offsets.extend(stored_rows(&batch.unwrap()).unwrap().iter().map(|row| row.offset));
        }
    }
    assert_eq!(offsets, [0, 1, 2, 3, 4]);

    let mut change = table.change(Operation::Overwrite);
    change.removed = files[..1].to_vec();
    assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
    assert_eq!((table.version(), table.totals().rows), (4, 2));
}
