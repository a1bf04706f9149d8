//! Compares `cluster check` and the alerts with the fault that exists.
//!
//! Prometheus cannot follow the fast clock. So this file evaluates each shipped rule that compares
//! present values with a number, as if they had lasted. In place of the rules about the trends of
//! groups, it requires that no group shows a lag.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use thalweg_harness::Metrics;

use super::fleet::Fleet;
use crate::prometheus::queries::of_alerts;

/// The alarms of a fault, separated by spaces. A name with `?` may be absent, because it depends
/// on the work that the fault meets.
#[derive(Clone, Copy, Debug, Default)]
pub struct Alarms {
    /// The codes of problems and warnings.
    pub codes: &'static str,
    /// The names of alerts, without `Thalweg`.
    pub alerts: &'static str,
}

impl Alarms {
    /// Describes how the result of `cluster check` differs from these alarms.
    pub fn compare_check(self, fleet: &Fleet) -> Vec<String> {
        let ran = fleet.run("cluster check --output json");
        if ran.stdout.is_empty() {
            return vec![format!("`cluster check` has no result: {}", ran.stderr)];
        }
        let check = ran.json();
        let lists = ["problems", "warnings"].map(|list| check[list].as_array().unwrap());
        let codes = lists.into_iter().flatten().map(|entry| entry["code"].as_str().unwrap());
        let codes: BTreeSet<_> = codes.collect();
        if agree(&codes, self.codes) && (ran.code == 0) == lists[0].is_empty() {
            return Vec::new();
        }
        vec![format!("`cluster check` names {codes:?} instead of {:?}: {check}", self.codes)]
    }

    /// Describes how the firing alerts differ from these alarms. The consumers have caught up.
    pub fn compare_alerts(self, fleet: &Fleet) -> Vec<String> {
        let mut differences = Vec::new();
        let mut firing = BTreeSet::new();
        for (id, machine) in fleet.machines() {
            let text = machine.broker.as_ref().map(|broker| broker.get("/metrics").1);
            let up = format!("up{{job=\"thalweg\"}} {}", u8::from(text.is_some()));
            let lines = text.iter().flat_map(|text| text.lines()).chain([up.as_str()]);
            let lines: Vec<_> = lines.filter(|line| !line.contains("_bucket{")).collect();
            let metrics = Metrics::parse(&lines.join("\n"));
            let rules = RULES.iter().filter(|rule| rule.fires(&metrics));
            firing.extend(rules.map(|rule| rule.alert.as_str()));
            let lags = metrics.by_label("thalweg_group_lag_records", "topic");
            if lags.values().any(|lag| *lag > 0.0) {
                differences.push(format!("the metrics of broker {id} show a lag: {lags:?}"));
            }
        }
        if !agree(&firing, self.alerts) {
            differences.push(format!("the alerts {firing:?} fire instead of {:?}", self.alerts));
        }
        differences
    }
}

fn agree(found: &BTreeSet<&str>, expected: &str) -> bool {
    let expected = expected.split_whitespace().filter_map(|name| match name.strip_suffix('?') {
        Some(optional) => found.contains(optional).then_some(optional),
        None => Some(name),
    });
    expected.collect::<BTreeSet<_>>() == *found
}

static RULES: LazyLock<Vec<Rule>> = LazyLock::new(|| {
    of_alerts().iter().filter_map(|(alert, query)| Rule::parse(alert, query)).collect()
});

/// A rule of the form `METRIC{LABEL} - METRIC > NUMBER`, perhaps inside of `max` or `sum`.
struct Rule {
    alert: String,
    metric: String,
    label: String,
    subtracted: Option<String>,
    compare: fn(&f64, &f64) -> bool,
    threshold: f64,
}

impl Rule {
    /// `None` for a query of another form.
    fn parse(alert: &str, query: &str) -> Option<Self> {
        let (rest, threshold) = query.rsplit_once(' ')?;
        let (mut term, operator) = rest.rsplit_once(' ')?;
        if term.starts_with("max by ") || term.starts_with("sum by ") {
            term = term.split_once(") (")?.1.strip_suffix(')')?;
        }
        let operands: Vec<_> = term.splitn(2, " - ").collect();
        if operands.iter().any(|operand| operand.contains([' ', '(', '~', '!', ','])) {
            return None;
        }
        let (metric, label) = operands[0].split_once('{').unwrap_or((operands[0], ""));
        Some(Self {
            alert: alert.strip_prefix("Thalweg")?.to_owned(),
            metric: metric.to_owned(),
            label: label.trim_end_matches('}').to_owned(),
            subtracted: operands.get(1).map(ToString::to_string),
            compare: match operator {
                "==" => f64::eq,
                ">" => f64::gt,
                ">=" => f64::ge,
                "<" => f64::lt,
                _ => return None,
            },
            threshold: threshold.parse().ok()?,
        })
    }

    fn fires(&self, metrics: &Metrics) -> bool {
        let subtracted = self.subtracted.as_ref().map_or(0.0, |metric| metrics.sum(metric, ""));
        let mut values = metrics.values(&self.metric, &self.label);
        values.any(|value| (self.compare)(&(value - subtracted), &self.threshold))
    }
}

#[test]
fn rules_about_present_values_are_evaluated() {
    let metrics = Metrics::parse(
        "thalweg_ready 0\nthalweg_voters 3\nthalweg_live_voters 2\n\
         thalweg_partitions{state=\"online\"} 9\nthalweg_group_deleted_unread_records{group=\"g\"} 2",
    );
    let firing = RULES.iter().filter(|rule| rule.fires(&metrics)).map(|rule| rule.alert.as_str());
    assert_eq!(firing.collect::<Vec<_>>(), ["NotReady", "VoterDown", "GroupMissedRecords"]);
    assert!(RULES.len() >= 30, "only {} rules are evaluated", RULES.len());
}
