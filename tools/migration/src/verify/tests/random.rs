//! Random histories of a partition and its mirror. `verify` fails, or each record of the source is
//! in the mirror, is superseded, is counted as lag, or is named. A healthy history has no finding.

use fastrand::Rng;
use thalweg_harness::{histories, totals};

use super::compare;
use crate::tests::{ModelLog, sample};

totals!(differences, named_records, lagging, healthy);

#[derive(Debug, Default)]
struct History {
    source: ModelLog,
    mirror: ModelLog,
    is_compacted: bool,
    has_fault: bool,
}

impl History {
    fn new(random: &mut Rng) -> Self {
        let mut history = Self { is_compacted: random.bool(), ..Self::default() };
        for value in 0..random.u32(5..40) {
            let Self { source, mirror, is_compacted, .. } = &mut history;
            match random.u8(..30) {
                0..17 => source.append(sample(random.u32(..5), value)),
                17..24 => mirror.mirror(source),
                24 | 25 if *is_compacted => source.compact(),
                26 if *is_compacted => mirror.compact(),
                27 => {
                    source.start = source.start.max(random.i64(0..=mirror.end().min(source.end())));
                }
                28 => history.add_fault(random),
                _ => {}
            }
        }
        history
    }

    fn add_fault(&mut self, random: &mut Rng) {
        self.has_fault = true;
        let source_offset = random.i64(self.source.start..=self.source.end());
        let mirror_offset = random.i64(self.mirror.start..=self.mirror.end());
        match random.u8(..4) {
            0 => self.source.start = source_offset,
            1 => self.mirror.start = mirror_offset,
            2 if mirror_offset < self.mirror.end() => self.mirror.remove(mirror_offset),
            _ => self.source.truncate(source_offset),
        }
    }

    /// The offsets below the mirror's end whose records in the source the mirror lacks, and the
    /// offsets that the source has deleted before their copy.
    fn lost_offsets(&self) -> Vec<i64> {
        let copies = self.mirror.records();
        let last_offsets = self.source.last_offsets();
        let end = self.mirror.end();
        let mut lost = self.source.records();
        lost.retain(|offset, sample| {
            let is_superseded = self.is_compacted && last_offsets[&sample.key] != *offset;
            *offset < end && !is_superseded && copies.get(offset) != Some(&*sample)
        });
        let skipped = (end..self.source.start).filter(|_| end > 0);
        lost.into_keys().chain(skipped).collect()
    }
}

fn run(seed: u64, totals: &mut Totals) -> Result<(), String> {
    let history = History::new(&mut Rng::with_seed(seed));
    let History { source, mirror, .. } = &history;
    let result = compare(source, mirror, history.is_compacted);
    if !history.has_fault {
        totals.healthy += 1;
        if !result.as_ref().is_ok_and(|part| part.verdict.findings().is_empty()) {
            return Err(format!("the healthy {history:?} has the result {result:?}"));
        }
    }
    let Ok(part) = result else {
        totals.differences += 1;
        return Ok(());
    };
    for offset in history.lost_offsets() {
        if !part.verdict.names_record("orders", 0, offset) {
            return Err(format!("offset {offset} of {history:?} is not named by {part:?}"));
        }
        totals.named_records += 1;
    }
    let uncopied = (source.start..source.end()).filter(|offset| *offset >= mirror.end()).count();
    totals.lagging += u64::from(uncopied > 0);
    if usize::try_from(part.equal.lag_records) != Ok(uncopied) {
        return Err(format!("the lag of {history:?} is not that of {part:?}"));
    }
    Ok(())
}

#[test]
fn random_mirror_differs_or_each_lost_record_is_named() {
    histories::run_all(500, run);
}
