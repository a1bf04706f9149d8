//! Turns the JSON that a [`Schema`](crate::Schema) prints back into a key or value.
//!
//! There are three inputs: plain JSON; a printed [line](crate::origin), whose `KeptAnnotations`
//! names the types that it was decoded with; and the cells of a table's row.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::OnceLock;

use crate::avro::{AvroEncoder, AvroSchema};
use crate::budget::StepBudget;
use crate::cells::{CellColumn, CellTypes, CellValue, Columns, DecimalMark, Notation, TimeReader};
use crate::compiler::on_compiler_thread;
use crate::error::{cause, short};
use crate::framing::{self, PAYLOAD_BYTES_MAX, SchemaId, payload_of};
use crate::json;
use crate::json_schema::JsonSchema;
use crate::origin::KeptAnnotations;
use crate::output::{Annotations, Form, JsonWriter};
use crate::protobuf::{ProtobufEncoder, ProtobufSchema};
use crate::read_back::{self, check_times};
use crate::schema::Schema;
use crate::source::{SchemaFormat, SchemaWithReferences};
use crate::times::moved_time;
use crate::value::{Json, string_members};

/// The JSON of a payload is larger than the payload, by its names and by Base64.
const JSON_BYTES_MAX: usize = 4 * PAYLOAD_BYTES_MAX;

pub struct Encoder {
    format: Format,
    /// The full name of the type that the user has chosen.
    message: Option<String>,
    cell_types: OnceLock<CellTypes>,
    time_reader: TimeReader,
}

enum Format {
    Avro(AvroEncoder),
    Protobuf(ProtobufEncoder),
    Json { schema: JsonSchema, title: Option<String> },
}

impl Encoder {
    /// Runs [`Self::new`] on the compiler's thread.
    pub async fn compile(
        source: SchemaWithReferences,
        message: Option<String>,
    ) -> Result<Self, String> {
        on_compiler_thread(move || Self::new(&source, message.as_deref())).await?
    }

    /// `message` is the full or the short name of a Protobuf message, or of a record in an Avro
    /// schema that is a union, or the title of a JSON Schema. The defaults are the first message,
    /// and the first branch that fits.
    ///
    /// Needs the stack of [`on_compiler_thread`].
    pub fn new(source: &SchemaWithReferences, message: Option<&str>) -> Result<Self, String> {
        source.check_size()?;
        let format = match source.format {
            SchemaFormat::Avro => Format::Avro(AvroEncoder(AvroSchema::compile(source)?)),
            SchemaFormat::Protobuf => {
                Format::Protobuf(ProtobufEncoder::new(ProtobufSchema::compile(source)?, message)?)
            }
            SchemaFormat::Json => Format::Json {
                schema: JsonSchema::compile(source)?,
                title: json::title(&source.text),
            },
        };
        let message = message.map(|name| format.full_name(name)).transpose()?.map(str::to_owned);
        Ok(Self { format, message, cell_types: OnceLock::new(), time_reader: |_| None })
    }

    /// Without a reader, dates and times are accepted only as the plain form has them.
    #[must_use]
    pub fn reading_times(self, time_reader: TimeReader) -> Self {
        Self { time_reader, ..self }
    }

    /// The value in Confluent's framing. An error names the field that does not fit.
    pub fn encode(&self, id: SchemaId, json: &[u8]) -> Result<Vec<u8>, String> {
        Ok(framing::join(id, &self.payload(json, self.message.as_deref(), None)?))
    }

    /// Like [`Self::encode`], but fails unless the value keeps its type, branches, times and raw
    /// fields. Only a type that the schema lacks is replaced by the chosen message.
    pub fn encode_printed(
        &self,
        id: SchemaId,
        json: &[u8],
        origin: &KeptAnnotations,
    ) -> Result<Vec<u8>, String> {
        if !matches!(self.format, Format::Avro(_)) {
            origin.check_plain_branches()?;
        }
        let payload = self.payload(json, self.type_for(origin)?, Some(origin))?;
        if !matches!(self.format, Format::Json { .. }) {
            origin.check_bytes(json, &payload)?;
        }
        if !origin.raw_fields.is_empty() || !origin.times.is_empty() {
            let (_, encoded) = self.format.decode(&payload)?;
            origin.check_raw_fields(&encoded)?;
            let text = String::from_utf8_lossy(json);
            let readable = origin.readable.then(|| Json::parse_value(&text));
            check_times(&origin.times, &encoded.times, readable.transpose()?.as_ref())?;
        }
        Ok(framing::join(id, &payload))
    }

    /// A value for a person to edit, as indented JSON; `None` if it would be too large. Its times
    /// need [a reader](Self::reading_times).
    pub fn example(&self) -> Option<String> {
        match &self.format {
            Format::Avro(encoder) => encoder.example(self.message.as_deref()),
            Format::Protobuf(encoder) => encoder.example(),
            Format::Json { schema, .. } => schema.example(),
        }
    }

    /// The JSON that this schema prints for a key or value.
    pub fn text(&self, framed: &[u8], form: Form) -> Result<String, String> {
        let payload = payload_of(framed);
        self.format
            .decode_into(payload, JsonWriter::for_payload(payload, form))
            .map(|(text, _)| text)
    }

    /// A payload of the schema `writer`, as a reader with this schema sees it, in
    /// [`Form::Serde`]. Fails instead of showing a field raw.
    pub fn read(&self, writer: &Schema, payload: &[u8]) -> Result<String, String> {
        let payload = match (&self.format, writer) {
            (Format::Json { .. }, Schema::Json { .. }) => return json::one_line(payload),
            (Format::Avro(own), Schema::Avro(writer)) => own.0.resolve(writer, payload)?,
            (Format::Protobuf(own), Schema::Protobuf(writer)) => {
                own.payload_of(own.message_in(writer, payload)?)
            }
            _ => return Err(other_format(writer)),
        };
        let output = JsonWriter::for_payload(&payload, Form::Serde);
        let (text, annotations) = self.format.decode_into(&payload, output)?;
        match annotations.raw_fields.first() {
            Some(path) => Err(format!("at {}: the value does not fit its type", short(path))),
            None => Ok(text),
        }
    }

    /// The bytes of the Protobuf message in a payload of the schema `writer`. The message must have
    /// the chosen type.
    pub fn message_in<'p>(&self, writer: &Schema, payload: &'p [u8]) -> Result<&'p [u8], String> {
        match (&self.format, writer) {
            (Format::Protobuf(own), Schema::Protobuf(writer)) => own.message_in(writer, payload),
            _ => Err(other_format(writer)),
        }
    }

    /// The bytes of a Protobuf message of the chosen type, in Confluent's framing.
    pub fn frame_message(&self, id: SchemaId, message: &[u8]) -> Result<Vec<u8>, String> {
        let Format::Protobuf(own) = &self.format else {
            return Err("only a Protobuf schema has messages".to_owned());
        };
        Ok(framing::join(id, &own.payload_of(message)))
    }

    /// The ways in which readers of `framed` get other values than `json`, from which it was
    /// encoded.
    pub fn differences(
        &self,
        json: &[u8],
        framed: &[u8],
        form: Form,
        is_edited: bool,
    ) -> Result<Vec<String>, String> {
        let text = self.text(framed, form)?;
        if text.as_bytes() == json {
            return Ok(Vec::new());
        }
        let json = String::from_utf8_lossy(json);
        let written = Json::parse_value(&json)?;
        let allows_wrappers = is_edited && matches!(self.format, Format::Avro(_));
        Ok(read_back::differences(&written, &Json::parse_value(&text)?, allows_wrappers))
    }

    /// Whether both have the same id, JSON and types. Their bytes may still differ, as in the order
    /// of a map's entries.
    pub fn reads_alike(&self, stored: &[u8], framed: &[u8]) -> bool {
        let read = |bytes: &[u8]| {
            let (id, payload) = framing::split(bytes)?;
            let (text, annotations) = self.format.decode(payload).ok()?;
            let Annotations { type_name, branches, raw_fields, .. } = annotations;
            let branches: BTreeMap<_, _> =
                branches.into_iter().map(|branch| (branch.path, branch.type_name)).collect();
            let types =
                KeptAnnotations { type_name, branches, raw_fields, ..KeptAnnotations::default() };
            Some((id, text.trim().to_owned(), types))
        };
        read(stored).is_some_and(|original| read(framed) == Some(original))
    }

    /// A number such as `NaN` in the stored JSON that has become a string in `framed`. Reading back
    /// cannot show this change, because both print alike.
    pub fn quoted_number(&self, origin: &KeptAnnotations, framed: &[u8]) -> Option<&'static str> {
        if !matches!(self.format, Format::Json { .. }) {
            return None;
        }
        let stored = str::from_utf8(payload_of(&origin.stored)).ok()?;
        json::quoted_number(stored, str::from_utf8(payload_of(framed)).ok()?)
    }

    /// Names a time that has become a plain number in `framed`. These also print alike.
    pub fn lost_time(&self, origin: &KeptAnnotations, framed: &[u8]) -> Option<String> {
        if origin.times.is_empty() {
            return None;
        }
        let payload = payload_of(framed);
        let output = JsonWriter::for_payload(payload, Form::Plain).hiding_times();
        let (text, encoded) = self.format.decode_into(payload, output).ok()?;
        read_back::lost_time(&origin.times, &encoded, &text)
    }

    /// The reason why edited JSON may mean other branches than those in `framed`, which is its
    /// result of [`Self::encode_printed`].
    pub fn unsure_branch(
        &self,
        json: &[u8],
        origin: &KeptAnnotations,
        framed: &[u8],
    ) -> Option<String> {
        let Format::Avro(encoder) = &self.format else { return None };
        if origin.branches.is_empty() {
            return None;
        }
        let value = Json::parse_value(str::from_utf8(json).ok()?).ok()?;
        let mut budget = StepBudget::for_value(json.len());
        let type_name = self.type_for(origin).ok()?;
        match encoder.encode_without_outdated_names(
            &value,
            type_name,
            origin,
            self.time_reader,
            &mut budget,
        ) {
            Ok(payload) if payload == framing::split(framed)?.1 => None,
            Err(cause) if !budget.is_exhausted() => Some(cause),
            _ => Some("a part may also fit another branch".to_owned()),
        }
    }

    /// The reason why an edit may have moved a time to a field of `framed` with another unit.
    pub fn unsure_time(&self, origin: &KeptAnnotations, framed: &[u8]) -> Option<String> {
        if origin.times.is_empty() {
            return None;
        }
        let (_, encoded) = self.format.decode(payload_of(framed)).ok()?;
        moved_time(&origin.times, &encoded.times)
    }

    fn payload(
        &self,
        json: &[u8],
        type_name: Option<&str>,
        origin: Option<&KeptAnnotations>,
    ) -> Result<Vec<u8>, String> {
        if json.len() > JSON_BYTES_MAX {
            return Err(format!(
                "{} bytes of JSON exceed the limit of {JSON_BYTES_MAX}",
                json.len()
            ));
        }
        let text = str::from_utf8(json).map_err(|error| format!("expected JSON: {error}"))?;
        let value = Json::parse_value(text)?;
        let mut budget = StepBudget::for_value(json.len());
        let payload = match &self.format {
            Format::Avro(encoder) => {
                encoder.encode(&value, type_name, origin, self.time_reader, &mut budget)?
            }
            Format::Protobuf(encoder) => encoder.encode(&value, type_name, self.time_reader)?,
            Format::Json { schema, .. } => {
                schema.validate(&value, &mut budget)?;
                return Ok(json.trim_ascii().to_vec());
            }
        };
        if payload.len() > PAYLOAD_BYTES_MAX {
            return Err(format!("{} bytes exceed the limit of {PAYLOAD_BYTES_MAX}", payload.len()));
        }
        Ok(payload)
    }

    fn type_for(&self, origin: &KeptAnnotations) -> Result<Option<&str>, String> {
        let chosen = self.message.as_deref();
        let has_types = !matches!(self.format, Format::Json { title: None, .. });
        let Some(printed) = origin.whole_type().filter(|_| has_types) else { return Ok(chosen) };
        match (self.format.full_name(printed), chosen) {
            (Ok(own), Some(chosen)) if own != chosen => Err(format!(
                "the line has the type {}, not {}; leave out `--message` to keep each line's type",
                short(own),
                short(chosen)
            )),
            (Ok(name), _) | (Err(_), Some(name)) => Ok(Some(name)),
            (Err(reason), None) => Err(format!(
                "the copy's type cannot be kept: {reason}; to convert it, name the new type with \
                 `--message`, or in a JSON line's \"type\""
            )),
        }
    }

    /// Encodes a row as the first alternative that it fits. The row is a JSON object with the text
    /// of each cell under its heading.
    pub fn encode_row(
        &self,
        id: SchemaId,
        row: &[u8],
        decimal_mark: Option<DecimalMark>,
    ) -> Result<Vec<u8>, String> {
        let notation = Notation { decimal_mark, time_reader: self.time_reader };
        let cells = string_members(str::from_utf8(row).map_err(cause)?).map_err(cause)?;
        let encode = |columns: &Columns| self.encode(id, &columns.json(&cells, notation)?);
        let Some((first, others)) = self.cell_types().rows.split_first() else {
            return Err("a row needs a schema with fields, such as a record".to_owned());
        };
        encode(first).or_else(|reason| others.iter().find_map(|it| encode(it).ok()).ok_or(reason))
    }

    /// The JSON of a cell that is a whole key; `None` if the schema takes the cell as it is.
    pub fn cell_json(
        &self,
        cell: &str,
        decimal_mark: Option<DecimalMark>,
    ) -> Result<Option<String>, String> {
        let notation = Notation { decimal_mark, time_reader: self.time_reader };
        let column = self.cell_types().whole.as_ref().filter(|column| !column.has_text());
        let value = column.map_or(Ok(None), |column| column.value(cell, notation))?;
        Ok(value.map(CellValue::into_json))
    }

    /// Whether the cells below this heading may be read as numbers.
    pub fn has_numbers(&self, heading: &str) -> bool {
        self.cell_types().rows.iter().any(|columns| columns.has_numbers(heading))
    }

    /// Whether a cell that is a whole key may be read as a number.
    pub fn is_number(&self) -> bool {
        self.cell_types().whole.as_ref().is_some_and(CellColumn::has_numbers)
    }

    fn cell_types(&self) -> &CellTypes {
        self.cell_types.get_or_init(|| match &self.format {
            Format::Avro(encoder) => encoder.cell_types(self.message.as_deref()),
            Format::Protobuf(encoder) => encoder.cell_types(),
            Format::Json { schema, .. } => schema.cell_types(),
        })
    }
}

impl Format {
    fn decode(&self, payload: &[u8]) -> Result<(String, Annotations), String> {
        self.decode_into(payload, JsonWriter::for_payload(payload, Form::Plain))
    }

    fn decode_into(
        &self,
        payload: &[u8],
        mut output: JsonWriter,
    ) -> Result<(String, Annotations), String> {
        match self {
            Self::Json { .. } => return Ok((json::one_line(payload)?, Annotations::default())),
            _ if payload.len() > PAYLOAD_BYTES_MAX => {
                return Err(format!("the value exceeds {PAYLOAD_BYTES_MAX} bytes"));
            }
            Self::Avro(encoder) => encoder.0.decode(payload, &mut output)?,
            Self::Protobuf(encoder) => encoder.schema.decode(payload, &mut output)?,
        }
        Ok(output.finish())
    }

    fn full_name(&self, name: &str) -> Result<&str, String> {
        match self {
            Self::Avro(encoder) => encoder.full_name(name),
            Self::Protobuf(encoder) => encoder.full_name(name),
            Self::Json { title: None, .. } => {
                Err("a JSON Schema has no message types to choose from".to_owned())
            }
            // A title usually has no namespace.
            Self::Json { title: Some(title), .. }
                if name == title || name.rsplit('.').next() == Some(title) =>
            {
                Ok(title)
            }
            Self::Json { title: Some(title), .. } => {
                Err(format!("the schema has the title {}, not {}", short(title), short(name)))
            }
        }
    }
}

fn other_format(writer: &Schema) -> String {
    format!("it was written in another format, {}", writer.format())
}

impl fmt::Debug for Encoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Encoder").finish_non_exhaustive()
    }
}
