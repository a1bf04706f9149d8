//! The types of `google.protobuf` that Protobuf's JSON mapping does not write as objects.

use prost::Message as _;
use prost_types::field_descriptor_proto::Type;
use prost_types::{Duration, FieldMask, Timestamp};

use super::wire::{FieldValues, WireValue};
use crate::cells::{DURATION_SECONDS_MAX, TIMESTAMP_SECONDS, is_below_nanos};

pub(super) const VALUE: &str = "google.protobuf.Value";

const NANOS_MAX: u32 = 999_999_999;

/// The JSON form of a message type.
#[derive(Clone, Copy)]
pub(super) enum Form {
    Object,
    /// An object with the type URL and the fields of the contained message.
    Any,
    /// The value of the only field that is set.
    Unwrapped,
    Text(TextForm),
}

/// The form of a message as a string.
#[derive(Clone, Copy)]
pub(super) struct TextForm {
    /// Returns `None` for fields that are out of range.
    pub(super) print: fn(&FieldValues<'_>) -> Option<String>,
    /// Returns the encoded message.
    pub(super) parse: fn(&str) -> Option<Vec<u8>>,
    pub(super) example: &'static str,
}

const TIMESTAMP: TextForm =
    TextForm { print: timestamp, parse: parse_timestamp, example: "2030-01-31T12:00:00Z" };
const DURATION: TextForm = TextForm { print: duration, parse: parse_duration, example: "1.5s" };
const FIELD_MASK: TextForm =
    TextForm { print: field_mask, parse: parse_field_mask, example: "orderId,customer.name" };

impl Form {
    pub(super) fn of(full_name: &str) -> Self {
        match full_name.strip_prefix("google.protobuf.").unwrap_or_default() {
            "Any" => Self::Any,
            "Timestamp" => Self::Text(TIMESTAMP),
            "Duration" => Self::Text(DURATION),
            "FieldMask" => Self::Text(FIELD_MASK),
            "Struct" | "Value" | "ListValue" | "BoolValue" | "StringValue" | "BytesValue"
            | "FloatValue" | "DoubleValue" | "Int32Value" | "Int64Value" | "UInt32Value"
            | "UInt64Value" => Self::Unwrapped,
            _ => Self::Object,
        }
    }

    /// Whether an `Any` has the fields of this type beside its URL, instead of a member `value`.
    pub(super) fn is_spread_in_any(full_name: &str) -> bool {
        matches!(Self::of(full_name), Self::Object) && full_name != "google.protobuf.Empty"
    }
}

fn timestamp(fields: &FieldValues<'_>) -> Option<String> {
    let (seconds, nanos) = seconds_and_nanos(fields)?;
    let is_valid = TIMESTAMP_SECONDS.contains(&seconds)
        && u32::try_from(nanos).is_ok_and(|it| it <= NANOS_MAX);
    is_valid.then(|| Timestamp { seconds, nanos }.to_string())
}

fn duration(fields: &FieldValues<'_>) -> Option<String> {
    let (seconds, nanos) = seconds_and_nanos(fields)?;
    let is_valid = seconds.unsigned_abs() <= DURATION_SECONDS_MAX
        && nanos.unsigned_abs() <= NANOS_MAX
        && seconds.signum() * i64::from(nanos) >= 0;
    is_valid.then(|| Duration { seconds, nanos }.to_string())
}

fn parse_timestamp(text: &str) -> Option<Vec<u8>> {
    // The library also takes years of any length, and times without a zone.
    let has_zone = text.ends_with(['Z', 'z']) || text.get(19..)?.contains(['+', '-']);
    let timestamp: Timestamp = (has_zone && text.find('-') == Some(4) && !loses_digits(text))
        .then(|| text.parse().ok())??;
    TIMESTAMP_SECONDS.contains(&timestamp.seconds).then(|| timestamp.encode_to_vec())
}

fn parse_duration(text: &str) -> Option<Vec<u8>> {
    let duration: Duration = text.parse().ok().filter(|_| !loses_digits(text))?;
    (duration.seconds.unsigned_abs() <= DURATION_SECONDS_MAX).then(|| duration.encode_to_vec())
}

/// The library drops the digits below a nanosecond.
fn loses_digits(text: &str) -> bool {
    text.split_once('.').is_some_and(|(_, fraction)| is_below_nanos(fraction))
}

fn parse_field_mask(text: &str) -> Option<Vec<u8>> {
    let mut snake = String::new();
    for char in text.chars() {
        snake.extend(char.is_ascii_uppercase().then_some('_'));
        snake.push(char.to_ascii_lowercase());
    }
    let paths = snake.split_terminator(',').map(str::to_owned).collect();
    (!text.contains('_')).then(|| FieldMask { paths }.encode_to_vec())
}

fn seconds_and_nanos(fields: &FieldValues<'_>) -> Option<(i64, i32)> {
    let integer = |number: u32, scalar| {
        fields.get(number)?.last().map_or(Some(0), |wire| wire.integer(scalar))
    };
    let seconds = integer(1, Type::Int64)?;
    let nanos = integer(2, Type::Int32)?;
    (fields.len() == 2).then_some((seconds.try_into().ok()?, nanos.try_into().ok()?))
}

fn field_mask(fields: &FieldValues<'_>) -> Option<String> {
    let paths = fields.get(1).filter(|_| fields.len() == 1)?.iter().map(|wire| match wire {
        WireValue::Bytes(path) => camel_case(str::from_utf8(path).ok()?),
        _ => None,
    });
    Some(paths.collect::<Option<Vec<_>>>()?.join(","))
}

/// `None` if the path could not be restored from the result.
fn camel_case(path: &str) -> Option<String> {
    let mut words = path.split('_');
    let mut camel = words.next()?.to_owned();
    for word in words {
        let initial = word.chars().next().filter(char::is_ascii_lowercase)?;
        camel.push(initial.to_ascii_uppercase());
        camel.push_str(&word[1..]);
    }
    let is_lost = |char: char| char.is_ascii_uppercase() || char == ',';
    (!path.is_empty() && !path.contains(is_lost)).then_some(camel)
}
