//! The codes of `thalweg migrate verify`. The first part has those of the audit, which
//! `migrate status` and `migrate promote` show, too.
//!
//! A code that cannot be accepted is a *difference* between the clusters. Its option leaves the
//! subject out. The other refusals stop `verify` and `promote`, and are notes elsewhere.

use crate::code::codes;

const GROUP_REMEDY: &str = "; to take the source's offsets, stop it here and run `thalweg group \
    delete-offsets`; to keep its offsets, add --exclude-group";

const OFFSETS_FOLLOW: &str = "; repeat this after `migrate --once`, or while the copier runs: it \
    writes offsets after the records, and waits up to a minute for an open transaction";

codes! {
    NO_MIRROR = "no-mirror", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic} has no mirror",
        "; the copier creates it or says why not, and --exclude leaves it out";
    NAME_TAKEN = "name-taken", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic} is not copied: {cause}", "";
    /// The records have expired in the source, or were deleted there. Nothing brings them back.
    SKIPPED_OFFSETS = "skipped-offsets", Lost, Report,
        "topic {topic}: the source has deleted {offsets} before they were copied", "";
    WRONG_DIRECTION = "wrong-direction", Harmless, Warn,
        "topic {topic}: the source's topic is a mirror of this cluster",
        "; stop the copiers of this direction, and exchange --from and --broker";
    DELETED_AFTER_PROMOTION = "deleted-after-promotion", Lost, Report,
        "topic {topic} was promoted, and then deleted here",
        "; after `thalweg migrate forget {topic}` it is copied again";
    /// Names that begin with `__`, `_confluent` or `_redpanda` often belong to the source itself.
    RESERVED_NAME = "reserved-name", Lost, RefuseUnlessAccepted,
        "topic {topic} is not copied because of its prefix",
        "; if it has the state of an application, as for ksqlDB, name it with --topic, and \
         otherwise with --exclude";
    /// The name is known as that of a vendor's metrics, licence or balancer. `--topic` copies it.
    VENDOR_TOPIC = "vendor-topic", Harmless, Warn,
        "topic {topic} is not copied, because it belongs to the source itself", "";
    /// These topics are neither selected nor excluded. Copy them if you need them.
    UNNAMED_TOPICS = "unnamed-topics", Harmless, Warn,
        "no copier's --topic names {count} of the source: {names}", "";
    /// MirrorMaker appends to the source's topic, so a forgotten producer cannot be found.
    GOING_BACK = "going-back", Harmless, Warn,
        "topic {topic} is going back to the source, so its new records there are not looked at", "";
    RECORDS_LEFT = "records-left", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic} is promoted, but the source has records that were not copied: {ranges}",
        "; stop the producer that still writes there, and run `thalweg migrate rescue {topic}`, \
         unless MirrorMaker has brought them from here";
    RECORDS_OF_DELETED_TOPIC = "records-of-deleted-topic", Lost, RefuseUnlessLeftOut("--exclude"),
        "the source has new records in topic {topic}, which was promoted and then deleted here",
        "; copy it again after `thalweg migrate forget {topic}`, or add --exclude";
    /// The source's topic is not the topic from which the records were copied. The message goes on
    /// like `other-topic` or `former-mirror` of `migrate rescue`.
    SOURCE_REPLACED = "source-replaced", Unknown, RefuseUnlessLeftOut("--exclude"),
        "topic {topic} is promoted, but {reason}",
        "; check the direction of --from and --broker, and compare the records with \
         `thalweg consume`";
    /// A cluster leaves out the topics and groups that a user may not describe, without an error.
    HIDDEN = "hidden", Unknown, RefuseUnlessAccepted,
        "the {cluster}'s user {causes}; hidden topics, schemas, groups and queues are neither \
         copied nor compared, so records may be lost or processed twice",
        "; use an admin's {login}";
    GROUP_UNREAD = "group-unread", Unknown, RefuseUnlessLeftOut("--exclude-group"),
        "group {group} is not copied: {cause}", "";
    GROUP_IN_BOTH = "group-in-both", Lost, RefuseUnlessLeftOut("--exclude-group"),
        "group {group} has run in both clusters, so it would repeat or skip records: {offsets}",
        GROUP_REMEDY;
    GROUP_WITHOUT_COPY = "group-without-copy", Unknown, RefuseUnlessLeftOut("--exclude-group"),
        "group {group} has its own commit here in partition {partition} of topic {topic}, and no \
         copy of the source's offset, which is {offset}, is recorded: either the group began here \
         without that offset, and would repeat or skip records, or its copier lacked the rights to \
         record the copy in topic {state_topic}",
        GROUP_REMEDY;
    /// A rehearsal after the group's last commit in the source leaves the same offsets as a move.
    /// Only you can tell them apart. If the group has no members, `promote` refuses.
    GROUP_AHEAD = "group-ahead", Unknown, Report,
        "group {group} is further here than in the source, which is right if it has moved; after a \
         rehearsal it skips the rehearsed records, as in partition {partition} of topic {topic} \
         from offset {offset} on",
        ": stop it, and run `thalweg group delete-offsets` for a new copy, or in a promoted topic \
         `thalweg group reset` to the source's offsets";
    /// The offsets were deleted in the source, have expired there, or are hidden.
    OFFSETS_UNLISTED = "offsets-unlisted", Harmless, Warn,
        "group {group} has copied offsets in topic {topic} that the source no longer lists",
        "; it continues at them here, unless you run `thalweg group delete-offsets`";
    /// The group would repeat records here. Move it with `thalweg group reset`, or stop it.
    GROUP_BEHIND = "group-behind", Lost, Report,
        "group {group} is not copied in a promoted topic, and is further in the source: {offsets}",
        "";
    GROUP_WITHOUT_MIRROR = "group-without-mirror", Harmless, Warn,
        "group {group} has offsets in topic {topic}, which has no mirror", "";
    QUEUE_WITHHELD = "queue-withheld", Unknown, RefuseUnlessLeftOut("--exclude-group"),
        "queue {group} is not compared: the source has not yet checked it against the log of \
         {topic}:{partition}",
        "; try again";
    /// The source withholds a queue's state in a topic that is no mirror here.
    QUEUE_WITHHELD_ELSEWHERE = "queue-withheld-elsewhere", Unknown, Report,
        QUEUE_WITHHELD.sentence, QUEUE_WITHHELD.remedy;
    /// The retry of an earlier job leaves no trace in a queue's offsets. Stop the source's workers
    /// before you start those here.
    JOBS_IN_BOTH = "jobs-in-both", Unknown, Report,
        "queue {group} has unfinished jobs of topic {topic} in both clusters; jobs that a worker \
         has finished in the source since their copy run again here",
        "";
    JOBS_FINISHED_THERE = "jobs-finished-there", Unknown, Report,
        "queue {group} has unfinished jobs that are finished in the source; unless they were \
         redriven here, they run twice: {offsets}",
        "";
    /// A letter that the source has redriven after the last copy stays a dead letter here. Redrive
    /// only the other letters.
    LETTERS_REDRIVEN_THERE = "letters-redriven-there", Unknown, Report,
        "queue {group} has dead letters that may have been redriven in the source since their \
         copy; a redrive here would run those jobs again",
        "";
    /// The source's user needs the right `DescribeConfigs` on the group.
    QUEUE_SETTINGS_DENIED = "queue-settings-denied", Unknown, RefuseUnlessLeftOut("--exclude-group"),
        "the settings of queue {group} are not copied, so it may run here without its key order, \
         pause and dead letters: {cause}",
        "";
    /// The source cannot tell a queue's settings. Set them here.
    QUEUE_SETTINGS_UNREAD = "queue-settings-unread", Unknown, RefuseUnlessAccepted,
        QUEUE_SETTINGS_DENIED.sentence, "";
    QUEUE_SETTING_UNKNOWN = "queue-setting-unknown", Harmless, Warn,
        "queue {group}: its setting {setting} is unknown here", "";
    /// A queue that has run here keeps its own settings, and so does a pause that you set here. A
    /// failover knows only the copier's last comparison. Correct the settings before you start the
    /// workers.
    QUEUE_SETTING_KEPT = "queue-setting-kept", Lost, Report,
        "queue {group}: {setting} is {there} in the source, but stays {here} here", "";
    QUEUE_SETTING_PENDING = "queue-setting-pending", Lost, RefuseUnlessLeftOut("--exclude-group"),
        "queue {group}: {setting} is {there} in the source, and {here} in the target",
        "; the copier copies it or says why not";
    QUEUE_SETTINGS_HIDDEN = "queue-settings-hidden", Unknown, RefuseUnlessLeftOut("--exclude-group"),
        "the target does not tell the settings of queue {group}: {cause}", "";
    /// The source does not list its ACLs or quotas, usually because its user lacks a right.
    ACLS_UNCOMPARED = "acls-uncompared", Harmless, Warn,
        "the source's {things} are left out: {cause}", "";
    ACL_UNSUPPORTED = "acl-unsupported", Harmless, Warn,
        "not all of the source's {things} can be stored here: {omission}", "";
    /// A cluster without security stores neither ACLs nor quotas, and allows everything. The copier
    /// has a refusal of the same name.
    TARGET_OPEN = "target-open", Unknown, Report,
        "the source has {rules}, but the target is open and takes none",
        "; after `thalweg security init`, a run with --once --follow-access adds them";
    /// Add the ACL here. Before the first promotion, `--follow-access` does that.
    ACL_MISSING = "acl-missing", Lost, RefuseUnlessLeftOut("--skip"),
        "the target lacks the ACL: {acl}", "";
    /// After the first promotion, this counts only for a right that opens a mirror.
    ACL_REVOKED = "acl-revoked", Lost, RefuseUnlessLeftOut("--skip"),
        "the source has revoked an ACL that the target still has: {acl}", "; remove it here, too";
    /// A denial on a promoted topic usually keeps forgotten clients away from the source.
    DENIAL_ONLY_THERE = "denial-only-there", Unknown, Report,
        "only the source has the denial: {acl}",
        "; add it here, unless it only keeps clients away from the source";
    /// Remove the ACL, unless it is intended.
    ACL_ONLY_HERE = "acl-only-here", Harmless, Warn, "only the target has the {kind}: {acl}", "";

    /// The source has deleted the topic, or hides it.
    TOPIC_GONE = "topic-gone", Unknown, RefuseUnlessLeftOut("--exclude"),
        "topic {topic}: the source no longer lists it", "";
    /// The mirror has the records of an earlier topic. Promote it with `--force`, or delete it.
    TOPIC_RECREATED = "topic-recreated", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic}: the source's topic was deleted and created again", "";
    /// A running copier adds the source's new partitions.
    PARTITIONS_DIFFER = "partitions-differ", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic}: the source has {there} partitions, and the mirror {here}", "";
    /// A running copier copies the setting, unless `--config` sets it.
    SETTING_DIFFERS = "setting-differs", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic}: {setting} is {there} in the source, and {here} in the mirror", "";
    SETTINGS_NOT_COPIED = "settings-not-copied", Harmless, Warn,
        "topic {topic}: these settings are not copied, because they are unknown here or belong to \
         the source's brokers: {settings}",
        "; `thalweg topic alter` sets those that you want";
    /// Without the source's schemas, the promoted topic would refuse every record.
    VALIDATION_NOT_COPIED = "validation-not-copied", Harmless, Warn,
        "topic {topic}: its validation of schemas is not copied, because _schemas is not",
        "; run `thalweg schema import`, and then switch it on with `thalweg topic alter`";
    /// The mirror keeps its whole history on the disks.
    TIERED_ONLY_THERE = "tiered-only-there", Harmless, Warn,
        "topic {topic} is tiered only in the source", "";
    /// The source has lost records that were copied, as in an unclean election.
    MIRROR_LONGER = "mirror-longer", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic}, partition {partition}: the source ends at offset {first}, and the mirror \
         at {end}",
        "";
    /// The source has replaced a record that was copied. Delete the mirror to copy it again.
    RECORD_DIFFERS = "record-differs", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic}, partition {partition}: the records at offset {first} differ", "";
    /// The mirror has a gap, although it is not compacted. Delete the mirror to copy it again.
    RECORD_MISSING = "record-missing", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic}, partition {partition}: the mirror lacks the record at offset {first}", "";
    /// An erasure does not reach a mirror. The message names the first such record.
    ONLY_IN_MIRROR = "only-in-mirror", Harmless, Warn,
        "topic {topic}, partition {partition}: only the mirror has the record at offset {first}",
        "; if the source has erased it, repeat that `thalweg erase` here";
    /// A key of a compacted topic has another last value in the mirror. Delete the mirror to copy
    /// it again.
    KEY_DIFFERS = "key-differs", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic}, partition {partition}: {difference}", "";
    DIVERGED = "diverged", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic}, partition {partition}: from offset {first} on, the source has other \
         records than those that were copied",
        "; run `thalweg migrate rescue {topic}`";
    DIVERGED_BEFORE_RESCUE = "diverged-before-rescue", Lost, RefuseUnlessLeftOut("--exclude"),
        DIVERGED.sentence, "; a rescue has passed them, so save them with `thalweg consume`";
    /// A promoted topic has deleted its copied records, or they cannot be read.
    COPIES_UNCOMPARED = "copies-uncompared", Unknown, Report,
        "topic {topic}, partition {partition}: the copied records were not compared, so the source \
         may have other records at their offsets: {cause}",
        "";
    /// If the source commits the transaction, `migrate rescue` brings its records.
    TRANSACTION_OPEN_THERE = "transaction-open-there", Unknown, RefuseUnlessAccepted,
        "topic {topic}, partition {partition}: a transaction that the failover has aborted is \
         still open in the source",
        "; repeat this once it has ended";
    /// Each cluster removes the records of a promoted topic by its own retention and compaction.
    PROMOTED = "promoted", Harmless, Warn,
        "topic {topic} is promoted, so at most the end of its copy is compared", "";
    /// Each cluster has its own registry, and one of them cannot be read.
    SCHEMAS_UNCOMPARED = "schemas-uncompared", Unknown, RefuseUnlessAccepted,
        "not compared: the schemas: {cause}", "";
    SCHEMA_IDS_CLASH = "schema-ids-clash", Lost, RefuseUnlessAccepted,
        "copied records with these ids are misread with other schemas here: {ids}", "";
    GROUP_MISSING = "group-missing", Lost, RefuseUnlessLeftOut("--exclude-group"),
        "group {group} has no offsets in the target", OFFSETS_FOLLOW;
    GROUP_KIND_DIFFERS = "group-kind-differs", Lost, RefuseUnlessLeftOut("--exclude-group"),
        "group {group} is a queue in only one cluster", "; delete it here to get a new copy";
    COMMIT_DIFFERS = "commit-differs", Lost, RefuseUnlessLeftOut("--exclude-group"),
        "group {group}, topic {topic}, partition {partition}: {difference}", OFFSETS_FOLLOW;
    /// Only a group that is idle in both clusters, and lies wholly in the compared topics, can
    /// count as equal.
    GROUPS_UNCOMPARED = "groups-uncompared", Harmless, Warn,
        "not compared: {count} {reason}: {subjects}", "";
    LEFT_OUT = "left-out", Harmless, Warn, "not compared: {things}", "";
    /// Every successful run has this note.
    NEVER_COMPARED = "never-compared", Harmless, Warn,
        "never compared: users, quotas, settings of consumer groups, topic settings that are not \
         copied, and records, topics and groups that only the target has",
        "";
    /// No copier has reached these records in time. The next copier counts them as skipped offsets.
    DELETED_THERE = "deleted-there", Lost, Report,
        "topic {topic}, partition {partition}: the source has deleted the records from offset \
         {first} to {last} before they were copied",
        "";
    /// Records that you delete in a mirror stay missing.
    DELETED_HERE = "deleted-here", Lost, RefuseUnlessAccepted,
        "topic {topic}, partition {partition}: the records from offset {first} to {last} are \
         deleted here, but not in the source",
        "; if the topic is still a mirror, delete it to copy them again";
}
