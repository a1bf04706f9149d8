//! Settings for transactions.

use super::setting::{Allowed, settings};
use crate::Millis;

settings! {
    /// Transactions and the ids of their producers.
    pub struct TransactionsConfig in "transactions" {
        /// The longest timeout that a producer may choose for its transactions. An open transaction
        /// holds back the readers of its partitions for at most this long.
        timeout_ms_max: Millis = Millis::hours(1), Allowed::Time(Millis::new(1), Millis::hours(24 * 24));
        /// How long a transactional id is kept after its last transaction.
        id_expiration_ms: Millis = Millis::hours(7 * 24), Allowed::Time(Millis::new(1), Millis::hours(24 * 365));
        /// Transactional ids that one broker coordinates. At the limit, the ids that are idle
        /// longest expire early. If none is old enough, a new id has to retry. Users with few ids
        /// still get a share, up to twice the number in all.
        ids_max: u32 = 200_000, Allowed::Count(1, 10_000_000);
        /// How long a transactional id is kept after its last transaction even at `ids_max`. For
        /// this long, a Flink job that has restarted gets a true answer when it repeats a commit.
        id_idle_ms_min: Millis = Millis::minutes(15),
            Allowed::Time(Millis::new(1), Millis::hours(24 * 365));
        /// Partitions and groups of one transaction.
        participants_max: u32 = 10_000, Allowed::Count(1, 20_000);
        /// How often the broker looks for orphans, which are open transactions that no coordinator
        /// knows, and aborts them.
        orphan_check_interval_ms: Millis = Millis::minutes(1), Allowed::Time(Millis::new(10), Millis::hours(24));
    }
}
