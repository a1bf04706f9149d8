//! Reads the text of `/metrics`.

use std::collections::BTreeMap;

/// A broker's metrics at one moment, by name with labels.
#[derive(Clone, Debug)]
pub struct Metrics(BTreeMap<String, f64>);

impl Metrics {
    pub fn parse(text: &str) -> Self {
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        let series = lines.filter_map(|line| {
            let (name, value) = line.rsplit_once(' ')?;
            Some((name.to_owned(), value.parse().ok()?))
        });
        Self(series.collect())
    }

    /// The value of the series with exactly this name and these labels.
    pub fn get(&self, series: &str) -> Option<f64> {
        self.0.get(series).copied()
    }

    /// The sum of a metric over all series whose labels contain `label`, such as
    /// `reason="protocol"`.
    pub fn sum(&self, name: &str, label: &str) -> f64 {
        self.values(name, label).sum()
    }

    /// The values that [`Self::sum`] adds up.
    pub fn values(&self, name: &str, label: &str) -> impl Iterator<Item = f64> {
        let named = self.0.range(name.to_owned()..);
        let named = named.take_while(move |(key, _)| key.starts_with(name));
        let ours = named.filter(move |(key, _)| {
            key.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('{'))
                && key.contains(label)
        });
        ours.map(|(_, value)| *value)
    }

    /// The sums of a metric for each value of one of its labels.
    pub fn by_label(&self, name: &str, label: &str) -> BTreeMap<String, f64> {
        let mut sums = BTreeMap::new();
        for (key, value) in &self.0 {
            let Some(labels) = key.strip_prefix(name).and_then(|rest| rest.strip_prefix('{'))
            else {
                continue;
            };
            let start = format!("{label}=\"");
            let found =
                labels.split(',').find_map(|pair| pair.trim_end_matches('}').strip_prefix(&start));
            if let Some(found) = found {
                *sums.entry(found.trim_end_matches('"').to_owned()).or_default() += value;
            }
        }
        sums
    }
}
