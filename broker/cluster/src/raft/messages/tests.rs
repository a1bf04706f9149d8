use openraft::Membership;
use thalweg_protocol::BrokerId;

use super::*;

fn voter(broker: i32) -> VoterId {
    VoterId { broker: BrokerId::new(broker), number: u64::MAX - 7 }
}

fn position(index: u64, term: u64) -> LogPosition {
    LogPosition { index: MetadataIndex::new(index), term: Term::new(term) }
}

/// Voters while they change, named by an entry.
fn voters(index: u64, term: u64) -> Voters {
    Voters {
        named_by: MetadataIndex::new(index),
        term: Term::new(term),
        groups: vec![vec![voter(1)], vec![voter(1), voter(2), voter(3)]],
        learners: vec![voter(4)],
    }
}

fn append() -> AppendEntries {
    let change = Bytes::from_static(b"change");
    let entry = |term, content| LogEntry { term: Term::new(term), content };
    AppendEntries {
        term: Term::new(5),
        leader: voter(1),
        previous: position(7, 3),
        entries: vec![
            entry(3, EntryContent::Change { change }),
            entry(5, EntryContent::Blank),
            entry(5, EntryContent::Voters { voters: voters(10, 5) }),
        ],
        committed: position(8, 3),
    }
}

fn piece() -> SnapshotPiece {
    let end = SnapshotEnd { last: position(12, 5), voters: voters(10, 5), id: "12-5".to_owned() };
    SnapshotPiece {
        term: Term::new(5),
        leader: voter(1),
        transfer: u64::MAX,
        from: 1 << 20,
        bytes: Bytes::from_static(b"snapshot"),
        end: Some(end),
    }
}

fn requests() -> Vec<VoterRequest> {
    let heartbeat = AppendEntries { entries: Vec::new(), ..append() };
    let last = position(9, 4);
    vec![
        VoterRequest::AppendEntries { request: append() },
        VoterRequest::AppendEntries { request: heartbeat },
        VoterRequest::RequestVote {
            request: RequestVote { term: Term::new(6), candidate: voter(2), last },
        },
        VoterRequest::SendSnapshot { piece: piece() },
        VoterRequest::SendSnapshot { piece: SnapshotPiece { end: None, ..piece() } },
    ]
}

fn votes() -> [CurrentVote; 3] {
    let term = Term::new(6);
    [
        CurrentVote::Open { term },
        CurrentVote::Candidate { term, voter: voter(2) },
        CurrentVote::Leader { term, voter: voter(3) },
    ]
}

/// Encodes a message, decodes it, and converts it to `openraft`'s type and back.
fn check<T, Theirs>(message: &T)
where
    T: MetadataField + Clone + PartialEq + std::fmt::Debug + From<Theirs>,
    Theirs: TryFrom<T, Error = DecodeError>,
{
    let decoded: T = decode(encode(message), "message").unwrap();
    assert_eq!(&decoded, message);
    let theirs = Theirs::try_from(decoded).unwrap();
    assert_eq!(&T::from(theirs), message);
}

#[test]
fn messages_survive_encoding_and_conversion() {
    for request in requests() {
        assert_eq!(decode(encode(&request), "request"), Ok(request));
    }
    check::<_, AppendEntriesRequest<Types>>(&append());
    let last = position(9, 4);
    let request = RequestVote { term: Term::new(6), candidate: voter(2), last };
    check::<_, VoteRequest<Types>>(&request);
    let start = RequestVote { last: LogPosition::default(), ..request };
    check::<_, VoteRequest<Types>>(&start);
    let end = piece().end.unwrap();
    assert_eq!(SnapshotEnd::from(&end.snapshot(Term::new(5), Bytes::new()).unwrap()), end);
    for vote in votes() {
        check::<_, VoteResponse<Types>>(&VoteReply { vote, is_granted: true, last });
        check::<_, SnapshotResponse<Types>>(&SnapshotReply { vote });
    }
}

fn id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term), index)
}

#[test]
fn replies_to_entries_refer_to_their_request() {
    let previous = Some(id(3, 6));
    let last = Some(id(5, 9));
    let result = |reply: &AppendReply| {
        decode::<AppendReply>(encode(reply), "reply").unwrap().result(previous, last)
    };
    let outdated = votes().map(|vote| AppendReply::Outdated { vote });
    for reply in [AppendReply::Appended, AppendReply::Conflict].into_iter().chain(outdated) {
        assert_eq!(AppendReply::from(result(&reply).unwrap()), reply);
    }
    assert_eq!(result(&AppendReply::Appended), Ok(Ok(last)));
    let conflict = AppendError::Conflict { log_id: id(3, 6), hint: None };
    assert_eq!(result(&AppendReply::Conflict), Ok(Err(conflict)));
    let up_to = |index, term| result(&AppendReply::AppendedUpTo { last: position(index, term) });
    assert_eq!(up_to(8, 3), Ok(Ok(Some(id(3, 7)))));
    assert!(up_to(6, 3).is_err() && up_to(11, 5).is_err(), "these entries were not sent");
    assert!(AppendReply::Conflict.result(None, last).is_err(), "every log has a start");
}

#[test]
fn open_vote_yields_to_the_leader_of_its_term() {
    let [open, candidate, leader] = votes().map(|vote| Vote::try_from(vote).unwrap());
    assert!(open < leader && open < Vote::new(7, voter(2)));
    assert!(open > Vote::new_committed(5, voter(2)));
    assert_eq!(open.partial_cmp(&candidate), None);
    assert_eq!(candidate.partial_cmp(&Vote::new(6, voter(3))), None, "one vote in a term");
}

#[test]
fn entries_keep_their_places() {
    let membership = Membership::new_with_defaults(vec![[voter(1), voter(2)].into()], []);
    let sent = AppendEntriesRequest::<Types> {
        vote: Vote::new_committed(4, voter(1)),
        prev_log_id: None,
        entries: vec![
            RaftEntry { log_id: id(0, 0), payload: EntryPayload::Membership(membership) },
            RaftEntry { log_id: id(4, 1), payload: EntryPayload::Blank },
            RaftEntry {
                log_id: id(4, 2),
                payload: EntryPayload::Normal(ProposedChange("one".into())),
            },
        ],
        leader_commit: Some(id(0, 0)),
    };
    let message = AppendEntries::from(sent.clone());
    let received = AppendEntriesRequest::try_from(message).unwrap();
    assert_eq!(received.entries, sent.entries);
    assert_eq!(received.vote, sent.vote);
    assert_eq!((received.prev_log_id, received.leader_commit), (None, sent.leader_commit));
}

#[test]
fn truncated_extended_and_later_messages_are_refused() {
    let decode = |bytes| decode::<VoterRequest>(bytes, "request");
    for request in requests() {
        let bytes = encode(&request);
        for end in 0..bytes.len() {
            assert!(decode(bytes.slice(..end)).is_err(), "{end} bytes of {request:?}");
        }
        assert!(decode([&bytes[..], &[0]].concat().into()).is_err());
        assert!(decode([&[0, 4], &bytes[2..]].concat().into()).is_err(), "a later version");
    }
}

/// Decodes and converts a request as the inbox does.
fn receive(bytes: Bytes) -> Result<(), DecodeError> {
    match decode(bytes, "request")? {
        VoterRequest::AppendEntries { request } => {
            AppendEntriesRequest::try_from(request)?;
        }
        VoterRequest::RequestVote { request } => {
            VoteRequest::try_from(request)?;
        }
        VoterRequest::SendSnapshot { piece } => {
            piece.vote()?;
            piece.end.map(|end| end.snapshot(piece.term, piece.bytes)).transpose()?;
        }
    }
    Ok(())
}

#[test]
fn damaged_messages_never_panic() {
    let mut random = fastrand::Rng::with_seed(1);
    let mut accepted = 0;
    let mut refused = 0;
    for request in requests() {
        let bytes = encode(&request);
        for _ in 0..2_000 {
            let mut damaged = bytes.to_vec();
            for _ in 0..random.usize(1..4) {
                let at = random.usize(2..damaged.len());
                damaged[at] = random.choice([0, 1, 0x7f, 0x80, 0xff]).unwrap();
            }
            match receive(damaged.into()) {
                Ok(()) => accepted += 1,
                Err(_) => refused += 1,
            }
        }
    }
    assert!(accepted > 100 && refused > 100, "{accepted} accepted, {refused} refused");
}

#[test]
fn values_that_would_mislead_raft_are_refused() {
    let check = |what: &str, change: &dyn Fn(&mut AppendEntries)| {
        let mut request = append();
        change(&mut request);
        let error =
            AppendEntriesRequest::try_from(request).err().unwrap_or_else(|| panic!("{what}"));
        assert!(error.to_string().contains(what), "{error}");
    };
    let change = |request: &mut AppendEntries, change: &dyn Fn(&mut Voters)| match &mut request
        .entries[2]
        .content
    {
        EntryContent::Voters { voters } => change(voters),
        other => panic!("{other:?}"),
    };
    check("LogEntry.term", &|request| request.entries[1].term = Term::new(2));
    check("LogEntry.term", &|request| request.entries[2].term = Term::new(6));
    check("LogPosition.index", &|request| request.previous.index = MetadataIndex::new(u64::MAX));
    check("LogPosition.term", &|request| request.committed.term = Term::new(u64::MAX));
    check("CurrentVote.term", &|request| request.term = Term::new(u64::MAX));
    check("Voters.groups", &|request| change(request, &|voters| voters.groups.clear()));
    check("voters in a group", &|request| change(request, &|voters| voters.groups[0].clear()));
    let early = piece().end.unwrap().snapshot(Term::new(4), Bytes::new()).unwrap_err();
    assert!(early.to_string().contains("SnapshotEnd.last"), "{early}");
}
