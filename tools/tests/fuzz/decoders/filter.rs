//! The JSON in the values of records, which a broker scans for the field of a search.

use thalweg_protocol::batch::{HeadersRef, RecordRef};
use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::{Offset, TimestampMs};

use super::Decoder;

pub(super) fn all() -> Vec<Decoder> {
    let documents = [
        r#"{"s":"\"\\","a":{"\u00fc":[null,{"n":[]},4.10e0]},"z":true}"#,
        r#"{"a":{"x":[[1],{"y":"]"}],"ü.2":41E-1}}"#,
        r#" { "a.ü" : { "2" : "4\u002e1" } , "w" : "\ud83c\udf0a" } "#,
    ];
    let seeds = documents.map(|document| document.as_bytes().to_vec()).into();
    vec![Decoder::quick("JSON field of a search", seeds, |_| {}, has_field)]
}

fn has_field(value: &[u8]) -> bool {
    let record = RecordRef {
        offset: Offset::new(0),
        timestamp: TimestampMs::new(0),
        key: None,
        value: Some(value),
        headers: HeadersRef::default(),
    };
    RecordFilter::new().field("a.ü.2", "4.1").matches(&record)
}
