//! Golden files of each release: they can be opened with the same meaning, and this release writes
//! the same bytes.
//!
//! `tests/golden/metadata/1` is from an early build, with format 1 and metadata version 1. Its
//! `log` contains the entries of [`every_kind`] in one file; its `snapshot` is the folder after a
//! snapshot of the first seven entries, followed by the other five. `tests/golden/metadata/2` has
//! both with format 2, followed by the entries of [`later_kinds`]; in `tests/golden/metadata/3`,
//! those of [`quorum_kinds`] follow, with metadata version 3. In `tests/golden/metadata/4` those of
//! [`operations_kinds`] follow, and the snapshot includes all entries. `tests/golden/metadata/5`
//! adds those of [`defaults_kinds`] in the same way, `6` those of [`witnesses_kinds`], `7`
//! those of [`maintenance_kinds`], `8` those of [`sharing_kinds`], and `9` those of
//! [`safe_defaults_kinds`].

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use thalweg_cluster::{
    ControllerCore, ControllerRequest, Image, METADATA_VERSION, METADATA_VERSION_MIN,
    MetadataIndex, MetadataLog, MetadataRecord, RegisteredDirectory, Registration, RequestId,
    Rules, Term,
};
use thalweg_protocol::TimestampMs;
use thalweg_storage::fs::OsFileSystem;

use super::sample::{
    BROKER, defaults_kinds, directory, every_kind, later_kinds, maintenance_kinds, open_at,
    operations_kinds, propose, quorum_kinds, safe_defaults_kinds, sharing_kinds, witnesses_kinds,
};

const ENTRIES_BEFORE_SNAPSHOT: usize = 7;

/// Larger than all files in these tests, so that snapshots are only taken on request.
const NEVER: u64 = 1 << 40;

const LOG_HEAD_BYTES: usize = 24;

fn golden(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/golden/metadata").join(name)
}

fn content(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    let files = fs::read_dir(folder).unwrap().map(Result::unwrap);
    files
        .map(|file| (file.file_name().into_string().unwrap(), fs::read(file.path()).unwrap()))
        .collect()
}

fn replayed(entries: &[Vec<MetadataRecord>]) -> Image {
    let mut image = Image::default();
    for records in entries {
        image = image.with_entry(image.index().next(), Term::FIRST, records).unwrap();
    }
    image
}

/// Writes a folder with this release.
fn write(folder: &Path, entries: &[Vec<MetadataRecord>], snapshot: bool) {
    let mut log = open_at(&OsFileSystem, folder, NEVER).unwrap();
    for (number, records) in entries.iter().enumerate() {
        if snapshot && number == ENTRIES_BEFORE_SNAPSHOT {
            assert_eq!(log.snapshot().unwrap(), MetadataIndex::new(7));
        }
        propose(&mut log, records).unwrap();
    }
}

/// A copy of a golden folder.
pub(super) fn copy(name: &str) -> TempDir {
    let temp = tempfile::tempdir().unwrap();
    for (file, bytes) in content(&golden(name)) {
        fs::write(temp.path().join(file), bytes).unwrap();
    }
    temp
}

/// Checks that the folder can be opened with the same meaning, and is not changed.
fn check_read(name: &str, entries: &[Vec<MetadataRecord>]) {
    let temp = copy(name);
    let expected = content(&golden(name));
    let log = open_at(&OsFileSystem, temp.path(), NEVER).unwrap();
    assert_eq!(*log.image(), replayed(entries));
    assert_eq!(content(temp.path()), expected, "opening changes nothing");
}

#[track_caller]
fn check_same(written: &Path, name: &str) {
    let written = content(written);
    let expected = content(&golden(name));
    assert!(written == expected, "the files differ from {name}");
}

#[test]
fn format_1_opens() {
    check_read("1/log", &every_kind());
    check_read("1/snapshot", &every_kind());
}

#[test]
fn format_1_is_continued() {
    let temp = tempfile::tempdir().unwrap();
    let file = "00000000000000000000.log";
    let head = fs::read(golden("1/log").join(file)).unwrap();
    fs::write(temp.path().join(file), &head[..LOG_HEAD_BYTES]).unwrap();
    write(temp.path(), &every_kind(), false);
    check_same(temp.path(), "1/log");
}

/// The first start of this release continues the data of metadata version 1, and can read its own
/// entries again.
#[test]
fn first_start_upgrades_the_records() {
    for name in ["1/log", "1/snapshot"] {
        let temp = copy(name);
        let open = || open_at(&OsFileSystem, temp.path(), NEVER).unwrap();
        let mut core = ControllerCore::new(open(), Rules::default(), || 1);
        let registration = Registration {
            cluster: core.image().cluster(),
            broker: BROKER,
            incarnation: 1,
            endpoints: Vec::new(),
            rack: None,
            release: "0.2.0".to_owned(),
            metadata_version_max: METADATA_VERSION,
            directories: vec![RegisteredDirectory::new(directory(0xd1))],
        };
        let id = RequestId { broker: BROKER, incarnation: 1, sequence: 1 };
        let request = ControllerRequest::Register { registration };
        core.execute(id, &request, TimestampMs::new(0)).unwrap();
        let image = core.image();
        assert_eq!((image.metadata_version(), image.controller()), (METADATA_VERSION_MIN, BROKER));
        let configs = &image.topic_named("events").unwrap().configs;
        assert_eq!(configs.get("min.insync.replicas").unwrap(), "1");
        drop(core);
        assert_eq!(open().image(), image, "{name}");
    }
}

/// `BLESS=1` updates the files. Use it only until a release has written this format.
#[test]
fn format_2_opens_and_is_written() {
    let version_2 = [every_kind(), later_kinds()].concat();
    let version_3 = [version_2.clone(), quorum_kinds()].concat();
    for (name, snapshot, entries) in [
        ("2/log", false, &version_2),
        ("2/snapshot", true, &version_2),
        ("3/log", false, &version_3),
        ("3/snapshot", true, &version_3),
    ] {
        let temp = tempfile::tempdir().unwrap();
        write(temp.path(), entries, snapshot);
        check_golden(temp.path(), name, entries);
    }
}

/// `BLESS=1` updates the files. Use it only until a release has written this version.
#[test]
fn versions_from_4_on_open_and_are_written() {
    let version_4 = [every_kind(), later_kinds(), quorum_kinds(), operations_kinds()].concat();
    let version_5 = [version_4.clone(), defaults_kinds()].concat();
    let version_6 = [version_5.clone(), witnesses_kinds()].concat();
    let version_7 = [version_6.clone(), maintenance_kinds()].concat();
    let version_8 = [version_7.clone(), sharing_kinds()].concat();
    let version_9 = [version_8.clone(), safe_defaults_kinds()].concat();
    let versions = [version_4, version_5, version_6, version_7, version_8, version_9];
    for (version, entries) in (4..).zip(versions) {
        let temp = tempfile::tempdir().unwrap();
        write(temp.path(), &entries, false);
        check_golden(temp.path(), &format!("{version}/log"), &entries);
        open_at(&OsFileSystem, temp.path(), NEVER).unwrap().snapshot().unwrap();
        check_golden(temp.path(), &format!("{version}/snapshot"), &entries);
    }
}

#[track_caller]
fn check_golden(written: &Path, name: &str, entries: &[Vec<MetadataRecord>]) {
    if std::env::var_os("BLESS").is_some() {
        fs::create_dir_all(golden(name)).unwrap();
        for (file, bytes) in content(written) {
            fs::write(golden(name).join(file), bytes).unwrap();
        }
    }
    check_same(written, name);
    check_read(name, entries);
}
