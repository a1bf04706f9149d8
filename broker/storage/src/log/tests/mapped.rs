//! Reads whose pages are gone before they are sent. A truncated file stands in for a failing disk: touching its map raises
//! `SIGBUS`, too.

use thalweg_protocol::codec::Writer;

use super::*;
use crate::fs::OsFileSystem;

/// Reads one record of `value_bytes` from a real file. Returns the read, and the file.
fn read_from_file(folder: &Path, value_bytes: usize) -> (Read, std::fs::File) {
    let owner = Owner { node: BrokerId::new(1), cluster: None };
    let open_files = OpenFiles::new(4);
    let options = LogDirOptions { free_bytes_min: 0, reserve_bytes: 0, open_files };
    let dir = LogDir::open(Arc::new(OsFileSystem), folder, &owner, options).unwrap();
    let metadata = PartitionMetadata { topic: partition().topic, name: "events".to_owned() };
    let mut log = Log::create(&dir, partition(), &metadata, LogOptions::default(), NOW).unwrap();
    for _ in 0..2 {
        log.append(&batch(1, value_bytes), LeaderEpoch::FIRST, NOW).unwrap();
    }
    let reader = log.reader();
    let path = reader.segments().get(0).unwrap().log_path();
    let read = reader.read(offset(1), usize::MAX, offset(2), true).unwrap();
    (read, std::fs::File::options().write(true).open(path).unwrap())
}

#[test]
fn encoder_never_touches_the_map() {
    for value_bytes in (940..970).chain([1, 5_000]) {
        let folder = tempfile::tempdir().unwrap();
        let (read, file) = read_from_file(folder.path(), value_bytes);
        file.set_len(0).unwrap();
        let mut writer = Writer::new();
        writer.share(read.bytes());
        assert_eq!(std::hint::black_box(writer).len(), read.bytes().len());
    }
}

#[test]
fn copy_of_lost_pages_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let (read, file) = read_from_file(folder.path(), 10_000);
    let (pin, part) = (read.pin().unwrap(), &read.bytes()[7..]);
    let mut copy = vec![0; part.len()];
    pin.copy(part, &mut copy).unwrap();
    assert_eq!(copy, part);
    file.set_len(0).unwrap();
    assert!(pin.copy(part, &mut copy).is_err());
    pin.copy(b"header", &mut copy[..6]).unwrap();
    assert!(copy.starts_with(b"header"));
}
