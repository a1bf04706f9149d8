//! `thalweg produce` with CSV, and with input that seems to hold other records than its options
//! say.

use std::io::Write;
use std::process::Stdio;

use thalweg_harness::{Broker, until_blocking, wait};

use super::broker;

const CUSTOMERS: &str = "\"id\";\"address\";since\r\n\"007\";\"1 Mill Lane\r\nLeeds; UK\";2018-02-01\r\n;Zürich;2018-02-02\r\n";

fn consumed(broker: &Broker, format: &str) -> String {
    broker.run(&["consume", "events", "--format", format]).good().stdout
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn each_row_becomes_a_record() {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let file = folder.path().join("customers.csv");
    let marked = format!("\u{FEFF}{CUSTOMERS}");
    let utf16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&file, utf16).unwrap();
    let produce = words("produce events --format csv --key-field id --timestamp-field since");
    broker.run(&[&produce[..], &["--file", file.to_str().unwrap()]].concat()).good();
    let piped = broker.run_with(&produce, marked.as_bytes()).good();
    assert!(!piped.stderr.contains("warning"), "{piped:?}");

    let records = broker.run(&words("consume events --format json")).good().json_lines();
    let fields = |name: &str| records.iter().map(|it| it[name].to_string()).collect::<Vec<_>>();
    assert_eq!(fields("key"), ["\"007\"", "null"].repeat(2));
    assert_eq!(fields("timestamp"), ["1517443200000", "1517529600000"].repeat(2));
    let values = r#"{"id":"007","address":"1 Mill Lane\nLeeds; UK","since":"2018-02-01"}
{"id":"","address":"Zürich","since":"2018-02-02"}
"#;
    assert_eq!(consumed(&broker, "value"), values.repeat(2));
}

#[test]
fn malformed_file_stores_nothing_and_a_pipe_no_part_of_a_row() {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let [good, bad] = ["good.csv", "bad.csv"].map(|name| folder.path().join(name));
    let broken = "a,b\n\"1\n\",2\n3,\"4\n";
    std::fs::write(&good, "a,b\n0,0\n").unwrap();
    std::fs::write(&bad, broken).unwrap();
    let produce = words("produce events --format csv");
    let files = ["--file", good.to_str().unwrap(), "--file", bad.to_str().unwrap()];
    let cause = "line 4: column 2 begins with a quotation mark";
    broker.run(&[&produce[..], &files].concat()).failed(1, &["bad.csv", cause, "nothing was sent"]);
    broker.run_with(&produce, broken.as_bytes()).failed(1, &[cause, "1 of 1 records"]);
    assert_eq!(consumed(&broker, "value"), "{\"a\":\"1\\n\",\"b\":\"2\"}\n");

    // Only the broker refuses this row.
    std::fs::write(&good, "t,b\n2020-01-01,\"x\ny\"\n\n2099-01-01,z\n").unwrap();
    broker
        .run(&[&produce[..], &files[..2], &["--timestamp-field", "t"]].concat())
        .failed(1, &["good.csv: line 5: "]);
    broker.run(&words("produce events --csv-separator ;")).failed(2, &["need `--format csv`"]);
    broker.run(&words("produce events --format csv --key-separator ,")).failed(2, &["--key-field"]);
}

#[test]
fn row_that_the_topic_would_refuse_stores_nothing() {
    let (folder, broker) = broker();
    broker
        .run(&words("topic create events -c cleanup.policy=compact -c max.message.bytes=2000"))
        .good();
    let file = folder.path().join("rows.csv");
    let produce = [
        &words("produce events --format csv --key-field id --file")[..],
        &[file.to_str().unwrap()],
    ]
    .concat();
    let large = format!("2,{}", "x".repeat(3000));
    for (row, cause) in
        [(",b", "line 3: the record has no key"), (large.as_str(), "line 3: the record needs")]
    {
        std::fs::write(&file, format!("id,note\n1,a\n{row}\n3,c\n")).unwrap();
        broker.run(&produce).failed(1, &[cause, "nothing was sent"]);
    }
    assert_eq!(broker.records("events"), 0);
    // The limit applies after compression.
    broker.run(&[&produce[..], &["--compression", "lz4"]].concat()).good();
}

#[test]
fn row_of_a_pipe_is_published_before_the_next_arrives() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let mut command =
        broker.command(&words("produce events --format csv --csv-columns a,b --csv-skip-lines 1"));
    let mut produce = command.stdin(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut stdin = produce.stdin.take().unwrap();
    stdin.write_all(b"Title\r\n1|2\r\n3|").unwrap();
    until_blocking("the first row is stored", || broker.records("events") == 1);
    drop(stdin);
    assert!(wait(&mut produce).success());
    assert_eq!(consumed(&broker, "value"), "{\"a\":\"1\",\"b\":\"2\"}\n{\"a\":\"3\",\"b\":\"\"}\n");
}

#[test]
fn rows_without_the_option_get_one_warning() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let produce = |options: &str| {
        broker.run_with(&words(&format!("produce events {options}")), CUSTOMERS.as_bytes())
    };
    let warned = produce("--key-separator ;").good().stderr;
    assert_eq!(warned.matches("`--format csv`").count(), 1, "{warned}");
    assert!(!produce("--format bytes").good().stderr.contains("warning"));
    produce("--key-field id").failed(1, &["line 1", "`--format csv`"]);
    assert_eq!(broker.records("events"), 8);
}
