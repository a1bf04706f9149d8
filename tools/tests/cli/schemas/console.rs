//! The console's pages of schemas, their links, and the form for publishing.

use serde_json::json;

use super::{Site, optional_note, order, required_total};
use crate::cli::access::Secured;
use crate::cli::screen::terminal::Terminal;
use crate::cli::web::tasks::html;
use crate::cli::web::tasks::restrictions::{confirm, confirmed};

#[test]
fn form_checks_and_registers_a_version() {
    let site = Site::with_orders();
    let http = site.http();
    let newer = order(&[optional_note()]);
    let send = |path, schema: &str| {
        http.form(path, &[("subject", "orders-value"), ("format", "avro"), ("schema", schema)])
    };
    let form = http.get("/new-schema?subject=orders-value").good().text();
    assert!(html::text(&form, "schema-text").contains(r#""name": "Order""#), "{form}");
    send("/new-schema", &order(&[required_total()])).failed(409, &["incompatible", "total"]);
    send("/new-schema", "{<b>").failed(400, &["{&lt;b&gt;"]);
    assert!(send("/new-schema/check", &newer).good().text().contains("is compatible"));
    assert_eq!(site.json("schema show orders-value")["version"], 1);

    let href = "/schemas/orders-value?version=2";
    assert_eq!(send("/new-schema", &newer).header("location"), Some(href));
    let page = http.get(href).good().text();
    let difference = html::text(&page, "difference");
    assert!(
        difference.contains(r#"+       "name": "note""#) && !difference.contains('-'),
        "{difference}"
    );
    assert!(html::text(&page, "summary").contains("compatibility BACKWARD"), "{page}");
    assert!(
        html::text(&http.get("/schemas?q=ord").good().text(), "subjects")
            .contains("orders-valueAvro22")
    );
    assert!(http.get("/schemas?q=x").good().text().contains("No subject has such a name"));
    http.get("/schemas/other").failed(404, &["other"]);
}

#[test]
fn published_json_leads_to_its_record_and_schema() {
    let site = Site::with_orders();
    let http = site.http();
    assert_eq!(
        html::text(&http.get("/topics/orders").good().text(), "topic-schemas"),
        "Schemas: orders-value"
    );
    let form = http.get("/topics/orders/publish").good().text();
    assert_eq!(
        [html::input(&form, "key_schema"), html::input(&form, "value_schema")],
        ["", "orders-value"]
    );

    let publish = |value| {
        http.form("/topics/orders/publish", &[("value", value), ("value_schema", "orders-value")])
    };
    publish(r#"{"id":[]}"#)
        .failed(400, &["does not fit orders-value@1", "--value-schema orders-value"]);
    assert_eq!(publish("{\r\n\"id\": 7\r\n}").header("location"), Some("/topics/orders/0/0"));
    assert_eq!(site.values("orders"), "{\"id\":7}\n");

    site.add("copies-value", &order(&[])).good();
    let page = http.get("/topics/orders/0/0").good().text();
    let link = html::attributes(html::element(&page, "record-value-schema"), "href").remove(0);
    assert_eq!(http.get(&link).header("location"), Some("/schemas/orders-value?version=1"));
}

#[test]
fn form_sets_the_level_of_a_subject_or_the_registry() {
    let site = Site::with_orders();
    let http = site.http();
    let set = |path, level| http.form(path, &[("compatibility", level), ("normalize", "")]);
    let level = || site.json("schema set orders-value")["compatibility"].take();
    let path = "/schemas/orders-value/settings";
    assert!(set(path, "none").good().text().contains("may break the consumers"));
    site.broker.log_until(path);
    set("/schema-settings", "full_transitive").good();
    set(path, "sideways").failed(400, &["expected one of backward"]);
    set(path, "").failed(400, &["nothing was changed"]);
    assert_eq!(level(), "NONE");
    set(path, "default").good();
    assert_eq!(level(), "FULL_TRANSITIVE");
}

#[test]
fn each_deletion_needs_its_own_confirmation() {
    let site = Site::with_orders();
    site.add("orders-value", &order(&[optional_note()])).good();
    let http = site.http();
    let typed = [("confirm", "orders-value")];
    let path = "/schemas/orders-value/versions/2/delete";
    http.form(path, &[("confirm", "orders")]).failed(400, &["nothing was deleted"]);
    http.form("/schemas/orders-value/versions/-1/delete", &typed).failed(404, &["no version -1"]);
    let [soft, late] = [(); 2].map(|()| http.get(path).good().text());
    let href = "/schemas/orders-value?version=2";
    assert_eq!(confirm(&http, path, &typed, &soft).header("location"), Some(href));
    site.broker.log_until(path);
    let again = confirm(&http, path, &typed, &late).failed(409, &["cannot be undone"]).text();
    assert_eq!(site.json("schema show orders-value")["deleted_versions"], json!([2]));
    let deleted = confirm(&http, path, &typed, &again);
    assert_eq!(deleted.header("location"), Some("/schemas/orders-value"));
    assert_eq!(site.json("schema show orders-value")["deleted_versions"], json!([]));

    let path = "/schemas/orders-value/delete";
    let outdated = http.get(path).failed(200, &["with 1 version"]).text();
    site.add("orders-value", &order(&[optional_note()])).good();
    let again = confirm(&http, path, &typed, &outdated).failed(409, &["with 2 versions"]).text();
    confirm(&http, path, &typed, &again);
    assert!(
        html::text(&http.get("/schemas?deleted=true").text(), "subjects").contains("(deleted)")
    );
    assert_eq!(confirmed(&http, path, &typed).header("location"), Some("/schemas"));
    assert_eq!(site.json("schema list --deleted"), json!([]));
}

#[test]
fn command_asks_again_if_the_subject_has_grown() {
    let site = Site::with_orders();
    let words = ["schema", "delete", "orders-value", "--timeout", "1m"];
    let mut terminal = Terminal::start(&mut site.broker.command(&words));
    terminal.until("the question", |screen| screen.contains("with 1 version"));
    site.add("orders-value", &order(&[optional_note()])).good();
    terminal.press("orders-value\n");
    terminal.until("the new question", |screen| screen.contains("with 2 versions"));
    terminal.press("\n");
    assert_eq!(terminal.end(), 1);
    assert_eq!(site.json("schema show orders-value")["versions"], json!([1, 2]));
}

#[test]
fn form_says_that_nothing_was_registered_or_compared() {
    let site = Site::with_orders();
    site.add("orders-value", &order(&[optional_note()])).good();
    let notice = |path: &str, subject: &str, schema: &str| {
        let fields = [("subject", subject), ("format", "avro"), ("schema", schema)];
        let page = site.http().form(path, &fields).good().text();
        assert!(!page.contains("is compatible"), "{page}");
        html::text(&page, "no-effect")
    };
    for path in ["/new-schema", "/new-schema/check"] {
        let older = notice(path, "orders-value", &order(&[]));
        assert!(older.starts_with("Nothing was registered, because version 1"), "{older}");
    }
    let breaking = order(&[required_total()]);
    let mistyped = notice("/new-schema/check", "order-value", &breaking);
    assert!(mistyped.contains("there is no subject order-value"), "{mistyped}");
    site.run("schema set orders-value --compatibility none").good();
    assert!(notice("/new-schema/check", "orders-value", &breaking).contains("level NONE"));
    assert_eq!(site.json("schema show orders-value")["versions"], json!([1, 2]));
}

#[test]
fn example_is_called_valid_only_if_it_is() {
    let site = Site::start();
    for (topic, pattern, note) in [("fits", "^[a-z]+$", "It follows"), ("skus", "^SKU-", "Edit it")]
    {
        let properties = json!({"sku": {"type": "string", "pattern": pattern}});
        let schema = json!({"type": "object", "properties": properties, "required": ["sku"]});
        site.write("item.json", &schema.to_string());
        site.run(&format!("topic create {topic} -p 1")).good();
        site.run(&format!("schema add {topic}-value item.json")).good();
        let form = site.http().get(&format!("/topics/{topic}/publish")).good().text();
        let shown = html::text(&form, "publish-value-example-note");
        assert!(shown.starts_with(note), "{shown}");
    }
}

#[test]
fn writer_can_neither_set_a_level_nor_delete() {
    let secured = Secured::start();
    secured.write("order.avsc", order(&[]));
    secured.add("ada", "--write orders");
    secured.run_as("ada", "schema add orders-value order.avsc").good();
    let before = secured.run("schema show orders-value").good().stdout;
    let http = secured.browser_of("ada");
    for path in ["/schema-settings", "/schemas/orders-value/settings"] {
        http.form(path, &[("compatibility", "none")]).failed(403, &["form-error"]);
    }
    for path in ["/schemas/orders-value/versions/1/delete", "/schemas/orders-value/delete"] {
        confirmed(&http, path, &[("confirm", "orders-value")]).failed(403, &["form-error"]);
    }
    assert_eq!(secured.run("schema show orders-value").good().stdout, before);
}

#[test]
fn edited_copy_keeps_its_types_and_units() {
    let site = Site::start();
    let http = site.http();
    site.write("events.proto", "syntax = 'proto3'; message Paid {} message Refund {}");
    site.run("schema add events events.proto").good();
    for unit in ["millis", "micros"] {
        let time = json!({"type": "long", "logicalType": format!("timestamp-{unit}")});
        let schema = order(&[json!({"name": "at", "type": time})]);
        if unit == "micros" {
            site.add("times", &schema).failed(1, &["at .at", "other values"]);
            site.run("schema set times --compatibility none").good();
        }
        site.add("times", &schema).good();
    }
    let timed = r#"{"id":1,"at":5}"#;
    for part in ["key", "value"] {
        site.run(&format!("topic create {part} -p 1")).good();
        let produce = format!("produce {part} --format {part} --{part}-schema");
        site.run_with(&format!("{produce} events --message Refund"), "{}").good();
        site.run_with(&format!("{produce} times@1"), timed).good();
        let path = format!("/topics/{part}/publish");
        let field = format!("{part}_schema");
        let edit = |offset: u8, text: &str, subject: &str| {
            let form = http.get(&format!("{path}?copy=0/{offset}")).good().text();
            let origins = html::input(&form, "origins");
            http.form(
                &path,
                &[(part, text), (field.as_str(), subject), ("origins", origins.as_str())],
            )
        };
        assert_eq!(edit(0, "{}", "events").status, 303);
        assert_eq!(site.json(&format!("consume {part} --from 2"))[&field]["type"], "Refund");
        edit(1, timed, "times").failed(
            400,
            &["a timestamp-millis would be read as", "SUBJECT@VERSION", "--format json"],
        );
        assert!(!edit(1, timed, "times").text().contains("name its new type"));
        assert_eq!(edit(1, timed, "times@1").status, 303);
    }
}

#[test]
fn schema_in_a_header_counts_if_the_bytes_fit_it() {
    let site = Site::with_orders();
    let produce = "produce orders --key-schema orders-value --value-schema orders-value";
    site.run_with(&format!(r#"{produce} --key {{"id":1}}"#), r#"{"id":1}"#).good();
    let headers = "__key_schema_id=AAAAAAE=\n__value_schema_id=AAAAAAE=";
    let publish = |key: &str, value: &str| {
        let fields = [("key", key), ("value", value), ("headers", headers), ("encoding", "base64")];
        site.http().form("/topics/orders/publish", &fields)
    };
    assert_eq!(publish("Dg==", "Dg==").status, 303);
    publish("e30=", "Dg==").failed(409, &["does not fit the schema in its header"]);
    publish("Dg==", "e30=").failed(409, &["does not fit the schema in its header"]);
}

#[test]
fn edit_that_may_move_a_branch_is_named() {
    const WARNING: &str = "keeps its types by position";
    let site = Site::start();
    let http = site.http();
    site.run("topic create events -p 1").good();
    let fields = json!([{"name": "n", "type": "long"}]);
    let kinds =
        ["Paid", "Refund"].map(|name| json!({"type": "record", "name": name, "fields": fields}));
    site.add("list", &json!({"type": "array", "items": kinds}).to_string()).good();
    let produce = "produce events --value-schema list";
    site.run_with(produce, r#"[{"Paid":{"n":1}},{"Refund":{"n":2}}]"#).good();
    let mut line = site.json("consume events");
    let form = http.get("/topics/events/publish?copy=0/0").good().text();
    let origins = html::input(&form, "origins");
    let edit = |value: &str, switch: &str| {
        let fields = [
            ("value", value),
            ("value_schema", "list"),
            ("origins", origins.as_str()),
            (switch, "on"),
        ];
        http.form("/topics/events/publish", &fields)
    };
    assert_eq!(edit(r#"[{"Refund":{"n":2}}]"#, "key_confirmed").status, 303);
    let branches = &site.json("consume events --from 1")["value_schema"]["branches"];
    assert_eq!(branches, &json!({".[0]": "Refund"}));
    assert_eq!(edit(r#"[{"n":1},{"n":3}]"#, "key_confirmed").status, 303);
    for moved in [r#"[{"n":2}]"#, r#"[{"n":2},{"n":1}]"#, r#"[{"n":2},{"n":2}]"#] {
        edit(moved, "key_confirmed").failed(409, &[WARNING, "Paid and Refund", "types_confirmed"]);
        assert_eq!(edit(moved, "types_confirmed").status, 303);
    }
    line["value"] = json!(r#"[{"n":2}]"#);
    let line = line.to_string();
    let ran = site.run_with(&format!("{produce} --format json"), &line);
    assert!(ran.good().stderr.contains(WARNING));
    let path = "/v1/topics/events/records?format=json&value_schema=list";
    assert!(http.post(path, "application/x-ndjson", &line).good().text().contains(WARNING));
}

#[test]
fn only_a_long_key_takes_room_from_the_values() {
    let site = Site::with_orders();
    let produce = "produce orders --key-schema orders-value --value-schema orders-value";
    for (key, is_long) in [(r#"{"id":1}"#, false), (r#"{"id":1234567890}"#, true)] {
        site.run_with(&format!("{produce} --key {key}"), r#"{"id":1}"#).good();
        let page = site.http().get("/topics/orders").good().text();
        assert!(page.contains(r#"class="key mono"#), "{page}");
        assert_eq!(page.contains("key mono long"), is_long, "{page}");
    }
}
