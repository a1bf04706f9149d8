//! An export has all of its records and values, or fails, and changes no value without a note.

use serde_json::json;
use tempfile::TempDir;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Ran};

use super::broker;

/// The commands that export all records of `events`.
const EXPORTS: [&str; 2] = ["consume events", "find events --key k"];

fn broker_with(values: &str) -> (TempDir, Broker) {
    let (folder, broker) = broker();
    line(&broker, "topic create events --partitions 1").good();
    broker.run_with(&["produce", "events", "--key", "k"], values.as_bytes()).good();
    (folder, broker)
}

fn line(broker: &Broker, words: &str) -> Ran {
    broker.run(&words.split(' ').collect::<Vec<_>>())
}

/// The cells after those of the record itself: the heading, and then the rows, sorted.
fn value_cells(csv: &str, separator: char) -> Vec<&str> {
    let mut rows: Vec<_> =
        csv.lines().map(|row| row.splitn(5, separator).last().unwrap()).collect();
    rows[1..].sort_unstable();
    rows
}

#[test]
fn search_into_a_pipe_has_no_limit_of_its_own() {
    let (_folder, broker) = broker_with(&"hit\n".repeat(250));
    let find = |options: &str| line(&broker, &format!("find events --contains hit {options}"));
    assert_eq!(find("--format value").good().stdout.lines().count(), 250);
    assert_eq!(find("--no-groups").good().stdout.matches("offset").count(), 250);
    assert_eq!(find("--output json").good().json_lines().last().unwrap()["complete"], true);
    assert_eq!(find("--format value --count 7").good().stdout.lines().count(), 7);
    broker.run_with(&["produce", "events"], b"hit\n").good();
    find("--format value --bytes-max 1").failed(1, &["--resume"]);
}

#[test]
fn csv_guards_only_formulas_and_says_so() {
    let (_folder, broker) = broker_with(r#"{"code":"00620195","sum":-5.10,"phone":"+43 660"}"#);
    for export in EXPORTS {
        let plain = line(&broker, &format!("{export} --format csv --columns code,sum")).good();
        assert_eq!(value_cells(&plain.stdout, ',')[1], "00620195,-5.10");
        assert!(!plain.stderr.contains("apostrophe"), "{plain:?}");
        let guarded = line(&broker, &format!("{export} --format csv --columns phone")).good();
        assert_eq!(value_cells(&guarded.stdout, ',')[1], "\"'+43 660\"");
        assert!(guarded.stderr.contains("apostrophe in front, first in events:0 offset 0"));
    }
    let file = Http::of(&broker).get("/v1/topics/events/records?download=csv").good();
    assert!(file.header("thalweg-note").unwrap().contains("apostrophe"));
}

#[test]
fn column_that_no_record_has_is_refused_at_once() {
    let values = format!("{{\"rare\":null}}\n{}", "{\"mag\":4.7}\n".repeat(50));
    let (_folder, broker) = broker_with(&values);
    for export in EXPORTS.into_iter().chain(["consume events --group g", "consume events -f"]) {
        let ran = line(&broker, &format!("{export} --format csv --columns mag,magnitude"));
        assert_eq!(ran.failed(2, &["no record has the column magnitude", "mag, rare"]).stdout, "");
    }
    let rare = line(&broker, "consume events --group g --format csv --columns rare").good();
    assert_eq!(rare.stdout.lines().count(), 52);
    line(&broker, "find events --key none --format csv --columns rare").good();
    line(&broker, "consume events --format csv --columns mag,mag").failed(2, &["named twice"]);
    let path = "/v1/topics/events/records?download=csv&columns=magnitude";
    Http::of(&broker).get(path).failed(400, &["no record has the column magnitude"]);
}

#[test]
fn all_columns_cover_every_record_under_unique_headings() {
    let values = format!(
        "{{\"z\":1}}\n{{\"Key\":\"a;b\",\"z\":1.50}}\n{}",
        "{\"a.b\":{\"c\":2}}\n".repeat(30)
    );
    let (_folder, broker) = broker_with(&values);
    let options = "--format csv --columns all --csv-separator ;";
    let csv = line(&broker, &format!("consume events {options}")).good().stdout;
    let heading = r#""partition";"offset";"timestamp";"record_key";"z";"Key";"a.b""#;
    assert_eq!(csv.lines().next().unwrap().trim_start_matches('\u{feff}'), heading);
    let rows = value_cells(&csv, ';');
    assert_eq!(rows[30..], [r#""";"";"{""c"":2}""#, r#"1.50;"a;b";"""#, r#"1;"";"""#]);
    let found = line(&broker, &format!("find events --key k {options}")).good().stdout;
    assert_eq!(value_cells(&found, ';')[0], r#""a.b";"Key";"z""#);
    let path = "/v1/topics/events/records?download=csv&columns=all&csv_separator=%3B";
    assert_eq!(Http::of(&broker).get(path).good().text(), csv);
}

#[test]
fn value_that_fills_no_column_fails_the_export() {
    let (_folder, broker) = broker_with("{\"id\":1}\nbroken\n{\"id\":3}\n");
    for export in EXPORTS {
        for columns in ["id", "all"] {
            let ran = line(&broker, &format!("{export} --format csv --columns {columns}"));
            let ran = ran.failed(1, &["incomplete", "events:0 offset 1"]);
            assert_eq!(value_cells(&ran.stdout, ','), ["\"id\"", "\"\"", "1", "3"]);
        }
    }
    let member = "consume events --group g --format";
    line(&broker, &format!("{member} csv --columns id")).failed(1, &["events:0 offset 1"]);
    assert_eq!(line(&broker, &format!("{member} value")).good().stdout, "broken\n{\"id\":3}\n");
    for path in ["records?", "find?key=k&"] {
        for partial in [false, true] {
            let method = if path == "records?" { "GET" } else { "POST" };
            let path = format!("/v1/topics/events/{path}download=csv&columns=id&partial={partial}");
            let reply = Http::of(&broker).send(method, &path, b"");
            let file = reply.text();
            assert!(file.lines().last().unwrap().contains("this file is incomplete"), "{file}");
            assert_eq!(reply.is_complete, partial, "{path}");
        }
    }
}

#[test]
fn hints_lead_a_group_past_one_unreadable_value() {
    let (_folder, broker) = broker();
    line(&broker, "topic create events --partitions 2").good();
    for (partition, values) in [("0", "{\"id\":1}\n"), ("1", "{\"id\":2}\nping\n{\"id\":3}\n")] {
        broker.run_with(&["produce", "events", "--partition", partition], values.as_bytes()).good();
    }
    let export = || line(&broker, "consume events --group g --format csv --columns id");
    let failed = export().failed(1, &["events:1 offset 1"]);
    let hinted = failed.stderr.split('`').filter_map(|part| part.strip_prefix("thalweg "));
    let followed: Vec<_> = hinted.map(|command| line(&broker, command).good()).collect();
    assert_eq!(followed[0].json()["value"], "ping");
    let rest = export().good();
    let mut cells = value_cells(&failed.stdout, ',').split_off(1);
    cells.extend(&value_cells(&rest.stdout, ',')[1..]);
    cells.sort_unstable();
    assert_eq!(cells, ["\"\"", "1", "2", "3"]);
}

#[test]
fn json_object_keeps_digits_and_other_values() {
    let (_folder, broker) = broker_with("{\"id\":18446744073709551616.10}\nplain\n");
    let others = [json!({"value": "{\n\"a\": 1}"}), json!({"value": "", "value_base64": "/w=="})];
    let others = others.map(|record| record.to_string()).join("\n");
    broker.run_with(&["produce", "events", "--format", "json"], others.as_bytes()).good();
    let ran = line(&broker, "consume events --format json-object").good();
    assert!(ran.stdout.contains(r#""key":"k","value":{"id":18446744073709551616.10}"#), "{ran:?}");
    assert!(ran.stderr.contains("`value_text`"), "{ran:?}");
    let lines = ran.json_lines();
    assert_eq!(lines[1]["value_text"], "plain");
    assert_eq!(lines[2]["value"], json!({"a": 1}));
    assert_eq!(lines[3]["value_base64"], "/w==");
    let found = line(&broker, "find events --contains plain --format json-object").good();
    assert_eq!(found.json(), lines[1]);
    let file = Http::of(&broker).get("/v1/topics/events/records?download=json-object").good();
    assert_eq!(file.text(), ran.stdout);
}

/// The awkward topics have the readers that neither wait nor commit.
#[test]
fn members_and_waiting_readers_keep_to_their_times() {
    let (_folder, broker) = broker_with("");
    let records = [1, 2, 9, 1, 3].map(|day| format!("{{\"at\":\"2024-02-0{day}\"}}")).join("\n");
    broker.run_with(&["produce", "events", "--timestamp-field", "at"], records.as_bytes()).good();
    let offsets = |options: &str| {
        line(&broker, &format!("consume events --format %o {options}")).good().stdout
    };
    assert_eq!(offsets("--from 2024-02-02 --count 3"), "1\n2\n4\n");
    assert_eq!(offsets("--from 2024-02-02 --until 2024-02-04 --group g"), "1\n");
    // The group has not skipped the record after the range.
    assert_eq!(offsets("--group g"), "2\n3\n4\n");
    let path = "/v1/topics/events/records?from=2024-02-02&until=2024-02-04&resume=0:2";
    let resumed = Http::of(&broker).get(path).good().json_lines();
    assert_eq!(resumed.iter().map(|it| &it["offset"]).collect::<Vec<_>>(), [4]);
}

#[test]
fn runs_of_a_group_until_a_time_print_each_record_once() {
    let (_folder, broker) = broker();
    line(&broker, "topic create events --partitions 2").good();
    for (partition, days) in [("0", [1, 2, 6, 1, 3]), ("1", [4, 1, 1, 8, 2])] {
        let records = days.map(|day| format!("{{\"at\":\"2024-02-0{day}\"}}")).join("\n");
        let produce = ["produce", "events", "--timestamp-field", "at", "--partition", partition];
        broker.run_with(&produce, records.as_bytes()).good();
    }
    for (day, expected) in
        [(3, "0:0 0:1"), (3, ""), (5, "1:0 1:1 1:2"), (7, "0:2 0:3 0:4"), (9, "1:3 1:4"), (9, "")]
    {
        let member = format!("consume events --group g --format %p:%o --until 2024-02-0{day}");
        let ran = line(&broker, &member).good();
        assert_eq!(ran.stdout.lines().collect::<Vec<_>>().join(" "), expected, "{ran:?}");
        assert_eq!(ran.stderr.contains("with a later --until"), day < 9, "{ran:?}");
    }
}

#[test]
fn range_of_time_may_lie_before_1970() {
    let (_folder, broker) = broker_with("");
    let records = [2024, 1906, 1960, 1989].map(|year| format!("{{\"at\":\"{year}-04-18\"}}"));
    let produce = ["produce", "events", "--timestamp-field", "at"];
    broker.run_with(&produce, records.join("\n").as_bytes()).good();
    for (range, expected) in [
        ("--from 1950-01-01", "0\n2\n3\n"),
        ("--until 1950-01-01", "1\n"),
        ("--from 1950-01-01 --until 1965-01-01", "2\n"),
    ] {
        let ran = line(&broker, &format!("consume events --format %o {range}"));
        assert_eq!(ran.good().stdout, expected, "{range}");
    }
}
