//! The codes of `thalweg erase`.
//!
//! Exactly the codes that are reported prevent the result `complete`: an erasure of some copies is
//! better than none, so they refuse nothing. The warnings name copies that the cluster cannot
//! reach. No finding has a condition of the search, or a part of a record.

use crate::code::codes;

pub const EXCLUDE: &str = "--exclude";

codes! {
    /// The condition may be wider than it was meant. On a terminal, the command asks a second
    /// question instead. The size of a topic is its number of offsets, or of records if it is
    /// compacted.
    LARGE_SHARE = "large-share", Lost, RefuseUnlessAccepted,
        "topic {topic} would lose {records}, which is more than a tenth of its {offsets}",
        "; look at them with `thalweg find`",
        accepted: "topic {topic} loses {records}, which is more than a tenth of its {offsets}";

    /// The topic is protected, the user lacks a right, the cluster is not upgraded yet, or the
    /// store of a tiered topic has no conditional writes.
    REFUSED = "refused", Unknown, RefuseUnlessLeftOut(EXCLUDE),
        "topic {topic} refuses the erasure: {cause}", "";

    /// The settings say whether a topic is compacted, and so how its records must be erased.
    HIDDEN_SETTINGS = "hidden-settings", Unknown, RefuseUnlessLeftOut(EXCLUDE),
        "this user lacks the right describe-configs on {subjects}",
        "; an admin adds it for all topics with `thalweg user grant USER --monitor`";

    /// Erasing the last value of a key would bring back an older value.
    COMPACTED_TOPIC = "compacted-topic", Lost, RefuseUnlessLeftOut(EXCLUDE),
        "topic {topic} is compacted, so only whole keys can be erased there",
        "; find the keys with `thalweg find {topic} --format %k`, and name them with --key or \
         --keys-file alone";

    /// The compaction that removes the values of the keys does not wait for that time. So consumers
    /// may miss replaced values of other keys.
    MINIMUM_LAG = "minimum-lag", Lost, RefuseUnlessAccepted,
        "topic {topic} would be compacted at once, despite its min.compaction.lag.ms",
        "; let its consumers catch up first",
        accepted: "topic {topic} is compacted at once, despite its min.compaction.lag.ms";

    UNSEARCHED = "unsearched", Unknown, Report,
        "some records were not searched: {cause}",
        "; repeat the command when they can be read";

    /// A key or a value has a schema, or begins like one that has.
    UNDECODED = "undecoded", Unknown, Report,
        "{records} of topic {topic} could not be decoded, and may match",
        "; `thalweg find` with the same conditions says why",
        hint: "`--schema-registry URL` names their registry, and `--schema-registry off` declares \
         that they have no schema";

    /// An unclean election has put other records at the offsets that were found. They stay.
    LOG_CHANGED = "log-changed", Unknown, Report,
        "the records of {subjects} were replaced during the search", "; repeat the command";

    NOT_ORDERED = "not-ordered", Unknown, Report,
        "the brokers have not accepted the erasure of {subjects}: {cause}",
        "; they do not go on by themselves, so repeat the command";

    /// The tombstones were not written, or a replica may still have older values. An open
    /// transaction and the backlog of a queue hold compaction back.
    NOT_COMPACTED = "not-compacted", Unknown, Report,
        "the compaction of {subjects} is not complete: {cause}", "; repeat the command later";

    /// The erasure finishes without the command. Until then, the records may still be read.
    OPEN_ORDER = "open-order", Unknown, Report,
        "the erasure of {subjects} waits for {copies}",
        "; the brokers go on, and the same command waits for them again";

    /// The broker may have had a replica earlier.
    SILENT_BROKER = "silent-broker", Unknown, Report,
        "there is no answer from {subjects}",
        "; start it, or destroy its disks and remove it with `thalweg cluster remove`";

    OFFLINE_DISK = "offline-disk", Unknown, Report,
        "broker {broker} cannot read {subjects}",
        "; bring the disk back, or destroy it and take it out of the broker's settings";

    /// The broker has set aside a folder, the end of a log or a damaged journal, in case somebody
    /// needs its records.
    STRAY_FILES = "stray-files", Unknown, Report,
        "broker {broker} keeps files that may have the records: {subjects}",
        "; `thalweg cluster stray --topic {topic}` lists them, and --remove deletes them";

    /// The folder of a former replica or of a purged topic, or its part of the journal.
    OLD_FILES = "old-files", Unknown, Report,
        "broker {broker} has yet to delete {subjects}", "; the same command checks again";

    /// The topic is purged, or its tiering was switched off. The command has the objects swept at
    /// once, if the user may delete the topic.
    OLD_OBJECTS = "old-objects", Unknown, Report,
        "the store still has objects of topic {topic}, in {subjects}",
        "; the same command waits for their sweep again, and `thalweg remote status` shows what \
         delays it";

    /// Each replica has compacted on its own, so followers may have values that the leader lacks.
    ONCE_COMPACTED = "once-compacted", Unknown, Report,
        "topic {topic} was compacted before, so the followers of {subjects} may have older values",
        "; set cleanup.policy=compact again and erase by key, or leave the topic out";

    /// The topic is compacted, and only tombstones match. Its followers may have older values.
    UNTOUCHED = "untouched", Unknown, Report,
        "topic {topic} is protected, so only its readable records were checked",
        "; lift its deletion.protection and repeat the command, or leave the topic out";

    IN_TRASH = "in-trash", Unknown, Report,
        "the trash has a deleted topic {topic}, which was not searched",
        "; restore it and erase there, or purge it with `thalweg trash purge {topic}`",
        hint: "a purge leaves its dead letters and its exported table; erase in the table with \
         `thalweg export erase {topic} --to URL --without-topic`";

    /// The brokers leave those topics out of each list, also of the trash. The user needs the right
    /// `describe` on the cluster and on every topic, without a denial.
    HIDDEN_TOPICS = "hidden-topics", Unknown, Report,
        "the pattern may match topics that this user lacks the right to describe",
        "; name each topic instead, or have an admin run `thalweg user grant USER --monitor`";

    UNCHECKED = "unchecked", Unknown, Report,
        "{subjects} could not be checked: {cause}", "; repeat the command";

    BYTES_ONLY = "bytes-only", Harmless, Warn,
        "records of topic {topic} seem to have a schema, and only their bytes were compared", "";

    /// A later compaction removes the tombstone.
    TOMBSTONES = "tombstones", Harmless, Warn,
        "topic {topic} keeps each key in a tombstone, for at least {time} (delete.retention.ms)",
        "; after that time, repeat this command until this note is gone, and then update each \
         backup again with `--drop-earlier`";

    DEAD_LETTERS = "dead-letters", Harmless, Warn,
        "topic {topic} has the dead letters of {subjects}, which may be further copies",
        "; erase them there, too";

    /// The cluster knows an export only by its group, and cannot look into its table. In a catalog
    /// of your own, delete the rows with SQL.
    TABLES = "tables", Harmless, Warn,
        "the exported table of {subjects} may keep the records of topic {topic}",
        "; once the erasure is complete, run `thalweg export erase {topic} --to URL` with \
         {arguments}";

    /// The group of an export loses its offsets when they expire, or when their topic is deleted.
    OTHER_TABLES = "other-tables", Harmless, Warn,
        "tables of deleted topics and of earlier exports keep their rows",
        "; `thalweg export status --to URL` lists the tables, and `thalweg export erase` erases in \
         each";

    UNLISTED_QUEUES = "unlisted-queues", Harmless, Warn,
        "{subjects} with further copies may exist: {cause}", "";

    BUCKET_VERSIONS = "bucket-versions", Harmless, Warn,
        "a bucket with versions, replication or Object Lock keeps the former objects of {subjects}",
        "";

    BACKUPS = "backups", Harmless, Warn,
        "backups keep the records",
        "; once the erasure is complete, update each with `thalweg backup create FOLDER \
         --drop-earlier`";

    STANDBYS = "standbys", Harmless, Warn,
        "a standby keeps the records",
        "; once the erasure is complete and the copier has caught up, repeat this command there, \
         with `--broker ADDRESS`";
}
