//! The quorum of voters: a majority of them stores each metadata entry before it counts.
//!
//! `openraft` elects the leader and commits entries. Around it are ours: the log and the vote on disk (`log_store`), the
//! messages between voters (`messages`, `snapshot_pieces`), which leave through `network` and arrive in `inbox`, and the
//! decisions when to hold an election (`elections`) and whether to lead (`leadership`), which `campaign` carries out. `node`
//! ties them together.
//!
//! Each voter applies committed entries to the same files in which an observer keeps its copy (`state_machine`). So the
//! folder `metadata/` reads the same on every broker: a broker becomes a voter, is recovered and is upgraded with the copy
//! that it has.
//!
//! Raft counts entries from 0, the metadata log from 1; `types` converts between them.

mod campaign;
mod elections;
mod entries;
mod inbox;
mod leadership;
mod log_content;
mod log_file;
mod log_items;
mod log_store;
mod log_writer;
mod messages;
mod network;
mod node;
mod node_state;
mod quorum;
mod quorum_log;
mod runtime;
mod snapshot_pieces;
mod state_machine;
mod types;

pub use inbox::{Inbox, InboxError};
pub use log_file::{check_folder, forget_vote, has_vote, take_over_entries};
pub use log_items::check_voter_log;
pub use log_store::RaftLog;
pub use network::{Network, RemoteVoter, VoterLink};
pub use quorum::{Quorum, QuorumError, QuorumOptions};
pub use quorum_log::QuorumLog;
pub use snapshot_pieces::PieceError;
pub use state_machine::CommittedEntries;
pub use types::{Applied, Change, Types};
