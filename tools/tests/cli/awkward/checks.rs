//! Holds every reader against the model, in the original cluster, in a restored backup, with tiered
//! topics, and in mirrors.

use serde_json::{Value, json};

use super::model::{AwkwardTopic, Days, OffsetState, Omission, timestamp};
use super::readers::{READERS, Reach, Read};
use super::site::{AwkwardCluster, GROUP};

const RANGES: [Days; 4] = [
    Days { from: None, until: None },
    Days { from: Some(2), until: None },
    Days { from: None, until: Some(3) },
    Days { from: Some(2), until: Some(4) },
];

#[test]
#[ignore = "slow: runs real processes"]
fn every_reader_tells_the_truth() {
    let original = AwkwardCluster::build();
    check(&[("original", &original), ("restored", &original.restored())]);
    // The only record of this day is damaged, and the damage is known by now.
    let day = format!("--from @{} --until @{}", timestamp(2), timestamp(3));
    original.run(&format!("consume broken {day}")).failed(1, &["damaged"]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_reader_tells_the_truth_about_the_store() {
    let store = tempfile::tempdir().unwrap();
    check(&[("tiered", &AwkwardCluster::build_tiered(store.path()))]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_reader_tells_the_truth_about_mirrors() {
    let original = AwkwardCluster::build();
    // A backup turns the damage into a lost range, which stops its mirror, too.
    original.restored().mirrored();
    let mirror = original.mirrored();
    check(&[("mirror", &mirror), ("promoted", &original.mirrored().promoted(&original))]);
}

fn check(sites: &[(&str, &AwkwardCluster)]) {
    let mut complaints = Vec::new();
    for (name, site) in sites {
        for topic in &site.topics {
            let found =
                [compare_readers(site, topic), compare_keys(site, topic), compare_lag(site, topic)]
                    .concat();
            complaints.extend(found.iter().map(|it| format!("{name} {}: {it}", topic.name)));
        }
    }
    assert!(complaints.is_empty(), "{}", complaints.join("\n"));
}

fn compare_readers(site: &AwkwardCluster, topic: &AwkwardTopic) -> Vec<String> {
    let mut complaints = Vec::new();
    for (name, reach, read) in READERS {
        // The times of damaged records are unknown.
        let takes_times = !matches!(reach, Reach::WholeUntilDamage | Reach::WholeOrNothing)
            && !topic.has(OffsetState::Damaged);
        for days in RANGES.into_iter().filter(|days| takes_times || *days == Days::default()) {
            let complaint = compare(site, topic, days, reach, read).err();
            complaints.extend(complaint.map(|it| format!("{name}, {days:?}: {it}")));
        }
    }
    complaints
}

fn compare(
    site: &AwkwardCluster,
    topic: &AwkwardTopic,
    days: Days,
    reach: Reach,
    read: Read,
) -> Result<(), String> {
    let (mut offsets, omissions) = topic.expected(days);
    let damage = topic.offsets_of(OffsetState::Damaged).first().copied().unwrap_or(i64::MAX);
    offsets.retain(|offset| match reach {
        Reach::All => true,
        Reach::Values => topic.entry(*offset).value.is_some(),
        Reach::UntilDamage | Reach::WholeUntilDamage => *offset < damage,
        Reach::WholeOrNothing => !topic.has(OffsetState::Damaged),
    });
    let mut seen = read(site, topic, days);
    seen.records.sort();
    let found: Vec<_> = seen.records.iter().map(|(offset, _)| *offset).collect();
    if found != offsets {
        return Err(format!("expected the offsets {offsets:?}, found {found:?}: {}", seen.words));
    }
    for (offset, content) in seen.records {
        let entry = topic.entry(offset);
        if content.is_some_and(|content| content != (Some(entry.key.clone()), entry.value.clone()))
        {
            return Err(format!("the record at offset {offset} has other bytes"));
        }
    }
    let mut named = Omission::named_in(&seen.words);
    if found.is_empty()
        && topic.has(OffsetState::Deleted)
        && !omissions.contains(&Omission::Deleted)
    {
        // A search without hits may add that the topic once had more records.
        named.remove(&Omission::Deleted);
    }
    if named != omissions {
        return Err(format!("expected the reasons {omissions:?}, but it says: {}", seen.words));
    }
    Ok(())
}

/// A search for a key finds its records or is incomplete, also if keys have a schema and the
/// registry is off.
fn compare_keys(site: &AwkwardCluster, topic: &AwkwardTopic) -> Vec<String> {
    let is_wanted = |offset: &i64| topic.entry(*offset).key.ends_with(b"key-1");
    let expected: Vec<_> =
        topic.expected(Days::default()).0.into_iter().filter(is_wanted).collect();
    let mut complaints = Vec::new();
    for registry in ["--schema-registry off", ""] {
        for condition in ["--key key-1", "--key-contains y-1"] {
            let ran = site.run(&format!(
                "find {} {condition} --format %o {registry}{}",
                topic.name,
                topic.short_wait()
            ));
            let found: Vec<i64> = ran.stdout.lines().rev().map(|it| it.parse().unwrap()).collect();
            let is_excused = !registry.is_empty()
                && ran.stderr.starts_with("incomplete")
                && ran.stderr.contains("--schema-registry");
            if found != expected && !is_excused {
                complaints.push(format!("{condition} {registry}: expected {expected:?}: {ran:?}"));
            }
        }
    }
    complaints
}

/// The lag of a group at offset 0 covers its unread records. Once the group has read them, only
/// held records are left.
fn compare_lag(site: &AwkwardCluster, topic: &AwkwardTopic) -> Vec<String> {
    let position = || {
        let described = site.run(&format!("group describe {GROUP} --output json")).good().json();
        let mut partitions = described["partitions"].as_array().unwrap().iter();
        partitions.find(|partition| partition["topic"] == topic.name).unwrap().clone()
    };
    let readable = topic.expected(Days::default()).0;
    let is_held = topic.has(OffsetState::Open);
    let mut complaints = Vec::new();
    let mut expect = |position: &Value, field: &str, expected: Value| {
        complaints.extend(
            (position[field] != expected)
                .then(|| format!("expected the {field} {expected}: {position}")),
        );
    };
    let before = position();
    let deleted = topic.offsets_of(OffsetState::Deleted).len();
    expect(&before, "deleted_records", json!(deleted));
    expect(&before, "is_held", json!(false));
    // The lag need not count the offsets without records at the end of a log.
    if !topic.has(OffsetState::Marker) && !topic.has(OffsetState::Erased) {
        expect(&before, "lag_records", json!(topic.entries.len() - deleted));
    }
    if topic.has(OffsetState::Damaged) {
        return complaints;
    }
    let read = site.run(&format!(
        "consume {} --group {GROUP} --format %o{}",
        topic.name,
        topic.short_wait()
    ));
    assert_eq!(read.code, i32::from(is_held), "{read:?}");
    let offsets: Vec<i64> = read.stdout.lines().map(|it| it.parse().unwrap()).collect();
    let member = json!({ "offsets": offsets, "names_transaction": read.stderr.contains("open transaction") });
    expect(&member, "offsets", json!(readable));
    expect(&member, "names_transaction", json!(is_held));
    let after = position();
    expect(&after, "lag_records", json!(if is_held { 2 } else { 0 }));
    expect(&after, "is_held", json!(is_held));
    expect(&after, "transactional_id", json!((is_held && !site.is_mirror).then_some("import")));
    complaints
}
