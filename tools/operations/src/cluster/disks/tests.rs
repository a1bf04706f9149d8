use super::*;

const MIB: u64 = 1 << 20;

fn topic(name: &str, mebibytes: u64) -> DiskPart {
    DiskPart {
        kind: DiskPartKind::Topic,
        topic: Some(name.to_owned()),
        disk_bytes: mebibytes * MIB,
        log_bytes: mebibytes * MIB,
        replicas: 2,
        ..DiskPart::default()
    }
}

/// A disk of which 1,000 MiB are used, 4 of them by the journal and 15 as reserved blocks.
fn disk(topics: Vec<DiskPart>, order: DiskOrder) -> ShownDisk {
    let journal = DiskPart::without_topic(DiskPartKind::Journal, 4 * MIB);
    let reserved = DiskPart::without_topic(DiskPartKind::Reserved, 15 * MIB);
    ShownDisk {
        broker: 1,
        id: String::new(),
        path: "/data".to_owned(),
        state: "online".to_owned(),
        draining: false,
        total_bytes: 1_100 * MIB,
        free_bytes: 100 * MIB,
        free_bytes_min: None,
        full_in_ms: None,
        parts: all_parts(topics, [journal, reserved], 1_000 * MIB, order),
    }
}

fn labels(parts: &[DiskPart]) -> Vec<String> {
    parts.iter().map(DiskPart::label).collect()
}

#[test]
fn rows_add_up_to_the_used_space() {
    let mut topics: Vec<_> = (1..=13).map(|size| topic(&format!("t{size}"), 10 + size)).collect();
    let of_kind = |kind, name| DiskPart { kind, ..topic(name, 1) };
    topics.extend(["a", "b"].map(|name| of_kind(DiskPartKind::Trash, name)));
    topics.push(of_kind(DiskPartKind::Internal, "__consumer_offsets"));
    topics.push(DiskPart { kind: DiskPartKind::Hidden, topic: None, ..topic("", 500) });
    let disk = disk(topics, DiskOrder::Size);
    for all in [false, true] {
        let bytes: u64 = disk.rows(all).iter().map(|row| row.disk_bytes).sum();
        assert_eq!(bytes, 1_000 * MIB);
    }
    assert_eq!(disk.rows(true), disk.parts);
    let rest = [
        "t4",
        "3 more topics",
        "2 more topics in the trash",
        "__consumer_offsets",
        "topics that you may not describe",
        "the journal",
        "reserved by the file system",
        "other files",
    ];
    assert_eq!(labels(&disk.rows(false))[9..], rest);
}

#[test]
fn stopped_flood_stays_ahead_of_steady_growth() {
    let growing = |name, size, growth_2min_bytes, growth_30min_bytes| DiskPart {
        growth_2min_bytes,
        growth_30min_bytes,
        ..topic(name, size)
    };
    let topics = vec![
        growing("shrinking", 400, -5, -5),
        growing("idle", 300, 0, 0),
        growing("steady", 200, 2, 30),
        growing("stopped", 2, 0, 900),
        growing("beginning", 1, 100, 100),
    ];
    let first = |order| labels(&disk(topics.clone(), order).parts[..5]);
    assert_eq!(first(DiskOrder::Size), ["shrinking", "idle", "steady", "stopped", "beginning"]);
    assert_eq!(first(DiskOrder::Growth), ["beginning", "stopped", "steady", "idle", "shrinking"]);
}

#[test]
fn message_blames_only_what_is_large() {
    let largest = |topics| disk(topics, DiskOrder::Size).describe_largest().unwrap();
    let wide = DiskPart { log_bytes: 0, replicas: 10_000, ..topic("wide", 980) };
    let expected = "/data holds wide (980 MiB for 10,000 replicas)";
    assert_eq!(largest(vec![topic("small", 5), wide]), expected);
    let old = DiskPart { kind: DiskPartKind::Trash, ..topic("old", 100) };
    let expected = "/data holds other files (681 MiB), new (200 MiB), old (100 MiB, in the trash)";
    assert_eq!(largest(vec![old, topic("new", 200)]), expected);
    let expected = "/data holds other files (881 MiB), new (100 MiB)";
    assert_eq!(largest(vec![topic("new", 100)]), expected);
}
