//! Holds the exporter against the model of the awkward topics.

use std::collections::BTreeSet;
use std::path::Path;

use thalweg_harness::run;

use crate::lake::{exporter, rows_in};
use crate::model::{AwkwardTopic, Days, OffsetState, Omission};
use crate::single_file::offsets_in;
use crate::site::AwkwardCluster;

#[test]
fn tables_tell_the_truth() {
    let original = AwkwardCluster::build();
    check(&original);
    check(&original.restored());
}

#[test]
#[ignore = "slow: waits for uploads"]
fn tables_tell_the_truth_about_the_store() {
    let store = tempfile::tempdir().unwrap();
    check(&AwkwardCluster::build_tiered(store.path()));
}

fn check(site: &AwkwardCluster) {
    let lake = tempfile::tempdir().unwrap();
    let export = |words: &str| run(&mut exporter(&site.broker, words, lake.path()), b"");
    for topic in &site.topics {
        let (offsets, omissions) = topic.expected(Days::default());
        let damage = topic.offsets_of(OffsetState::Damaged).first().copied();
        let ran = export(&format!("run {}{}", topic.name, topic.short_wait()));
        assert_eq!(Omission::named_in(&ran.stderr), omissions, "{ran:?}");
        assert_eq!(ran.code, i32::from(!omissions.is_empty()), "{ran:?}");
        if let Some(damage) = damage {
            let before: Vec<_> = offsets.iter().copied().filter(|it| *it < damage).collect();
            compare(topic, lake.path(), &before);
            let skipped = export(&format!("run {} --skip-damaged --output json", topic.name));
            assert_eq!(Omission::named_in(&skipped.stderr), BTreeSet::from([Omission::Damaged]));
            assert_eq!(skipped.good().json()["gaps"][0]["start"], damage);
        }
        compare(topic, lake.path(), &offsets);
        let verified = export(&format!("verify {} --output json", topic.name)).good().json();
        assert_eq!(verified["matching"], offsets.len(), "{verified}");
        check_file(site, topic);
    }
}

/// A single file is complete, or else nothing is left of it.
fn check_file(site: &AwkwardCluster, topic: &AwkwardTopic) {
    let (offsets, omissions) = topic.expected(Days::default());
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("topic.parquet");
    let words = format!("file {}{}", topic.name, topic.short_wait());
    let ran = run(&mut exporter(&site.broker, &words, &file), b"");
    if omissions.is_empty() {
        ran.good();
        assert_eq!(offsets_in(&file), offsets, "{}", topic.name);
    } else {
        assert_eq!((ran.code, Omission::named_in(&ran.stderr)), (1, omissions), "{ran:?}");
        assert_eq!(folder.path().read_dir().unwrap().count(), 0);
    }
}

fn compare(topic: &AwkwardTopic, lake: &Path, offsets: &[i64]) {
    let rows = rows_in(lake, topic.name);
    assert_eq!(rows.iter().map(|row| row.offset).collect::<Vec<_>>(), offsets, "{}", topic.name);
    for row in rows {
        let entry = topic.entry(row.offset);
        assert_eq!(row.key.as_ref(), Some(&entry.key));
        // Values with a schema are in columns.
        let text = entry.value.clone().filter(|_| topic.name != "schemas");
        assert!(row.text.map(String::into_bytes) == text, "{} at {}", topic.name, row.offset);
    }
}
