//! The results of the attempts to repair a replica's damage.

use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_storage::BadRange;

#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct RepairState {
    /// Damaged ranges that every other replica lacks too. Only for these are readers told where to
    /// continue.
    pub(crate) lost: Vec<BadRange>,
    /// The end of the last range that a batch marks as lost, as far as appends and reads have met
    /// such batches.
    pub(crate) marked_end: Option<Offset>,
    /// The log has to be copied as a whole: the records of the other replicas do not fit into it,
    /// or the leader has deleted batches that the state of the producers lacks.
    pub(crate) wants_copy: bool,
    /// Two other replicas agree on other records, so even a replica that has stopped may drop its
    /// log.
    pub(crate) is_outvoted: bool,
    /// The repair cannot end soon, so the replica joins the ISR with its damage.
    pub(crate) may_join: bool,
    /// The first offset at which the last scrub has found other records in one other replica.
    pub(crate) disputed: Option<Offset>,
    /// The first attempts have failed, so a leader no longer holds writes back.
    pub(crate) is_late: bool,
    /// The leader epoch and the offset of the leader's damage that this follower has last searched
    /// in vain.
    pub(crate) not_found: Option<(LeaderEpoch, Offset)>,
}
