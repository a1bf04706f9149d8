//! The commands that have verdicts.

use super::{attach, backup, promote, redrive, rescue, verify, way_back};
use crate::Code;

/// The codes of one command.
#[derive(Debug)]
pub struct Command {
    /// The command as a user types it, without `thalweg`.
    pub name: &'static str,
    pub codes: &'static [&'static Code],
}

pub const COMMANDS: &[Command] = &[
    Command { name: "remote attach", codes: attach::ALL },
    Command { name: "backup create", codes: backup::ALL },
    Command { name: "queue redrive", codes: redrive::ALL },
    Command { name: "migrate verify", codes: verify::ALL },
    Command { name: "migrate promote", codes: promote::ALL },
    Command { name: "migrate rescue", codes: rescue::ALL },
    Command { name: "migrate back", codes: way_back::ALL },
];
