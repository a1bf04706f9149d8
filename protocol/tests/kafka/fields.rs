//! Compares every declared field with Kafka's schemas: order, name, type, versions, null, tag and
//! default. Only the listed private fields may be missing there.

use std::fmt::Write;

use thalweg_protocol::kafka::{ApiKey, ErrorCode, Field, Shape, Versions};

use super::messages;

/// The tagged fields that only Thalweg has: the message, and the field's line in the table.
const PRIVATE: [(&str, &str); 2] = [
    ("DescribeShareGroupOffsets request", "  with_entries bool 0-1 tag 10000\n"),
    ("DescribeShareGroupOffsets response", "        entries bytes 0-1 null 0+ tag 10000\n"),
];

/// A name as in the schemas, where `struct` stands for any structure.
fn type_name(shape: &Shape) -> String {
    match shape {
        Shape::Plain(name) => (*name).to_owned(),
        Shape::Array(element) => format!("[]{}", type_name(element)),
        Shape::Struct(_) => "struct".to_owned(),
    }
}

fn fields(shape: &Shape) -> &'static [Field] {
    match shape {
        Shape::Plain(_) => &[],
        Shape::Array(element) => fields(element),
        Shape::Struct(fields) => fields,
    }
}

/// Writes a line for each field that exists in some of the versions `outer`.
fn describe(shape: &Shape, outer: Versions, indent: usize, text: &mut String) {
    for field in fields(shape) {
        let min = field.versions.min.max(outer.min);
        let max = field.versions.max.min(outer.max);
        if min > max {
            continue;
        }
        let name = field.name.trim_start_matches("r#");
        write!(text, "{:indent$}{name} {} {min}-{max}", "", type_name(&field.shape)).unwrap();
        if let Some(from) = field.null_from {
            write!(text, " null {}+", from.max(min)).unwrap();
        }
        if let Some(tag) = field.tag {
            write!(text, " tag {tag}").unwrap();
        }
        if let Some(default) = field.default {
            write!(text, " = {}", default.replace('_', "")).unwrap();
        }
        text.push('\n');
        describe(&field.shape, Versions { min, max }, indent + 2, text);
    }
}

#[test]
fn declarations_match_kafkas_schemas() {
    let mut text = String::new();
    let mut private = 0;
    for message in messages::all() {
        let (first, last) = message.shared_versions().into_inner();
        write!(text, "{} {} {first}-{last}", message.api.number(), message.title()).unwrap();
        if let Some(flexible) = message.api.first_flexible_version() {
            write!(text, " flexible {flexible}+").unwrap();
        }
        text.push('\n');
        let versions = Versions { min: first.cast_unsigned(), max: last.cast_unsigned() };
        let mut fields = String::new();
        describe(&message.shape, versions, 2, &mut fields);
        for line in fields.split_inclusive('\n') {
            if PRIVATE.contains(&(message.title().as_str(), line)) {
                private += 1;
            } else {
                text.push_str(line);
            }
        }
    }
    assert_eq!(private, PRIVATE.len(), "a private field has changed");
    let kafka = include_str!("../golden/kafka/fields.txt");
    for (number, (ours, theirs)) in text.lines().zip(kafka.lines()).enumerate() {
        assert_eq!(ours, theirs, "line {} of fields.txt", number + 1);
    }
    assert_eq!(text.lines().count(), kafka.lines().count());
    println!("fields that match Kafka's schemas: {}", kafka.matches("\n ").count());
}

#[test]
fn all_apis_have_messages() {
    let found: Vec<ApiKey> = messages::all().iter().step_by(2).map(|message| message.api).collect();
    assert_eq!(found, ApiKey::ALL);
    for api in ApiKey::ALL {
        assert_eq!(ApiKey::from_number(api.number()), Some(*api));
        let advertised = api.advertised_versions();
        let decoded = api.versions();
        assert_eq!(advertised.end(), decoded.end(), "{api:?}");
        assert!(advertised.start() <= decoded.start(), "{api:?}");
    }
}

#[test]
fn error_codes_have_kafkas_names() {
    let kafka = include_str!("../golden/kafka/error-codes.txt");
    for code in ErrorCode::ALL {
        let line = format!("{code} {}", code.name().unwrap());
        assert!(kafka.lines().any(|known| known == line), "{line}");
    }
}
