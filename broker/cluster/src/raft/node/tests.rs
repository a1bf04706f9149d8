//! One node with its real log and copy. The tests play the other voters.

use std::path::Path;
use std::sync::Mutex;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use openraft::EntryPayload;
use openraft::raft::{AppendEntriesRequest, VoteRequest};
use openraft::storage::RaftLogStorageExt;
use thalweg_protocol::TimestampMs;
use thalweg_runtime::ManualClock;
use thalweg_runtime::transport::PeerError;
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;

use super::*;
use crate::log::file_log::{FileMetadataLog, FileMetadataLogOptions};
use crate::metadata::entry_id::EntryId;
use crate::metadata::field::MetadataField;
use crate::raft::messages::{AppendReply, VoteReply, VoterRequest, decode, encode};
use crate::raft::types::{LogId, RaftEntry};

#[derive(Debug)]
struct NoLink;

impl VoterLink for NoLink {
    fn send(&self, to: VoterId, _: Bytes, _: Duration) -> BoxFuture<'_, Result<Bytes, PeerError>> {
        Box::pin(async move { Err(PeerError::NoAddress { peer: to.to_string() }) })
    }
}

fn id(term: u64, index: u64) -> LogId {
    LogId::new(term.into(), index)
}

/// Entries from the first one on, with these terms.
fn entries(terms: &[u64]) -> Vec<RaftEntry> {
    let blank = |(index, term)| RaftEntry { log_id: id(term, index), payload: EntryPayload::Blank };
    (0..).zip(terms.iter().copied()).map(blank).collect()
}

/// Starts a node whose log and copy have entries with these terms.
async fn start(in_log: &[u64], in_copy: &[u64]) -> (RaftNode, Arc<ManualClock>) {
    let files: Arc<dyn FileSystem> = Arc::new(SimDisk::new(1));
    let folder = Path::new("/metadata");
    let options = FileMetadataLogOptions { folder: folder.into(), snapshot_log_bytes: 1 << 20 };
    let copy = FileMetadataLog::open(Arc::clone(&files), options).unwrap();
    let committed = CommittedEntries::new(Arc::new(Mutex::new(copy)));
    committed.append(&entries(in_copy)).await.unwrap();
    let mut log = RaftLog::create(&files, folder, VoterId::from(1), EntryId::NONE).unwrap();
    log.blocking_append(entries(in_log)).await.unwrap();
    let clock = Arc::new(ManualClock::new(TimestampMs::new(0)));
    let shared = Arc::<ManualClock>::clone(&clock);
    (RaftNode::start(log, committed, Arc::new(NoLink), shared, 100).await.unwrap(), clock)
}

async fn call<Reply: MetadataField>(node: &RaftNode, request: VoterRequest) -> Reply {
    decode(node.inbox.receive(encode(&request)).await.unwrap(), "reply").unwrap()
}

/// Sends a heartbeat of the leader of term 2, which expects the entry `previous`.
async fn heartbeat(node: &RaftNode, previous: LogId) -> AppendReply {
    let request = AppendEntriesRequest::<Types> {
        vote: Vote::new_committed(2, VoterId::from(2)),
        prev_log_id: Some(previous),
        entries: Vec::new(),
        leader_commit: None,
    };
    call(node, VoterRequest::AppendEntries { request: request.into() }).await
}

#[tokio::test]
async fn candidate_is_refused_only_during_the_short_lease() {
    let (node, clock) = start(&[1, 2], &[1]).await;
    let is_granted = async |candidate: u64, last| {
        let request = VoteRequest::<Types>::new(Vote::new(3, candidate.into()), Some(last));
        let request = VoterRequest::RequestVote { request: request.into() };
        call::<VoteReply>(&node, request).await.is_granted
    };
    clock.advance(Duration::from_secs(1));
    assert_eq!(heartbeat(&node, id(2, 1)).await, AppendReply::Appended);
    clock.advance(Duration::from_millis(299));
    assert!(!is_granted(3, id(2, 1)).await, "the leader is alive");
    clock.advance(Duration::from_millis(1));
    assert!(!is_granted(3, id(1, 0)).await, "the candidate lacks an entry");
    assert!(is_granted(3, id(2, 1)).await);
    clock.advance(Duration::from_secs(1));
    assert!(!is_granted(4, id(2, 1)).await, "one vote in a term");
}

/// A deposed leader has left entries in the log, and the broker has copied those of its successor.
#[tokio::test]
async fn node_starts_if_its_copy_has_overtaken_a_longer_log() {
    let (node, _) = start(&[1, 1, 1, 1], &[1, 2]).await;
    assert_eq!(heartbeat(&node, id(2, 1)).await, AppendReply::Appended);
    assert_eq!(heartbeat(&node, id(2, 2)).await, AppendReply::Conflict);
}
