//! Pins the format of objects. `BLESS=1` rewrites the golden files.

use std::fs;

use bytes::Bytes;
use thalweg_harness::golden;
use thalweg_protocol::{Offset, TimeRange};
use thalweg_storage::object::{FOOTER_BYTES, ObjectName, Trailer};

use super::fixture::{Fixture, now};
use crate::{Depth, RemoteError};

/// Two objects; the second has all sections.
fn sample() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.append_transactions(10);
    fixture.upload(400, 200).unwrap();
    assert_eq!(fixture.built.len(), 2);
    fixture
}

#[test]
fn objects_match_the_golden_files() {
    let folder = golden::folder("broker/storage/tests/golden/object_with_times");
    for built in sample().built {
        let name = built.object.name.to_string();
        let path = folder.join(format!("{name}.object"));
        if std::env::var_os("BLESS").is_some() {
            fs::create_dir_all(&folder).unwrap();
            fs::write(&path, &built.bytes).unwrap();
        }
        let bytes = Bytes::from(fs::read(path).unwrap());
        assert_eq!(bytes, built.bytes);
        let trailer = bytes.slice(bytes.len() - Trailer::length(&bytes).unwrap() as usize..);
        assert_eq!(Trailer::decode(&trailer).unwrap().list(), built.list);
        assert!(trailer.len() > FOOTER_BYTES);
        assert_eq!(ObjectName::parse(&name), Some(built.object.name));
        assert_eq!(ObjectName::parse(&name[1..]), None);
    }
}

/// Releases up to 0.6.0 have written no times.
#[test]
fn objects_without_times_may_have_any() {
    let folder = golden::folder("broker/storage/tests/golden/object");
    for built in sample().built {
        let bytes =
            Bytes::from(fs::read(folder.join(format!("{}.object", built.object.name))).unwrap());
        let trailer = bytes.slice(bytes.len() - Trailer::length(&bytes).unwrap() as usize..);
        let body_bytes = bytes.len() - trailer.len();
        assert_eq!(bytes[..body_bytes], built.bytes[..body_bytes]);
        let trailer = Trailer::decode(&trailer).unwrap();
        assert_eq!(trailer.entries().count(), built.list.entries().len());
        assert!(trailer.entries().all(|entry| entry.times == TimeRange::ALL));
        assert!(trailer.blocks.iter().all(|block| block.times == TimeRange::ALL));
    }
}

#[test]
fn every_damaged_byte_is_noticed() {
    let fixture = sample();
    let built = &fixture.built[1];
    let verify = || {
        now(fixture.objects.verify(built.partition, Offset::ZERO, &built.object, Depth::Records))
    };
    assert_eq!(verify(), Ok(()));
    for position in 0..built.bytes.len() {
        fixture.flip(1, position);
        assert!(matches!(verify(), Err(RemoteError::Damaged { .. })), "byte {position}");
        fixture.store.set_object(&fixture.key(1), Some(built.bytes.slice(..position)));
        assert!(matches!(verify(), Err(RemoteError::Damaged { .. })), "length {position}");
    }
}

#[test]
fn misplaced_object_is_refused() {
    let fixture = sample();
    let mut built = fixture.built[1].clone();
    built.object.name.random += 1;
    let error = now(fixture.objects.writer().upload(&built)).unwrap_err().to_string();
    assert!(error.contains("it has the content of"), "{error}");
}
