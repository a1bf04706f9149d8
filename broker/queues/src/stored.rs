//! The encoding of the [entries](crate) in a [save](thalweg_groups::Save), as described in
//! `docs/formats/disk-format.md`.

use std::collections::BTreeMap;

use bytes::Bytes;
use thalweg_progress::SUMMARY_MARK;
pub(crate) use thalweg_progress::{Preamble, ScanState};
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::native::Wire;
use thalweg_protocol::{Offset, TimestampMs};
use thalweg_runtime::Monotonic;

use crate::entries::{Death, DeathReason, EntryState, Holder, JobEntry, Lock};
use crate::history::{DeadLetterHistory, Events};
use crate::request::Generation;

/// The most entries of a queue partition, so that a snapshot fits into a save.
pub(crate) const ENTRIES_MAX: usize = 40_000;

/// The latest due time that six bytes hold, in the year 10889.
const DUE_MS_MAX: i64 = (1 << 48) - 1;

/// In place of the offset of an entry, this value announces the generation.
const GENERATION_MARK: Offset = Offset::new(-2);

const GONE: u8 = 0;
const AVAILABLE: u8 = 1;
const DELAYED: u8 = 2;
const LOCKED: u8 = 3;
const DEAD: u8 = 4;
const CURSOR: u8 = 5;
const STATE_BITS: u8 = 0x07;

/// The flags that are added to a state.
const HAS_HASH: u8 = 0x80;
const IS_REDRIVEN: u8 = 0x40;
const IS_HASTENED: u8 = 0x20;
const HAS_MEMBER: u8 = 0x10;

/// The state that a snapshot and its deltas give.
#[derive(Debug, Default)]
pub(crate) struct StoredQueue {
    pub(crate) entries: BTreeMap<Offset, JobEntry>,
    /// That of the newest save.
    pub(crate) preamble: Option<Preamble>,
    pub(crate) history: DeadLetterHistory,
    pub(crate) generation: Generation,
}

/// The first bytes of the entries of a save.
pub(crate) fn begin_entries(preamble: Option<Preamble>, events: &Events) -> Vec<u8> {
    let Some(preamble) = preamble else { return Vec::new() };
    let mut writer = Writer::new();
    preamble.write(&mut writer);
    events.encode(&mut writer);
    writer.into_bytes().into()
}

/// Appends the generation to a snapshot. The default, which old states have, is left out.
pub(crate) fn put_generation(target: &mut Vec<u8>, generation: Generation) {
    if generation != Generation::default() {
        target.extend_from_slice(&GENERATION_MARK.get().to_be_bytes());
        target.extend_from_slice(&generation.0.to_be_bytes());
    }
}

/// Appends an entry, or the fact that an offset no longer has one.
pub(crate) fn put_entry(
    target: &mut Vec<u8>,
    offset: Offset,
    entry: Option<&JobEntry>,
    attempts_max: u16,
) {
    target.extend_from_slice(&offset.get().to_be_bytes());
    let Some(entry) = entry else { return target.push(GONE) };
    let holder = entry.lock().map(|lock| &lock.holder);
    // Kafka's clients do not acknowledge at the next leader. Only key order and the limit of
    // attempts make their locks worth waiting for.
    let drops_lock = matches!(holder, Some(Holder::Member(_) | Holder::Former(_)))
        && entry.hash.is_none()
        && entry.attempts_left(attempts_max) != Some(0);
    let state = match entry.state {
        EntryState::Locked(_) if drops_lock => AVAILABLE,
        EntryState::Available | EntryState::Held => AVAILABLE,
        EntryState::Delayed(_) => DELAYED,
        EntryState::Locked(_) => LOCKED,
        EntryState::Dead(_) => DEAD,
        EntryState::Cursor => CURSOR,
    };
    let member = match holder.filter(|_| state == LOCKED) {
        None | Some(Holder::Receipt) => None,
        Some(Holder::Member(member)) => Some(Holder::hash_of(member)),
        Some(Holder::Former(hash)) => Some(*hash),
    };
    let flag = |is_set: bool, flag: u8| if is_set { flag } else { 0 };
    let flags = flag(entry.hash.is_some(), HAS_HASH)
        | flag(entry.redriven_after.is_some(), IS_REDRIVEN)
        | flag(entry.is_hastened, IS_HASTENED)
        | flag(member.is_some(), HAS_MEMBER);
    target.push(state | flags);
    target.extend_from_slice(&entry.attempts.to_be_bytes());
    target.extend(entry.hash.into_iter().flat_map(u64::to_be_bytes));
    target.extend(entry.redriven_after.into_iter().flat_map(u16::to_be_bytes));
    target.extend(member.into_iter().flat_map(u32::to_be_bytes));
    if let EntryState::Delayed(due) = entry.state {
        target.extend_from_slice(&due.get().clamp(0, DUE_MS_MAX).to_be_bytes()[2..]);
    }
}

impl StoredQueue {
    /// Applies the entries of the next save, which has the start offset `start`. Its locks last
    /// until `expires`.
    pub(crate) fn replay(
        &mut self,
        start: Offset,
        entries: &Bytes,
        expires: Monotonic,
    ) -> Result<(), DecodeError> {
        // A delta does not list the entries that have gone below its start offset.
        self.entries = self.entries.split_off(&start);
        let mut reader = Reader::new(entries.clone());
        self.preamble = None;
        if entries.starts_with(&SUMMARY_MARK) {
            self.preamble = Some(Preamble::read(&mut reader)?);
            self.history.replay(Events::decode(&mut reader, "history")?);
        }
        while reader.remaining() > 0 {
            let offset = Offset::new(i64::from_be_bytes(reader.array("entry.offset")?));
            if offset == GENERATION_MARK {
                self.generation = Generation(reader.u32("generation")?);
                continue;
            }
            match take_entry(&mut reader, expires)? {
                Some(entry) => self.entries.insert(offset, entry),
                None => self.entries.remove(&offset),
            };
        }
        Ok(())
    }
}

fn take_entry(reader: &mut Reader, expires: Monotonic) -> Result<Option<JobEntry>, DecodeError> {
    let number = reader.u8("entry.state")?;
    if number == GONE {
        return Ok(None);
    }
    let has = |flag: u8| number & flag != 0;
    let attempts = reader.u16("entry.attempts")?;
    let hash = has(HAS_HASH).then(|| reader.u64("entry.hash")).transpose()?;
    let redriven_after = has(IS_REDRIVEN).then(|| reader.u16("entry.redriven")).transpose()?;
    let member = has(HAS_MEMBER).then(|| reader.u32("entry.member")).transpose()?;
    let state = match number & STATE_BITS {
        AVAILABLE => EntryState::Available,
        DELAYED => {
            let mut due = [0; 8];
            due[2..].copy_from_slice(&reader.array::<6>("entry.due")?);
            EntryState::Delayed(TimestampMs::new(i64::from_be_bytes(due)))
        }
        LOCKED => {
            let holder = member.map_or(Holder::Receipt, Holder::Former);
            EntryState::Locked(Lock { holder, expires, is_pending: false, is_inherited: true })
        }
        DEAD => {
            let reason = DeathReason::new("rejected, or out of attempts").into();
            EntryState::Dead(Death { reason, save: 0, is_removed: false, may_have_letter: true })
        }
        CURSOR if hash.is_some() && redriven_after.is_none() => EntryState::Cursor,
        _ => return Err(DecodeError::Value { what: "entry.state", found: number.into() }),
    };
    let is_hastened = has(IS_HASTENED);
    Ok(Some(JobEntry { attempts, redriven_after, is_hastened, ..JobEntry::new(hash, state) }))
}

#[cfg(test)]
mod tests {
    use thalweg_groups::ENTRIES_BYTES_MAX;
    use thalweg_progress::QueueSummary;
    use thalweg_protocol::native::{QueueLimit, RedrivenLetter};
    use thalweg_protocol::{Isolation, PartitionIndex, TopicId};

    use super::*;

    const ATTEMPTS_MAX: u16 = 5;

    const PREAMBLE: Preamble = Preamble {
        summary: QueueSummary {
            limit: Some(QueueLimit::Entries),
            has_cursors: false,
            has_backlog: true,
            dead_jobs: 4,
            lost_jobs: 5,
            due_since: TimestampMs::new(6),
        },
        scan: ScanState {
            touched_end: Offset::new(7),
            is_ordered: true,
            isolation: Isolation::ReadCommitted,
        },
    };

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
    }

    const fn lock(holder: Holder) -> EntryState {
        EntryState::Locked(Lock {
            holder,
            expires: Monotonic::ZERO,
            is_pending: false,
            is_inherited: true,
        })
    }

    fn history(count: i64) -> DeadLetterHistory {
        let mut history = DeadLetterHistory::default();
        for number in 1..=count {
            let offset = Offset::new(2 * number);
            history.note_death(offset, 3, Some(TimestampMs::new(8)));
            history.note_redrive(&RedrivenLetter {
                topic: TopicId::from_bytes([0; 16]),
                partition: PartitionIndex::new(1),
                offset,
                covers_from: offset,
                time: TimestampMs::new(9),
                attempts: 3,
                checksum: None,
            });
        }
        history
    }

    #[test]
    fn entries_keep_their_bytes() {
        let dead = Death {
            reason: DeathReason::new("rejected, or out of attempts").into(),
            save: 0,
            is_removed: false,
            may_have_letter: true,
        };
        let entry = |hash, state| JobEntry { attempts: 2, ..JobEntry::new(hash, state) };
        let hash = Some(crc_fast::crc64_nvme(b"123456789"));
        let redriven = JobEntry {
            redriven_after: Some(1),
            is_hastened: true,
            ..entry(None, EntryState::Available)
        };
        for (entry, expected) in [
            (None, "00"),
            (Some(entry(None, EntryState::Available)), "010002"),
            (
                Some(entry(hash, EntryState::Delayed(TimestampMs::new(258)))),
                "820002ae8b14860a799888000000000102",
            ),
            (Some(entry(None, lock(Holder::Receipt))), "030002"),
            (Some(entry(None, EntryState::Dead(dead))), "040002"),
            (Some(entry(hash, EntryState::Cursor)), "850002ae8b14860a799888"),
            (Some(entry(hash, lock(Holder::Former(9)))), "930002ae8b14860a79988800000009"),
            (Some(redriven), "6100020001"),
        ] {
            let mut bytes = Vec::new();
            put_entry(&mut bytes, Offset::new(7), entry.as_ref(), ATTEMPTS_MAX);
            assert_eq!(hex(&bytes), format!("0000000000000007{expected}"));
            let mut reader = Reader::new(bytes.split_off(8).into());
            assert_eq!(take_entry(&mut reader, Monotonic::ZERO), Ok(entry));
        }
    }

    #[test]
    fn preamble_keeps_its_bytes() {
        let bytes = begin_entries(Some(PREAMBLE), &history(1).all());
        let expected = "ffffffffffffffff 0103 00 01 0000000000000004 0000000000000005 0000000000000006 \
                        0000000000000007 01 01 00000001 0000000000000002 0003 00 01 0000000000000008 \
                        00000001 42709aea 00000001 0000000000000002 0000000000000002 0000000000000009 \
                        0000000000000000 ffffffffffffffff";
        assert_eq!(hex(&bytes), expected.replace(' ', ""));
        let mut stored = StoredQueue::default();
        stored.replay(Offset::ZERO, &bytes.into(), Monotonic::ZERO).unwrap();
        assert_eq!(stored.preamble, Some(PREAMBLE));
        assert_eq!(stored.history.all(), history(1).all());
    }

    #[test]
    fn generation_keeps_its_bytes() {
        for (generation, expected) in
            [(Generation(0), ""), (Generation(258), "fffffffffffffffe00000102")]
        {
            let mut bytes = Vec::new();
            put_generation(&mut bytes, generation);
            assert_eq!(hex(&bytes), expected);
            let mut stored = StoredQueue::default();
            stored.replay(Offset::ZERO, &bytes.into(), Monotonic::ZERO).unwrap();
            assert_eq!(stored.generation, generation);
        }
    }

    #[test]
    fn largest_snapshot_fits_into_a_save() {
        let mut entry = Vec::new();
        let largest = JobEntry::new(Some(1), EntryState::Delayed(TimestampMs::new(1)));
        put_entry(&mut entry, Offset::ZERO, Some(&largest), ATTEMPTS_MAX);
        let mut preamble = begin_entries(Some(PREAMBLE), &history(2_000).all());
        put_generation(&mut preamble, Generation(1));
        assert!(preamble.len() + entry.len() * ENTRIES_MAX <= ENTRIES_BYTES_MAX);
    }
}
