//! The rules. Each can be omitted to show that it is necessary.

macro_rules! rules {
    ($($(#[$doc:meta])* $rule:ident,)+) => {
        /// The rules, each with an example of what goes wrong without it: a record is lost, or
        /// writes stop. Initially A leads, and B and C are in-sync followers.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Rule { $($(#[$doc])* $rule,)+ }

        impl Rule {
            pub const ALL: &[Self] = &[$(Self::$rule,)+];
        }
    };
}

rules! {
    /// In a `synced` topic, a replica's records count once they are on its disk.
    ///
    /// Otherwise A commits a record that is only in its page cache. It loses power and leads again.
    CountedEndIsSynced,
    /// The high watermark waits for the members of the committed and the proposed ISR.
    ///
    /// Otherwise A proposes to add C and continues without it. The controller has accepted, and
    /// elects C.
    ProposedMembersCount,
    /// The high watermark advances only while both the committed and the proposed ISR have the
    /// minimum size.
    ///
    /// Otherwise A commits with B, which it has proposed. According to the controller A is alone,
    /// so it elects C, which left when the ISR fell below the minimum.
    BothIsrsHaveMinimum,
    /// The high watermark does not advance while the ISR is smaller than the minimum.
    ///
    /// Otherwise A commits alone. B left when the ISR fell below the minimum, is eligible, and is
    /// elected.
    CommitsNeedMinimum,
    /// A follower's records do not count for the leader until their histories were compared in this
    /// epoch.
    ///
    /// Otherwise B, a new leader, counts records of A and C at the same offset from an earlier
    /// epoch, and commits a record that only B has.
    HistoriesAreCompared,
    /// A leader ignores reports from other epochs.
    ///
    /// Otherwise A, which no longer leads, counts a record that B has appended at the same offset
    /// as the next leader.
    OtherEpochsAreIgnored,
    /// A report counts only if the follower has neither restarted nor started over since.
    ///
    /// Otherwise A counts records that B reported before it deleted its log. B joins and is
    /// elected.
    LateReportsAreIgnored,
    /// A follower starts over only while it is neither in the ISR nor eligible.
    ///
    /// Otherwise B deletes its log, and is elected before it has fetched again.
    StartOverNeedsRemoval,
    /// A follower truncates its log where its epochs differ from the leader's.
    ///
    /// Otherwise C truncates to its own high watermark, which is outdated, and is elected before it
    /// has fetched again.
    TruncationByEpoch,
    /// A follower joins the ISR only when it has reached the high watermark.
    ///
    /// Otherwise C joins without a committed record, and is elected.
    JoiningNeedsHighWatermark,
    /// A follower joins the ISR only when it has reached the start of the epoch.
    ///
    /// Otherwise C joins when it has reached the high watermark of B, a new leader that does not
    /// know yet which records were committed before it.
    JoiningNeedsEpochStart,
    /// In a `replicated` topic, a follower joins the ISR only when it has synced the records that
    /// were committed before it was about to join.
    ///
    /// Otherwise C joins with an old record that is only in its page cache. It stays as the last
    /// member, and loses power.
    JoiningNeedsSyncedLog,
    /// Only an image completes a proposal, and a refusal increases the partition epoch.
    ///
    /// Otherwise A withdraws a proposal that was refused. The request arrives a second time, is
    /// accepted, and B is elected, for which A has not waited.
    OnlyImageEndsProposal,
    /// A proposal has no deadline.
    ///
    /// Otherwise A abandons a proposal that the controller has accepted, and commits without C,
    /// which is elected.
    ProposalHasNoDeadline,
    /// An ISR request with an old partition epoch has no effect.
    ///
    /// Otherwise a request of A arrives a second time after a later image, and C joins without A's
    /// knowledge.
    RequestsNamePartitionEpoch,
    /// An ISR request contains the incarnation of each follower that it adds.
    ///
    /// Otherwise B joins because of records that it had before its disk was replaced, and is
    /// elected with an empty log.
    RequestsNameIncarnations,
    /// A leader adopts its ISR and the minimum from one image in one step.
    ///
    /// Otherwise A adopts a lower minimum before it adopts the image in which it was replaced as
    /// leader, and commits alone.
    ImageIsAppliedAtOnce,
    /// An ISR with the minimum size clears the list of eligible replicas.
    ///
    /// Otherwise C remains eligible while A and B commit, and is elected later.
    MinimumEmptiesEligible,
    /// Lowering the minimum to the size of the ISR clears the list too.
    ///
    /// Otherwise A commits alone under the lower minimum, and B, which is still eligible, is
    /// elected.
    LowerMinimumEmptiesEligible,
    /// A replica that may have lost records leaves the ISR, even as its last member.
    ///
    /// Otherwise A, the last member, loses power and a record of a `replicated` topic, and leads
    /// again. B has the record and is eligible.
    LossEndsMembership,
    /// A replica that may have lost records is not eligible.
    ///
    /// Otherwise A is still elected as an eligible replica.
    LossEndsEligibility,
    /// When all replicas with the end of a `replicated` log have lost power, the one that kept the
    /// most records leads.
    ///
    /// Otherwise B leads because it was the last to return, although A has kept the record.
    AllUncleanAreCompared,
    /// A replica that has restarted leads only if its log goes at least as far as that of another
    /// one, or if no other is electable.
    ///
    /// Otherwise all brokers crash, the disk of A loses a synced record, and A leads because it is
    /// the first to return.
    RestartedLogsAreCompared,
    /// When a replica restarts and stays eligible, its leader continues in a new epoch.
    ///
    /// Otherwise C reports its end. A has not seen its restart, and commits another record with it.
    /// The disk of A loses that record, and A leads again, because its log goes as far as the
    /// report of C.
    RecoveringStartsEpoch,
    /// After a restart of a leader, the next leader starts a new epoch, even if it is the same
    /// broker.
    ///
    /// Otherwise A loses power and a record that B has, and appends another one in the same epoch
    /// at the same offset. The two cannot be distinguished.
    RegistrationStartsEpoch,
    /// A broker takes no role from an image without its last registration.
    ///
    /// Otherwise A loses power and a record, and continues to lead before the controller knows of
    /// its restart.
    RoleNeedsRegistration,
    /// After a kill, records count as synced only after the new process has synced them.
    ///
    /// Otherwise A commits records that are only in the page cache, which survived the kill, and
    /// loses power.
    KillNeedsNewSync,
    /// A leader removes no lagging follower if fewer members than the minimum would stay.
    ///
    /// Otherwise A proposes to continue alone, with which no write can commit. While the controller
    /// is down, the proposal stays open, and A refuses writes even after B and C have caught up.
    LagKeepsMinimum,
    /// A move removes a replica that may be elected only while enough of the remaining replicas are
    /// in sync.
    ///
    /// Otherwise a move from A and B to A and C finishes before C has joined, and A is alone in the
    /// ISR.
    MoveKeepsReplicasInSync,
    /// The removal of a replica starts a new epoch, even if the leader stays.
    ///
    /// Otherwise one move removes B and another move adds it again. B joins the ISR because of
    /// records that it has reported before it deleted its log, and is elected.
    RemovalStartsEpoch,
}
