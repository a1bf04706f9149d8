//! Records leave the journal's files after a few ticks, at any rate of appends.

use fastrand::Rng;
use thalweg_storage::fs::FileSystem;

use super::bench::{Bench, path};

/// Only this record has such a long run of equal bytes.
const LONG_BYTES: usize = 500;

fn has_long_record(bench: &Bench) -> bool {
    let disk = &bench.machine.disk;
    disk.list(&path("journal")).unwrap().iter().any(|file| {
        let content = disk.durable_bytes(file).unwrap();
        content.split(|byte| *byte != b'v').any(|run| run.len() >= LONG_BYTES)
    })
}

fn write_back(bench: &Bench) {
    bench.logs[0].reader().sync().unwrap();
    while bench.dir.maintain_journal() {}
}

fn commit_some(bench: &mut Bench, count: u8) {
    for _ in 0..count {
        bench.commit(0);
        write_back(bench);
    }
}

#[test]
fn record_is_erased_within_six_ticks() {
    for seed in 0..100 {
        let mut rng = Rng::with_seed(seed);
        let mut bench = Bench::new(1);
        commit_some(&mut bench, rng.u8(0..9));
        bench.append(0, LONG_BYTES);
        bench.round().unwrap();
        assert!(has_long_record(&bench), "vacuous: seed {seed}");
        let rate = rng.u8(0..4);
        for _ in 0..6 {
            write_back(&bench);
            commit_some(&mut bench, rng.u8(0..=rate));
            bench.dir.tick_journal();
            while bench.dir.erase_old_frames() {}
        }
        assert!(!has_long_record(&bench), "seed {seed}");
        bench.commit(0);
        // Only the journal has the last record, so its frame must stay.
        for _ in 0..6 {
            bench.dir.tick_journal();
            while bench.dir.maintain_journal() || bench.dir.erase_old_frames() {}
        }
        let written = bench.readable(0);
        let bench = bench.cut_power();
        assert_eq!((bench.readable(0), bench.damage()), (written, None), "seed {seed}");
    }
}
