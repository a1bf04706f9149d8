//! Maintenance and erasure of real tables.

use std::collections::HashMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::types::Int64Type;
use arrow_array::{
    ArrayRef, Decimal128Array, Float32Array, Int32Array, ListArray, MapArray, RecordBatch,
    StringArray, StructArray, new_null_array,
};
use arrow_buffer::OffsetBuffer;
use arrow_cast::display::array_value_to_string;
use arrow_schema::{DataType, Fields};
use bytes::Bytes;
use iceberg::spec::{Operation, Schema};
use parquet::file::reader::{FileReader, SerializedFileReader};
use serde_json::{Value, json};
use thalweg_client::{ConsumedRecord, Offset, PartitionIndex, RecordRef, TimestampMs};
use thalweg_command::store::StoreArgs;
use thalweg_operations::find::{FindRequest, RecordMatcher, SearchKey};
use thalweg_registry_client::Decoder;
use thalweg_safeguards::defects::{Defect, plant};
use thalweg_tiering::{SimFaults, SimStore};

use super::sweep::{PreviousMetadata, snapshots, sweep};
use super::{RowAddress, RowCondition, RowEraser, maintain};
use crate::columns::{Columns, RECORD};
use crate::rows::{ParquetFile, ParquetWriter, Rows, SchemaSource};
use crate::table::{CatalogOptions, Change, Commit, Table, Tables};

/// By this time, only the newest snapshots are kept.
const MUCH_LATER: TimestampMs = TimestampMs::new(i64::MAX);

/// Sorts before and after all other texts, so that it becomes a bound in manifests.
const MARKS: [&str; 2] = ["!erased-mark", "~erased-mark"];

fn simulated(store: &SimStore) -> Tables {
    Tables::on(Arc::new(store.clone()), "s3://lake")
}

/// Opens the table if it exists.
async fn create(tables: &Tables) -> Table {
    let schema = Schema::clone(&Columns::new().schema());
    tables.create("orders", schema, HashMap::new()).await.unwrap()
}

async fn stored(table: &Table, file: &ParquetFile, schema: &Schema) -> Change {
    let mut change = table.change(Operation::Append);
    change.schema = Some(schema.clone());
    table.add_file(&mut change, file.bytes.clone(), |path| file.data_file(path)).await.unwrap();
    change
}

/// Stores a file whose rows have these texts as key, value and header.
async fn upload(table: &Table, first_offset: i64, texts: &[&str]) -> Change {
    let source = SchemaSource::new(Decoder::default(), None).await.unwrap();
    let mut rows = Rows::new("orders", Columns::of_table(table.metadata()).unwrap(), &source);
    for (text, offset) in texts.iter().zip(first_offset..) {
        let headers = ConsumedRecord::new("orders").unwrap().with_header("name", text).headers;
        let record = RecordRef {
            offset: Offset::new(offset),
            timestamp: TimestampMs::new(offset),
            key: Some(text.as_bytes()),
            value: Some(text.as_bytes()),
            headers: headers.borrow(),
        };
        rows.push(PartitionIndex::new(0), &record, 0).await.unwrap();
    }
    let finished = rows.finish().unwrap();
    stored(table, &finished.files[0], &finished.schema).await
}

async fn commit(table: &mut Table, change: &Change) {
    assert_eq!(table.commit(change).await.unwrap(), Commit::Done);
    assert_eq!(maintain(table, MUCH_LATER).await.unwrap(), Commit::Done);
}

async fn append(table: &mut Table, first_offset: i64, texts: &[&str]) {
    let change = upload(table, first_offset, texts).await;
    commit(table, &change).await;
}

async fn batches(table: &Table) -> Vec<RecordBatch> {
    let mut batches = Vec::new();
    for file in table.files().await.unwrap() {
        batches.extend(table.rows(&file).await.unwrap().map(Result::unwrap));
    }
    batches
}

async fn offsets(table: &Table) -> Vec<i64> {
    let mut offsets = Vec::new();
    for batch in batches(table).await {
        let column = batch[RECORD].as_struct().column_by_name("offset").unwrap();
        offsets.extend(column.as_primitive::<Int64Type>().values());
    }
    offsets.sort_unstable();
    offsets
}

#[tokio::test]
#[ignore = "slow: 130 commits"]
async fn small_commits_leave_few_files_and_every_snapshot_whole() {
    let store = SimStore::new(1);
    let mut table = create(&simulated(&store)).await;
    store.set_object("orders/data/notes.txt", Some(Bytes::new()));
    let mut objects = Vec::new();
    for offset in 0..130 {
        append(&mut table, offset, &["ann"]).await;
        assert!(table.totals().files <= 20, "{:?}", table.totals());
        objects.push(store.keys().len());
    }
    assert_eq!(offsets(&table).await, Vec::from_iter(0..130));
    assert!(objects[120..].iter().max() <= objects[70..90].iter().max(), "{objects:?}");
    assert!(store.object("orders/data/notes.txt").is_some());

    let kept = snapshots(&table);
    assert!((60..=71).contains(&kept.len()), "{}", kept.len());
    let mut manifests = HashMap::new();
    for snapshot in kept {
        let list = table.manifests_of(snapshot).await.unwrap();
        manifests.extend(list.into_iter().map(|it| (it.manifest_path.clone(), it)));
    }
    for manifest in manifests.values() {
        for file in table.files_of(manifest).await.unwrap() {
            table.read(file.data.file_path()).await.unwrap();
        }
    }
}

#[tokio::test]
async fn damaged_small_file_is_reported_and_stays_in_the_table() {
    let store = SimStore::new(1);
    let mut table = create(&simulated(&store)).await;
    for offset in 0..9 {
        append(&mut table, offset, &["ann"]).await;
    }
    let key = store.keys().into_iter().find(|key| key.starts_with("orders/data/")).unwrap();
    store.set_object(&key, Some("no Parquet".into()));
    assert_eq!(table.commit(&upload(&table, 9, &["ann"]).await).await.unwrap(), Commit::Done);
    let failure = maintain(&mut table, MUCH_LATER).await.unwrap_err().into_text();
    assert!(failure.contains(&key), "{failure}");
    assert_eq!(table.files().await.unwrap().len(), 10);
}

/// A list, and a map, of structs with a number and with `added` further fields.
fn nested_schema(number: &str, fraction: &str, decimal: &str, added: usize) -> Schema {
    let field = |id: usize, name: &str, kind: Value| json!({ "id": id, "name": name, "required": false, "type": kind });
    let item = |id: usize| {
        let mut fields = vec![field(id, "n", json!(number))];
        fields.extend((1..=added).map(|it| field(id + it, &format!("s{it}"), json!("string"))));
        json!({ "type": "struct", "fields": fields })
    };
    let list = json!({ "type": "list", "element-id": 101, "element-required": false, "element": item(200) });
    let map = json!({
        "type": "map", "key-id": 103, "key": "string",
        "value-id": 104, "value-required": false, "value": item(300),
    });
    let fields = [
        field(100, "list", list),
        field(102, "map", map),
        field(105, "fraction", json!(fraction)),
        field(106, "decimal", json!(decimal)),
    ];
    serde_json::from_value(json!({ "type": "struct", "schema-id": 1, "fields": fields })).unwrap()
}

fn sample_row(fields: &Fields) -> StructArray {
    let columns = fields.iter().map(|field| sample(field.data_type())).collect();
    StructArray::new(fields.clone(), columns, None)
}

/// One value of a narrow type, or null for a wide one.
fn sample(kind: &DataType) -> ArrayRef {
    let one = || OffsetBuffer::from_lengths([1]);
    match kind {
        DataType::Int32 => Arc::new(Int32Array::from(vec![-7])),
        DataType::Float32 => Arc::new(Float32Array::from(vec![0.5])),
        DataType::Decimal128(5, _) => {
            Arc::new(Decimal128Array::from(vec![-12_345]).with_data_type(kind.clone()))
        }
        DataType::Utf8 => Arc::new(StringArray::from(vec!["x"])),
        DataType::Struct(fields) => Arc::new(sample_row(fields)),
        DataType::List(element) => {
            Arc::new(ListArray::new(Arc::clone(element), one(), sample(element.data_type()), None))
        }
        DataType::Map(entry, _) => {
            let entries = sample(entry.data_type()).as_struct().clone();
            Arc::new(MapArray::new(Arc::clone(entry), one(), entries, None, false))
        }
        _ => new_null_array(kind, 1),
    }
}

#[tokio::test]
async fn files_of_different_schemas_are_merged() {
    let mut table = create(&simulated(&SimStore::new(1))).await;
    for index in 0..10 {
        let schema = match index {
            0..9 => nested_schema("int", "float", "decimal(5,2)", index / 4),
            _ => nested_schema("long", "double", "decimal(30,2)", 2),
        };
        let mut writer = ParquetWriter::new(Arc::new(schema.clone())).unwrap();
        writer.write(&sample_row(writer.arrow_schema().fields()).into()).unwrap();
        let change = stored(&table, &writer.finish().unwrap(), &schema).await;
        commit(&mut table, &change).await;
    }
    let [merged] = &batches(&table).await[..] else { panic!("{:?}", table.totals()) };
    assert_eq!(merged["fraction"].data_type(), &DataType::Float64);
    assert_eq!(merged["decimal"].data_type(), &DataType::Decimal128(30, 2));
    let row = |row| {
        let cells = merged.columns().iter().map(|it| array_value_to_string(it, row).unwrap());
        cells.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(row(0), "[{n: -7, s1: , s2: }] {x: {n: -7, s1: , s2: }} 0.5 -123.45");
    assert_eq!(row(4), "[{n: -7, s1: x, s2: }] {x: {n: -7, s1: x, s2: }} 0.5 -123.45");
    assert_eq!(row(9), "[{n: , s1: x, s2: x}] {x: {n: , s1: x, s2: x}}  ");
}

/// Whether a commit is readable if another exporter has swept between its upload and its end.
async fn survives_a_sweep() -> bool {
    let tables = simulated(&SimStore::new(1));
    let mut table = create(&tables).await;
    let change = upload(&table, 0, &["ann"]).await;
    sweep(&create(&tables).await, PreviousMetadata::Kept).await.unwrap();
    commit(&mut table, &change).await;
    table.rows(&table.files().await.unwrap()[0]).await.is_ok()
}

#[tokio::test]
async fn sweep_spares_the_files_of_the_next_version() {
    assert!(survives_a_sweep().await);
    let _defect = plant(Defect::DeleteNextVersion);
    assert!(!survives_a_sweep().await);
}

async fn eraser(request: FindRequest) -> RowEraser {
    RowEraser::new(RowCondition::Matching(Box::new(RecordMatcher::new(&request).await)))
}

async fn eraser_of_marks() -> RowEraser {
    let key = SearchKey::of_lines(&MARKS.join("\n"));
    eraser(FindRequest { key, ..FindRequest::new("orders") }).await
}

/// Searches the stored bytes, and the decompressed pages of a Parquet file.
fn has_mark(file: Bytes) -> bool {
    let has_mark = |bytes: &[u8]| String::from_utf8_lossy(bytes).contains(&MARKS[0][1..]);
    let mut found = has_mark(&file);
    let Ok(reader) = SerializedFileReader::new(file) else { return found };
    for group in 0..reader.num_row_groups() {
        let group = reader.get_row_group(group).unwrap();
        for column in 0..group.num_columns() {
            let mut pages = group.get_column_page_reader(column).unwrap();
            found |= pages.any(|page| has_mark(page.unwrap().buffer()));
        }
    }
    found
}

fn files_with_mark(table: &Path) -> Vec<String> {
    let folders = fs::read_dir(table).unwrap().map(|folder| folder.unwrap().path());
    let files = folders.flat_map(|it| fs::read_dir(it).unwrap()).map(|file| file.unwrap().path());
    let marked = files.filter(|path| has_mark(fs::read(path).unwrap().into()));
    marked.map(|path| path.display().to_string()).collect()
}

#[tokio::test]
async fn no_file_keeps_an_erased_value() {
    let lake = tempfile::tempdir().unwrap();
    let folder = lake.path().join("orders");
    let url = format!("file://{}", lake.path().display());
    let tables =
        Tables::new(Some(&url), &StoreArgs::default(), &CatalogOptions::default()).unwrap();
    let mut table = create(&tables).await;
    // The first ten files are merged, and stay for their snapshots.
    for offset in (0..36).step_by(3) {
        append(&mut table, offset, &[MARKS[0], "ann", MARKS[1]]).await;
    }
    append(&mut table, 36, &[MARKS[0]]).await;
    append(&mut table, 37, &["bob"]).await;
    // One exporter was killed in the middle of a file, and another is about to commit.
    let torn = format!("data/{:05}-{}.parquet#1", table.version() + 1, "0".repeat(32));
    fs::write(folder.join(torn), MARKS[0]).unwrap();
    let mut running = create(&tables).await;
    let held = upload(&running, 38, &[MARKS[1]]).await;
    assert!(files_with_mark(&folder).len() >= 16);

    let mut eraser = eraser_of_marks().await;
    let found = eraser.search(&table).await.unwrap();
    assert_eq!(found.len(), 25);
    assert_eq!(eraser.erase(&mut table).await.unwrap(), found);
    assert_eq!(files_with_mark(&folder), [""; 0]);
    assert_eq!(snapshots(&table).len(), 1);
    assert_eq!(offsets(&table).await, Vec::from_iter((1..=37).step_by(3)));
    assert_eq!(table.totals().rows, 13);
    assert_eq!(running.commit(&held).await.unwrap(), Commit::Conflict);
    assert_eq!(files_with_mark(&folder), [""; 0]);
}

fn objects_with_mark(store: &SimStore) -> usize {
    store.keys().iter().filter(|key| has_mark(store.object(key).unwrap())).count()
}

#[tokio::test]
async fn erasure_without_a_match_deletes_uncommitted_files() {
    let store = SimStore::new(1);
    let mut table = create(&simulated(&store)).await;
    append(&mut table, 0, &["ann"]).await;
    drop(upload(&table, 1, &MARKS).await);
    assert_eq!(objects_with_mark(&store), 1);
    assert!(eraser_of_marks().await.erase(&mut table).await.unwrap().is_empty());
    assert_eq!(objects_with_mark(&store), 0);
    assert_eq!(offsets(&table).await, [0]);
}

#[tokio::test]
async fn repeated_erasure_completes_on_a_failing_store() {
    let mut faults = 0;
    for seed in 0..3 {
        let store = SimStore::new(seed);
        let mut table = create(&simulated(&store)).await;
        append(&mut table, 0, &["ann", MARKS[0]]).await;
        append(&mut table, 2, &[MARKS[1], "bob"]).await;
        store.set_faults(SimFaults { refused: 4, unconfirmed: 4, late: 4, damaged: 0 });
        while eraser_of_marks().await.erase(&mut table).await.is_err() {
            store.apply_late();
        }
        store.set_faults(SimFaults::default());
        while store.apply_late() {}
        faults += store.counts().faults;
        table.refresh().await.unwrap();
        assert_eq!(offsets(&table).await, [0, 3], "seed {seed}");
        assert_eq!(objects_with_mark(&store), 0, "seed {seed}");
    }
    assert!(faults > 0);
}

#[tokio::test]
async fn rows_are_chosen_by_header_or_position() {
    let mut table = create(&simulated(&SimStore::new(1))).await;
    let mut texts = vec!["ann"; 3000];
    texts[2500] = "bob";
    append(&mut table, 0, &texts).await;

    let headers = vec![("name".to_owned(), "bob".to_owned())];
    let mut by_header = eraser(FindRequest { headers, ..FindRequest::new("orders") }).await;
    let erased = by_header.erase(&mut table).await.unwrap();
    assert_eq!(erased, [RowAddress { history: 0, partition: 0, offset: 2500 }].into());

    let at = |history, range: &str| {
        RowEraser::new(RowCondition::At { history, positions: vec![range.parse().unwrap()] })
    };
    assert!(at(1, "0/0-2999").search(&table).await.unwrap().is_empty());
    assert!(at(0, "1/0-2999").search(&table).await.unwrap().is_empty());
    at(0, "0/1-2498").erase(&mut table).await.unwrap();
    at(0, "0/2502-2999").erase(&mut table).await.unwrap();
    assert_eq!(offsets(&table).await, [0, 2499, 2501]);
    at(0, "0/0-2999").erase(&mut table).await.unwrap();
    assert_eq!(table.files().await.unwrap().len(), 0);
}

#[tokio::test]
async fn rows_that_arrive_after_the_confirmation_stay() {
    let store = SimStore::new(0);
    let mut table = create(&simulated(&store)).await;
    append(&mut table, 0, &["ann", MARKS[0]]).await;
    let mut eraser = eraser_of_marks().await;
    let shown = eraser.search(&table).await.unwrap();
    eraser.limit_to(shown.clone());
    append(&mut table, 2, &[MARKS[0]]).await;
    assert_eq!(eraser.erase(&mut table).await.unwrap(), shown);
    assert!(eraser.has_further_rows());
    assert_eq!(offsets(&table).await, [0, 2]);
}
