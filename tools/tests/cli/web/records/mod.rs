//! The routes for records against broker processes. Their results are compared with those of the
//! command line, and a refused request must leave its topic empty.

mod find;
mod follow;
mod publish;
mod read;
mod sharing;

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::http::{Http, HttpReply};
use thalweg_harness::{Broker, Ran};

const JSON: &str = "application/json";
const LINES: &str = "application/x-ndjson";
const BYTES: &str = "application/octet-stream";

/// A record with markup, control characters, the syntax of events, bytes that are not UTF-8, and a
/// 64-bit number.
const AWKWARD: &str = r#"{"key_base64":"/wA8Yj4=","value":"<script>\r\n\nid: 9:9\n\u0000\u001b[2J 18446744073709551615","timestamp":1517443200000,"headers_base64":[["<h>\n","/w=="],["none",null]]}"#;

/// A broker with the topic `events`.
struct Api {
    broker: Broker,
    http: Http,
    folder: TempDir,
}

impl Api {
    fn start(partitions: u32) -> Self {
        let (folder, broker) = crate::cli::command_line::broker();
        let api = Self { http: Http::of(&broker), broker, folder };
        api.run(&format!("topic create events --partitions {partitions}"));
        api
    }

    /// Runs a line of words, which must succeed.
    fn run(&self, words: &str) -> Ran {
        self.broker.run(&words.split(' ').collect::<Vec<_>>()).good()
    }

    fn publish(&self, query: &str, media_type: &str, body: impl AsRef<[u8]>) -> HttpReply {
        self.http.post(&format!("/v1/topics/events/records?{query}"), media_type, body)
    }

    fn read(&self, query: &str) -> HttpReply {
        self.http.get(&format!("/v1/topics/events/records?{query}"))
    }

    /// The values that a query reads.
    fn values(&self, query: &str) -> Vec<String> {
        self.read(query).good().json_lines().iter().map(value).collect()
    }
}

fn value(record: &Value) -> String {
    record["value"].as_str().unwrap_or_else(|| panic!("{record}")).to_owned()
}

/// Records by partition and offset, because partitions are read in any order.
fn sorted(mut records: Vec<Value>) -> Vec<Value> {
    records.sort_by_key(|it| (it["partition"].as_i64(), it["offset"].as_i64()));
    records
}
