//! The typed error codes of the native protocol, and whether to retry.

use std::fmt;

/// How a client should react to an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// Nothing was changed; the same request may succeed later.
    Later,
    /// Nothing was changed; refresh the metadata and send the request to the right broker.
    AfterRefresh,
    /// The request may have been executed. An idempotent producer retries with the same sequence;
    /// others have to decide.
    SameSequence,
    /// The same request fails again.
    Never,
}

/// Declares the codes: number, name, retry class and description.
macro_rules! codes {
    ($(
        $(#[doc = $doc:literal])*
        $name:ident = $number:literal, $retry:ident, $text:literal;
    )*) => {
        /// The reason why a request, or one partition of it, failed; 0 on the wire stands for
        /// success.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum ErrorCode {
            $($(#[doc = $doc])* $name,)*
            /// A code that this version does not know. Treat it as final.
            Unknown(u16),
        }

        /// The descriptions of the codes in [`ErrorCode::ALL`], in the same order.
        #[cfg(feature = "testing")]
        pub const ERROR_CODES: &[$crate::testing::Variant] = &[$(
            $crate::testing::Variant { name: stringify!($name), doc: &[$($doc),*], number: $number }
        ),*];

        impl ErrorCode {
            /// All known codes in the order of their numbers.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The number on the wire.
            pub const fn number(self) -> u16 {
                match self {
                    $(Self::$name => $number,)*
                    Self::Unknown(number) => number,
                }
            }

            /// The code with this number.
            pub const fn from_number(number: u16) -> Self {
                match number {
                    $($number => Self::$name,)*
                    unknown => Self::Unknown(unknown),
                }
            }

            /// How a client should react.
            pub const fn retry(self) -> Retry {
                match self {
                    $(Self::$name => Retry::$retry,)*
                    Self::Unknown(_) => Retry::Never,
                }
            }

            /// A short description.
            pub const fn text(self) -> &'static str {
                match self {
                    $(Self::$name => $text,)*
                    Self::Unknown(_) => "unknown error",
                }
            }
        }
    };
}

codes! {
    // The request as a whole
    /// An error in the broker itself; its log says more.
    Internal = 1, Never, "internal error";
    /// The body does not have the form of its version, or a field has a number without a meaning,
    /// such as `acks` 2. The whole request fails.
    MalformedRequest = 2, Never, "malformed request";
    /// The broker does not know this request, or not in this version.
    UnsupportedVersion = 3, Never, "unsupported request or version";
    /// A value in the request is not allowed.
    InvalidRequest = 4, Never, "invalid request";
    /// The handshake must come first.
    HandshakeRequired = 5, Never, "handshake required";
    /// The password or token is wrong, or the broker does not offer the mechanism.
    AuthenticationFailed = 6, Never, "authentication failed";
    /// The user has no right to this, or only brokers may do it.
    NotAuthorized = 7, Never, "not authorized";
    /// The deadline passed.
    TimedOut = 8, Later, "timed out";
    /// The deadline passed after the append, or the leader changed: the batch may still be
    /// committed.
    OutcomeUnknown = 9, SameSequence, "outcome unknown";
    /// Too much is waiting in the broker already.
    Overloaded = 10, Later, "broker overloaded";
    /// The broker is stopping.
    ShuttingDown = 11, AfterRefresh, "broker shutting down";

    // Topics and partitions
    /// No topic of this name or id.
    UnknownTopic = 20, AfterRefresh, "unknown topic";
    /// The topic has no such partition.
    UnknownPartition = 21, AfterRefresh, "unknown partition";
    /// A topic of this name exists.
    TopicExists = 22, Never, "topic exists";
    /// The name breaks the rule for names.
    InvalidTopicName = 23, Never, "invalid topic name";
    /// A setting is unknown or its value is out of range.
    InvalidConfig = 24, Never, "invalid setting";
    /// The number of partitions is out of range or would shrink.
    InvalidPartitions = 25, Never, "invalid number of partitions";
    /// The replication factor is out of range or above the number of brokers.
    InvalidReplicationFactor = 26, Never, "invalid replication factor";
    /// The cluster has as many topics or partitions as its limits allow.
    TooManyPartitions = 27, Never, "too many partitions";
    /// The brokers that the request names for the replicas cannot hold them.
    InvalidPlacement = 28, Never, "invalid placement of replicas";
    /// The topic has `deletion.protection=true`, and the request would delete records.
    TopicProtected = 29, Never, "topic protected";
    /// The topic would break a rule that the cluster has for its name.
    PolicyViolation = 30, Never, "policy violation";

    // Leaders and replicas
    /// Another broker leads the partition.
    NotLeader = 40, AfterRefresh, "not the leader";
    /// The request names an older leader epoch than the current one.
    FencedLeaderEpoch = 41, AfterRefresh, "fenced leader epoch";
    /// The request names a newer leader epoch than this broker knows.
    UnknownLeaderEpoch = 42, Later, "unknown leader epoch";
    /// The partition has no leader now, a new one that does not know the high watermark yet, or one
    /// that may have been replaced.
    LeaderNotAvailable = 43, AfterRefresh, "leader not available";
    /// Fewer replicas are in sync than `min.insync.replicas`; nothing was written.
    NotEnoughReplicas = 44, Later, "not enough in-sync replicas";
    /// Written, but now fewer replicas are in sync than `min.insync.replicas`.
    NotEnoughReplicasAfterAppend = 45, SameSequence, "not enough in-sync replicas after the append";
    /// Another broker is the controller.
    NotController = 46, AfterRefresh, "not the controller";

    // Reading
    /// The offset is outside of the log; the response has the range.
    OffsetOutOfRange = 60, Never, "offset out of range";
    /// The bytes at this offset are damaged; the response has the next undamaged offset.
    Corrupt = 61, Never, "corrupt log range";
    /// The log that the reader followed was truncated; the response has the offset to continue
    /// from.
    LogTruncated = 62, Never, "log truncated";

    // Writing
    /// The batch was changed on its way: its length or checksum is wrong.
    CorruptBatch = 80, Never, "corrupt batch";
    /// The batch is larger than the topic allows, as sent or decompressed.
    BatchTooLarge = 81, Never, "batch too large";
    /// A timestamp is too far from the broker's clock, or the batch claims to have the broker's
    /// timestamps.
    InvalidTimestamp = 82, Never, "invalid timestamp";
    /// The codec is unknown.
    UnsupportedCodec = 83, Never, "unsupported codec";
    /// A batch of this producer is missing before this one.
    OutOfOrderSequence = 84, Never, "out of order sequence";
    /// The batch is stored and committed, but the broker no longer knows at which offset.
    DuplicateSequence = 85, Never, "duplicate sequence";
    /// The producer id was used with a newer epoch.
    FencedProducerEpoch = 86, Never, "fenced producer epoch";
    /// The broker holds no state for this producer: it expired, made room for others, or its id was
    /// never given out.
    UnknownProducer = 87, Never, "unknown producer";
    /// The partition remembers as many producers as it may, and all of them are active.
    TooManyProducers = 88, Later, "too many producers";
    /// The producer encoded the batch or one of its records wrongly, or a record for a compacted
    /// topic has no key.
    InvalidRecord = 89, Never, "invalid record";

    // Disks
    /// Too little free space; writes are accepted again as soon as there is enough.
    StorageFull = 100, Later, "storage full";
    /// The log directory failed and is offline.
    StorageOffline = 101, AfterRefresh, "storage offline";

    // Groups
    /// The coordinator is still reading what is stored about the group.
    CoordinatorLoading = 110, Later, "coordinator loading";
    /// Another broker is the group's coordinator: send `FindCoordinator` again.
    NotCoordinator = 111, AfterRefresh, "not the coordinator";
    /// The group has no such member: its session expired, or it left. It may join again.
    UnknownMember = 112, Never, "unknown member";
    /// The member was removed from the group, or its id is used with another epoch. It may join
    /// again.
    FencedMemberEpoch = 113, Never, "fenced member epoch";
    /// The member has a newer epoch: commit again with the epoch of the next heartbeat response.
    StaleMemberEpoch = 114, Never, "stale member epoch";
    /// No group of this name.
    UnknownGroup = 115, Never, "unknown group";
    /// The group has members, and this needs a group without.
    GroupNotEmpty = 116, Never, "group not empty";
    /// A group's name has 1 to 32,767 bytes.
    InvalidGroup = 117, Never, "invalid group";
    /// The group, or its coordinator, has as many members as it may.
    GroupFull = 118, Never, "group full";
    /// The coordinator keeps as many groups as it may.
    TooManyGroups = 119, Never, "too many groups";
    /// The commit metadata is too long.
    OffsetMetadataTooLarge = 120, Never, "offset metadata too large";
    /// The pattern is not a regular expression, or is too large.
    InvalidPattern = 121, Never, "invalid pattern";
    /// Another live member has this instance id.
    InstanceInUse = 122, Never, "instance in use";
    /// The offset is beyond the end of the log.
    OffsetBeyondEnd = 123, Never, "offset beyond the end";
    /// The member does not own the partition.
    NotOwned = 124, Never, "partition not owned";
    /// The group is of the other kind.
    GroupKind = 125, Never, "group of another kind";
    /// The members of the classic group must join again.
    RebalanceInProgress = 126, Never, "rebalance in progress";
    /// The classic member is not in the group's current generation.
    IllegalGeneration = 127, Never, "illegal generation";
    /// The session timeout of the classic member is out of range.
    InvalidSessionTimeout = 128, Never, "invalid session timeout";

    // Security
    /// The client must log in first.
    AuthenticationRequired = 140, Never, "authentication required";
    /// The connection is not encrypted, and the broker or the request needs encryption.
    TlsRequired = 141, Never, "TLS required";
    /// The user has as many connections to this broker as its quota allows.
    TooManyConnections = 142, Later, "too many connections";
    /// The broker has no users, ACLs or quotas, because its `access.mode` is `open`.
    SecurityDisabled = 143, Never, "security disabled";
    /// No user of this name, or no such credential of the user.
    UnknownUser = 144, Never, "unknown user";
    /// A user of this name exists.
    UserExists = 145, Never, "user exists";
    /// The user name, the password or a part of a credential is not allowed.
    InvalidCredential = 146, Never, "invalid credential";
    /// The cluster has as many users, ACLs or quotas as its limits allow.
    AccessLimit = 147, Never, "too many users, ACLs or quotas";

    // Transactions
    /// The producer id and epoch are not the current ones of the transactional id: a newer producer
    /// has started, or the transaction has timed out.
    ProducerFenced = 150, Never, "producer fenced";
    /// The coordinator does not know the transactional id, or the id has another producer id.
    UnknownTransactionalId = 151, Never, "unknown transactional id";
    /// The request does not fit the state of the transaction, such as a commit after an abort.
    InvalidTransactionState = 152, Never, "invalid transaction state";
    /// The write does not belong to the open transaction, which must be aborted.
    TransactionAbortable = 153, Never, "transaction must be aborted";
    /// The markers of the previous transaction are not written yet.
    ConcurrentTransactions = 154, Later, "previous transaction has not ended";
    /// The coordinator of the transactional id has not confirmed the transaction; nothing was
    /// written.
    CoordinatorNotAvailable = 155, Later, "coordinator not available";
    /// The timeout of transactions is out of range.
    InvalidTransactionTimeout = 156, Never, "invalid transaction timeout";
    /// A transaction that has not ended may change the committed offset.
    UnstableOffsets = 157, Later, "unstable offsets";
    /// The coordinator keeps as many transactional ids as it may, and all of them are in use.
    TooManyTransactionalIds = 158, Later, "too many transactional ids";

    // Queues
    /// The worker does not hold the record's lock: the lock has expired, was released, or belongs
    /// to another worker.
    LockLost = 160, Never, "lock lost";

    // Mirrors
    /// The topic is a mirror, and takes no other writes until it is promoted.
    ReadOnlyMirror = 170, Never, "read-only mirror";
    /// The topic was promoted, or has never been a mirror.
    NotMirror = 171, Never, "not a mirror";
    /// The mirror does not end at the expected offset; nothing was written.
    UnexpectedEnd = 172, Never, "unexpected log end";
    /// The group has another offset than the copied commit replaces, or has committed it here.
    OffsetConflict = 173, Never, "conflicting offset";

    // Tiered storage
    /// The checks before an attachment have advanced, and nothing was changed. A new call with a
    /// new deadline continues them.
    ChecksUnfinished = 180, Never, "checks unfinished";

    // Erasure
    /// The open orders have as many ranges as they may; nothing was ordered.
    TooManyErasures = 190, Later, "too many erasures";
}

impl ErrorCode {
    /// Whether the same request may succeed when it is repeated.
    pub const fn is_retriable(self) -> bool {
        !matches!(self.retry(), Retry::Never)
    }
}

impl fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.text(), self.number())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_read_back_from_their_number() {
        for code in ErrorCode::ALL {
            assert_eq!(ErrorCode::from_number(code.number()), *code);
        }
        assert_eq!(ErrorCode::from_number(9999), ErrorCode::Unknown(9999));
    }

    #[test]
    fn zero_is_no_error() {
        assert!(ErrorCode::ALL.iter().all(|code| code.number() != 0));
    }
}
