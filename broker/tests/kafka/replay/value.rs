//! Messages as trees of fields, decoded and encoded by the tables of Kafka's schemas.

use std::fmt;

use bytes::Bytes;
use thalweg_protocol::batch::{BatchHeader, checksum};
use thalweg_protocol::codec::{Reader, Writer};
use thalweg_protocol::kafka::{ErrorCode, Field, Shape, Versions, Wire};

/// The value of a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    Null,
    Number(i64),
    Text(String),
    /// Also the 16 bytes of a UUID.
    Bytes(Bytes),
    List(Vec<Value>),
    Struct(Vec<(&'static Field, Value)>),
}

/// The header of a record batch, so that its fields are replaced and compared like all others.
static BATCH: Shape = Shape::Struct(&[
    batch_field("base_offset", "int64"),
    batch_field("batch_length", "int32"),
    batch_field("partition_leader_epoch", "int32"),
    batch_field("magic", "int8"),
    batch_field("crc", "int32"),
    batch_field("attributes", "int16"),
    batch_field("last_offset_delta", "int32"),
    batch_field("base_timestamp", "int64"),
    batch_field("max_timestamp", "int64"),
    batch_field("producer_id", "int64"),
    batch_field("producer_epoch", "int16"),
    batch_field("base_sequence", "int32"),
    batch_field("record_count", "int32"),
]);

const fn batch_field(name: &'static str, kind: &'static str) -> Field {
    let versions = Versions { min: 0, max: u16::MAX };
    Field { name, shape: Shape::Plain(kind), versions, null_from: None, tag: None, default: None }
}

/// The records of a batch, still compressed.
static BATCH_RECORDS: Field = batch_field("encoded_records", "bytes");

impl Value {
    /// Decodes a message or a part of one.
    pub fn decode(shape: &Shape, reader: &mut Reader) -> Self {
        match shape {
            Shape::Plain("bool" | "int8") => Self::Number(i8::decode(reader, "").unwrap().into()),
            Shape::Plain("int16") => Self::Number(i16::decode(reader, "").unwrap().into()),
            Shape::Plain("int32") => Self::Number(i32::decode(reader, "").unwrap().into()),
            Shape::Plain("int64") => Self::Number(i64::decode(reader, "").unwrap()),
            Shape::Plain("uuid") => Self::Bytes(reader.take(16, "").unwrap()),
            Shape::Plain("string") => {
                Option::decode(reader, "").unwrap().map_or(Self::Null, Self::Text)
            }
            Shape::Plain(_) => Option::decode(reader, "").unwrap().map_or(Self::Null, Self::Bytes),
            Shape::Array(element) => {
                let length = if reader.is_flexible() {
                    i64::from(reader.varint("").unwrap()) - 1
                } else {
                    i32::decode(reader, "").unwrap().into()
                };
                if length < 0 {
                    return Self::Null;
                }
                Self::List((0..length).map(|_| Self::decode(element, reader)).collect())
            }
            Shape::Struct(fields) => Self::decode_struct(fields, reader),
        }
    }

    fn decode_struct(fields: &'static [Field], reader: &mut Reader) -> Self {
        let version = reader.version();
        let has = |field: &Field| (field.versions.min..=field.versions.max).contains(&version);
        let mut values = Vec::new();
        for field in fields.iter().filter(|field| field.tag.is_none() && has(field)) {
            values.push((field, Self::decode_field(field, reader)));
        }
        let tagged = if reader.is_flexible() { reader.varint("").unwrap() } else { 0 };
        for _ in 0..tagged {
            let tag = reader.varint("").unwrap();
            let field = fields.iter().find(|field| field.tag == Some(tag) && has(field));
            let field = field.unwrap_or_else(|| panic!("unknown tagged field {tag}"));
            let length = reader.varint("").unwrap().try_into().unwrap();
            let value = reader.part(length, "", |part| Ok(Self::decode_field(field, part)));
            values.push((field, value.unwrap()));
        }
        Self::Struct(values)
    }

    fn decode_field(field: &Field, reader: &mut Reader) -> Self {
        if is_nullable_struct(field, reader.version()) && reader.u8("").unwrap() != 1 {
            return Self::Null;
        }
        match Self::decode(&field.shape, reader) {
            Self::Bytes(records) if field.name == "records" => Self::decode_batches(records),
            value => value,
        }
    }

    fn decode_batches(mut records: Bytes) -> Self {
        let mut batches = Vec::new();
        while !records.is_empty() {
            let size = BatchHeader::decode(&records).map_or(usize::MAX, |it| it.total_bytes());
            // Kafka truncates the last batch at the limit of a fetch. Clients ignore that part.
            if size > records.len() {
                break;
            }
            let batch = records.split_to(size);
            let mut reader = Reader::new(batch);
            let Self::Struct(mut fields) = Self::decode(&BATCH, &mut reader) else {
                unreachable!("a batch is a structure")
            };
            let records = reader.take(reader.remaining(), "").unwrap();
            fields.push((&BATCH_RECORDS, Self::Bytes(records)));
            batches.push(Self::Struct(fields));
        }
        Self::List(batches)
    }

    /// Encodes a message.
    pub fn encode(&self, shape: &Shape, writer: &mut Writer) {
        match (self, shape) {
            (Self::Number(number), Shape::Plain(kind)) => {
                let bytes = match *kind {
                    "bool" | "int8" => 1,
                    "int16" => 2,
                    "int32" => 4,
                    _ => 8,
                };
                writer.put(&number.to_be_bytes()[8 - bytes..]);
            }
            (Self::Bytes(uuid), Shape::Plain("uuid")) => writer.put(uuid),
            (Self::Text(text), _) => text.encode(writer),
            (Self::Bytes(bytes), _) => bytes.encode(writer),
            (Self::Null, Shape::Plain("string")) => None::<String>.encode(writer),
            (Self::Null, _) => None::<Bytes>.encode(writer),
            (Self::List(elements), Shape::Array(element)) => {
                let length = u32::try_from(elements.len()).unwrap();
                if writer.is_flexible() {
                    writer.varint(length + 1);
                } else {
                    writer.u32(length);
                }
                for value in elements {
                    value.encode(element, writer);
                }
            }
            (Self::Struct(fields), _) => {
                for (field, value) in fields.iter().filter(|(field, _)| field.tag.is_none()) {
                    value.encode_field(field, writer);
                }
                if writer.is_flexible() {
                    Self::encode_tagged(fields, writer);
                }
            }
            (value, shape) => panic!("{value} has not the type {shape:?}"),
        }
    }

    fn encode_tagged(fields: &[(&'static Field, Self)], writer: &mut Writer) {
        let tagged: Vec<_> = fields.iter().filter(|(field, _)| field.tag.is_some()).collect();
        writer.varint(tagged.len().try_into().unwrap());
        for (field, value) in tagged {
            let mut part = Writer::new();
            part.set_version(writer.version());
            part.set_flexible(true);
            value.encode_field(field, &mut part);
            writer.varint(field.tag.unwrap());
            writer.varint(part.len().try_into().unwrap());
            writer.put(&part.into_bytes());
        }
    }

    fn encode_field(&self, field: &Field, writer: &mut Writer) {
        if is_nullable_struct(field, writer.version()) {
            writer.u8(if *self == Self::Null { 0xff } else { 1 });
            if *self == Self::Null {
                return;
            }
        }
        match self {
            Self::List(batches) if field.name == "records" => {
                Bytes::from(Self::encode_batches(batches)).encode(writer);
            }
            _ => self.encode(&field.shape, writer),
        }
    }

    fn encode_batches(batches: &[Self]) -> Vec<u8> {
        let mut records = Vec::new();
        for batch in batches {
            let Self::Struct(fields) = batch else { unreachable!("a batch is a structure") };
            let mut writer = Writer::new();
            for (field, value) in fields {
                match value {
                    Self::Bytes(bytes) => writer.put(bytes),
                    _ => value.encode(&field.shape, &mut writer),
                }
            }
            let mut batch = writer.into_bytes().to_vec();
            // The fields under the checksum may have been replaced.
            let crc = checksum(&batch);
            batch[17..21].copy_from_slice(&crc.to_be_bytes());
            records.extend(batch);
        }
        records
    }

    /// The field of a structure with this name.
    pub fn get(&self, name: &str) -> Option<&Self> {
        let Self::Struct(fields) = self else { return None };
        fields.iter().find(|(field, _)| field.name == name).map(|(_, value)| value)
    }

    /// The error code of a structure that has such a field.
    pub fn error_code(&self) -> Option<ErrorCode> {
        let Some(Self::Number(code)) = self.get("error_code") else { return None };
        i16::try_from(*code).ok().map(ErrorCode::new)
    }

    /// Replaces each value that has no parts by that which `replace` returns for its field.
    pub fn replace(&mut self, replace: &impl Fn(&str, &Self) -> Option<Self>) {
        self.replace_in("", replace);
    }

    fn replace_in(&mut self, name: &str, replace: &impl Fn(&str, &Self) -> Option<Self>) {
        match self {
            Self::List(elements) => {
                for element in elements {
                    element.replace_in(name, replace);
                }
            }
            Self::Struct(fields) => {
                for (field, value) in fields {
                    value.replace_in(field.name, replace);
                }
            }
            _ => {
                if let Some(value) = replace(name, self) {
                    *self = value;
                }
            }
        }
    }
}

/// Whether a byte before the structure says that it is not null.
fn is_nullable_struct(field: &Field, version: u16) -> bool {
    matches!(field.shape, Shape::Struct(_)) && field.null_from.is_some_and(|from| version >= from)
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => write!(f, "null"),
            Self::Number(number) => write!(f, "{number}"),
            Self::Text(text) => write!(f, "{text:?}"),
            Self::Bytes(bytes) => write!(f, "{bytes:?}"),
            Self::List(elements) => write!(f, "{} elements", elements.len()),
            Self::Struct(_) => write!(f, "a structure"),
        }
    }
}
