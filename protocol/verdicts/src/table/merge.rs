//! The codes of `thalweg trash restore --merge`.
//!
//! The option itself accepts repetitions, and `--dry-run` counts them.

use crate::code::codes;

pub const MERGE: &str = "--merge";

codes! {
    /// Nobody knows yet whether the records or offsets of an open transaction count. The merge
    /// waits a few seconds for a transaction to end.
    OPEN_TRANSACTION = "open-transaction", Unknown, Refuse,
        "a transaction is open in {subjects}",
        "; repeat the merge once it has ended. `thalweg transaction list` shows it, and `thalweg \
         transaction abort` ends it";

    /// The deleted topic demands schemas or keys, and the newer topic has accepted records without
    /// them.
    INVALID_RECORDS = "invalid-records", Lost, Refuse,
        "the deleted topic refuses a record of {subjects}: {cause}",
        "", hint: "if only a schema is missing, register it and repeat the merge; otherwise keep \
         the topics apart with --displace NAME";

    /// Kafka's consumers keep their positions by the name of a topic, and the merge moves their
    /// committed offsets. A killed member counts until its session ends, and a consumer that is no
    /// member for 15 seconds after its last commit. The workers of queues may go on.
    ACTIVE_GROUP = "active-group", Unknown, Refuse,
        "group {group} has {activity} in the newer topic, and would skip or repeat records",
        "; stop its consumers, repeat the merge, and then start them again";

    /// A consumer that assigns its partitions itself shows only by its connection. Its committed
    /// offsets are moved like all others.
    ASSIGNING_CONSUMER = "assigning-consumer", Unknown, Refuse,
        "consumer {client} reads the newer topic without being a member of a group, and would skip \
         or repeat records",
        "; stop it, and start it again after the merge";

    UNLISTED_GROUPS = "unlisted-groups", Unknown, Refuse,
        "some groups cannot be listed: {cause}", "; repeat the merge when `thalweg cluster check` passes";

    /// The copy was read back, and lacks a record of the newer topic. The newer topic stays.
    COPY_DIFFERS = "copy-differs", Lost, Refuse,
        "the copy differs from {subjects}", "; keep the topics apart with --displace NAME";

    /// The group has not finished the deleted topic, so it continues there, and gets the records of
    /// the newer topic again. A queue repeats only the jobs that its workers still have, unless a
    /// partition of the deleted topic has more than about 20,000 unfinished jobs.
    REPEATS = "repeats", Lost, ChosenBy(MERGE),
        "{reader} repeats {repeated}, and skips none", "";

    STARTS_OVER = "starts-over", Harmless, Warn,
        "{reader} has no offset in {partitions} of the deleted topic, so it reads {older} from before the deletion",
        "";

    /// A dead letter names its job by the offset in the newer topic, and the job gets another
    /// offset.
    DEAD_LETTERS = "dead-letters", Harmless, Warn,
        "{reader} has {dead} in the newer topic",
        "; after the merge, publish the copies in their letters instead of redriving them";
}
