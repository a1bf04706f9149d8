//! The choice of the records, the refusals, and the report.

use serde_json::{Value, json};
use thalweg_harness::{Broker, until_blocking};
use thalweg_verdicts::Code;
use thalweg_verdicts::table::erase;
use tokio::runtime::Runtime;

use super::{ErasureSite, SECRET};
use crate::cli::backup::tiered::QUICK;
use crate::marks::{MarkedTopics, erase_completely, mark, traces_below};

/// Asserts that the report has these codes, besides those that every report has.
#[track_caller]
fn assert_codes(report: &Value, codes: &[&Code]) {
    let all = codes.iter().chain(&[erase::OTHER_TABLES, erase::BACKUPS, erase::STANDBYS]);
    let mut names: Vec<_> = all.map(|code| code.name).collect();
    names.sort_unstable();
    assert_eq!(report["codes"], json!(names), "{report:#}");
}

#[test]
fn key_is_erased_and_the_report_has_only_its_offsets() {
    let site = ErasureSite::start();
    site.create("orders", "");
    let dry_run = site.run("erase orders --key anna --dry-run").good();
    assert!(dry_run.stdout.contains("dry run: would erase 2 records"), "{dry_run:?}");
    site.run("erase orders --key anna").failed(2, &["2 records in 1 partition", "use --yes"]);
    assert!(site.missing("orders").is_empty() && !site.traces("data").is_empty());

    let report = site.erase("orders --key anna");
    let erased = json!([{"partition": 0, "records": 2, "positions": ["0/3-4"], "state": "erased"}]);
    assert_eq!(report["topics"][0]["partitions"], erased);
    assert_codes(&report, &[]);
    assert!(!report.to_string().contains("anna") && !site.broker.log().contains("anna"));
    assert_eq!((site.missing("orders"), site.traces("data")), (vec![3, 4], Vec::new()));
    let again = site.run("erase orders --key anna").good().stdout;
    assert!(again.contains("complete: erased 0 records in 0 topics"), "{again}");
}

#[test]
fn pattern_takes_keys_from_a_file_as_find_does() {
    let site = ErasureSite::start();
    for topic in ["shop.carts", "shop.orders", "shop.audit"] {
        site.create(topic, "");
    }
    std::fs::write(site.path("keys"), "user9\r\n\r\nanna\r\nuser\r\n").unwrap();
    let choice = r"--pattern shop\..* --exclude .*audit --keys-file keys";
    let found = site.run(&format!("find {choice} --format %t/%o")).good();
    let hits = ["shop.carts", "shop.orders"].map(|it| format!("{it}/9\n{it}/4\n{it}/3\n"));
    assert_eq!(found.stdout, hits.concat());
    assert!(found.stderr.contains("complete: 6 hits"), "{found:?}");
    let lines = site.run(&format!("find {choice} --count 4 --output json")).good().json_lines();
    let ends = lines.iter().filter(|line| line.get("complete").is_some());
    let ends: Vec<_> = ends.map(|it| json!([it["kind"], it["topic"], it["hits"]])).collect();
    let expected =
        json!([["topic", "shop.carts", 3], ["topic", "shop.orders", 1], ["end", null, 4]]);
    assert_eq!(json!(ends), expected);

    assert_eq!(site.erase(choice)["records"], 6);
    for (topic, missing) in [("carts", &[3, 4, 9][..]), ("orders", &[3, 4, 9]), ("audit", &[])] {
        assert_eq!(site.missing(&format!("shop.{topic}")), missing);
    }
}

#[test]
fn conditions_and_positions_name_exactly_their_records() {
    let site = ErasureSite::start();
    site.create("orders", "");
    site.erase(&format!("orders --field street={SECRET} --from 4"));
    assert_eq!(site.missing("orders"), [4]);
    let report = site.erase("orders 0/29 0/3-5");
    assert_eq!((&report["records"], site.missing("orders")), (&3.into(), vec![3, 4, 5, 29]));
}

#[test]
fn mistakes_erase_nothing() {
    let site = ErasureSite::start();
    site.create("orders", "");
    site.create("vault", "-c deletion.protection=true");
    site.create("profiles", "-c cleanup.policy=compact");
    site.create("lagged", "-c cleanup.policy=compact -c min.compaction.lag.ms=1h");
    std::fs::write(site.path("empty"), "\n").unwrap();
    for (arguments, code, text) in [
        ("orders", 2, "required"),
        ("orders --from 3", 2, "required"),
        ("orders --contains=", 2, "a condition is empty"),
        ("orders --keys-file empty", 2, "has no key"),
        ("orders 0/3 --key anna", 2, "cannot be used with"),
        ("orders 0/3-30", 1, "ends before offset 30"),
        ("orders 1/3", 1, "partition"),
        ("--pattern order --key anna", 1, "selects no topic"),
    ] {
        site.run(&format!("erase {arguments} --yes")).failed(code, &[text]);
    }
    for (arguments, code) in [
        ("orders --contains street", erase::LARGE_SHARE),
        ("--pattern orders|vault --key anna", erase::REFUSED),
        ("lagged --key anna", erase::MINIMUM_LAG),
        ("profiles --contains Seestrasse", erase::COMPACTED_TOPIC),
        ("profiles 0/3", erase::COMPACTED_TOPIC),
    ] {
        let refused = site.run(&format!("erase {arguments} --yes --output json"));
        assert_eq!(refused.failed(1, &["nothing was erased"]).refusal_codes(), [code.name]);
    }
    assert!(["orders", "vault", "profiles"].iter().all(|topic| site.missing(topic).is_empty()));
    site.erase("orders --contains street --until 5 --accept large-share");
    assert_eq!(site.missing("orders"), [0, 1, 2, 3, 4]);
}

#[test]
fn dry_run_shows_its_preview_before_a_refusal() {
    let site = ErasureSite::start();
    site.create("vault", "-c deletion.protection=true");
    site.create("profiles", "-c cleanup.policy=compact");
    site.run("topic create empty -p 1").good();
    let refusal = "nothing would be erased, because topic vault is protected [refused]";
    let ran = site.run("erase --pattern .* --key anna --dry-run");
    let ran = ran.failed(1, &[refusal, "protect it again"]);
    assert!(ran.stdout.contains("dry run: would erase 4 records in 2 topics"), "{ran:?}");
    assert!(!ran.stdout.contains("[refused]"), "{ran:?}");
    let compacted = ran.stdout.lines().find(|line| line.starts_with("profiles")).unwrap();
    assert_eq!(compacted.split_whitespace().last(), Some("-"));
}

#[test]
fn compacted_topic_keeps_only_a_tombstone() {
    let site = ErasureSite::start();
    site.create("profiles", "-c cleanup.policy=compact");
    assert_codes(&site.erase("profiles --key anna"), &[erase::TOMBSTONES]);
    assert_eq!((site.missing("profiles"), site.traces("data")), (vec![3, 4], Vec::new()));
    // A repetition writes no further tombstone.
    let again = site.run("erase profiles --key anna --yes").good().stdout;
    assert!(again.contains("[tombstones]; after that time, repeat this command"), "{again}");
    assert_eq!(
        site.run("consume profiles --from 30 --format %o:%k:%v").good().stdout,
        "30:anna:\n"
    );
}

#[test]
#[ignore = "slow: waits for several runs of compaction"]
fn compaction_that_is_held_back_is_incomplete() {
    let site = ErasureSite::start();
    site.create("profiles", "-c cleanup.policy=compact");
    site.run("queue create workers --topic profiles").good();
    let ran = site.run("erase profiles --key anna --yes --output json");
    let ran = ran.failed(1, &["is not complete"]);
    assert_eq!(ran.refusal_codes(), [erase::NOT_COMPACTED.name]);
    assert!(ran.stdout.contains(r#"held by queue \"workers\" from offset 0"#), "{}", ran.stdout);
    assert!(!site.traces("data").is_empty());
}

#[test]
fn absent_key_does_not_wait_for_young_records() {
    let site = ErasureSite::start();
    site.create("profiles", "-c cleanup.policy=compact -c min.compaction.lag.ms=1h");
    assert_codes(&site.erase("profiles --key nobody"), &[]);
    assert!(site.missing("profiles").is_empty());
}

#[test]
fn share_of_a_compacted_topic_is_counted_in_records() {
    let site = ErasureSite::start();
    site.run("topic create profiles -p 1 -c cleanup.policy=compact").good();
    site.run_with("produce profiles --key anna", &"value\n".repeat(30)).good();
    site.run("topic compact profiles").good();
    let refused = site.run("erase profiles --key anna --yes --output json");
    let refused = refused.failed(1, &["nothing was erased"]);
    assert_eq!(refused.refusal_codes(), [erase::LARGE_SHARE.name]);
}

#[test]
fn failed_sample_of_keys_is_reported() {
    let mut site = ErasureSite::start();
    site.create("orders", "");
    site.run_with("produce orders --key last", "intact\n").good();
    assert_eq!(site.broker.stop(), 0);
    let mut files = site.traces("data").into_iter();
    let segment = files.find(|path| path.extension().is_some_and(|it| it == "log")).unwrap();
    let mut bytes = std::fs::read(&segment).unwrap();
    // This lies among the records of the first batch.
    bytes[100] ^= 1;
    std::fs::write(&segment, bytes).unwrap();
    site.broker = site.broker.restart();
    let report = site.run("erase orders --key nobody --dry-run --output json").json();
    let codes = report["codes"].as_array().unwrap();
    assert!(codes.contains(&json!(erase::UNCHECKED.name)), "{report:#}");
}

#[test]
fn bytes_of_deleted_records_are_erased_too() {
    let site = ErasureSite::start();
    site.create("orders", "");
    site.run("topic delete-records orders --before 5 --yes").good();
    assert!(!site.traces("data").is_empty());
    assert_eq!(site.erase("orders --key anna")["records"], 0);
    assert_eq!((site.missing("orders"), site.traces("data")), (vec![0, 1, 2, 3, 4], Vec::new()));
}

#[test]
fn protected_topic_loses_only_its_deleted_records() {
    let site = ErasureSite::start();
    site.create("orders", "");
    site.run("topic delete-records orders --before 5 --yes").good();
    site.run("topic alter orders --yes --config deletion.protection=true").good();
    assert!(!site.traces("data").is_empty());
    assert_codes(&site.erase("orders --key anna"), &[]);
    assert_eq!((site.missing("orders"), site.traces("data")), (vec![0, 1, 2, 3, 4], Vec::new()));
}

#[test]
fn protected_compacted_topic_refuses_only_its_own_keys() {
    let site = ErasureSite::start();
    site.create("profiles", "-c cleanup.policy=compact -c deletion.protection=true");
    assert_codes(&site.erase("profiles --key nobody"), &[]);
    let refused = site.run("erase profiles --key anna --yes --output json");
    assert_eq!(refused.failed(1, &["nothing was erased"]).refusal_codes(), [erase::REFUSED.name]);
    assert!(site.missing("profiles").is_empty());
}

#[test]
fn report_names_dead_letters_and_the_trash() {
    let site = ErasureSite::start();
    site.create("mails", "");
    site.run("topic delete mails --yes").good();
    site.create("mails", "");
    site.run("queue create senders --topic mails --dead-letter-topic mails.dead").good();
    let ran = site.run("erase mails --key anna --yes --output json").failed(1, &["not complete"]);
    assert_codes(&ran.json(), &[erase::DEAD_LETTERS, erase::IN_TRASH]);
    assert_eq!((&ran.json()["result"], site.missing("mails")), (&"incomplete".into(), vec![3, 4]));

    site.run("trash purge mails --yes").good();
    assert_codes(&site.erase("--pattern mails.* --key anna"), &[]);
    assert!(site.traces("data").is_empty(), "the purged topic has left records");
}

#[test]
fn report_names_the_exports_of_the_topic() {
    let site = ErasureSite::start();
    site.create("orders", "");
    site.create("mails", "");
    for (group, topic) in [("export.lake", "orders"), ("export.post", "mails"), ("shop", "orders")]
    {
        site.run(&format!("group reset {group} --topic {topic} --to-latest --execute")).good();
    }
    assert_codes(&site.erase("orders --key anna"), &[erase::TABLES]);
    let printed = site.run("erase orders --key anna").good().stdout;
    assert!(printed.contains("the exported table of group export.lake may keep"), "{printed}");
    for (choice, arguments) in [
        ("--key anna", "the same conditions"),
        ("--key-contains anna --header a=b", "the same conditions"),
        ("0/3", "the same positions"),
        ("--contains Seestrasse", "positions, because"),
        ("--field street=Seestrasse", "positions, because"),
        ("--key anna --until 5", "positions, because"),
    ] {
        let printed = site.run(&format!("erase orders {choice} --dry-run")).good().stdout;
        let step = format!("`thalweg export erase orders --to URL` with {arguments}");
        assert!(printed.contains(&step), "{printed}");
    }

    site.run("topic delete orders --yes").good();
    let printed = site.run("erase orders --key anna").failed(1, &["not complete"]).stdout;
    assert!(printed.contains("export erase orders --to URL --without-topic"), "{printed}");
}

#[test]
fn conditions_without_a_match_are_pointed_out() {
    let site = ErasureSite::start();
    site.create("orders", "");
    std::fs::write(site.path("some"), "anna\nuser9 \n").unwrap();
    std::fs::write(site.path("all"), "anna\nuser9\n").unwrap();
    let notes = |choice: &str| site.run(&format!("erase orders {choice} --dry-run")).good().stderr;
    assert!(notes("--key ana").contains("no record matches"));
    assert!(notes("--keys-file some").contains("at most 1 of the 2 keys"));
    assert!(!notes("--keys-file all").contains("typos"));
}

#[test]
fn record_that_cannot_be_decoded_prevents_complete() {
    let site = ErasureSite::start();
    site.create("orders", "");
    site.run_with("produce orders --format bytes", "\0\0\0\0\x07framed\n").good();
    let erase = format!("erase orders --contains {SECRET} --yes --output json");
    assert_codes(&site.run(&erase).failed(1, &["not complete"]).json(), &[erase::UNDECODED]);
    assert_eq!(site.missing("orders"), [3, 4]);
    let accepted = site.run(&format!("{erase} --schema-registry off")).good();
    assert_codes(&accepted.json(), &[erase::BYTES_ONLY]);
}

/// The short form of `cluster::erasure`.
#[test]
fn no_mark_stays_in_a_broker_its_store_or_its_backup() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("store")).unwrap();
    let store = format!("tiering.url=file://{}", folder.path().join("store").display());
    let settings = [&QUICK[..], &[store.as_str()]].concat();
    let mut site = ErasureSite {
        broker: Broker::start_set(&folder.path().join("data"), &settings, &[]),
        folder,
    };
    site.run("topic create local -p 2").good();
    site.run("topic create tiered -p 2 -c remote.storage.enable=true").good();
    let runtime = Runtime::new().unwrap();
    let builder = thalweg_client::Client::builder().bootstrap(&site.broker.address);
    let topics = MarkedTopics::new(
        runtime.block_on(async { builder.build() }).unwrap(),
        &["local", "tiered"],
    );
    runtime.block_on(async {
        topics.transact(&[1, 2], true).await;
        topics.transact(&[1, 2], false).await;
        for _ in 0..3 {
            topics.write(&[1, 2]).await;
        }
    });
    let traces = |site: &ErasureSite, name: &str| traces_below(&site.path(name), &mark(1));
    until_blocking("the store has the mark", || !traces(&site, "store").is_empty());
    site.run("backup create backup").good();

    let arguments = format!("--pattern .* --key {}", mark(1));
    let ordered = site.run(&format!("erase {arguments} --yes --wait 0s --output json"));
    let codes = ordered.json()["codes"].to_string();
    assert!(codes.contains(erase::OPEN_ORDER.name) && codes.contains(erase::BUCKET_VERSIONS.name));
    site.broker.kill();
    site.broker = Broker::start_set(&site.path("data"), &settings, &[]);
    erase_completely(&|args| site.broker.run(args), &arguments.split(' ').collect::<Vec<_>>());
    site.run("backup create backup --drop-earlier").good();
    assert_eq!(traces(&site, "."), [] as [std::path::PathBuf; 0]);
    topics.check(&|args| site.broker.run(args), &[1]);
}
