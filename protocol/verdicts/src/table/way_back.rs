//! The codes of the way back from a migration.

use super::verify;
use crate::code::codes;

codes! {
    /// A cluster leaves out the topics and groups that a user may not describe, without an error.
    HIDDEN = "hidden", Unknown, RefuseWithout("--force"),
        verify::HIDDEN.sentence, "; use an admin's {login}; --force accepts this",
        advises_option: true;
    /// The source counts as open if it has no ACLs, and this command reaches it without a login.
    SOURCE_OPEN = "source-open", Unknown, RefuseUnlessAccepted,
        "this cluster protects its topics with logins, but the source is open, so anybody who \
         reaches it could read and delete the copies",
        "; secure the source first";
    /// `migrate back check` fails if records are missing because of that.
    INTERNAL_NAME = "internal-name", Harmless, Warn,
        "MirrorMaker may leave out topic {topic} as internal, without a message",
        "; then copy its new records with a consumer and a producer";
    TOPIC_DELETED_HERE = "topic-deleted-here", Lost, Report,
        "topic {topic} was deleted here after its promotion, but the source keeps its old records",
        "; to drop them, delete it there before MirrorMaker starts";
    MORE_PARTITIONS = "more-partitions", Unknown, RefuseUnlessAccepted,
        "topic {topic} has more partitions in the source; these are not compared, and groups get \
         no positions in them",
        "; add them here with `thalweg topic alter`";
    /// The command could not rule out `cleanup-differs`.
    SETTINGS_UNREAD = "settings-unread", Unknown, RefuseUnlessAccepted,
        "the source does not tell the retention of {subjects}: {cause}", "";
    /// MirrorMaker copies no settings.
    CLEANUP_DIFFERS = "cleanup-differs", Unknown, RefuseUnlessAccepted,
        "topic {topic}: {setting} is {here} here and {there} in the source, so the source may \
         delete records that are kept here",
        "; change the setting there";
    SOURCE_KEEPS_MORE = "source-keeps-more", Harmless, Warn,
        "topic {topic}: {setting} is {here} here and {there} in the source, which keeps more \
         records",
        "";
    /// The records were written and deleted here. MirrorMaker may have been too late for them.
    DELETED_BEFORE_COPY = "deleted-before-copy", Unknown, Report,
        "partition {partition} of topic {topic} has deleted its records below offset {end}, so the \
         source may lack them",
        "";
    SOURCE_SHORTER = "source-shorter", Lost, RefuseUnlessAccepted,
        "partition {partition} of topic {topic}: the source has lost its records from offset \
         {first} on",
        "; delete the topic there before MirrorMaker gets its starts, so that all records go back";
    /// The deleted records would return.
    DELETED_ONLY_HERE = "deleted-only-here", Lost, Report,
        "partition {partition} of topic {topic}: the source still has records below offset {end}, \
         which are deleted here",
        "";
    DELETED_ONLY_THERE = "deleted-only-there", Lost, Report,
        "partition {partition} of topic {topic}: the source has deleted its records below offset \
         {end}, and MirrorMaker does not bring them back",
        "";
    /// MirrorMaker cannot tell the records of `migrate rescue` from the others.
    RESCUED_RECORDS = "rescued-records", Lost, Report,
        "partition {partition} of topic {topic} has rescued records, which the source gets a \
         second time; groups that are behind the promotion read them twice",
        "";
    RECORDS_ONLY_THERE = "records-only-there", Lost, RefuseWithout("--force"),
        "the source has records that are not here, in {subjects}",
        "; if MirrorMaker has run, it needs no new starts; otherwise {alternative}, or let the \
         groups skip those records with --force",
        advises_option: true;
    /// The first record without a copy counts, and all later records. After a compaction in the
    /// source, the keys without their last values count.
    RECORDS_MISSING = "records-missing", Lost, Refuse,
        "partition {partition} of topic {topic} lacks {records} in the source",
        "; let MirrorMaker run with this topic, and read its log";
    KEYS_DIFFER = "keys-differ", Lost, Refuse,
        "partition {partition} of topic {topic} has keys that are deleted in one cluster only, or \
         whose values differ: {keys}; a tombstone has expired before it was copied, or a producer \
         has written to the source",
        "; while MirrorMaker runs, write their values or tombstones to this partition here; \
         `thalweg migrate back check --output json` lists up to {keys_max} keys";
    /// The missing records may have been copied, and then have expired in the source.
    REMOVED_THERE = "removed-there", Unknown, Report,
        "the source has removed records of partition {partition} of topic {topic}",
        "; if it lacks only those, and nobody needs them, remove them here with `thalweg topic \
         delete-records`";
    /// A group gets the lowest position at which its first unread record may be.
    COMPACTED_THERE = "compacted-there", Unknown, Report,
        "the source has removed records of partition {partition} of topic {topic}, so only the \
         last values of the keys are compared, and groups may repeat records",
        "";
    FOREIGN_RECORDS = "foreign-records", Unknown, Report,
        "partition {partition} of topic {topic}: only the source has {records}; {caveat}a producer \
         has written there, and groups with a later position skip them",
        "";
    /// MirrorMaker repeats some records after each restart.
    REPEATED_RECORDS = "repeated-records", Unknown, Report,
        "partition {partition} of topic {topic}: the source repeats keys and values in {records}, \
         so groups may repeat records; if a producer has written them there, groups with a later \
         position skip them",
        "";
    OFFSETS_UNCOMPARED = "offsets-uncompared", Unknown, Report,
        "partition {partition} of topic {topic}: the comparison leaves out {offsets} of the source \
         (markers, aborted or removed records, or too many repetitions); groups may repeat \
         records, or skip those of a producer that has written there",
        "";
    GROUP_SKIPS = "group-skips", Lost, RefuseWithout("--force"),
        "partition {partition} of topic {topic}: the group would skip {records} that only the \
         source has",
        "; unless it has read them here, publish them again in the source, or lower the position \
         to the first";
    /// The comparison keeps up to four million records that are no first copies.
    GROUP_MAY_SKIP = "group-may-skip", Unknown, RefuseWithout("--force"),
        "partition {partition} of topic {topic}: the source has too many additional records to \
         compare those from offset {first} on, so the group may skip records",
        "";
    /// The group is behind the promotion. Let it catch up here first.
    GROUP_REPEATS_RESCUED = "group-repeats-rescued", Lost, RefuseWithout("--force"),
        "partition {partition} of topic {topic}: the group would read the rescued records twice",
        "";
    POSITION_DELETED = "position-deleted", Lost, RefuseWithout("--force"),
        "partition {partition} of topic {topic}: the position is {first}, but the source begins at \
         offset {end}; the group misses any unread records between",
        "";
    GROUP_FURTHER_THERE = "group-further-there", Lost, RefuseWithout("--force"),
        "partition {partition} of topic {topic}: the position is {first}, but the group has \
         reached offset {end} in the source; a reset repeats records",
        "";
    /// The command could not rule out `group-further-there`.
    GROUP_UNREAD = "group-unread", Unknown, RefuseWithout("--force"),
        "the source does not tell the offsets of group {subjects}: {cause}", "";
    OLD_OFFSET_KEPT = "old-offset-kept", Harmless, Warn,
        "partition {partition} of topic {topic}: the group has no offset here, so it keeps its old \
         offset {offset} in the source",
        "";
    JOBS_UNFINISHED = "jobs-unfinished", Lost, RefuseWithout("--force"),
        "{group} is a queue: its positions are its first unfinished jobs, so later jobs that have \
         finished run again",
        "; let its workers finish all jobs here";
    /// The queue's state cannot be exported, or has the format of another release.
    JOBS_UNREAD = "jobs-unread", Unknown, RefuseWithout("--force"),
        "the jobs of queue {subjects} cannot be read, so finished jobs may run again: {cause}", "";
}
