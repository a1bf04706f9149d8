//! Commits to our own tables.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
use iceberg::spec::{Operation, PrimitiveType};
use thalweg_safeguards::defects::{Defect, plant};
use thalweg_tiering::{
    Condition, ObjectContent, ObjectListing, ObjectRange, ObjectVersion, SimFaults, SimStore,
    Store, StoreFuture,
};

use super::fixture::{
    POINTER, add_numbers, append, create, next_number, next_rows, numbers, schema, simulated,
    tables_of,
};
use crate::table::{Change, Commit, Table, Tables, Totals, version_of};

const LATE: SimFaults = SimFaults { refused: 0, unconfirmed: 0, late: 100, damaged: 0 };
const UNCONFIRMED: SimFaults = SimFaults { refused: 0, unconfirmed: 100, late: 0, damaged: 0 };

/// A store in which only the writes of the pointer have faults.
#[derive(Debug)]
struct FaultyPointer {
    store: SimStore,
    faults: SimFaults,
    /// The number of further writes that have faults.
    remaining: AtomicU32,
}

impl Store for FaultyPointer {
    fn put(&self, key: &str, bytes: Bytes, condition: Condition) -> StoreFuture<ObjectVersion> {
        let take = |left: u32| left.checked_sub(1);
        let strikes = key == POINTER
            && self.remaining.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok();
        self.store.set_faults(if strikes { self.faults } else { SimFaults::default() });
        let store = self.store.clone();
        let written = store.put(key, bytes, condition);
        Box::pin(async move {
            let result = written.await;
            store.set_faults(SimFaults::default());
            result
        })
    }

    fn get(&self, key: &str, part: ObjectRange) -> StoreFuture<ObjectContent> {
        self.store.get(key, part)
    }

    fn list(&self, folder: &str) -> StoreFuture<ObjectListing> {
        self.store.list(folder)
    }

    fn delete(&self, key: &str) -> StoreFuture<()> {
        self.store.delete(key)
    }
}

/// A new table, whose next write of the pointer has these faults.
async fn table_with_fault(store: &SimStore, faults: SimFaults) -> Table {
    create(&simulated(store)).await;
    let faulty = FaultyPointer { store: store.clone(), faults, remaining: 1.into() };
    create(&Tables::on(Arc::new(faulty), "s3://lake/topics")).await
}

#[tokio::test]
async fn files_have_the_number_of_their_version() {
    let store = SimStore::new(0);
    let tables = simulated(&store);
    let mut table = create(&tables).await;
    append(&mut table, 3).await;
    let pointer = String::from_utf8(store.object(POINTER).unwrap().into()).unwrap();
    assert_eq!(
        table.metadata_location(),
        format!("s3://lake/topics/orders/metadata/{pointer}.metadata.json")
    );
    let version = |key: &String| version_of(key.rsplit('/').next().unwrap());
    let versions: Vec<_> = store.keys().iter().map(version).collect();
    assert_eq!(versions, [Some(2), Some(1), Some(2), Some(2), Some(2), None]);
    assert_eq!(numbers(&tables).await, [0, 1, 2]);
}

#[test]
fn names_of_other_programs_have_no_version() {
    let random = "0123456789abcdef0123456789abcdef";
    assert_eq!(version_of(&format!("123456-{random}.parquet#1")), Some(123_456));
    for name in [
        format!("00001-{random}.txt"),
        format!("1-{random}.parquet"),
        format!("+0001-{random}.parquet"),
        "00001-01234567-89ab-cdef-0123-456789abcdef.metadata.json".to_owned(),
        "version-hint.text#1".to_owned(),
    ] {
        assert_eq!(version_of(&name), None, "{name}");
    }
}

#[tokio::test]
async fn loser_gets_the_newest_version_and_deletes_its_files() {
    let store = SimStore::new(0);
    let tables = simulated(&store);
    let mut winner = create(&tables).await;
    let mut loser = create(&tables).await;
    append(&mut winner, 2).await;
    append(&mut winner, 1).await;
    let keys = store.keys();
    let change = next_rows(&loser, 5).await.unwrap();
    assert_eq!(loser.commit(&change).await.unwrap(), Commit::Conflict);
    assert_eq!(store.keys(), keys);
    assert_eq!(loser.commit(&change).await.unwrap(), Commit::Conflict);
    append(&mut loser, 1).await;
    assert!(winner.refresh().await.unwrap());
    assert!(!winner.refresh().await.unwrap());
    assert_eq!(numbers(&tables).await, [0, 1, 2, 3]);
}

#[tokio::test]
async fn commit_without_a_response_is_recognized() {
    let store = SimStore::new(0);
    let mut table = table_with_fault(&store, UNCONFIRMED).await;
    append(&mut table, 2).await;
    assert_eq!(store.counts().faults, 1);
    assert_eq!(numbers(&simulated(&store)).await, [0, 1]);
}

#[tokio::test]
async fn late_commit_and_its_repetition_count_once() {
    for lands_first in [true, false] {
        let store = SimStore::new(0);
        let mut table = table_with_fault(&store, LATE).await;
        let change = next_rows(&table, 2).await.unwrap();
        assert!(table.commit(&change).await.unwrap_err().is_transient());
        assert!(!lands_first || store.apply_late());
        assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
        assert!(lands_first || store.apply_late());
        append(&mut table, 1).await;
        assert_eq!(numbers(&simulated(&store)).await, [0, 1, 2]);
    }
}

#[tokio::test]
async fn late_commit_below_later_commits_keeps_its_files() {
    // After twelve commits, the metadata no longer names the version of the late commit.
    for later in [1, 12] {
        let store = SimStore::new(0);
        let mut table = table_with_fault(&store, LATE).await;
        let change = next_rows(&table, 2).await.unwrap();
        table.commit(&change).await.unwrap_err();
        assert!(store.apply_late());
        let mut other = create(&simulated(&store)).await;
        for _ in 0..later {
            append(&mut other, 1).await;
        }
        assert_eq!(table.commit(&change).await.unwrap(), Commit::Conflict);
        assert_eq!(numbers(&simulated(&store)).await, Vec::from_iter(0..2 + later));
    }
}

/// Two writers take random steps. Returns whether each number is one row in the end.
async fn race(seed: u64) -> bool {
    let store = SimStore::new(seed);
    let tables = simulated(&store);
    let mut writers: [(Table, Option<Change>); 2] =
        [(create(&tables).await, None), (create(&tables).await, None)];
    let mut random = fastrand::Rng::with_seed(seed);
    let mut confirmed = 0;
    let mut conflicts = 0;
    store.set_faults(SimFaults { refused: 3, unconfirmed: 5, late: 5, damaged: 0 });
    for _ in 0..80 {
        let (table, pending) = &mut writers[random.usize(..2)];
        match (random.u8(..10), pending.take()) {
            (0, _) => drop(table.refresh().await),
            (1, change) => {
                store.apply_late();
                *pending = change;
            }
            (_, None) => *pending = next_rows(table, random.i64(1..4)).await.ok(),
            (_, Some(change)) => match table.commit(&change).await {
                Ok(Commit::Done) => confirmed = confirmed.max(next_number(table)),
                Ok(Commit::Conflict) => conflicts += 1,
                Err(error) => {
                    assert!(error.is_transient(), "{error}");
                    *pending = Some(change);
                }
            },
        }
    }
    store.set_faults(SimFaults::default());
    while store.apply_late() {}
    assert!(store.counts().faults > 0 && confirmed > 0);
    let end = next_number(&create(&tables).await);
    conflicts > 0 && end >= confirmed && numbers(&tables).await == Vec::from_iter(0..end)
}

#[tokio::test]
async fn two_writers_with_faults_add_each_row_once() {
    for seed in 0..8 {
        assert!(race(seed).await, "seed {seed}");
    }
}

/// Returns the rows after a late commit has reached the store behind a confirmed commit.
async fn rows_after_overtaken_commit() -> Vec<i64> {
    let store = SimStore::new(0);
    let mut table = table_with_fault(&store, LATE).await;
    let change = next_rows(&table, 1).await.unwrap();
    table.commit(&change).await.unwrap_err();
    append(&mut table, 3).await;
    assert!(store.apply_late());
    numbers(&simulated(&store)).await
}

#[tokio::test]
async fn late_commit_cannot_undo_a_confirmed_commit() {
    assert_eq!(rows_after_overtaken_commit().await, [0, 1, 2]);
}

#[tokio::test]
async fn unconditional_pointer_loses_confirmed_rows() {
    let _defect = plant(Defect::UnconditionalPointer);
    assert_eq!(rows_after_overtaken_commit().await, [0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn writers_on_a_folder_exclude_each_other() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("file://{}", folder.path().display());
    let tables = || tables_of(&["--to", &url]).unwrap();
    let writers = [tables(), tables(), tables()].map(|tables| {
        tokio::spawn(async move {
            let mut table = create(&tables).await;
            let mut confirmed = 0;
            while confirmed < 3 {
                let change = next_rows(&table, 1).await.unwrap();
                confirmed += i32::from(table.commit(&change).await.unwrap() == Commit::Done);
            }
        })
    });
    for writer in writers {
        writer.await.unwrap();
    }
    assert_eq!(numbers(&tables()).await, Vec::from_iter(0..9));
}

#[tokio::test]
async fn schema_keeps_its_ids_and_needs_no_file() {
    let tables = simulated(&SimStore::new(0));
    let mut table = create(&tables).await;
    let wider = schema(&[(7, "total", PrimitiveType::Int), (1, "number", PrimitiveType::Long)]);
    let mut change = table.change(Operation::Append);
    change.schema = Some(wider.clone());
    change.properties.insert("next".to_owned(), "5".to_owned());
    assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
    let mut table = create(&tables).await;
    assert_eq!(table.schema().as_struct(), wider.as_struct());
    assert_eq!(table.metadata().last_column_id(), 7);
    assert_eq!(table.metadata().snapshots().len(), 0);
    append(&mut table, 1).await;
    assert_eq!(table.metadata().current_snapshot().unwrap().schema_id(), Some(1));
    assert_eq!(numbers(&tables).await, [5]);
}

#[tokio::test]
async fn overwrite_leaves_no_trace_of_removed_files() {
    let store = SimStore::new(0);
    let tables = simulated(&store);
    let mut table = create(&tables).await;
    for _ in 0..11 {
        append(&mut table, 2).await;
    }
    let outdated = table.files().await.unwrap().remove(1);
    let mut change = table.change(Operation::Overwrite);
    change.removed = table.files().await.unwrap()[..1].to_vec();
    change.expired = table.metadata().snapshots().map(|it| it.snapshot_id()).collect();
    change.schema =
        Some(schema(&[(1, "number", PrimitiveType::Long), (2, "b", PrimitiveType::Int)]));
    add_numbers(&table, &mut change, vec![1]).await.unwrap();
    assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
    assert_eq!(numbers(&tables).await, Vec::from_iter(1..22));
    assert_eq!(table.metadata().snapshots().len(), 1);
    assert_eq!(table.metadata().schemas_iter().len(), 1);
    let manifests = table.manifests().await.unwrap();
    assert!(manifests.iter().all(|manifest| !manifest.has_deleted_files()));
    let files = table.files().await.unwrap();
    assert_eq!(Vec::from_iter(files.iter().map(|it| it.sequence_number)), Vec::from_iter(2..=12));

    let mut change = table.change(Operation::Replace);
    change.removed = vec![outdated];
    let error = table.commit(&change).await.unwrap_err().to_string();
    assert!(error.contains("its manifest is outdated"), "{error}");

    let mut change = table.change(Operation::Overwrite);
    change.removed = files;
    assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
    assert!(numbers(&tables).await.is_empty());
    assert_eq!(table.totals(), Totals { rows: 0, files: 0, bytes: 0 });
}

#[tokio::test]
async fn cost_of_a_commit_does_not_grow() {
    let store = SimStore::new(0);
    let tables = simulated(&store);
    let mut table = create(&tables).await;
    for _ in 0..40 {
        let before = store.counts();
        let mut change = table.change(Operation::Append);
        let start = i64::try_from(table.totals().rows).unwrap();
        for number in start..start + 6 {
            add_numbers(&table, &mut change, vec![number]).await.unwrap();
        }
        change.expired = table.metadata().snapshots().map(|it| it.snapshot_id()).collect();
        assert_eq!(table.commit(&change).await.unwrap(), Commit::Done);
        let after = store.counts();
        assert!(after.gets - before.gets <= 11 && after.lists == before.lists);
        assert_eq!(after.puts - before.puts, 6 + 4);
        assert!(table.manifests().await.unwrap().len() <= 12);
        assert!(table.read(table.metadata_location()).await.unwrap().len() < 4000);
    }
    assert_eq!(numbers(&tables).await, Vec::from_iter(0..240));
}
