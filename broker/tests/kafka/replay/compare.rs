//! Compares two responses field by field.

use thalweg_protocol::kafka::ErrorCode;

use super::counterparts::Counterparts;
use super::value::Value;

/// The fields that identify an element of a list, in the order of preference.
const KEYS: &[&str] = &[
    "name",
    "topic",
    "topic_name",
    "topic_id",
    "api_key",
    "partition_index",
    "partition",
    "index",
    "node_id",
    "broker_id",
    "group_id",
    "member_id",
    "resource_name",
    "key",
];

/// The checksum of the other fields, and what belongs to the machine.
const NOT_COMPARED: &[&str] = &["crc", "log_dir", "total_bytes", "usable_bytes"];

/// Returns a line for each difference, such as `topics[new].error_code: Kafka 3, Thalweg 0`.
/// Fields beside the same error on both sides have a path such as `topics[new].failed(3).name`.
pub fn differences(kafkas: &Value, ours: &Value, known: &mut Counterparts) -> Vec<String> {
    let mut comparison = Comparison { known, differences: Vec::new() };
    comparison.value("", "", kafkas, ours);
    comparison.differences
}

struct Comparison<'a> {
    known: &'a mut Counterparts,
    differences: Vec<String>,
}

impl Comparison<'_> {
    fn value(&mut self, path: &str, name: &str, kafkas: &Value, ours: &Value) {
        match (kafkas, ours) {
            (Value::Struct(fields), Value::Struct(our_fields)) => {
                let mut prefix = if path.is_empty() { String::new() } else { format!("{path}.") };
                match kafkas.error_code().zip(ours.error_code()) {
                    // The other fields differ as a consequence.
                    Some((code, our_code)) if code != our_code => {
                        self.differences
                            .push(format!("{prefix}error_code: Kafka {code}, Thalweg {our_code}"));
                        return;
                    }
                    Some((code, _)) if code != ErrorCode::NONE => {
                        prefix = format!("{prefix}failed({code}).");
                    }
                    _ => {}
                }
                for (field, value) in fields {
                    let path = format!("{prefix}{}", field.name);
                    match ours.get(field.name) {
                        _ if NOT_COMPARED.contains(&field.name) => {}
                        Some(ours) => self.value(&path, field.name, value, ours),
                        None => self.only(&path, "Kafka"),
                    }
                }
                // Only tagged fields can be absent.
                for (field, _) in our_fields {
                    if kafkas.get(field.name).is_none() {
                        self.only(&format!("{prefix}{}", field.name), "Thalweg");
                    }
                }
            }
            (Value::List(kafkas), Value::List(ours)) => self.list(path, name, kafkas, ours),
            _ if self.known.match_up(name, kafkas, ours) => {}
            _ => self.differences.push(format!("{path}: Kafka {kafkas}, Thalweg {ours}")),
        }
    }

    /// Pairs elements with the same key, because their order is of no importance.
    fn list(&mut self, path: &str, name: &str, kafkas: &[Value], ours: &[Value]) {
        let mut unpaired: Vec<usize> = (0..ours.len()).collect();
        for (place, value) in kafkas.iter().enumerate() {
            let key = key(value);
            let path = format!("{path}[{}]", label(key, place));
            let is_same = |our_place: &usize| match key {
                Some((field, key)) => {
                    let expected = self.known.of(field, key);
                    ours[*our_place].get(field) == Some(expected.as_ref().unwrap_or(key))
                }
                None => *our_place == place,
            };
            match unpaired.iter().position(is_same) {
                Some(at) => self.value(&path, name, value, &ours[unpaired.remove(at)]),
                None => self.only(&path, "Kafka"),
            }
        }
        for place in unpaired {
            self.only(&format!("{path}[{}]", label(key(&ours[place]), place)), "Thalweg");
        }
    }

    fn only(&mut self, path: &str, broker: &str) {
        self.differences.push(format!("{path}: only {broker}"));
    }
}

fn key(element: &Value) -> Option<(&'static str, &Value)> {
    let mut keys = KEYS.iter().filter_map(|key| Some((*key, element.get(key)?)));
    keys.find(|(_, value)| **value != Value::Null)
}

fn label(key: Option<(&str, &Value)>, place: usize) -> String {
    match key {
        Some((_, Value::Text(text))) => text.clone(),
        Some((_, Value::Number(number))) => number.to_string(),
        _ => place.to_string(),
    }
}
