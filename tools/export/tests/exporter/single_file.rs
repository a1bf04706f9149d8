//! `thalweg export file`.

use std::fs::{self, File};
use std::path::Path;

use arrow_array::RecordBatch;
use arrow_array::cast::AsArray;
use arrow_array::types::Int64Type;
use parquet::arrow::arrow_reader::ParquetRecordBatchReader;
use serde_json::json;
use thalweg_harness::run;

use crate::lake::{Lake, exporter};

fn batches(file: &Path) -> impl Iterator<Item = RecordBatch> {
    ParquetRecordBatchReader::try_new(File::open(file).unwrap(), 1000).unwrap().map(Result::unwrap)
}

pub fn offsets_in(file: &Path) -> Vec<i64> {
    let offsets = |batch: RecordBatch| {
        batch["_record"].as_struct()["offset"].as_primitive::<Int64Type>().values().to_vec()
    };
    batches(file).flat_map(offsets).collect()
}

#[test]
fn file_has_typed_columns_and_is_replaced_only_by_force() {
    let lake = Lake::start(1);
    let file = lake.path("orders.parquet");
    let export = |words: &str| run(&mut exporter(&lake.broker, words, &file), b"");
    export("file orders").good();
    assert!(offsets_in(&file).is_empty());

    lake.broker.run_with(&["produce", "orders"], b"{\"id\":1}\n{\"id\":2}\nno JSON\n").good();
    let schema = lake.path("order.json");
    let properties = json!({ "id": { "type": "integer" } });
    fs::write(&schema, json!({ "type": "object", "properties": properties }).to_string()).unwrap();
    lake.thalweg(&format!("schema add order {}", schema.display()));
    export("file orders").failed(1, &["exists", "--force"]);
    export("file orders --force --value-schema other").failed(2, &["no such schema"]);
    assert!(offsets_in(&file).is_empty());

    let ran = export("file orders --force --from 1 --value-schema order --output json").good();
    assert_eq!(ran.json(), json!({ "topic": "orders", "file": file, "rows": 2, "undecoded": 1 }));
    assert_eq!(offsets_in(&file), [1, 2]);
    let batch = batches(&file).next().unwrap();
    assert_eq!(Vec::from_iter(batch["id"].as_primitive::<Int64Type>()), [Some(2), None]);
}
