//! Records that the journal had synced at the last checkpoint survive a power failure, or are
//! reported as damaged, whatever happens to the journal's files.

use thalweg_protocol::Offset;
use thalweg_storage::SyncedMetadata;
use thalweg_storage::fs::FileSystem;

use super::bench::{BLOCK_BYTES, Bench, partition, path};

const RECORDS: i64 = 6;

const FILES: [&str; 3] = ["journal/000.journal", "journal/001.journal", "journal.checkpoint"];

#[derive(Clone, Copy, Debug)]
enum Loss {
    Missing,
    ShortenedTo(usize),
    ZeroedBlock(usize),
    BlockOfSibling(usize),
    /// A copy from before the last frames.
    OlderCopy,
    /// A copy from before the last restart.
    CopyOfEarlierJournal,
}

fn losses() -> Vec<Loss> {
    let in_block = |block| {
        [
            Loss::ShortenedTo(block * BLOCK_BYTES),
            Loss::ZeroedBlock(block),
            Loss::BlockOfSibling(block),
        ]
    };
    let whole = [Loss::Missing, Loss::OlderCopy, Loss::CopyOfEarlierJournal];
    (0..4).flat_map(in_block).chain(whole).collect()
}

fn write_synced_ends(bench: &Bench) {
    let ends = bench.logs.iter().map(|log| (log.partition(), log.reader().synced_end()));
    bench.dir.write_synced_ends(ends).unwrap();
}

fn replace(bench: &Bench, name: &str, content: Option<&[u8]>) {
    let disk = &bench.machine.disk;
    let file = path(name);
    disk.remove(&file).unwrap();
    if let Some(content) = content {
        let created = disk.create(&file).unwrap();
        created.write_at(0, &[content]).unwrap();
        created.sync().unwrap();
    }
    disk.sync_folder(file.parent().unwrap()).unwrap();
}

/// Two logs with a record in the journal for each offset, whose file `name` has suffered `loss`.
fn after_loss(name: &str, loss: Loss, has_checkpoint: bool) -> Bench {
    let commit_to_both = |bench: &mut Bench, count| {
        for _ in 0..count {
            while bench.dir.maintain_journal() {}
            bench.append(0, 100);
            bench.append(1, 100);
            assert!(bench.round().unwrap().iter().all(Option::is_some));
        }
    };
    let mut earlier = Bench::new(2);
    commit_to_both(&mut earlier, RECORDS);
    let mut bench = Bench::new(2);
    commit_to_both(&mut bench, 2);
    let older = bench.content(name);
    commit_to_both(&mut bench, RECORDS - 2);
    if has_checkpoint {
        write_synced_ends(&bench);
    }
    let mut content = bench.content(name);
    let sibling = bench.content(if name == FILES[0] { FILES[1] } else { FILES[0] });
    let mut overwrite = |block: usize, source: &[u8]| {
        let pairs = content.iter_mut().zip(source).skip(block * BLOCK_BYTES).take(BLOCK_BYTES);
        pairs.for_each(|(byte, new)| *byte = *new);
    };
    match loss {
        Loss::Missing => {}
        Loss::ZeroedBlock(block) => overwrite(block, &vec![0; sibling.len()]),
        Loss::BlockOfSibling(block) => overwrite(block, &sibling),
        Loss::ShortenedTo(bytes) => content.truncate(bytes),
        Loss::OlderCopy => content = older,
        Loss::CopyOfEarlierJournal => content = earlier.content(name),
    }
    replace(&bench, name, (!matches!(loss, Loss::Missing)).then_some(&content[..]));
    bench
}

/// Whether each record of both logs is readable, or in a damaged range.
fn accounts_for_all(bench: &Bench) -> bool {
    (0..2).all(|log| {
        let readable = bench.readable(log);
        let damaged = bench.logs[log].reader().bad_ranges();
        let is_damaged =
            |offset| damaged.iter().any(|it| (it.from..it.next_good).contains(&offset));
        (0..RECORDS).all(|offset| readable.contains(&offset) || is_damaged(Offset::new(offset)))
    })
}

/// The losses after which records are missing without a trace in their log, also after a second
/// restart.
fn silent_losses(has_checkpoint: bool) -> Vec<(&'static str, Loss)> {
    let is_silent = |(name, loss): &(&str, Loss)| {
        let bench = after_loss(name, *loss, has_checkpoint);
        let damages_checkpoint =
            matches!(loss, Loss::ShortenedTo(0) | Loss::ZeroedBlock(0) | Loss::BlockOfSibling(0));
        if *name == FILES[2] && damages_checkpoint {
            // See `damaged_checkpoint_stops_the_start`.
            return false;
        }
        let bench = bench.cut_power();
        !accounts_for_all(&bench) || !accounts_for_all(&bench.cut_power())
    };
    let all = FILES.into_iter().flat_map(|name| losses().into_iter().map(move |loss| (name, loss)));
    all.filter(is_silent).collect()
}

#[test]
fn no_loss_of_the_journal_is_silent() {
    let silent = silent_losses(true);
    assert!(silent.is_empty(), "{silent:?}");
    assert!(silent_losses(false).len() >= 5, "the journal alone does not know its end");
}

#[test]
fn checkpoint_of_another_journal_keeps_the_files() {
    let bench = after_loss(FILES[2], Loss::CopyOfEarlierJournal, true).cut_power();
    assert!(bench.damage().unwrap().contains("different journals"));
    assert!(bench.machine.disk.exists(&path("journal.damaged/000.journal")));
}

#[test]
fn truncated_records_are_not_missed() {
    let mut bench = Bench::new(1);
    (0..3).for_each(|_| bench.commit(0));
    write_synced_ends(&bench);
    bench.logs[0].truncate(Offset::new(1), bench.machine.clock()).unwrap();
    let bench = bench.cut_power();
    assert_eq!(bench.logs[0].log_end(), Offset::new(1));
    assert!(bench.logs[0].reader().bad_ranges().is_empty());
}

/// An earlier release moves the recovery point, and leaves the synced end.
#[test]
fn synced_end_counts_only_with_its_recovery_point() {
    let mut bench = Bench::new(1);
    bench.commit(0);
    let reader = bench.logs[0].reader();
    reader.sync().unwrap();
    (0..2).for_each(|_| bench.commit(0));
    write_synced_ends(&bench);
    assert_eq!(bench.dir.synced_end(partition(0)), Offset::new(3));
    bench.dir.write_recovery_points(|| [reader.recovery_mark()]).unwrap();
    assert_eq!(bench.dir.synced_end(partition(0)), Offset::new(1));
}

/// The golden files were written from `docs/formats/disk-format.md`, not by this code.
#[test]
fn synced_ends_are_golden_and_written_once() {
    const METADATA: SyncedMetadata = SyncedMetadata { index: 412, brokers: 1 };
    let mut bench = Bench::new(2);
    (0..3).for_each(|_| bench.commit(1));
    let write = || {
        write_synced_ends(&bench);
        bench.dir.write_synced_metadata(METADATA).unwrap();
        bench.machine.disk.writes()
    };
    assert_eq!(write(), write(), "an idle broker writes nothing");
    let bench = bench.cut_power();
    let golden = include_bytes!("../../golden/synced/synced-end.checkpoint");
    assert_eq!(bench.content("synced-end.checkpoint"), golden);
    let golden = include_bytes!("../../golden/synced/metadata.checkpoint");
    assert_eq!(bench.content("metadata.checkpoint"), golden);
    assert_eq!(bench.dir.synced_metadata(), Some(METADATA));
}
