//! "Who fills this disk?" has the same answer on the command line, over HTTP and in the console.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::{Broker, thalweg, until_blocking};
use thalweg_launcher::process::{self, ANY_PORT};
use thalweg_operations::values::size;

use super::html::text;
use super::{Http, line, run_shown, started};
use crate::cli::access::Secured;

fn publish_kibibytes(broker: &Broker, topic: &str, count: usize) {
    let records = format!("{}\n", "x".repeat(1023)).repeat(count);
    broker.run_with(&["produce", topic, "--compression", "none"], records.as_bytes()).good();
}

fn parts(list: &Value) -> &[Value] {
    list["disks"][0]["parts"].as_array().unwrap()
}

/// Such as `topic events`, in the order of the list.
fn names(list: &Value) -> Vec<String> {
    let name = |part: &Value| {
        format!("{} {}", part["kind"].as_str().unwrap(), part["topic"].as_str().unwrap_or("-"))
    };
    parts(list).iter().map(name).collect()
}

#[test]
fn every_view_lists_the_topics_of_a_disk() {
    let (_folder, broker, http) = started();
    line(&broker, "topic create old --partitions 1").good();
    line(&broker, "topic create wide --partitions 40").good();
    publish_kibibytes(&broker, "events", 3_000);
    publish_kibibytes(&broker, "old", 100);
    line(&broker, "topic delete old --yes").good();
    line(&broker, "group reset billing --topic events --to-latest --execute").good();

    let list = line(&broker, "cluster disks --output json").good().json();
    let mut listed = names(&list);
    assert!(listed.contains(&"internal __consumer_offsets".to_owned()), "{listed:?}");
    // Only some file systems reserve blocks.
    let overhead = ["internal", "journal", "reserved"];
    listed.retain(|name| !overhead.iter().any(|kind| name.starts_with(kind)));
    assert_eq!(listed, ["topic events", "topic wide", "trash old", "other -"]);
    let disk = &list["disks"][0];
    let used = disk["total_bytes"].as_u64().unwrap() - disk["free_bytes"].as_u64().unwrap();
    let sum: u64 = parts(&list).iter().map(|part| part["disk_bytes"].as_u64().unwrap()).sum();
    assert_eq!(sum, used);
    assert!(parts(&list)[0]["growth_30min_bytes"].as_u64().unwrap() > 3_000_000, "{list}");

    let by_growth = http.get("/v1/cluster/disks?broker=1&sort=growth").good().json();
    assert_eq!(names(&by_growth)[..2], ["topic events", "trash old"]);
    let page = http.get("/disks?broker=1&sort=growth").good().text();
    let table = run_shown(&broker, &page).good().stdout;
    for view in [text(&page, "disks"), table] {
        let positions = ["events", "in the trash", "wide", "ther files"].map(|it| view.find(it));
        assert!(positions[0].is_some() && positions.is_sorted(), "{view}");
    }
    line(&broker, "cluster disks 7").failed(1, &["there is no broker 7"]);
    http.get("/v1/cluster/disks?broker=7").failed(404, &["there is no broker 7"]);
    http.get("/v1/cluster/disks?sort=age").failed(400, &["growth"]);
}

#[test]
fn topics_that_a_user_may_not_describe_are_only_summed() {
    let secured = Secured::start();
    for topic in ["own", "payroll", "salaries"] {
        secured.run(&format!("topic create {topic} --partitions 2")).good();
    }
    secured.run("topic delete salaries --yes").good();
    secured.add("reader", "--read own");
    secured.run_as("reader", "cluster disks").failed(1, &["describe"]);
    secured.run("acl add reader describe --cluster").good();
    let listed = secured.run_as("reader", "cluster disks --output json").good();
    assert!(
        !listed.stdout.contains("payroll") && !listed.stdout.contains("salaries"),
        "{listed:?}"
    );
    let list = listed.json();
    assert!(names(&list).contains(&"topic own".to_owned()), "{list}");
    let hidden = parts(&list).iter().find(|part| part["kind"] == "hidden").unwrap();
    assert_eq!(hidden["replicas"], 4);
}

/// A broker on a staged machine with two disks of this size, which are full below 4 MiB.
fn with_two_disks(machine: &Path, mebibytes: u64) -> Broker {
    std::fs::File::create(machine.join("disk-mebibytes")).unwrap().set_len(mebibytes).unwrap();
    let data = machine.join("first");
    let mut command = thalweg();
    let settings = ["storage.free_bytes_min=4MiB"];
    process::serve(&mut command, &data, ANY_PORT, ANY_PORT, &settings);
    command.arg("--data-dir").arg(machine.join("second")).env("STAGED_MACHINE", machine);
    Broker::spawn(&mut command, &data)
}

#[test]
fn no_view_hides_a_full_disk_beside_an_empty_disk() {
    let machine = TempDir::new().unwrap();
    let broker = with_two_disks(machine.path(), 100);
    line(&broker, "cluster set balance=off").good();
    line(&broker, "topic create clicks --partitions 1").good();
    publish_kibibytes(&broker, "clicks", 3_000);
    std::fs::File::options()
        .write(true)
        .open(machine.path().join("disk-mebibytes"))
        .and_then(|size| size.set_len(6))
        .unwrap();
    let check = until_blocking("the check says what the disk holds", || {
        let check = line(&broker, "cluster check").stdout;
        if check.contains(" holds ") { Ok(check) } else { Err(check) }
    });
    assert!(check.contains(" clicks (") && check.contains("`thalweg cluster disks`"), "{check}");

    let list = line(&broker, "cluster disks --output json").good().json();
    assert_eq!(names(&list)[0], "topic clicks");
    let states = [0, 1].map(|index| list["disks"][index]["state"].as_str().unwrap());
    assert_eq!(states, ["read-only", "online"]);
    let top = line(&broker, "top --once --output json").good().json();
    assert_eq!(top["brokers"][0]["fullest_disk"]["path"], list["disks"][0]["path"]);
    assert_eq!(top["brokers"][0]["total_bytes"], 12 << 20, "the released field stays a sum");
    let summed = size(top["brokers"][0]["free_bytes"].as_u64().unwrap());
    let fullest = size(list["disks"][0]["free_bytes"].as_u64().unwrap());
    let table = line(&broker, "top --once").good().stdout;
    assert!(table.contains("MIN FREE") && !table.contains(&summed), "{table}");
    let http = Http::of(&broker);
    until_blocking("the console shows the full disk", || {
        let row = text(&http.get("/brokers").good().text(), "list");
        if row.contains("Fullest disk") && row.contains(&format!("{fullest} free")) {
            Ok(())
        } else {
            Err(row)
        }
    });
}

/// The space that the files below `path` take.
fn allocated_bytes(path: &Path) -> u64 {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let below: u64 = entries.map(|entry| allocated_bytes(&entry.path())).sum();
    below + path.metadata().map_or(0, |metadata| metadata.blocks() * 512)
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn nearly_empty_partitions_count_with_their_blocks() {
    let (folder, broker, _) = started();
    line(&broker, "topic create wide --partitions 20").good();
    let keyed: Vec<_> = (0..200).map(|key| format!("{key}:value")).collect();
    broker
        .run_with(&["produce", "wide", "--key-separator", ":"], keyed.join("\n").as_bytes())
        .good();
    let described = line(&broker, "topic describe wide --output json").good().json();
    let id = described["topic_id"].as_str().unwrap();
    let folders = (0..20).map(|index| folder.path().join(format!("data/{id}-{index}")));
    let real: u64 = folders.map(|folder| allocated_bytes(&folder)).sum();
    let list = line(&broker, "cluster disks --output json").good().json();
    let wide = parts(&list).iter().find(|part| part["topic"] == "wide").unwrap();
    let estimate = wide["disk_bytes"].as_u64().unwrap();
    assert!(wide["log_bytes"].as_u64().unwrap() < real / 10, "{wide}");
    assert!(estimate.abs_diff(real) < real / 4, "{estimate} bytes instead of {real}");
}

#[test]
#[ignore = "slow: waits for two measurements"]
fn growth_of_an_old_topic_is_measured() {
    let machine = TempDir::new().unwrap();
    let broker = with_two_disks(machine.path(), 100);
    line(&broker, "topic create clicks --partitions 1").good();
    publish_kibibytes(&broker, "clicks", 3_000);
    std::fs::File::create(machine.path().join("skipped-seconds")).unwrap().set_len(3_600).unwrap();
    let growth = until_blocking("the topic grows", || {
        publish_kibibytes(&broker, "clicks", 1);
        let list = line(&broker, "cluster disks --output json").good().json();
        parts(&list)[0]["growth_2min_bytes"].as_u64().filter(|bytes| *bytes > 0)
    });
    assert!(growth < 3_000_000, "the first records are no recent growth: {growth}");
}
