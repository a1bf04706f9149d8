//! Publishes the body of a request, and responds when every record is acknowledged or has failed.
//!
//! If a body seems to hold several records but is stored as one, or holds CSV but is stored as
//! lines, the response has `warnings: [text]` with the remedy. That applies to `text/csv` and
//! `application/ndjson`, to lines of text, to a JSON array of objects, and to the `{"records":[…]}`
//! of a REST proxy. `format=bytes` turns the warning off.
//!
//! If the leader's disk is full, the status is 507: at once, or after two seconds if another
//! replica might take over. Full disks of other brokers show as 503, after the time for retries.

use axum::Json;
use axum::response::{IntoResponse, Response};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_operations::publish::{
    Body, BodyFormat, EncoderCache, Encoders, Format, KeySource, LineFormat, Publication,
    Publisher, SchemaOptions, separator,
};
use thalweg_operations::text::{CsvOptions, cell_separator};
use thalweg_operations::{Failure, FailureKind, values, wording};

use super::parameter::{at_most_one, optional, repeated};
use super::stream::LINES;
use crate::caller::{Caller, Visitor};
use crate::error::HttpError;
use crate::extract::{Path, Query, RawBody};

#[derive(Deserialize, JsonSchema)]
pub(super) struct PublishQuery {
    /// The content of the body or of each line; default `value`.
    format: Option<Format>,
    /// Publish a record for each line, whatever the media type is.
    #[serde(default)]
    lines: bool,
    /// With `format=csv`, the separator of the cells. By default the first row shows it.
    csv_separator: Option<String>,
    /// With `format=csv`, the names of the columns of a table without a heading, separated by
    /// commas.
    csv_columns: Option<String>,
    /// With `format=csv`, the number of lines above the table.
    csv_skip_lines: Option<u32>,
    /// With `format=csv`, the decimal mark of the cells that a schema takes as numbers: `point` or
    /// `comma`.
    csv_decimal_mark: Option<String>,
    /// The key of every record.
    key: Option<String>,
    /// The text that separates key and value, such as `:` or `\t`.
    key_separator: Option<String>,
    /// The field of each JSON value, or the column, that becomes the record's key, such as
    /// `customer.id`.
    key_field: Option<String>,
    /// The field or column that becomes the record's timestamp, in milliseconds or seconds since
    /// 1970 or in RFC 3339.
    timestamp_field: Option<String>,
    /// Encode each value, which is JSON or a row of CSV, with this schema of the cluster's
    /// registry: `SUBJECT` or `SUBJECT@VERSION`.
    value_schema: Option<String>,
    /// Encode each key with this schema. A key is JSON, or the content of a string.
    key_schema: Option<String>,
    /// The Protobuf message of the values, or their record in an Avro union; without
    /// `value_schema`, that of the keys.
    message: Option<String>,
    /// A header for every record, written as `NAME=VALUE`.
    #[serde(default)]
    header: Vec<String>,
    /// The time until queues deliver each record, such as `30s` or `10min`. Consumers read it at
    /// once.
    delay: Option<String>,
    /// The partition for every record. By default the key chooses it, and records without a key are
    /// spread over all.
    #[schemars(range(min = 0))]
    partition: Option<i32>,
    /// With `format=json`, publish each record to the partition that it names.
    #[serde(default)]
    keep_partitions: bool,
    /// Publish records without a schema although the topic has a subject, and copies whose schema
    /// ids name other schemas here, or that may override newer values in a compacted topic.
    #[serde(default)]
    yes: bool,
}

impl PublishQuery {
    fn shape(&self, topic: &str) -> Result<LineFormat, HttpError> {
        at_most_one(&[
            ("key", self.key.is_some()),
            ("key_separator", self.key_separator.is_some()),
            ("key_field", self.key_field.is_some()),
        ])?;
        let fixed = self.key.clone().map(KeySource::Fixed);
        let before = optional("key_separator", self.key_separator.as_deref(), separator)?;
        let field = optional("key_field", self.key_field.as_deref(), str::parse)?;
        let key = fixed.or(before.map(KeySource::Before)).or(field.map(KeySource::Field));
        let timestamp_field = self.timestamp_field.as_deref();
        let columns = self.csv_columns.iter().flat_map(|names| names.split(','));
        Ok(LineFormat {
            topic: topic.to_owned(),
            format: self.format.unwrap_or_default(),
            csv: CsvOptions {
                separator: optional(
                    "csv_separator",
                    self.csv_separator.as_deref(),
                    cell_separator,
                )?,
                columns: columns.map(str::to_owned).collect(),
                decimal_mark: optional(
                    "csv_decimal_mark",
                    self.csv_decimal_mark.as_deref(),
                    str::parse,
                )?,
                skip_lines: self.csv_skip_lines.unwrap_or_default(),
            },
            key: key.unwrap_or(KeySource::Line),
            timestamp_field: optional("timestamp_field", timestamp_field, str::parse)?,
            headers: repeated("header", &self.header, values::pair)?,
            delay: optional("delay", self.delay.as_deref(), values::duration_with_unit)?,
            partition: self.partition,
            keeps_partitions: self.keep_partitions,
            encoders: Encoders::default(),
            is_confirmed: self.yes || self.format == Some(Format::Bytes),
        })
    }

    fn schemas(&self) -> Result<SchemaOptions, HttpError> {
        Ok(SchemaOptions {
            key: optional("key_schema", self.key_schema.as_deref(), str::parse)?,
            value: optional("value_schema", self.value_schema.as_deref(), str::parse)?,
            message: self.message.clone(),
        })
    }
}

struct Layout {
    content: BodyFormat,
    /// Whether each line of the body is a record.
    has_lines: bool,
}

fn layout(media_type: &str, shape: &LineFormat, lines: bool) -> Layout {
    if shape.format == Format::Csv {
        return Layout { content: BodyFormat::Text, has_lines: true };
    }
    let is_json = media_type == "application/json" || media_type.ends_with("+json");
    let is_json_lines = matches!(media_type, LINES | "application/jsonl");
    // The output of `consume` needs no media type.
    let has_lines = lines || is_json_lines || (shape.format == Format::Json && !is_json);
    let content = match shape.format {
        Format::Bytes => BodyFormat::Bytes,
        _ if is_json || is_json_lines || shape.is_json() => BodyFormat::Json,
        _ if has_lines || media_type == "text/plain" => BodyFormat::Text,
        _ => BodyFormat::Bytes,
    };
    Layout { content, has_lines }
}

pub(super) async fn publish(
    visitor: Visitor,
    caller: Caller,
    Path(topic): Path<String>,
    Query(query): Query<PublishQuery>,
    raw: RawBody,
) -> Result<Response, HttpError> {
    let mut shape = query.shape(&topic)?;
    shape.encoders =
        caller.cached::<EncoderCache>().get(caller.client(), &query.schemas()?).await?;
    let media_type = raw.media_type.as_deref().unwrap_or_default();
    let Layout { content, has_lines } = layout(media_type, &shape, query.lines);
    // `raw` lives until the response, so that a converted body still counts against the memory for
    // bodies.
    let body = Body::new(&raw.bytes, content, has_lines)?;
    let format_warning = body.check_format(&shape, media_type)?;
    if !has_lines && shape.format == Format::Value {
        // Empty lines may be skipped, but an empty body is a value.
        shape.format = Format::Bytes;
    }
    let topics = visitor.topics(&caller, caller.client());
    let mut publication = caller.cached::<Publisher>().publish(&topics, &shape, &body).await?;
    let warnings = publication.warnings.into_iter().chain(format_warning);
    publication.warnings = warnings.map(|warning| wording::with_parameters(&warning)).collect();
    for lines in &mut publication.failed {
        lines.message = lines.message.for_http().into();
    }
    Ok(match error_of(&publication) {
        None => Json(publication).into_response(),
        Some(error) => (error.status, Json(Incomplete { error, publication })).into_response(),
    })
}

/// The response if records have failed after the check of the body.
#[derive(Serialize)]
struct Incomplete {
    #[serde(flatten)]
    error: HttpError,
    #[serde(flatten)]
    publication: Publication,
}

/// The error of the whole request. An unknown outcome takes precedence, because it forbids a blind
/// retry.
fn error_of(publication: &Publication) -> Option<HttpError> {
    let Publication { totals, failed, .. } = publication;
    let unknown =
        failed.iter().find(|lines| lines.kind.status() == FailureKind::OutcomeUnknown.status());
    let cause = unknown.or(failed.first())?;
    let lines: usize = failed.iter().map(|it| it.lines.len()).sum();
    let message = format!(
        "{} of {} acknowledged; line {}: {}",
        totals.records,
        values::count(totals.records + lines as u64, "record"),
        cause.invalid_line.or(cause.lines.first().copied())?,
        cause.message,
    );
    let mut error = HttpError::from(Failure::new(cause.kind, message));
    // A repetition would duplicate the records that were acknowledged.
    error.retriable &= totals.records == 0;
    Some(error)
}
