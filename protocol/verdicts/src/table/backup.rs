//! The codes of `thalweg backup create`, in the order of its stages.

use crate::code::codes;

/// Lets the backup give up what may be the last copy.
pub const PRUNE: &str = "--prune";

/// Lets the backup leave out damaged records.
pub const SKIP_DAMAGED: &str = "--skip-damaged";

const KEEP_OR_PRUNE: &str = "back up into a new folder to keep them, or give them up with --prune";

const GRANT_OR_NAME: &str = "name the topics with --topic, or let an admin run `thalweg user grant \
    NAME --read '*' --monitor` and remove the user's denials";

codes! {
    /// The folder has the backup of another cluster. A restored cluster counts as another cluster.
    OTHER_CLUSTER = "other-cluster", Lost, Refuse,
        "{folder} is a backup of cluster {former}, and the brokers belong to cluster {cluster}",
        ": name another folder";

    /// The cluster runs with older metadata. An update would replace the backup's settings and
    /// groups, and a restored broker would delete records by the outdated settings.
    LOST_METADATA = "lost-metadata", Unknown, Refuse,
        "the cluster has lost metadata, so the backup may have newer settings and groups",
        "", hint: "follow the advice of `thalweg cluster check`, and back up into a new folder \
         until then";

    OUTDATED_SETTINGS = "outdated-settings", Unknown, Report,
        "the cluster has lost metadata, so this backup may have outdated settings, by which a \
         restored broker deletes records",
        "; see `thalweg cluster check`";

    /// An update could not rule out `lost-metadata`. The role `--monitor` allows that check.
    UNCHECKED_UPDATE = "unchecked-update", Unknown, Report,
        "the cluster was not checked for lost metadata, after which an update replaces the \
         backup's settings and groups by outdated ones: {cause}",
        "";

    UNCHECKED_METADATA = "unchecked-metadata", Unknown, Report,
        "the cluster's metadata was not checked: {cause}", "";

    /// The backup has a topic that the user of this run may not see, or that `--topic` does not
    /// name. A pruned topic stays in an earlier state.
    MISSING_TOPIC = "missing-topic", Lost, RefuseWithout(PRUNE),
        "the backup would lose {topics} that this run leaves out: {subjects}",
        "", hint: KEEP_OR_PRUNE,
        accepted: "this run gives up {topics} that it leaves out: {subjects}";

    /// A topic has fewer partitions than in the backup, as after a start from an older data folder.
    MISSING_PARTITION = "missing-partition", Lost, RefuseWithout(PRUNE),
        "the backup would lose partitions of topic {topic} that the cluster has lost",
        "", hint: KEEP_OR_PRUNE,
        accepted: "this run gives up partitions of topic {topic} that the cluster has lost";

    /// The backup has users, but this run has `--without-users`, or the cluster has no security.
    MISSING_USERS = "missing-users", Lost, RefuseWithout(PRUNE),
        "the backup would lose its users, ACLs and quotas", "", hint: KEEP_OR_PRUNE,
        accepted: "this run gives up the backup's users, ACLs and quotas";

    HIDDEN_GROUP = "hidden-group", Lost, RefuseWithout(PRUNE),
        "the backup would lose {groups} for which this user lacks the right describe: {subjects}",
        "", hint: KEEP_OR_PRUNE,
        accepted: "this run gives up {groups} for which this user lacks the right describe: \
         {subjects}";

    HIDDEN_SETTINGS = "hidden-settings", Lost, RefuseWithout(PRUNE),
        "the backup would lose the cluster's settings, for which this user lacks the right \
         describe-configs",
        "", hint: KEEP_OR_PRUNE,
        accepted: "this run gives up the cluster's settings, for which this user lacks the right \
         describe-configs";

    DROPPED_HISTORY = "dropped-history", Lost, RefuseWithout(PRUNE),
        "the backup would lose the older records of {topics} with --without-remote: {subjects}",
        "", hint: KEEP_OR_PRUNE,
        accepted: "this run gives up the older records of {topics} with --without-remote: \
         {subjects}";

    /// A committed transaction has not reached all its partitions within `--timeout`. A restore
    /// would abort it in the other partitions.
    UNFINISHED_COMMIT = "unfinished-commit", Unknown, RefuseUnlessAccepted,
        "the backup may have only a part of the last commit of {subjects}, whose markers were not \
         written in time",
        "; see `thalweg transaction list` and `thalweg cluster check`, and run the command again";

    /// The run has tried several times to end all copies with the same transactions and offsets. Or
    /// the backup has mirrors, in which each partition of a transaction arrives by itself.
    PARTIAL_TRANSACTIONS = "partial-transactions", Unknown, RefuseUnlessAccepted,
        "the backup may have only a part of the latest transactions or their input, because \
         {cause}",
        "; {remedy}";

    INEXACT_QUEUE = "inexact-queue", Lost, Report,
        "the backup has only the start offsets of some partitions, so after a restore these \
         queues repeat the later jobs that they have finished: {subjects}",
        ". A coordinator exports up to 32 MiB of jobs for a queue";

    MISSING_DEAD_LETTERS = "missing-dead-letters", Lost, Report,
        "the backup has queues without their dead-letter topics, which must be created after a \
         restore: {subjects}",
        "";

    HIDDEN_TOPICS = "hidden-topics", Lost, RefuseUnlessAccepted,
        "the backup lacks {topics} that this user may not describe; that number includes internal \
         topics",
        "", hint: GRANT_OR_NAME;

    /// The run could not rule out `hidden-topics`. The role `--monitor` allows that check.
    UNCOUNTED_TOPICS = "uncounted-topics", Unknown, RefuseUnlessAccepted,
        "the backup has only the topics that this user may see, and there may be \
         others: {cause}",
        "", hint: GRANT_OR_NAME;

    /// After a restore, a group without its offsets repeats or skips records.
    UNCOUNTED_GROUPS = "uncounted-groups", Unknown, RefuseUnlessAccepted,
        "the backup may lack groups and queues, because this user may not describe {subjects}",
        "", hint: "let an admin run `thalweg user grant NAME --monitor` and remove the user's \
         denials";

    /// Records were written and deleted between two runs. Update the backup more often than the
    /// topic's retention deletes.
    UNCOPIED_RECORDS = "uncopied-records", Lost, Report,
        "{partition}: offsets {first} to {last} were deleted before any run could copy them", "";

    /// The log is shorter than its copy, or has other records at the copy's end. The causes are an
    /// unclean election, an attach, and a start from an older data folder.
    LOST_RECORDS = "lost-records", Lost, RefuseWithout(PRUNE),
        "{partition}: the backup has records that the cluster has lost",
        ", so it was not changed", hint: KEEP_OR_PRUNE,
        accepted: "{partition}: this run gives up the backup's records that the cluster has lost";

    /// The end of the copy could not be read in the log, so the run has appended to the copy
    /// unchecked. If a broker has started from an older data folder, begin a new backup.
    UNCOMPARED_RECORDS = "uncompared-records", Unknown, Report,
        "{subjects}: the backup was compared with the log only by leader epochs: {cause}", "";

    DAMAGED_FILE = "damaged-file", Harmless, Warn,
        "{subjects}: a file of the backup is missing or damaged; copying all again", "";

    /// The cluster cannot read these records. Wait for their repair if the topic has replicas.
    DAMAGED_RECORDS = "damaged-records", Lost, RefuseWithout(SKIP_DAMAGED),
        "{partition}: offsets {first} to {last} are damaged in the cluster",
        "", hint: "--skip-damaged backs up all other records",
        advises_option: true;

    /// The run copies the whole partition again, as it does for each compacted topic and after an
    /// erasure. It would replace records of the backup by a lost range.
    LAST_COPY = "last-copy", Unknown, RefuseWithout(PRUNE),
        "{partition}: the backup may have the last intact copy of offsets {first} to {last}, \
         which this run would replace",
        "", hint: KEEP_OR_PRUNE,
        accepted: "{partition}: this run gives up offsets {first} to {last}, of which the backup \
         may have the last intact copy";

    /// A run with `--skip-damaged` has left out these records, and no update adds them.
    /// `backup verify` and `backup restore` repeat this warning.
    LOST_RANGE = "lost-range", Lost, Report,
        "{partition}: the backup lacks offsets {first} to {last}, which were damaged in the \
         cluster",
        "; if they are repaired there, back up into a new folder";

    /// A tombstone may have expired while a compacted topic was copied. Raise the topic's
    /// `delete.retention.ms`, and update the backup again.
    SLOW_COPY = "slow-copy", Unknown, Report,
        "{subjects}: the copy took longer than delete.retention.ms, so it may have keys that were \
         deleted meanwhile",
        "";

    /// An unclean election or an attach has put other records at the offsets of finished jobs.
    REPLACED_JOBS = "replaced-jobs", Lost, Refuse,
        "{subjects}: the log was replaced during the run, so a restored queue would skip jobs",
        "", hint: "run the command again";

    UNCOMPARED_JOBS = "uncompared-jobs", Unknown, Report,
        "{subjects}: its queues may skip jobs after a restore, if an attach or an unclean \
         election has happened during this run: the last record was deleted or damaged",
        ". In that case, back up again";

    /// The queue's start offset may belong to records that were replaced before the run. Usually
    /// the leader corrects such an offset first.
    UNCOMPARED_QUEUE = "uncompared-queue", Unknown, Report,
        "{subjects}: queue {queue} may skip jobs after a restore, if an attach or an unclean \
         election has happened since its last worker ran",
        ". In that case, run a worker, and back up again";

    HIDDEN_SCHEMAS = "hidden-schemas", Lost, RefuseUnlessAccepted,
        "the backup lacks the schemas of its records, because this user may not read topic \
         _schemas",
        "", hint: "an admin allows it with `thalweg user grant NAME --read _schemas`";

    ONLY_IN_STORE = "only-in-store", Lost, Report,
        "the older records of tiered topics are only in their store, so this backup does not \
         protect them against the deletion of their topic, nor against the loss of the store",
        "";

    /// The cluster has deleted a topic of the backup. Only the loss of that topic is refused: the
    /// run keeps its last copy, updates all other topics, and then fails. A pruned topic stays in
    /// an earlier state, unless it was empty.
    DELETED_TOPIC = "deleted-topic", Lost, RefuseWithout(PRUNE),
        "the backup is up to date, but it keeps {topics} that the cluster has deleted: {subjects}",
        "",
        hint: "after a mistake, see `thalweg trash list`; otherwise give them up with --prune",
        accepted: "this run gives up {topics} that the cluster has deleted: {subjects}";

    /// The backup follows the deletions of the cluster. Retention is the usual cause, so the
    /// message is only a note. After any other deletion, the records stay in an earlier state.
    DROPPED_RECORDS = "dropped-records", Lost, Report,
        "the backup has dropped records that the cluster no longer has, in {partitions}: {ranges}",
        "";
}
