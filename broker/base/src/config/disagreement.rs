//! Finds the defaults in which the configurations of brokers differ, and puts them into words.

use std::collections::BTreeMap;

use thalweg_protocol::BrokerId;

use super::applied_defaults::removing_least;
use super::defaults::Defaults;

/// A default that the cluster does not set, and that has different values on its brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disagreement {
    /// The full name, such as `topic_defaults.retention.ms`.
    pub name: String,
    /// The brokers that have each value.
    pub values: BTreeMap<Option<String>, Vec<BrokerId>>,
    /// The value that all brokers use; `None` if each broker uses its own value.
    pub applied: Option<String>,
}

impl Disagreement {
    pub fn find(cluster: &Defaults, brokers: &BTreeMap<BrokerId, Defaults>) -> Vec<Self> {
        let decided = cluster.entries();
        let all = brokers.values().collect::<Vec<_>>();
        let disagreement = |name: String| {
            let mut values: BTreeMap<_, Vec<_>> = BTreeMap::new();
            for (broker, defaults) in brokers {
                values.entry(defaults.value(&name)).or_default().push(*broker);
            }
            (values.len() > 1).then(|| {
                let applied = Defaults::topic_key(&name).and_then(|it| removing_least(it, &all));
                Self { name, values, applied }
            })
        };
        let open = Defaults::names().filter(|name| !decided.contains_key(name));
        open.filter_map(disagreement).collect()
    }

    /// Names the setting, and the brokers with their values.
    pub fn difference(&self) -> String {
        let of_brokers = |(value, brokers): (&Option<String>, &Vec<BrokerId>)| {
            let noun = if brokers.len() == 1 { "broker" } else { "brokers" };
            let numbers: Vec<_> = brokers.iter().map(ToString::to_string).collect();
            let value = value.as_ref().map_or_else(|| "none".to_owned(), |it| format!("{it:?}"));
            format!("{value} on {noun} {}", numbers.join(", "))
        };
        let values: Vec<_> = self.values.iter().map(of_brokers).collect();
        format!("the brokers differ in {}: {}", self.name, values.join("; "))
    }

    /// The difference, its effect and the remedy.
    pub fn message(&self) -> String {
        let effect = self.applied.as_ref().map_or_else(
            || "Each broker uses its own value".to_owned(),
            |value| format!("All brokers use {value:?}, which removes the least"),
        );
        format!(
            "{}. {effect}. Make their configurations agree, or run \
             `thalweg cluster set {}=VALUE`",
            self.difference(),
            self.name
        )
    }
}
