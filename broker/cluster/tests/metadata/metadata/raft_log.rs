//! The log of a voter: every vote and entry that it has confirmed is there after a power failure at
//! any write.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::type_config::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::vote::leader_id_std::CommittedLeaderId;
use openraft::{Entry, EntryPayload, LogId, Membership, RaftLogReader, Vote};
use thalweg_cluster::{
    EntryId, MetadataIndex, MetadataLogError, ProposedChange, RaftLog, Term, Types, VoterId,
};
use thalweg_harness::assert_caught;
use thalweg_protocol::BrokerId;
use thalweg_safeguards::defects::Defect;
use thalweg_storage::fs::sim::{Crash, SimDisk, SimStats};
use thalweg_storage::fs::{FileSystem, OsFileSystem};

use super::sample::{disk, folder};

const VOTER: VoterId = VoterId { broker: BrokerId::new(1), number: 0x0123_4567_89ab_cdef };

const OTHER: VoterId = VoterId { broker: BrokerId::new(2), number: 2 };

/// The last entry of the copy with which the broker became a voter.
const LAST: EntryId = EntryId { index: MetadataIndex::new(7), term: Term::FIRST, checksum: 7 };

fn run<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(work)
}

fn file() -> PathBuf {
    folder().join("raft/voter.log")
}

/// A disk with a durable folder for the metadata.
fn disk_with_metadata(seed: u64) -> SimDisk {
    let disk = disk(seed);
    disk.create_folder(&folder()).unwrap();
    disk.sync_folder(Path::new("/data")).unwrap();
    disk
}

fn files(disk: &SimDisk) -> Arc<dyn FileSystem> {
    Arc::new(disk.clone())
}

fn create(disk: &SimDisk) -> RaftLog {
    RaftLog::create(&files(disk), &folder(), VOTER, LAST).unwrap()
}

fn open(disk: &SimDisk) -> RaftLog {
    let log = RaftLog::open(&files(disk), &folder()).unwrap().expect("the log exists");
    assert_eq!(log.voter(), VOTER);
    log
}

fn id(term: u64, index: u64) -> LogIdOf<Types> {
    LogId::new(CommittedLeaderId::new(term), index)
}

fn entry(term: u64, index: u64, bytes: usize) -> EntryOf<Types> {
    let change = ProposedChange(Bytes::from(vec![u8::try_from(index % 251).unwrap(); bytes]));
    Entry { log_id: id(term, index), payload: EntryPayload::Normal(change) }
}

/// The content of a log, as a voter sees it.
#[derive(Clone, Debug, Default, PartialEq)]
struct Content {
    vote: Option<VoteOf<Types>>,
    purged: Option<LogIdOf<Types>>,
    entries: Vec<EntryOf<Types>>,
}

impl Content {
    async fn of(log: &mut RaftLog) -> Self {
        let state = log.get_log_state().await.unwrap();
        let entries = log.try_get_log_entries(..).await.unwrap();
        let last = entries.last().map(|last| last.log_id).or(state.last_purged_log_id);
        assert_eq!(state.last_log_id, last);
        Self { vote: log.read_vote().await.unwrap(), purged: state.last_purged_log_id, entries }
    }

    fn last(&self) -> LogIdOf<Types> {
        self.entries.last().map(|last| last.log_id).or(self.purged).unwrap()
    }
}

#[derive(Clone, Debug)]
enum Step {
    Vote(VoteOf<Types>),
    Append(Vec<EntryOf<Types>>),
    TruncateAfter(LogIdOf<Types>),
    Purge(LogIdOf<Types>),
}

impl Step {
    fn random(rng: &mut fastrand::Rng, content: &Content) -> Self {
        let last = content.last();
        let kept = &content.entries;
        let term = content.vote.map_or(1, |vote| vote.leader_id.term);
        match rng.u8(0..10) {
            0..=1 => Self::Vote(Vote { committed: rng.bool(), ..Vote::new(term + 1, OTHER) }),
            2 if !kept.is_empty() => {
                let mut ids =
                    content.purged.into_iter().chain(kept.iter().map(|entry| entry.log_id));
                Self::TruncateAfter(ids.nth(rng.usize(..kept.len())).unwrap())
            }
            3..=4 if !kept.is_empty() => Self::Purge(rng.choice(kept).unwrap().log_id),
            _ => {
                let new = last.index + 1..=last.index + rng.u64(1..4);
                Self::Append(new.map(|index| entry(term, index, rng.usize(0..9_000))).collect())
            }
        }
    }

    /// The content after this step.
    fn after(&self, content: &Content) -> Content {
        let mut next = content.clone();
        match self {
            Self::Vote(vote) => next.vote = Some(*vote),
            Self::Append(entries) => next.entries.extend(entries.iter().cloned()),
            Self::TruncateAfter(last) => next.entries.retain(|entry| entry.log_id <= *last),
            Self::Purge(up_to) => {
                next.purged = Some(*up_to);
                next.entries.retain(|entry| entry.log_id > *up_to);
            }
        }
        next
    }

    async fn take(self, log: &mut RaftLog) -> bool {
        match self {
            Self::Vote(vote) => log.save_vote(&vote).await.is_ok(),
            Self::Append(entries) => log.blocking_append(entries).await.is_ok(),
            Self::TruncateAfter(last) => log.truncate_after(Some(last)).await.is_ok(),
            Self::Purge(up_to) => log.purge(up_to).await.is_ok(),
        }
    }
}

/// Crashes repeatedly at the `nth` sync or write, in a log that changes at random.
fn check(seed: u64, nth: u64, at_write: bool) -> SimStats {
    let disk = disk_with_metadata(seed);
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut confirmed = run(Content::of(&mut create(&disk)));
    for round in 0..6 {
        let mut log = open(&disk);
        let nth = nth + round;
        if at_write {
            disk.crash_at_write(nth);
        } else {
            disk.crash_at_sync(nth);
        }
        let under_way = run(async {
            loop {
                let step = Step::random(&mut rng, &confirmed);
                let next = step.after(&confirmed);
                if !step.take(&mut log).await {
                    return next;
                }
                assert_eq!(Content::of(&mut log).await, next);
                confirmed = next;
            }
        });
        drop(log);
        disk.crash(Crash::seeded(seed * 1_000 + round));
        let found = run(Content::of(&mut open(&disk)));
        assert!(
            found == confirmed || found == under_way,
            "seed {seed}, nth {nth}, round {round}: confirmed {confirmed:?}, found {found:?}"
        );
        confirmed = found;
    }
    disk.stats()
}

#[test]
#[ignore = "slow: tries many cases"]
fn power_cut_at_every_sync_and_write_of_a_voter() {
    let mut stats = SimStats::default();
    for seed in 0..12 {
        for nth in [1, 2, 3, 5, 8, 13, 21, 60] {
            stats += check(seed, nth, false);
            stats += check(seed + 1_000, nth, true);
        }
    }
    for count in [
        stats.pages_kept,
        stats.pages_dropped,
        stats.pages_torn,
        stats.lengths_dropped,
        // The file was written anew.
        stats.entries_kept,
        stats.entries_dropped,
    ] {
        assert!(count > 20, "{stats:?}");
    }
}

#[test]
fn power_cut_while_a_voter_is_created() {
    let mut found = [0, 0];
    for seed in 0..20 {
        for nth in 1..=3 {
            let disk = disk_with_metadata(seed);
            disk.crash_at_sync(nth);
            let created = RaftLog::create(&files(&disk), &folder(), VOTER, LAST);
            assert!(created.is_err());
            disk.crash(Crash::seeded(seed));
            let log = RaftLog::open(&files(&disk), &folder()).unwrap();
            found[usize::from(log.is_some())] += 1;
            if let Some(mut log) = log {
                assert_eq!(run(Content::of(&mut log)).last(), id(1, 6));
            }
        }
    }
    assert!(found.iter().all(|count| *count > 5), "{found:?}");
}

/// Whether a vote is there after a power failure if it was confirmed.
fn is_vote_kept() -> bool {
    let disk = disk_with_metadata(1);
    let mut log = create(&disk);
    disk.crash_at_sync(1);
    let vote = Vote::new(2, OTHER);
    let is_confirmed = run(log.save_vote(&vote)).is_ok();
    drop(log);
    disk.crash(Crash::seeded(1));
    !is_confirmed || run(open(&disk).read_vote()).unwrap() == Some(vote)
}

#[test]
fn defect_ack_vote_before_sync() {
    assert_caught(&[(Defect::AckVoteBeforeSync, "a stored vote is lost")], |_| {
        assert!(is_vote_kept(), "a stored vote is lost");
    });
}

#[test]
fn waiting_changes_share_a_sync() {
    let disk = disk_with_metadata(1);
    let log = create(&disk);
    let (opener, gate) = mpsc::channel::<()>();
    let (entering, entered) = mpsc::channel();
    let gate = Mutex::new((gate, entering));
    disk.during_sync(move || {
        let (gate, entering) = &*gate.lock().unwrap();
        entering.send(()).unwrap();
        gate.recv().unwrap_err();
    });
    let syncs = disk.syncs();
    let append = |index| {
        let mut log = log.clone();
        async move { log.blocking_append([entry(2, index, 10)]).await.unwrap() }
    };
    run(async {
        let context = &mut Context::from_waker(Waker::noop());
        let mut first = Box::pin(append(7));
        assert!(first.as_mut().poll(context).is_pending());
        entered.recv().unwrap();
        let mut others = Box::pin(join_all((8..20).map(append)));
        assert!(others.as_mut().poll(context).is_pending());
        drop(opener);
        first.await;
        others.await;
    });
    assert_eq!(disk.syncs(), syncs + 2);
}

#[test]
fn full_disk_delays_a_voter() {
    let disk = disk_with_metadata(1);
    let mut log = create(&disk);
    run(async {
        log.save_vote(&Vote::new(2, VOTER)).await.unwrap();
        disk.set_capacity(Some(disk.used_bytes()));
        let mut next = 7;
        let append = async |log: &mut RaftLog, index| {
            let appended = log.blocking_append([entry(2, index, 10_000)]);
            tokio::time::timeout(Duration::from_secs(1), appended).await
        };
        while let Ok(appended) = append(&mut log, next).await {
            appended.unwrap();
            next += 1;
        }
        assert!(next > 12, "the reserve is too small: entry {next} had to wait");
        assert!(disk.stats().refused_as_full > 0);
        disk.set_capacity(None);
        // The change that waited comes first.
        log.save_vote(&Vote::new(3, OTHER)).await.unwrap();
        drop(log);
        let content = Content::of(&mut open(&disk)).await;
        assert_eq!((content.last(), content.vote), (id(2, next), Some(Vote::new(3, OTHER))));
    });
}

/// Otherwise a broker with a full disk could not stop.
#[test]
fn voter_can_stop_on_a_full_disk() {
    let disk = disk_with_metadata(1);
    let log = create(&disk);
    disk.set_capacity(Some(disk.used_bytes()));
    let mut waiting = log.clone();
    run(async {
        // Larger than the reserve.
        let mut appending = Box::pin(waiting.blocking_append([entry(2, 7, 300_000)]));
        let waited = tokio::time::timeout(Duration::from_millis(100), &mut appending).await;
        assert!(waited.is_err(), "{waited:?}");
        log.fail_if_full();
        let refused = appending.await.unwrap_err();
        assert!(refused.to_string().contains("not enough space"), "{refused}");
    });
}

#[test]
fn failed_sync_ends_a_voter() {
    let disk = disk_with_metadata(1);
    let mut log = create(&disk);
    disk.fail_sync(1);
    run(async {
        let failed = log.blocking_append([entry(2, 7, 10)]).await.unwrap_err();
        assert!(failed.to_string().contains("cannot sync"), "{failed}");
        let writes = disk.writes();
        log.save_vote(&Vote::new(2, OTHER)).await.unwrap_err();
        log.purge(id(1, 6)).await.unwrap_err();
        assert_eq!(disk.writes(), writes);
    });
}

#[test]
fn gap_in_a_voters_log_is_refused() {
    let mut log = create(&disk_with_metadata(1));
    let refused = run(log.blocking_append([entry(2, 8, 10)])).unwrap_err();
    assert!(refused.to_string().contains("found entry 8, expected 7"), "{refused}");
}

/// A snapshot has replaced entries of an earlier leader, and the broker was killed before they were
/// removed.
#[test]
fn purge_removes_entries_of_an_earlier_leader() {
    let mut log = create(&disk_with_metadata(1));
    run(async {
        log.blocking_append((7..12).map(|index| entry(2, index, 10))).await.unwrap();
        log.purge(id(3, 9)).await.unwrap();
        assert!(log.try_get_log_entries(..).await.unwrap().is_empty());
        log.blocking_append([entry(3, 10, 10)]).await.unwrap();
    });
}

#[test]
fn messages_to_other_voters_are_limited() {
    let mut log = create(&disk_with_metadata(1));
    run(async {
        log.blocking_append((7..12).map(|index| entry(2, index, 600_000))).await.unwrap();
        assert_eq!(log.limited_get_log_entries(7, 12).await.unwrap().len(), 1);
        assert_eq!(log.try_get_log_entries(7..12).await.unwrap().len(), 5);
    });
}

#[test]
fn damaged_log_of_a_voter_is_refused() {
    let disk = disk_with_metadata(1);
    assert!(RaftLog::open(&files(&disk), &folder()).unwrap().is_none());
    let mut log = create(&disk);
    run(async {
        log.save_vote(&Vote::new(2, OTHER)).await.unwrap();
        log.save_vote(&Vote::new(3, OTHER)).await.unwrap();
    });
    drop(log);
    let refused = || {
        let before = disk.read_small(&file(), 1 << 20).unwrap();
        let error = RaftLog::open(&files(&disk), &folder()).unwrap_err();
        assert_eq!(disk.read_small(&file(), 1 << 20).unwrap(), before);
        let text = error.to_string();
        assert!(text.contains("/data/metadata/raft/voter.log"), "{text}");
        error
    };
    for position in [0, 20, 30, 60, 90] {
        disk.flip_bit(&file(), position, 1).unwrap();
        let error = refused();
        assert!(matches!(error, MetadataLogError::DamagedVoter { .. }), "{position}: {error}");
        assert!(error.to_string().contains("remove the folder /data/metadata/raft"), "{error}");
        disk.flip_bit(&file(), position, 1).unwrap();
    }
    drop(open(&disk));
    let whole = disk.read_small(&file(), 1 << 20).unwrap();
    disk.open(&file()).unwrap().set_length(10).unwrap();
    assert!(matches!(refused(), MetadataLogError::DamagedVoter { .. }));

    // A valid head with format 2, like that of a later release.
    let mut head = whole[..28].to_vec();
    head[9] = 2;
    let checksum = crc32fast::hash(&head[..24]);
    head[24..].copy_from_slice(&checksum.to_be_bytes());
    disk.open(&file()).unwrap().write_at(0, &[&head]).unwrap();
    assert!(matches!(refused(), MetadataLogError::Format { found: 2, .. }));
}

/// Writes every kind of item.
async fn write_golden(folder: &Path) -> Content {
    let files: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
    let mut log = RaftLog::create(&files, folder, VOTER, LAST).unwrap();
    let blank = |index| Entry { log_id: id(2, index), payload: EntryPayload::Blank };
    let voters = Membership::new_with_defaults(vec![[VOTER].into(), [VOTER, OTHER].into()], []);
    let voters = Entry { log_id: id(2, 9), payload: EntryPayload::Membership(voters) };
    log.save_vote(&Vote::new_committed(2, VOTER)).await.unwrap();
    log.blocking_append([blank(7), entry(2, 8, 5)]).await.unwrap();
    log.blocking_append([voters, blank(10)]).await.unwrap();
    log.truncate_after(Some(id(2, 9))).await.unwrap();
    log.purge(id(2, 7)).await.unwrap();
    Content::of(&mut log).await
}

/// `BLESS=1` updates the file. Use it only until a release has written this format.
#[test]
fn golden_log_of_a_voter_opens_and_is_written() {
    let temp = tempfile::tempdir().unwrap();
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/golden/voter/raft/voter.log");
    let expected = run(write_golden(temp.path()));
    let written = fs::read(temp.path().join("raft/voter.log")).unwrap();
    if std::env::var_os("BLESS").is_some() {
        fs::create_dir_all(golden.parent().unwrap()).unwrap();
        fs::write(&golden, &written).unwrap();
    }
    assert!(written == fs::read(&golden).unwrap(), "the file differs from {}", golden.display());
    let files: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
    let mut log = RaftLog::open(&files, temp.path()).unwrap().unwrap();
    assert_eq!(run(Content::of(&mut log)), expected);
}

#[test]
fn vote_rises_to_the_term_of_committed_entries() {
    let disk = disk_with_metadata(1);
    let cast = Vote::new(3, OTHER);
    run(async {
        let mut log = create(&disk);
        log.save_vote(&cast).await.unwrap();
        log.raise_term(Term::new(3)).await.unwrap();
        assert_eq!(log.read_vote().await.unwrap(), Some(cast), "a current vote stays");
        log.raise_term(Term::new(5)).await.unwrap();
    });
    let vote = run(open(&disk).read_vote()).unwrap().unwrap();
    assert_eq!(vote.leader_id.term, 5);
    assert!(vote > Vote { committed: true, ..cast }, "the deposed leader is refused");
}
