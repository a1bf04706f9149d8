//! A tiny exporter. Its rows are consecutive numbers, and a property has the next number.

use std::collections::HashMap;
use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::types::Int64Type;
use arrow_array::{Int64Array, RecordBatch};
use clap::Parser;
use iceberg::spec::{
    DataContentType, DataFileBuilder, DataFileFormat, Datum, NestedField, Operation, PrimitiveType,
    Schema, Type,
};
use parquet::arrow::ArrowWriter;
use thalweg_command::store::StoreArgs;
use thalweg_operations::Failure;
use thalweg_tiering::SimStore;

use crate::table::{CatalogOptions, Change, Commit, Table, TableError, Tables};

pub(super) const NAME: &str = "orders";
pub(super) const POINTER: &str = "orders/metadata/version-hint.text";

pub(super) fn schema(columns: &[(i32, &str, PrimitiveType)]) -> Schema {
    let fields = columns.iter().map(|(id, name, column_type)| {
        Arc::new(NestedField::optional(*id, name, Type::Primitive(column_type.clone())))
    });
    Schema::builder().with_fields(fields).build().unwrap()
}

pub(super) fn simulated(store: &SimStore) -> Tables {
    Tables::on(Arc::new(store.clone()), "s3://lake/topics/")
}

/// The tables of these options of the command line.
pub(super) fn tables_of(words: &[&str]) -> Result<Tables, Failure> {
    #[derive(Parser)]
    struct Options {
        #[arg(long)]
        to: Option<String>,
        #[command(flatten)]
        store: StoreArgs,
        #[command(flatten)]
        catalog: CatalogOptions,
    }
    let options = Options::parse_from(["export"].iter().chain(words));
    Tables::new(options.to.as_deref(), &options.store, &options.catalog)
}

pub(super) async fn try_create(tables: &Tables) -> Result<Table, TableError> {
    tables.create(NAME, schema(&[(1, "number", PrimitiveType::Long)]), HashMap::new()).await
}

pub(super) async fn create(tables: &Tables) -> Table {
    try_create(tables).await.unwrap()
}

pub(super) async fn creation_error(tables: &Tables) -> TableError {
    try_create(tables).await.err().expect("the table was created")
}

pub(super) fn next_number(table: &Table) -> i64 {
    table.properties().get("next").map_or(0, |text| text.parse().unwrap())
}

pub(super) async fn add_numbers(
    table: &Table,
    change: &mut Change,
    numbers: Vec<i64>,
) -> Result<(), TableError> {
    let schema = schema(&[(1, "number", PrimitiveType::Long)]);
    let schema = Arc::new(iceberg::arrow::schema_to_arrow_schema(&schema).unwrap());
    let lowest = Datum::long(*numbers.iter().min().unwrap());
    let rows = numbers.len() as u64;
    let column = Arc::new(Int64Array::from(numbers));
    let mut writer = ArrowWriter::try_new(Vec::new(), Arc::clone(&schema), None).unwrap();
    writer.write(&RecordBatch::try_new(schema, vec![column]).unwrap()).unwrap();
    let bytes = writer.into_inner().unwrap();
    let size = bytes.len() as u64;
    let describe = |path| {
        DataFileBuilder::default()
            .content(DataContentType::Data)
            .file_path(path)
            .file_format(DataFileFormat::Parquet)
            .record_count(rows)
            .file_size_in_bytes(size)
            .lower_bounds([(1, lowest)].into())
            .build()
            .unwrap()
    };
    table.add_file(change, bytes.into(), describe).await
}

/// A change with the next `count` numbers.
pub(super) async fn next_rows(table: &Table, count: i64) -> Result<Change, TableError> {
    let mut change = table.change(Operation::Append);
    let start = next_number(table);
    add_numbers(table, &mut change, (start..start + count).collect()).await?;
    change.properties.insert("next".to_owned(), (start + count).to_string());
    Ok(change)
}

pub(super) async fn append(table: &mut Table, count: i64) {
    let change = next_rows(table, count).await.unwrap();
    assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
}

/// The sorted rows, as a new reader finds them.
pub(super) async fn numbers(tables: &Tables) -> Vec<i64> {
    let table = tables.open(NAME).await.unwrap().unwrap();
    let mut numbers = Vec::new();
    for file in table.files().await.unwrap() {
        for batch in table.rows(&file).await.unwrap() {
            numbers.extend(batch.unwrap().column(0).as_primitive::<Int64Type>().values());
        }
    }
    assert_eq!(table.totals().rows, numbers.len() as u64);
    numbers.sort_unstable();
    numbers
}
