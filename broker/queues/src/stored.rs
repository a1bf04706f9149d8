//! The encoding of the entries in a save, as described in `docs/disk-format.md`.

use std::collections::BTreeMap;

use thalweg_base::Monotonic;
use thalweg_groups::{ENTRIES_BYTES_MAX, Save};
use thalweg_protocol::codec::{DecodeError, Reader};
use thalweg_protocol::{Offset, TimestampMs};

use crate::entries::{Death, Entry, Lock, State};

/// Offset, state, attempts, hash and due time.
const ENTRY_BYTES_MAX: usize = 8 + 1 + 2 + 8 + 6;

/// The most entries of a share partition, so that a snapshot fits into a save.
pub(crate) const ENTRIES_MAX: usize = ENTRIES_BYTES_MAX / ENTRY_BYTES_MAX;

/// The latest due time that six bytes hold, in the year 10889.
const DUE_MS_MAX: i64 = (1 << 48) - 1;

const GONE: u8 = 0;
const AVAILABLE: u8 = 1;
const DELAYED: u8 = 2;
const LOCKED: u8 = 3;
const DEAD: u8 = 4;
const CURSOR: u8 = 5;
/// Added to the state of an entry with a hash.
const HAS_HASH: u8 = 0x80;

/// Appends an entry, or the fact that an offset no longer has one.
pub(crate) fn put_entry(target: &mut Vec<u8>, offset: Offset, entry: Option<&Entry>) {
    target.extend_from_slice(&offset.get().to_be_bytes());
    let Some(Entry { hash, attempts, state }) = entry else { return target.push(GONE) };
    let number = match state {
        // A Kafka client cannot acknowledge at the next leader. Only key order makes its lock worth waiting for.
        State::Locked(Lock { member: Some(_), .. }) if hash.is_none() => AVAILABLE,
        State::Available => AVAILABLE,
        State::Delayed(_) => DELAYED,
        State::Locked(_) => LOCKED,
        State::Dead(_) => DEAD,
        State::Cursor => CURSOR,
    };
    target.push(number | hash.map_or(0, |_| HAS_HASH));
    target.extend_from_slice(&attempts.to_be_bytes());
    if let Some(hash) = hash {
        target.extend_from_slice(&hash.to_be_bytes());
    }
    if let State::Delayed(due) = state {
        target.extend_from_slice(&due.get().clamp(0, DUE_MS_MAX).to_be_bytes()[2..]);
    }
}

/// The entries that a snapshot and its deltas give. Their locks last until `expires`.
pub(crate) fn entries_of(
    saves: &[Save],
    expires: Monotonic,
) -> Result<BTreeMap<Offset, Entry>, DecodeError> {
    let mut entries = BTreeMap::new();
    for save in saves {
        // A delta does not list the entries that have gone below its start offset.
        entries = entries.split_off(&save.start);
        let mut reader = Reader::new(save.entries.clone());
        while reader.remaining() > 0 {
            let offset = Offset::new(i64::from_be_bytes(reader.array("entry.offset")?));
            match take_entry(&mut reader, expires)? {
                Some(entry) => entries.insert(offset, entry),
                None => entries.remove(&offset),
            };
        }
    }
    Ok(entries)
}

fn take_entry(reader: &mut Reader, expires: Monotonic) -> Result<Option<Entry>, DecodeError> {
    let number = reader.u8("entry.state")?;
    if number == GONE {
        return Ok(None);
    }
    let attempts = reader.u16("entry.attempts")?;
    let hash = (number & HAS_HASH != 0).then(|| reader.u64("entry.hash")).transpose()?;
    let state = match number & !HAS_HASH {
        AVAILABLE => State::Available,
        DELAYED => {
            let mut due = [0; 8];
            due[2..].copy_from_slice(&reader.array::<6>("entry.due")?);
            State::Delayed(TimestampMs::new(i64::from_be_bytes(due)))
        }
        LOCKED => State::Locked(Lock { member: None, expires, is_pending: false }),
        DEAD => {
            let reason = "rejected, or out of attempts".into();
            State::Dead(Death { reason, save: 0, is_removed: false })
        }
        CURSOR if hash.is_some() => State::Cursor,
        _ => return Err(DecodeError::Value { what: "entry.state", found: number.into() }),
    };
    Ok(Some(Entry { hash, attempts, state }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_keep_their_bytes() {
        let lock =
            |member| State::Locked(Lock { member, expires: Monotonic::ZERO, is_pending: false });
        let dead =
            Death { reason: "rejected, or out of attempts".into(), save: 0, is_removed: false };
        let entry = |hash, state| Some(Entry { hash, attempts: 2, state });
        let hash = Some(crc_fast::crc64_nvme(b"123456789"));
        for (entry, hex) in [
            (None, "00"),
            (entry(None, State::Available), "010002"),
            (
                entry(hash, State::Delayed(TimestampMs::new(258))),
                "820002ae8b14860a799888000000000102",
            ),
            (entry(None, lock(None)), "030002"),
            (entry(None, State::Dead(dead)), "040002"),
            (entry(hash, State::Cursor), "850002ae8b14860a799888"),
        ] {
            let mut bytes = Vec::new();
            put_entry(&mut bytes, Offset::new(7), entry.as_ref());
            let found: Vec<_> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            assert_eq!(found.concat(), format!("0000000000000007{hex}"));
            assert!(bytes.len() <= ENTRY_BYTES_MAX);
            let mut reader = Reader::new(bytes.split_off(8).into());
            assert_eq!(take_entry(&mut reader, Monotonic::ZERO), Ok(entry));
        }
        assert_eq!(ENTRIES_MAX, 40_000);
    }
}
