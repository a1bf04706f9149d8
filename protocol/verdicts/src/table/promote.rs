//! The codes of `thalweg migrate promote`. Its verdict also has codes of `verify`.

use crate::code::codes;

codes! {
    /// A high watermark proves nothing, because a leader may have acknowledged records above it.
    /// The command waits for the log ends of all in-sync replicas.
    UNPROVEN_END = "unproven-end", Unknown, RefuseWithout("--accept-unproven"),
        "the source's end of partition {partition} of topic {topic} is unproven{others}: {cause}",
        "; --accept-unproven promotes without that evidence",
        advises_option: true;
    LATE_MIRROR = "late-mirror", Lost, RefuseUnlessLeftOut("--exclude"),
        "topic {topic} has got its mirror meanwhile",
        "; stop its producers, and repeat the command";
    /// The command also makes the audit of `migrate verify`. A wanted topic without a mirror, or a
    /// group that differs, prevents the promotion. Records that are left in the source of a wanted
    /// topic end it with exit code 1. Any other difference is this warning, and has its own entry
    /// under `migrate verify`.
    OTHER_DIFFERENCE = "other-difference", Lost, Report,
        "this difference does not prevent the promotion: {difference}", "";
    GROUPS_SKIPPED = "groups-skipped", Lost, RefuseUnlessAccepted,
        "no group is copied, because the copiers skip groups, so consumers may skip or repeat \
         records",
        "; restart the copiers without --skip groups";
    /// The group reads a topic of this promotion, so it moves now, and leaves its unread records in
    /// the other topic behind.
    GROUP_PARTLY_COPIED = "group-partly-copied", Lost, RefuseUnlessAccepted,
        "group {group} does not get its offsets in topic {topic}, which has no running mirror",
        "; copy that topic, too, or name the group with --exclude-group";
    /// A group that has moved, and is stopped or assigns its partitions itself, looks the same.
    IDLE_GROUP_AHEAD = "idle-group-ahead", Unknown, RefuseUnlessAccepted,
        "group {group} has no members, but is further here than in the source; after a rehearsal \
         it would skip records, as in partition {partition} of topic {topic} from offset {offset} on",
        ". To take the source's offsets, run `thalweg group delete-offsets`. If the group has \
         moved, start it here";
    /// The group still runs in the source, in a topic that stays a mirror.
    GROUP_OUTRUNS_MIRROR = "group-outruns-mirror", Harmless, Warn,
        "group {group} does not get its last offsets, because the mirror of topic {topic} has not \
         caught up",
        "";
    /// The source tells only the queue's start offsets, as Kafka does.
    JOBS_REPEATED = "jobs-repeated", Lost, Report,
        "queue {group} delivers the records again that were acknowledged above its start offsets",
        "";
    /// A failover does not ask the source, so only the copier's last report tells the loss. Like
    /// `--force`, `--accept failover` chooses a failover.
    FAILOVER = "failover", Unknown, RefuseWithout("--force"),
        "a failover loses the records that are not copied, and aborts open transactions; {lag}", "";
    /// The report may advise deleting the mirror, which may now be the only copy.
    MIRROR_HAD_PROBLEM = "mirror-had-problem", Unknown, RefuseWithout("--force"),
        "topic {topic} may differ from its source, but do not delete it after a failover; the \
         copier's last report was: {problem}",
        "";
    /// The mirror of a compacted topic may have missed a tombstone.
    UNVERIFIED = "unverified", Unknown, RefuseWithout("--force"),
        "topic {topic} is unverified, so it may have keys that its source has deleted", "";
    /// A failover repeats the findings of the copier's last audit. Each finding has its own entry
    /// under `migrate verify`.
    STORED_FINDING = "stored-finding", Unknown, Report,
        "the status of the migration says: {finding}", "";
    /// A failover could not read the findings of the copier's last audit. Run `migrate status`.
    FINDINGS_UNREAD = "findings-unread", Unknown, Report,
        "the findings of the copier's last audit cannot be read: {cause}", "";
    /// The source did not prove its ends once more after the promotion. Run `migrate verify`.
    GROWTH_UNCHECKED = "growth-unchecked", Unknown, Report,
        "{subjects} may have grown in the source: {cause}", "";
    /// The audit after the promotion has failed. Run `migrate verify`.
    STATUS_OUTDATED = "status-outdated", Unknown, Report,
        "`thalweg migrate status` may be outdated: {cause}", "";
    /// This control record, the seal, takes one offset. Only partitions that had idempotent or
    /// transactional producers get a seal. The other tested clients skip it.
    SEAL = "seal", Harmless, Warn,
        "a promotion appends a control record to {subjects}; as with the markers of transactions, \
         rskafka 0.6 fails at that record, and the Reader of kafka-go returns it as a message",
        "; move consumers that use rskafka to another client";
    /// A leader has not told whether its partition gets a seal.
    SEAL_UNCHECKED = "seal-unchecked", Harmless, Warn,
        "a promotion may append control records, at which rskafka 0.6 fails: {cause}", "";
    /// The topics are writable, but a copier would not remember that after their deletion.
    UNRECORDED = "unrecorded", Harmless, Warn,
        "the promotion is not recorded until a copier runs: {cause}", "";
    /// The group `thalweg-migrate` keeps its offsets in the promoted topics.
    REPORTS_KEPT = "reports-kept", Harmless, Warn,
        "the copier's reports are not deleted: {cause}", "";
    /// Two registries must not write the same topic.
    REGISTRY_MOVED = "registry-moved", Harmless, Warn,
        "the built-in registry now owns _schemas",
        ": stop the old registry, and give the serializers the new URL. To run the old registry on \
         this cluster instead, first run `thalweg topic alter _schemas --config \
         schema.registry=false`";
    /// The built-in registry has found a fault in the copied schemas, or could not be asked.
    /// `thalweg schema list` shows the faults.
    REGISTRY_FAULT = "registry-fault", Unknown, Report,
        "the copied schemas may have a fault: {fault}", "";
    /// A queue cannot write dead letters to a mirror.
    LETTERS_READ_ONLY = "letters-read-only", Harmless, Warn,
        "topic {topic} is still a read-only mirror, so the dead jobs of queue {group} stay \
         unfinished",
        "; promote it, too";
    /// The check for `letters-read-only` has failed, or run out of time. The topics are promoted.
    LETTERS_UNCHECKED = "letters-unchecked", Unknown, Report,
        "not all queues were checked for dead-letter topics that are still mirrors: {cause}",
        "; `thalweg migrate status` lists the mirrors";
}
