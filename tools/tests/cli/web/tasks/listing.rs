//! Pages of records, columns, downloads, and publishing selected records to another topic.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use thalweg_harness::Broker;

use super::html::{attributes, element, text};
use super::{Http, line, run_shown, started};
use crate::cli::command_line::json_output::check_lines;

const START_MS: i64 = 1_700_000_000_000;

/// Publishes 170 records to three partitions of `orders`, a millisecond apart, in transactions.
fn publish_orders(broker: &Broker) {
    line(broker, "topic create orders --partitions 3").good();
    let order = |number| {
        let value = json!({ "id": number, "note": "=1+1" }).to_string();
        json!({ "key": format!("order-{number}"), "value": value, "timestamp": START_MS + number })
    };
    for numbers in [0..60, 60..61, 61..170] {
        let lines: Vec<_> = numbers.map(|number| order(number).to_string()).collect();
        let produce = ["produce", "orders", "--format", "json", "--transaction", "import"];
        broker.run_with(&produce, lines.join("\n").as_bytes()).good();
    }
    thalweg_harness::until_blocking("the markers are written", || {
        let read = line(broker, "consume orders").good();
        read.stdout.lines().count() == 170 && read.stderr.is_empty()
    });
}

/// The numbers of the orders on this page and on all that follow it.
fn follow_pages(http: &Http, query: &str) -> Vec<i64> {
    let mut path = format!("/topics/orders?{query}");
    let mut numbers = Vec::new();
    loop {
        let page = http.get(&path).good().text();
        let times = attributes(&page, "data-timestamp");
        assert!(times.len() <= 50, "{path}");
        numbers.extend(times.iter().map(|time| time.parse::<i64>().unwrap() - START_MS));
        if !page.contains("id=\"records-next\"") {
            return numbers;
        }
        assert_eq!(times.len(), 50, "{path}");
        path = attributes(element(&page, "records-next"), "href").remove(0);
    }
}

#[test]
fn pages_show_each_record_of_a_range_once() {
    let (_folder, broker, http) = started();
    publish_orders(&broker);
    let from = format!("from=@{}", START_MS + 7);
    let until = format!("until=@{}", START_MS + 160);
    assert_eq!(follow_pages(&http, ""), (0..170).rev().collect::<Vec<_>>());
    assert_eq!(follow_pages(&http, &until), (0..160).rev().collect::<Vec<_>>());
    assert_eq!(follow_pages(&http, "from=beginning"), (0..170).collect::<Vec<_>>());
    assert_eq!(follow_pages(&http, &format!("{from}&{until}")), (7..160).collect::<Vec<_>>());

    let page = http.get(&format!("/topics/orders?{from}&{until}")).good().text();
    assert_eq!(run_shown(&broker, &page).good().stdout.lines().count(), 153);
    for (query, advice) in [
        ("from=soon", "2018-02-01"),
        ("from=1700000000007", "@1700000000007"),
        ("columns=a[", "items[0].sku"),
    ] {
        let page = http.get(&format!("/topics/orders?{query}")).text();
        assert!(
            text(&page, "records-status").contains(advice) && !page.contains("data-offset"),
            "{page}"
        );
    }
}

#[test]
fn download_has_all_hits_in_the_chosen_columns() {
    let (_folder, broker, http) = started();
    publish_orders(&broker);
    let fields = [("by", "field"), ("q", "id >= 20"), ("columns", "id, $.note")];
    let updates = http.form("/topics/orders/search", &fields).good().json_lines();
    assert!(updates.iter().any(|it| it["rows"].as_str().unwrap().contains(">=1+1</td>")));
    // A phone shows no head of the table, so each cell names its column.
    let rows: String = updates.iter().map(|it| it["rows"].as_str().unwrap()).collect();
    assert_eq!(attributes(&rows, "data-heading")[..2], ["id", "$.note"]);
    let actions = attributes(updates.last().unwrap()["status"].as_str().unwrap(), "action");
    let [lines, csv] = [0, 2].map(|index| http.form(&actions[index], &[]).good());

    let keys: BTreeSet<_> =
        lines.json_lines().iter().map(|it| it["key"].as_str().unwrap().to_owned()).collect();
    assert_eq!(keys, (20..170).map(|number| format!("order-{number}")).collect());
    assert_eq!(csv.header("content-disposition"), Some("attachment; filename=\"orders.csv\""));
    let csv = csv.text();
    assert!(
        csv.starts_with(
            "\u{feff}\"partition\",\"offset\",\"timestamp\",\"key\",\"id\",\"$.note\"\r\n"
        ),
        "{csv}"
    );
    assert!(csv.contains(",\"order-20\",20,\"'=1+1\"\r\n"), "{csv}");
    let printed =
        line(&broker, "find orders --field id>=20 -n 999 --format csv --columns id,$.note").good();
    assert_eq!(printed.stdout.lines().collect::<BTreeSet<_>>(), csv.lines().collect());

    let whole = http.get("/v1/topics/orders/records?download=csv").good().text();
    assert_eq!(whole.lines().count(), 171);
    let limited = http.form("/v1/topics/orders/find?key_contains=order&count=1&download=csv", &[]);
    assert!(limited.good().text().lines().last().unwrap().contains("this file is incomplete"));
    http.get("/v1/topics/orders/records?columns=id").failed(400, &["download=csv"]);
    line(&broker, "consume orders --format json --columns id").failed(2, &["--format csv"]);
}

#[test]
fn selected_records_are_copied_exactly_or_not_at_all() {
    let (_folder, broker, http) = started();
    for topic in ["dead -p 2", "retries -p 2", "latest -p 1 -c cleanup.policy=compact"] {
        line(&broker, &format!("topic create {topic}")).good();
    }
    let records = r#"{"key":"/wA=","value":"AA0K","headers":[["h","/w=="],["n",null]],"encoding":"base64","timestamp":1700000000000}
        {"value":"without a key"}"#;
    broker
        .run_with(&["produce", "dead", "--format", "json", "--partition", "1"], records.as_bytes())
        .good();
    let stored = |topic: &str| -> Vec<Value> {
        let mut records =
            line(&broker, &format!("consume {topic} --format json")).good().json_lines();
        for record in &mut records {
            record["topic"].take();
        }
        records
    };
    let republish = |to| {
        http.form("/topics/dead/republish", &[("record", "1/1"), ("record", "1/0"), ("to", to)])
    };

    republish("latest").failed(400, &["nothing was published", "1/1", "has no key"]);
    republish("nowhere").failed(404, &["nowhere"]);
    line(&broker, "republish dead 1/0 1/7 --to latest")
        .failed(1, &["nothing was published", "no record at offset 7"]);
    assert!(stored("latest").is_empty());

    let page = republish("retries").good().text();
    assert_eq!(stored("retries"), stored("dead"));
    assert!(run_shown(&broker, &page).good().stdout.contains("retries 1/3"));
    let copies = line(&broker, "republish dead 1/0 --to events --output json").good().json_lines();
    check_lines("republish", &copies);
}
