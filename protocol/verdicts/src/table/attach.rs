//! The codes of `thalweg remote attach`.

use crate::code::codes;

pub const DISCARD_LOCAL: &str = "--discard-local";
pub const ACCEPT_UNREAD: &str = "--accept-unread";

codes! {
    /// The store has other records at offsets that this cluster has used, for example in a drill.
    /// The cluster loses its own records from there on. The first offset may be a low estimate.
    REPLACED = "replaced", Lost, RefuseWithout(DISCARD_LOCAL),
        "the catalog may replace records that this cluster has acknowledged, in {subjects}",
        ". Save them with `thalweg consume --format json`, and accept their loss with \
         --discard-local; --dry-run then lists them all. If another cluster has taken this \
         cluster's store over by mistake, use --ignore-catalog instead",
        advises_option: true;

    /// No record is replaced now, but a record that a producer writes during the attach would be.
    WRITABLE = "writable", Unknown, RefuseWithout(DISCARD_LOCAL),
        "this cluster has no records that the catalog replaces, but it accepts writes at the \
         catalog's offsets in {subjects}",
        ". That is usual in a drill, and for a topic that became tiered after the backup. The \
         search for losses is complete: stop the producers of these partitions, and confirm that \
         with --discard-local",
        advises_option: true;

    /// The owner of the store has deleted records that this cluster still has, for example from a
    /// backup.
    DELETED = "deleted", Lost, RefuseWithout(DISCARD_LOCAL),
        "the catalog has deleted records that this cluster still has, although their retention \
         has not passed: {subjects}",
        ". To read them, restore the backup --without-tiering into another cluster. Accept their \
         loss with --discard-local; --dry-run then lists them all",
        advises_option: true;

    /// Objects are missing or damaged, and the disks cannot fill the holes. A leader deletes the
    /// records that the catalog lists if its log is shorter than the catalog, differs from the
    /// store, or has had transactions.
    DROPPED = "dropped", Lost, RefuseWithout(DISCARD_LOCAL),
        "the store lacks records whose last copy the attach may delete on this cluster's disks: \
         {subjects}",
        ". Put their objects back. Or save the records, copy the data folders, and accept the \
         loss with --discard-local; --dry-run then lists them all",
        advises_option: true;

    /// The attach reads all records in the store that it may delete on the disks. The command
    /// continues while that advances, so it refuses only if the store is too slow for one request.
    UNREAD = "unread", Unknown, RefuseWithout(ACCEPT_UNREAD),
        "the objects were not all read in time, so the attach may delete the last good copy of a \
         damaged block in {subjects}. Keep the backup or a copy of the data folders until \
         `thalweg remote verify --records` passes",
        ". Repeat the attach to continue, or allow a longer --timeout. To go on without these \
         checks, add --accept-unread",
        advises_option: true;

    GAP = "gap", Lost, RefuseWithout(DISCARD_LOCAL),
        "reads will fail at offsets that this cluster has used beyond the catalog's end, unless a \
         disk still has their records: {subjects}. Consumers must then seek past these offsets, \
         and backups need --skip-damaged. To avoid that, attach a new cluster instead",
        ". Or accept the gap with --discard-local",
        advises_option: true;

    /// The cluster would take the store over without a topic that the store has. Somebody may have
    /// deleted the topic only to tidy up after a drill.
    DELETED_TOPIC = "deleted-topic", Lost, RefuseWithout(DISCARD_LOCAL),
        "this cluster has deleted topic {subjects}, which the store still has, and cannot bring a \
         deleted topic back",
        ". Take the store over with a new cluster, or go on without the topic with \
         --discard-local; the store then keeps its objects",
        advises_option: true;

    IGNORED_STORE = "ignored-store", Lost, RefuseWithout(DISCARD_LOCAL),
        "this cluster has no lists of objects of its own, so --ignore-catalog would give up all \
         records in the store",
        ". Choose an intact catalog from `thalweg remote catalogs` with --catalog, give this \
         cluster another prefix, or accept that with --discard-local",
        advises_option: true;

    /// A store has no users or ACLs. Its catalog tells whether the cluster had any, from metadata
    /// version 9 on.
    TARGET_OPEN = "target-open", Unknown, RefuseUnlessAccepted,
        "the cluster of the catalog protects its topics with logins, but this cluster is open, so \
         anybody who reaches it could read them",
        "; secure this cluster first, with `thalweg security init`";

    /// Each tiered partition continues as far as it was uploaded. The other topics, and the offsets
    /// of groups, stay as they were in the backup.
    PARTIAL_TRANSACTIONS = "partial-transactions", Unknown, RefuseUnlessAccepted,
        "the store continues {subjects} beyond the backup, so readers may get only a part of the \
         later transactions, and applications may repeat them",
        ". To keep transactions whole and give up the later records, restore the backup again \
         with --without-tiering";

    /// The store is an older copy, or another store. The disks may no longer have the records that
    /// only the later catalog lists.
    OUTDATED_CATALOG = "outdated-catalog", Unknown, Refuse,
        "the store's newest catalog, {newest}, is older than this cluster's catalog {own}",
        "; check tiering.url and try again. If the store has lost that catalog, use \
         --ignore-catalog";

    NAME_TAKEN = "name-taken", Lost, Refuse,
        "its catalog has a topic {subjects}, and so has this cluster, with another id",
        "; delete this cluster's topic first, after saving its records with `thalweg consume \
         --format json`";

    /// Two drills, or two copies of a disk, have written other records in the same leader epoch. A
    /// leader compares only epochs, so the disks and the store would keep differing.
    CONFLICT = "conflict", Lost, Refuse,
        "this cluster has other records than the store in the same leader epoch, and would go on \
         serving them: {subjects}",
        ". Attach a new cluster instead. Or save these records, remove them with `thalweg topic \
         delete-records`, and attach again; partitions without leaders first need an attach with \
         only --ignore-catalog";

    /// A broker compares only its own replicas with the store, so it cannot rule out a `conflict`
    /// on other brokers.
    UNCOMPARED = "uncompared", Unknown, RefuseWithout(DISCARD_LOCAL),
        "{subjects} could not be checked for records that differ from the store's but would stay, \
         because the answering broker has no in-sync replica",
        ". If a drill or an older copy of a disk has written to them, attach a new cluster instead";

    /// A drill's records cannot be told from real records that were not uploaded yet, so both stay.
    KEPT = "kept", Harmless, Warn,
        "this cluster keeps its own records beyond the catalog's end, even with --discard-local, \
         and a take-over uploads them: in {subjects}",
        ". If a drill has written them, attach a new cluster instead";

    KEPT_ELSEWHERE = "kept-elsewhere", Harmless, Warn,
        "{subjects} could not be checked on other brokers for records beyond the catalog's end, \
         which would stay",
        ". Only if a drill has written to this cluster, attach a new cluster instead";

    /// The catalog lists objects that the store lacks. Only reads of their offsets fail.
    MISSING = "missing", Lost, Report,
        "the store lacks the objects of {subjects}",
        "; put them back from a copy of the store";

    /// The store has objects that the continued catalog does not list. They were uploaded after
    /// that catalog, or belong to another history. Without `--take-over`, nothing is deleted.
    ABANDONED = "abandoned", Lost, RefuseUnlessAccepted,
        "the take-over does not continue the objects of {subjects}, and deletes them after the \
         hold",
        ". To keep their records, continue from the catalog that lists them, or copy the store \
         first";

    /// The attach could not find or name all holes in the store. It deletes no last copy because
    /// of that.
    UNLISTED = "unlisted", Unknown, Report,
        "the expired and missing records of {subjects} are not all named, because {cause}",
        "; allow a longer --timeout, or run `thalweg remote verify` afterwards";

    /// A consumer that keeps its own position is not moved back. `Admin::attach_remote` moves no
    /// group either. Move them to the first replaced offset.
    SKIPPING_CONSUMERS = "skipping-consumers", Unknown, RefuseWithout(DISCARD_LOCAL),
        "consumers that have read replaced records skip the new records at those offsets, unless \
         they are moved back",
        ". `thalweg remote attach` does that only for the committed offsets of groups and queues";

    ACTIVE_GROUP = "active-group", Unknown, RefuseUnlessAccepted,
        "group {subjects} is not moved back: it has active members", RESET;

    /// Moving the group to an estimate could repeat valid records.
    ESTIMATED_START = "estimated-start", Unknown, RefuseUnlessAccepted,
        "group {subjects} is not moved back: the first replaced offset is only an estimate, and \
         may be too low",
        RESET;

    FAILED_MOVE = "failed-move", Unknown, RefuseUnlessAccepted,
        "group {subjects} is not moved back: {cause}", RESET;

    UNCHECKED_GROUPS = "unchecked-groups", Unknown, RefuseUnlessAccepted,
        "not all groups could be checked: {cause}", RESET;

    SCHEMA_CONFLICT = "schema-conflict", Lost, Refuse,
        "the store's records would be decoded with other schemas: {subjects}",
        ". Attach a cluster without schemas, or first delete this cluster's version permanently \
         with `thalweg schema delete`";

    /// A store of release 0.3.0 has no schemas, so their ids cannot be compared. Restore or import
    /// the original schemas before you register any other schema.
    OTHER_SCHEMAS = "other-schemas", Unknown, RefuseUnlessAccepted,
        "the cluster of the catalog had schemas, but the store has none. Its records are decoded \
         with this cluster's schemas of the same ids, which is wrong unless you have imported them \
         from that cluster",
        "";

    NO_SCHEMAS = "no-schemas", Harmless, Warn,
        "neither the store nor this cluster has schemas",
        ". If the records of these topics have schemas, restore or import them, or they cannot be \
         decoded";

    /// The newest copy of the schemas is damaged or missing. The attach uses an older copy.
    DAMAGED_SCHEMAS = "damaged-schemas", Unknown, Report,
        "/{subjects} cannot be used, so the newest schemas may be missing: {cause}", "";

    UNRESTORED_SCHEMAS = "unrestored-schemas", Unknown, RefuseUnlessAccepted,
        "the schemas in the store are not restored, because _schemas is a mirror or belongs to \
         another registry",
        "; unless that registry has the same ids, attach a cluster without _schemas";

    /// A catalog of release 0.3.0 does not list the transactions within which its objects end. The
    /// search for them has not finished.
    SLOW_TRANSACTIONS = "slow-transactions", Unknown, Refuse,
        "the search for unfinished transactions in the store's last objects takes too long",
        "; allow a longer --timeout";

    /// The search for unfinished transactions in a store of release 0.3.0 has failed. A backup or
    /// standby may take a finished transaction for open.
    UNREAD_TRANSACTIONS = "unread-transactions", Unknown, RefuseUnlessAccepted,
        "the last objects of {subjects} cannot be read, so the outcomes of their last transactions \
         are unknown to later backups and standbys",
        "; make the objects readable first";

    /// A topic gets a setting from the catalog. A changed `cleanup.policy` does not undo the
    /// compactions of a drill: take over with a new cluster instead.
    CHANGED_SETTING = "changed-setting", Harmless, Warn,
        "the catalog changes {setting}: {subjects}", "";

    /// A topic keeps a longer retention and its protection, and gains no consent to delete its
    /// objects.
    SAFER_SETTING = "safer-setting", Harmless, Warn,
        "this cluster keeps settings that protect records better than the catalog's: {subjects}",
        "; `thalweg topic alter` changes them";

    /// The catalog is from release 0.3.0.
    UNLIMITED_RETENTION = "unlimited-retention", Harmless, Warn,
        "the catalog does not tell the default retention of its cluster, so topics without their \
         own retention.ms keep all records",
        "; set it with `thalweg topic alter`";

    MORE_PARTITIONS = "more-partitions", Harmless, Warn,
        "this cluster keeps more partitions than the catalog has, so keys may go to other \
         partitions: {subjects}",
        ". If a drill has added them, attach a new cluster instead";

    TRASHED_TOPICS = "trashed-topics", Harmless, Warn,
        "these deleted topics stay in the trash, and no longer expire there: {subjects}",
        ". `thalweg trash restore` brings a topic back, and `thalweg trash purge` removes it";
}

const RESET: &str = ". A group that has read replaced records skips the new records; in that case, \
    stop its members, and run {resets}";
