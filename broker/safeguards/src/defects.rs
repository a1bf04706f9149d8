//! Planted defects: mistakes that can be switched on one at a time, to prove that a test detects
//! them.
//!
//! Without the cargo feature `defects`, [`planted`] is a constant `false`, so release builds
//! contain none of them. With the feature, a defect is active on one thread while the guard of
//! [`plant`] exists, or in the whole process if the environment variable `THALWEG_DEFECT` lists it
//! (for tests with real processes).

use std::fmt;
use std::str::FromStr;

macro_rules! defects {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)+) => {
        /// The known defects. Formatted and parsed by their names in kebab case.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum Defect { $($(#[$doc])* $variant,)+ }

        impl Defect {
            /// All defects, in the order of this file.
            pub const ALL: &[Self] = &[$(Self::$variant,)+];

            /// For example `skip-sync`.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)+ }
            }
        }
    };
}

defects! {
    /// Report a log as synced without syncing it.
    SkipSync = "skip-sync",
    /// Publish the log end after a sync as the synced end, instead of the one before it.
    PublishEndAfterSync = "publish-end-after-sync",
    /// After an unclean stop, trust the page cache above the recovery point: neither rewrite nor
    /// sync it.
    TrustCachedTail = "trust-cached-tail",
    /// Sync a tail that was inherited from a killed process without rewriting it first.
    SkipLateRewrite = "skip-late-rewrite",
    /// Truncate at a damaged batch below the recovery point, as for a torn tail.
    CutBelowRecoveryPoint = "cut-below-recovery-point",
    /// Keep batches with wrong checksums when recovery truncates the tail.
    IgnoreCrcOnRecovery = "ignore-crc-on-recovery",
    /// Retry a failed sync and trust it if it succeeds.
    RetryFailedSync = "retry-failed-sync",
    /// Do not sync the names in a folder.
    SkipFolderSync = "skip-folder-sync",
    /// Let the synced end pass a roll before the old file is synced.
    RollPassesSyncedEndEarly = "roll-passes-synced-end-early",
    /// Keep the synced end when the log is truncated below it.
    KeepSyncedEnd = "keep-synced-end",
    /// Write a recovery point before everything below it is synced.
    CheckpointBeforeSync = "checkpoint-before-sync",
    /// Take the first file of a log for its start, although no deletion was recorded.
    TakeGapForDeletion = "take-gap-for-deletion",
    /// Delete batches before their leader epochs are saved.
    DeleteBeforeEpochs = "delete-before-epochs",
    /// Report a frame of the journal as synced without syncing it.
    SkipJournalSync = "skip-journal-sync",
    /// Reuse a file of the journal before its logs are synced in place.
    ReuseJournalEarly = "reuse-journal-early",
    /// Copy only the active segment's tail to the journal, although a roll is not on stable
    /// storage.
    JournalAfterRoll = "journal-after-roll",
    /// Raise a log's recovery point with a sync of the journal.
    JournalRaisesRecoveryPoint = "journal-raises-recovery-point",
    /// Void a log's entries in the journal without syncing the log in place.
    WithdrawWithoutSync = "withdraw-without-sync",
    /// Keep a log's entries in the journal when its segments are replaced.
    KeepJournalEntries = "keep-journal-entries",
    /// Use the copy of a log on another disk although it is not synced.
    SwitchToUnsyncedCopy = "switch-to-unsynced-copy",
    /// Keep the copy of a segment on another disk although the segment was replaced.
    KeepOutdatedCopy = "keep-outdated-copy",
    /// Delete a log that was copied to another disk before the metadata names that disk.
    DeleteSourceBeforeSwitch = "delete-source-before-switch",
    /// Open a copied log again while the metadata may still come to name its copy.
    ReopenBeforeSwitch = "reopen-before-switch",
    /// Replay the frames of the journal below the start in its checkpoint.
    ReplayOldFrames = "replay-old-frames",
    /// Remove the journal before the replayed segments are synced.
    SkipReplaySync = "skip-replay-sync",
    /// Take a damaged frame of the journal for a torn frame.
    IgnoreJournalDamage = "ignore-journal-damage",
    /// Keep the mark of a clean stop while the log is written.
    KeepCleanMark = "keep-clean-mark",
    /// Forget the state of producers at a restart.
    ForgetProducerState = "forget-producer-state",
    /// Accept gaps in a producer's sequence numbers.
    IgnoreSequenceGap = "ignore-sequence-gap",
    /// Accept batches of an earlier producer epoch.
    IgnoreProducerEpoch = "ignore-producer-epoch",
    /// Treat other records under a repeated sequence number as a duplicate.
    TrustRepeatedSequence = "trust-repeated-sequence",
    /// Begin a transaction with a permit that a marker has overtaken.
    IgnorePermitNumber = "ignore-permit-number",
    /// Append a late copy of a marker, which ends the next transaction.
    IgnoreMarkerNumber = "ignore-marker-number",
    /// Refuse a repeated marker, so that its transaction never ends.
    RefuseRepeatedMarker = "refuse-repeated-marker",
    /// Append no marker if no transaction is open.
    SkipEmptyMarker = "skip-empty-marker",
    /// Acknowledge the duplicate of a batch whose transaction has ended.
    AcceptEndedDuplicate = "accept-ended-duplicate",
    /// Discard the state of a producer right after its marker.
    DiscardMarkedProducer = "discard-marked-producer",
    /// Start over without the last markers of the leader's producers.
    StartOverWithoutMarkers = "start-over-without-markers",
    /// Let the last stable offset pass a transaction whose marker is not committed.
    ReleaseAtUncommittedMarker = "release-at-uncommitted-marker",
    /// Read a missing aborted index as an empty one.
    MissingAbortsAsEmpty = "missing-aborts-as-empty",
    /// Replay the headers of batches without verifying any but those of markers.
    ReplayUnverifiedHeaders = "replay-unverified-headers",
    /// Keep the state of producers and transactions when a repair restores batches that it lacks.
    KeepStateAfterRepair = "keep-state-after-repair",
    /// Trust the file of the leader epochs, whatever the batches say.
    TrustEpochFile = "trust-epoch-file",
    /// Use a run of a key index without comparing it with its segment.
    TrustStaleKeyIndex = "trust-stale-key-index",
    /// Use a bucket of a key index without verifying it.
    TrustKeyBucket = "trust-key-bucket",
    /// List only the aborts whose marker is in the same segment as the batches.
    SearchAbortsInOneSegment = "search-aborts-in-one-segment",
    /// List the aborts of the current segments for batches of a segment that compaction has just
    /// replaced.
    ListAbortsOfNewerSegments = "list-aborts-of-newer-segments",
    /// Create a missing partition folder again, empty.
    RecreateMissingFolder = "recreate-missing-folder",
    /// Respond to `acks=all` before the batch is synced.
    AckBeforeSync = "ack-before-sync",
    /// Respond to a duplicate before its original is committed.
    AckDuplicateEarly = "ack-duplicate-early",
    /// Assign a producer id a second time after a restart.
    ProducerIdTwice = "producer-id-twice",
    /// Report a vote on the controller as stored before it is synced.
    AckVoteBeforeSync = "ack-vote-before-sync",
    /// Omit the last entry when the result of many metadata entries is stored as a snapshot.
    SnapshotWithoutLastEntry = "snapshot-without-last-entry",
    /// Apply a metadata entry although another one has changed the cluster since it was planned.
    ApplySuperseded = "apply-superseded",
    /// Support the election of a voter that lacks entries, and so cannot win.
    SupportShorterLog = "support-shorter-log",
    /// Panic in the task of Raft when the leader stores an entry that changes the voters.
    RaftPanics = "raft-panics",
    /// Hold an election without asking for support, also as a voter that is cut off.
    ElectWithoutSupport = "elect-without-support",
    /// Let a voter that has lost its log vote under its former identity.
    BlankVoterVotes = "blank-voter-votes",
    /// Let a controller that is cut off from the other voters fence brokers, and make other
    /// changes, in its own copy.
    FenceWithoutMajority = "fence-without-majority",
    /// Answer a heartbeat without asking the other voters whether this broker still leads them.
    AnswerUnconfirmed = "answer-unconfirmed",
    /// Accept a request with an old leader epoch.
    IgnoreLeaderEpoch = "ignore-leader-epoch",
    /// Return records above the high watermark to consumers.
    ReadAboveHighWatermark = "read-above-high-watermark",
    /// Delete records above the high watermark.
    DeleteAboveHighWatermark = "delete-above-high-watermark",
    /// Remove records by settings that no controller has confirmed lately.
    RemoveByOldSettings = "remove-by-old-settings",
    /// Finish a compaction although the topic's settings keep more records by now.
    FinishOutdatedCompaction = "finish-outdated-compaction",
    /// Remove a tombstone the first time that compaction reads it.
    DropTombstoneEarly = "drop-tombstone-early",
    /// Measure the age of a tombstone by its segment's newest record, instead of by the horizon in
    /// its batch.
    HorizonFromFileTime = "horizon-from-file-time",
    /// Replace segments by a compacted file before that file is synced.
    SwapWithoutSync = "swap-without-sync",
    /// Delete the old segments before the compacted file is valid.
    RemoveBeforeSwap = "remove-before-swap",
    /// Remove batches with the state of producers together with their last record.
    LoseEmptiedProducers = "lose-emptied-producers",
    /// Compact records that are not committed and synced.
    CompactAboveStableEnd = "compact-above-stable-end",
    /// Compact up to the high watermark, although a transaction below it is open.
    CompactOpenTransaction = "compact-open-transaction",
    /// Let an aborted record replace the earlier records of its key.
    CompactByAbortedRecord = "compact-by-aborted-record",
    /// Let a marker expire while a batch of its transaction stays.
    CompactMarkerBeforeData = "compact-marker-before-data",
    /// Remove a marker because a later marker has the same key.
    CompactMarkerByKey = "compact-marker-by-key",
    /// Remove an expired marker that a replica has not copied yet, without recording that.
    CompactMarkerOfAbsentReplica = "compact-marker-of-absent-replica",
    /// Remove tombstones and markers by a delete horizon that another replica has set.
    TrustCopiedHorizon = "trust-copied-horizon",
    /// Identify keys by eight bits of their hash.
    ShortKeyHash = "short-key-hash",
    /// Let an empty batch cover two leader epochs.
    EmptyBatchAcrossEpochs = "empty-batch-across-epochs",
    /// Accept a group's offset commit with any member epoch.
    IgnoreMemberEpoch = "ignore-member-epoch",
    /// Accept an offset commit for a partition that the member does not own.
    CommitNotOwned = "commit-not-owned",
    /// Assign a partition to its new owner before the old one has released it.
    AssignBeforeRelease = "assign-before-release",
    /// Do not check that a partition has one owner, so that the clients of a test can see two.
    IgnoreSecondOwner = "ignore-second-owner",
    /// Trust an earlier report of a member that has been told to revoke partitions.
    TrustStaleReport = "trust-stale-report",
    /// Revoke partitions that the member does not know, because the response was lost.
    RevokeLostAssignment = "revoke-lost-assignment",
    /// Revoke all partitions of a member with any change of its assignment.
    RevokeWhatStays = "revoke-what-stays",
    /// Keep a member without heartbeats in its group.
    NeverFence = "never-fence",
    /// Wait forever for a member that does not release its partitions.
    WaitForDrainForEver = "wait-for-drain-for-ever",
    /// Let a static member replace one that is alive.
    TakeOverLiveInstance = "take-over-live-instance",
    /// Ignore topics that grow, appear or disappear in groups' subscriptions.
    IgnoreTopicGrowth = "ignore-topic-growth",
    /// Expire the offsets of a group with members.
    ExpireLiveGroup = "expire-live-group",
    /// Expire by a clock that has jumped, or that differs from those of the other brokers.
    ExpireByOwnClock = "expire-by-own-clock",
    /// Store the times of appends and commits by a clock that is behind.
    StampByOwnClock = "stamp-by-own-clock",
    /// Accept requests of classic members in any generation.
    IgnoreGeneration = "ignore-generation",
    /// Return a classic member's assignment of an earlier generation.
    ReturnOldAssignment = "return-old-assignment",
    /// Begin a classic generation before all members have joined.
    StartWithoutMembers = "start-without-members",
    /// Forget classic members that wait for their assignment.
    LoseSyncs = "lose-syncs",
    /// Keep the part of a classic assignment that a crash has left.
    KeepTornAssignment = "keep-torn-assignment",
    /// Forget the rebalance of a classic group when its shard is loaded.
    ForgetRebalance = "forget-rebalance",
    /// Expire the offsets of a group that has pending offsets.
    ExpireWithPendingOffsets = "expire-with-pending-offsets",
    /// Accept the offsets of a transaction after its marker.
    CommitAfterMarker = "commit-after-marker",
    /// Accept the offsets of a transaction on a connection that its client has replaced.
    CommitOnOldConnection = "commit-on-old-connection",
    /// Apply a marker to a shard that has got the same or a later marker of the producer.
    ApplyOldMarkerToOffsets = "apply-old-marker-to-offsets",
    /// Ignore a marker in a shard that has no pending offsets of its producer.
    SkipMarkerWithoutOffsets = "skip-marker-without-offsets",
    /// Permit the writes of a transaction before the markers of the previous transaction are
    /// confirmed.
    PermitWhileEnding = "permit-while-ending",
    /// Answer an init before the markers of the previous transaction are confirmed.
    InitWhileEnding = "init-while-ending",
    /// Answer an init that has waited with the newest pair, instead of its own pair.
    InitReturnsNewestPair = "init-returns-newest-pair",
    /// Forget the last decision of a transactional id with each init.
    InitErasesDecision = "init-erases-decision",
    /// Answer a repeated init or end, and refuse a request of a transaction, without a write.
    SkipBarrier = "skip-barrier",
    /// Answer an explicit enlistment that changes nothing without a write.
    SkipEnlistBarrier = "skip-enlist-barrier",
    /// Answer the check for orphans without a write.
    SkipOrphanBarrier = "skip-orphan-barrier",
    /// Count the confirmation of an earlier transaction's marker for the current transaction.
    ConfirmAnyNumber = "confirm-any-number",
    /// Abort a transaction after its timeout without raising the epoch.
    TimeoutKeepsEpoch = "timeout-keeps-epoch",
    /// Keep a producer id whose epochs are used up.
    OverflowProducerEpoch = "overflow-producer-epoch",
    /// Accept an enlistment or an end on a connection that its client has replaced.
    AcceptOldConnection = "accept-old-connection",
    /// Compare connections with the one that has opened the transaction, instead of the newest
    /// connection.
    KeepOpeningConnection = "keep-opening-connection",
    /// Ignore that participants know later transactions than a shard that has lost records.
    StayBehindParticipants = "stay-behind-participants",
    /// Ignore tombstones when a coordinator loads its shard.
    ReplaySkipsTombstones = "replay-skips-tombstones",
    /// Answer requests before the coordinator has loaded its shard.
    AnswerWhileLoading = "answer-while-loading",
    /// Expire a session while heartbeats of the member are still queued.
    ExpireDespiteQueuedHeartbeat = "expire-despite-queued-heartbeat",
    /// Load a shard while its previous writer may still append.
    ReadBesideWriter = "read-beside-writer",
    /// Respond to an offset commit before it is durable.
    AckCommitEarly = "ack-commit-early",
    /// Send the markers of a transaction before its decision is committed.
    MarkBeforeDecision = "mark-before-decision",
    /// Accept the markers of a coordinator that is known to be deposed.
    AcceptDeposedMarkers = "accept-deposed-markers",
    /// Commit records that no follower has.
    AckBeforeFollowers = "ack-before-followers",
    /// Commit records while fewer than `min.insync.replicas` are in sync.
    CommitBelowMinimum = "commit-below-minimum",
    /// Commit by a proposed ISR before the controller has confirmed it.
    CommitByProposedIsr = "commit-by-proposed-isr",
    /// Let a follower of a `synced` topic join and stay in the ISR by unsynced records.
    JoinUnsynced = "join-unsynced",
    /// Let a follower join the ISR although it has deleted records that the leader keeps.
    JoinWithLaterStart = "join-with-later-start",
    /// Let a follower join the ISR below the start of the epoch.
    JoinBelowEpochStart = "join-below-epoch-start",
    /// Drop a pending ISR proposal with any new metadata image.
    ForgetProposalOnImage = "forget-proposal-on-image",
    /// Count an ISR proposal without a response as rejected.
    ForgetUnansweredProposal = "forget-unanswered-proposal",
    /// Count a fetch from an earlier leader epoch in a later one.
    CountOldFetch = "count-old-fetch",
    /// Count the synced end of a follower before its history was compared.
    CountBeforeComparison = "count-before-comparison",
    /// Count a follower as caught up only when it reaches the leader's current log end.
    LagByPresentEnd = "lag-by-present-end",
    /// Propose an ISR without lagging followers, even if it has fewer members than
    /// `min.insync.replicas`.
    ShrinkBelowMinimum = "shrink-below-minimum",
    /// Truncate a follower with a diverging history to its high watermark.
    TruncateToHighWatermark = "truncate-to-high-watermark",
    /// Keep the published high watermark when the log is truncated below it.
    KeepHighWatermark = "keep-high-watermark",
    /// Let a follower keep the producers of records that were never compared, because the leader
    /// has deleted that range.
    KeepUncomparedProducers = "keep-uncompared-producers",
    /// Keep the producers and epochs of a log that a replica has dropped to start over.
    ResetKeepsProducers = "reset-keeps-producers",
    /// Send an empty batch unchanged to a follower whose log ends inside it.
    SendMergedBatchAsIs = "send-merged-batch-as-is",
    /// Remove tombstones that an absent replica still needs, and let it continue afterwards.
    ForgetAbsentReplicas = "forget-absent-replicas",
    /// Keep an eligible replica listed when enough others are in sync again.
    KeepEligible = "keep-eligible",
    /// Add a member to the ISR that has restarted since its leader saw it fetch.
    AcceptOldIncarnation = "accept-old-incarnation",
    /// Treat all committed records as synced as soon as a topic becomes `synced`.
    TrustUnsyncedReplica = "trust-unsynced-replica",
    /// Elect the first replica that is back after a restart of all, without comparing its log.
    ElectWithoutComparison = "elect-without-comparison",
    /// Elect a restarted replica that has waited in vain for a comparison, even if it may have lost
    /// records.
    TrustUncomparedLog = "trust-uncompared-log",
    /// Finish a move before its new replicas are in sync.
    FinishBeforeInSync = "finish-before-in-sync",
    /// Finish a move although too few of the remaining replicas are in sync.
    FinishBelowMinimum = "finish-below-minimum",
    /// Remove the leaving replicas of a move without a new leader epoch.
    FinishInSameEpoch = "finish-in-same-epoch",
    /// Delete the folder of a replica that was moved while its broker was down, whatever the other
    /// replicas have.
    DeleteMovedFolderEarly = "delete-moved-folder-early",
    /// Count a sync that ended before a truncation after it.
    CountOldSync = "count-old-sync",
    /// Acknowledge records by a high watermark of an earlier epoch.
    AckByOldHighWatermark = "ack-by-old-high-watermark",
    /// Acknowledge uncommitted records when a leader resigns.
    AckOnResigning = "ack-on-resigning",
    /// Report an offset above the high watermark as out of range.
    RefuseAboveHighWatermark = "refuse-above-high-watermark",
    /// Acknowledge a transactional batch before it is committed.
    AckTransactionalEarly = "ack-transactional-early",
    /// Confirm a marker before it is committed.
    ConfirmMarkerEarly = "confirm-marker-early",
    /// Confirm a repeated marker before its original is committed.
    ConfirmRepeatedMarkerEarly = "confirm-repeated-marker-early",
    /// Let `read_committed` consumers read up to the high watermark.
    ReadAboveLastStable = "read-above-last-stable",
    /// Return the records of a fetch without its aborted transactions.
    FetchOmitsAborts = "fetch-omits-aborts",
    /// Send Kafka clients null instead of empty records.
    NullRecords = "null-records",
    /// Respond to an unknown version of `ApiVersions` in a version that the client may not know.
    RefuseVersionInNewer = "refuse-version-in-newer",
    /// Send Kafka clients to the first listener, whichever they use.
    AddressOfOtherListener = "address-of-other-listener",
    /// Tell Kafka clients that an invalid batch was damaged on its way, so that they send it again.
    RepeatInvalidBatches = "repeat-invalid-batches",
    /// Send responses to Kafka clients as soon as they are ready.
    RespondOutOfOrder = "respond-out-of-order",
    /// Respond to a Kafka client that expects no response.
    RespondWithoutAcks = "respond-without-acks",
    /// Accept requests of a fetch session in any epoch.
    IgnoreSessionEpoch = "ignore-session-epoch",
    /// Omit partitions of a fetch session that have records but no new high watermark.
    OmitBacklog = "omit-backlog",
    /// Read the partitions of a fetch session in the same order every time.
    StarveOtherPartitions = "starve-other-partitions",
    /// Store the save of a queue although it does not follow the newest save.
    StoreAnySave = "store-any-save",
    /// Respond to a worker before the save of its locks and acknowledgements is stored.
    RespondBeforeSave = "respond-before-save",
    /// Keep the scanned end of a queue partition although its log has lost records below it.
    IgnoreLostTail = "ignore-lost-tail",
    /// Forget a key when its list of waiting records is empty, although the list is incomplete.
    DropCursor = "drop-cursor",
    /// Finish a dead record when its letter is sent, instead of when the letter is committed.
    FinishBeforeLetter = "finish-before-letter",
    /// Confirm a change of the schema registry before it is committed.
    ConfirmSchemaEarly = "confirm-schema-early",
    /// Decide a change of the schema registry before its log is replayed to the end.
    DecideOnIncompleteReplay = "decide-on-incomplete-replay",
    /// Take the highest id of a schema only from the versions that the log still has.
    ForgetHighestId = "forget-highest-id",
    /// Refuse a record by a list of schemas that was requested before its batch arrived.
    RefuseByEarlierListing = "refuse-by-earlier-listing",
    /// Let a topic accept the schemas of all subjects.
    ListOtherSubjects = "list-other-subjects",
    /// Upload records above the high watermark.
    UploadUncommitted = "upload-uncommitted",
    /// Upload records above the last stable offset.
    UploadUndecided = "upload-undecided",
    /// Name an object only by its offsets, without the leader epoch and a random part.
    ReuseObjectNames = "reuse-object-names",
    /// Commit objects that the store has not confirmed.
    CommitUnstored = "commit-unstored",
    /// Upload and commit objects although the store lacks the cluster's catalog.
    SkipStoreCheck = "skip-store-check",
    /// Destroy the objects of a commit that seems to have failed.
    DiscardOnTimeout = "discard-on-timeout",
    /// Accept objects from the leader of another epoch.
    ExtendInAnyEpoch = "extend-in-any-epoch",
    /// Accept objects that do not begin at the remote end.
    ExtendAnywhere = "extend-anywhere",
    /// Accept a log start from the leader of another epoch.
    RaiseInAnyEpoch = "raise-in-any-epoch",
    /// Delete local records on request before the new log start is committed.
    DeleteBeforeRaise = "delete-before-raise",
    /// Let local retention delete records that are not in the store.
    TrimUnuploaded = "trim-unuploaded",
    /// Let local retention delete records that no catalog lists.
    TrimUnsaved = "trim-unsaved",
    /// Lead with a log that ends below the remote end.
    LeadWithShortLog = "lead-with-short-log",
    /// Lead with a log whose records below the remote end are from another history.
    LeadWithOtherHistory = "lead-with-other-history",
    /// Keep the transactions below the remote end after an unclean election.
    LeadWithOtherOutcome = "lead-with-other-outcome",
    /// Switch tiering off without a new leader epoch.
    SwitchOffInSameEpoch = "switch-off-in-same-epoch",
    /// Begin a catalog although the heads have changed since its content was taken.
    BeginOutdatedCatalog = "begin-outdated-catalog",
    /// Raise the saved ends for a catalog that was not begun last.
    ConfirmAnyCatalog = "confirm-any-catalog",
    /// Write a catalog although the newest catalog in the store is unknown.
    WriteOverForeignCatalog = "write-over-foreign-catalog",
    /// Sweep from a catalog that the store has not confirmed.
    SweepUnwritten = "sweep-unwritten",
    /// Sweep the objects that the leader may still commit.
    SweepPending = "sweep-pending",
    /// Sweep the objects of leader epochs after the catalog's.
    SweepLaterEpochs = "sweep-later-epochs",
    /// Elect a leader of a tiered partition after a recovery, before the store is attached.
    ElectBeforeAttach = "elect-before-attach",
    /// Keep the cluster's own heads when a store with an unknown catalog is attached.
    AttachKeepsHeads = "attach-keeps-heads",
    /// Attach a store without raising the leader epochs above those of its catalog.
    AttachKeepsEpochs = "attach-keeps-epochs",
    /// Take a store over with the next number of a catalog.
    AttachWithNextNumber = "attach-with-next-number",
    /// Append copied batches although the mirror does not end at the expected end.
    MirrorAtAnyEnd = "mirror-at-any-end",
    /// Accept the batches of producers in a mirror.
    WriteToMirror = "write-to-mirror",
    /// Accept copied batches in the leader epoch that the promotion has started.
    MirrorAfterPromotion = "mirror-after-promotion",
    /// Respond to an append of copied batches before they are committed.
    AckMirroredEarly = "ack-mirrored-early",
    /// Fill a gap in an emptied mirror without a seal, although transactions are open.
    GapWithoutSeal = "gap-without-seal",
    /// Begin a gap with a seal although the mirror still has records.
    SealAnyGap = "seal-any-gap",
    /// Keep the producers and open transactions of the source after a promotion.
    SkipSeal = "skip-seal",
    /// Seal a promoted log without aborting its open transactions first.
    SealBeforeAborts = "seal-before-aborts",
    /// Do not seal a promoted log whose records are all deleted.
    SealByLog = "seal-by-log",
    /// Seal a promoted log again in each leader epoch.
    SealAgain = "seal-again",
    /// Enlist a mirror in a transaction.
    EnlistMirror = "enlist-mirror",
    /// Confirm a marker for a mirror without a write.
    ConfirmMarkerOnMirror = "confirm-marker-on-mirror",
    /// Accept a copied commit over another offset than the offset that it names.
    CopyOverAnyOffset = "copy-over-any-offset",
    /// Accept a copied commit over the offset that it names, whatever the commit time.
    CopyOverAnyTime = "copy-over-any-time",
    /// Accept a copied commit over the commit of a consumer.
    CopyOverOwnCommit = "copy-over-own-commit",
    /// Drop the settings of a mirror when a request replaces all settings of its topic.
    AlterDropsMirror = "alter-drops-mirror",
    /// Drop the protection of a topic when a request replaces all its settings.
    AlterDropsProtection = "alter-drops-protection",
    /// Let a protected topic take its retention from the defaults.
    ProtectWithDefaults = "protect-with-defaults",
    /// Copy without comparing the mirror's last batch with the source.
    SkipOverlap = "skip-overlap",
    /// Go on copying after a refusal or a lost response, without a new comparison.
    SkipRecheck = "skip-recheck",
    /// Go on copying after an error of the source, without a new comparison.
    IgnoreSourceElection = "ignore-source-election",
    /// Append across a gap that the source has deleted, before the mirror's records are deleted.
    AppendBeforeDeleting = "append-before-deleting",
    /// Delete the records of a topic without confirming that it is still a mirror.
    DeleteUnconfirmed = "delete-unconfirmed",
    /// Read a group's offset at the source before its offset in the target.
    ReadSourceOffsetFirst = "read-source-offset-first",
    /// Copy the offset of a group before the mirrors have the group's output.
    CommitBeforeOutput = "commit-before-output",
    /// Copy an offset that is above the mirror's high watermark.
    CommitBeyondMirror = "commit-beyond-mirror",
    /// Promote a mirror while a transaction is open.
    PromoteOpenTransaction = "promote-open-transaction",
    /// Do not commit a group's offset again before a promotion if the target has that offset.
    SkipEqualCommit = "skip-equal-commit",
    /// Trust the copy of a compacted topic although tombstones may have expired unseen.
    TrustLateCopy = "trust-late-copy",
    /// Copy the source's ACLs and quotas at each start of a copier.
    CopyAccessAgain = "copy-access-again",
    /// Take any cluster at the source's address for the source.
    TrustSourceAddress = "trust-source-address",
    /// Look a leader epoch of the source up among the epochs of the mirror.
    LookUpForeignEpoch = "look-up-foreign-epoch",
    /// Forget the offsets and saves of a topic in the trash when a newer topic takes its name.
    ForgetTrashedOffsets = "forget-trashed-offsets",
    /// Give up the markers for a topic in the trash.
    SkipMarkersInTrash = "skip-markers-in-trash",
    /// Purge a topic that was restored since the decision to purge it.
    PurgeRestoredTopic = "purge-restored-topic",
    /// Keep the expiries of the trash in metadata that may lack a restore.
    KeepExpiriesOfTrash = "keep-expiries-of-trash",
    /// Purge nothing for a full disk.
    KeepTrashOnFullDisk = "keep-trash-on-full-disk",
    /// Obey only the stops of the leader's disk.
    StopOnlyForLeader = "stop-only-for-leader",
    /// Stop a flood for a disk that all partitions can spare.
    StopForSpareDisk = "stop-for-spare-disk",
    /// Forget the growth of a stopped flood at a restart.
    ForgetGrowth = "forget-growth",
    /// Count the bytes with which a replica catches up as growth of its topic.
    CatchingUpGrows = "catching-up-grows",
    /// Refuse the markers of transactions while their topic is stopped.
    StopMarkers = "stop-markers",
    /// Go on copying while too many bytes of a tiered mirror wait for their upload.
    IgnoreFullMirror = "ignore-full-mirror",
    /// Erase the named offsets in the batches of any leader epoch.
    EraseInAnyEpoch = "erase-in-any-epoch",
    /// Count the confirmation of an erasure although the partition epoch has risen since.
    ConfirmInOldPartitionEpoch = "confirm-in-old-partition-epoch",
    /// Count the confirmation of an erasure although a further request has added ranges.
    ConfirmOldOrder = "confirm-old-order",
    /// Repair a segment with batches that still have erased records.
    RepairWithoutThinning = "repair-without-thinning",
    /// Confirm an erasure while the journal may still have the records.
    ConfirmBeforeJournal = "confirm-before-journal",
    /// Deliver erased jobs from the cache of a queue.
    KeepErasedJobs = "keep-erased-jobs",
    /// Confirm an erasure while a move between disks has a second copy of the log.
    IgnoreFutureLog = "ignore-future-log",
    /// Merge topics while one of them has an order of erasure.
    MergeDespiteErasure = "merge-despite-erasure",
    /// Write an object whatever the store has under its name.
    UnconditionalUpload = "unconditional-upload",
    /// Take a block for damaged because it does not match a cached trailer.
    StaleTrailerIsDamage = "stale-trailer-is-damage",
    /// Confirm an erasure for the store without listing the partition's folder.
    ConfirmStoreUnlisted = "confirm-store-unlisted",
    /// Let a backup read a partition's number of erasures after its copy, instead of before it.
    CountErasuresAfterCopy = "count-erasures-after-copy",
    /// Replace the pointer of a table whatever version it has.
    UnconditionalPointer = "unconditional-pointer",
    /// Continue an export at the offsets of its group, instead of the positions in its table.
    PositionsFromGroup = "positions-from-group",
    /// Continue an export without comparing the checksum of its last record.
    SkipPositionChecksum = "skip-position-checksum",
    /// Delete the files of a table's next version, which an exporter is about to commit.
    DeleteNextVersion = "delete-next-version",
    /// Give a new column of a table an id that another column has had.
    ReuseColumnId = "reuse-column-id",
}

impl fmt::Display for Defect {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no planted defect is named {name:?}")]
pub struct UnknownDefect {
    name: String,
}

impl FromStr for Defect {
    type Err = UnknownDefect;

    fn from_str(name: &str) -> Result<Self, UnknownDefect> {
        let found = Self::ALL.iter().find(|defect| defect.name() == name);
        found.copied().ok_or_else(|| UnknownDefect { name: name.to_owned() })
    }
}

/// Always false in a build without the feature `defects`.
#[cfg(not(feature = "defects"))]
#[inline]
pub const fn planted(_defect: Defect) -> bool {
    false
}

#[cfg(feature = "defects")]
pub(crate) use switch::is_any_planted;
#[cfg(feature = "defects")]
pub use switch::{DefectGuard, plant, planted};

#[cfg(feature = "defects")]
mod switch {
    use std::cell::RefCell;
    use std::env;
    use std::marker::PhantomData;
    use std::sync::LazyLock;

    use super::Defect;

    thread_local! {
        static HERE: RefCell<Vec<Defect>> = const { RefCell::new(Vec::new()) };
    }

    /// Read once, when it is first needed.
    static EVERYWHERE: LazyLock<Vec<Defect>> = LazyLock::new(|| {
        let list = env::var("THALWEG_DEFECT").unwrap_or_default();
        let names = list.split(',').map(str::trim).filter(|name| !name.is_empty());
        names.map(parse).collect()
    });

    /// Panics on a misspelt name: its test would otherwise pass without the defect.
    fn parse(name: &str) -> Defect {
        name.parse().expect("THALWEG_DEFECT lists known defects")
    }

    /// Keeps a defect planted on its thread.
    #[derive(Debug)]
    #[must_use = "the defect is gone when the guard is dropped"]
    pub struct DefectGuard {
        defect: Defect,
        /// The list belongs to the thread, so the guard must not be sent to another one.
        thread: PhantomData<*const ()>,
    }

    /// Plants a defect on this thread until the guard is dropped.
    pub fn plant(defect: Defect) -> DefectGuard {
        HERE.with_borrow_mut(|here| here.push(defect));
        DefectGuard { defect, thread: PhantomData }
    }

    /// Whether the defect is active, on this thread or in the process.
    pub fn planted(defect: Defect) -> bool {
        HERE.with_borrow(|here| here.contains(&defect)) || EVERYWHERE.contains(&defect)
    }

    pub(crate) fn is_any_planted() -> bool {
        HERE.with_borrow(|here| !here.is_empty()) || !EVERYWHERE.is_empty()
    }

    impl Drop for DefectGuard {
        fn drop(&mut self) {
            HERE.with_borrow_mut(|here| {
                if let Some(found) = here.iter().rposition(|other| *other == self.defect) {
                    here.remove(found);
                }
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
        for defect in Defect::ALL {
            assert_eq!(defect.to_string().parse(), Ok(*defect));
        }
        assert!("skip-synk".parse::<Defect>().is_err());
    }

    #[cfg(feature = "defects")]
    #[test]
    fn defect_lasts_as_long_as_its_guard() {
        assert!(!planted(Defect::SkipSync));
        let guard = plant(Defect::SkipSync);
        let again = plant(Defect::SkipSync);
        drop(again);
        assert!(planted(Defect::SkipSync) && !planted(Defect::AckBeforeSync));
        let elsewhere = std::thread::spawn(|| planted(Defect::SkipSync));
        assert!(!elsewhere.join().expect("the thread only asks"));
        drop(guard);
        assert!(!planted(Defect::SkipSync));
    }
}
