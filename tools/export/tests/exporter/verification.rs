//! `verify` finds each kind of difference in a table that was changed behind the exporter's back.

use iceberg::spec::Operation;
use serde_json::json;
use thalweg_client::{Client, ConsumedRecord, Isolation, Record, RecordRef, StartAt};
use thalweg_export::columns::Columns;
use thalweg_export::rows::{Rows, SchemaSource};
use thalweg_export::table::{Commit, Table};
use thalweg_harness::runtime;
use thalweg_registry_client::Decoder;

use crate::lake::{Lake, tables_in};

#[test]
fn every_kind_of_difference_is_found() {
    let lake = Lake::start(1);
    let runtime = runtime();
    let client =
        runtime.block_on(async { Client::builder().bootstrap(&lake.broker.address).build() });
    let client = client.unwrap();
    lake.produce("orders", 0..4);
    runtime.block_on(async {
        let mut producer = client.producer().transactional("import").await.unwrap();
        let mut transaction = producer.begin().await.unwrap();
        transaction.send(Record::to("orders").value("aborted")).await.unwrap();
        transaction.flush().await.unwrap();
        transaction.abort().await.unwrap();
    });
    lake.export("run orders").good();
    lake.produce("orders", 4..5);
    assert_eq!(lake.export("verify --output json").good().json()["matching"], 4);

    runtime.block_on(async {
        let builder = client.consumer().topic("orders", StartAt::Earliest).stop_at_end();
        let mut consumer = builder.isolation(Isolation::ReadUncommitted).build().await.unwrap();
        let mut records = Vec::new();
        while let Some(record) = consumer.try_next().await.unwrap() {
            records.push(record);
        }
        records[1] = records[0].clone();
        records[2].value = Some("other".into());
        let mut table = tables_in(&lake.path("lake")).open("orders").await.unwrap().unwrap();
        replace_rows(&mut table, &records).await;
    });
    let counts = "1 missing, 1 repeated, 2 extra and 1 changed rows";
    let found = lake.export("verify --output json").failed(1, &[counts]).json();
    let expected = [("extra", 6), ("repeated", 0), ("missing", 1), ("changed", 2), ("extra", 4)];
    let expected = expected.map(|(kind, at)| json!({ "partition": 0, "offset": at, "kind": kind }));
    assert_eq!(found["differences"], json!(expected));
    assert_eq!([&found["matching"], &found["removed"]], [2, 0]);
}

async fn replace_rows(table: &mut Table, records: &[ConsumedRecord]) {
    let source = SchemaSource::new(Decoder::default(), None).await.unwrap();
    let mut rows = Rows::new("orders", Columns::of_table(table.metadata()).unwrap(), &source);
    for record in records {
        let borrowed = RecordRef {
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: record.headers.borrow(),
        };
        rows.push(record.partition, &borrowed, 0).await.unwrap();
    }
    let mut change = table.change(Operation::Overwrite);
    change.removed = table.files().await.unwrap();
    for file in rows.finish().unwrap().files {
        table.add_file(&mut change, file.bytes.clone(), |path| file.data_file(path)).await.unwrap();
    }
    assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
}
