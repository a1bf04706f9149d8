//! The codes of `thalweg export run`.
//!
//! A refusal stops one table. The other tables of the run go on.

use crate::code::codes;

pub const SKIP_DAMAGED: &str = "--skip-damaged";

const NEW_HISTORY: &str = "; export it to another place, or keep the table's rows and continue \
     with `--new-history --from POSITION`";

codes! {
    /// The topic was deleted and created again, or this is another cluster. The export continues by
    /// itself if it finds the table's last records in the topic, as in a mirror or after a restore.
    OTHER_TOPIC = "other-topic", Unknown, Refuse,
        "topic {subjects} is not the topic from which its table was written", NEW_HISTORY,
        hint: "if the earlier topic is in the trash, `thalweg trash restore` brings it back";

    /// The log has lost records that the table has, as after a restore from a backup or an unclean
    /// election. Their offsets may belong to other records by now.
    OTHER_HISTORY = "other-history", Lost, Refuse,
        "the log of {subjects} has another history than its table: {cause}", NEW_HISTORY;

    /// Retention never waits for an export. The table lists these offsets as a gap.
    DELETED_RECORDS = "deleted-records", Lost, Report,
        "the table lacks {subjects}, because these records were deleted before their export",
        "; export more often, or keep the topic's records longer";

    /// The other partitions go on. With `--follow`, this partition waits for its repair.
    DAMAGED_LOG = "damaged-log", Unknown, RefuseUnlessLeftOut(SKIP_DAMAGED),
        "the log is damaged in {subjects}",
        "; wait for its repair, which `thalweg cluster check` shows, or give up these records with \
         --skip-damaged";

    /// The table lists these offsets as a gap. A later repair does not add their rows.
    SKIPPED_DAMAGE = "skipped-damage", Lost, ChosenBy(SKIP_DAMAGED),
        "the table lacks {subjects}, because the log is damaged there", "";

    FOREIGN_PREFIX = "foreign-prefix", Unknown, Refuse,
        "{subjects} is in use: {cause}", "; export to an empty folder or prefix";

    /// Only the condition on that write keeps two exporters from adding the same records.
    NO_CONDITIONS = "no-conditions", Unknown, Refuse,
        "the store of {subjects} accepts a write with an outdated version",
        "; use a store that supports conditional writes, or commit to a catalog";
}
