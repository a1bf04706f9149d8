//! The codes of `thalweg migrate rescue`. Their subjects have the source's offsets.

use super::{copy, verify};
use crate::code::codes;

codes! {
    OTHER_TOPIC = "other-topic", Unknown, RefuseWithout("--force"),
        "the source's topic was created again or restored, so its records may be here already", "";

    /// The source's leader epochs are as high as those of a mirror of the promoted topic.
    FORMER_MIRROR = "former-mirror", Unknown, RefuseWithout("--force"),
        "the source's topic seems to be a former mirror of this cluster, as after a fail-back, so \
         its records may have come from here", "";

    /// A login may not see all ACLs, topics or groups, so the rescue may miss readers and schemas.
    HIDDEN = "hidden", Unknown, RefuseWithout("--force"),
        verify::HIDDEN.sentence, verify::HIDDEN.remedy;

    TARGET_OPEN = "target-open", Unknown, RefuseUnlessAccepted,
        copy::TARGET_OPEN.sentence, copy::TARGET_OPEN.remedy;

    /// The source has lost its last records, and has written others at their offsets. If compaction
    /// has removed copies here, the logs may differ from a lower offset. In that case, save the
    /// source's records with `thalweg consume`.
    DIVERGED = "diverged", Lost, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: the logs differ from offset {offset} on, so the \
         rescue begins there; records that were committed in both histories arrive twice", "";

    /// The copies are deleted or unreadable here. If the source has also replaced those records, a
    /// forced rescue leaves the new records out, and `migrate verify` only warns.
    COPIES_UNCOMPARED = "copies-uncompared", Unknown, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: the copied records were not compared, so the source \
         may have other records at their offsets: {cause}", "";

    /// The source has an open transaction, or a producer still writes to it. A later rescue takes
    /// these records, and `migrate verify` fails until then.
    UNSTABLE = "unstable", Unknown, Report,
        "topic {topic}, partition {partition}: the source's records from offset {offset} on are \
         new, or not committed yet", "; repeat the rescue later";

    DELETED = "deleted", Lost, Report,
        "topic {topic}, partition {partition}: the source has deleted records up to offset {last}",
        "";

    BEGINNING_DELETED = "beginning-deleted", Unknown, Report,
        "topic {topic}, partition {partition}: the source has deleted records up to offset {last}, \
         so a transaction may lack its beginning", "";

    SKIPPED = "skipped", Lost, ChosenBy("--skip-to"),
        "topic {topic}, partition {partition}: no rescue will take the records below {end}", "";

    SKIPS_UNFINISHED = "skips-unfinished", Lost, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: group or queue {reader} has not finished all \
         skipped records from offset {first} to {last}, and would never get them here",
        "; finish them in the source, or copy them";

    /// A reader has continued in the source after the promotion. `--skip-to` leaves out the records
    /// that all readers have processed.
    PROCESSED = "processed", Lost, RefuseWithout("--force"),
        "{kind} {reader} has processed up to {records} of this rescue in the source, and would \
         repeat that here; it has got none of them after {offsets}", "";

    /// The source's groups and queues could not be read, so they may have processed late records.
    GROUPS_UNCOMPARED = "groups-uncompared", Unknown, RefuseWithout("--force"),
        "not compared: the groups: {cause}", "";

    /// A failover has aborted transactions that the source has committed. The rescue appends them
    /// as a whole, including the records that were copied before.
    ABORTED_COPIES = "aborted-copies", Lost, Report,
        "topic {topic}, partition {partition}: transactions that the failover has aborted land \
         behind records that follow them in the source; consumers with \
         isolation.level=read_uncommitted, which is Java's default, also read the aborted copies, \
         and get {records} twice", "";

    SUPERSEDED = "superseded", Harmless, Warn,
        "topic {topic}, partition {partition}: like compaction, the rescue leaves out {records} \
         whose keys have newer values or tombstones among the copied records", "";

    /// A rescue takes one partition at a time, so it does not keep a transaction together.
    TRANSACTIONS_IN_PARTS = "transactions-in-parts", Harmless, Warn,
        "the transactions of {records} become visible in parts, and without their groups' offsets",
        "; rescue their other topics, too, unless the application has repeated them here";

    /// A producer has probably sent these records to both clusters. The search covers all records
    /// since the promotion that the partition still has here.
    REPEATED = "repeated", Lost, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: key and value of {records} are here already; \
         records that a producer has sent to both clusters arrive twice", "";

    /// Like `repeated`, but in a compacted topic, where the same value changes nothing.
    REPEATED_VALUES = "repeated-values", Harmless, Warn, REPEATED.sentence, "";

    /// A late record seems to be the copy of a record here. The times count unless the source sets
    /// its own.
    RETURNED = "returned", Unknown, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: records with the same {parts} are here already; if \
         MirrorMaker or a restore has brought the late records to the source, a rescue repeats \
         them", "";

    ORIGINALS_REMOVED = "originals-removed", Unknown, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: the source has MirrorMaker's offsets, and the \
         originals may be removed here; if MirrorMaker or a restore has brought the late records \
         to the source, a rescue repeats them", "";

    ORIGINALS_UNCOMPARED = "originals-uncompared", Unknown, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: the late records were not compared, so they may be \
         copies of records here: {cause}", "";

    /// In a compacted topic, a rescued record becomes the last value of its key, although an
    /// application has written that key here. The value of an earlier rescue counts, too, once the
    /// source has removed its original.
    REPLACES_VALUES = "replaces-values", Lost, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: the source's values or tombstones replace those \
         here for {keys}, such as {examples}",
        "; save the present values, and publish them again afterwards";

    /// The late records of a compacted partition have more keys than the comparison can hold.
    KEYS_UNCOMPARED = "keys-uncompared", Unknown, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: not all keys were compared, so the source's values \
         may replace newer values", "";

    REVIVES_KEYS = "revives-keys", Unknown, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: records since the promotion have been removed here; \
         a rescued key whose tombstone was among them comes back",
        ", so publish only the keys that are wanted";

    SOURCE_COMPACTED = "source-compacted", Unknown, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: the source has compacted its late records; a key \
         whose tombstone has expired there keeps its value here",
        ", so compare the keys and delete it here";

    /// Compaction compares bytes, so a value or a tombstone misses the same key in another
    /// encoding.
    MIXED_ENCODINGS = "mixed-encodings", Unknown, RefuseWithout("--force"),
        "deleted or replaced values may come back, because the late keys and the keys written here \
         have several encodings: {encodings}",
        "; instead, publish the wanted records with this cluster's encoding";

    /// A producer has written keys in another encoding while the rescue was appending. To prevent
    /// this, stop the topic's producers before a rescue.
    MIXED_MEANWHILE = "mixed-meanwhile", Unknown, Report,
        "deleted or replaced values may have come back, because the keys have got several \
         encodings during the rescue: {encodings}", "; check the keys that were written meanwhile";

    /// The check for `mixed-meanwhile` has failed. The records are appended.
    ENCODINGS_UNCOMPARED = "encodings-uncompared", Unknown, Report,
        "not compared: the encodings of the keys written during the rescue: {cause}", "";

    EXCEEDS_RETENTION = "exceeds-retention", Unknown, RefuseWithout("--force"),
        "topic {topic}, partition {partition}: the records exceed retention.bytes, so unread \
         records may be deleted", "; raise that setting first";

    MORE_PARTITIONS = "more-partitions", Unknown, RefuseWithout("--force"),
        "the topic has more partitions here, so the keys of {records} may belong to other \
         partitions now, where neither their order nor their compaction applies", "";

    /// Late records have schema ids, and the schemas of a cluster could not be read.
    SCHEMAS_UNCOMPARED = "schemas-uncompared", Unknown, RefuseWithout("--force"),
        "not compared: the schemas: {cause}", "";

    NO_SCHEMAS_TOPIC = "no-schemas-topic", Harmless, Warn,
        "records seem to have schema ids, but the source lists no _schemas",
        "; if the clusters use different registries, run `thalweg schema import` first";

    SCHEMAS_TAKEN = "schemas-taken", Lost, RefuseWithout("--force"),
        "records would be misread, because their ids have other schemas here: {schemas}",
        "; instead, register their schemas here, and publish their JSON with those";

    SCHEMAS_MISSING = "schemas-missing", Lost, RefuseWithout("--force"),
        "records would be undecodable, because their schemas are missing here: {schemas}",
        "; run `thalweg {command}` first";

    KEY_SCHEMAS_SUPERSEDED = "key-schemas-superseded", Lost, RefuseWithout("--force"),
        "deleted or replaced values would come back, because producers here write keys with other \
         schema ids than {schemas}", "; instead, publish their JSON with this cluster's key schema";

    /// A number can begin like the id of a schema. The missing schemas belong to other topics, and
    /// can still be brought after the rescue.
    TAKEN_FOR_NUMBERS = "taken-for-numbers", Harmless, Warn,
        "keys or values of 8 bytes are taken for numbers",
        "; if they have the schemas with {schemas}, run `thalweg {command}`, too";

    /// A rescue of `_schemas` cannot add this schema, so records that use it are not decoded here.
    VERSION_LEFT_OUT = "version-left-out", Lost, RefuseWithout("--force"),
        "the source's schema with {schema} is left out: {cause}", "";

    VERSION_ADDED = "version-added", Harmless, Warn,
        "the source's schema with {schema} becomes {version}", "";

    ONLY_NEW_VERSIONS = "only-new-versions", Harmless, Warn,
        "only new versions are taken", "; repeat the source's late deletions and settings here";

    /// The records are appended, but `migrate status` may still list them as left in the source.
    STATUS_OUTDATED = "status-outdated", Unknown, Report,
        "the findings of `thalweg migrate status` were not refreshed: {cause}", "";
}
