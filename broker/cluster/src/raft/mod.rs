//! The quorum of voters: a majority of them stores each metadata entry before it counts.
//!
//! `openraft` elects the leader and commits entries. Around it are ours: the log and the vote on
//! disk (`log_store`), the messages between voters (`messages`, `snapshot_pieces`), which leave
//! through `network` and arrive in `inbox`, and the decisions when to hold an election
//! (`elections`) and whether to lead (`leadership`), which `campaign` carries out. `node` ties them
//! together.
//!
//! Each voter applies committed entries to the same files in which an observer keeps its copy
//! (`state_machine`). So the folder `metadata/` reads the same on every broker: a broker becomes a
//! voter, is recovered and is upgraded with the copy that it has.
//!
//! Raft counts entries from 0, the metadata log from 1; `types` converts between them.
//!
//! # Commits and elections
//!
//! 1. The controller's `broker/cluster/src/controller/voters.rs` (pure) chooses the voters.
//!    `broker/cluster/src/membership/voting.rs` asks each of them to create the log in which it
//!    votes, and changes the membership.
//! 2. `quorum_log.rs` hands a change to `openraft`, which sends it to the other voters
//!    (`network.rs`). Each stores it in its own log (`log_store.rs`).
//! 3. Once a majority has stored it, each voter appends it to its copy of the metadata
//!    (`state_machine.rs`). All other brokers copy committed entries from the controller.
//! 4. If the controller's port is closed or it is silent, `elections.rs` (pure) decides when a
//!    voter holds an election, and `campaign.rs` first asks the others for their support. A
//!    controller that stops resigns beforehand (`broker/src/server/stop.rs`); `leadership.rs`
//!    (pure) decides when a voter that has stepped down, or whose disk hangs, may lead. The winner
//!    writes an entry that names it as the controller, and starts to check the sessions of all
//!    brokers.
//!
//! The task of `openraft` stands still while it syncs a vote or removes entries, so the leader's
//! signs of life bypass it (`campaign.rs`, `inbox.rs`). Large messages travel on a second
//! connection (`broker/src/server/peers/link.rs`), and pings tell a slow broker from a silent one
//! (`broker/src/server/peers/connection.rs`).
//!
//! A controller that was cut off may have been replaced without notice. Reads that must be current
//! rely on its answers to heartbeats, so it first has a majority confirm its role (`quorum.rs`).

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
mod snapshot_pieces;
mod state_machine;
mod types;

pub use inbox::{Inbox, InboxError};
pub use log_file::{check_folder, forget_vote, has_vote, take_over_entries};
pub use log_items::check_voter_log;
pub use log_store::RaftLog;
pub use network::{RemoteVoter, VoterLink, VoterNetwork};
pub use quorum::{Quorum, QuorumError, QuorumOptions};
pub use quorum_log::QuorumLog;
pub use snapshot_pieces::PieceError;
pub use state_machine::CommittedEntries;
pub use types::{Applied, ProposedChange, SnapshotData, Types};
