//! Renders the chart with `helm template`, and finds its objects.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use thalweg_harness::{Ran, run};

pub const RELEASE: &str = "thalweg";
pub const NAMESPACE: &str = "streams";

/// The objects of a release, with those of its hooks.
pub struct Release(Vec<Value>);

impl Release {
    pub fn render(values: &Value) -> Self {
        let yaml = template(values).good().stdout;
        let json = helm("tests/cluster/kubernetes/to-json", &["--set-file", "yaml=-"], &yaml);
        let json = json.good().stdout;
        let list = json.lines().find(|line| line.starts_with('{')).unwrap();
        Self(items(&serde_json::from_str::<Value>(list).unwrap()["items"]).to_vec())
    }

    pub fn all(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.0.iter().filter(move |object| object["kind"] == kind)
    }

    pub fn only(&self, kind: &'static str) -> &Value {
        let all: Vec<_> = self.all(kind).collect();
        assert_eq!(all.len(), 1, "objects of the kind {kind}");
        all[0]
    }

    pub fn replicas(&self) -> usize {
        self.only("StatefulSet")["spec"]["replicas"].as_u64().unwrap().try_into().unwrap()
    }

    /// The template of the brokers' pods. Kubernetes replaces the pods if it changes.
    pub fn pod_template(&self) -> &Value {
        &self.only("StatefulSet")["spec"]["template"]
    }
}

/// Runs `helm template` on the chart. JSON is YAML, so the values need no conversion.
pub fn template(values: &Value) -> Ran {
    helm("../deploy/helm/thalweg", &["--values", "-"], &values.to_string())
}

fn helm(chart: &str, args: &[&str], input: &str) -> Ran {
    let mut command = Command::new("helm");
    command.args(["template", RELEASE]).arg(Path::new(env!("CARGO_MANIFEST_DIR")).join(chart));
    command.args(["--namespace", NAMESPACE, "--kube-version", "1.28.0"]).args(args);
    run(command.env("KUBECONFIG", "/dev/null"), input.as_bytes())
}

/// Whether the object has all labels of the selector.
pub fn selects(selector: &Value, object: &Value) -> bool {
    let labels = &object["metadata"]["labels"];
    selector.as_object().unwrap().iter().all(|(key, value)| labels[key] == *value)
}

/// The elements of a list that may be missing.
pub fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is no text"))
}
