//! Controls: measurements of this machine without a broker, for comparison with those of a broker.
//!
//! Owns small loops that do the minimum of work: they copy memory, write and sync files, stream and
//! echo over loopback, and send batches to a file. Uses no broker, and only the batch encoder of
//! the client library.

mod bare_loop;
pub(crate) mod command;
mod control;
mod describe;
mod echo;
mod pauses;
mod segments;
mod transfer;

pub(super) use command::MachineArgs;
pub(super) use control::{Control, Controls, FinishedRun};
pub(super) use describe::{Machine, machine_line};
pub(super) use echo::synced_echo;
pub(super) use pauses::{Pauses, Waits};
pub(super) use transfer::touch_memory;
