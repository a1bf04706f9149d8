//! Values that each broker chooses itself, such as the ids of topics and members.
//!
//! The first response that contains such a value pairs Kafka's with ours. From then on ours is sent
//! instead of Kafka's, and expected in its place.

use bytes::Bytes;

use super::value::Value;

/// The fields with values that are chosen by the broker, and what they name.
const CHOSEN: &[(&str, &str)] = &[
    ("cluster_id", "cluster"),
    ("leader", "member"),
    ("member_id", "member"),
    ("port", "port"),
    ("producer_id", "producer"),
    ("session_id", "fetch session"),
    ("topic_id", "topic"),
];

/// The fields with a time in milliseconds.
const TIMES: &[&str] = &["timestamp", "base_timestamp", "max_timestamp"];

/// Pairs of values with the same meaning, Kafka's first.
pub struct Counterparts {
    pairs: Vec<(&'static str, Value, Value)>,
    /// The time since the recording.
    elapsed_ms: i64,
}

impl Counterparts {
    pub fn new(elapsed_ms: i64) -> Self {
        Self { pairs: Vec::new(), elapsed_ms }
    }

    /// The value that Thalweg has instead of this one of Kafka, if that is known.
    pub fn of(&self, field: &str, kafkas: &Value) -> Option<Value> {
        if let (true, Value::Number(time @ 1..)) = (TIMES.contains(&field), kafkas) {
            return Some(Value::Number(time + self.elapsed_ms));
        }
        let kind = chosen(field)?;
        let pair = self.pairs.iter().find(|(of, theirs, _)| *of == kind && theirs == kafkas)?;
        Some(pair.2.clone())
    }

    /// Whether the values of a field mean the same. Two values that are new are paired.
    pub fn match_up(&mut self, field: &str, kafkas: &Value, ours: &Value) -> bool {
        if let Some(expected) = self.of(field, kafkas) {
            return expected == *ours;
        }
        let Some(kind) = chosen(field) else { return kafkas == ours };
        if is_none(field, kafkas) || is_none(field, ours) {
            return kafkas == ours;
        }
        let is_taken = self.pairs.iter().any(|(of, _, paired)| *of == kind && paired == ours);
        if !is_taken {
            self.pairs.push((kind, kafkas.clone(), ours.clone()));
        }
        !is_taken
    }
}

fn chosen(field: &str) -> Option<&'static str> {
    CHOSEN.iter().find(|(name, _)| *name == field).map(|(_, kind)| *kind)
}

/// Whether the value says that there is none.
fn is_none(field: &str, value: &Value) -> bool {
    match value {
        Value::Number(number) => *number == if field == "session_id" { 0 } else { -1 },
        Value::Text(text) => text.is_empty(),
        Value::Bytes(uuid) => *uuid == Bytes::from_static(&[0; 16]),
        _ => true,
    }
}
