//! The encoding of a voter's log. Pure.
//!
//! The file consists of a head with the voter's id, and of writes. Each write contains the items
//! that were synced together, so that a crash can tear only the last one.

use std::ops::Range;

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::type_config::alias::EntryPayloadOf;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};

use super::log_content::{LogContent, LogContentChange};
use super::types::{
    LogId, ProposedChange, RaftEntry, Vote, log_id, membership, metadata_index, open_vote, term,
    voted_for, voters,
};
use crate::log::frames::{checked, damaged, frame, read_frame, refuse_damage, with_checksum};
use crate::log::stored_error::StoredError;
use crate::metadata::entry_id::{EntryId, MetadataIndex, Term};
use crate::metadata::field::MetadataField;
use crate::metadata::voters::{VoterId, Voters};

/// The only format so far.
pub(super) const FORMAT: u16 = 1;

const MAGIC: [u8; 8] = *b"THLWVOTE";

/// Magic, format, two zero bytes, broker, the voter's number, CRC-32 of all these.
pub(super) const HEAD_BYTES: usize = 28;

// The kinds of items.
const VOTE: u8 = 1;
const ENTRY: u8 = 2;
const TRUNCATED_FROM: u8 = 3;
const PURGED_UP_TO: u8 = 4;

// The kinds of entries.
const BLANK: u8 = 1;
const CHANGE: u8 = 2;
const VOTERS: u8 = 3;

/// The content of a file.
#[derive(Debug)]
pub(super) struct Decoded {
    pub(super) voter: VoterId,
    pub(super) content: LogContent,
    /// The number of writes.
    pub(super) writes: u64,
    /// The position of the last write. The bytes after it are a torn one.
    pub(super) last: Range<usize>,
}

pub(super) fn encode_head(voter: VoterId) -> Bytes {
    let mut writer = Writer::with_capacity(HEAD_BYTES);
    writer.put(&MAGIC);
    writer.u16(FORMAT);
    writer.u16(0);
    voter.encode(&mut writer);
    with_checksum(writer)
}

/// Encodes items that are written and synced together. `number` counts the writes of a file from 1.
pub(super) fn encode_write(number: u64, items: &[LogContentChange]) -> Bytes {
    let mut writer = Writer::new();
    writer.u64(number);
    for item in items {
        encode_item(item, &mut writer);
    }
    frame(&writer.into_bytes())
}

fn encode_item(item: &LogContentChange, writer: &mut Writer) {
    match item {
        LogContentChange::Vote(vote) => {
            writer.u8(VOTE);
            Term::new(vote.leader_id.term).encode(writer);
            voted_for(vote).encode(writer);
            vote.committed.encode(writer);
        }
        LogContentChange::Entry(entry) => {
            writer.u8(ENTRY);
            encode_id(&entry.log_id, writer);
            encode_payload(entry, writer);
        }
        LogContentChange::TruncatedFrom(index) => {
            writer.u8(TRUNCATED_FROM);
            metadata_index(*index).encode(writer);
        }
        LogContentChange::PurgedUpTo(id) => {
            writer.u8(PURGED_UP_TO);
            encode_id(id, writer);
        }
    }
}

fn encode_id(id: &LogId, writer: &mut Writer) {
    metadata_index(id.index).encode(writer);
    term(id).encode(writer);
}

fn encode_payload(entry: &RaftEntry, writer: &mut Writer) {
    match &entry.payload {
        EntryPayload::Blank => writer.u8(BLANK),
        EntryPayload::Normal(change) => {
            writer.u8(CHANGE);
            change.0.encode(writer);
        }
        EntryPayload::Membership(membership) => {
            let voters = voters(&entry.log_id, membership);
            writer.u8(VOTERS);
            voters.groups.encode(writer);
            voters.learners.encode(writer);
        }
    }
}

/// Checks a whole file. An error says where the damage starts.
pub fn check_voter_log(bytes: &Bytes) -> Result<(), String> {
    decode(bytes).map(drop).map_err(|error| match error {
        StoredError::Damaged { position, reason } => {
            format!("damaged at byte {position}: {reason}")
        }
        StoredError::Format { found } => format!("format {found}, which a later release wrote"),
        StoredError::Record { source, .. } => source.to_string(),
        StoredError::Replay { source, .. } => source.to_string(),
    })
}

/// Decodes a whole file.
pub(super) fn decode(bytes: &Bytes) -> Result<Decoded, StoredError> {
    let voter = decode_head(bytes)?;
    let mut file =
        Decoded { voter, content: LogContent::default(), writes: 0, last: HEAD_BYTES..HEAD_BYTES };
    while file.last.end < bytes.len() {
        let start = file.last.end;
        let number = file.writes + 1;
        let Some((end, body)) = read_frame(bytes, start) else {
            refuse_damage(bytes, start, number, "write")?;
            break;
        };
        let mut reader = Reader::new(body);
        let invalid = |source: DecodeError| damaged(start, source.to_string());
        let found = reader.u64("number of a write").map_err(invalid)?;
        if found != number {
            return Err(damaged(start, format!("found write {found}, expected {number}")));
        }
        while reader.remaining() > 0 {
            let item = decode_item(&mut reader).map_err(invalid)?;
            file.content.apply(item).map_err(|reason| damaged(start, reason))?;
        }
        file.writes = number;
        file.last = start..end;
    }
    Ok(file)
}

fn decode_head(bytes: &Bytes) -> Result<VoterId, StoredError> {
    let Some(head) = bytes.get(..HEAD_BYTES) else {
        let reason = format!("{} bytes are too few for the log of a voter", bytes.len());
        return Err(damaged(0, reason));
    };
    let (_, mut reader) = checked(&bytes.slice_ref(head), MAGIC, FORMAT..=FORMAT)?;
    MetadataField::decode(&mut reader, "voter").map_err(|source| damaged(0, source.to_string()))
}

fn decode_item(reader: &mut Reader) -> Result<LogContentChange, DecodeError> {
    Ok(match reader.u8("item")? {
        VOTE => {
            let term = Term::decode(reader, "term of a vote")?;
            let voter: Option<VoterId> = MetadataField::decode(reader, "vote")?;
            let committed = MetadataField::decode(reader, "result of a vote")?;
            let vote = voter.map_or_else(|| open_vote(term), |voter| Vote::new(term.get(), voter));
            LogContentChange::Vote(Vote { committed, ..vote })
        }
        ENTRY => {
            let log_id = decode_id(reader)?;
            LogContentChange::Entry(RaftEntry { log_id, payload: decode_payload(reader)? })
        }
        TRUNCATED_FROM => {
            LogContentChange::TruncatedFrom(raft_index(MetadataField::decode(reader, "index")?)?)
        }
        PURGED_UP_TO => LogContentChange::PurgedUpTo(decode_id(reader)?),
        found => return Err(unknown("item", found)),
    })
}

fn decode_payload(reader: &mut Reader) -> Result<EntryPayloadOf<super::Types>, DecodeError> {
    Ok(match reader.u8("entry")? {
        BLANK => EntryPayload::Blank,
        CHANGE => EntryPayload::Normal(ProposedChange(MetadataField::decode(reader, "change")?)),
        VOTERS => {
            let (groups, learners) = MetadataField::decode(reader, "voters")?;
            let voters = Voters { groups, learners, ..Voters::default() };
            EntryPayload::Membership(membership(&voters).membership().clone())
        }
        found => return Err(unknown("entry", found)),
    })
}

fn decode_id(reader: &mut Reader) -> Result<LogId, DecodeError> {
    let (index, term) = MetadataField::decode(reader, "entry id")?;
    raft_index(index)?;
    let id = log_id(EntryId { index, term, checksum: 0 });
    id.ok_or(DecodeError::Value { what: "entry id", found: 0 })
}

/// The number by which Raft knows an entry.
fn raft_index(index: MetadataIndex) -> Result<u64, DecodeError> {
    let before = index.get().checked_sub(1);
    before.ok_or(DecodeError::Value { what: "index", found: 0 })
}

fn unknown(what: &'static str, found: u8) -> DecodeError {
    DecodeError::Value { what, found: i64::from(found) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(term: u64, index: u64) -> LogId {
        let index = MetadataIndex::new(index + 1);
        log_id(EntryId { index, term: Term::new(term), checksum: 0 }).unwrap()
    }

    fn entry(log_id: LogId, payload: EntryPayloadOf<crate::raft::Types>) -> LogContentChange {
        LogContentChange::Entry(RaftEntry { log_id, payload })
    }

    /// Every kind of item, in two writes.
    fn writes() -> [Vec<LogContentChange>; 2] {
        let [one, two] = [1, 2].map(VoterId::from);
        let voters = Voters {
            groups: vec![vec![one], vec![one, two]],
            learners: vec![VoterId::from(3)],
            ..Voters::default()
        };
        let change = ProposedChange(Bytes::from_static(b"records"));
        [
            vec![
                LogContentChange::PurgedUpTo(id(1, 6)),
                LogContentChange::Vote(Vote::new_committed(2, two)),
                entry(id(2, 7), EntryPayload::Blank),
                entry(id(2, 8), EntryPayload::Normal(change)),
            ],
            vec![
                LogContentChange::TruncatedFrom(8),
                LogContentChange::Vote(open_vote(Term::new(3))),
                entry(id(3, 8), EntryPayload::Membership(membership(&voters).membership().clone())),
            ],
        ]
    }

    fn file() -> (Bytes, usize) {
        let [first, second] = writes();
        let voter = VoterId::from(7);
        let start = [encode_head(voter), encode_write(1, &first)].concat();
        let torn_from = start.len();
        (Bytes::from([start, encode_write(2, &second).to_vec()].concat()), torn_from)
    }

    #[test]
    fn items_round_trip() {
        let mut expected = LogContent::default();
        writes().into_iter().flatten().for_each(|item| expected.apply(item).unwrap());
        let (bytes, second) = file();
        let decoded = decode(&bytes).unwrap();
        assert_eq!((decoded.voter, decoded.writes), (VoterId::from(7), 2));
        assert_eq!(decoded.last, second..bytes.len());
        assert_eq!(decoded.content, expected);
        let whole = encode_write(1, &expected.to_items());
        let again = Bytes::from([encode_head(decoded.voter), whole].concat());
        assert_eq!(decode(&again).unwrap().content, expected);
    }

    #[test]
    fn torn_write_is_ignored_and_damage_refused() {
        let (bytes, second) = file();
        for end in second..bytes.len() {
            let decoded = decode(&bytes.slice(..end)).unwrap();
            assert_eq!((decoded.writes, decoded.last.end), (1, second));
        }
        for position in 0..second {
            let mut damaged = bytes.to_vec();
            damaged[position] ^= 1;
            let error = decode(&Bytes::from(damaged)).unwrap_err();
            assert!(matches!(error, StoredError::Damaged { .. }), "{position}: {error:?}");
        }
    }
}
