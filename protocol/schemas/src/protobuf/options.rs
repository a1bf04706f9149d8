//! Options and constants as a Protobuf file spells them.

use prost_reflect::{DynamicMessage, Kind, Value};

/// `name = value` for each option: the built-in options first, and each kind by number. An option
/// that no import declares has no name, and is left out.
pub(super) fn assignments(options: &DynamicMessage) -> Vec<String> {
    members(options, |name| format!("(.{name})"), " =")
}

fn members(message: &DynamicMessage, extension: fn(&str) -> String, sign: &str) -> Vec<String> {
    let fields = message.fields().map(|(field, value)| {
        let name = match field.kind() {
            Kind::Message(group) if field.is_group() => group.name().to_owned(),
            _ => field.name().to_owned(),
        };
        (name, field.kind(), value)
    });
    let extensions = message
        .extensions()
        .map(|(field, value)| (extension(field.full_name()), field.kind(), value));
    let mut members = Vec::new();
    for (name, kind, value) in fields.chain(extensions) {
        members.extend(constants(&kind, value).iter().map(|it| format!("{name}{sign} {it}")));
    }
    members
}

/// One constant for a single value, and any number for a list or a map.
pub(super) fn constants(kind: &Kind, value: &Value) -> Vec<String> {
    vec![match value {
        Value::Bool(flag) => flag.to_string(),
        Value::I32(number) => number.to_string(),
        Value::I64(number) => number.to_string(),
        Value::U32(number) => number.to_string(),
        Value::U64(number) => number.to_string(),
        Value::F32(number) => format!("{number:?}").to_lowercase(),
        Value::F64(number) => format!("{number:?}").to_lowercase(),
        Value::String(text) => quote(text.as_bytes()),
        Value::Bytes(bytes) => quote(bytes),
        Value::EnumNumber(number) => {
            let named = kind.as_enum().and_then(|declared| declared.get_value(*number));
            named.map_or_else(|| number.to_string(), |symbol| symbol.name().to_owned())
        }
        Value::Message(message) => {
            format!("{{ {} }}", members(message, |name| format!("[{name}]"), ":").join(", "))
        }
        Value::List(items) => return items.iter().flat_map(|it| constants(kind, it)).collect(),
        Value::Map(entries) => {
            let values = kind.as_message().and_then(|entry| entry.get_field(2));
            let values = values.map_or(Kind::Bytes, |field| field.kind());
            let entry = |(key, value): (&prost_reflect::MapKey, _)| {
                let key = constants(kind, &key.clone().into()).concat();
                format!("{{ key: {key}, value: {} }}", constants(&values, value).concat())
            };
            let mut entries: Vec<_> = entries.iter().map(entry).collect();
            entries.sort_unstable();
            return entries;
        }
    }]
}

/// Keeps text readable, and writes other bytes in octal, which has no ambiguous length.
pub(super) fn quote(bytes: &[u8]) -> String {
    let octal = |bytes: &[u8]| bytes.iter().map(|byte| format!("\\{byte:03o}")).collect::<Vec<_>>();
    let mut quoted = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for char in chunk.valid().chars() {
            match char {
                '"' | '\\' => quoted.extend(['\\', char]),
                '\n' => quoted.push_str("\\n"),
                _ if char.is_control() => quoted.extend(octal(char.to_string().as_bytes())),
                _ => quoted.push(char),
            }
        }
        quoted.extend(octal(chunk.invalid()));
    }
    quoted + "\""
}

/// The name of a scalar type, or the full name of another type with a leading dot.
pub(super) fn type_name(kind: &Kind) -> String {
    match kind {
        Kind::Message(message) => format!(".{}", message.full_name()),
        Kind::Enum(declared) => format!(".{}", declared.full_name()),
        scalar => format!("{scalar:?}"),
    }
}
