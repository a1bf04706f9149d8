//! Measures opening a log after an unclean stop, for different numbers of batches above its
//! recovery point.
//!
//! Recovery reads nothing below that point, so a log without batches above it is the control.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use thalweg_benches::{TempLog, append, batch, open_log};
use thalweg_protocol::{Offset, TimestampMs};
use thalweg_storage::{CheckpointedState, Log, LogOptions};

const BATCHES: usize = 1_024;
const RECORDS: usize = 64;

fn recovery(criterion: &mut Criterion) {
    let bytes = batch(RECORDS, 1_000);
    let Some(mut temp) = open_log() else { return };
    append(&mut temp.log, &bytes, BATCHES);
    let reader = temp.log.reader();
    assert!(reader.sync().is_ok(), "the benchmark cannot sync its log");
    let end = reader.log_end();
    let TempLog { log, dir, partition, .. } = &temp;
    let options = LogOptions::default();
    let mut group = criterion.benchmark_group("open after an unclean stop");
    group.sample_size(10);
    for tail in [0, 16, BATCHES] {
        let point = Offset::new(end.get() - i64::try_from(tail * RECORDS).unwrap_or(0));
        let checkpointed = CheckpointedState {
            recovery_point: point,
            ..CheckpointedState::from_dir(dir, *partition)
        };
        group.throughput(Throughput::Bytes((tail * bytes.len()) as u64));
        let name = format!("{tail} batches of {} B above the recovery point", bytes.len());
        group.bench_function(name, |bencher| {
            bencher.iter(|| {
                let opened = Log::open_from_state(
                    dir,
                    *partition,
                    options.clone(),
                    &checkpointed,
                    TimestampMs::new(1_000),
                );
                assert!(opened.is_ok_and(|(opened, _)| opened.log_end() == log.log_end()));
            });
        });
    }
    group.finish();
}

criterion_group!(benches, recovery);
criterion_main!(benches);
