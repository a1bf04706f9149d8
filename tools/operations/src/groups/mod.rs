//! Lists, describes and deletes consumer groups and queues, and resets, commits and deletes their
//! offsets.

mod change;
mod csv;
mod describe;
mod effect;
mod lag;
mod limits;
mod list;
mod offsets;
mod position;
mod prune;
mod reset;
mod scope;
mod settings;
mod show;

pub use change::{AlteredGroup, GroupDeletion, GroupDone, OffsetDeletion, alter, commit, delete};
pub use csv::{parse_offsets, print_offsets};
pub use describe::{
    GroupDescription, GroupMember, GroupPartition, Inspected, TopicPartitions, inspect, is_queue,
};
pub use effect::ResetEffect;
pub use lag::{Lag, behind};
pub use limits::DESCRIBED_MAX;
pub use list::{GroupOrder, GroupSummary, list, parse_state};
pub(crate) use offsets::fingerprint;
pub use offsets::{Offsets, committed, offsets};
pub use position::{moment, offset, reset_position, shift};
pub use prune::{PruneFilter, Pruning, UnusedGroup};
pub use reset::{ResetPartition, ResetPlan, ResetTarget, plan_reset};
pub use scope::TopicScope;
pub use settings::{QueueSetting, QueueSettings};
pub use show::{Names, hidden_note, kind, listed, owns, state, subscribed};
