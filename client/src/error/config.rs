//! Errors in options.

use thalweg_protocol::batch::Compression;
use thalweg_protocol::filter::FilterError;
use thalweg_protocol::{PartitionIndex, TopicNameError};

/// The reason why an option is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// No bootstrap address was given.
    #[error("no bootstrap address: name at least one broker as HOST:PORT")]
    NoBootstrap,
    /// An address is not `HOST:PORT`.
    #[error("bootstrap address {address:?}: {reason}; expected HOST:PORT, such as 127.0.0.1:9092")]
    Address {
        /// The address as given.
        address: String,
        /// The reason.
        reason: &'static str,
    },
    /// The value of an option is outside its limits.
    #[error("option {option} is {found}, allowed are {min} to {max}")]
    OutOfRange {
        /// The option.
        option: &'static str,
        /// Its value.
        found: u64,
        /// The smallest allowed value.
        min: u64,
        /// The largest allowed value.
        max: u64,
    },
    /// An option was set that would have no effect.
    #[error("option {option} would be ignored: {reason}")]
    Ignored {
        /// The option.
        option: &'static str,
        /// Why it has no effect, and what to do.
        reason: &'static str,
    },
    /// The program was built without a feature of this crate.
    #[error(
        "{needed_for} needs the feature `{feature}` of thalweg-client: enable it in Cargo.toml"
    )]
    MissingFeature {
        /// The feature's name.
        feature: &'static str,
        /// The option, file or batch that needs it.
        needed_for: String,
    },
    /// A file with certificates or a key cannot be used.
    #[error("{reason}")]
    TlsFile {
        /// The file, the cause and what to do.
        reason: String,
    },
    /// A key or key store is encrypted, and its password is missing or wrong.
    #[error("{reason}; `Tls::key_password_file` names a file with the password")]
    KeyPassword {
        /// The file and the cause.
        reason: String,
    },
    /// A private key was given without its certificate.
    #[error("a key needs its certificate: set `Tls::cert_file`, too")]
    KeyWithoutCertificate,
    /// The user name or the password is empty.
    #[error("a login needs a user name and a password, and one of them is empty")]
    EmptyCredentials,
    /// Idempotence was requested together with weaker acknowledgements.
    #[error(
        "an idempotent producer needs acks=all, but acks={acks} was set: drop one of the two options"
    )]
    IdempotenceNeedsAcksAll {
        /// The requested acknowledgements: `leader` or `none`.
        acks: &'static str,
    },
    /// Transactions were requested without idempotence or with weaker acknowledgements.
    #[error(
        "a transactional producer needs acks=all and idempotence: leave both at their defaults"
    )]
    TransactionsNeedIdempotence,
    /// The consumer of a transaction has no group, or commits by itself.
    #[error(
        "only the transaction may commit the offsets of its consumer: build the consumer with `group` and `manual_commit`"
    )]
    TransactionNeedsManualCommit,
    /// A topic name is invalid.
    #[error(transparent)]
    TopicName(#[from] TopicNameError),
    /// A consumer has no topic or partition to read.
    #[error("a consumer needs at least one topic or partition to read")]
    NothingAssigned,
    /// The consumer needs a group, for its subscription or for committed offsets.
    #[error("subscriptions and committed offsets need a group: set one with `group`")]
    NoGroup,
    /// A consumer has both a subscription and assigned partitions.
    #[error("a consumer can either subscribe to topics or be assigned partitions, not both")]
    SubscribedAndAssigned,
    /// A partition was assigned twice.
    #[error("partition {partition} of topic {topic} is assigned twice")]
    AssignedTwice {
        /// The topic's name.
        topic: String,
        /// The partition.
        partition: PartitionIndex,
    },
    /// The filter of a search exceeds a limit.
    #[error(transparent)]
    Filter(#[from] FilterError),
    /// A text is not the cursor of a search.
    #[error("{text:?} is no cursor of a search; expected ascending partitions such as 0:1500,2-7")]
    SearchCursor {
        /// The text as given.
        text: String,
    },
}

impl ConfigError {
    /// Always false: the same options fail again.
    pub const fn is_temporary(&self) -> bool {
        false
    }

    /// Returns an error unless this program has the codec.
    pub(crate) fn check_codec(codec: Compression) -> Result<(), Self> {
        if codec.is_available() {
            return Ok(());
        }
        let needed_for = format!("a batch that is compressed with {codec}");
        Err(Self::MissingFeature { feature: codec.name(), needed_for })
    }
}
