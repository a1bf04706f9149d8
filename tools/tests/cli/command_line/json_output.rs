//! Commands print exactly the fields that `docs/reference/json-output.md` has from their types.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use thalweg_harness::{Broker, golden, run, thalweg};

use super::broker;
use crate::cli::access::Secured;

/// The type of each field, by a path such as `.partitions[].leader`.
type Fields<'a> = BTreeMap<&'a str, &'a str>;

fn documented<'a>(page: &'a str, command: &str) -> Option<Fields<'a>> {
    let quoted = format!("`{command}`");
    let names_command =
        |line: &str| line == command || (line.starts_with("Also for ") && line.contains(&quoted));
    let section =
        page.split("\n### ").find(|section| section.lines().take(3).any(names_command))?;
    let rows = section.lines().filter_map(|line| {
        let (path, rest) = line.strip_prefix("| `")?.split_once("` | ")?;
        Some((path, rest.split_once(" |")?.0))
    });
    Some(rows.collect())
}

fn compare(command: &str, fields: &Fields<'_>, path: &str, value: &Value) {
    for item in value.as_array().into_iter().flatten() {
        compare(command, fields, &format!("{path}[]"), item);
    }
    let is_map = fields.get(path).is_some_and(|kind| kind.starts_with("map"));
    let Some(object) = value.as_object().filter(|_| !is_map) else { return };
    for (name, value) in object {
        let path = format!("{path}.{name}");
        assert!(fields.contains_key(path.as_str()), "the page lacks {path} of {command}");
        compare(command, fields, &path, value);
    }
    for (field, kind) in fields {
        let (parent, name) = field.rsplit_once('.').unwrap();
        if parent == path && !kind.ends_with("optional") {
            assert!(object.contains_key(name), "{command} does not print {field}");
        }
    }
}

pub fn check_lines(command: &str, printed: &[Value]) {
    let page = std::fs::read_to_string(golden::folder("docs/reference/json-output.md")).unwrap();
    assert!(!printed.is_empty(), "{command} has printed nothing");
    for value in printed {
        assert!(!value.as_array().is_some_and(Vec::is_empty), "{command} has listed nothing");
        let of_kind = value["kind"]
            .as_str()
            .and_then(|kind| documented(&page, &format!("{command}: {kind}")));
        let fields = of_kind.or_else(|| documented(&page, command)).expect(command);
        compare(command, &fields, "", value);
    }
}

pub fn check_fields(command: &str, printed: &Value) {
    check_lines(command, std::slice::from_ref(printed));
}

fn check(broker: &Broker, what: &str, args: &[&str]) {
    let ran = broker.run(&[args, &["--output", "json"]].concat()).good();
    check_lines(what, &ran.json_lines());
}

/// Checks a group that has a member with a partition.
fn check_group(broker: &Broker) {
    let follow = ["consume", "events", "--group", "readers", "--follow", "--instance", "one"];
    let mut command = broker.command(&follow);
    let mut member = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let describe = ["group", "describe", "readers", "--output", "json"];
    loop {
        let described = broker.run(&describe);
        let is_there = described.code == 0
            && described.json()["partitions"].as_array().is_some_and(|it| !it.is_empty())
            && described.json()["members"][0]["owned"][0].is_object();
        if is_there {
            break;
        }
        assert_eq!(member.try_wait().unwrap(), None);
    }
    check(broker, "group describe", &["group", "describe", "readers"]);
    check(broker, "group list", &["group", "list"]);
    check(broker, "top", &["top", "--once"]);
    member.kill().unwrap();
    member.wait().unwrap();
}

/// Checks that each kind of item has its own table.
pub fn check_dump(data: &Path) {
    let dump = ["log", "dump", "--records", "--output", "json"];
    let items = run(thalweg().args(dump).arg(data), b"").good().json_lines();
    check_lines("log dump", &items);
    let kinds: BTreeSet<_> = items.iter().map(|item| item["kind"].as_str()).collect();
    assert!(kinds.len() > 6, "only {kinds:?}");
}

#[test]
fn page_names_every_printed_field() {
    let (folder, mut broker) = broker();
    let create = ["topic", "create", "events", "-c", "cleanup.policy=compact,delete"];
    check(&broker, "topic create", &create);
    let listed = broker.run(&["topic", "list", "--output", "json"]).good();
    check_lines("topic list", &listed.json_lines());

    let record = br#"{"key_base64":"/w==","value":"","value_base64":"/w==","headers_base64":[["h","/w=="]]}"#;
    broker.run_with(&["produce", "events", "--format", "json"], record).good();
    let consume = ["consume", "events", "--format", "json"];
    let mut consumed = broker.run(&consume).good().json_lines();
    let exact = [&consume[..], &["--encoding", "base64"]].concat();
    consumed.extend(broker.run(&exact).good().json_lines());
    check_lines("consume", &consumed);
    for field in ["key_base64", "value_base64", "headers_base64"] {
        assert!(consumed.iter().any(|line| line.get(field).is_some()), "no line has {field}");
    }
    let produced =
        broker.run_with(&["produce", "events", "--key", "a", "--output", "json"], b"b\n");
    check_lines("produce", &produced.good().json_lines());

    let file = folder.path().join("topics.toml");
    std::fs::write(&file, "[[topic]]\nname = \"applied\"\npartitions = 2\n").unwrap();
    check(&broker, "topic apply", &["topic", "apply", file.to_str().unwrap(), "--yes"]);
    check(&broker, "topic describe", &["topic", "describe", "events"]);
    check(&broker, "topic compact", &["topic", "compact", "events"]);
    check(&broker, "topic alter", &["topic", "alter", "events", "--config", "retention.ms=1d"]);
    check(&broker, "topic delete-records", &["topic", "delete-records", "events", "--before", "1"]);
    check(&broker, "topic delete", &["topic", "delete", "applied", "--yes"]);
    check(&broker, "trash list", &["trash", "list"]);
    check(&broker, "trash restore", &["trash", "restore", "applied"]);
    broker.run(&["topic", "delete", "applied", "--yes"]).good();
    check(&broker, "trash purge", &["trash", "purge", "applied", "--yes"]);

    check_group(&broker);
    broker.run(&["consume", "events", "--group", "old"]).good();
    check(&broker, "group reset", &["group", "reset", "old", "--to-earliest"]);
    let strict = "consumer.offset.out.of.range=error";
    check(&broker, "group alter", &["group", "alter", "old", "--config", strict]);
    check(&broker, "group prune", &["group", "prune", "--unused-for", "0", "--dry-run"]);
    check(&broker, "group delete", &["group", "delete", "old", "--yes"]);
    check(&broker, "cluster status", &["cluster", "status"]);
    check(&broker, "cluster broker", &["cluster", "broker", "1"]);
    check(&broker, "cluster check", &["cluster", "check", "--stop", "1"]);
    check(&broker, "cluster set", &["cluster", "set"]);
    check(&broker, "cluster move", &["cluster", "move", "events", "--to", "1"]);
    check(&broker, "cluster elect", &["cluster", "elect", "events:0"]);
    check(&broker, "cluster rebuild", &["cluster", "rebuild", "1"]);
    check(&broker, "cluster resume-expiry", &["cluster", "resume-expiry", "1"]);
    check(&broker, "cluster upgrade", &["cluster", "upgrade"]);
    check(&broker, "cluster voters", &["cluster", "voters"]);

    let backup = folder.path().join("backup");
    check(&broker, "backup create", &["backup", "create", backup.to_str().unwrap()]);
    check(&broker, "backup list", &["backup", "list", backup.to_str().unwrap()]);

    let add = ["context", "add", "here", "--broker", &broker.address, "--output", "json"];
    let listed = run(thalweg().env("XDG_CONFIG_HOME", folder.path()).args(add), b"").good();
    check_lines("context list", &listed.json_lines());

    assert_eq!(broker.stop(), 0);
    let data = folder.path().join("data");
    let recover = ["cluster", "recover", "--output", "json", "--data-dir"];
    let recovered = run(thalweg().args(recover).arg(&data), b"").good();
    check_lines("cluster recover", &recovered.json_lines());
    check_dump(&data);
    let verified = run(thalweg().args(["log", "verify", "--output", "json"]).arg(&data), b"");
    check_fields("log verify", &verified.good().json());
}

#[test]
fn page_names_every_field_about_access() {
    let secured = Secured::start_set("optional", "report");
    // An anonymous client without TLS and without rights fills the lists of the status.
    secured.broker.run(&["topic", "create", "orders"]).good();
    for (what, arguments) in [
        ("user add", "ada --read orders"),
        ("user password", "ada"),
        ("user grant", "ada --write orders"),
        ("user revoke", "ada --write orders"),
        ("user can", "ada read orders"),
        ("user list", ""),
        ("acl add", "ada alter --cluster"),
        ("acl list", ""),
        ("quota set", "ada --produce 1MiB"),
        ("quota list", ""),
        ("security status", ""),
        ("user remove", "ada --yes"),
    ] {
        let printed = secured.run(&format!("{what} {arguments} --output json")).good().json_lines();
        check_lines(what, &printed);
    }
}
