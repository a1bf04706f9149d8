//! The cluster's own schema registry, through the tools: `thalweg schema`, producing and decoding,
//! the console, backups and the import.

mod backup;
mod commands;
mod console;
mod copies;
mod encoding;
mod import;
mod neighbours;
mod readable;
mod records;
mod terminal;
mod typed;
mod validation;

use std::path::PathBuf;

use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Ran, run};

const CUSTOMER_PROTO: &str =
    "syntax = \"proto3\";\npackage shop;\nmessage Customer { string name = 1; }\n";

const ORDER_PROTO: &str = "syntax = \"proto3\";\npackage shop;\nimport \"shop/customer.proto\";\n\
    message Note { string text = 1; }\nmessage Order { int64 id = 1; Customer customer = 2; }\n";

/// The Avro record `Order` with a long `id`, and with these further fields.
fn order(fields: &[Value]) -> String {
    let fields = [&[json!({"name": "id", "type": "long"})], fields].concat();
    json!({"type": "record", "name": "Order", "fields": fields}).to_string()
}

fn optional_note() -> Value {
    json!({"name": "note", "type": ["null", "string"], "default": null})
}

fn required_total() -> Value {
    json!({"name": "total", "type": "double"})
}

/// A broker, and a folder in which commands run.
struct Site {
    broker: Broker,
    folder: TempDir,
}

impl Site {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self { broker: Broker::start(&folder.path().join("data")), folder }
    }

    /// Has the topic `orders`, and the subject `orders-value` with id 1.
    fn with_orders() -> Self {
        let site = Self::start();
        site.run("topic create orders -p 1").good();
        site.add("orders-value", &order(&[])).good();
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        std::fs::write(self.path(name), text).unwrap();
    }

    /// Runs a line of words.
    fn run(&self, line: &str) -> Ran {
        self.run_with(line, "")
    }

    fn run_with(&self, line: &str, input: &str) -> Ran {
        let words: Vec<&str> = line.split_whitespace().collect();
        run(self.broker.command(&words).current_dir(self.folder.path()), input.as_bytes())
    }

    fn json(&self, line: &str) -> Value {
        self.run(&format!("{line} --output json")).good().json()
    }

    /// Registers an Avro schema.
    fn add(&self, arguments: &str, schema: &str) -> Ran {
        self.run_with(&format!("schema add {arguments} - --format avro"), schema)
    }

    /// Adds a subject with this id, which another context may have too.
    fn import(&self, subject: &str, id: u32, schema: &str) {
        self.run(&format!("schema set {subject} --mode import")).good();
        let path = format!("/registry/subjects/{subject}/versions");
        let body = json!({"id": id, "schema": schema}).to_string();
        self.http().post(&path, "application/json", body).good();
        self.run(&format!("schema set {subject} --mode default")).good();
    }

    /// The decoded values of a topic.
    fn values(&self, topic: &str) -> String {
        self.run(&format!("consume {topic} --schema-registry cluster")).good().stdout
    }

    fn http(&self) -> Http {
        Http::of(&self.broker)
    }
}
