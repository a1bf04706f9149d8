//! The records of a read or a search as a file.
//!
//! A file has nothing but records, so that `thalweg produce` or a spreadsheet can take it. Only if
//! records or values were left out, its last line says so. The transfer then fails, unless the
//! request expects that.

use std::time::Duration;

use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use thalweg_client::{Client, ConsumedRecord};
use thalweg_operations::export::{
    CsvRows, ExportedRecords, GUARD_RULE, JsonObjects, UnreadableValues,
};
use thalweg_operations::read::{Encoding, JsonRecord};
use thalweg_operations::{Failure, text};
use thalweg_registry_client::{DecodedRecord, Decoder};

use super::parameter::optional;
use super::stream::{Chunk, Framing, LINES};
use crate::error::HttpError;

pub(super) const CSV: &str = "text/csv";

/// How long a file waits for the open transactions that hold back its records.
pub(super) const TRANSACTION_WAIT: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(super) enum FileFormat {
    Jsonl,
    JsonObject,
    Csv,
}

/// The parameters that ask for a file.
#[derive(Clone, Copy)]
pub(super) struct FileQuery<'a> {
    pub(super) format: Option<FileFormat>,
    pub(super) columns: Option<&'a str>,
    pub(super) separator: Option<&'a str>,
    pub(super) encoding: Encoding,
    pub(super) allows_partial: bool,
}

enum FileContent {
    Records,
    Objects(JsonObjects),
    Rows(CsvRows),
}

pub(super) struct Download {
    topic: String,
    encoding: Encoding,
    content: FileContent,
    allows_partial: bool,
    undecoded: UnreadableValues,
}

impl Download {
    /// `None` if the parameters ask for no file.
    pub(super) fn requested(topic: &str, query: FileQuery<'_>) -> Result<Option<Self>, HttpError> {
        let FileQuery { format, encoding, allows_partial, .. } = query;
        let columns = optional("columns", query.columns, str::parse)?;
        let separator = optional("csv_separator", query.separator, text::cell_separator)?;
        let content = match format {
            Some(FileFormat::Csv | FileFormat::JsonObject) if encoding == Encoding::Base64 => {
                return Err(HttpError::invalid(
                    "this file has text; use download=jsonl for Base64",
                ));
            }
            Some(FileFormat::Csv) => FileContent::Rows(CsvRows::new(columns, separator)),
            _ if columns.is_some() || separator.is_some() => {
                return Err(HttpError::invalid("columns and csv_separator need download=csv"));
            }
            Some(FileFormat::JsonObject) => FileContent::Objects(JsonObjects::default()),
            Some(FileFormat::Jsonl) => FileContent::Records,
            None => return Ok(None),
        };
        let undecoded = UnreadableValues::default();
        Ok(Some(Self { topic: topic.to_owned(), encoding, content, allows_partial, undecoded }))
    }

    pub(super) fn topic(&self) -> &str {
        &self.topic
    }

    /// The beginning of the file. Fails for a column that no record has.
    pub(super) async fn opening(
        &mut self,
        client: &Client,
        records: ExportedRecords<'_>,
        decoder: &Decoder,
    ) -> Result<Chunk, Failure> {
        let mut chunk = Chunk::new(Framing::Lines);
        if let FileContent::Rows(rows) = &mut self.content {
            rows.prepare(client, records, decoder, self.encoding).await?;
            rows.write_heading(chunk.out())?;
        }
        Ok(chunk)
    }

    pub(super) fn push(
        &mut self,
        chunk: &mut Chunk,
        record: &ConsumedRecord,
        decoded: &DecodedRecord,
    ) -> Result<(), Failure> {
        if !matches!(self.content, FileContent::Records) {
            self.undecoded.add_undecoded(record, decoded);
        }
        match &mut self.content {
            FileContent::Records => chunk.push(&JsonRecord::new(record, decoded, self.encoding)),
            FileContent::Objects(objects) => Ok(objects.write(chunk.out(), record, decoded)?),
            FileContent::Rows(rows) => rows.write(chunk.out(), record, decoded),
        }
    }

    /// Adds the last line, if records or values are missing. `lacks_records` is false if the
    /// `omissions` are only deleted records, or records beyond the requested count.
    pub(super) fn finish(
        &self,
        chunk: &mut Chunk,
        mut omissions: Vec<String>,
        lacks_records: bool,
    ) -> Result<(), Failure> {
        let values = match &self.content {
            FileContent::Records => Ok(()),
            FileContent::Objects(objects) => objects.finish(),
            FileContent::Rows(rows) => rows.finish(),
        };
        let values = values.and_then(|()| self.undecoded.check("the file has its bytes instead"));
        if (lacks_records || values.is_err()) && !self.allows_partial {
            chunk.mark_incomplete();
        }
        omissions.extend(values.err().map(Failure::into_text));
        if omissions.is_empty() {
            return Ok(());
        }
        let message = format!("this file is incomplete: {}", omissions.join("; "));
        match &self.content {
            FileContent::Rows(rows) => Ok(rows.write_cells(chunk.out(), &[message])?),
            _ => chunk
                .push(&json!({ "error": "incomplete", "message": message, "retriable": false })),
        }
    }

    /// The headers that have a browser save the response.
    pub(super) fn headers(&self) -> HeaderMap {
        let mut headers = HeaderMap::new();
        let is_csv = matches!(self.content, FileContent::Rows(_));
        let (media_type, extension) =
            if is_csv { ("text/csv; charset=utf-8", "csv") } else { (LINES, "jsonl") };
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
        if is_csv {
            headers.insert("thalweg-note", HeaderValue::from_static(GUARD_RULE));
        }
        // The name of an existing topic needs no escapes.
        let attachment = format!("attachment; filename=\"{}.{extension}\"", self.topic);
        headers.extend(HeaderValue::try_from(attachment).map(|value| (CONTENT_DISPOSITION, value)));
        headers
    }
}
