//! Totals over many histories. They show that each fault really happened.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use thalweg_cluster::{MoveReason, Topic};

use crate::crashes::DiskDamage;
use crate::faults::Fault;
use crate::moves::MoveOperation;
use crate::quorum::QuorumCounts;
use crate::setup::Setup;
use crate::tiering::TierOperation;
use crate::topic::is_compacted;
use crate::transactions::TransactionTotals;

/// A change of the topic by an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Alteration {
    ToSynced,
    ToReplicated,
    MoreReplicas,
    FewerReplicas,
}

impl Alteration {
    const ALL: [Self; 4] =
        [Self::ToSynced, Self::ToReplicated, Self::MoreReplicas, Self::FewerReplicas];
}

/// Something other than a fault that the histories should reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Occurrence {
    HistoryWithQuorum,
    HistoryWithJournal,
    /// A starting broker has found a journal on its disk.
    StartWithJournal,
    /// Several batches were appended with one write.
    AppendedRun,
    PacedRound,
    Compaction,
    /// Retention or compaction has removed records of the partition of the corrections.
    PermittedRemoval,
    /// An operator has switched these removals off while a broker was paused or cut off.
    CorrectionDuringFault,
    /// A replica has rewritten a segment for an erasure.
    ErasedSegment,
    EndedErasure,
    RepairInPlace,
    /// The records of another replica did not fit into a damaged log.
    RepairByNewCopy,
    FailedRepair,
    /// A follower has copied from another follower, because the leader's log is damaged.
    CopyPastDamage,
    RemovedBroker,
    /// A leader has proposed to remove a broker for lag that is switched off for good.
    LagOfGoneBroker,
    /// A broker has deleted the folder of a replica that moved while the broker was down.
    LateDeletion,
    /// A follower has served a consumer.
    FollowerRead,
    AcceptedJob,
    /// A record was delivered again.
    RetriedJob,
    DelayedJob,
    /// A record of an aborted transaction lies in the topic of a queue.
    AbortedJob,
    /// An unfinished record was deleted.
    DeletedJob,
    /// A record was locked as for a Kafka client.
    JobOfMember,
    DeadLetter,
    FailedLetters,
    RenewedLock,
    ExpiredLock,
    /// A verdict was refused, because its lock had ended.
    LostLock,
    UnconfirmedVerdict,
    /// A broker has confirmed the acknowledgement of a record that another broker has delivered.
    ReceiptAtNextLeader,
    /// An operator has made a delayed job available.
    HastenedJob,
    SkippedJob,
    RedrivenJob,
    /// A fetch has met a paused queue.
    PausedQueue,
    RefusedSave,
    RepeatedShardCall,
    Rescan,
    PausedScan,
    UploadedObject,
    FailedUpload,
    StoredCatalog,
    SweptObject,
    /// Local retention has deleted records of a tiered partition.
    TrimmedLog,
    RemoteRead,
    RemoteReadOfQueue,
    FailedRemoteRead,
    FailedStoreRequest,
    /// A write or a deletion in the store has taken effect after its timeout.
    LateStoreRequest,
    /// The log start of a head has risen on request.
    RequestedLogStart,
    /// The log start of a head has risen by retention.
    RetainedLogStart,
    /// A head has got an object without records.
    LostRange,
    /// A new leader has started over at the remote end.
    StartAtRemoteEnd,
    Attachment,
    /// An attachment has found a catalog that the metadata did not know.
    AdoptedCatalog,
    /// An unclean election has lost records of a mirror's source.
    UncleanSource,
    RecreatedSource,
    /// A new leader of the source has reported its log start as its high watermark, although it has
    /// records.
    SeeminglyEmptySource,
    /// A copier has stopped, because the source contradicts the mirror.
    Divergence,
    /// The source has also removed the overlap, so that no copier could notice that.
    MixedHistories,
    StalledCopier,
    KilledCopier,
    /// A request of a copier is sent up to seconds late.
    LateRequest,
    LostResponse,
    AppendAtOtherEnd,
    AppendAfterPromotion,
    /// An offset without a record was committed in a mirror.
    CopiedGap,
    CopiedDeletion,
    SealInGap,
    /// A tiered mirror has paused its copier.
    FullMirror,
    /// A copier has verified a compacted partition.
    ComparedKeys,
    CopiedCommit,
    RefusedCopyOfCommit,
    MovedConsumer,
    /// A mirror has refused a batch of our producer.
    WriteToMirror,
    /// A mirror, or the coordinator, has refused our transaction.
    RefusedTransaction,
    /// A promotion without `--force`.
    Promotion,
    Failover,
    /// A history has ended with a mirror that has caught up.
    Standby,
    AbortOfPromotion,
    SealOfPromotion,
    TransactionAfterPromotion,
    RegisteredSchema,
    /// A version was deleted permanently.
    RemovedSchema,
    /// A new leader has replayed a log of `_schemas` from which compaction had removed records.
    LoadOfCompactedSchemas,
    /// The mirror of a mixed history, which a queue reads, is tiered.
    TieredMirror,
    CompactedMirror,
    /// The output of the transactions of a mixed history is tiered.
    TieredOutput,
    CompactedOutput,
    /// A partition has moved to other brokers while it was a mirror.
    MovedMirror,
    MovedTieredLog,
    MovedCompactedLog,
    MovedShard,
    MovedRegistry,
    /// A validated topic has acknowledged a batch.
    ValidBatch,
    /// A validated topic has refused a batch whose schema its subject lacks.
    UnknownSchema,
    /// A batch was refused for now, because the registry did not answer.
    UncheckedBatch,
    /// A batch has passed while the registry did not answer.
    KnownSchemaInOutage,
    TrashedTopic,
    RestoredTopic,
    /// A restore has renamed a newer topic of the same name.
    DisplacedTopic,
    PurgeByTime,
    PurgeForSpace,
    PurgeOnRequest,
}

impl Occurrence {
    /// The events that a round of histories with a queue must have.
    const OF_QUEUES: [Self; 19] = [
        Self::AcceptedJob,
        Self::DelayedJob,
        Self::RetriedJob,
        Self::DeletedJob,
        Self::JobOfMember,
        Self::DeadLetter,
        Self::FailedLetters,
        Self::RenewedLock,
        Self::ExpiredLock,
        Self::LostLock,
        Self::UnconfirmedVerdict,
        Self::ReceiptAtNextLeader,
        Self::HastenedJob,
        Self::SkippedJob,
        Self::RedrivenJob,
        Self::PausedQueue,
        Self::RepeatedShardCall,
        Self::Rescan,
        Self::PausedScan,
    ];

    /// The events that a round of histories with tiered topics must have.
    const OF_TIERING: [Self; 9] = [
        Self::UploadedObject,
        Self::FailedUpload,
        Self::StoredCatalog,
        Self::SweptObject,
        Self::TrimmedLog,
        Self::RemoteRead,
        Self::FailedStoreRequest,
        Self::LateStoreRequest,
        Self::Attachment,
    ];

    /// The events that a round of histories with a mirror must have.
    const OF_MIRRORS: [Self; 12] = [
        Self::StalledCopier,
        Self::KilledCopier,
        Self::LateRequest,
        Self::LostResponse,
        Self::AppendAtOtherEnd,
        Self::CopiedDeletion,
        Self::CopiedCommit,
        Self::RefusedTransaction,
        Self::Promotion,
        Self::Failover,
        Self::SealOfPromotion,
        Self::TransactionAfterPromotion,
    ];

    /// The events that a long run of such histories must have, too.
    const RARE_OF_MIRRORS: [Self; 11] = [
        Self::UncleanSource,
        Self::RecreatedSource,
        Self::Divergence,
        Self::AppendAfterPromotion,
        Self::CopiedGap,
        Self::SealInGap,
        Self::RefusedCopyOfCommit,
        Self::MovedConsumer,
        Self::WriteToMirror,
        Self::Standby,
        Self::AbortOfPromotion,
    ];

    /// The events in which features meet, which a round of mixed histories must have.
    const OF_MIXED: [Self; 14] = [
        Self::RegisteredSchema,
        Self::RemovedSchema,
        Self::LoadOfCompactedSchemas,
        Self::TieredMirror,
        Self::TieredOutput,
        Self::CompactedOutput,
        Self::Compaction,
        Self::AbortedJob,
        Self::RemoteReadOfQueue,
        Self::MovedMirror,
        Self::MovedTieredLog,
        Self::MovedCompactedLog,
        Self::MovedShard,
        Self::MovedRegistry,
    ];
}

#[derive(Clone, Debug, Default)]
pub struct SimulationTotals {
    pub histories: u64,
    pub time: Duration,
    pub steps: u64,
    pub records: u64,
    pub epochs: u64,
    /// For each fault: how often it happened, and how often at a broker with unacknowledged batches
    /// in flight.
    faults: BTreeMap<Fault, (u64, u64)>,
    alterations: BTreeMap<Alteration, u64>,
    damages: BTreeMap<DiskDamage, u64>,
    /// The operations that took effect.
    operations: BTreeMap<MoveOperation, u64>,
    tier_operations: BTreeMap<TierOperation, u64>,
    /// The moves that were completed.
    moves: BTreeMap<MoveReason, u64>,
    occurrences: BTreeMap<Occurrence, u64>,
    pub messages_lost: u64,
    pub messages_duplicated: u64,
    pub quorum: QuorumCounts,
    pub transactions: TransactionTotals,
    /// The longest time from the end of all faults to full recovery.
    pub recovery_max: Duration,
}

impl SimulationTotals {
    pub fn count(&mut self, fault: Fault, hit_in_flight: bool) {
        let (times, hits) = self.faults.entry(fault).or_default();
        *times += 1;
        *hits += u64::from(hit_in_flight);
    }

    pub fn note(&mut self, occurrence: Occurrence, times: u64) {
        if times > 0 {
            *self.occurrences.entry(occurrence).or_default() += times;
        }
    }

    /// Counts the alteration if the controller has accepted it.
    pub fn count_alteration(&mut self, alteration: Alteration, is_accepted: bool) {
        if is_accepted {
            *self.alterations.entry(alteration).or_default() += 1;
        }
    }

    pub fn count_damage(&mut self, damage: DiskDamage) {
        *self.damages.entry(damage).or_default() += 1;
    }

    pub fn count_operation(&mut self, operation: MoveOperation) {
        *self.operations.entry(operation).or_default() += 1;
    }

    pub fn count_tier_operation(&mut self, operation: TierOperation) {
        *self.tier_operations.entry(operation).or_default() += 1;
    }

    pub fn count_move(&mut self, topic: &Topic, reason: MoveReason) {
        *self.moves.entry(reason).or_default() += 1;
        self.note(Occurrence::MovedMirror, topic.is_mirror().into());
        self.note(Occurrence::MovedTieredLog, topic.is_tiered().into());
        self.note(Occurrence::MovedCompactedLog, is_compacted(topic).into());
        self.note(Occurrence::MovedShard, topic.internal.into());
        self.note(Occurrence::MovedRegistry, topic.is_registry().into());
    }

    pub fn missing_faults(&self, expected: &[Fault]) -> Vec<Fault> {
        expected.iter().copied().filter(|fault| !self.faults.contains_key(fault)).collect()
    }

    pub fn has_occurred(&self, occurrence: Occurrence) -> bool {
        self.occurrences.contains_key(&occurrence)
    }

    pub fn assert_occurred(&self, expected: &[Occurrence]) {
        assert_counted(&self.occurrences, expected);
    }

    /// Fails unless a round of all themes had every fault, and has run what users run.
    pub fn assert_round(&self, setup: Setup) {
        use Occurrence::{
            AppendedRun, Compaction, HistoryWithJournal, HistoryWithQuorum, PacedRound,
            RepairInPlace, StartWithJournal,
        };
        self.assert_occurred(&[AppendedRun, Compaction, PacedRound, StartWithJournal]);
        for usual in [HistoryWithQuorum, HistoryWithJournal] {
            assert!(2 * self.occurrences[&usual] > self.histories, "vacuous: {usual:?} is rare");
        }
        if setup.has_queue {
            self.assert_queues(setup.has_transactions);
        } else {
            self.assert_occurred(&[RepairInPlace]);
        }
        if setup.has_transactions {
            self.transactions.assert_not_vacuous();
        } else if !setup.has_queue {
            self.assert_all_faults();
        }
    }

    pub fn assert_all_faults(&self) {
        assert_counted(&self.faults, &Fault::ALL);
    }

    /// The output of transactions has no delays, and hardly a key twice.
    fn assert_queues(&self, has_transactions: bool) {
        use Occurrence::{AbortedJob, AcceptedJob, DeadLetter, RetriedJob};
        if has_transactions {
            self.assert_occurred(&[AcceptedJob, RetriedJob, DeadLetter, AbortedJob]);
        } else {
            self.assert_occurred(&Occurrence::OF_QUEUES);
        }
    }

    /// Fails unless a round of histories has used the store. A long run must also have the rarer
    /// events.
    pub fn assert_tiering(&self, setup: Setup, is_long: bool) {
        use Occurrence::{
            FailedRemoteRead, RemoteReadOfQueue, RequestedLogStart, RetainedLogStart,
            StartAtRemoteEnd,
        };
        self.assert_occurred(&Occurrence::OF_TIERING);
        if setup.has_queue {
            self.assert_occurred(&[RemoteReadOfQueue]);
        }
        if !is_long {
            return;
        }
        self.assert_occurred(&[FailedRemoteRead, RequestedLogStart]);
        self.transactions.assert_not_vacuous();
        self.assert_moves();
        if !setup.has_transactions {
            self.assert_all_faults();
            assert_counted(&self.tier_operations, &TierOperation::ALL.map(|(it, _)| it));
            self.assert_occurred(&[RetainedLogStart, StartAtRemoteEnd]);
        }
        if setup.has_queue {
            self.assert_queues(setup.has_transactions);
        }
    }

    /// Fails unless a round of histories has copied and promoted mirrors. A long run must also have
    /// the rarer events.
    pub fn assert_mirrors(&self, setup: Setup, is_long: bool) {
        use Occurrence::{
            AbortedJob, AcceptedJob, Compaction, ComparedKeys, DeletedJob, FullMirror, RemoteRead,
            RemoteReadOfQueue, RepairInPlace, RequestedLogStart, TrimmedLog,
        };
        self.assert_occurred(&Occurrence::OF_MIRRORS);
        if setup.has_queue {
            self.assert_occurred(&[AcceptedJob, AbortedJob]);
        }
        if setup.has_tiering {
            self.assert_occurred(&[TrimmedLog, RemoteRead]);
        }
        if !is_long {
            return;
        }
        self.assert_occurred(&Occurrence::RARE_OF_MIRRORS);
        // The other faults need the themes that do not suit transactions.
        let unsuitable = [Fault::BlockedDisk, Fault::Durability, Fault::ReplicationFactor];
        let faults: Vec<_> = Fault::ALL.into_iter().filter(|it| !unsuitable.contains(it)).collect();
        assert_counted(&self.faults, &faults);
        self.assert_occurred(match (setup.has_tiering, setup.has_queue) {
            (false, false) => &[Compaction, ComparedKeys, RepairInPlace],
            (false, true) => &[Compaction, ComparedKeys, DeletedJob],
            (true, false) => &[FullMirror, RequestedLogStart],
            (true, true) => &[FullMirror, RequestedLogStart, RemoteReadOfQueue],
        });
    }

    /// Fails unless the features have met in a round of mixed histories. A long run must also have
    /// each fault, each operation, and the events of each feature.
    pub fn assert_mixed(&self, is_long: bool) {
        use Occurrence::{
            AcceptedJob, CompactedMirror, ComparedKeys, FailedRemoteRead, FailedStoreRequest,
            FullMirror, RefusedSave, RemovedBroker, RepairInPlace, RequestedLogStart,
            TransactionAfterPromotion,
        };
        self.assert_occurred(&Occurrence::OF_MIXED);
        self.assert_occurred(&[AcceptedJob, FailedStoreRequest, TransactionAfterPromotion]);
        if !is_long {
            return;
        }
        self.assert_all_faults();
        self.transactions.assert_not_vacuous();
        self.assert_occurred(&Occurrence::OF_QUEUES);
        self.assert_occurred(&Occurrence::OF_TIERING);
        self.assert_occurred(&Occurrence::OF_MIRRORS);
        self.assert_occurred(&Occurrence::RARE_OF_MIRRORS);
        self.assert_occurred(&[CompactedMirror, ComparedKeys, FullMirror, RequestedLogStart]);
        self.assert_occurred(&[FailedRemoteRead, RefusedSave, RemovedBroker, RepairInPlace]);
        self.assert_moves();
        assert_counted(&self.operations, &MoveOperation::ALL.map(|(operation, _)| operation));
        // The other operations need a tiered topic that may lose committed records.
        let unsuitable = [TierOperation::Strand, TierOperation::UncleanElection];
        let operations = TierOperation::ALL.into_iter().map(|(operation, _)| operation);
        let operations: Vec<_> = operations.filter(|it| !unsuitable.contains(it)).collect();
        assert_counted(&self.tier_operations, &operations);
    }

    /// Fails unless topics were deleted and restored. A long run must also have each purge.
    pub fn assert_trash(&self, is_long: bool) {
        use Occurrence::{
            DisplacedTopic, PurgeByTime, PurgeForSpace, PurgeOnRequest, RestoredTopic, TrashedTopic,
        };
        self.assert_occurred(&[TrashedTopic, RestoredTopic, DisplacedTopic]);
        if is_long {
            self.assert_occurred(&[PurgeByTime, PurgeForSpace, PurgeOnRequest]);
        }
    }

    /// Fails unless operators and the balancer have moved replicas.
    pub fn assert_moves(&self) {
        assert_counted(&self.moves, &[MoveReason::Manual, MoveReason::Balance]);
    }

    /// Fails if an operation or a reason for moves never occurred.
    pub fn assert_all_moves(&self) {
        use MoveReason::{Balance, Drain, Factor, Grow, Heal, Manual, Rack};
        use Occurrence::{FollowerRead, LateDeletion, RemovedBroker};
        assert_counted(&self.operations, &MoveOperation::ALL.map(|(operation, _)| operation));
        assert_counted(&self.moves, &[Manual, Factor, Grow, Heal, Drain, Rack, Balance]);
        self.assert_occurred(&[RemovedBroker, LateDeletion, FollowerRead]);
    }

    pub fn assert_all_damages(&self) {
        assert_counted(&self.damages, &DiskDamage::ALL);
    }

    /// Fails if an alteration, or a rare outcome of a proposal to the quorum, never happened.
    pub fn assert_all_changes(&self) {
        assert_counted(&self.alterations, &Alteration::ALL);
        let QuorumCounts { elections, unconfirmed, survived, superseded } = self.quorum;
        let counts = [elections, unconfirmed, survived, superseded];
        assert!(!counts.contains(&0), "vacuous: {:?}", self.quorum);
    }

    pub fn add(&mut self, other: &Self) {
        self.histories += other.histories;
        self.time += other.time;
        self.steps += other.steps;
        self.records += other.records;
        self.epochs += other.epochs;
        self.messages_lost += other.messages_lost;
        self.messages_duplicated += other.messages_duplicated;
        self.quorum.add(&other.quorum);
        self.transactions.add(&other.transactions);
        self.recovery_max = self.recovery_max.max(other.recovery_max);
        for (fault, (times, hits)) in &other.faults {
            let (all_times, all_hits) = self.faults.entry(*fault).or_default();
            *all_times += times;
            *all_hits += hits;
        }
        add_counts(&mut self.damages, &other.damages);
        add_counts(&mut self.alterations, &other.alterations);
        add_counts(&mut self.operations, &other.operations);
        add_counts(&mut self.tier_operations, &other.tier_operations);
        add_counts(&mut self.moves, &other.moves);
        add_counts(&mut self.occurrences, &other.occurrences);
    }
}

/// Fails if an expected event never happened, because the histories then prove nothing about it.
fn assert_counted<K: Ord + fmt::Debug, V>(counts: &BTreeMap<K, V>, expected: &[K]) {
    let missing: Vec<&K> = expected.iter().filter(|key| !counts.contains_key(key)).collect();
    assert!(missing.is_empty(), "vacuous: never happened: {missing:?}");
}

fn add_counts<K: Copy + Ord>(sums: &mut BTreeMap<K, u64>, counts: &BTreeMap<K, u64>) {
    for (key, count) in counts {
        *sums.entry(*key).or_default() += count;
    }
}

impl fmt::Display for SimulationTotals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hours = self.time.as_secs_f64() / 3_600.0;
        writeln!(
            f,
            "{} histories, {hours:.1} virtual hours, {} steps, {} records, {} leader epochs",
            self.histories, self.steps, self.records, self.epochs
        )?;
        writeln!(
            f,
            "messages lost {}, doubled {}; longest recovery {:?}",
            self.messages_lost, self.messages_duplicated, self.recovery_max
        )?;
        writeln!(f, "quorums: {:?}", self.quorum)?;
        for fault in Fault::ALL {
            let (times, hits) = self.faults.get(&fault).copied().unwrap_or_default();
            writeln!(f, "{fault:?}: {times}, of these {hits} at a leader with a batch in flight")?;
        }
        for (damage, times) in &self.damages {
            writeln!(f, "{damage:?}: {times}")?;
        }
        for (alteration, times) in &self.alterations {
            writeln!(f, "{alteration:?}: {times}")?;
        }
        for (occurrence, times) in &self.occurrences {
            writeln!(f, "{occurrence:?}: {times}")?;
        }
        if self.transactions.comparisons > 0 {
            writeln!(f, "{}", self.transactions)?;
        }
        if !self.tier_operations.is_empty() {
            writeln!(f, "operations on tiers: {:?}", self.tier_operations)?;
        }
        if !self.operations.is_empty() {
            writeln!(f, "operations: {:?}\ncompleted moves: {:?}", self.operations, self.moves)?;
        }
        Ok(())
    }
}
