//! A topic with a registry in memory, and stored rows as JSON.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use arrow_array::cast::AsArray;
use arrow_array::types::{Decimal128Type, Float32Type, Float64Type, Int64Type};
use arrow_array::{Array, RecordBatch, StructArray};
use arrow_cast::base64::{BASE64_STANDARD, Engine as _};
use arrow_schema::DataType;
use bytes::Bytes;
use parquet::arrow::arrow_reader::ParquetRecordBatchReader;
use serde_json::{Value, json};
use thalweg_client::{ConsumedRecord, Offset};
use thalweg_registry_client::{BoxFuture, ClusterClient, Decoder, RegistryError};
use thalweg_schema_formats::{Encoder, SchemaFormat, SchemaId, SchemaWithReferences};

use crate::columns::{Columns, RECORD};
use crate::file::borrowed;
use crate::rows::{FinishedRows, Rows, RowsError, SchemaSource};

#[derive(Clone)]
pub(super) struct Topic {
    /// The ids count from 1.
    pub(super) schemas: Vec<(SchemaFormat, String)>,
    /// The number of the schemas that are versions of the topic's subject.
    pub(super) versions: usize,
    /// The HTTP status of the registry's answers.
    pub(super) status: Arc<AtomicU16>,
    pub(super) records: Vec<ConsumedRecord>,
}

impl Topic {
    pub(super) fn new(schemas: impl Into<Vec<(SchemaFormat, String)>>) -> Self {
        let status = Arc::new(200.into());
        Self { schemas: schemas.into(), versions: 0, status, records: Vec::new() }
    }

    pub(super) fn source(&self, id: u32) -> SchemaWithReferences {
        let (format, text) = self.schemas[id as usize - 1].clone();
        SchemaWithReferences { format, text, imports: Vec::new() }
    }

    pub(super) fn encode(&self, id: u32, json: &str) -> Vec<u8> {
        let encoder = Encoder::new(&self.source(id), None).unwrap();
        encoder.encode(SchemaId::new(id).unwrap(), json.as_bytes()).unwrap()
    }

    pub(super) fn add_json(&mut self, id: u32, json: &str) {
        self.add(&self.encode(id, json));
    }

    pub(super) fn add(&mut self, value: &[u8]) {
        self.add_record(ConsumedRecord::new("orders").unwrap().with_value(value));
    }

    pub(super) fn add_record(&mut self, record: ConsumedRecord) {
        let offset = Offset::new(self.records.len().try_into().unwrap());
        self.records.push(ConsumedRecord { offset, ..record });
    }

    pub(super) fn decoder(&self) -> Decoder {
        Decoder::of_cluster(self.clone())
    }

    pub(super) async fn rows(&self, columns: Columns) -> Rows {
        Rows::new("orders", columns, &SchemaSource::new(self.decoder(), None).await.unwrap())
    }

    pub(super) async fn push_all(&self, rows: &mut Rows) -> Result<(), RowsError> {
        for record in &self.records {
            rows.push(record.partition, &borrowed(record), 0).await?;
        }
        Ok(())
    }

    pub(super) async fn export(&self) -> FinishedRows {
        let mut rows = self.rows(Columns::new()).await;
        self.push_all(&mut rows).await.unwrap();
        rows.finish().unwrap()
    }

    /// The value's columns of each row.
    pub(super) async fn values(&self) -> Vec<String> {
        rows_of(&self.export().await).into_iter().map(|row| row.value).collect()
    }

    fn answer(&self, path: &str) -> Option<Value> {
        let last = path.split('?').next()?.rsplit('/').next()?;
        if last == "versions" {
            return Some((1..=self.versions).collect());
        }
        let id: usize = last.parse().ok()?;
        let (format, text) = self.schemas.get(id - 1)?;
        Some(json!({
            "subject": "orders-value", "version": id, "id": id, "schemaType": format, "schema": text
        }))
    }
}

impl ClusterClient for Topic {
    fn exchange<'a>(
        &'a self,
        _method: &'a str,
        path: &'a str,
        _body: Bytes,
    ) -> BoxFuture<'a, Result<(u16, Bytes), RegistryError>> {
        let refusal = |status| (status, json!({"error_code": status, "message": "refused"}));
        let (status, body) = match self.status.load(Ordering::Relaxed) {
            200 => self.answer(path).map_or_else(|| refusal(404), |body| (200, body)),
            status => refusal(status),
        };
        Box::pin(async move { Ok((status, body.to_string().into())) })
    }
}

pub(super) fn avro_record(fields: &[(&str, Value)]) -> String {
    let fields: Vec<_> = fields.iter().map(|it| json!({"name": it.0, "type": it.1})).collect();
    json!({"type": "record", "name": "Order", "fields": fields}).to_string()
}

pub(super) struct ReadRow {
    /// The columns beside `_record`, as JSON with every digit.
    pub(super) value: String,
    pub(super) record: Value,
}

impl ReadRow {
    pub(super) fn error(&self) -> Option<&str> {
        self.record["error"].as_str()
    }
}

pub(super) fn batches(file: Bytes) -> impl Iterator<Item = RecordBatch> {
    ParquetRecordBatchReader::try_new(file, 1000).unwrap().map(Result::unwrap)
}

pub(super) fn rows_of(finished: &FinishedRows) -> Vec<ReadRow> {
    let mut rows = Vec::new();
    for batch in finished.files.iter().flat_map(|file| batches(file.bytes.clone())) {
        let whole = StructArray::from(batch);
        let record = |row| json_of(whole.column_by_name(RECORD).unwrap(), row).parse().unwrap();
        let read = |row| ReadRow { value: json_of(&whole, row), record: record(row) };
        rows.extend((0..whole.len()).map(read));
    }
    rows
}

/// Leaves out `_record` and the fields that are null. Times are numbers, and bytes are in Base64.
fn json_of(array: &dyn Array, row: usize) -> String {
    let join = |parts: &mut dyn Iterator<Item = String>| parts.collect::<Vec<_>>().join(",");
    let float = |text: String| match text.as_str() {
        "NaN" | "inf" | "-inf" => json!(text.replace("inf", "Infinity")).to_string(),
        _ => text,
    };
    match array.data_type() {
        _ if array.is_null(row) => "null".to_owned(),
        DataType::Struct(fields) => {
            let members = fields.iter().zip(array.as_struct().columns());
            let mut members = members
                .filter(|(field, column)| field.name() != RECORD && column.is_valid(row))
                .map(|(field, column)| format!("{}:{}", json!(field.name()), json_of(column, row)));
            format!("{{{}}}", join(&mut members))
        }
        DataType::List(_) => {
            let items = array.as_list::<i32>().value(row);
            format!("[{}]", join(&mut (0..items.len()).map(|item| json_of(&items, item))))
        }
        DataType::Map(..) => {
            let entries = array.as_map().value(row);
            let entry = |item| [0, 1].map(|part| json_of(entries.column(part), item)).join(":");
            format!("{{{}}}", join(&mut (0..entries.len()).map(entry)))
        }
        DataType::Boolean => array.as_boolean().value(row).to_string(),
        DataType::Float32 => float(format!("{:?}", array.as_primitive::<Float32Type>().value(row))),
        DataType::Float64 => float(format!("{:?}", array.as_primitive::<Float64Type>().value(row))),
        DataType::Decimal128(..) => array.as_primitive::<Decimal128Type>().value_as_string(row),
        DataType::Utf8 => json!(array.as_string::<i32>().value(row)).to_string(),
        DataType::Binary => {
            json!(BASE64_STANDARD.encode(array.as_binary::<i32>().value(row))).to_string()
        }
        _ => {
            let number = arrow_cast::cast(&array.slice(row, 1), &DataType::Int64).unwrap();
            number.as_primitive::<Int64Type>().value(0).to_string()
        }
    }
}
