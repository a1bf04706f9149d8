//! Opens the logs whose directories are committed. A missing folder is never created again.

use thalweg_config::TopicOverrides;
use thalweg_partition::{Directory, PartitionError, on_threads};
use thalweg_runtime::parallel_for_each;
use thalweg_storage::{Log, RecoveryReport};

use super::Assignment;
use super::folders::{Folders, OpenLog};
use super::lost_frames::log_lost_records;
use super::plan::WantedReplica;
use super::strays::{restore_metadata, restore_stray};

/// The logs that share their syncs. The metrics show the progress after each such part.
const PART_LOGS_MAX: usize = 1024;

/// A log, or the reason why it cannot be opened.
pub(super) type Opened = Result<OpenLog, String>;

impl Folders {
    /// Returns one result for each replica.
    pub(super) fn open(
        &mut self,
        wanted: &[WantedReplica],
        defaults: &TopicOverrides,
    ) -> Vec<Opened> {
        let began = self.options.clock.now();
        let mut results = Vec::with_capacity(wanted.len());
        for part in wanted.chunks(PART_LOGS_MAX) {
            results.extend(self.open_part(part, defaults));
            for dir in part.iter().filter_map(|wanted| self.options.directory(wanted.directory)) {
                dir.metrics().recovery.seconds.set(self.options.clock.now().since(began));
            }
        }
        results
    }

    fn open_part(&mut self, wanted: &[WantedReplica], defaults: &TopicOverrides) -> Vec<Opened> {
        let threads_max = self.options.threads_max;
        let prepared = parallel_for_each(wanted, threads_max, |wanted| {
            let directory = self.options.directory(wanted.directory)?;
            restore_stray(directory.dir(), wanted.topic_partition);
            restore_metadata(directory.dir(), wanted);
            Some(self.wanted_log(wanted, directory, defaults))
        });
        let prepared: Vec<_> = prepared.into_iter().flatten().collect();
        let now = self.options.clock.stamp();
        let mut logs = Log::open_many(&prepared, now, &on_threads(threads_max)).into_iter();
        let conclude = |wanted: &WantedReplica| -> Opened {
            let id = wanted.directory;
            let directory = self.options.directory(id).cloned().ok_or_else(|| {
                format!("its log directory {id} is not among data_dirs; is the disk mounted?")
            })?;
            let opened = logs.next().expect("one result for each log with a directory");
            let (log, report) = opened.map_err(|error| error.to_string())?;
            self.recovered(wanted, &directory, &report);
            self.end_switch(&log, &report)?;
            Ok(self.hold(directory, log))
        };
        wanted.iter().map(conclude).collect()
    }

    fn recovered(&self, wanted: &WantedReplica, directory: &Directory, report: &RecoveryReport) {
        let was_switched = matches!(
            self.options.table.get(wanted.topic_partition),
            Err(PartitionError::ChangesDisk { .. })
        );
        let was_clean = directory.dir().was_clean() || was_switched;
        let recovery = &directory.metrics().recovery;
        recovery.opened(was_clean, report.truncated_bytes, report.bad_ranges.len());
        let is_sole = wanted.entry.is_only_copy(self.options.broker);
        if !was_clean && is_sole && wanted.entry.leader == self.options.broker {
            self.options.metrics.broker.unclean_starts.increment(1);
        }
        log_lost_records(wanted, directory.dir(), report);
        if report.has_corrected_epochs {
            tracing::warn!(
                partition = wanted.name(),
                "leader-epoch-checkpoint was damaged, and is rebuilt from the batches; check the disk",
            );
        }
        for base_offset in &report.outdated_segments {
            tracing::error!(
                partition = wanted.name(),
                %base_offset,
                "a segment from before a compaction is back, and may have deleted keys; it is set aside as a .cut file. \
                 Restore only whole data folders, into an empty folder",
            );
        }
        if let Some(missing) = report.missing_start {
            tracing::error!(
                partition = wanted.name(),
                from = %missing.from,
                next_good = %missing.next_good,
                "segment files are missing, and no deletion explains that; their records are copied from another replica. \
                 If none has them, stop the broker and restore the files, or give the records up with \
                 `thalweg topic delete-records --before {offset}`",
                offset = missing.next_good,
            );
        }
        if report.truncated_bytes > 0
            || report.bad_ranges.iter().any(|range| Some(*range) != report.missing_start)
            || report.may_have_lost_suffix
        {
            let finding = if report.truncated_bytes > 0 {
                "the truncated bytes were saved beside it"
            } else {
                "records are missing or damaged, so check the disk. If segment files are missing \
                 and no other replica has them, stop the broker and restore the files"
            };
            tracing::warn!(
                partition = wanted.name(),
                kept_batches = report.kept_batches,
                cut_bytes = report.truncated_bytes,
                may_have_lost_suffix = report.may_have_lost_suffix,
                bad_ranges = ?report.bad_ranges,
                "recovered the log; {finding}",
            );
        }
    }
}

impl Assignment {
    /// Takes a replica offline whose log could not be opened.
    pub(super) fn not_opened(&mut self, wanted: &WantedReplica, reason: String) {
        if self.repeat_lost_switch(wanted) {
            return;
        }
        if self.gives_up(wanted) {
            return self.give_up(wanted, &reason);
        }
        // A recovery may need a new file, which it gets once there are space and inodes.
        if self.options.directory(wanted.directory).is_some_and(|it| it.dir().is_full()) {
            self.pending.insert(wanted.topic_partition);
        }
        let reason = self.with_remedy(wanted, reason);
        self.offline(wanted, reason);
    }

    /// Adds to the reason why a log cannot be opened where else its records may be.
    fn with_remedy(&self, wanted: &WantedReplica, mut reason: String) -> String {
        if let Some(dir) = self.folder_elsewhere(wanted) {
            reason = format!(
                "{reason}; {} has a folder of that name. If you have moved it there, stop the broker \
                 and move it back; `thalweg cluster move-disk` moves replicas",
                dir.path().display()
            );
        }
        if wanted.entry.replicas.len() == 1 {
            return reason;
        }
        format!(
            "{reason} (this replica is copied again from another broker after `heal_after_ms`, or at once by \
             `thalweg cluster rebuild {broker}`)",
            broker = self.options.broker
        )
    }
}
