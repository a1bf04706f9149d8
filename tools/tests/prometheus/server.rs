//! A Prometheus process with our scrape file and alerts, and its HTTP API.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::{ClosedPort, get_blocking, http, until, until_async};
use thalweg_launcher::process::Process;

use super::{program, project};

/// The process ends when this is dropped.
pub struct Prometheus {
    child: Process,
    port: ClosedPort,
    folder: TempDir,
}

impl Prometheus {
    /// Scrapes these addresses with this interval, which is also the timeout of a scrape.
    pub async fn start(targets: &[&str], interval: &str) -> Self {
        let targets = targets.join("\", \"");
        let program = program("prometheus");
        let folder = tempfile::tempdir().unwrap();
        // Replace only the address and the interval in our files.
        for file in ["prometheus.yml", "alerts.yml"] {
            let text = fs::read_to_string(project().join("config/prometheus").join(file)).unwrap();
            let text = text
                .replace("127.0.0.1:9644", &targets)
                .replace("interval: 15s", &format!("interval: {interval}"));
            fs::write(folder.path().join(file), text).unwrap();
        }
        let port = ClosedPort::reserve();
        let child = Self::spawn(&program, &folder, &port.address);
        let mut started = Self { child, port, folder };
        until_async("Prometheus is ready", async || {
            let log = log(started.folder.path());
            assert!(started.child.try_wait().unwrap().is_none(), "Prometheus has ended: {log}");
            let response = http::get(&started.port.address, "/-/ready").await;
            response.is_ok_and(|(status, _)| status == 200).then_some(()).ok_or(log)
        })
        .await;
        started
    }

    fn spawn(program: &Path, folder: &TempDir, address: &str) -> Process {
        let log = fs::File::create(folder.path().join("log")).unwrap();
        let mut command = Command::new(program);
        command
            .arg(format!("--config.file={}", folder.path().join("prometheus.yml").display()))
            .arg(format!("--storage.tsdb.path={}", folder.path().join("data").display()))
            .arg(format!("--web.listen-address={address}"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        Process::spawn(&mut command).unwrap()
    }

    /// The current result: the labels and the value of each series.
    pub fn query(&self, query: &str) -> Vec<(Value, f64)> {
        let path = format!("/api/v1/query?query={}", escaped(query));
        let (status, body) = get_blocking(&self.port.address, &path);
        let answer: Value = serde_json::from_str(&body).unwrap_or_default();
        assert_eq!((status, answer["status"].as_str()), (200, Some("success")), "{query}: {body}");
        let series = answer["data"]["result"].as_array().unwrap().iter();
        let number = |it: &Value| it["value"][1].as_str().unwrap().parse().unwrap();
        series.map(|it| (it["metric"].clone(), number(it))).collect()
    }

    /// The value of a query with at most one series.
    pub fn value(&self, query: &str) -> Option<f64> {
        let answer = self.query(query);
        assert!(answer.len() <= 1, "{query}: {answer:?}");
        answer.first().map(|(_, value)| *value)
    }

    /// Another request to the API.
    pub fn ask(&self, path: &str) -> Value {
        let (status, body) = get_blocking(&self.port.address, path);
        assert_eq!(status, 200, "{path}: {body}");
        serde_json::from_str(&body).unwrap()
    }

    /// Polls until the query returns this value.
    pub async fn wait_for(&self, query: &str, wanted: f64) {
        until(&format!("{query} is {wanted}"), || match self.value(query) {
            Some(value) if (value - wanted).abs() < 1e-6 => Ok(()),
            other => Err((other, log(self.folder.path()))),
        })
        .await;
    }
}

fn log(folder: &Path) -> String {
    fs::read_to_string(folder.join("log")).unwrap_or_default()
}

/// Percent-encodes a text for a URL.
fn escaped(text: &str) -> String {
    let letter = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'_' => char::from(byte).to_string(),
        other => format!("%{other:02X}"),
    };
    text.bytes().map(letter).collect()
}
