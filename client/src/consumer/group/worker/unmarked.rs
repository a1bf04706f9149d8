//! Warns when unmarked records of a stream hold back the automatic commits.

use super::GroupTask;

impl GroupTask {
    /// Called before each automatic commit; `is_last` for the one on closing.
    pub(super) fn warn_of_unmarked(&self, is_last: bool) {
        if self.commits.are_manual() || !self.shared.is_stream() {
            return;
        }
        let mut held_back = Vec::new();
        for state in self.shared.buffer().assigned() {
            let offset = state.progress.unfinished().check_standstill(is_last);
            held_back.extend(offset.map(|offset| (state.group_partition(), offset)));
        }
        for (partition, offset) in held_back {
            tracing::warn!(
                group = %self.group,
                %partition,
                %offset,
                "commits stay before a record of the `Stream` that is not marked as done: use `Committer::begin` and `Work::finish` for each record, or `Consumer::process`"
            );
        }
    }
}
